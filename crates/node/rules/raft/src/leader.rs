//! The leader: the start of its epoch, the progress of each replica, its timers, and its resignation.

use std::collections::{BTreeMap, BTreeSet};

use types::{NodeId, Offset};

use crate::code::RaftErrorCode;
use crate::control::ControlRecord;
use crate::machine::{Fatal, Output, Raft, RaftTurn, Requester};
use crate::message::{Answer, Body, FetchRequest, Fetched};
use crate::role::{Role, RoleName};
use crate::voter_changes::VoterChange;
use crate::voter_updates::ProbedUpdate;
use crate::voters::{ReplicaKey, VersionRange, Voter, VoterSet};

/// The leader forgets an observer that has not fetched for this long.
const OBSERVER_SESSION_MS: u64 = 300_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Leader {
    /// The log end offset when this leader was elected, which is the offset of its LeaderChange record.
    pub epoch_start: Offset,
    /// The progress of the other voters in the newest voter set.
    pub voters: BTreeMap<ReplicaKey, ReplicaProgress>,
    pub observers: BTreeMap<ReplicaKey, ReplicaProgress>,
    pub(crate) waiting_fetches: Vec<WaitingFetch>,
    /// The voters that have sent a Fetch, FetchSnapshot or UpdateVoter request since the check-quorum timer started.
    pub fetched_voters: BTreeSet<NodeId>,
    pub check_quorum_deadline: u64,
    pub begin_epoch_deadline: u64,
    pub(crate) voter_change: Option<VoterChange>,
    /// The keys, endpoints and supported versions that voters have reported in UpdateVoter requests while
    /// `kraft.version` is 0. They are written to the log during the upgrade to version 1.
    pub updated_voters: VoterSet,
    pub(crate) probed_updates: BTreeMap<NodeId, ProbedUpdate>,
}

/// The progress of a replica. Wall-clock times are in milliseconds, -1 for never; `last_fetch_ms` is on the
/// monotonic clock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ReplicaProgress {
    pub log_end_offset: Option<Offset>,
    pub last_fetch_ms: Option<u64>,
    pub last_fetch_wall_ms: i64,
    pub last_caught_up_wall_ms: i64,
    pub leader_end_at_last_fetch: Option<Offset>,
}

impl Default for ReplicaProgress {
    fn default() -> ReplicaProgress {
        ReplicaProgress {
            log_end_offset: None,
            last_fetch_ms: None,
            last_fetch_wall_ms: -1,
            last_caught_up_wall_ms: -1,
            leader_end_at_last_fetch: None,
        }
    }
}

impl ReplicaProgress {
    fn on_fetch(&mut self, offset: Offset, leader_end: Offset, now: u64, wall_ms: i64) {
        if offset >= leader_end {
            self.last_caught_up_wall_ms = wall_ms;
        } else if self.leader_end_at_last_fetch.is_some_and(|end| offset >= end) {
            self.last_caught_up_wall_ms = self.last_caught_up_wall_ms.max(self.last_fetch_wall_ms);
        }
        self.log_end_offset = Some(offset);
        self.last_fetch_ms = Some(now);
        self.last_fetch_wall_ms = wall_ms;
        self.leader_end_at_last_fetch = Some(leader_end);
    }
}

/// A fetch that waits for new records, for a higher high watermark, or for its deadline.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct WaitingFetch {
    pub requester: Requester,
    pub request: FetchRequest,
    pub deadline: u64,
    pub answer_at_deadline: Answer,
}

impl Raft {
    pub(crate) fn become_leader(
        &mut self,
        granting: Vec<NodeId>,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        debug_assert!(
            matches!(&self.role, Role::Candidate(role) if role.tally.is_won()),
            "a leader has won its election"
        );
        let epoch_start = turn.log.end_offset();
        turn.log.assign_epoch_start(self.epoch)?;
        self.high_watermark = None;
        let fetch_timeout = self.settings.fetch_timeout_ms;
        self.set_role(Role::Leader(Box::new(Leader {
            epoch_start,
            voters: BTreeMap::new(),
            observers: BTreeMap::new(),
            waiting_fetches: Vec::new(),
            fetched_voters: BTreeSet::new(),
            check_quorum_deadline: turn.now + fetch_timeout + fetch_timeout / 2,
            begin_epoch_deadline: turn.now,
            voter_change: None,
            updated_voters: VoterSet::default(),
            probed_updates: BTreeMap::new(),
        })));
        self.persist(turn);
        let records = self.epoch_records(granting)?;
        self.append_control(&records, turn)
    }

    /// Returns the control records that begin a new epoch. The cluster's first leader also copies the voter set from
    /// the initial snapshot (checkpoint 0-0) into the log. If a leader's own endpoints or supported versions have
    /// changed, it also writes a voter set with its updated entry.
    fn epoch_records(&self, granting: Vec<NodeId>) -> Result<Vec<ControlRecord>, Fatal> {
        let leader = self.settings.key.id;
        let voters = self.quorum.voters();
        let mut records =
            vec![ControlRecord::LeaderChange { leader, voters: voters.ids().collect(), granting }];
        if self.quorum.kraft_version() == 0 {
            return Ok(records);
        }
        let Some(offset) = self.quorum.voters_offset() else {
            return Err(Fatal::Protocol("kraft.version is 1 but the log has no voters".into()));
        };
        let own = self.own_voter();
        let is_changed = voters.get(leader).is_some_and(|voter| *voter != own);
        if offset < Offset::ZERO || is_changed {
            let voters = if is_changed { voters.with(own) } else { voters.clone() };
            records.push(ControlRecord::KraftVersion(self.quorum.kraft_version()));
            records.push(ControlRecord::Voters(voters));
        }
        Ok(records)
    }

    pub(crate) fn own_voter(&self) -> Voter {
        Voter {
            key: self.settings.key,
            endpoints: self.settings.endpoints.clone(),
            supported: VersionRange::OURS,
        }
    }

    /// Appends control records as one batch. They take effect immediately, before they are committed.
    pub(crate) fn append_control(
        &mut self,
        records: &[ControlRecord],
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        let mut offset = turn.log.end_offset();
        turn.log.append_control(self.epoch, turn.wall_ms, records)?;
        for record in records {
            self.quorum.add(offset, record);
            offset = offset.plus(1);
        }
        self.after_leader_append(turn)
    }

    pub(crate) fn after_leader_append(&mut self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        turn.out.push(Output::Flush { generation: self.log_generation });
        self.refresh_replicas();
        self.update_leader_high_watermark(turn)?;
        self.answer_fetches_with_new_records(turn)
    }

    /// Adapts the lists of voters and observers to the newest voter set. New voters keep the progress that they had as
    /// observers, and removed voters become observers.
    fn refresh_replicas(&mut self) {
        let own = self.settings.key;
        let voters = self.quorum.voters();
        let Role::Leader(leader) = &mut self.role else {
            debug_assert!(false, "only the leader appends its own records");
            return;
        };
        let mut old_voters = std::mem::take(&mut leader.voters);
        for voter in voters.iter().filter(|voter| !voter.key.covers(own)) {
            let progress = old_voters.remove(&voter.key).or_else(|| leader.observers.remove(&voter.key));
            leader.voters.insert(voter.key, progress.unwrap_or_default());
        }
        leader.observers.append(&mut old_voters);
    }

    /// Updates the progress of a replica after a valid fetch.
    pub(crate) fn update_replica_progress(
        &mut self,
        replica: ReplicaKey,
        offset: Offset,
        turn: &RaftTurn<'_>,
    ) {
        let end = turn.log.end_offset();
        let Role::Leader(leader) = &mut self.role else {
            debug_assert!(false, "only the leader serves fetches");
            return;
        };
        let voter = leader.voters.iter_mut().find(|(key, _)| key.covers(replica));
        match voter {
            Some((_, progress)) => progress.on_fetch(offset, end, turn.now, turn.wall_ms),
            None if replica.id.0 >= 0 => {
                leader.observers.entry(replica).or_default().on_fetch(offset, end, turn.now, turn.wall_ms)
            }
            None => {}
        }
        self.update_check_quorum_timer(replica, turn);
    }

    /// Called when a replica has sent a request. Restarts the check-quorum timer once a majority of the voters has sent
    /// requests. If that timer expires, the leader resigns.
    pub(crate) fn update_check_quorum_timer(&mut self, replica: ReplicaKey, turn: &RaftTurn<'_>) {
        let voters = self.quorum.voters();
        let is_own_vote_counted = voters.contains(self.settings.key);
        let (majority, is_voter) = (voters.majority(), voters.contains(replica));
        let fetch_timeout = self.settings.fetch_timeout_ms;
        let Role::Leader(leader) = &mut self.role else {
            debug_assert!(false, "only the leader has this timer");
            return;
        };
        if !is_voter {
            return;
        }
        leader.fetched_voters.insert(replica.id);
        if leader.fetched_voters.len() + usize::from(is_own_vote_counted) >= majority {
            leader.fetched_voters.clear();
            leader.check_quorum_deadline = turn.now + fetch_timeout + fetch_timeout / 2;
        }
    }

    pub(crate) fn poll_leader(&mut self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        let Role::Leader(leader) = &mut self.role else {
            debug_assert!(false, "`poll` goes by the role");
            return Ok(());
        };
        let now = turn.now;
        leader.observers.retain(|_, progress| {
            progress.last_fetch_ms.is_none_or(|fetched| now.saturating_sub(fetched) < OBSERVER_SESSION_MS)
        });
        let is_only_voter = self.quorum.voters().is_only(self.settings.key);
        if is_only_voter {
            // The timer starts when a second voter is added, which must have the time to fetch.
            let fetch_timeout = self.settings.fetch_timeout_ms;
            leader.check_quorum_deadline = now + fetch_timeout + fetch_timeout / 2;
        } else if leader.check_quorum_deadline <= now {
            self.resign(turn);
            return Ok(());
        }
        if self.shutdown_deadline.is_some() {
            self.resign(turn);
            return Ok(());
        }
        self.expire_waiting_fetches(turn);
        self.expire_voter_change(turn);
        self.send_begin_quorum_epoch(turn);
        Ok(())
    }

    pub(crate) fn leader_deadline(&self, leader: &Leader) -> Option<u64> {
        let is_only_voter = self.quorum.voters().is_only(self.settings.key);
        let timers = [leader.check_quorum_deadline, leader.begin_epoch_deadline];
        let timers = timers.into_iter().filter(|_| !is_only_voter);
        let waiting_fetches = leader.waiting_fetches.iter().map(|fetch| fetch.deadline);
        let change = leader.voter_change.as_ref().map(VoterChange::deadline);
        timers.chain(waiting_fetches).chain(change).min()
    }

    pub(crate) fn on_resign(&mut self, epoch: types::LeaderEpoch, turn: &mut RaftTurn<'_>) {
        if self.epoch == epoch && self.role.name() == RoleName::Leader {
            self.resign(turn);
        }
    }

    /// The other voters that have fetched from this leader within the given time.
    pub fn following_voters(&self, now: platform::Time, within_ms: u64) -> Vec<NodeId> {
        let Role::Leader(leader) = &self.role else { return Vec::new() };
        let follows = |progress: &ReplicaProgress| {
            progress.last_fetch_ms.is_some_and(|at| now.monotonic_ms().saturating_sub(at) <= within_ms)
        };
        leader.voters.iter().filter(|(_, progress)| follows(progress)).map(|(key, _)| key.id).collect()
    }

    pub(crate) fn resign(&mut self, turn: &mut RaftTurn<'_>) {
        self.hand_over(&[], turn);
    }

    /// Resigns. The `successors` are asked first to stand for election, and then the voters with the longest logs.
    pub(crate) fn hand_over(&mut self, successors: &[NodeId], turn: &mut RaftTurn<'_>) {
        let Role::Leader(leader) = &self.role else { return };
        let mut voters: Vec<_> =
            leader.voters.iter().map(|(key, progress)| (progress.log_end_offset, *key)).collect();
        voters.sort_by_key(|(end, key)| (!successors.contains(&key.id), std::cmp::Reverse(*end), *key));
        self.become_resigned(voters.into_iter().map(|(_, key)| key).collect(), turn);
    }

    /// Called when this node stops being the leader. Moves the waiting requests to `abandoned_requests`. They are
    /// answered once the node's next role is known, so that the responses can name the new leader.
    pub(crate) fn leave_leadership(&mut self, turn: &mut RaftTurn<'_>) {
        let Role::Leader(leader) = &mut self.role else { return };
        let fetches = std::mem::take(&mut leader.waiting_fetches);
        let change = leader.voter_change.take();
        let start = turn.log.start_offset();
        for fetch in fetches {
            self.abandoned_requests.push((fetch.requester, Body::Fetch(Fetched::nothing(None, start))));
        }
        self.abandoned_requests.extend(change.and_then(VoterChange::into_waiting));
    }

    pub(crate) fn answer_abandoned_requests(&mut self, turn: &mut RaftTurn<'_>) {
        for (requester, body) in std::mem::take(&mut self.abandoned_requests) {
            self.reply(&requester, RaftErrorCode::NOT_LEADER_OR_FOLLOWER, body, turn);
        }
    }
}
