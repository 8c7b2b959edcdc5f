//! Takes nodes down and starts them again. A node is killed, loses power, or shuts down cleanly, and then restarts on
//! whatever files are left. In a single-node run, the logs are checked against the durability guarantees before clients
//! reconnect.

use platform::FileSystem;
use platform::memory::Fault as DiskFault;

use crate::invariants::durability::Death;
use crate::invariants::sessions::OF_SINGLE_NODE;
use crate::network::{Direction, Link, Owner};
use crate::replicas::PartitionState;
use crate::world::{MachineIndex, NodeEvent, SECOND, World, WorldEvent};

impl World {
    /// Takes a node down after its machine has halted in the middle of a file system call.
    pub fn on_halt(&mut self, machine: MachineIndex) {
        let death = if self.machines[machine].halt_loses_power { Death::PowerLoss } else { Death::Kill };
        self.take_down(machine, death);
    }

    /// Called when a node exits with a fatal error. This is a violation unless the node has had a disk fault.
    pub fn on_fatal(&mut self, machine: MachineIndex, reason: &str) {
        self.log_line(|| format!("node {machine} gives up: {reason}"));
        if !self.machines[machine].disk_failed() {
            return self
                .model
                .violation(format!("node {machine} gave up although its disk has no fault: {reason}"));
        }
        self.coverage.count("transition", "gave up on a failed disk");
        let death = if self.draws.faults.one_in(2) { Death::PowerLoss } else { Death::Kill };
        self.take_down(machine, death);
    }

    /// Takes a node down, and schedules its next start.
    pub fn take_down(&mut self, machine: MachineIndex, death: Death) {
        self.coverage.count("transition", format!("{death:?}"));
        self.coverage.crashes += u64::from(death != Death::Stop);
        self.log_line(|| format!("node {machine} goes down: {death:?}"));
        self.trace.add(death as u64);
        self.deliver_last_answers(machine);
        self.check_tiered_node(machine);
        if death == Death::PowerLoss {
            self.update_durable_ends(machine);
        }
        // Moves between log directories are expected to resume only after a kill. They are not expected to resume if a
        // directory has failed, because the node cancels moves out of a failed directory.
        let is_whole =
            !self.machines[machine].disk_failed() && self.machines[machine].lost_directory.is_none();
        let keeps_moves = death == Death::Kill && is_whole;
        let unsynced = if death == Death::Kill { Vec::new() } else { self.unsynced_logs(machine) };
        if death == Death::PowerLoss {
            self.check_flush_times(machine, &unsynced);
        }
        self.model.flush_times.restart(machine);
        let was_marked_as_running = is_whole && self.is_marked_as_running(machine);
        self.machines[machine].node = None;
        match death {
            Death::Kill => self.files(machine).kill(),
            // Do not follow a clean shutdown with a power loss if the node ran without one of its log directories. That
            // directory may still hold unsynced writes from before the node's last start. The shutdown could not sync
            // them, so the simulator must not discard them here.
            Death::Stop if self.draws.faults.one_in(2) || self.machines[machine].lost_directory.is_some() => {
                self.files(machine).kill();
            }
            _ => {
                self.files(machine).crash();
                self.check_disk_promises(machine, &unsynced);
                if was_marked_as_running && self.has_clean_shutdown_file(machine) {
                    self.model.violation(format!(
                        "a power loss brought back a clean-shutdown file of node {machine}"
                    ));
                }
            }
        }
        if death == Death::PowerLoss {
            self.restore_recovery_points(machine);
        }
        if !keeps_moves {
            self.model.moves.forget(machine);
        }
        if death == Death::PowerLoss {
            self.model.power_losses += 1;
        }
        // the controller treats every crashed node as one that lost records, see `survival`
        let is_unsure = self.is_cluster() && !self.model.is_lossless && death != Death::Stop;
        if death == Death::PowerLoss || is_unsure {
            self.model.commits.lose_power();
            self.model.ownership.lose_power();
            self.model.handovers.lose_power();
            self.model.generations.lose_power();
            self.model.sessions.lose_power();
        }
        self.model.restarts += 1;
        self.model.fault_periods.add(machine, self.now);
        self.model.leadership_gaps.died(machine, self.now);
        self.model.sessions.went_down(machine, self.now);
        self.replica_changes.reset();
        if death != Death::Stop {
            self.model.survival.crashed(machine, &self.model.partitions);
        }
        self.model.generations.restart();
        // Remember the most severe way in which the node has gone down since it was last ready.
        let since = &mut self.machines[machine].death;
        *since = Some(match since {
            Some(Death::PowerLoss) => Death::PowerLoss,
            Some(Death::Kill) if death == Death::Stop => Death::Kill,
            _ => death,
        });
        self.drop_dialed(machine, death == Death::PowerLoss);
        self.hang_up(machine, death == Death::PowerLoss);
        // sometimes the node is down long enough for others to take over
        let most = if self.is_cluster() && !self.model.faults_ended { 4 * SECOND } else { SECOND / 2 };
        let after = 20_000 + self.draws.faults.below(most);
        self.schedule(after, WorldEvent::Start(machine));
    }

    /// Schedules a quick restart, within half a second, of a node that is going down now, as a process supervisor
    /// would.
    pub fn start_soon(&mut self, machine: MachineIndex) {
        let after = SECOND / 10 + self.draws.extra.below(4 * SECOND / 10);
        self.schedule(after, WorldEvent::Start(machine));
    }

    /// Delivers some of the answers that the node wrote before it went down.
    fn deliver_last_answers(&mut self, machine: MachineIndex) {
        let links = &self.network.links;
        let is_its = |connection| links.get(&connection).is_none_or(|link| link.machine == machine);
        let answers = self
            .scheduler
            .take(|what| matches!(what, WorldEvent::Reply(connection, _) if is_its(*connection)));
        for what in answers {
            let WorldEvent::Reply(connection, written) = what else { continue };
            if !(connection / 2).is_multiple_of(2) {
                self.on_reply(connection, written);
            } else if let Some(link) = self.network.get(connection) {
                // the answers that follow on this connection are lost
                link.awaited.clear();
            }
        }
    }

    /// Ends the connections that the node has accepted.
    fn hang_up(&mut self, machine: MachineIndex, is_power_loss: bool) {
        for connection in self.network.of(machine) {
            let among_nodes = |link: &Link| matches!(link.owner, Owner::Node(_));
            let is_unnoticed = is_power_loss && self.network.links.get(&connection).is_some_and(among_nodes);
            let after = self.delay_until_noticed(is_unnoticed);
            if let Some(link) = self.network.get(connection) {
                link.is_open_at_node = false;
                link.held_mut(Direction::ToClient).clear();
                link.awaited.clear();
                self.scheduler.at(self.now + after, WorldEvent::Closed(connection));
            }
        }
    }

    /// Starts the node, unless it runs or its machine must stay off.
    pub fn start(&mut self, machine: MachineIndex) {
        if self.machines[machine].node.is_some() || self.is_off(machine) || self.is_kept_down(machine) {
            return;
        }
        let is_full = self.files(machine).space("/".as_ref()).is_ok_and(|(total, _)| total < u64::MAX);
        if is_full {
            self.coverage.count("fault", "start on a full disk");
        }
        self.leave_hanging_transaction(machine);
        self.machines[machine].lives += 1;
        let life = self.machines[machine].lives;
        self.model.images.restart(machine);
        self.lose_recovery_points(machine);
        self.allow_gaps(machine);
        self.damage_closed_segments(machine);
        // sometimes make the machine halt again while the node is starting
        if !self.model.faults_ended && life > 1 && self.draws.faults.one_in(6) {
            let loses = self.draws.faults.one_in(2) && !(self.is_cluster() && self.model.is_lossless);
            self.machines[machine].halt_loses_power = loses;
            let calls = self.draws.faults.below(60);
            self.files(machine).plan_fault(calls, DiskFault::Halt);
            self.coverage.count("fault", "stop during the start");
        }
        self.lose_directory(machine);
        self.read_log_starts(machine);
        self.machines[machine].started_after_stop = self.machines[machine].death == Some(Death::Stop);
        if self.machines[machine].started_after_stop {
            self.maybe_cut_power_after_start(machine);
        }
        let now = self.time(machine);
        self.files(machine).set_time(now.wall_ms);
        let mut effects = Vec::new();
        let mut random = self.draws.node.fork();
        let segments = self.segments_before_replay(machine);
        let started = self.machines[machine].start(now, &mut random, &mut effects);
        self.check_replay(machine, &segments);
        if self.files(machine).is_halted() {
            drop(started);
            return self.on_halt(machine);
        }
        match started {
            Ok(mut node) => {
                node.disk_failed = is_full;
                match self.is_cluster() {
                    true => {
                        let status = node.quorum.inspect();
                        self.model.in_sync_members.started(status.incarnation_id, life);
                        self.model.check_quorum(self.now, machine, &status);
                    }
                    false => self.model.sessions.leads(OF_SINGLE_NODE, machine, life as i32, self.now),
                }
                self.log_line(|| format!("node {machine} starts"));
                self.machines[machine].node = Some(node);
                if !is_full {
                    self.check_clean_shutdown_removed(machine);
                }
                self.apply_effects(machine, 0, effects);
                for actor in 1..=usize::from(self.machines[machine].shards) {
                    self.schedule_in_node(1, machine, actor, NodeEvent::Turn);
                }
                self.schedule(30 * SECOND, WorldEvent::StartDeadline(machine, life));
            }
            Err(error) => self.model.violation(format!("node {machine} does not start: {error}")),
        }
    }

    /// Before some starts, deletes or empties the recovery point checkpoints, as an operator or a different file system
    /// might. This must not cause the loss of any readable records. If the machine also lost power, a replica fetches
    /// its missing records from the other replicas.
    fn lose_recovery_points(&mut self, machine: MachineIndex) {
        let loses_records = self.machines[machine].death == Some(Death::PowerLoss);
        let loses_points = self.has_lost_recovery_points(machine) || self.draws.checkpoints.one_in(6);
        if self.machines[machine].lives == 1
            || self.model.faults_ended
            || loses_records && !self.is_cluster()
            || !loses_points
            || self.model.repairs.has_bad_byte(machine)
        {
            return;
        }
        let files = self.files(machine).clone();
        for directory in self.machines[machine].directories.clone() {
            let path = directory.join(storage::RECOVERY_POINT);
            let lost = match self.draws.checkpoints.one_in(2) {
                true => files.write_atomically(&path, b""),
                false => files.remove_file(&path).and_then(|()| files.sync_directory(&directory)),
            };
            if lost.is_ok() {
                self.machines[machine].lacks_recovery_points = true;
                self.log_line(|| {
                    format!("{} of node {machine} has lost its recovery points", directory.display())
                });
                self.coverage.count("fault", "start without recovery points");
            }
        }
    }

    /// Allows gaps in logs if the machine has lost both power and its recovery points. Without recovery points, the
    /// node cannot distinguish lost records from records that compaction removed. A partition may therefore have a gap
    /// if this machine is its only in-sync replica. That can be the case now, or later when the machine leads again,
    /// because the controller may learn of the crash late.
    fn allow_gaps(&mut self, machine: MachineIndex) {
        let started = &self.machines[machine];
        if started.death == Some(Death::PowerLoss) && started.lacks_recovery_points {
            let is_alone =
                |partition: &PartitionState| partition.in_sync.iter().all(|other| *other == machine);
            let alone =
                self.model.partitions.iter().filter(|(_, partition)| is_alone(partition)).map(|(id, _)| *id);
            self.model.may_have_gap.extend(alone);
            let here =
                self.model.partitions.iter().filter(|(_, partition)| partition.replicas.contains(&machine));
            self.model.uncertain_replicas.extend(here.map(|(id, _)| (*id, machine)));
        }
    }

    /// In a single-node run, restores the recovery point checkpoints if the node loses power before it has written new
    /// ones. Otherwise its log could lose records unnoticed, with no other replica to fetch them from. That combination
    /// of faults is deliberately not tested.
    fn restore_recovery_points(&mut self, machine: MachineIndex) {
        let lacks_all = std::mem::take(&mut self.machines[machine].lacks_recovery_points);
        if self.is_cluster() {
            return;
        }
        let files = self.files(machine).clone();
        for directory in self.machines[machine].directories.clone() {
            // The file may still be missing or empty, because after a clean shutdown the node writes new recovery
            // points only once it is ready.
            let path = directory.join(storage::RECOVERY_POINT);
            if !lacks_all && files.file_size(&path).is_ok_and(|size| size > 0) {
                continue;
            }
            for entry in files.read_directory(&directory).unwrap_or_default() {
                let _ = files.remove_file(&directory.join(entry.name).join(storage::UNCERTAIN_OFFSET_FILE));
            }
            let _ = files.write_atomically(&path, b"0\n0\n");
        }
    }

    /// In a cluster, sometimes makes one log directory unusable before a node starts. The directory and its contents
    /// are available again at the following start.
    fn lose_directory(&mut self, machine: MachineIndex) {
        let directories = &self.machines[machine].directories;
        let others = directories.len().saturating_sub(1) as u64;
        let is_meant =
            self.is_cluster() && self.machines[machine].lives > 1 && self.draws.lost_directories.one_in(6);
        self.machines[machine].lost_directory = None;
        if !is_meant || others == 0 || self.model.faults_ended {
            return;
        }
        let path = self.machines[machine].directories[1 + self.draws.lost_directories.below(others) as usize]
            .clone();
        self.log_line(|| format!("{} of node {machine} cannot be used", path.display()));
        self.coverage.count("fault", "start without a log directory");
        self.files(machine).break_path(&path);
        self.model.moves.forget(machine);
        // the node cannot report a clean shutdown, so the controller treats it as one that lost records
        self.model.survival.crashed(machine, &self.model.partitions);
        self.machines[machine].lost_directory = Some(path);
        self.machines[machine].has_lost_directory = true;
    }

    /// Called when a node becomes ready to serve clients.
    pub fn on_ready(&mut self, machine: MachineIndex) {
        self.log_line(|| format!("node {machine} is ready"));
        self.coverage.count("transition", "ready");
        self.check_producer_states(machine);
        self.machines[machine].lacks_recovery_points = false;
        // If this node becomes a leader right after its power loss, any group records that only the other replicas had
        // are lost.
        if self.is_cluster() && self.machines[machine].death == Some(Death::PowerLoss) {
            self.model.ownership.lose_power();
        }
        let Some(node) = &mut self.machines[machine].node else { return };
        node.is_ready = true;
        self.model.survival.ready(machine);
        let lives = node.life;
        if let Some(death) = self.machines[machine].death.take().filter(|_| self.machines.len() == 1) {
            self.audit(machine, death);
        }
        self.model.skip_response_times_until(self.now);
        self.model.fault_periods.add(machine, self.now);
        self.trace.add(u64::from(lives));
    }

    /// In a single-node run, reports a violation if the node is not ready 30 s after its start.
    pub fn check_started(&mut self, machine: MachineIndex, life: u32) {
        // in a cluster no node gets ready without a majority of the voters, so only a single node is checked
        let is_alone = self.machines.len() == 1;
        if let Some(node) = self.machines[machine].node_in_life(life)
            && is_alone
            && !node.is_ready
            && !node.disk_failed
        {
            self.model.violation(format!("node {machine} is not ready after 30 s"));
        }
    }

    /// Stops a node. In a cluster the node usually hands over its leaderships first.
    pub fn begin_stop(&mut self, machine: MachineIndex) {
        if self.machines[machine].serves() {
            let is_orderly = self.is_cluster() && !self.draws.faults.one_in(4);
            self.begin_orderly_stop(machine, is_orderly);
        }
    }

    /// Stops a node. If `is_orderly` is set, the node hands over the leadership of its partitions before its shards
    /// stop.
    pub fn begin_orderly_stop(&mut self, machine: MachineIndex, is_orderly: bool) {
        if !self.machines[machine].serves() {
            return;
        }
        let Some(node) = &mut self.machines[machine].node else { return };
        node.is_stopping = true;
        let life = node.life;
        self.log_line(|| format!("node {machine} is asked to stop"));
        self.schedule(30 * SECOND, WorldEvent::StopDeadline(machine, life));
        match is_orderly {
            true => self.schedule_in_node(1, machine, 0, NodeEvent::Leave),
            false => self.stop_shards(machine),
        }
    }

    /// Stops the shards of a node; the quorum stops after them.
    pub fn stop_shards(&mut self, machine: MachineIndex) {
        if let Some(node) = &mut self.machines[machine].node {
            node.has_left = true;
        }
        for actor in 1..=usize::from(self.machines[machine].shards) {
            let after = self.draws.node.below(500);
            self.schedule_in_node(after, machine, actor, NodeEvent::Shutdown);
        }
    }

    /// Called when an actor has stopped. The quorum actor stops last, and the node then goes down.
    pub fn on_stopped(&mut self, machine: MachineIndex, actor: usize) {
        self.log_line(|| format!("actor {actor} of node {machine} has stopped"));
        if actor > 0 {
            self.count_whole_syncs(machine);
        }
        let Some(node) = &mut self.machines[machine].node else { return };
        node.stopped.insert(actor);
        if actor == 0 {
            let failed = node.disk_failed;
            return self.take_down(machine, if failed { Death::PowerLoss } else { Death::Stop });
        }
        if node.stopped.len() == node.shards.len() {
            self.schedule_in_node(1, machine, 0, NodeEvent::Shutdown);
        }
    }

    /// Counts how many log directories a stopping shard has synced with one call for the whole directory.
    fn count_whole_syncs(&mut self, machine: MachineIndex) {
        let syncs = self.files(machine).sync_everything_calls();
        let before = std::mem::replace(&mut self.machines[machine].sync_everything_calls, syncs);
        for _ in before..syncs {
            self.coverage.count("transition", "log directory synced as a whole");
        }
    }

    /// In a single-node run, reports a violation if the node has not stopped 30 s after it was asked to.
    pub fn check_stopped(&mut self, machine: MachineIndex, life: u32) {
        let is_alone = self.machines.len() == 1;
        if self.machines[machine].node_in_life(life).is_some_and(|node| !node.disk_failed && is_alone) {
            self.model.violation(format!("node {machine} has not stopped after 30 s"));
        }
    }
}
