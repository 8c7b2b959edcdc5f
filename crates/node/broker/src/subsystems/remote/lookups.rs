//! ListOffsets by time for partitions with remote records. Such a lookup waits for downloads, and so does the rest of
//! its request. Lookups that need no download end in `look_up_offset` too.

use std::collections::{BTreeMap, BTreeSet};

use actor::message::{OffsetLookup, PartReply, PartitionOperation, PartitionOutcome, PartitionPlace, WorkId};
use protocol::ErrorCode;
use protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use tiering::read::TimeSearch;
use types::{Offset, TopicIdPartition};

use super::Remote;
use crate::partitions::{
    EARLIEST_PENDING_UPLOAD, Found, LATEST_TIERED, MAX_TIMESTAMP, Partition, Partitions, check_replica,
    empty_offset_result, failed_offset_result,
};
use crate::runtime::{Origin, Purgatory, Turn};
use crate::subsystems::logs::TieredLogs;

type Operations = [(PartitionPlace, TopicIdPartition, PartitionOperation)];

#[derive(Default)]
pub(super) struct Lookups {
    waiting: Purgatory<Waiting>,
    /// The unanswered lookups, and those of them that can continue.
    open: BTreeMap<(TopicIdPartition, WorkId), Lookup>,
    ready: BTreeSet<(TopicIdPartition, WorkId)>,
}

/// One shard's part of a request. It has each partition at most once.
struct Waiting {
    origin: Origin,
    open: BTreeSet<TopicIdPartition>,
    outcomes: Vec<(PartitionPlace, PartitionOutcome)>,
}

struct Lookup {
    place: PartitionPlace,
    wanted: OffsetLookup,
    search: Option<TimeSearch>,
}

impl Lookups {
    pub fn wake(&mut self, id: &TopicIdPartition) {
        let of_partition = self.open.range((*id, WorkId(0))..=(*id, WorkId(u64::MAX)));
        self.ready.extend(of_partition.map(|(key, _)| *key));
    }

    pub fn has_work(&self) -> bool {
        !self.ready.is_empty()
    }

    pub fn next_deadline(&self) -> Option<u64> {
        self.waiting.next_deadline()
    }
}

impl Remote {
    /// True if these operations are lookups of which one may need the object store.
    #[inline]
    pub fn needs_lookup(&self, partitions: &Partitions, operations: &Operations) -> bool {
        let is_remote = |(_, id, operation): &(_, TopicIdPartition, PartitionOperation)| {
            matches!(operation, PartitionOperation::ListOffset(wanted) if is_by_time(wanted))
                && partitions.get(id).is_some_and(|partition| partition.log.has_remote_records())
        };
        self.settings.is_some() && operations.iter().any(is_remote)
    }

    /// Starts the lookups. They run when the turn ends.
    pub fn begin_lookups(&mut self, turn: &mut Turn, origin: Origin, operations: &Operations) {
        let work = turn.new_work();
        let mut timeout_ms = self.settings().list_offsets_timeout_ms;
        let mut waiting = Waiting { origin, open: BTreeSet::new(), outcomes: Vec::new() };
        for (place, id, operation) in operations {
            let &PartitionOperation::ListOffset(wanted) = operation else { continue };
            if wanted.timeout_ms > 0 {
                timeout_ms = wanted.timeout_ms.into();
            }
            if waiting.open.insert(*id) {
                self.lookups.open.insert((*id, work), Lookup { place: *place, wanted, search: None });
                self.lookups.ready.insert((*id, work));
            } else {
                let refused = failed_offset_result(id.partition, ErrorCode::InvalidRequest);
                waiting.outcomes.push((*place, PartitionOutcome::ListOffset(refused)));
            }
        }
        self.lookups.waiting.insert(work, turn.after_ms(timeout_ms), waiting);
    }

    /// Continues the lookups that are ready. Returns the replies of the parts that are complete or have timed out.
    pub fn run_lookups(&mut self, turn: &Turn, logs: &mut TieredLogs) -> Vec<(Origin, PartReply)> {
        let ready = std::mem::take(&mut self.lookups.ready);
        let mut replies = Vec::new();
        for (id, work) in ready {
            let Some(mut lookup) = self.lookups.open.remove(&(id, work)) else { continue };
            let Some(answer) = self.continue_lookup(turn, logs, id, &mut lookup) else {
                self.lookups.open.insert((id, work), lookup);
                continue;
            };
            let Some(waiting) = self.lookups.waiting.get_mut(work) else { continue };
            waiting.open.remove(&id);
            waiting.outcomes.push((lookup.place, PartitionOutcome::ListOffset(answer)));
            if waiting.open.is_empty()
                && let Some(waiting) = self.lookups.waiting.take(work)
            {
                replies.push((waiting.origin, PartReply::Partitions(waiting.outcomes)));
            }
        }
        while let Some((work, mut waiting)) = self.lookups.waiting.take_expired(turn.now.monotonic_us) {
            for id in waiting.open {
                let Some(lookup) = self.lookups.open.remove(&(id, work)) else { continue };
                let answer = failed_offset_result(id.partition, ErrorCode::RequestTimedOut);
                waiting.outcomes.push((lookup.place, PartitionOutcome::ListOffset(answer)));
            }
            replies.push((waiting.origin, PartReply::Partitions(waiting.outcomes)));
        }
        replies
    }

    /// `None` while the lookup waits.
    fn continue_lookup(
        &mut self,
        turn: &Turn,
        logs: &mut TieredLogs,
        id: TopicIdPartition,
        lookup: &mut Lookup,
    ) -> Option<ListOffsetsPartitionResponse> {
        match self.search_remote(turn, logs, id, lookup) {
            Ok(remote) => Some(self.look_up_offset(logs, &id, &lookup.wanted, remote?)),
            Err(error) => Some(failed_offset_result(id.partition, error)),
        }
    }

    /// The remote record that answers the lookup, if there is one. `Ok(None)` while it waits.
    fn search_remote(
        &mut self,
        turn: &Turn,
        logs: &mut TieredLogs,
        id: TopicIdPartition,
        lookup: &mut Lookup,
    ) -> Result<Option<Found>, ErrorCode> {
        let partition = logs.get_mut(&id).filter(|partition| partition.log.has_remote_records());
        let Some(mut partition) = partition.filter(|_| is_by_time(&lookup.wanted)) else {
            return Ok(Some(None));
        };
        check_replica(&partition, &lookup.wanted)?;
        let mut remote = self.records(id, turn.now.monotonic_us);
        let mut timestamp = lookup.wanted.timestamp;
        if timestamp == MAX_TIMESTAMP && lookup.search.is_none() {
            let Some(largest) = remote.max_timestamp(&partition.log.stored)? else { return Ok(None) };
            let local = partition.offset_of_max_timestamp()?;
            if largest < local.map_or(0, |(timestamp, _, _)| timestamp) {
                return Ok(Some(None));
            }
            timestamp = largest;
        }
        let search = lookup.search.get_or_insert(TimeSearch { timestamp, from: Offset::ZERO });
        let found = remote.search(&partition.log.stored, search)?;
        Ok(found.map(|found| found.map(|found| (found.timestamp, found.offset, found.leader_epoch.0))))
    }

    /// Looks up an offset of a partition of this shard. `remote` is the record that a lookup by time has found in the
    /// object store.
    pub fn look_up_offset(
        &mut self,
        logs: &mut TieredLogs,
        id: &TopicIdPartition,
        wanted: &OffsetLookup,
        remote: Found,
    ) -> ListOffsetsPartitionResponse {
        let mut answer = empty_offset_result(id.partition);
        let missing = logs.cluster().missing_partition_error(id);
        let found = logs.get_mut(id).ok_or(missing).and_then(|mut partition| {
            check_replica(&partition, wanted)?;
            let remote = match wanted.timestamp {
                LATEST_TIERED | EARLIEST_PENDING_UPLOAD => find_tiered(self, &partition, wanted.timestamp),
                _ => remote,
            };
            partition.find_offset(wanted, remote)
        });
        match found {
            Err(error) => answer.error_code = error.code(),
            Ok(Some((timestamp, offset, leader_epoch))) => {
                answer.timestamp = timestamp;
                answer.offset = offset.0;
                answer.leader_epoch = leader_epoch;
            }
            Ok(None) => {}
        }
        answer
    }

    pub fn has_ready_lookups(&self) -> bool {
        self.lookups.has_work()
    }
}

fn is_by_time(wanted: &OffsetLookup) -> bool {
    wanted.timestamp >= 0 || wanted.timestamp == MAX_TIMESTAMP
}

/// The last uploaded offset, or the first one that is not uploaded.
fn find_tiered(remote: &mut Remote, partition: &Partition, timestamp: i64) -> Found {
    let log = &partition.log;
    let highest = remote.highest_offset(&partition.id, &log.stored)?;
    let offset = match timestamp {
        LATEST_TIERED => highest?,
        _ => highest.map_or(Offset::ZERO, |highest| highest.plus(1)).max(log.log_start_offset()),
    };
    Some((-1, offset, log.epoch_of(offset)))
}
