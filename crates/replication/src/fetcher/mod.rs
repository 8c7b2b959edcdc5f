//! Fetches the partitions that one shard follows from one leader. There is one request at a time. It belongs to a fetch
//! session, so it names only the partitions that have changed (KIP-227).
//!
//! A partition is fetched, or it waits: for the end of a pause after an error, for the shard to flush or truncate its
//! log, or for a newer leader epoch. If the leader answers that a fetch offset is out of range, the fetcher requests
//! the end and the start of the leader's log. The shard handles each result (`Delivery`), and then passes the new
//! position of its log to `set`.

mod offsets;
mod response;
mod session;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::{FetchRequest, ListOffsetsRequest};
use protocol::{Records, Str};
use types::{LeaderEpoch, NodeId, Offset, TopicIdPartition};

use session::Session;

/// The first pause after an error. It is short, because many errors end as soon as the leader has the newest metadata.
/// Each further error doubles the pause, up to `backoff_us`.
const FIRST_PAUSE_US: u64 = 10_000;

/// The `replica.fetch.*` settings, and the id of this node.
#[derive(Clone, Copy, Debug)]
pub struct FetcherSettings {
    pub node: NodeId,
    /// `replica.fetch.max.bytes`, the limit for one partition.
    pub partition_bytes_max: i32,
    /// `replica.fetch.response.max.bytes`
    pub response_bytes_max: i32,
    /// `replica.fetch.min.bytes`
    pub bytes_min: i32,
    /// `replica.fetch.wait.max.ms`
    pub wait_ms_max: i32,
    /// `replica.fetch.backoff.ms`
    pub backoff_us: u64,
}

/// The position of a follower's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The offset from which the follower fetches. This is usually the end of its log.
    pub fetch_offset: Offset,
    pub log_start_offset: Offset,
    /// The leader epoch in the newest metadata that this follower has.
    pub leader_epoch: LeaderEpoch,
    /// The leader epoch of the last record before `fetch_offset`; -1 if there is none.
    pub last_fetched_epoch: LeaderEpoch,
    /// The log has records after `fetch_offset` that a crash has made uncertain. It must lose them before its first
    /// fetch, because a fetch can bring the follower into the in-sync set. But they may be the only copy, so the
    /// fetcher first checks that the leader answers (`Delivery::LeaderAnswers`).
    pub has_uncertain_records: bool,
}

/// A request to the leader.
#[derive(Clone, Debug, PartialEq)]
pub enum Asked {
    Fetch(FetchRequest),
    ListOffsets(ListOffsetsRequest),
}

/// A result that the shard has to handle. It is delivered only if the partition's fetch offset and leader epoch are
/// still those of the request.
#[derive(Clone, Debug, PartialEq)]
pub enum Delivery {
    /// Records to append. The follower then takes over the leader's high watermark and log start offset.
    Records { id: TopicIdPartition, records: Records, high_watermark: Offset, log_start_offset: Offset },
    /// The leader's log has diverged. `leader_epoch` is the last epoch that both logs can have in common, and ends at
    /// `end_offset` in the leader's log.
    Diverged { id: TopicIdPartition, leader_epoch: LeaderEpoch, end_offset: Offset },
    /// The leader's log ends before the follower's log, which must be truncated to `offset`.
    LeaderEndsAt { id: TopicIdPartition, offset: Offset },
    /// The leader's log starts after the end of the follower's log, which must be emptied and start at `offset`.
    LeaderStartsAt { id: TopicIdPartition, offset: Offset },
    /// The leader is available, so the follower can drop its uncertain records, which begin at `offset`.
    LeaderAnswers { id: TopicIdPartition, offset: Offset },
    /// The leader has a newer epoch than this follower. The partition waits for newer metadata.
    Fenced { id: TopicIdPartition },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wait {
    None,
    /// The partition waits until this time, in monotonic microseconds.
    Until(u64),
    /// The partition waits until the shard calls `set`.
    Held,
    /// The partition waits for a newer leader epoch.
    Fenced,
}

/// The next request for a partition: it asks for records, or for the leader's log end or log start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextRequest {
    Records,
    LeaderEnd,
    LeaderStart,
}

#[derive(Clone, Debug)]
struct FollowedPartition {
    topic: Str,
    position: Position,
    wait: Wait,
    next_request: NextRequest,
    /// Number of consecutive errors.
    failures: u32,
}

impl FollowedPartition {
    fn is_fetched(&self) -> bool {
        self.wait == Wait::None && self.next_request == NextRequest::Records
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum PendingRequest {
    Fetch,
    /// A ListOffsets request: what it asks for, and each partition with the position that it had when the request was
    /// sent.
    Offsets(NextRequest, BTreeMap<(Str, i32), (TopicIdPartition, Position)>),
}

/// Follows partitions of one leader. `poll` returns the next request. The shard then calls `on_fetched` or `on_offsets`
/// with the response, or `on_failed`.
#[derive(Debug)]
pub struct Fetcher {
    pub leader: NodeId,
    settings: FetcherSettings,
    partitions: BTreeMap<TopicIdPartition, FollowedPartition>,
    session: Session,
    /// The partitions with changes that were not sent to the leader yet.
    changed: BTreeSet<TopicIdPartition>,
    /// The partitions that wait for a time, sorted by that time.
    waiting: BTreeSet<(u64, TopicIdPartition)>,
    /// The partitions that wait until the shard calls `set`.
    held: BTreeSet<TopicIdPartition>,
    /// While partitions are held, no request is sent before this time, so that the request can include them. 0 if no
    /// request waits for held partitions.
    held_until_us: u64,
    /// The partitions whose next request asks for the end or the start of the leader's log.
    seeking: BTreeSet<TopicIdPartition>,
    pending_request: Option<PendingRequest>,
    /// No request is sent before this time, because the leader could not be reached.
    resume_at_us: u64,
    failures: u32,
}

impl Fetcher {
    pub fn new(leader: NodeId, settings: FetcherSettings) -> Fetcher {
        Fetcher {
            leader,
            settings,
            partitions: BTreeMap::new(),
            session: Session::default(),
            changed: BTreeSet::new(),
            waiting: BTreeSet::new(),
            held: BTreeSet::new(),
            held_until_us: 0,
            seeking: BTreeSet::new(),
            pending_request: None,
            resume_at_us: 0,
            failures: 0,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    pub fn has_pending_request(&self) -> bool {
        self.pending_request.is_some()
    }

    pub fn follows(&self, id: &TopicIdPartition) -> bool {
        self.partitions.contains_key(id)
    }

    /// Follows a partition, or continues at a new position, which ends any wait of the partition. Exception: after the
    /// leader has fenced the partition, only a position with a newer leader epoch ends the wait.
    pub fn set(&mut self, id: TopicIdPartition, topic: &Str, position: Position) {
        match self.partitions.get_mut(&id) {
            Some(followed) => {
                let stays_fenced =
                    followed.wait == Wait::Fenced && followed.position.leader_epoch >= position.leader_epoch;
                if followed.position.leader_epoch != position.leader_epoch {
                    followed.failures = 0;
                }
                followed.position = position;
                if let Wait::Until(at) = followed.wait {
                    self.waiting.remove(&(at, id));
                }
                if !stays_fenced {
                    self.wait(&id, Wait::None);
                }
            }
            None => {
                let topic = topic.clone();
                let (wait, next_request) = (Wait::None, NextRequest::Records);
                self.partitions
                    .insert(id, FollowedPartition { topic, position, wait, next_request, failures: 0 });
            }
        }
        let first =
            if position.has_uncertain_records { NextRequest::LeaderEnd } else { NextRequest::Records };
        self.set_next_request(id, first);
    }

    /// Stops following the partition.
    pub fn remove(&mut self, id: &TopicIdPartition) {
        if let Some(followed) = self.partitions.remove(id) {
            if let Wait::Until(at) = followed.wait {
                self.waiting.remove(&(at, *id));
            }
            self.seeking.remove(id);
            self.held.remove(id);
            self.changed.insert(*id);
        }
    }

    /// Requests nothing for this partition until its position is set again.
    pub fn hold(&mut self, id: &TopicIdPartition) {
        self.wait(id, Wait::Held);
    }

    /// Called when the shard could not handle a delivery for this partition. The partition is fetched again after a
    /// pause.
    pub fn retry_later(&mut self, id: &TopicIdPartition, now_us: u64) {
        let pause = self.settings.backoff_us;
        self.wait(id, Wait::Until(now_us.saturating_add(pause)));
    }

    /// Requests nothing for this partition before the given time. If the partition waits for `set` or for a newer
    /// leader epoch, this changes nothing.
    pub fn pause_until(&mut self, id: &TopicIdPartition, at_us: u64) {
        let waits = self.partitions.get(id).map(|followed| followed.wait);
        if matches!(waits, Some(Wait::None | Wait::Until(_))) {
            self.wait(id, Wait::Until(at_us));
        }
    }

    fn wait(&mut self, id: &TopicIdPartition, wait: Wait) {
        let Some(followed) = self.partitions.get_mut(id) else { return };
        if let Wait::Until(at) = followed.wait {
            self.waiting.remove(&(at, *id));
        }
        if let Wait::Until(at) = wait {
            self.waiting.insert((at, *id));
        }
        followed.wait = wait;
        self.changed.insert(*id);
        if wait == Wait::Held {
            self.held.insert(*id);
        } else {
            self.held.remove(id);
        }
    }

    /// True if the next request should wait for a held partition. The shard is usually flushing the partition's log,
    /// which does not take long. If the request left out the partition, the leader could hold back its response for
    /// `wait_ms_max`, and producers to this partition would have to wait as long. So the request waits, but for
    /// `wait_ms_max` at most.
    fn waits_for_held(&mut self, now_us: u64) -> bool {
        if self.held.is_empty() {
            self.held_until_us = 0;
            return false;
        }
        if self.held_until_us == 0 {
            let wait_us = u64::try_from(self.settings.wait_ms_max).unwrap_or(0).saturating_mul(1000);
            self.held_until_us = now_us.saturating_add(wait_us).max(1);
        }
        now_us < self.held_until_us
    }

    /// Starts a pause that grows with each consecutive error.
    fn pause(&mut self, id: &TopicIdPartition, now_us: u64) {
        let backoff_us = self.settings.backoff_us;
        let Some(followed) = self.partitions.get_mut(id) else { return };
        let pause = pause_after(followed.failures, backoff_us);
        followed.failures = followed.failures.saturating_add(1);
        self.wait(id, Wait::Until(now_us.saturating_add(pause)));
    }

    fn end_pauses(&mut self, now_us: u64) {
        while self.waiting.first().is_some_and(|(at, _)| *at <= now_us) {
            let Some((_, id)) = self.waiting.pop_first() else { return };
            self.wait(&id, Wait::None);
        }
    }

    /// The next request, if one is due. `broker_epoch` is the epoch of this broker's registration.
    pub fn poll(&mut self, now_us: u64, broker_epoch: i64) -> Option<Asked> {
        if self.pending_request.is_some() || now_us < self.resume_at_us {
            return None;
        }
        self.end_pauses(now_us);
        if self.waits_for_held(now_us) {
            return None;
        }
        if let Some(request) = self.list_offsets_request() {
            return Some(Asked::ListOffsets(request));
        }
        let request = self.fetch_request(now_us, broker_epoch)?;
        self.pending_request = Some(PendingRequest::Fetch);
        Some(Asked::Fetch(request))
    }

    /// The time from which `poll` may return a request, if nothing else happens before.
    pub fn next_deadline_us(&self) -> Option<u64> {
        if self.pending_request.is_some() || self.partitions.is_empty() {
            return None;
        }
        let wait = self.waiting.first().map(|(at, _)| *at);
        let has_work = self.partitions.values().any(|followed| followed.wait == Wait::None);
        let next = if has_work { Some(0) } else { wait };
        let held_until = if self.held.is_empty() { 0 } else { self.held_until_us };
        next.map(|at| at.max(self.resume_at_us).max(held_until))
    }

    /// Called after the shard has closed the connection, because it follows new partitions: they would have to wait
    /// until the leader answers the last request. The next request is sent at once and names all partitions.
    pub fn restart(&mut self) {
        self.pending_request = None;
        self.session.reset();
    }

    /// Called when a request got no response, because the connection was lost or the request timed out.
    pub fn on_failed(&mut self, now_us: u64) {
        self.pending_request = None;
        self.session.reset();
        self.resume_at_us = now_us.saturating_add(pause_after(self.failures, self.settings.backoff_us));
        self.failures = self.failures.saturating_add(1);
    }
}

/// Milliseconds from `now_us` to `at_us`, rounded up.
fn ms_until(now_us: u64, at_us: u64) -> i32 {
    i32::try_from(at_us.saturating_sub(now_us).div_ceil(1000)).unwrap_or(i32::MAX)
}

fn pause_after(failures: u32, max_us: u64) -> u64 {
    FIRST_PAUSE_US.saturating_mul(1 << failures.min(20)).min(max_us)
}
