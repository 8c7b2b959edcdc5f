//! The raft state machine: its settings, inputs and outputs, and `step`. Each role is implemented in its own file. The
//! caller must carry out the outputs in order. In particular, a `Persist` must be on disk before any message that
//! follows it is sent.

use std::io;

use bytes::Bytes;
use platform::{Random, Time};
use types::{LeaderEpoch, NodeId, Offset};

use crate::code::RaftErrorCode;
use crate::connections::{Connections, RequestKind};
use crate::empty_voter::Candidates;
use crate::history::Quorum;
use crate::log::{RaftLog, SnapshotId};
use crate::log_check::LogCheck;
use crate::message::{Answer, Body, Destination, Request};
use crate::quorum_state::QuorumState;
use crate::role::{Role, RoleName};
use crate::voters::{Endpoint, ReplicaKey, VoterSet, endpoint_of};

/// The settings of a quorum member, named like Kafka's `controller.quorum.*` configs. Times are in milliseconds.
#[derive(Clone, Debug)]
pub struct Settings {
    pub key: ReplicaKey,
    /// Whether the node is a controller. A controller may vote and must flush its records before it fetches the
    /// next ones.
    pub is_controller: bool,
    /// This node's controller listeners, with the addresses that are advertised to other nodes.
    pub endpoints: Vec<Endpoint>,
    /// The first of `controller.listener.names`, which nodes use to reach each other.
    pub listener: String,
    /// The nodes to contact in order to discover the leader. These are either `controller.quorum.bootstrap.servers`,
    /// with the placeholder ids -2, -3 and so on, or the static voters.
    pub bootstrap_servers: Vec<Destination>,
    pub auto_join: bool,
    pub election_timeout_ms: u64,
    pub fetch_timeout_ms: u64,
    pub election_backoff_ms_max: u64,
    /// How long a voter with an empty log waits for further candidates after the first one with records. With 0, it
    /// does not wait for silent voters before its own election either.
    pub empty_log_wait_ms: u64,
    pub request_timeout_ms: u64,
    pub retry_backoff_ms: u64,
    pub fetch_bytes_max: i32,
    pub fetch_snapshot_bytes_max: i32,
}

impl Settings {
    /// Creates settings with Kafka's defaults, for a controller without bootstrap servers.
    pub fn new(key: ReplicaKey, endpoints: Vec<Endpoint>) -> Settings {
        let listener = endpoints.first().map(|endpoint| endpoint.listener.clone()).unwrap_or_default();
        Settings {
            key,
            is_controller: true,
            endpoints,
            listener,
            bootstrap_servers: Vec::new(),
            auto_join: false,
            election_timeout_ms: 1000,
            fetch_timeout_ms: 2000,
            election_backoff_ms_max: 1000,
            empty_log_wait_ms: 3000,
            request_timeout_ms: 2000,
            retry_backoff_ms: 20,
            fetch_bytes_max: 1_048_576,
            fetch_snapshot_bytes_max: 1_048_576,
        }
    }
}

/// Identifies an incoming request until it is answered. The caller of `step` chooses the value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(pub u64);

#[derive(Clone, Debug)]
pub enum Input {
    /// An incoming request. `listener` is the name of the listener that received it.
    Request {
        token: Token,
        listener: String,
        request: Request,
    },
    Answer {
        correlation: u64,
        answer: Answer,
    },
    /// A request sent by this node has failed without a response. `code` says why, for example BROKER_NOT_AVAILABLE.
    Failed {
        correlation: u64,
        code: RaftErrorCode,
    },
    /// A flush has completed, and all records below `end` are durable. `generation` is copied from the `Output::Flush`
    /// that requested it.
    Flushed {
        generation: u64,
        end: Offset,
    },
    /// This node cannot connect to another node, or that node has fallen silent. If that is the leader, this node soon starts an election.
    Gone(NodeId),
    /// The time returned by `Raft::deadline` has been reached.
    Tick,
    /// The controller cannot continue in this epoch, so this node must give up its leadership.
    Resign(LeaderEpoch),
    /// Gives up the leadership in favour of these voters.
    HandOver(Vec<NodeId>),
    Shutdown,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Write the quorum-state file. It must be durable before any later message is sent.
    Persist {
        state: QuorumState,
        file: Vec<u8>,
    },
    Send {
        to: Destination,
        correlation: u64,
        request: Request,
    },
    Answer {
        token: Token,
        answer: Answer,
    },
    /// Asks the caller to flush the log up to its current end, and then to report `Input::Flushed`. Every truncation
    /// starts a new generation, so that flushes requested before the truncation can be recognized and ignored.
    Flush {
        generation: u64,
    },
    /// The new high watermark; all records below it are committed. It never decreases. A new leader does not report a
    /// high watermark until a record from its own epoch has been committed.
    HighWatermark(Offset),
    LeaderChanged {
        leader: Option<NodeId>,
        epoch: LeaderEpoch,
    },
    /// The log now starts at the end of this snapshot: the metadata state machine must load it.
    SnapshotLoaded(SnapshotId),
    /// A voter advertises this address, but does not respond there. The voter set keeps its old one.
    UnreachableVoter(Destination),
    /// The shutdown is complete.
    Stopped,
}

/// Errors after which the process must end.
#[derive(Debug, thiserror::Error)]
pub enum Fatal {
    #[error("metadata log failed: {0}")]
    Log(#[from] io::Error),
    #[error("quorum protocol violated: {0}")]
    Protocol(String),
    /// Another node contradicts what this node knows for certain, so one of them has lost or replaced its log.
    #[error("this node and the quorum have different histories of the metadata: {0}")]
    OtherHistory(String),
}

/// The context of one step: the time, the log and the outputs.
pub(crate) struct RaftTurn<'a> {
    pub now: u64,
    pub wall_ms: i64,
    pub log: &'a mut dyn RaftLog,
    pub out: &'a mut Vec<Output>,
}

impl<'a> RaftTurn<'a> {
    pub fn new(now: Time, log: &'a mut dyn RaftLog, out: &'a mut Vec<Output>) -> RaftTurn<'a> {
        RaftTurn { now: now.monotonic_ms(), wall_ms: now.wall_ms, log, out }
    }
}

/// What is needed to answer an incoming request: its token, and the listener that received it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Requester {
    pub token: Token,
    pub listener: String,
}

/// One member of the quorum. Pass it every input with `step`, and call `step` with `Input::Tick` at `deadline`.
#[derive(Clone, Debug)]
pub struct Raft {
    pub(crate) settings: Settings,
    pub(crate) random: Random,
    pub(crate) quorum: Quorum,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) role: Role,
    pub(crate) high_watermark: Option<Offset>,
    /// The offset below which the log is durable.
    pub(crate) flushed: Offset,
    pub(crate) log_generation: u64,
    pub(crate) connections: Connections,
    pub(crate) candidates: Candidates,
    pub(crate) lost_records: Option<crate::damaged_voter::LostRecords>,
    pub(crate) log_check: LogCheck,
    /// Requests that were still pending when this node lost leadership. They are answered once its next role is known.
    pub(crate) abandoned_requests: Vec<(Requester, Body)>,
    pub(crate) announced_leader: Option<(Option<NodeId>, LeaderEpoch)>,
    pub(crate) shutdown_deadline: Option<u64>,
    pub(crate) is_stopped: bool,
}

impl Raft {
    pub fn step(
        &mut self,
        now: Time,
        input: Input,
        log: &mut dyn RaftLog,
        out: &mut Vec<Output>,
    ) -> Result<(), Fatal> {
        let turn = &mut RaftTurn::new(now, log, out);
        // Run the timers first, so that expired timeouts take effect before the input is handled.
        self.poll(turn)?;
        match input {
            Input::Request { token, listener, request } => {
                self.on_request(Requester { token, listener }, request, turn)?
            }
            Input::Answer { correlation, answer } => self.on_answer(correlation, answer, turn)?,
            Input::Failed { correlation, code } => {
                let epoch = self.epoch;
                let answer =
                    Answer { top: code, code, leader: None, epoch, endpoint: None, body: Body::Nothing };
                self.on_answer(correlation, answer, turn)?;
            }
            Input::Flushed { generation, end } => self.on_flushed(generation, end, turn)?,
            Input::Gone(peer) => self.on_peer_unreachable(peer, turn),
            Input::Tick => {}
            Input::Resign(epoch) => self.on_resign(epoch, turn),
            Input::HandOver(successors) => self.hand_over(&successors, turn),
            Input::Shutdown => self.on_shutdown(turn),
        }
        self.poll(turn)
    }

    /// Appends a batch of metadata records and returns the offset of its last record. Returns `None` if this node is
    /// not the leader of `epoch` or is shutting down.
    pub fn append(
        &mut self,
        now: Time,
        epoch: LeaderEpoch,
        batch: &Bytes,
        log: &mut dyn RaftLog,
        out: &mut Vec<Output>,
    ) -> Result<Option<Offset>, Fatal> {
        if self.role.name() != RoleName::Leader || self.epoch != epoch || self.shutdown_deadline.is_some() {
            return Ok(None);
        }
        let turn = &mut RaftTurn::new(now, log, out);
        let last = turn.log.append_data(epoch, turn.wall_ms, batch)?;
        self.after_leader_append(turn)?;
        Ok(Some(last))
    }

    pub fn role(&self) -> RoleName {
        self.role.name()
    }

    /// Whether a requested shutdown is complete.
    pub fn is_stopped(&self) -> bool {
        self.is_stopped
    }

    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    pub fn leader(&self) -> Option<NodeId> {
        match self.role {
            Role::Leader(_) | Role::Resigned(_) => Some(self.settings.key.id),
            _ => self.role.remote_leader(),
        }
    }

    /// Whether this node leads, or its leader has answered within the fetch timeout. `leader` also names a leader that
    /// has died.
    pub fn has_working_leader(&self, now: Time) -> bool {
        match &self.role {
            Role::Leader(_) => true,
            Role::Follower(role) => role.has_fetched && now.monotonic_ms() < role.fetch_deadline,
            _ => false,
        }
    }

    /// The address of the leader that this node follows, on the controller listener.
    pub fn followed(&self) -> Option<Destination> {
        let id = match &self.role {
            Role::Follower(role) => role.leader,
            _ => return None,
        };
        let destination = self.destination(id, self.role.leader_endpoints());
        destination.or_else(|| self.destination(id, self.quorum.voters().endpoints(id)))
    }

    /// The name of the listener that controllers use to reach each other.
    pub fn listener(&self) -> &str {
        &self.settings.listener
    }

    pub fn high_watermark(&self) -> Option<Offset> {
        self.high_watermark
    }

    /// The offset below which the log is durable.
    pub fn flushed(&self) -> Offset {
        self.flushed
    }

    /// The offset of the first record of this leader's epoch. None if this node does not lead.
    pub fn epoch_start(&self) -> Option<Offset> {
        match &self.role {
            Role::Leader(leader) => Some(leader.epoch_start),
            _ => None,
        }
    }

    pub fn voters(&self) -> &VoterSet {
        self.quorum.voters()
    }

    pub fn quorum(&self) -> &Quorum {
        &self.quorum
    }

    pub fn key(&self) -> ReplicaKey {
        self.settings.key
    }

    pub fn is_voter(&self) -> bool {
        self.quorum.voters().contains(self.settings.key)
    }

    /// The content of the quorum-state file for the current role.
    pub fn persisted(&self) -> QuorumState {
        let vote = match &self.role {
            Role::Unattached(role) => role.vote,
            Role::Prospective(role) => role.vote,
            Role::Follower(role) => role.vote,
            Role::Candidate(_) => Some(self.settings.key),
            Role::Leader(_) | Role::Resigned(_) => None,
        };
        QuorumState { epoch: self.epoch, leader: self.leader(), vote }
    }

    /// When to call `step` with `Input::Tick`, in milliseconds of the monotonic clock.
    pub fn deadline(&self) -> Option<u64> {
        let may_stand = self.shutdown_deadline.is_none();
        let role = match &self.role {
            Role::Unattached(role) => role.deadline.filter(|_| may_stand && self.is_voter()),
            Role::Prospective(role) => Some(role.deadline),
            Role::Candidate(role) => may_stand.then_some(role.deadline),
            Role::Follower(role) => self.follower_deadline(role),
            Role::Leader(leader) => self.leader_deadline(leader),
            Role::Resigned(role) => may_stand.then_some(role.deadline),
        };
        if self.is_stopped {
            return None;
        }
        [role, self.connections.next_deadline(), self.shutdown_deadline].into_iter().flatten().min()
    }

    pub(crate) fn poll(&mut self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        self.connections.expire(turn.now, turn.now + self.settings.retry_backoff_ms);
        self.answer_abandoned_requests(turn);
        self.poll_shutdown(turn);
        // One role change can immediately trigger another, so keep polling until the role stops changing.
        loop {
            if self.is_stopped {
                return Ok(());
            }
            let before = (self.role.name(), self.epoch);
            match self.role.name() {
                RoleName::Unattached => self.poll_unattached(turn)?,
                RoleName::Prospective => self.poll_prospective(turn),
                RoleName::Candidate => self.poll_candidate(turn)?,
                RoleName::Follower => self.poll_follower(turn)?,
                RoleName::Leader => self.poll_leader(turn)?,
                RoleName::Resigned => self.poll_resigned(turn),
            }
            if before == (self.role.name(), self.epoch) {
                break;
            }
        }
        self.answer_abandoned_requests(turn);
        self.announce_leader(turn);
        Ok(())
    }

    pub(crate) fn announce_leader(&mut self, turn: &mut RaftTurn<'_>) {
        // After resigning, announce that there is no leader, even though `self.leader()` still returns this node.
        let leader = match self.role {
            Role::Resigned(_) => None,
            _ => self.leader(),
        };
        let current = Some((leader, self.epoch));
        if self.announced_leader != current {
            self.announced_leader = current;
            turn.out.push(Output::LeaderChanged { leader, epoch: self.epoch });
        }
    }

    fn on_request(
        &mut self,
        requester: Requester,
        request: Request,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        match request {
            Request::Vote(request) => self.on_vote(&requester, &request, turn),
            Request::BeginQuorumEpoch(request) => self.on_begin_quorum_epoch(&requester, request, turn)?,
            Request::EndQuorumEpoch(request) => self.on_end_quorum_epoch(&requester, request, turn)?,
            Request::Fetch(request) => self.on_fetch(requester, request, turn)?,
            Request::FetchSnapshot(request) => self.on_fetch_snapshot(&requester, &request, turn)?,
            Request::AddVoter(request) => self.on_add_voter(requester, request, turn),
            Request::RemoveVoter(request) => self.on_remove_voter(requester, request, turn)?,
            Request::UpdateVoter(request) => self.on_update_voter(&requester, request, turn)?,
            Request::DescribeQuorum { known_topic } => self.on_describe_quorum(&requester, known_topic, turn),
            Request::ApiVersions => {}
        }
        Ok(())
    }

    fn on_answer(&mut self, correlation: u64, answer: Answer, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        let Some((from, kind)) = self.connections.in_flight(correlation) else { return Ok(()) };
        let is_successful = match kind {
            RequestKind::Probe => {
                self.connections.finish_request(correlation, None);
                return self.on_probe_answer(from, answer, turn);
            }
            RequestKind::AddressProbe => {
                self.connections.finish_request(correlation, None);
                return self.on_address_probe_answer(from, &answer, turn);
            }
            RequestKind::AddVoter | RequestKind::RemoveVoter => self.on_join_answer(&answer, turn),
            _ => self.on_quorum_answer(from, kind, answer, turn)?,
        };
        let backoff_until = (!is_successful).then_some(turn.now + self.settings.retry_backoff_ms);
        self.connections.finish_request(correlation, backoff_until);
        Ok(())
    }

    /// Handles a response. The fields common to all responses (error, leader and epoch) are processed first, and then
    /// the body. Returns true if the next request may be sent immediately, or false if the connection must back off.
    fn on_quorum_answer(
        &mut self,
        from: NodeId,
        kind: RequestKind,
        answer: Answer,
        turn: &mut RaftTurn<'_>,
    ) -> Result<bool, Fatal> {
        if answer.top.is_error() {
            return self.on_top_error(kind, answer.top, turn);
        }
        // Back off when a fetch fails because of an epoch mismatch or a leader change. Otherwise this node would retry
        // the fetch in a tight loop.
        let may_repeat = kind != RequestKind::Fetch;
        if answer.epoch < self.epoch || answer.code == RaftErrorCode::UNKNOWN_LEADER_EPOCH {
            return Ok(may_repeat);
        }
        let endpoints: Vec<Endpoint> = answer.endpoint.iter().cloned().collect();
        if answer.epoch > self.epoch
            || matches!(
                answer.code,
                RaftErrorCode::FENCED_LEADER_EPOCH | RaftErrorCode::NOT_LEADER_OR_FOLLOWER
            )
        {
            self.update_leader_and_epoch(answer.leader, endpoints, answer.epoch, turn)?;
            return Ok(may_repeat);
        }
        if answer.leader.is_some() && self.leader().is_none() {
            self.update_leader_and_epoch(answer.leader, endpoints, answer.epoch, turn)?;
            if answer.code.is_error() {
                return Ok(true);
            }
        }
        match answer.code {
            RaftErrorCode::BROKER_NOT_AVAILABLE => return Ok(false),
            RaftErrorCode::INVALID_VOTER_KEY => return Ok(true),
            RaftErrorCode::INVALID_REQUEST => {
                return Err(Fatal::Protocol(format!(
                    "node {from} refused a {kind:?} request of this node as invalid"
                )));
            }
            _ => {}
        }
        match (kind, answer.body) {
            (RequestKind::Vote, Body::Vote { granted }) => self.on_vote_answer(from, answer.code, granted),
            (RequestKind::BeginQuorumEpoch, _) => Ok(!answer.code.is_error()),
            (RequestKind::EndQuorumEpoch, _) => Ok(self.on_end_quorum_epoch_answer(from, answer.code)),
            (RequestKind::Fetch, Body::Fetch(fetched)) => self.on_fetch_answer(answer.code, fetched, turn),
            (RequestKind::FetchSnapshot, Body::FetchSnapshot(chunk)) => {
                self.on_fetch_snapshot_answer(answer.code, chunk, turn)
            }
            (RequestKind::UpdateVoter, _) => Ok(self.on_update_voter_answer(answer.code, turn)),
            _ => Ok(false),
        }
    }

    fn on_top_error(
        &mut self,
        kind: RequestKind,
        code: RaftErrorCode,
        turn: &mut RaftTurn<'_>,
    ) -> Result<bool, Fatal> {
        match code {
            RaftErrorCode::CLUSTER_AUTHORIZATION_FAILED => Err(Fatal::Protocol(format!(
                "this node is not authorized to send {kind:?} requests to the quorum: add its principal to super.users of the controllers"
            ))),
            // The peer does not support pre-votes, so this node asks for real votes.
            RaftErrorCode::UNSUPPORTED_VERSION
                if kind == RequestKind::Vote && self.role.name() == RoleName::Prospective =>
            {
                self.become_candidate(turn);
                Ok(true)
            }
            RaftErrorCode::UNSUPPORTED_VERSION if kind == RequestKind::UpdateVoter => {
                Ok(self.on_update_voter_answer(code, turn))
            }
            _ => Ok(false),
        }
    }

    /// Sends a request. The connection to `to` must be ready: no request in flight, and no back-off.
    pub(crate) fn send(
        &mut self,
        to: Destination,
        kind: RequestKind,
        request: Request,
        turn: &mut RaftTurn<'_>,
    ) {
        debug_assert!(self.connections.is_ready(to.id), "a node has at most one request in flight");
        let deadline = turn.now + self.settings.request_timeout_ms;
        let correlation = self.connections.start_request(to.id, kind, deadline);
        turn.out.push(Output::Send { to, correlation, request });
    }

    /// The address of a node on the controller listener.
    pub(crate) fn destination(&self, id: NodeId, endpoints: &[Endpoint]) -> Option<Destination> {
        let endpoint = endpoint_of(endpoints, &self.settings.listener)?;
        Some(Destination { id, host: endpoint.host.clone(), port: endpoint.port })
    }

    /// Builds a response that includes this node's view of the current leader and epoch.
    pub(crate) fn answer(&self, requester: &Requester, code: RaftErrorCode, body: Body) -> Answer {
        let leader = self.leader();
        let endpoints = match self.role {
            Role::Leader(_) | Role::Resigned(_) => &self.settings.endpoints[..],
            _ => self.role.leader_endpoints(),
        };
        let endpoint = endpoint_of(endpoints, &requester.listener).cloned();
        let endpoint = endpoint.filter(|_| leader.is_some());
        Answer { top: RaftErrorCode::NONE, code, leader, epoch: self.epoch, endpoint, body }
    }

    pub(crate) fn reply(
        &self,
        requester: &Requester,
        code: RaftErrorCode,
        body: Body,
        turn: &mut RaftTurn<'_>,
    ) {
        let answer = self.answer(requester, code, body);
        turn.out.push(Output::Answer { token: requester.token, answer });
    }

    /// Checks whether this node can serve a leader-only request, and returns the error if it cannot. `epoch` is `None`
    /// for AddVoter and RemoveVoter, which carry no epoch.
    pub(crate) fn leadership_error(&self, epoch: Option<LeaderEpoch>) -> Option<RaftErrorCode> {
        match epoch {
            Some(epoch) if epoch < self.epoch => return Some(RaftErrorCode::FENCED_LEADER_EPOCH),
            Some(epoch) if epoch > self.epoch => return Some(RaftErrorCode::UNKNOWN_LEADER_EPOCH),
            _ => {}
        }
        if self.role.name() != RoleName::Leader {
            return Some(RaftErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        self.shutdown_deadline.map(|_| RaftErrorCode::BROKER_NOT_AVAILABLE)
    }

    fn on_flushed(&mut self, generation: u64, end: Offset, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        if generation != self.log_generation {
            return Ok(());
        }
        self.flushed = self.flushed.max(end).min(turn.log.end_offset());
        if self.role.name() == RoleName::Leader {
            self.update_leader_high_watermark(turn)?;
        }
        Ok(())
    }
}
