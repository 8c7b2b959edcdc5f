//! Gives new records priority over copies in a follower's fetch session. A copy is a replica that is too far behind for
//! the high watermark to wait for it. Producers wait for whole responses, so copies get only a small part of each while
//! the session also carries new records.

use std::collections::BTreeMap;

use actor::fetch_part::PartitionFetchResult;
use types::TopicIdPartition;

use crate::partitions::ReadBudget;

/// How long after its last new records a session limits its copies.
const BUSY_US: u64 = 1_000_000;
/// The limit grows with a round trip that is longer than this, so that a copy to a distant follower is no slower.
const ROUND_TRIP_US: u64 = 2500;
/// Large responses lengthen the round trip, so the limit grows only after this many small ones.
const SMALL_ROUND_TRIPS: u32 = 16;
/// Each fetch visits all copies, and that must not cost more than their bytes. This many take one limit.
const PARTITIONS_PER_LIMIT: u64 = 256;

#[derive(Debug)]
pub(super) struct CopyLimit {
    /// `Limits::copy_bytes_per_response`
    bytes_min: u64,
    /// The size of the new records in the last response that had any.
    new_bytes: u64,
    busy_until_us: u64,
    last_read_us: Option<u64>,
    shortest_round_trip_us: u64,
    /// The fetches since the session has become busy.
    busy_round_trips: u32,
    /// The lowest lag at which each copy has got records. It outlasts the copy's place in the session, which a follower
    /// gives up while it flushes.
    lowest_lags: BTreeMap<TopicIdPartition, Lag>,
}

/// How many offsets a copy lacks at one fetch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lag {
    pub fetch_offset: i64,
    pub offsets: i64,
}

/// What is left of one response.
pub(super) struct SessionBudget {
    response: ReadBudget,
    copy_bytes_left: u64,
    new_bytes: u64,
}

impl CopyLimit {
    /// A session starts as busy, because a follower replaces a busy one when it gets new replicas.
    pub fn new(bytes_min: u64, now_us: u64) -> CopyLimit {
        CopyLimit {
            bytes_min,
            new_bytes: 0,
            busy_until_us: now_us + BUSY_US,
            busy_round_trips: 0,
            last_read_us: None,
            shortest_round_trip_us: u64::MAX,
            lowest_lags: BTreeMap::new(),
        }
    }

    pub fn on_fetch(&mut self, now_us: u64) {
        self.busy_round_trips =
            if now_us < self.busy_until_us { self.busy_round_trips.saturating_add(1) } else { 0 };
        if let Some(last_read_us) = self.last_read_us {
            self.shortest_round_trip_us =
                self.shortest_round_trip_us.min(now_us.saturating_sub(last_read_us));
        }
    }

    pub fn begin_read(&self, now_us: u64, response_bytes: i32, partitions: usize) -> SessionBudget {
        let mut copy_bytes_left = u64::MAX;
        if now_us < self.busy_until_us {
            let mut factor = partitions as u64 / PARTITIONS_PER_LIMIT;
            if self.busy_round_trips > SMALL_ROUND_TRIPS {
                factor = factor.max(self.shortest_round_trip_us / ROUND_TRIP_US);
            }
            // Under heavy load, copies keep half of each response.
            copy_bytes_left = self.bytes_min.saturating_mul(factor.max(1)).max(self.new_bytes);
        }
        SessionBudget { response: ReadBudget::new(response_bytes), copy_bytes_left, new_bytes: 0 }
    }

    pub fn read_new_records(
        &mut self,
        id: &TopicIdPartition,
        budget: &mut SessionBudget,
        read: impl FnOnce(&mut ReadBudget) -> PartitionFetchResult,
    ) -> PartitionFetchResult {
        self.lowest_lags.remove(id);
        let outcome = read(&mut budget.response);
        budget.new_bytes += outcome.size;
        outcome
    }

    pub fn read_copy(
        &mut self,
        id: TopicIdPartition,
        lag: Lag,
        budget: &mut SessionBudget,
        read: impl FnOnce(&mut ReadBudget) -> PartitionFetchResult,
    ) -> PartitionFetchResult {
        // Such a copy is not limited, or it might never join the ISR.
        let is_losing_ground = self
            .lowest_lags
            .get(&id)
            .is_some_and(|lowest| lag.fetch_offset != lowest.fetch_offset && lag.offsets >= lowest.offsets);
        let mut available = budget.response;
        if !is_losing_ground {
            available.bytes_left = available.bytes_left.min(budget.copy_bytes_left);
        }
        let mut outcome = read(&mut available);
        budget.response.take(outcome.size);
        budget.copy_bytes_left = budget.copy_bytes_left.saturating_sub(outcome.size);
        if outcome.size > 0 && !is_losing_ground {
            self.lowest_lags.insert(id, lag);
            // A limited read must not wait for `replica.fetch.min.bytes`.
            outcome.has_more = true;
        }
        outcome
    }

    pub fn end_read(&mut self, now_us: u64, budget: &SessionBudget) {
        self.last_read_us = Some(now_us);
        if budget.new_bytes > 0 {
            self.new_bytes = budget.new_bytes;
            self.busy_until_us = now_us + BUSY_US;
        }
    }
}
