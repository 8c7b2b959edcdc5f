//! ListOffsets by time for partitions with remote records. Such a lookup waits for downloads, and so does the rest of
//! its request.

use std::collections::{BTreeMap, BTreeSet};

use actor::message::{OffsetLookup, PartReply, PartitionOperation, PartitionOutcome, PartitionPlace, WorkId};
use protocol::ErrorCode;
use protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use tiering::read::TimeSearch;
use types::{Offset, TopicIdPartition};

use crate::handlers::list_offsets::{self, MAX_TIMESTAMP};
use crate::log::Found;
use crate::purgatory::Purgatory;
use crate::shard::{Origin, Shard, Turn};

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

impl Shard {
    /// True if these operations are lookups of which one may need the object store.
    #[inline]
    pub(crate) fn needs_remote_lookup(&self, operations: &Operations) -> bool {
        let is_remote = |(_, id, operation): &(_, TopicIdPartition, PartitionOperation)| {
            matches!(operation, PartitionOperation::ListOffset(wanted) if is_by_time(wanted))
                && self.partitions.get(id).is_some_and(|partition| partition.log.has_remote_records())
        };
        self.remote.settings.is_some() && operations.iter().any(is_remote)
    }

    /// Starts the lookups. They run when the turn ends.
    pub(crate) fn begin_remote_lookups(&mut self, turn: &Turn, origin: Origin, operations: &Operations) {
        let work = self.new_work();
        let mut timeout_ms = self.remote.settings().list_offsets_timeout_ms;
        let mut waiting = Waiting { origin, open: BTreeSet::new(), outcomes: Vec::new() };
        for (place, id, operation) in operations {
            let &PartitionOperation::ListOffset(wanted) = operation else { continue };
            if wanted.timeout_ms > 0 {
                timeout_ms = wanted.timeout_ms.into();
            }
            if waiting.open.insert(*id) {
                self.remote.lookups.open.insert((*id, work), Lookup { place: *place, wanted, search: None });
                self.remote.lookups.ready.insert((*id, work));
            } else {
                let refused = list_offsets::failed(id.partition, ErrorCode::InvalidRequest);
                waiting.outcomes.push((*place, PartitionOutcome::ListOffset(refused)));
            }
        }
        self.remote.lookups.waiting.insert(work, turn.after_ms(timeout_ms), waiting);
    }

    /// Returns true if a lookup has continued or ended.
    pub(super) fn run_lookups(&mut self, turn: &mut Turn) -> bool {
        let ready = std::mem::take(&mut self.remote.lookups.ready);
        let mut has_progress = !ready.is_empty();
        for (id, work) in ready {
            let Some(mut lookup) = self.remote.lookups.open.remove(&(id, work)) else { continue };
            let Some(answer) = self.continue_lookup(turn, id, &mut lookup) else {
                self.remote.lookups.open.insert((id, work), lookup);
                continue;
            };
            let Some(waiting) = self.remote.lookups.waiting.get_mut(work) else { continue };
            waiting.open.remove(&id);
            waiting.outcomes.push((lookup.place, PartitionOutcome::ListOffset(answer)));
            if waiting.open.is_empty()
                && let Some(waiting) = self.remote.lookups.waiting.take(work)
            {
                self.reply_part(turn, waiting.origin, PartReply::Partitions(waiting.outcomes));
            }
        }
        while let Some((work, mut waiting)) = self.remote.lookups.waiting.take_expired(turn.now.monotonic_us)
        {
            for id in waiting.open {
                let Some(lookup) = self.remote.lookups.open.remove(&(id, work)) else { continue };
                let answer = list_offsets::failed(id.partition, ErrorCode::RequestTimedOut);
                waiting.outcomes.push((lookup.place, PartitionOutcome::ListOffset(answer)));
            }
            self.reply_part(turn, waiting.origin, PartReply::Partitions(waiting.outcomes));
            has_progress = true;
        }
        has_progress
    }

    /// `None` while the lookup waits.
    fn continue_lookup(
        &mut self,
        turn: &Turn,
        id: TopicIdPartition,
        lookup: &mut Lookup,
    ) -> Option<ListOffsetsPartitionResponse> {
        match self.search_remote(turn, id, lookup) {
            Ok(remote) => Some(list_offsets::look_up(self, &id, &lookup.wanted, remote?)),
            Err(error) => Some(list_offsets::failed(id.partition, error)),
        }
    }

    /// The remote record that answers the lookup, if there is one. `Ok(None)` while it waits.
    fn search_remote(
        &mut self,
        turn: &Turn,
        id: TopicIdPartition,
        lookup: &mut Lookup,
    ) -> Result<Option<Found>, ErrorCode> {
        let partition = self.partitions.get_mut(&id).filter(|partition| partition.log.has_remote_records());
        let Some(partition) = partition.filter(|_| is_by_time(&lookup.wanted)) else { return Ok(Some(None)) };
        list_offsets::check_replica(partition, &lookup.wanted)?;
        let mut remote = self.remote.records(id, turn.now.monotonic_us);
        let mut timestamp = lookup.wanted.timestamp;
        if timestamp == MAX_TIMESTAMP && lookup.search.is_none() {
            let Some(largest) = remote.max_timestamp(&partition.log.stored)? else { return Ok(None) };
            let local = partition.log.offset_of_max_timestamp()?;
            if largest < local.map_or(0, |(timestamp, _, _)| timestamp) {
                return Ok(Some(None));
            }
            timestamp = largest;
        }
        let search = lookup.search.get_or_insert(TimeSearch { timestamp, from: Offset::ZERO });
        let found = remote.search(&partition.log.stored, search)?;
        Ok(found.map(|found| found.map(|found| (found.timestamp, found.offset, found.leader_epoch.0))))
    }
}

fn is_by_time(wanted: &OffsetLookup) -> bool {
    wanted.timestamp >= 0 || wanted.timestamp == MAX_TIMESTAMP
}
