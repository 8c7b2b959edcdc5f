//! Schema validation: a topic may ask that its keys or values carry the id of a registered schema (decision 0017).
//!
//! The shard that owns the partition reads the ids of a batch (`ids`). If its `cache` confirms all of them and no batch
//! waits in the partition, the batch goes on with its request. Otherwise it leaves the other batches of the request,
//! which are appended at once, and waits in `queues` until `Event::SchemaChecked` decides. Validation comes before
//! `transactions::admission`, whose answers do not stay true while a batch waits.

mod cache;
mod candidate;
mod ids;
mod postponed;
mod queues;

use std::collections::{BTreeMap, VecDeque};

use actor::message::{PartReply, PartitionPlace, ProducePart, WorkId};
use protocol::messages::produce_response::PartitionProduceResponse;
use types::TopicIdPartition;

use crate::handlers::produce;
use crate::partition::Partition;
use crate::shard::{Origin, Shard, Turn};
use candidate::Candidate;
use queues::{Single, Verdict};

#[derive(Default)]
pub(crate) struct Validation {
    /// False until a topic of this shard validates schemas. A Produce request looks at nothing else until then.
    pub is_used: bool,
    cache: cache::Cache,
    postponed: postponed::Postponed,
    /// No queue is empty between two steps.
    queues: BTreeMap<TopicIdPartition, VecDeque<Single>>,
    waiting_bytes: usize,
    joins: BTreeMap<WorkId, Join>,
}

/// Collects the results of a part whose batches have gone separate ways.
struct Join {
    origin: Origin,
    results: Vec<(PartitionPlace, PartitionProduceResponse)>,
    missing: usize,
}

impl Validation {
    /// Whether a batch for this partition must go through `Shard::validate`. Batches may still wait in a partition whose
    /// validation is switched off.
    #[inline]
    pub fn applies_to(&self, partition: &Partition) -> bool {
        self.is_used && (partition.config.validates_schemas() || self.queues.contains_key(&partition.id))
    }

    /// When to call `advance_validation`, in monotonic microseconds.
    pub fn next_deadline(&self) -> Option<u64> {
        self.queues.values().filter_map(|queue| Some(queue.front()?.candidate.deadline_us)).min()
    }

    pub fn expire_producers(&mut self, now_us: u64) {
        self.postponed.expire(now_us);
    }
}

impl Shard {
    /// Validates the batches of a part whose topics ask for it, and writes all that need not wait.
    pub(crate) fn validate(&mut self, turn: &mut Turn, origin: Origin, mut part: ProducePart) {
        let (items, mut passed) = (std::mem::take(&mut part.items), Vec::new());
        let (join, shard) =
            (self.new_work(), if let Origin::There(shard, _) = origin { shard } else { self.id });
        let mut is_split = false;
        for item in items {
            let partition = self.partitions.get(&item.partition);
            let Some(partition) = partition.filter(|partition| self.validation.applies_to(partition)) else {
                passed.push(item);
                continue;
            };
            let mut candidate =
                Candidate::new(turn, item, part.api_version, partition, &mut self.validation.cache);
            let verdict = match self.validation.queues.contains_key(&candidate.item.partition) {
                true => Verdict::Wait,
                false => self.judge(turn, &mut candidate),
            };
            if matches!(verdict, Verdict::Append) {
                passed.push(candidate.item);
                continue;
            }
            // The batches that have passed count as one more result.
            let new = || Join { origin, results: Vec::new(), missing: 1 };
            self.validation.joins.entry(join).or_insert_with(new).missing += 1;
            is_split = true;
            let sender = (shard, part.connection);
            let part = ProducePart { producer: part.producer.clone(), items: Vec::new(), ..part };
            self.settle(turn, Single { candidate, part, join, sender, bytes: 0 }, verdict);
        }
        let origin = if is_split { Origin::Gather(join) } else { origin };
        match passed.is_empty() {
            true => self.reply_part(turn, origin, PartReply::Produce(Vec::new())),
            false => produce::write_part(self, turn, origin, ProducePart { items: passed, ..part }),
        }
    }

    /// Takes the reply if it belongs to a `Join`, and otherwise returns it.
    pub(crate) fn join_validated(
        &mut self,
        turn: &mut Turn,
        id: WorkId,
        reply: PartReply,
    ) -> Option<PartReply> {
        let Some(join) = self.validation.joins.get_mut(&id) else { return Some(reply) };
        if let PartReply::Produce(results) = reply {
            join.results.extend(results);
        }
        join.missing -= 1;
        if join.missing == 0
            && let Some(Join { origin, results, .. }) = self.validation.joins.remove(&id)
        {
            self.reply_part(turn, origin, PartReply::Produce(results));
        }
        None
    }
}
