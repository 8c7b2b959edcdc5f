//! The event loop. It takes the earliest event, lets its receiver handle it, and schedules the resulting events. The
//! run ends at the `End` event or at the first violation.

use actor::event::{Address, ConnectionId, DiskFailure, DiskToken, Effect, Event};
use actor::message::Message;
use actor::schemas::{SchemaAnswer, SchemaQuestion};
use platform::memory::MemoryFileSystem;
use platform::{Random, Time};
use std::panic::{AssertUnwindSafe, catch_unwind};
use tiering::store::{StoreCall, StoreReply};

use crate::clients::Program;
use crate::clock::EPOCH_MS;
use crate::commands::BrokerAction;
use crate::coverage::Coverage;
use crate::disk::Job;
use crate::faults::Fault;
use crate::in_sync_faults::InSyncFaults;
use crate::invariants::images::Images;
use crate::model::{Model, Stage};
use crate::network::{Dialer, Direction, Network, PeerState, Written};
use crate::node::Machine;
use crate::power_cuts::PowerCuts;
use crate::replica_changes::ReplicaChanges;
use crate::rolling_restart::RollingRestart;
use crate::scheduler::Scheduler;
use crate::tiered::bucket::{Bucket, Execution};
use crate::trace::Trace;

pub const SECOND: u64 = 1_000_000;

/// Index into `World::machines`.
pub type MachineIndex = usize;

/// A scheduled event. Connections are identified by their key in `Network::links`.
pub enum WorldEvent {
    Start(MachineIndex),
    Dial(Dialer, Address),
    /// A new connection reaches its target node.
    Opened(u64),
    /// A request arrives at the node.
    Frame(u64, bytes::Bytes),
    /// The node learns that the client has closed its sending side of a connection, or the whole connection.
    Hangup(u64, PeerState),
    /// The node has nothing left to do on a connection, and closes it.
    Over(u64),
    /// The mute of a connection ends.
    Unmute(u64),
    /// An answer arrives at the side that opened the connection.
    Reply(u64, Written),
    /// The side that opened a connection learns that the connection has closed.
    Closed(u64),
    /// A client could not connect.
    Refused {
        client: usize,
    },
    /// A wake-up that a client has requested. It is ignored if the client has since requested another one, which makes
    /// `token` outdated.
    Wake {
        client: usize,
        token: u64,
    },
    /// An event for an actor. It is dropped if the node has gone down since. A life is the time from one start of the
    /// node until it goes down.
    InNode {
        machine: MachineIndex,
        life: u32,
        actor: usize,
        what: NodeEvent,
    },
    /// The bucket executes a call.
    Bucket(Box<Execution>),
    Fault(MachineIndex, Fault),
    FaultEnds(MachineIndex, Fault),
    FallSick(Option<MachineIndex>, crate::invariants::sick_nodes::Sickness),
    CheckSickNode,
    /// The isolation begins, is checked, or ends.
    Isolation(crate::isolation::Isolation),
    CheckLinkFault,
    LinkFaultEnds,
    CheckPacketLoss,
    AclRace,
    /// A node has found no copy of damaged records.
    HealBadBytes,
    /// The deadline by which the node must be ready. It is ignored if the node has gone down in the meantime.
    StartDeadline(MachineIndex, u32),
    /// The deadline by which the node must have stopped. It is ignored if the node has gone down in the meantime.
    StopDeadline(MachineIndex, u32),
    AddedBroker(BrokerAction),
    /// Starts moving all replicas off the broker that was added during the run, as soon as that broker is registered.
    DrainAddedBroker,
    /// A periodic check in the runs with the balancer.
    RestartUnregisteredBrokers,
    /// All nodes lose their power, and one loses its logs.
    Outage(crate::outage::Outage),
    /// The faults end.
    FaultsOver,
    /// A rolling restart begins, after all other faults have ended.
    RollingRestart,
    /// The next check of the rolling restart in progress.
    CheckRollingRestart,
    /// Producers stop, so that readers can reach the end of each log.
    ProducingEnds,
    End,
}

impl WorldEvent {
    /// The connection over which this event arrives, and its direction.
    fn connection_and_direction(&self) -> Option<(u64, Direction)> {
        match self {
            WorldEvent::Opened(link) | WorldEvent::Frame(link, _) | WorldEvent::Hangup(link, _) => {
                Some((*link, Direction::ToServer))
            }
            WorldEvent::Reply(link, _) | WorldEvent::Closed(link) => Some((*link, Direction::ToClient)),
            _ => None,
        }
    }
}

/// An event for one actor of a node.
pub enum NodeEvent {
    Message {
        from: usize,
        message: Message,
    },
    /// The end of a turn.
    Turn,
    /// A timer fires. The value is the time for which it was set, on the machine's own clock.
    Tick(u64),
    /// The disk worker carries out this job.
    Disk(Job),
    /// A log cleaner worker runs one step of this pass, processing about this many bytes.
    Clean(Box<storage::Cleaning>, u64),
    Integrity(Box<actor::integrity::IntegrityJob>),
    /// The balancer's plan is done.
    Planned(Box<metadata::controller::Planning>),
    /// The schema registry answers.
    SchemaChecked(Box<(SchemaQuestion, SchemaAnswer)>),
    /// The node sends a call to the bucket.
    Store(Box<StoreCall>),
    Stored(Box<StoreReply>),
    Dialed(ConnectionId),
    DialFailed(ConnectionId),
    Retransmissions(ConnectionId, u32),
    DialTimedOut(ConnectionId),
    DiskDone {
        token: DiskToken,
        result: Result<(), DiskFailure>,
    },
    /// The actor resumes after a fault has stalled it.
    Resume,
    /// A round of the node's watcher.
    Watch,
    /// The slow writes of an actor's step have completed, so the effects of that step can now be applied.
    Written(Vec<Effect>),
    /// The node is asked to hand over its leaderships before it stops.
    Leave,
    Shutdown,
}

/// A client program with its connection.
pub struct Client {
    pub program: Box<dyn Program>,
    pub link: Option<u64>,
    pub random: Random,
    /// Identifies the most recent wake-up that the program requested.
    pub token: u64,
}

/// A separate random generator for each part of the simulator, so that a random choice in one part does not affect the
/// other parts.
pub struct Draws {
    pub network: Random,
    pub disk: Random,
    pub faults: Random,
    pub node: Random,
    /// Chooses the machines that clients connect to and request faults on.
    pub machine: Random,
    /// Used for the faults of `faults::plan_extra`, and for every feature that was added to the simulator after them.
    pub extra: Random,
    /// Chooses the log directories that are unusable when a node starts.
    pub lost_directories: Random,
    /// Chooses the recovery point checkpoints that are missing when a node starts.
    pub checkpoints: Random,
}

/// The whole simulation: machines, network, clients, and the model against which they are checked.
pub struct World {
    pub machines: Vec<Machine>,
    pub scheduler: Scheduler<WorldEvent>,
    pub network: Network,
    pub bucket: Bucket,
    pub clients: Vec<Client>,
    pub model: Model,
    pub coverage: Coverage,
    pub trace: Trace,
    pub draws: Draws,
    pub now: u64,
    pub last_correlation: i32,
    pub events: u64,
    pub is_over: bool,
    /// A log of what happened, for a developer who reruns a seed.
    pub log: Option<Vec<String>>,
    /// File system calls on paths that contain this text are logged too.
    pub log_path: Option<String>,
    pub power_cuts: PowerCuts,
    pub replica_changes: ReplicaChanges,
    /// The rolling restart in progress.
    pub rolling: Option<RollingRestart>,
    pub in_sync_faults: InSyncFaults,
    pub link_fault: Option<crate::link_faults::LinkFault>,
    pub packet_loss: Option<crate::packet_loss::PacketLoss>,
    /// Faults that fall due within this period are postponed (see `postpone_other_faults`).
    pub undisturbed: std::ops::Range<u64>,
    /// Set if this is one of the two clusters of a run with a mirror.
    pub mirror: Option<crate::mirrors::Observer>,
    /// A buffer for effects that is reused by every step. It is empty between steps.
    effects: Vec<Effect>,
}

impl World {
    pub fn new(machines: Vec<Machine>, random: &mut Random) -> World {
        World {
            machines,
            scheduler: Scheduler::new(random.fork()),
            network: Network::default(),
            bucket: Bucket::default(),
            clients: Vec::new(),
            model: Model::default(),
            coverage: Coverage::default(),
            trace: Trace::new(),
            draws: Draws {
                network: random.fork(),
                disk: random.fork(),
                faults: random.fork(),
                node: random.fork(),
                machine: Random::new(random.clone().next_u64()),
                extra: Random::new(random.clone().next_u64() ^ 0x0a1e_d000_0000_0000),
                lost_directories: Random::new(random.clone().next_u64() ^ 0x1057_0000_0000_0000),
                checkpoints: Random::new(random.clone().next_u64() ^ 0xc4ec_0000_0000_0000),
            },
            now: SECOND,
            last_correlation: 0,
            events: 0,
            is_over: false,
            log: None,
            log_path: None,
            power_cuts: PowerCuts::new(Random::new(0), true, false),
            replica_changes: ReplicaChanges::default(),
            rolling: None,
            in_sync_faults: InSyncFaults::default(),
            link_fault: None,
            packet_loss: None,
            undisturbed: 0..0,
            mirror: None,
            effects: Vec::new(),
        }
    }

    pub fn is_cluster(&self) -> bool {
        self.machines.len() > 1
    }

    pub fn files(&self, machine: MachineIndex) -> &MemoryFileSystem {
        &self.machines[machine].files
    }

    pub fn client_wall_ms(&self) -> i64 {
        EPOCH_MS + (self.now / 1000) as i64
    }

    /// What the machine's clocks show.
    pub fn time(&self, machine: MachineIndex) -> Time {
        self.machines[machine].clock.time(self.now)
    }

    /// Adds a line to the log of the run, if the run keeps one.
    pub fn log_line(&mut self, text: impl FnOnce() -> String) {
        let now = self.now;
        if let Some(log) = &mut self.log {
            log.push(format!("{:>12.6} {}", now as f64 / 1e6, text()));
        }
    }

    /// Schedules an event.
    pub fn schedule(&mut self, after_us: u64, what: WorldEvent) {
        self.scheduler.at(self.now + after_us, what);
    }

    /// Schedules an event for an actor. The event is dropped if the node goes down before it is due.
    pub fn schedule_in_node(&mut self, after_us: u64, machine: MachineIndex, actor: usize, what: NodeEvent) {
        if let Some(node) = &self.machines[machine].node {
            let life = node.life;
            self.schedule(after_us, WorldEvent::InNode { machine, life, actor, what });
        }
    }

    /// Runs until the end or the first violation.
    pub fn run(&mut self) {
        while !self.is_over && self.model.violations.is_empty() {
            let Some((at, what)) = self.scheduler.next() else { return };
            self.run_event(at, what);
        }
    }

    pub fn run_event(&mut self, at: u64, what: WorldEvent) {
        self.now = self.now.max(at);
        self.model.survival.now = self.now;
        self.events += 1;
        self.trace.add(at);
        // A failed assertion ends only this run, like any other violation, and its log is kept.
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| self.handle_event(what))) {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
            self.model.violation(format!("panicked: {}", text.unwrap_or_default()));
        }
        self.log_file_system_calls();
    }

    /// Logs the nodes' file system calls on paths that contain `log_path`.
    fn log_file_system_calls(&mut self) {
        if self.log.is_none() {
            return;
        }
        for machine in 0..self.machines.len() {
            for call in self.files(machine).take_trace() {
                let path = call.path.display().to_string();
                if self.log_path.as_ref().is_some_and(|wanted| path.contains(wanted)) {
                    self.log_line(|| format!("  {machine}: {call}"));
                }
            }
        }
    }

    /// Handles one event, or holds it back if the network is cut.
    pub fn handle_event(&mut self, what: WorldEvent) {
        if let Some((link, direction)) = what.connection_and_direction()
            && self.is_held_up(link, direction)
        {
            if let Some(link) = self.network.get(link) {
                link.held_mut(direction).push(what);
            }
            return;
        }
        match what {
            WorldEvent::Dial(dialer, address) => self.on_dial(dialer, &address),
            WorldEvent::Start(machine) => self.start(machine),
            WorldEvent::Opened(connection) => self.on_opened(connection),
            WorldEvent::Frame(connection, bytes) => {
                self.note_fetch(connection, &bytes);
                self.on_frame(connection, bytes);
            }
            WorldEvent::Hangup(connection, peer) => self.on_hangup(connection, peer),
            WorldEvent::Unmute(connection) => self.unmute(connection),
            WorldEvent::Over(connection) => self.on_over(connection),
            WorldEvent::Reply(connection, written) => self.on_reply(connection, written),
            WorldEvent::Closed(connection) => self.on_closed(connection),
            WorldEvent::Refused { client } => self.run_program(client, |program, api| program.on_closed(api)),
            WorldEvent::Wake { client, token } => {
                if self.clients[client].token == token {
                    self.run_program(client, |program, api| program.wake(api));
                }
            }
            WorldEvent::InNode { machine, life, actor, what } => {
                if self.machines[machine].node_in_life(life).is_some() {
                    self.trace.add((machine << 16 | actor) as u64);
                    self.handle_node_event(machine, actor, what);
                }
            }
            WorldEvent::Bucket(execution) => self.execute_in_bucket(*execution),
            WorldEvent::Fault(machine, fault) => self.begin_fault(machine, fault),
            WorldEvent::FaultEnds(machine, fault) => self.end_fault(machine, fault),
            WorldEvent::FallSick(machine, sickness) => self.fall_sick(machine, sickness),
            WorldEvent::CheckSickNode => self.check_sick_node(),
            WorldEvent::HealBadBytes => self.heal_bad_bytes_without_copy(),
            WorldEvent::Isolation(isolation) => self.run_isolation(isolation),
            WorldEvent::CheckLinkFault => self.check_link_fault(),
            WorldEvent::LinkFaultEnds => self.end_link_fault(),
            WorldEvent::CheckPacketLoss => self.check_packet_loss(),
            WorldEvent::AclRace => self.begin_acl_race(),
            WorldEvent::StartDeadline(machine, life) => self.check_started(machine, life),
            WorldEvent::StopDeadline(machine, life) => self.check_stopped(machine, life),
            WorldEvent::AddedBroker(what) => self.change_added_broker(what),
            WorldEvent::DrainAddedBroker => self.drain_added_broker(),
            WorldEvent::Outage(outage) => self.begin_outage(outage),
            WorldEvent::FaultsOver => self.end_all_faults(),
            WorldEvent::RestartUnregisteredBrokers => self.restart_unregistered_brokers(),
            WorldEvent::RollingRestart | WorldEvent::End if !self.is_balancer_at_rest() => {
                self.schedule(SECOND / 5, what);
            }
            WorldEvent::RollingRestart if !self.is_added_broker_at_rest() || self.has_starting_node() => {
                self.schedule(SECOND / 5, WorldEvent::RollingRestart);
            }
            WorldEvent::RollingRestart => self.begin_rolling_restart(true),
            WorldEvent::CheckRollingRestart => self.check_rolling_restart(),
            WorldEvent::ProducingEnds => self.model.producing_ended = true,
            WorldEvent::End if !self.has_tiering_caught_up() => self.schedule(SECOND / 2, WorldEvent::End),
            WorldEvent::End if self.has_recent_partition_change() => {
                self.schedule(SECOND / 5, WorldEvent::End)
            }
            WorldEvent::End => self.finish(),
        }
    }

    /// Handles an event for an actor.
    fn handle_node_event(&mut self, machine: MachineIndex, actor: usize, what: NodeEvent) {
        match what {
            NodeEvent::Message { from, message } => {
                if let Message::Image { image, offset, .. } = &message {
                    self.trace.add(*offset as u64);
                    let offset = *offset;
                    self.log_line(|| {
                        format!("node {machine}: actor {actor} gets the image of offset {offset}")
                    });
                    if self.model.queues.is_used && self.model.images.is_newest(offset) {
                        self.model.queues.update_topics(image, self.model.is_lossless);
                    }
                    if self.model.tiered.is_used && self.model.images.is_newest(offset) {
                        self.update_tiered_topics(image);
                    }
                    if self.model.is_cluster && self.model.images.is_newest(offset) {
                        if let Some((_, before)) = self.model.newest_image.replace((offset, image.clone())) {
                            self.model.violations.extend(Images::check_joined_directories(&before, image));
                        }
                        self.update_partitions(image);
                        self.replica_changes.reset();
                        self.model.violations.extend(Images::check_in_sync(image));
                    }
                    let found = self.model.images.check((machine, actor), offset, image);
                    self.model.violations.extend(found);
                }
                if let Message::DiskFull { directory } = message {
                    let path = self.machines[machine].directories[usize::from(directory.0)].clone();
                    self.model.sick_nodes.on_disk_full(self.now, path);
                }
                self.step(machine, actor, Event::Message { from: crate::node::id_of(from), message });
            }
            NodeEvent::Turn => self.end_of_turn(machine, actor),
            NodeEvent::Tick(at) => {
                let Some(node) = &self.machines[machine].node else { return };
                if node.wake_at[actor] != at {
                    return;
                }
                // the clock may have slowed down since the timer was set; if the timer has fired too early, set it
                // again
                if self.time(machine).monotonic_us < at {
                    return self.schedule_timer(machine, actor);
                }
                let Some(node) = &mut self.machines[machine].node else { return };
                node.wake_at[actor] = u64::MAX;
                self.step(machine, actor, Event::Tick);
            }
            NodeEvent::Disk(job) => self.run_disk_job(machine, actor, job),
            NodeEvent::Planned(planning) => self.step(machine, actor, Event::Planned(planning)),
            NodeEvent::Clean(cleaning, bytes) => self.run_cleaning(machine, actor, cleaning, bytes),
            NodeEvent::Integrity(mut job) => {
                job.run();
                if self.files(machine).is_halted() {
                    return self.on_halt(machine);
                }
                self.step(machine, actor, Event::IntegrityDone(job));
            }
            NodeEvent::SchemaChecked(checked) => self.step(machine, actor, Event::SchemaChecked(checked)),
            NodeEvent::Store(call) => self.send_to_bucket(machine, actor, *call),
            NodeEvent::Stored(reply) => self.step(machine, actor, Event::Stored(reply)),
            NodeEvent::Dialed(connection) => self.step(machine, actor, Event::Dialed { connection }),
            NodeEvent::DialFailed(connection) => {
                let reason = "connection refused".to_owned();
                self.step(machine, actor, Event::DialFailed { connection, reason });
            }
            NodeEvent::Retransmissions(connection, count) => {
                self.step(machine, actor, Event::Retransmissions { connection, count });
            }
            NodeEvent::DialTimedOut(connection) => {
                let reason = "connection timed out".to_owned();
                self.step(machine, actor, Event::DialFailed { connection, reason });
            }
            NodeEvent::DiskDone { token, result } => {
                self.step(machine, actor, Event::DiskDone { token, result });
            }
            NodeEvent::Watch => self.run_watcher(machine),
            NodeEvent::Resume => self.resume(machine, actor),
            NodeEvent::Written(effects) => self.on_written(machine, actor, effects),
            NodeEvent::Leave => self.step(machine, actor, Event::Leave),
            NodeEvent::Shutdown => self.step(machine, actor, Event::Shutdown),
        }
    }

    /// Passes an event to an actor, or defers the event if the actor is stalled.
    pub fn step(&mut self, machine: MachineIndex, actor: usize, event: Event) {
        if actor == 0 && self.model.is_cluster {
            self.check_clock(machine);
        } else if !self.model.is_cluster && self.model.has_safe_defaults {
            self.watch_lone_clock(machine);
        }
        let now = self.time(machine);
        let Machine { node: Some(node), files, .. } = &mut self.machines[machine] else { return };
        if node.is_held_up(actor) {
            node.deferred[actor].push_back(event);
            return;
        }
        files.set_time(now.wall_ms);
        let writes = files.writes();
        let mut effects = std::mem::take(&mut self.effects);
        let flushed_before = (actor == 0).then(|| node.quorum.inspect().flushed);
        node.step(actor, now, event, &mut effects);
        let flushed = (actor == 0 && !node.disk_failed).then(|| node.quorum.inspect().flushed);
        if actor == 0 && self.model.is_cluster && !files.is_halted() {
            let status = node.quorum.inspect();
            self.model.check_quorum(self.now, machine, &status);
            for event in self.model.balancing.take_events() {
                self.coverage.count("balancer", event);
            }
            if let Some(image) = status.controller.filter(|_| !node.is_stopping) {
                let failover = self.model.failover.entry(machine).or_default();
                let found = failover.check(machine, status.epoch.0, now.monotonic_us, image);
                self.model.violations.extend(found.err());
                let is_held_back = |id, partition: &metadata::image::Partition| {
                    let preferred = partition.replicas[0];
                    status.active.is_some_and(|controller| {
                        controller.health.held_back().contains(&preferred)
                            || !controller.may_hand_over(id, partition, preferred)
                    })
                };
                let found = self.model.periodic_elections.check(
                    machine,
                    status.epoch.0,
                    now.monotonic_us,
                    (image, is_held_back),
                );
                self.model.violations.extend(found.err());
            }
        }
        if actor == 0 && self.model.permissions.has_authorizer && !files.is_halted() {
            let status = node.quorum.inspect();
            if let Some(image) = status.controller {
                self.model
                    .violations
                    .extend(self.model.permissions.on_controller(self.now, status.epoch.0, image).err());
            }
        }
        let needs_turn = actor > 0 && !std::mem::replace(&mut node.turn_pending[actor], true);
        if flushed > flushed_before
            && let Some(flushed) = flushed
        {
            self.check_metadata_flush(machine, flushed.0);
        }
        self.apply_effects_after_writes(machine, actor, writes, effects);
        if needs_turn {
            let after = self.draws.node.below(40);
            self.schedule_in_node(after, machine, actor, NodeEvent::Turn);
        }
    }

    fn end_of_turn(&mut self, machine: MachineIndex, actor: usize) {
        let now = self.time(machine);
        let Machine { node: Some(node), files, .. } = &mut self.machines[machine] else { return };
        node.turn_pending[actor] = false;
        if node.is_held_up(actor) {
            return;
        }
        let writes = files.writes();
        let mut effects = std::mem::take(&mut self.effects);
        node.end_of_turn(actor, now, &mut effects);
        if let Some(shard) = actor.checked_sub(1).and_then(|shard| node.shards.get(shard)) {
            self.replica_changes.update(machine, actor - 1, shard.replica_statuses());
            if self.replica_changes.changed().next().is_some() {
                self.check_replicas(machine);
                self.check_logs(machine);
                self.check_tiered_turn(machine);
                self.check_replaced_logs(machine);
                self.check_truncations(machine);
                self.watch_logs(machine);
            }
        }
        self.apply_effects_after_writes(machine, actor, writes, effects);
    }

    /// Checks the replicas that have changed in a turn, before the effects of that turn can leave the node.
    fn check_replicas(&mut self, machine: MachineIndex) {
        let Machine { node: Some(node), files, .. } = &self.machines[machine] else { return };
        if !self.model.is_cluster || files.is_halted() {
            return;
        }
        for status in self.replica_changes.changed() {
            let is_lossless = self.model.is_lossless && !self.model.survival.is_given_up(&status.id);
            let found = self.model.replica_progress.check(machine, node.life, &status, is_lossless);
            self.model.violations.extend(found.err());
            let partition = self.model.partitions.get(&status.id);
            let found = self.model.in_sync_members.update((machine, node.life), &status, partition);
            self.model.violations.extend(found.err());
            let is_damaged_or_deleted =
                self.model.topic(status.id.topic_id).is_some_and(|topic| topic.stage != Stage::Live);
            let may_lose = is_damaged_or_deleted || self.model.survival.is_given_up(&status.id);
            self.model.violations.extend(self.model.recoveries.check(machine, &status, may_lose).err());
            let is_newest = partition.is_some_and(|state| state.leader_epoch == status.leader_epoch.0);
            if status.is_leader && is_newest && is_lossless && !may_lose {
                self.model.violations.extend(self.model.log_starts.check_deleted(machine, &status).err());
            }
            let seen = (status.id, status.leader_epoch.0, status.is_leader);
            let found = self.model.leadership_gaps.seen(machine, seen, self.now);
            self.model.violations.extend(found.err());
            let offsets_topic = self.model.offsets_topic.map(|(id, _)| id);
            if status.is_leader && offsets_topic == Some(status.id.topic_id) {
                self.model.sessions.leads(status.id, machine, status.leader_epoch.0, self.now);
                if self.model.partitions.get(&status.id).is_some_and(|state| state.is_recovering) {
                    self.model.sessions.on_recovery(status.id);
                }
            }
        }
    }

    /// Applies the effects of a step. If one of its writes was slow, the effects wait until the write is done.
    fn apply_effects_after_writes(
        &mut self,
        machine: MachineIndex,
        actor: usize,
        writes: u64,
        effects: Vec<Effect>,
    ) {
        self.observe_mirrored_logs(machine, actor);
        let Machine { node: Some(node), files, slow_write, .. } = &mut self.machines[machine] else { return };
        let has_written = files.writes() > writes && !files.is_halted();
        if !*slow_write || !has_written || !self.draws.extra.one_in(3) {
            return self.apply_effects(machine, actor, effects);
        }
        node.writing[actor] = true;
        self.coverage.count("transition", "slow write");
        let takes = 1000 + self.draws.extra.below(300_000);
        self.schedule_in_node(takes, machine, actor, NodeEvent::Written(effects));
    }

    fn on_written(&mut self, machine: MachineIndex, actor: usize, effects: Vec<Effect>) {
        if let Some(node) = &mut self.machines[machine].node {
            node.writing[actor] = false;
        }
        let life = self.machines[machine].lives;
        self.apply_effects(machine, actor, effects);
        if self.machines[machine].node_in_life(life).is_some() {
            self.deliver_deferred_events(machine, actor);
        }
    }

    /// Applies the effects of a step, unless the machine halted during it.
    pub fn apply_effects(&mut self, machine: MachineIndex, actor: usize, mut effects: Vec<Effect>) {
        if self.files(machine).is_halted() {
            effects.clear();
            self.effects = effects;
            return self.on_halt(machine);
        }
        let life = self.machines[machine].lives;
        for effect in effects.drain(..) {
            // an effect may take the node down, and then the effects after it are dropped
            if self.machines[machine].node_in_life(life).is_some() {
                self.apply_effect(machine, actor, effect);
            }
        }
        self.effects = effects;
    }

    fn resume(&mut self, machine: MachineIndex, actor: usize) {
        let Some(node) = &mut self.machines[machine].node else { return };
        if node.stalled_until[actor].is_some_and(|until| until > self.now) {
            return;
        }
        node.stalled_until[actor] = None;
        self.deliver_deferred_events(machine, actor);
    }

    /// Delivers the events that were deferred while the actor was stalled.
    fn deliver_deferred_events(&mut self, machine: MachineIndex, actor: usize) {
        let now = self.time(machine);
        let Some(node) = &mut self.machines[machine].node else { return };
        if node.is_held_up(actor) {
            return;
        }
        if actor == 0 {
            self.model.failover.entry(machine).or_default().on_resumed(now.monotonic_us);
        }
        let life = node.life;
        for event in std::mem::take(&mut node.deferred[actor]) {
            if self.machines[machine].node_in_life(life).is_some() {
                self.step(machine, actor, event);
            }
        }
        self.schedule_in_node(1, machine, actor, NodeEvent::Turn);
    }
}
