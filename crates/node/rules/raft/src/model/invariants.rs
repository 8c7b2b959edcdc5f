//! The properties that the model checker verifies. Some must hold in every state, and others must hold in at least one
//! reachable state.

use stateright::Property;
use types::Offset;

use super::Quorums;
use super::log::{Entry, ModelLog, Payload};
use super::network::{Content, Message};
use super::settings::{Bounds, is_in, key, voter_mask};
use super::world::World;
use crate::machine::Raft;
use crate::message::{Answer, Body, Request};
use crate::role::RoleName;

/// The invariants that have to be checked during a node's step. All other invariants depend only on the resulting
/// state, and are checked by `properties`.
#[derive(Clone, Copy, Debug)]
pub enum Invariant {
    OneLeader,
    CommittedRecordsStay,
    HighWatermarkGrows,
    VoteIsDurable,
    NoNodeFails,
    EpochsGrow,
    MajorityHolds,
    Voters,
}

/// The set of violated invariants, as a bit mask.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct BrokenInvariants(u16);

impl BrokenInvariants {
    pub fn add(&mut self, invariant: Invariant) {
        self.0 |= 1 << invariant as u16;
    }

    pub fn holds(self, invariant: Invariant) -> bool {
        self.0 & 1 << invariant as u16 == 0
    }
}

impl World {
    /// Checks that a candidate has persisted its vote for itself before it requests votes.
    pub fn check_request(&mut self, index: u8, request: &Request) {
        let durable = self.nodes[usize::from(index)].durable;
        if let Request::Vote(vote) = request
            && !vote.pre_vote
            && (durable.vote, durable.epoch) != (Some(key(index)), vote.epoch)
        {
            self.broken.add(Invariant::VoteIsDurable);
        }
    }

    /// Checks that a node has persisted its vote before it sends the response that grants it.
    pub fn check_answer(&mut self, index: u8, answer: &Answer, handled: Option<&Message>) {
        let durable = self.nodes[usize::from(index)].durable;
        if let Some(Content::Request(Request::Vote(vote))) = handled.map(|message| &message.body)
            && !vote.pre_vote
            && answer.body == (Body::Vote { granted: true })
            && (durable.vote, durable.epoch) != (Some(vote.candidate), vote.epoch)
        {
            self.broken.add(Invariant::VoteIsDurable);
        }
    }

    pub fn check_node(&mut self, index: u8, bounds: &Bounds) {
        let node = self.nodes[usize::from(index)].clone();
        let epoch = node.raft.epoch().0;
        if node.raft.role() == RoleName::Leader {
            match self.leaders.iter().find(|(known, _)| *known == epoch) {
                Some((_, leader)) if *leader != index => self.broken.add(Invariant::OneLeader),
                Some(_) => {}
                None => {
                    self.leaders.push((epoch, index));
                    self.leaders.sort_unstable();
                }
            }
        }
        if bounds.voter_changes == 0 {
            return;
        }
        if !voters_match_log(&node.raft, &node.log) || !voters_step_by_one(&node.log) {
            self.broken.add(Invariant::Voters);
        }
    }

    /// Called when node `index` reports that the records below `end` are committed. From then on, those records must be
    /// identical on all nodes.
    pub fn commit(&mut self, index: u8, end: i64) {
        let node = self.nodes[usize::from(index)].clone();
        if end < node.reported_high_watermark || end > node.log.end() {
            self.broken.add(Invariant::HighWatermarkGrows);
        }
        let epoch = node.raft.epoch().0;
        for offset in self.committed.len() as i64..end {
            match node.log.get(offset) {
                Some(entry) => self.committed.push((entry, epoch)),
                None => self.broken.add(Invariant::CommittedRecordsStay),
            }
        }
        if node.log.iter().any(|(offset, entry)| offset < end && !self.is_committed(offset, entry)) {
            self.broken.add(Invariant::CommittedRecordsStay);
        }
        if node.raft.role() == RoleName::Leader && !self.majority_holds(index, end) {
            self.broken.add(Invariant::MajorityHolds);
        }
        let node = self.node_mut(index);
        node.reported_high_watermark = node.reported_high_watermark.max(end);
    }

    fn is_committed(&self, offset: i64, entry: Entry) -> bool {
        self.committed.get(offset as usize).is_some_and(|(known, _)| *known == entry)
    }

    /// Whether a majority of the leader's voter set has the record at `end - 1` on disk.
    fn majority_holds(&self, leader: u8, end: i64) -> bool {
        let raft = &self.nodes[usize::from(leader)].raft;
        let epoch = self.nodes[usize::from(leader)].log.epoch_before(end);
        let voters = voter_mask(raft.voters());
        let holds = |index: u8| {
            let log = &self.nodes[usize::from(index)].log;
            is_in(voters, index)
                && log.durable_end >= end
                && log.start <= end
                && log.epoch_before(end) == epoch
        };
        (0..self.nodes.len() as u8).filter(|index| holds(*index)).count() >= raft.voters().majority()
    }
}

/// Whether the voters in memory are those that a restart would read from the log.
fn voters_match_log(raft: &Raft, log: &ModelLog) -> bool {
    let (held, read) = (raft.quorum(), log.quorum());
    let agrees = |offset| held.voters_at(Offset(offset)) == read.voters_at(Offset(offset));
    held.voters() == read.voters() && (log.start - 1..log.end()).all(agrees)
}

fn voters_step_by_one(log: &ModelLog) -> bool {
    let mut known = log.snapshot.1;
    log.iter().all(|(_, entry)| match entry.payload {
        Payload::Voters(next) => {
            let changed = (known ^ next).count_ones();
            known = next;
            changed <= 1
        }
        _ => true,
    })
}

/// If two logs have the same epoch at an offset, they must have the same records up to that offset.
fn logs_match(world: &World) -> bool {
    let logs: Vec<&ModelLog> = world.nodes.iter().map(|node| &node.log).collect();
    let mut pairs = logs.iter().enumerate().flat_map(|(at, a)| logs[at + 1..].iter().map(move |b| (a, b)));
    pairs.all(|(a, b)| {
        let mut last = a.end().min(b.end()) - 1;
        let epoch = |log: &ModelLog, at| log.get(at).map(|entry| entry.epoch);
        while last >= 0 && (epoch(a, last).is_none() || epoch(a, last) != epoch(b, last)) {
            last -= 1;
        }
        let first = a.start.max(b.start);
        (first..=last).all(|offset| a.get(offset) == b.get(offset))
    })
}

/// A leader must have all records that were committed before its epoch.
fn leaders_are_complete(world: &World) -> bool {
    world.nodes.iter().filter(|node| node.raft.role() == RoleName::Leader).all(|node| {
        let before = |epoch: i32| epoch < node.raft.epoch().0;
        world.committed.iter().zip(0..).all(|((entry, epoch), offset)| {
            !before(*epoch) || offset < node.log.start || node.log.get(offset) == Some(*entry)
        })
    })
}

/// A leader may have at most one uncommitted voter set change in its log.
fn one_change_at_a_time(world: &World) -> bool {
    world.nodes.iter().filter(|node| node.raft.role() == RoleName::Leader).all(|node| {
        let committed = world.committed.len() as i64;
        let open = node
            .log
            .iter()
            .filter(|(offset, entry)| *offset >= committed && matches!(entry.payload, Payload::Voters(_)));
        open.count() <= 1
    })
}

fn elected(world: &World) -> bool {
    world.leader().is_some()
}

fn more_is_committed(world: &World) -> bool {
    world.committed.iter().any(|(entry, _)| entry.epoch > 1)
}

fn leader_changes_after_a_commit(world: &World) -> bool {
    let epochs = world.committed.iter().filter(|(_, epoch)| *epoch > 1).map(|(_, epoch)| *epoch);
    let Some(epoch) = epochs.min() else { return false };
    let before = world.leaders.iter().find(|(known, _)| *known == epoch).map(|(_, leader)| *leader);
    world.leaders.iter().any(|(known, leader)| *known > epoch && Some(*leader) != before)
}

pub fn voters_changed(world: &World) -> bool {
    let sets = world.committed.iter().filter(|(entry, _)| matches!(entry.payload, Payload::Voters(_)));
    sets.count() > 1
}

pub fn snapshot_is_loaded(world: &World) -> bool {
    let has_snapshot = |node: &&std::sync::Arc<super::node::Node>| node.log.start > 0;
    world.nodes.iter().filter(has_snapshot).count() > world.spent.snapshots.into()
}

pub fn properties() -> Vec<Property<Quorums>> {
    vec![
        Property::always("an epoch has one leader", |_, world: &World| {
            world.broken.holds(Invariant::OneLeader)
        }),
        Property::always("committed records do not change", |_, world: &World| {
            world.broken.holds(Invariant::CommittedRecordsStay)
        }),
        Property::always("a leader has all committed records", |_, world: &World| {
            leaders_are_complete(world)
        }),
        Property::always("logs match", |_, world: &World| logs_match(world)),
        Property::always("committed records are durable at a majority", |_, world: &World| {
            world.broken.holds(Invariant::MajorityHolds)
        }),
        Property::always("the high watermark never goes back", |_, world: &World| {
            world.broken.holds(Invariant::HighWatermarkGrows)
        }),
        Property::always("a vote is durable before it is sent", |_, world: &World| {
            world.broken.holds(Invariant::VoteIsDurable)
        }),
        Property::always("epochs never go back", |_, world: &World| {
            world.broken.holds(Invariant::EpochsGrow)
        }),
        Property::always("voters change one at a time and match the log", |_, world: &World| {
            world.broken.holds(Invariant::Voters)
        }),
        Property::always("at most one change of voters is uncommitted", |_, world: &World| {
            one_change_at_a_time(world)
        }),
        Property::always("no node fails", |_, world: &World| world.broken.holds(Invariant::NoNodeFails)),
        Property::sometimes("a leader is elected", |_, world: &World| elected(world)),
        Property::sometimes("an entry is committed", |_, world: &World| more_is_committed(world)),
        Property::sometimes("the leader changes after a commit", |model: &Quorums, world: &World| {
            !model.bounds.leader_changes() || leader_changes_after_a_commit(world)
        }),
        Property::sometimes("a change of voters is committed", |model: &Quorums, world: &World| {
            model.bounds.voter_changes == 0 || voters_changed(world)
        }),
        Property::sometimes("a snapshot is loaded", |model: &Quorums, world: &World| {
            !model.bounds.loads_snapshots || snapshot_is_loaded(world)
        }),
    ]
}
