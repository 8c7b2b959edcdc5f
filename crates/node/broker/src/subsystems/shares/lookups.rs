//! Asks the leaders of partitions where their logs start and end, for a group coordinator.

use std::collections::BTreeMap;
use std::ops::Range;

use actor::message::WorkId;
use coordinator::group::BoundsLookup;
use protocol::Str;
use types::{LeaderEpoch, TopicIdPartition};

use super::rpcs::{Ask, Purpose, Rpc};
use super::{Completed, Shares};
use crate::runtime::Turn;

pub(super) type Lookups = BTreeMap<WorkId, RunningLookup>;

pub(crate) struct RunningLookup {
    /// The partition of `__consumer_offsets` whose coordinator waits, with the epoch of that coordinator.
    pub coordinator: (TopicIdPartition, LeaderEpoch),
    pub group: Option<Str>,
    missing: usize,
    /// Without the partitions whose leaders have not answered.
    pub bounds: Vec<(TopicIdPartition, Range<i64>)>,
}

impl Shares {
    pub fn start_lookup(
        &mut self,
        turn: &mut Turn,
        coordinator: (TopicIdPartition, LeaderEpoch),
        lookup: BoundsLookup,
    ) {
        let id = turn.new_work();
        let BoundsLookup { group, partitions } = lookup;
        self.lookups
            .insert(id, RunningLookup { coordinator, group, missing: partitions.len(), bounds: Vec::new() });
        for (topic, partition) in partitions {
            self.rpcs.push(Rpc::new(
                turn,
                Str::default(),
                partition,
                Ask::StartOffset(topic),
                Purpose::Lookup(id, -1),
            ));
        }
    }

    pub(super) fn on_lookup_rpc_done(&mut self, turn: &Turn, id: WorkId, start: i64, rpc: Rpc) {
        let has_offset = !rpc.outcome.error.is_error() && rpc.offset >= 0;
        // The end comes second, so a log that ends at its start was empty then.
        if has_offset && let Ask::StartOffset(topic) = rpc.ask {
            let purpose = Purpose::Lookup(id, rpc.offset);
            return self.rpcs.push(Rpc::new(turn, rpc.group, rpc.partition, Ask::EndOffset(topic), purpose));
        }
        let Some(lookup) = self.lookups.get_mut(&id) else {
            debug_assert!(false, "a lookup waits for all its RPCs");
            return;
        };
        if has_offset && start <= rpc.offset {
            lookup.bounds.push((rpc.partition, start..rpc.offset));
        }
        lookup.missing -= 1;
        if lookup.missing == 0
            && let Some(lookup) = self.lookups.remove(&id)
        {
            self.completed.push_back(Completed::Lookup(lookup));
        }
    }
}
