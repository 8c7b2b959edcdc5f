//! Connections between nodes, opened by an actor on one node and accepted by an actor on another. While the network is
//! cut, messages are held back. They arrive in order when the cut ends, unless the connection has broken in the
//! meantime.

use actor::event::{Address, ConnectionId, Event};
use bytes::Bytes;
use platform::FileSystem;
use protocol::Chunk;
use protocol::{ApiKey, Reader, Request, RequestHeader, Response};

use raft::QuorumState;

use crate::clients::{CLIENTS, CONTROLLERS};
use crate::invariants::votes::VoteRequest;
use crate::network::{Barrier, Dialer, Direction, Owner, PeerState, PendingRequest};
use crate::node::{CLIENT_PORT, Machine};
use crate::world::{MachineIndex, NodeEvent, SECOND, World, WorldEvent};

/// The response in a frame; `None` if it cannot be decoded.
fn decoded(request: &PendingRequest, frame: &Bytes) -> Option<Response> {
    let mut reader = Reader::new(frame.clone());
    let _ = reader.i32();
    protocol::ResponseHeader::decode(&mut reader, request.api_key, request.version).ok()?;
    Response::decode(request.api_key, request.version, &mut reader).ok()
}

impl World {
    pub fn dial(&mut self, machine: MachineIndex, actor: usize, connection: ConnectionId, address: Address) {
        let life = self.machines[machine].lives;
        let dialer = Dialer { machine, life, actor, connection };
        self.network.dialing.insert(dialer);
        let delay = self.network_delay();
        self.schedule(delay, WorldEvent::Dial(dialer, address));
    }

    /// Handles a node's attempt to connect to another node, which either reaches its target or fails.
    pub fn on_dial(&mut self, dialer: Dialer, address: &Address) {
        if !self.network.dialing.remove(&dialer) {
            return;
        }
        let to = address.host.strip_prefix("node").and_then(|id| id.parse::<usize>().ok()).unwrap_or(0);
        let Some(machine) = to.checked_sub(1).filter(|to| *to < self.machines.len()) else {
            return self.model.violation(format!("a node connects to {address}, which is no node's address"));
        };
        let delay = self.network_delay();
        let from = dialer.machine;
        let fails = NodeEvent::DialFailed(dialer.connection);
        let times_out = NodeEvent::DialTimedOut(dialer.connection);
        let listener = if address.port == CLIENT_PORT { CLIENTS } else { CONTROLLERS };
        let is_blocked = address.port == CLIENT_PORT
            && dialer.actor != 0
            && self.link_fault.as_ref().is_some_and(|fault| fault.blocks_dial(from, machine));
        let is_cut = self.network.is_cut(from, machine) || self.network.is_cut(machine, from);
        if is_blocked || is_cut || self.isolates(listener) {
            let after = SECOND + self.draws.network.below(2 * SECOND);
            return self.schedule_in_node(after, from, dialer.actor, times_out);
        }
        // a controller connects to the client listener only to check whether the broker runs
        let is_probe = dialer.actor == 0 && listener == CLIENTS;
        match self.network.barriers.get(&(from, machine)).filter(|_| is_probe) {
            None => {}
            Some(Barrier::Refuses) => return self.schedule_in_node(delay, from, dialer.actor, fails),
            Some(Barrier::Drops) => return self.schedule_in_node(3 * SECOND, from, dialer.actor, times_out),
            Some(Barrier::Accepts) => {
                return self.schedule_in_node(
                    delay,
                    from,
                    dialer.actor,
                    NodeEvent::Dialed(dialer.connection),
                );
            }
        }
        let target = &self.machines[machine];
        // Like the real server, a stopping node accepts its followers until it has handed over its partitions.
        let accepts_followers = target.node.as_ref().is_some_and(|node| node.is_ready && !node.has_left);
        let listens = if listener == CLIENTS { accepts_followers } else { target.node.is_some() };
        if !listens || !target.has_listener(listener) {
            return self.schedule_in_node(delay, from, dialer.actor, fails);
        }
        let Machine { lives, shards, .. } = *target;
        let shard = self.draws.network.below(u64::from(shards)) as usize;
        let actor = if listener == CONTROLLERS { 0 } else { shard + 1 };
        let id = self.network.open(Owner::Node(dialer), (machine, actor), listener, lives);
        self.network.dialed.insert((from, dialer.actor, dialer.connection), id);
        let Some(link) = self.network.get(id) else { return };
        let at = link.arrival_at_server(self.now + delay);
        self.scheduler.at(at, WorldEvent::Opened(id));
        self.schedule_in_node(delay, from, dialer.actor, NodeEvent::Dialed(dialer.connection));
    }

    pub fn on_request(
        &mut self,
        machine: MachineIndex,
        actor: usize,
        connection: ConnectionId,
        chunks: Vec<Chunk>,
    ) {
        let Some(&id) = self.network.dialed.get(&(machine, actor, connection)) else { return };
        let Some(frame) = self.read_chunks(machine, chunks) else { return self.cut(id) };
        let bytes = frame.slice(4.min(frame.len())..);
        let Ok((header, _)) = RequestHeader::from_frame(bytes.clone()) else {
            return self.model.violation(format!("node {machine} sent a request without a valid header"));
        };
        let Ok(api_key) = ApiKey::try_from(header.api_key) else {
            return self.model.violation(format!(
                "node {machine} sent a request with the unknown API key {}",
                header.api_key
            ));
        };
        self.coverage.count_message("between nodes", api_key);
        self.record_claims(id, api_key, bytes.clone());
        let request = PendingRequest {
            correlation: header.correlation_id,
            api_key,
            version: header.api_version,
            sent_at: self.now,
            has_no_response: false,
        };
        match api_key {
            ApiKey::AlterPartition => return self.send_alteration(id, machine, bytes, request),
            ApiKey::Envelope => return self.send_envelope(id, bytes, request),
            ApiKey::WriteTxnMarkers => return self.send_markers(id, bytes, request),
            ApiKey::Fetch => self.maybe_delay_fetch(id, machine),
            _ => {}
        }
        self.send_frame(id, bytes, request);
    }

    /// Notes the arrival of a request if it is the heartbeat of a broker.
    pub fn note_heartbeat(&mut self, id: u64, frame: &Bytes) {
        if frame.starts_with(&ApiKey::BrokerHeartbeat.code().to_be_bytes())
            && let Some(link) = self.network.links.get(&id)
            && let Owner::Node(dialer) = link.owner
        {
            let now = self.time(link.machine).monotonic_us;
            self.model.failover.entry(link.machine).or_default().on_heartbeat(dialer.machine, now);
        }
    }

    /// Records the role that a request claims for its sender: BeginQuorumEpoch claims leadership of an epoch, and Vote
    /// claims candidacy.
    fn record_claims(&mut self, id: u64, api_key: ApiKey, frame: Bytes) {
        if !matches!(api_key, ApiKey::BeginQuorumEpoch | ApiKey::Vote) {
            return;
        }
        let Ok((header, mut reader)) = RequestHeader::from_frame(frame) else { return };
        match Request::decode(api_key, header.api_version, &mut reader) {
            Ok(Request::BeginQuorumEpoch(begin)) => {
                for partition in begin.topics.iter().flat_map(|topic| &topic.partitions) {
                    let (epoch, leader) = (partition.leader_epoch, partition.leader_id);
                    let claimed = self.model.metadata_log.claim(epoch, leader, "BeginQuorumEpoch");
                    self.model.violations.extend(claimed.err());
                }
            }
            Ok(Request::Vote(vote)) => {
                let partitions = vote.topics.iter().flat_map(|topic| &topic.partitions);
                for partition in partitions.filter(|partition| !partition.pre_vote) {
                    let vote_request =
                        VoteRequest { epoch: partition.replica_epoch, candidate: partition.replica_id };
                    self.model.votes.requested(id, header.correlation_id, vote_request);
                }
            }
            _ => {}
        }
    }

    /// Checks the answer to a Vote request against what the voter has written to its disk.
    fn check_vote(&mut self, id: u64, voter: MachineIndex, request: &PendingRequest, frame: &Bytes) {
        if request.api_key != ApiKey::Vote {
            return;
        }
        let Some(Response::Vote(response)) = decoded(request, frame) else { return };
        let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let granted = partitions.any(|partition| partition.vote_granted);
        let path = self.machines[voter].directories[0].join("__cluster_metadata-0/quorum-state");
        let written = self.files(voter).read(&path).ok().and_then(|bytes| QuorumState::decode(&bytes).ok());
        let found = self.model.votes.answered(id, request.correlation, (voter, written), granted);
        self.model.violations.extend(found.err());
    }

    /// Checks the part of the metadata log that a node sends to another one.
    fn check_metadata_fetch(&mut self, machine: MachineIndex, request: &PendingRequest, frame: &Bytes) {
        if request.api_key != ApiKey::Fetch {
            return;
        }
        let Some(Response::Fetch(response)) = decoded(request, frame) else { return };
        for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
            let bytes = data.records.bytes().unwrap_or_default();
            if data.error_code == 0 && !bytes.is_empty() {
                let source = format!("node {machine}");
                let checked = self.model.metadata_log.check(&bytes, data.high_watermark, &source);
                self.model.violations.extend(checked.err());
            }
            if data.error_code == 0 {
                let source = format!("node {machine}");
                let epoch = data.current_leader.leader_epoch;
                let checked = self.model.metadata_log.check_report(epoch, data.high_watermark, &source);
                self.model.violations.extend(checked.err());
            }
        }
    }

    /// Handles the arrival of a response at the node that sent the request.
    pub fn on_peer_reply(&mut self, dialer: Dialer, id: u64, frame: &Bytes) {
        let Some(link) = self.network.get(id) else { return };
        let (machine, is_controllers) = (link.machine, link.listener == CONTROLLERS);
        let Some(request) = link.awaited.pop_front() else { return };
        self.trace.add_bytes(frame);
        if is_controllers {
            self.check_metadata_fetch(machine, &request, frame);
            self.check_vote(id, machine, &request, frame);
        }
        if self.machines[dialer.machine].node_in_life(dialer.life).is_some() {
            let bytes = frame.slice(4.min(frame.len())..);
            self.step(dialer.machine, dialer.actor, Event::Frame { connection: dialer.connection, bytes });
        }
    }

    /// Tells the node that opened a connection that the connection has closed.
    pub fn on_peer_closed(&mut self, dialer: Dialer) {
        let Dialer { machine, life, actor, connection } = dialer;
        if self.network.dialed.remove(&(machine, actor, connection)).is_some()
            && self.machines[machine].node_in_life(life).is_some()
        {
            self.step(machine, actor, Event::ConnectionClosed { connection });
        }
    }

    /// Closes a connection on behalf of the node that opened it.
    pub fn close_dialed(&mut self, machine: MachineIndex, actor: usize, connection: ConnectionId) {
        let life = self.machines[machine].lives;
        self.network.dialing.remove(&Dialer { machine, life, actor, connection });
        let Some(id) = self.network.dialed.remove(&(machine, actor, connection)) else { return };
        let delay = self.network_delay();
        if let Some(link) = self.network.get(id) {
            link.is_open_at_client = false;
            link.awaited.clear();
            let at = link.arrival_at_server(self.now + delay);
            self.scheduler.at(at, WorldEvent::Hangup(id, PeerState::HalfClosed));
        }
    }

    /// Called when a node goes down, to end the connections that it had opened. After a power loss, the other side
    /// takes longer to notice.
    pub fn drop_dialed(&mut self, machine: MachineIndex, is_power_loss: bool) {
        self.network.dialing.retain(|dialer| dialer.machine != machine);
        self.network.dialed.retain(|(from, _, _), _| *from != machine);
        for id in self.network.dialed_by(machine) {
            let after = self.delay_until_noticed(is_power_loss);
            if let Some(link) = self.network.get(id) {
                link.is_open_at_client = false;
                link.awaited.clear();
                let at = link.arrival_at_server(self.now + after);
                self.scheduler.at(at, WorldEvent::Hangup(id, PeerState::Closed));
            }
        }
    }

    /// Picks a random delay after which the other side of a connection notices that this side went down.
    pub fn delay_until_noticed(&mut self, is_power_loss: bool) -> u64 {
        let most = if is_power_loss { 3 * SECOND } else { 20_000 };
        50 + self.draws.network.below(most)
    }

    /// During a `LostMessages` fault, occasionally drops a message between nodes, and returns true if it did. The
    /// connection breaks as well, so earlier messages still arrive but later ones do not. This also models a connection
    /// that breaks in the middle of a message, since the receiver only acts on complete messages.
    pub fn maybe_lose_message(&mut self, id: u64) -> bool {
        let Some(link) = self.network.links.get(&id).filter(|link| !link.is_broken) else { return false };
        let Owner::Node(dialer) = link.owner else { return false };
        let is_lossy = |machine: MachineIndex| self.machines[machine].loses_messages;
        if !(is_lossy(dialer.machine) || is_lossy(link.machine)) || !self.draws.extra.one_in(40) {
            return false;
        }
        self.coverage.count("transition", "message lost with its connection");
        let after = [self.draws.extra.below(20_000), self.draws.extra.below(2 * SECOND)];
        let late = self.draws.extra.below(2) as usize;
        let Some(link) = self.network.get(id) else { return false };
        link.is_broken = true;
        let up = link.arrival_at_server(self.now + after[late]);
        self.scheduler.at(up, WorldEvent::Hangup(id, PeerState::Closed));
        self.scheduler.at(self.now + 1 + after[1 - late], WorldEvent::Closed(id));
        true
    }

    /// Whether a message that is due to arrive now must be held back because the network is cut.
    pub fn is_held_up(&mut self, id: u64, direction: Direction) -> bool {
        let Some(link) = self.network.links.get(&id) else { return false };
        let Owner::Node(dialer) = link.owner else {
            return direction == Direction::ToServer && link.muted_until_us.is_some();
        };
        let cut = match direction {
            Direction::ToServer => self.network.is_cut(dialer.machine, link.machine),
            Direction::ToClient => self.network.is_cut(link.machine, dialer.machine),
        };
        cut || !link.held(direction).is_empty()
            || self.isolates(link.listener)
            || self.link_fault.as_ref().is_some_and(|fault| fault.holds(link, direction))
    }

    /// Heals a network cut, so that messages from `from` reach `to` again.
    pub fn end_cut(&mut self, from: MachineIndex, to: MachineIndex) {
        self.network.cuts.remove(&(from, to));
        for id in self.network.between(from, to) {
            // the sender may have given up in the meantime, and closed the connection
            if self.draws.network.one_in(3) {
                self.cut(id);
            }
            for direction in [Direction::ToServer, Direction::ToClient] {
                self.release(id, direction);
            }
        }
    }

    /// Delivers the messages that were held back while the network was cut or the connection was muted.
    pub fn release(&mut self, id: u64, direction: Direction) {
        let Some(link) = self.network.get(id) else { return };
        let held = std::mem::take(link.held_mut(direction));
        for what in held {
            self.handle_event(what);
        }
    }
}
