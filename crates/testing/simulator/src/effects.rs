//! Carries out the effects of actors: answers, messages between actors, disk jobs, timers. Also delivers what arrives
//! over connections, and runs the commands of client programs.

use actor::event::{ConnectionId, DirectoryIndex, Effect, Event, Level, ListenerId};
use actor::findings::Source;
use bytes::Bytes;
use protocol::Chunk;
use protocol::{Reader, Response, ResponseHeader};

use crate::clients::{CONTROLLERS, Program, acls};
use crate::commands::{ClientContext, Command, Reply};
use crate::disk::Job;
use crate::invariants::{confirmed_topics, replies, request_memory};
use crate::network::{Direction, Link, Owner, PeerState, PendingRequest, Written};
use crate::node::{Machine, actor_of, id_of};
use crate::world::{MachineIndex, NodeEvent, World, WorldEvent};

impl World {
    pub fn apply_effect(&mut self, machine: MachineIndex, actor: usize, effect: Effect) {
        match effect {
            Effect::Reply { connection, chunks } => self.on_answer(connection.0, chunks),
            Effect::NoReply { connection } => {
                if let Some(link) = self.network.get(connection.0) {
                    let found = replies::check_silence(link, connection.0);
                    self.model.violations.extend(found);
                    self.end_if_done(connection.0);
                }
            }
            Effect::Dial { connection, address, .. } => self.dial(machine, actor, connection, address),
            Effect::Request { connection, chunks } => self.on_request(machine, actor, connection, chunks),
            Effect::CountRetransmissions { connection } => {
                self.count_retransmissions(machine, actor, connection)
            }
            Effect::Close { connection } if connection.is_dialed() => {
                self.close_dialed(machine, actor, connection);
            }
            Effect::Close { connection } => self.on_close(connection.0),
            Effect::Send { to, message } => {
                let to = actor_of(to);
                let delay = self.message_delay();
                let Some(node) = &mut self.machines[machine].node else { return };
                let at = node.pairs.entry((actor, to)).or_default();
                *at = (self.now + delay).max(*at + 1);
                let (at, life) = (*at, node.life);
                let what = NodeEvent::Message { from: actor, message };
                self.scheduler.at(at, WorldEvent::InNode { machine, life, actor: to, what });
            }
            Effect::Flush { token, directory, files, directories } => {
                self.schedule_disk_job(machine, actor, Job::Flush { token, directory, files, directories });
            }
            Effect::CommitJournal { token, directory, commit } => {
                self.coverage.count("transition", "journal committed");
                self.schedule_disk_job(machine, actor, Job::Commit { token, directory, commit });
            }
            Effect::WriteFile { token, directory, path, content } => {
                self.schedule_disk_job(machine, actor, Job::Write { token, directory, path, content });
            }
            Effect::Prefetch { token, .. } => {
                // Files in memory have no cache, so the job only takes time.
                let job = Job::Flush {
                    token,
                    directory: DirectoryIndex(0),
                    files: Vec::new(),
                    directories: Vec::new(),
                };
                self.schedule_disk_job(machine, actor, job);
            }
            Effect::Uncache(_) | Effect::WriteBack(_) => {}
            Effect::Store(call) => self.call_store(machine, actor, call),
            Effect::Plan(mut planning) => {
                planning.run();
                // The cluster may change while a plan is made.
                let takes = 100 + self.draws.disk.below(300_000);
                self.schedule_in_node(takes, machine, actor, NodeEvent::Planned(planning));
            }
            Effect::Clean { cleaning, bytes } => self.schedule_cleaning(machine, actor, cleaning, bytes),
            Effect::Integrity(job) => {
                let takes = 30 + self.draws.disk.below(2000);
                self.schedule_in_node(takes, machine, actor, NodeEvent::Integrity(job));
            }
            Effect::CheckSchema(question) => self.check_schema(machine, actor, *question),
            Effect::WakeAt { monotonic_us } => {
                if let Some(node) = &mut self.machines[machine].node {
                    node.wake_at[actor] = monotonic_us;
                    self.schedule_timer(machine, actor);
                }
            }
            Effect::Log { level, text } => {
                if level >= Level::Info {
                    self.log_line(|| format!("actor {actor} of node {machine}: {text}"));
                }
                if level == Level::Warning {
                    self.model.hanging_warnings.on_warning(machine, &text);
                    self.model.lossy_node.on_warning(&text);
                }
            }
            Effect::ClusterEvent(event) => {
                if event.kind == actor::cluster_event::EventKind::LeaderIsolated {
                    self.check_isolation_has_cause(machine);
                }
                if event.kind == actor::cluster_event::EventKind::LogDamaged {
                    self.check_damage_has_cause(machine, &event.text);
                }
                self.log_line(|| format!("actor {actor} of node {machine}: {}", event.text));
            }
            Effect::Findings { kind, findings } => {
                if let Some(node) = &mut self.machines[machine].node {
                    node.findings.set(Source::Actor(id_of(actor)), kind, findings);
                }
            }
            Effect::Fatal { reason } => self.on_fatal(machine, &reason),
            Effect::Mute { connection, until_monotonic_us } => self.mute(connection.0, until_monotonic_us),
            Effect::Ready => self.on_ready(machine),
            Effect::Watch(watch) => self.set_watch(machine, watch),
            Effect::Left => self.stop_shards(machine),
            Effect::Stopped => self.on_stopped(machine, actor),
            Effect::Metrics(_)
            | Effect::Serving(_)
            | Effect::ConnectionQuotas(..)
            | Effect::Authenticated { .. }
            | Effect::Peers(_)
            | Effect::FetchKeys { .. }
            | Effect::Audit(_)
            | Effect::Scrape
            | Effect::Permissions(_)
            | Effect::Metadata(..)
            | Effect::LogRefusal { .. }
            | Effect::WarnAboutClient { .. }
            | Effect::LogLevels(_)
            | Effect::Reconfigured { .. } => {}
        }
    }

    fn message_delay(&mut self) -> u64 {
        match self.draws.node.below(40) {
            0 => self.draws.node.below(20_000),
            1..5 => self.draws.node.below(500),
            _ => self.draws.node.below(20),
        }
    }

    pub fn network_delay(&mut self) -> u64 {
        match self.draws.network.below(50) {
            0 => self.draws.network.below(50_000),
            _ => 20 + self.draws.network.below(300),
        }
    }

    fn on_answer(&mut self, connection: u64, chunks: Vec<Chunk>) {
        let delay = self.network_delay() + self.packet_loss_delay(connection, Direction::ToClient);
        let reads_late = self.draws.network.one_in(4);
        let Some(link) = self.network.get(connection) else { return };
        if !link.is_open_at_node {
            return;
        }
        let found = replies::check(link, connection, &chunks);
        // If the client has closed the connection, this write is how the node finds out.
        if !link.is_open_at_client {
            link.peer = PeerState::Closed;
        }
        let is_readable = link.peer != PeerState::Closed && !link.is_broken;
        if !is_readable || self.maybe_lose_message(connection) {
            self.model.violations.extend(found);
            return self.end_if_done(connection);
        }
        let Some(link) = self.network.get(connection) else { return };
        let at = link.arrival_at_client(self.now + delay);
        let machine = link.machine;
        self.model.violations.extend(found);
        let written = if reads_late {
            Written::Slices(chunks)
        } else {
            match self.read_chunks(machine, chunks) {
                Some(frame) => Written::Frame(frame),
                None => return self.cut(connection),
            }
        };
        self.scheduler.at(at, WorldEvent::Reply(connection, written));
        self.end_if_done(connection);
    }

    /// Joins the chunks of a response into one frame. Returns `None` if a file slice cannot be read. The connection
    /// must then be closed, as it is in the real server.
    pub fn read_chunks(&mut self, machine: MachineIndex, chunks: Vec<Chunk>) -> Option<Bytes> {
        let mut frame = Vec::new();
        for chunk in chunks {
            match chunk {
                Chunk::Bytes(bytes) => frame.extend_from_slice(&bytes),
                Chunk::File(slice) => match slice.read() {
                    Ok(bytes) => frame.extend(bytes),
                    Err(error) => {
                        // In a cluster, an unexpected EOF is not a violation: the node may have become a follower and
                        // truncated records that it was still sending as the leader.
                        let is_cut = self.is_cluster() && error.kind() == std::io::ErrorKind::UnexpectedEof;
                        let failed = self.machines[machine].disk_failed() || is_cut;
                        if !failed && !self.files(machine).is_halted() {
                            let text = format!("a file slice of an answer cannot be read: {error}");
                            self.model.violation(text);
                        }
                        return None;
                    }
                },
            }
        }
        Some(Bytes::from(frame))
    }

    fn on_close(&mut self, connection: u64) {
        let delay = self.network_delay();
        let Some(link) = self.network.get(connection) else { return };
        link.is_open_at_node = false;
        let at = link.arrival_at_client(self.now + delay);
        self.scheduler.at(at, WorldEvent::Closed(connection));
        self.coverage.count("transition", "connection closed by the node");
    }

    /// Simulates a network failure that breaks a connection. Both ends notice it after a delay.
    pub fn cut(&mut self, connection: u64) {
        let delay = self.network_delay();
        let Some(link) = self.network.get(connection) else { return };
        let up = link.arrival_at_server(self.now + delay);
        let is_open_at_client = link.is_open_at_client;
        self.scheduler.at(up, WorldEvent::Hangup(connection, PeerState::Closed));
        if is_open_at_client {
            self.scheduler.at(self.now + delay, WorldEvent::Closed(connection));
        }
    }

    pub fn on_opened(&mut self, connection: u64) {
        let Some((machine, actor)) = self.actor_for(connection) else { return };
        let listener = self.network.get(connection).map_or(0, |link| link.listener);
        let event = Event::ConnectionOpened {
            connection: ConnectionId(connection),
            listener: ListenerId(listener),
            peer: (acls::address_of(self.principal_of(connection)), 50_000).into(),
            local: ([127, 0, 0, 1], 9092).into(),
        };
        self.step(machine, actor, event);
        if let Some(principal) = self.principal_of(connection) {
            let (connection, principal) = (ConnectionId(connection), principal.into());
            self.step(machine, actor, Event::ClientCertificate { connection, principal });
        }
    }

    /// The principal that a connection logs in as, in runs with an authorizer.
    fn principal_of(&self, connection: u64) -> Option<&'static str> {
        let link = self.network.links.get(&connection).filter(|_| self.model.permissions.has_authorizer)?;
        match link.owner {
            Owner::Client(client) if link.listener != CONTROLLERS => self.clients[client].program.principal(),
            _ => Some(acls::SUPER_USER),
        }
    }

    /// The machine and actor that serve a connection, while it is open at the node.
    fn actor_for(&mut self, connection: u64) -> Option<(MachineIndex, usize)> {
        let link = self.network.links.get(&connection).filter(|link| link.is_open_at_node)?;
        self.machines[link.machine].node_in_life(link.life)?;
        Some((link.machine, link.actor))
    }

    pub fn on_frame(&mut self, connection: u64, bytes: Bytes) {
        self.trace.add_bytes(&bytes);
        let Some((machine, actor)) = self.actor_for(connection) else { return };
        if let Some(link) = self.network.get(connection) {
            link.arrived += 1;
        }
        self.check_quota(connection, &bytes);
        self.note_heartbeat(connection, &bytes);
        let bytes = Bytes::copy_from_slice(&bytes);
        let kept = bytes.clone();
        self.step(machine, actor, Event::Frame { connection: ConnectionId(connection), bytes });
        // Check that the request's memory was released, but only on single-shard nodes. With several shards, another
        // shard may write the records later.
        let node = self.machines[machine].node.as_ref();
        let is_done = node.is_some_and(|node| node.shards.len() == 1 && !node.is_held_up(actor));
        if let Some(link) = self.network.get(connection).filter(|_| is_done) {
            let found = request_memory::check(link, &kept);
            self.model.violations.extend(found);
        }
    }

    /// Called when the client has closed its sending side or the connection has broken.
    pub fn on_hangup(&mut self, connection: u64, peer: PeerState) {
        if let Some(link) = self.network.get(connection)
            && link.peer != PeerState::Closed
        {
            link.peer = peer;
            if link.arrived > 0 {
                self.coverage
                    .count("transition", format!("connection ends with requests under way: {peer:?}"));
            }
        }
        self.end_if_done(connection);
        self.network.sweep(connection);
    }

    /// Schedules the node to close this connection if it has nothing left to do on it.
    fn end_if_done(&mut self, connection: u64) {
        if self.network.get(connection).is_some_and(|link| link.is_open_at_node && link.is_done()) {
            self.schedule(1, WorldEvent::Over(connection));
        }
    }

    /// The node closes a connection on which it has nothing left to do.
    pub fn on_over(&mut self, connection: u64) {
        let Some((machine, actor)) = self.actor_for(connection) else { return };
        let delay = self.network_delay();
        if let Some(link) = self.network.get(connection) {
            link.is_open_at_node = false;
            if link.is_open_at_client {
                let at = link.arrival_at_client(self.now + delay);
                self.scheduler.at(at, WorldEvent::Closed(connection));
            }
        }
        self.step(machine, actor, Event::ConnectionClosed { connection: ConnectionId(connection) });
        self.network.sweep(connection);
    }

    pub fn on_closed(&mut self, connection: u64) {
        let Some(link) = self.network.get(connection) else { return };
        let (owner, was_open) = (link.owner, std::mem::replace(&mut link.is_open_at_client, false));
        self.network.sweep(connection);
        let client = match owner {
            Owner::Client(client) => client,
            Owner::Node(dialer) if was_open => return self.on_peer_closed(dialer),
            Owner::Node(_) => return,
        };
        if was_open && self.clients[client].link == Some(connection) {
            self.clients[client].link = None;
            self.run_program(client, |program, api| program.on_closed(api));
        }
    }

    pub fn on_reply(&mut self, connection: u64, written: Written) {
        let frame = match written {
            Written::Frame(frame) => frame,
            Written::Slices(chunks) => {
                let Some(machine) = self.network.get(connection).map(|link| link.machine) else { return };
                match self.read_chunks(machine, chunks) {
                    Some(frame) => frame,
                    None => return self.cut(connection),
                }
            }
        };
        let Some(link) = self.network.get(connection).filter(|link| link.is_open_at_client) else { return };
        let client = match link.owner {
            Owner::Client(client) => client,
            Owner::Node(dialer) => return self.on_peer_reply(dialer, connection, &frame),
        };
        let machine = link.machine;
        let Some(request) = link.awaited.pop_front() else { return };
        self.trace.add_bytes(&frame);
        match decode(&frame, &request) {
            Ok(response) => {
                self.coverage.count_message("answer", request.api_key);
                confirmed_topics::check(&mut self.model, machine, &response, request.sent_at);
                let reply = Reply {
                    correlation: request.correlation,
                    version: request.version,
                    sent_at: request.sent_at,
                    response,
                };
                self.run_program(client, |program, api| program.on_reply(api, reply));
            }
            Err(error) => {
                let text = format!("{:?} v{}: {error}", request.api_key, request.version);
                self.model.violation(format!("an answer cannot be decoded: {text}"));
            }
        }
    }

    /// Lets a client program run, and carries out its commands.
    pub fn run_program(&mut self, client: usize, run: impl FnOnce(&mut dyn Program, &mut ClientContext<'_>)) {
        if self.model.queues.is_used {
            self.machines.iter().for_each(|machine| self.model.queues.note_clock(&machine.clock, self.now));
        }
        let wall_ms = self.client_wall_ms();
        let one = &mut self.clients[client];
        let link = one.link.and_then(|id| self.network.links.get(&id));
        let mut api = ClientContext {
            machine: link.map(|link| link.machine),
            is_connected: link
                .is_some_and(|link| link.is_sending && link.is_open_at_client && link.is_open_at_node),
            now: self.now,
            wall_ms,
            client,
            random: &mut one.random,
            model: &mut self.model,
            coverage: &mut self.coverage,
            commands: Vec::new(),
            last_correlation: &mut self.last_correlation,
            log: self.log.as_mut(),
        };
        run(one.program.as_mut(), &mut api);
        for command in api.commands {
            self.run_command(client, command);
        }
    }

    fn run_command(&mut self, client: usize, command: Command) {
        match command {
            Command::Connect(machine) => self.connect(client, machine),
            Command::Close => {
                if let Some(connection) = self.clients[client].link.take() {
                    let delay = self.network_delay();
                    if let Some(link) = self.network.get(connection) {
                        link.is_open_at_client = false;
                        link.awaited.clear();
                        let at = link.arrival_at_server(self.now + delay);
                        // The node learns that the client has stopped reading only when it tries to write a response.
                        self.scheduler.at(at, WorldEvent::Hangup(connection, PeerState::HalfClosed));
                    }
                }
            }
            Command::CloseSending => {
                if let Some(connection) = self.clients[client].link {
                    let delay = self.network_delay();
                    if let Some(link) = self.network.get(connection) {
                        link.is_sending = false;
                        let at = link.arrival_at_server(self.now + delay);
                        self.scheduler.at(at, WorldEvent::Hangup(connection, PeerState::HalfClosed));
                    }
                }
            }
            Command::WakeAt(at) => {
                self.clients[client].token += 1;
                let token = self.clients[client].token;
                self.scheduler.at(at, WorldEvent::Wake { client, token });
            }
            Command::FaultIn(after, fault, machine) => {
                let any = || self.draws.machine.below(self.machines.len() as u64) as usize;
                let machine = machine.unwrap_or_else(any);
                self.schedule(after, WorldEvent::Fault(machine, fault));
            }
            Command::DeliverLateMarker(producer_id) => self.deliver_late_marker(producer_id),
            Command::AddedBroker(what) => self.change_added_broker(what),
            Command::KeepDown(machine) => self.keep_down(machine),
            Command::BeginTieredLookup(machine) => self.begin_tiered_lookup(machine),
            Command::CheckTieredLookup(lookup) => self.check_tiered_lookup(&lookup),
            Command::CheckFetchedLineage(fetched) => self.check_fetched_lineage(&fetched),
            Command::Send { bytes, correlation, api_key, version, has_no_response } => {
                let request =
                    PendingRequest { correlation, api_key, version, sent_at: self.now, has_no_response };
                self.send(client, bytes, request);
            }
        }
    }

    fn connect(&mut self, client: usize, machine: Option<MachineIndex>) {
        let any = self.draws.machine.below(self.machines.len() as u64) as usize;
        let machine = machine.unwrap_or(any);
        let listener = self.clients[client].program.listener();
        if !self.machines[machine].serves() || !self.machines[machine].has_listener(listener) {
            return self.schedule(10_000, WorldEvent::Refused { client });
        }
        let Machine { lives, shards, .. } = self.machines[machine];
        let shard = self.draws.network.below(u64::from(shards)) as usize;
        let actor = if listener == CONTROLLERS { 0 } else { shard + 1 };
        let connection = self.network.open(Owner::Client(client), (machine, actor), listener, lives);
        self.clients[client].link = Some(connection);
        let delay = self.network_delay();
        if let Some(link) = self.network.get(connection) {
            let at = link.arrival_at_server(self.now + delay);
            self.scheduler.at(at, WorldEvent::Opened(connection));
        }
    }

    fn send(&mut self, client: usize, bytes: Bytes, request: PendingRequest) {
        if let Some(connection) = self.clients[client].link {
            self.send_frame(connection, bytes, request);
        }
    }

    /// Sends a request over a connection.
    pub fn send_frame(&mut self, connection: u64, bytes: Bytes, request: PendingRequest) {
        let delay = self.network_delay() + self.packet_loss_delay(connection, Direction::ToServer);
        if self.maybe_lose_message(connection) {
            return;
        }
        let is_open = |link: &&mut Link| link.is_sending && !link.is_broken;
        let Some(link) = self.network.get(connection).filter(is_open) else { return };
        link.unanswered.push_back(request);
        if !request.has_no_response {
            link.awaited.push_back(request);
        }
        let at = link.arrival_at_server(self.now + delay);
        self.scheduler.at(at, WorldEvent::Frame(connection, bytes));
    }
}

fn decode(frame: &Bytes, request: &PendingRequest) -> Result<Response, String> {
    let mut reader = Reader::new(frame.clone());
    let _ = reader.i32();
    let header = ResponseHeader::decode(&mut reader, request.api_key, request.version)
        .map_err(|error| error.to_string())?;
    if header.correlation_id != request.correlation {
        return Err(format!("correlation id {} instead of {}", header.correlation_id, request.correlation));
    }
    let response =
        Response::decode(request.api_key, request.version, &mut reader).map_err(|error| error.to_string())?;
    match reader.remaining() {
        0 => Ok(response),
        left => Err(format!("{left} bytes are left after the response")),
    }
}
