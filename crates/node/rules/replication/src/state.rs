//! The replication state of one partition on a leader or follower: the ISR, each replica's log end offset, and from
//! these, which records are committed (KIP-101, KIP-497, KIP-966).
//!
//! Invariants: within one leader epoch, the high watermark never decreases. It advances only as far as every member of
//! the maximal in-sync set has replicated. The maximal set consists of the committed in-sync set plus any replicas that
//! a pending change would add.

mod handover;
mod late_followers;

use std::sync::Arc;

use protocol::ErrorCode;
use types::{LeaderEpoch, NodeId, Offset};

use crate::alteration::{Alteration, AlterationOutcome, Altered, Proposal, Stage, Verdict, verdict};
use crate::brokers::ActiveBrokers;
use crate::follower::{Follower, FollowerFetch, FollowerRefused};

pub use late_followers::{LATE_CHECK_MS, LateCheck};

/// A partition's leader and replicas according to the cluster metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assignment {
    /// `NodeId::NONE` if there is no leader.
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: i32,
    pub replicas: Vec<NodeId>,
    pub in_sync_replicas: Vec<NodeId>,
}

/// The effect of a new assignment on this node's role in the partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeadershipChange {
    /// The assignment is older than the one already applied, and is ignored.
    Stale,
    /// This node becomes the leader, or begins a new leader epoch.
    BeginsToLead,
    /// This node is still the leader in the same epoch.
    Leads,
    /// Another node leads in a new epoch, or there is no leader.
    NewLeader,
    /// Another node leads in the same epoch as before, or there is still no leader.
    Follows,
}

/// The offsets of the leader's local log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OwnLog {
    pub end: Offset,
    /// The offset up to which the leader's own log lets the high watermark advance. It is below `end` if the latest
    /// records have to be flushed first.
    pub counted_end: Offset,
}

/// A replica of one partition. `assign` applies the cluster's metadata. A leader then calls `on_follower_fetch`,
/// `on_append` and `advance`; a follower calls `follow`.
#[derive(Clone, Debug)]
pub struct ReplicaState {
    pub node: NodeId,
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: i32,
    pub replicas: Vec<NodeId>,
    /// The committed in-sync set, as the controller has it.
    pub in_sync_replicas: Vec<NodeId>,
    pub min_in_sync_replicas: usize,
    /// The value of `replica.lag.time.max.ms`, in microseconds.
    pub lag_max_us: u64,
    pub brokers: Arc<ActiveBrokers>,
    /// On a follower, what the leader has last sent in this epoch. Only the metrics use it.
    pub leader_high_watermark: Offset,
    followers: Vec<Follower>,
    alteration: Option<Alteration>,
    alteration_count: u64,
    /// Whether a follower outside the in-sync set could not be considered, because `alteration` was pending.
    has_deferred_expansion: bool,
    high_watermark: Offset,
    /// The log end offset when this node began to lead in this epoch.
    epoch_start: Offset,
    handover: handover::Handover,
    replication_wait: Option<late_followers::Wait>,
}

impl ReplicaState {
    /// Creates the initial state of a replica. At this point only its high watermark is known, from the checkpoint
    /// file.
    pub fn new(node: NodeId, high_watermark: Offset, lag_max_us: u64) -> ReplicaState {
        ReplicaState {
            node,
            leader: NodeId::NONE,
            leader_epoch: LeaderEpoch::NONE,
            partition_epoch: -1,
            replicas: Vec::new(),
            in_sync_replicas: Vec::new(),
            min_in_sync_replicas: 1,
            lag_max_us,
            brokers: Arc::default(),
            leader_high_watermark: Offset::ZERO,
            followers: Vec::new(),
            alteration: None,
            alteration_count: 0,
            has_deferred_expansion: false,
            high_watermark,
            epoch_start: Offset::ZERO,
            handover: Default::default(),
            replication_wait: None,
        }
    }

    pub fn is_leader(&self) -> bool {
        self.leader == self.node && self.node != NodeId::NONE
    }

    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The log end offset when this node began to lead in this epoch.
    pub fn epoch_start(&self) -> Offset {
        self.epoch_start
    }

    /// The committed records that this replica is known to lack. `None` unless it follows a leader.
    pub fn lag_behind_leader(&self, log_end_offset: Offset) -> Option<i64> {
        let follows = self.leader != NodeId::NONE && !self.is_leader();
        follows.then(|| self.leader_high_watermark.0.saturating_sub(log_end_offset.0).max(0))
    }

    pub fn followers(&self) -> &[Follower] {
        &self.followers
    }

    pub fn follower(&self, node: NodeId) -> Option<&Follower> {
        self.followers.iter().find(|follower| follower.node == node)
    }

    pub fn alteration(&self) -> Option<&Alteration> {
        self.alteration.as_ref()
    }

    /// Applies an assignment. `log_end_offset` is the end of this node's own log.
    pub fn assign(&mut self, given: Assignment, log_end_offset: Offset, now_us: u64) -> LeadershipChange {
        let new_epoch = given.leader_epoch > self.leader_epoch;
        if !new_epoch
            && (given.partition_epoch < self.partition_epoch || given.leader_epoch < self.leader_epoch)
        {
            return LeadershipChange::Stale;
        }
        let led = self.is_leader();
        // Another node may have led in an epoch that this one has not seen, and made the followers truncate.
        let has_missed_epoch = given.leader_epoch.0 > self.leader_epoch.0.saturating_add(1);
        let before = self.in_sync_replicas.clone();
        if new_epoch || given.partition_epoch > self.partition_epoch {
            self.alteration = None;
            self.in_sync_replicas = given.in_sync_replicas;
        }
        if new_epoch {
            self.leader_high_watermark = Offset::ZERO;
        }
        self.leader = given.leader;
        self.leader_epoch = given.leader_epoch;
        self.partition_epoch = given.partition_epoch;
        self.replicas = given.replicas;
        if !self.is_leader() {
            self.followers.clear();
            self.alteration = None;
            return if new_epoch || led { LeadershipChange::NewLeader } else { LeadershipChange::Follows };
        }
        let begins = new_epoch || !led;
        self.reset_followers(led && !has_missed_epoch, begins, log_end_offset, now_us);
        for follower in &mut self.followers {
            if before.contains(&follower.node) && !self.in_sync_replicas.contains(&follower.node) {
                follower.on_removed();
            }
        }
        if begins {
            debug_assert!(self.alteration.is_none(), "a leader epoch begins without a pending ISR change");
            self.epoch_start = log_end_offset;
            self.handover.acknowledged_end = log_end_offset;
            self.replication_wait = None;
            return LeadershipChange::BeginsToLead;
        }
        LeadershipChange::Leads
    }

    fn reset_followers(&mut self, led: bool, begins: bool, log_end_offset: Offset, now_us: u64) {
        let before = if led { std::mem::take(&mut self.followers) } else { Vec::new() };
        self.followers.clear();
        for &node in self.replicas.iter().filter(|&&node| node != self.node) {
            let is_in_sync = self.in_sync_replicas.contains(&node);
            let caught_up = is_in_sync.then_some(now_us);
            let follower = match before.iter().find(|follower| follower.node == node) {
                Some(known) if !begins => *known,
                Some(&(mut known)) if is_in_sync => {
                    known.begin_epoch(caught_up, log_end_offset);
                    known
                }
                // The leader forgets the progress of a follower that is outside the in-sync set. Such a follower may
                // have been removed from the partition and added again, in which case its log may now be empty.
                _ => Follower::new(node, caught_up),
            };
            self.followers.push(follower);
        }
    }

    /// `min.insync.replicas`, capped at the number of replicas.
    #[inline]
    fn effective_min(&self) -> usize {
        self.min_in_sync_replicas.min(self.replicas.len().max(1))
    }

    /// True if the committed in-sync set has at least `min.insync.replicas` members, not counting replicas that are
    /// about to join. While this is false, writes with acks=all are refused and the high watermark does not advance.
    #[inline]
    pub fn has_enough_in_sync(&self) -> bool {
        self.in_sync_replicas.len() >= self.effective_min()
    }

    /// True if the in-sync set is large enough to acknowledge committed records to producers with acks=all. Replicas
    /// that are about to join the set count too, because the high watermark already waits for them.
    #[inline]
    pub fn has_enough_to_acknowledge(&self) -> bool {
        let added = self.alteration.iter().flat_map(|change| &change.in_sync_replicas);
        let joining = added.filter(|node| !self.in_sync_replicas.contains(node)).count();
        self.in_sync_replicas.len() + joining >= self.effective_min()
    }

    /// Whether `node` is in the maximal ISR, which is the committed ISR plus any proposed additions. The high watermark
    /// waits for all of these replicas.
    pub fn is_in_maximal_set(&self, node: NodeId) -> bool {
        let joins = |change: &Alteration| change.in_sync_replicas.contains(&node);
        self.in_sync_replicas.contains(&node) || self.alteration.as_ref().is_some_and(joins)
    }

    /// Whether a follower is too far behind for the high watermark to wait for it.
    pub fn is_catching_up(&self, node: NodeId, log_end_offset: Offset, now_us: u64) -> bool {
        let is_behind = |follower: &Follower| !follower.is_caught_up(log_end_offset, now_us, self.lag_max_us);
        !self.is_in_maximal_set(node) && self.follower(node).is_some_and(is_behind)
    }

    /// Records which followers are in an offline log directory. Their last fetch may have reached the end of an idle
    /// log, but they no longer have it. `offline_epoch` gives the broker epoch of such a follower.
    pub fn mark_offline_followers(&mut self, offline_epoch: impl Fn(NodeId) -> Option<i64>) {
        for follower in &mut self.followers {
            follower.offline_epoch = offline_epoch(follower.node);
        }
    }

    /// True if the follower may join the in-sync set. Its broker must be active and its log directory online. If its
    /// fetches carry a broker epoch, that epoch must match the broker's current registration.
    fn is_eligible(&self, follower: &Follower) -> bool {
        let (Some(seen), Some(registered)) = (follower.broker_epoch, self.brokers.epoch_of(follower.node))
        else {
            return false;
        };
        (seen == -1 || seen == registered) && follower.offline_epoch != Some(registered)
    }

    /// Updates a follower's progress from its fetch. Returns true if the end of its log has moved.
    pub fn on_follower_fetch(
        &mut self,
        fetch: &FollowerFetch,
        log_end_offset: Offset,
        now_us: u64,
    ) -> Result<bool, FollowerRefused> {
        let follower = self.followers.iter_mut().find(|follower| follower.node == fetch.node);
        let follower = follower.ok_or(FollowerRefused::NotAReplica)?;
        let before = follower.log_end_offset;
        follower.on_fetch(fetch, now_us, log_end_offset)?;
        Ok(before != follower.log_end_offset)
    }

    /// Called after the leader has appended records at `end_before`. An in-sync follower whose log ends at that offset
    /// had all records until this moment, so it counts as caught up at `now_us`. The time of its last fetch cannot be
    /// used for this: fetches omit partitions without new records, so that fetch may have been long ago.
    pub fn on_append(&mut self, end_before: Offset, now_us: u64) {
        debug_assert!(self.is_leader(), "only the leader appends new records");
        for follower in &mut self.followers {
            if follower.log_end_offset == end_before && self.in_sync_replicas.contains(&follower.node) {
                follower.caught_up_us = follower.caught_up_us.max(Some(now_us));
            }
        }
    }

    /// Advances the high watermark to the lowest log end offset among the leader, the in-sync replicas and the replicas
    /// that are about to join the in-sync set. Returns true if it moved. The joining replicas are included because the
    /// high watermark would otherwise keep running ahead of them, and they could never join.
    pub fn advance(&mut self, own: OwnLog, now_us: u64) -> bool {
        if !self.is_leader() || !self.has_enough_in_sync() {
            return false;
        }
        let mut committed = own.counted_end;
        for follower in &self.followers {
            let counts = follower.log_end_offset < committed
                && (self.is_in_maximal_set(follower.node)
                    || !follower.is_stuck
                        && !follower.is_refused(self.partition_epoch, now_us, self.lag_max_us)
                        && follower.is_caught_up(own.end, now_us, self.lag_max_us)
                        && self.is_eligible(follower));
            if counts {
                committed = follower.log_end_offset;
            }
        }
        if committed <= self.high_watermark {
            return false;
        }
        self.high_watermark = committed;
        true
    }

    /// Adopts the leader's high watermark, capped at this replica's log end offset. Returns true if the high watermark
    /// moved.
    pub fn follow(&mut self, high_watermark: Offset, log_end_offset: Offset) -> bool {
        debug_assert!(!self.is_leader(), "only a follower adopts a high watermark");
        let told = high_watermark.min(log_end_offset);
        let moved = told > self.high_watermark;
        if moved {
            self.high_watermark = told;
        }
        moved
    }

    /// Called after the log was truncated, reset, or replaced by a copy. Clamps the high watermark to the range of the
    /// log, since everything before the log start offset is committed and this replica has nothing after the log end
    /// offset. A copy can have a higher start offset than the log that it replaces: a crash may undo a deletion of
    /// records in the original after the copy has already applied it.
    pub fn on_log_replaced(&mut self, log_start_offset: Offset, log_end_offset: Offset) {
        self.high_watermark = self.high_watermark.max(log_start_offset).min(log_end_offset);
    }

    /// Called after the leader of a mirrored partition has removed records. What its followers have reported so far may
    /// be those records, and must not commit the new ones at the same offsets.
    pub fn on_leader_truncated(&mut self, log_end_offset: Offset, now_us: u64) {
        debug_assert!(self.is_leader(), "only the leader tracks followers");
        self.epoch_start = self.epoch_start.min(log_end_offset);
        self.handover.acknowledged_end = self.epoch_start;
        self.reset_followers(false, true, log_end_offset, now_us);
    }

    /// False while the high watermark of a new leader is below the offset at which its epoch began. The leader does not
    /// know yet whether the records in between are committed, although its predecessor may have acknowledged them.
    pub fn has_reached_epoch_start(&self) -> bool {
        self.high_watermark >= self.epoch_start
    }

    /// Proposes adding a follower to the ISR if a recent fetch shows that it has caught up, and its broker is eligible.
    /// Returns true if a new proposal was made.
    pub fn propose_expansion(&mut self, node: NodeId, now_us: u64) -> bool {
        if !self.is_leader() || self.in_sync_replicas.contains(&node) {
            return false;
        }
        if self.alteration.is_some() {
            self.has_deferred_expansion = true;
            return false;
        }
        let Some(follower) = self.follower(node) else {
            return false;
        };
        let least = self.high_watermark.max(self.epoch_start);
        // Any member of the ISR may succeed a leader that shuts down.
        let could_lose_records =
            self.handover.is_shutting_down && follower.log_end_offset < self.handover.acknowledged_end;
        let reached = follower.log_end_offset >= least && !could_lose_records;
        if !reached || !self.is_eligible(follower) {
            return false;
        }
        if !follower.has_fetched_recently(now_us, self.lag_max_us) || follower.fetches_in_vain() {
            return false;
        }
        // Below `min.insync.replicas` the high watermark stands still, so reaching it proves nothing.
        if !self.has_enough_in_sync() && follower.behind_us(now_us) > self.lag_max_us {
            return false;
        }
        let mut set = self.in_sync_replicas.clone();
        set.push(node);
        self.propose(set);
        true
    }

    /// Whether an eligible follower cannot join the ISR before it has fetched again. A fetch session skips idle
    /// partitions, so the caller must make it read this one.
    pub fn awaits_fetch(&self, follower: &Follower, now_us: u64) -> bool {
        !self.in_sync_replicas.contains(&follower.node)
            && !follower.has_fetched_recently(now_us, self.lag_max_us)
            && self.is_eligible(follower)
    }

    /// Whether `propose_expansion` was called in vain since the last proposal. The caller must then try again after a
    /// refusal, because a follower's fetches do not name an idle partition again.
    pub fn has_deferred_expansion(&self) -> bool {
        self.has_deferred_expansion
    }

    /// Proposes removing the followers that lag or have stopped fetching. Returns true if there are any. A fetch session
    /// does not name idle partitions, so `session_fetch_us` gives the time of a follower's last fetch in a session.
    pub fn propose_shrink(
        &mut self,
        log_end_offset: Offset,
        now_us: u64,
        session_fetch_us: impl Fn(NodeId) -> Option<u64>,
    ) -> bool {
        if !self.is_leader() || self.alteration.is_some() {
            return false;
        }
        let keeps_up = |node: &NodeId| {
            let Some(follower) = self.follower(*node) else { return *node == self.node };
            let heard_us = follower.heard_us.max(session_fetch_us(*node));
            heard_us.is_some_and(|at| now_us.saturating_sub(at) <= self.lag_max_us)
                && follower.is_caught_up(log_end_offset, now_us, self.lag_max_us)
        };
        let set: Vec<NodeId> = self.in_sync_replicas.iter().copied().filter(keeps_up).collect();
        if set.len() == self.in_sync_replicas.len() {
            return false;
        }
        self.propose(set);
        true
    }

    /// When any follower has last fetched. `session_fetch_us` is as in `propose_shrink`.
    pub fn follower_heard_us(&self, session_fetch_us: impl Fn(NodeId) -> Option<u64>) -> Option<u64> {
        self.followers
            .iter()
            .filter_map(|follower| follower.heard_us.max(session_fetch_us(follower.node)))
            .max()
    }

    fn propose(&mut self, in_sync_replicas: Vec<NodeId>) {
        debug_assert!(self.is_leader(), "only the leader proposes an ISR");
        debug_assert!(self.alteration.is_none(), "one ISR change is pending at a time");
        self.alteration_count += 1;
        self.has_deferred_expansion = false;
        let number = self.alteration_count;
        self.alteration = Some(Alteration { number, in_sync_replicas, stage: Stage::Proposed });
    }

    /// Returns the proposed ISR change for the caller to send to the controller, and marks it as sent. Returns `None`
    /// if there is no unsent proposal. `own_epoch` is this node's broker epoch.
    pub fn take_proposal(&mut self, own_epoch: i64) -> Option<Proposal> {
        let change = self.alteration.as_mut().filter(|change| change.stage == Stage::Proposed)?;
        change.stage = Stage::Sent;
        let epoch_of = |node: NodeId| match self.followers.iter().find(|follower| follower.node == node) {
            Some(follower) => follower.broker_epoch.unwrap_or(-1),
            None => own_epoch,
        };
        Some(Proposal {
            number: change.number,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            in_sync_replicas: change.in_sync_replicas.iter().map(|&node| (node, epoch_of(node))).collect(),
        })
    }

    /// Handles the controller's response to the ISR change identified by `number`.
    pub fn on_altered(&mut self, number: u64, answer: Result<Altered, ErrorCode>) -> AlterationOutcome {
        let Some(change) = self.alteration.as_mut().filter(|change| change.number == number) else {
            return AlterationOutcome::Nothing;
        };
        match answer {
            Ok(altered) => {
                if altered.leader_epoch != self.leader_epoch || altered.partition_epoch < self.partition_epoch
                {
                    change.stage = Stage::AwaitingImage;
                    return AlterationOutcome::Nothing;
                }
                for follower in &mut self.followers {
                    let was_in_sync = self.in_sync_replicas.contains(&follower.node);
                    if was_in_sync && !altered.in_sync_replicas.contains(&follower.node) {
                        follower.on_removed();
                    }
                }
                self.partition_epoch = altered.partition_epoch;
                self.in_sync_replicas = altered.in_sync_replicas;
                self.alteration = None;
                self.on_leadership_confirmed();
                AlterationOutcome::Settled
            }
            // A controller that knows no handovers has taken over.
            Err(ErrorCode::InvalidRequest) if !change.in_sync_replicas.contains(&self.node) => {
                self.alteration = None;
                self.handover.planned = None;
                AlterationOutcome::Settled
            }
            Err(error) => match verdict(error) {
                Verdict::Withdraw => {
                    for follower in &mut self.followers {
                        if change.in_sync_replicas.contains(&follower.node)
                            && !self.in_sync_replicas.contains(&follower.node)
                        {
                            follower.on_refused(self.partition_epoch);
                        }
                    }
                    self.alteration = None;
                    AlterationOutcome::Settled
                }
                Verdict::AwaitImage => {
                    change.stage = Stage::AwaitingImage;
                    AlterationOutcome::Nothing
                }
                Verdict::Retry => {
                    change.stage = Stage::Proposed;
                    AlterationOutcome::Again
                }
            },
        }
    }
}

#[cfg(test)]
mod tests;
