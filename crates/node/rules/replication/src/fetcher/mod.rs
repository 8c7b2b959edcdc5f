//! Fetches the partitions that one shard replicates from one leader. Only one request is in flight at a time. Requests
//! use a fetch session, so they list only the partitions that have changed (KIP-227).
//!
//! Each partition is either being fetched or waiting. It may wait for a backoff after an error, for the shard to flush
//! or truncate its log, or for a newer leader epoch. If the leader reports that a fetch offset is out of range, the
//! fetcher asks for the leader's log end and log start offsets. The shard handles each result (`Delivery`), and then
//! calls `set` with the new position of its log.

mod offsets;
mod response;
mod session;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::{FetchRequest, ListOffsetsRequest};
use protocol::{ErrorCode, Records, Str};
use types::{LeaderEpoch, NodeId, Offset, TopicIdPartition};

use session::Session;

/// The initial backoff after a fetch error. It is short, because many errors clear up as soon as the leader has the
/// latest metadata. Each further error doubles the backoff, up to `backoff_us`.
const INITIAL_BACKOFF_US: u64 = 10_000;
/// How long a request waits for a held partition. That is enough for a sync, unless the disk is busy.
const HELD_DELAY_US: u64 = 5_000;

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

/// The offsets and epochs with which a follower fetches one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The offset from which the follower fetches. This is usually the end of its log.
    pub fetch_offset: Offset,
    pub log_start_offset: Offset,
    /// The leader epoch in the newest metadata that this follower has.
    pub leader_epoch: LeaderEpoch,
    /// The leader epoch of the last record before `fetch_offset`; -1 if there is none.
    pub last_fetched_epoch: LeaderEpoch,
    /// Whether the log has records after `fetch_offset` that cannot be trusted after a crash. They must be truncated
    /// before the first fetch, because a fetch can bring the follower into the ISR. But they may be the only copy, so
    /// the fetcher first checks that the leader responds (`Delivery::LeaderAnswers`).
    pub has_uncertain_records: bool,
    /// Whether the fetcher first asks what the leader has uploaded, because the log is tiered and empty.
    pub asks_for_uploaded: bool,
}

/// What a leader has in the object store (KIP-405).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Uploaded {
    pub log_start_offset: Offset,
    /// The last uploaded record, or -1, and its leader epoch.
    pub last_offset: Offset,
    pub last_epoch: LeaderEpoch,
    /// True if the leader no longer has the records that the follower needs on its disk.
    pub is_required: bool,
}

/// A request to the leader.
#[derive(Clone, Debug, PartialEq)]
pub enum Asked {
    Fetch(FetchRequest),
    ListOffsets(ListOffsetsRequest),
}

/// A result that the shard has to handle. It is delivered only if the partition's fetch offset and leader epoch have
/// not changed since the request was sent.
#[derive(Clone, Debug, PartialEq)]
pub enum Delivery {
    /// Records to append. The follower then adopts the leader's high watermark and log start offset.
    Records { id: TopicIdPartition, records: Records, high_watermark: Offset, log_start_offset: Offset },
    /// The follower's log has diverged from the leader's. `leader_epoch` is the last epoch that they can have in
    /// common, and it ends at `end_offset` in the leader's log.
    Diverged { id: TopicIdPartition, leader_epoch: LeaderEpoch, end_offset: Offset },
    /// The leader's log ends before the follower's log, which must be truncated to `offset`.
    LeaderEndsAt { id: TopicIdPartition, offset: Offset },
    /// The leader's log starts after the follower's log ends. The follower must clear its log and restart it at
    /// `offset`.
    LeaderStartsAt { id: TopicIdPartition, offset: Offset },
    /// As `LeaderStartsAt`, from a leader that has also sent the producers of its deleted records.
    LeaderDeleted { id: TopicIdPartition, offset: Offset, producers: Records },
    /// The leader has responded, so the follower can now truncate the records from `offset` on, which it cannot trust
    /// after a crash.
    LeaderAnswers { id: TopicIdPartition, offset: Offset },
    /// The follower may skip the records that the leader has uploaded.
    LeaderUploaded { id: TopicIdPartition, uploaded: Uploaded },
    /// The leader has a newer leader epoch than this follower. The partition is not fetched until newer metadata
    /// arrives.
    Fenced { id: TopicIdPartition },
    /// The leader has answered with another error. The partition is fetched again later.
    Failed { id: TopicIdPartition, error: ErrorCode },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wait {
    None,
    /// The partition is not fetched until this time, in monotonic microseconds.
    Until(u64),
    /// The partition is not fetched until the shard supplies its position again with `Fetcher::set`.
    Held,
    /// The partition is not fetched until this follower learns of a newer leader epoch.
    Fenced,
}

/// The next request for a partition: it asks for records, for the leader's log end or log start offset, or for
/// the two ends of its uploaded records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextRequest {
    Records,
    LeaderEnd,
    LeaderStart,
    UploadedStart { is_required: bool },
    UploadedEnd { is_required: bool },
}

#[derive(Clone, Debug)]
struct FollowedPartition {
    topic: Str,
    position: Position,
    wait: Wait,
    next_request: NextRequest,
    /// The response to `NextRequest::UploadedStart`.
    uploaded_start: Offset,
    /// Number of consecutive errors.
    failures: u32,
    /// The value of `Fetcher::responses` at the partition's last result.
    last_response: u64,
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

/// Replicates partitions from one leader. `poll` returns the next request to send. The shard passes the response to
/// `on_fetched` or `on_offsets`, or calls `on_failed` if none arrives.
#[derive(Debug)]
pub struct Fetcher {
    pub leader: NodeId,
    settings: FetcherSettings,
    partitions: BTreeMap<TopicIdPartition, FollowedPartition>,
    session: Session,
    /// The partitions whose fetch state has changed since it was last sent to the leader.
    changed: BTreeSet<TopicIdPartition>,
    /// The partitions that are in backoff or throttled, ordered by the time at which they may be fetched again.
    waiting: BTreeSet<(u64, TopicIdPartition)>,
    /// The partitions that are not fetched until the shard supplies their position again with `set`.
    held: BTreeSet<TopicIdPartition>,
    /// The time of the first `poll` after the latest `hold`.
    held_since_us: Option<u64>,
    /// The partitions whose next request asks for the end or the start of the leader's log.
    seeking: BTreeSet<TopicIdPartition>,
    pending_request: Option<PendingRequest>,
    /// The end of the backoff after a failure to reach the leader. No request is sent before this time.
    resume_at_us: u64,
    failures: u32,
    /// Number of successful fetch responses.
    responses: u64,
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
            held_since_us: None,
            seeking: BTreeSet::new(),
            pending_request: None,
            resume_at_us: 0,
            failures: 0,
            responses: 0,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    pub fn has_pending_request(&self) -> bool {
        self.pending_request.is_some()
    }

    /// True if `leader_epoch` is new for the partition, and the pending fetch leaves the partition out, for example
    /// because it was fenced. A fetch that lists the partition needs no restart: the leader answers it as soon as it
    /// has the new epoch too.
    pub fn pending_fetch_misses(&self, id: &TopicIdPartition, leader_epoch: LeaderEpoch) -> bool {
        self.pending_request == Some(PendingRequest::Fetch)
            && self.partitions.get(id).is_some_and(|followed| followed.position.leader_epoch < leader_epoch)
            && !self.session.sent.contains_key(id)
    }

    /// Starts following a partition, or updates its position. If the partition was waiting, it is fetched again. The
    /// exception is a partition that the leader has fenced: it keeps waiting unless the new position has a newer leader
    /// epoch.
    pub fn set(&mut self, id: TopicIdPartition, topic: &Str, position: Position) {
        let first = match position {
            Position { has_uncertain_records: true, .. } => NextRequest::LeaderEnd,
            Position { asks_for_uploaded: true, .. } => NextRequest::UploadedStart { is_required: false },
            _ => NextRequest::Records,
        };
        match self.partitions.get_mut(&id) {
            // The common case, after each result of a fetch.
            Some(followed)
                if followed.is_fetched() && first == NextRequest::Records && followed.failures == 0 =>
            {
                if std::mem::replace(&mut followed.position, position) != position {
                    self.changed.insert(id);
                }
                return;
            }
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
                self.partitions.insert(
                    id,
                    FollowedPartition {
                        topic,
                        position,
                        wait,
                        next_request,
                        uploaded_start: Offset::ZERO,
                        failures: 0,
                        last_response: 0,
                    },
                );
            }
        }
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

    /// Stops fetching this partition until `set` supplies its position again.
    pub fn hold(&mut self, id: &TopicIdPartition) {
        self.wait(id, Wait::Held);
    }

    /// Called when the shard could not apply a fetch result to this partition. The partition is fetched again after
    /// `replica.fetch.backoff.ms`.
    pub fn retry_later(&mut self, id: &TopicIdPartition, now_us: u64) {
        self.pause_until(id, now_us.saturating_add(self.settings.backoff_us));
    }

    /// Stops fetching this partition until `at_us`. Has no effect if the partition is already waiting for a call to
    /// `set` or for a newer leader epoch.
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
            self.held_since_us = None;
        } else {
            self.held.remove(id);
        }
    }

    /// True if the next request should be delayed until a held partition is released, which usually happens after a
    /// flush. The delay is short, because a slow flush must not stall the replication of the other partitions.
    fn waits_for_held(&mut self, now_us: u64) -> bool {
        if self.held.is_empty() {
            self.held_since_us = None;
            return false;
        }
        let since_us = *self.held_since_us.get_or_insert(now_us);
        // A request without any partition would end the fetch session.
        let are_all_held = self.held.len() == self.partitions.len();
        are_all_held || now_us < since_us.saturating_add(HELD_DELAY_US)
    }

    /// Delays the next fetch of this partition after an error. The backoff grows with each consecutive error.
    fn back_off(&mut self, id: &TopicIdPartition, now_us: u64) {
        let Some(followed) = self.partitions.get_mut(id) else { return };
        let backoff_us = backoff_after(followed.failures, self.settings.backoff_us);
        followed.failures = followed.failures.saturating_add(1);
        self.pause_until(id, now_us.saturating_add(backoff_us));
    }

    fn end_waits(&mut self, now_us: u64) {
        while self.waiting.first().is_some_and(|(at, _)| *at <= now_us) {
            let Some((_, id)) = self.waiting.pop_first() else { return };
            debug_assert!(
                self.partitions.get(&id).is_some_and(|followed| matches!(followed.wait, Wait::Until(_))),
                "`waiting` has only partitions that wait for a time"
            );
            self.wait(&id, Wait::None);
        }
    }

    /// The next request, if one is due. `broker_epoch` is the epoch of this broker's registration.
    pub fn poll(&mut self, now_us: u64, broker_epoch: i64) -> Option<Asked> {
        if self.pending_request.is_some() || now_us < self.resume_at_us {
            return None;
        }
        self.end_waits(now_us);
        debug_assert!(
            self.held.len() + self.waiting.len() <= self.partitions.len(),
            "a partition waits for one thing"
        );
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

    /// The earliest time at which `poll` may return a request, unless the fetcher's state changes first.
    pub fn next_deadline_us(&self) -> Option<u64> {
        if self.pending_request.is_some() || self.partitions.is_empty() {
            return None;
        }
        let wait = self.waiting.first().map(|(at, _)| *at);
        let has_work = self.partitions.values().any(|followed| followed.wait == Wait::None);
        let next = if has_work { Some(0) } else { wait };
        let held_since = if self.held.is_empty() { None } else { self.held_since_us };
        let held_until = held_since.map_or(0, |since_us| since_us.saturating_add(HELD_DELAY_US));
        next.map(|at| at.max(self.resume_at_us).max(held_until))
    }

    /// Called after the shard has closed the connection in order to start following new partitions. Otherwise these
    /// partitions would have had to wait until the leader answered the request in flight. The next request is sent at
    /// once and lists all partitions.
    pub fn restart(&mut self) {
        self.pending_request = None;
        self.session.reset();
    }

    /// Called when a request got no response, because the connection was lost or the request timed out.
    pub fn on_failed(&mut self, now_us: u64) {
        self.pending_request = None;
        self.session.reset();
        self.resume_at_us = now_us.saturating_add(backoff_after(self.failures, self.settings.backoff_us));
        self.failures = self.failures.saturating_add(1);
    }
}

/// Milliseconds from `now_us` to `at_us`, rounded up.
fn ms_until(now_us: u64, at_us: u64) -> i32 {
    i32::try_from(at_us.saturating_sub(now_us).div_ceil(1000)).unwrap_or(i32::MAX)
}

fn backoff_after(failures: u32, max_us: u64) -> u64 {
    backoff::exponential(INITIAL_BACKOFF_US, max_us, failures.min(20))
}
