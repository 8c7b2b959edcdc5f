//! One state of the model. It contains all nodes, the messages in flight, and a history of leaders, committed records
//! and violated invariants. Every step of a node updates this state, and all outputs of the step are checked.

use std::hash::{Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use platform::Random;
use types::{LeaderEpoch, Offset};

use super::invariants::{BrokenInvariants, Invariant};
use super::log::{Entry, ModelLog, Payload};
use super::network::{CLIENT, Content, InFlight, Message, STALE, requester_of};
use super::node::{Node, now};
use super::settings::{Bounds, id, is_in, node_at, settings};
use crate::code::RaftErrorCode;
use crate::machine::{Fatal, Input, Output, Raft};
use crate::message::{Answer, Body, Request};
use crate::quorum_state::QuorumState;
use crate::role::{Role, RoleName};
use crate::voters::VersionRange;

/// How often each kind of event that `Bounds` limits has happened so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Spent {
    pub appends: u8,
    pub crashes: u8,
    pub resignations: u8,
    pub timeouts: u8,
    pub voter_changes: u8,
    pub snapshots: u8,
}

#[derive(Clone, Debug)]
pub struct World {
    pub nodes: Vec<Arc<Node>>,
    /// The set of messages in flight, sorted by fingerprint.
    pub network: Vec<Arc<Message>>,
    /// The leader of each epoch.
    pub leaders: Vec<(i32, u8)>,
    /// Every committed record, with the epoch in which it was committed.
    pub committed: Vec<(Entry, i32)>,
    pub spent: Spent,
    pub broken: BrokenInvariants,
}

impl Hash for World {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let World { nodes, network, leaders, committed, spent, broken } = self;
        nodes.iter().for_each(|node| node.fingerprint.hash(state));
        network.len().hash(state);
        network.iter().for_each(|message| message.fingerprint.hash(state));
        (leaders, committed, spent, broken).hash(state);
    }
}

impl PartialEq for World {
    fn eq(&self, other: &World) -> bool {
        let key = |world: &World| {
            let nodes: Vec<u64> = world.nodes.iter().map(|node| node.fingerprint).collect();
            let network: Vec<u64> = world.network.iter().map(|message| message.fingerprint).collect();
            (nodes, network, world.leaders.clone(), world.committed.clone(), world.spent, world.broken)
        };
        key(self) == key(other)
    }
}

type Outcome = Result<(), Fatal>;

impl World {
    /// Creates a quorum that has run before, so its voter set is already committed. It has no leader yet.
    pub fn new(bounds: &Bounds) -> World {
        let entry = |payload| Entry { epoch: 1, payload };
        let entries = vec![entry(Payload::KraftVersion), entry(Payload::Voters(bounds.voters))];
        let logs = vec![entries.clone(); bounds.nodes.into()];
        World::with_logs(bounds, logs, entries, 1)
    }

    /// A quorum whose nodes have these logs.
    pub fn with_logs(bounds: &Bounds, logs: Vec<Vec<Entry>>, committed: Vec<Entry>, epoch: i32) -> World {
        let mut world = World {
            nodes: Vec::new(),
            network: Vec::new(),
            leaders: Vec::new(),
            committed: committed.into_iter().map(|entry| (entry, entry.epoch)).collect(),
            spent: Spent::default(),
            broken: BrokenInvariants::default(),
        };
        let durable = QuorumState::new(LeaderEpoch(epoch));
        for (index, entries) in (0..).zip(logs) {
            let mut log = ModelLog::new(entries, bounds.voters);
            let (raft, out) = start(index, &mut log, durable, bounds);
            let node = Node { raft, log, durable, reported_high_watermark: 0, fingerprint: 0 };
            world.nodes.push(Arc::new(node));
            world.finish(index, out, None, bounds);
        }
        world
    }

    pub fn is_leader(&self, node: u8) -> bool {
        self.nodes[usize::from(node)].raft.role() == RoleName::Leader
    }

    pub fn node_mut(&mut self, index: u8) -> &mut Node {
        Arc::make_mut(&mut self.nodes[usize::from(index)])
    }

    /// Crashes a node and restarts it from what is left on its disk.
    pub fn reboot(&mut self, index: u8, keeps_unflushed: bool, bounds: &Bounds) {
        self.rename(index, &InFlight::default());
        let node = self.node_mut(index);
        node.log.crash(keeps_unflushed);
        let (raft, out) = start(index, &mut node.log, node.durable, bounds);
        node.raft = raft;
        node.reported_high_watermark = 0;
        self.finish(index, out, None, bounds);
    }

    pub fn deliver(&mut self, message: &Arc<Message>, bounds: &Bounds) {
        self.network.retain(|known| known.fingerprint != message.fingerprint);
        let input = match &message.body {
            Content::Request(Request::ApiVersions) => return self.answer_probe(message),
            Content::Request(request) => Input::Request {
                token: super::network::token(message.from, message.correlation),
                listener: "C".into(),
                request: request.clone(),
            },
            Content::Answer(answer) => {
                Input::Answer { correlation: message.correlation, answer: answer.clone() }
            }
        };
        let handled = Some(message.as_ref());
        self.step(message.to, handled, bounds, |node, out| node.raft.step(now(), input, &mut node.log, out));
    }

    /// Answers ApiVersions. On a real node, crate `quorum` does this, not `Raft`.
    fn answer_probe(&mut self, message: &Message) {
        let body = Body::ApiVersions { kraft_version: Some(VersionRange::OURS) };
        let epoch = LeaderEpoch(0);
        let answer = Answer {
            top: RaftErrorCode::NONE,
            code: RaftErrorCode::NONE,
            leader: None,
            epoch,
            endpoint: None,
            body,
        };
        if !message.is_stale() {
            self.send(Message::new(message.to, message.from, message.correlation, Content::Answer(answer)));
        }
    }

    pub fn step(
        &mut self,
        index: u8,
        handled: Option<&Message>,
        bounds: &Bounds,
        act: impl FnOnce(&mut Node, &mut Vec<Output>) -> Outcome,
    ) {
        let mut out = Vec::new();
        self.act(index, &mut out, act);
        self.finish(index, out, handled, bounds);
    }

    fn act(
        &mut self,
        index: u8,
        out: &mut Vec<Output>,
        act: impl FnOnce(&mut Node, &mut Vec<Output>) -> Outcome,
    ) {
        let node = self.node_mut(index);
        match catch_unwind(AssertUnwindSafe(|| act(node, out))) {
            Ok(Ok(())) => {}
            Ok(Err(_)) | Err(_) => self.broken.add(Invariant::NoNodeFails),
        }
    }

    /// Checks and applies the outputs of a step. Back-offs end immediately. Flushes also complete immediately, unless
    /// the model treats them as separate events. Finally, all times in the node are normalized.
    fn finish(&mut self, index: u8, out: Vec<Output>, handled: Option<&Message>, bounds: &Bounds) {
        self.apply(index, out, handled);
        loop {
            let mut out = Vec::new();
            let node = self.node_mut(index);
            if !bounds.slow_flush && node.raft.flushed < Offset(node.log.end()) {
                self.act(index, &mut out, flush);
            } else if node.end_backoffs() {
                self.act(index, &mut out, |node, out| node.raft.step(now(), Input::Tick, &mut node.log, out));
            } else {
                break;
            }
            self.apply(index, out, handled);
        }
        self.check_node(index, bounds);
        self.normalise(index);
        self.deliver_receipts(bounds);
    }

    fn apply(&mut self, index: u8, out: Vec<Output>, handled: Option<&Message>) {
        for output in out {
            match output {
                Output::Persist { state, .. } => self.persist(index, state),
                Output::Send { to, correlation, request } => {
                    self.check_request(index, &request);
                    self.send(Message::new(index, node_at(&to), correlation, Content::Request(request)));
                }
                Output::Answer { token, answer } => {
                    self.check_answer(index, &answer, handled);
                    let (requester, correlation) = requester_of(token);
                    if token != CLIENT && correlation != STALE {
                        self.send(Message::new(index, requester, correlation, Content::Answer(answer)));
                    }
                }
                Output::HighWatermark(offset) => self.commit(index, offset.0),
                Output::SnapshotLoaded(_)
                | Output::Flush { .. }
                | Output::LeaderChanged { .. }
                | Output::UnreachableVoter(_)
                | Output::Stopped => {}
            }
        }
    }

    fn send(&mut self, message: Arc<Message>) {
        self.network.push(message);
    }

    fn persist(&mut self, index: u8, state: QuorumState) {
        let node = self.node_mut(index);
        let goes_back = state.epoch < node.durable.epoch;
        node.durable = state;
        if goes_back {
            self.broken.add(Invariant::EpochsGrow);
        }
    }

    fn normalise(&mut self, index: u8) {
        let node = self.node_mut(index);
        let in_flight = InFlight::rename(&mut node.raft);
        node.normalise();
        self.rename(index, &in_flight);
        let nodes = &self.nodes;
        // Drop stale requests from older epochs, because they can have no effect on their receiver.
        self.network.retain(|message| {
            let receiver = &nodes[usize::from(message.to)].raft;
            !message.is_stale() || message.has_effect() && message.epoch() >= Some(receiver.epoch())
        });
        self.network.sort_by_key(|message| message.fingerprint);
        self.network.dedup_by_key(|message| message.fingerprint);
    }

    /// Rewrites the correlation ids of node `index`'s requests, both in the network's messages and in fetches waiting
    /// at a leader.
    fn rename(&mut self, index: u8, in_flight: &InFlight) {
        in_flight.rename_messages(index, &mut self.network);
        for other in 0..self.nodes.len() {
            let Role::Leader(leader) = &self.nodes[other].raft.role else { continue };
            if leader
                .waiting_fetches
                .iter()
                .any(|fetch| in_flight.renamed(index, fetch.requester.token).is_some())
            {
                self.rename_waiting_fetches(other as u8, index, in_flight);
            }
        }
    }

    /// Immediately delivers the responses whose only effect is to free a connection, so that the model does not have to
    /// explore their timing.
    fn deliver_receipts(&mut self, bounds: &Bounds) {
        while let Some(receipt) = self.network.iter().find(|message| message.is_receipt()).cloned() {
            self.deliver(&receipt, bounds);
        }
    }

    fn rename_waiting_fetches(&mut self, holder: u8, requester: u8, in_flight: &InFlight) {
        let node = self.node_mut(holder);
        if let Role::Leader(leader) = &mut node.raft.role {
            for fetch in &mut leader.waiting_fetches {
                if let Some(token) = in_flight.renamed(requester, fetch.requester.token) {
                    fetch.requester.token = token;
                }
            }
        }
        node.normalise();
    }

    pub fn stale_requests(&self) -> usize {
        self.network.iter().filter(|message| message.is_stale()).count()
    }

    pub fn is_observer(&self, index: u8) -> bool {
        !self.nodes[usize::from(index)].raft.is_voter()
    }

    /// The leader with the highest epoch, if there is one.
    pub fn leader(&self) -> Option<u8> {
        let leading = (0..self.nodes.len() as u8).filter(|node| self.is_leader(*node));
        leading.max_by_key(|node| self.nodes[usize::from(*node)].raft.epoch())
    }

    /// Whether there is a voter that is not following this leader yet and to which the leader could send
    /// BeginQuorumEpoch right now.
    pub fn needs_begin_epoch(&self, leader: u8) -> bool {
        let raft = &self.nodes[usize::from(leader)].raft;
        self.nodes.iter().zip(0..).any(|(node, index)| {
            index != leader
                && is_in(super::settings::voter_mask(raft.voters()), index)
                && node.raft.epoch() <= raft.epoch()
                && node.raft.role.remote_leader() != Some(id(leader))
                && raft.connections.is_ready(id(index))
        })
    }
}

/// Makes all appended records durable and reports the completed flush to the node.
pub fn flush(node: &mut Node, out: &mut Vec<Output>) -> Outcome {
    let end = node.log.end();
    node.log.durable_end = end;
    let input = Input::Flushed { generation: node.raft.log_generation, end: Offset(end) };
    node.raft.step(now(), input, &mut node.log, out)
}

fn start(index: u8, log: &mut ModelLog, durable: QuorumState, bounds: &Bounds) -> (Raft, Vec<Output>) {
    let mut out = Vec::new();
    let (settings, quorum) = (settings(index, bounds), log.quorum());
    let options = crate::StartOptions { settings, random: Random::new(0), quorum, durable: Some(durable) };
    let raft = Raft::start(options, now(), log, &mut out);
    (raft.expect("a node starts with its own files"), out)
}
