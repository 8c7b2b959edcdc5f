//! A node in the model, consisting of `Raft`, its log and its quorum-state file. All times in the node are normalized
//! after each step. The model checker chooses which timers fire, so every deadline is either now or in the far future.

use std::hash::{Hash, Hasher};

use platform::{Random, Time};

use super::log::ModelLog;
use super::network::{STALE, fingerprint, requester_of};
use crate::connections::ConnectionState;
use crate::leader::{ReplicaProgress, WaitingFetch};
use crate::machine::Raft;
use crate::quorum_state::QuorumState;
use crate::role::Role;
use crate::voter_changes::VoterChange;

/// The model's fixed clock value, in milliseconds. Every step runs at this time.
pub const NOW: u64 = 1 << 30;
const NEVER: u64 = 1 << 40;

pub fn now() -> Time {
    Time { monotonic_us: NOW * 1000, wall_ms: 1 }
}

#[derive(Clone, Debug)]
pub struct Node {
    pub raft: Raft,
    pub log: ModelLog,
    /// The content of the quorum-state file.
    pub durable: QuorumState,
    /// The highest high watermark that the node has reported since its start.
    pub reported_high_watermark: i64,
    pub fingerprint: u64,
}

impl Hash for Node {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Node { raft, log, durable, reported_high_watermark, fingerprint: _ } = self;
        (log, durable, reported_high_watermark).hash(state);
        let Raft {
            settings: _,     // never changes
            random: _,       // reset by `normalise`
            lost_records: _, // the model damages no log
            quorum: _,       // equal to the log's: `Invariant::Voters`
            epoch,
            role,
            high_watermark,
            flushed,
            log_generation: _, // reset by `normalise`
            connections,
            candidates: _, // reset by `normalise`
            log_check: _,  // without effect, because the model's log has no checksums
            abandoned_requests,
            announced_leader,
            shutdown_deadline,
            is_stopped,
        } = raft;
        (epoch, role, high_watermark, flushed, connections).hash(state);
        (abandoned_requests, announced_leader, shutdown_deadline, is_stopped).hash(state);
    }
}

impl Node {
    /// Resets times, the random number generator and counters, so that states that differ only in these compare as
    /// equal.
    pub fn normalise(&mut self) {
        let raft = &mut self.raft;
        raft.random = Random::new(0);
        raft.log_generation = 0;
        // What an empty voter remembers only withholds votes, so forgetting it leaves out no state.
        raft.candidates = Default::default();
        for connection in raft.connections.by_node.values_mut() {
            if let ConnectionState::InFlight { deadline, .. } = connection {
                *deadline = NEVER;
            }
        }
        set_role_deadlines(&mut raft.role, NEVER);
        normalise_leader(&mut raft.role);
        raft.shutdown_deadline = raft.shutdown_deadline.map(|_| NEVER);
        self.fingerprint = fingerprint(self);
    }

    /// Expires the node's election, fetch or check-quorum timer, depending on its role.
    pub fn elapse_role_timer(&mut self) {
        set_role_deadlines(&mut self.raft.role, NOW);
    }

    /// Makes the leader send BeginQuorumEpoch, as if no voter had fetched recently.
    pub fn begin_epoch_is_due(&mut self) {
        if let Role::Leader(leader) = &mut self.raft.role {
            leader.begin_epoch_deadline = NOW;
            leader.voters.values_mut().for_each(|progress| progress.last_fetch_ms = None);
        }
    }

    pub fn expire_waiting_fetches(&mut self) {
        if let Role::Leader(leader) = &mut self.raft.role {
            leader.waiting_fetches.iter_mut().for_each(|fetch| fetch.deadline = NOW);
        }
    }

    pub fn has_waiting_fetches(&self) -> bool {
        matches!(&self.raft.role, Role::Leader(leader) if !leader.waiting_fetches.is_empty())
    }

    /// Ends the back-off on each of this node's connections. Returns false if none was backing off.
    pub fn end_backoffs(&mut self) -> bool {
        let mut any = false;
        for connection in self.raft.connections.by_node.values_mut() {
            if let ConnectionState::Backoff { until } = connection {
                *until = NOW;
                any = true;
            }
        }
        any
    }

    /// Times out this node's in-flight request to `to`.
    pub fn time_out_request(&mut self, to: types::NodeId) {
        if let Some(ConnectionState::InFlight { deadline, .. }) = self.raft.connections.by_node.get_mut(&to) {
            *deadline = NOW;
        }
    }
}

fn set_role_deadlines(role: &mut Role, at: u64) {
    match role {
        Role::Unattached(role) => role.deadline = role.deadline.map(|_| at),
        Role::Prospective(role) => role.deadline = at,
        Role::Candidate(role) => role.deadline = at,
        Role::Follower(role) => role.fetch_deadline = at,
        Role::Leader(leader) => leader.check_quorum_deadline = at,
        Role::Resigned(role) => role.deadline = at,
    }
}

fn normalise_leader(role: &mut Role) {
    if let Role::Follower(role) = role {
        role.update_deadline = NEVER;
    }
    let Role::Leader(leader) = role else { return };
    leader.begin_epoch_deadline = NEVER;
    // Clear `fetched_voters`, so that it does not make states differ. It only serves to restart the check-quorum timer,
    // and the model decides by itself when that timer fires.
    leader.fetched_voters.clear();
    leader.waiting_fetches.iter_mut().for_each(|fetch| fetch.deadline = NEVER);
    remove_duplicate_fetches(&mut leader.waiting_fetches);
    match &mut leader.voter_change {
        Some(VoterChange::Probing { deadline, .. } | VoterChange::Committing { deadline, .. }) => {
            *deadline = NEVER;
        }
        None => {}
    }
    for progress in leader.voters.values_mut().chain(leader.observers.values_mut()) {
        normalise_progress(progress);
    }
}

/// Removes stale waiting fetches that ask for the same records as another waiting fetch, because such duplicates have
/// no additional effect.
fn remove_duplicate_fetches(waiting_fetches: &mut Vec<WaitingFetch>) {
    let position = |fetch: &WaitingFetch| {
        let request = &fetch.request;
        (request.replica, request.epoch, request.offset, request.last_epoch)
    };
    let mut at = 0;
    while at < waiting_fetches.len() {
        let is_stale = requester_of(waiting_fetches[at].requester.token).1 == STALE;
        let mut others = waiting_fetches.iter().enumerate().filter(|(other, _)| *other != at);
        if is_stale && others.any(|(_, other)| position(other) == position(&waiting_fetches[at])) {
            waiting_fetches.remove(at);
        } else {
            at += 1;
        }
    }
}

fn normalise_progress(progress: &mut ReplicaProgress) {
    progress.last_fetch_ms = progress.last_fetch_ms.map(|_| NOW);
    progress.last_fetch_wall_ms = progress.last_fetch_wall_ms.min(1);
    progress.last_caught_up_wall_ms = progress.last_caught_up_wall_ms.min(1);
    if progress.last_caught_up_wall_ms >= 0 {
        // `leader_end_at_last_fetch` is only used to determine whether the replica has ever caught up. This replica
        // already has, so the field can be cleared.
        progress.leader_end_at_last_fetch = None;
    }
}
