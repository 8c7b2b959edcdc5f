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
use metadata::configs::TopicConfig;
use protocol::messages::produce_response::PartitionProduceResponse;
use types::TopicIdPartition;

use self::candidate::Candidate;
use self::queues::{Single, Verdict};
use crate::cluster::Cluster;
use crate::partitions::{Partition, Partitions};
use crate::runtime::{Origin, Turn};

#[derive(Default)]
pub(crate) struct Validation {
    /// False until a topic of this shard validates schemas. A Produce request looks at nothing else until then.
    is_used: bool,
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

/// What the caller must do with batches that have left validation.
#[must_use]
pub(crate) enum Validated {
    /// Write them like any others.
    Write(Origin, ProducePart),
    /// The batch is a duplicate. Give it straight to the log, which responds as it did the first time.
    Duplicate(Origin, ProducePart),
    Reply(Origin, PartReply),
}

impl Validation {
    #[inline]
    pub fn is_used(&self) -> bool {
        self.is_used
    }

    pub fn on_configured(&mut self, config: &TopicConfig) {
        self.is_used |= config.validates_schemas();
    }

    /// Whether a batch for this partition must go through `validate`. Batches may still wait in a partition whose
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

    /// Validates the batches of a part whose topics ask for it, and returns all that need not wait.
    pub fn validate(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &mut Partitions,
        origin: Origin,
        mut part: ProducePart,
    ) -> Vec<Validated> {
        let (items, mut passed) = (std::mem::take(&mut part.items), Vec::new());
        let (join, shard) =
            (turn.new_work(), if let Origin::There(shard, _) = origin { shard } else { cluster.shard });
        let mut is_split = false;
        let mut outcomes = Vec::new();
        for item in items {
            let partition = partitions.get(&item.partition);
            let Some(partition) = partition.filter(|partition| self.applies_to(partition)) else {
                passed.push(item);
                continue;
            };
            let mut candidate = Candidate::new(turn, item, part.api_version, partition, &mut self.cache);
            let verdict = match self.queues.contains_key(&candidate.item.partition) {
                true => Verdict::Wait,
                false => self.judge(turn, cluster, partitions, &mut candidate),
            };
            if matches!(verdict, Verdict::Append) {
                passed.push(candidate.item);
                continue;
            }
            // The batches that have passed count as one more result.
            let new = || Join { origin, results: Vec::new(), missing: 1 };
            self.joins.entry(join).or_insert_with(new).missing += 1;
            is_split = true;
            let sender = (shard, part.connection);
            let part = ProducePart { producer: part.producer.clone(), items: Vec::new(), ..part };
            outcomes.extend(self.settle(
                turn,
                cluster,
                partitions,
                Single { candidate, part, join, sender, bytes: 0 },
                verdict,
            ));
        }
        let origin = if is_split { Origin::Gather(join) } else { origin };
        outcomes.push(match passed.is_empty() {
            true => Validated::Reply(origin, PartReply::Produce(Vec::new())),
            false => Validated::Write(origin, ProducePart { items: passed, ..part }),
        });
        outcomes
    }

    /// Whether `id` collects the results of a part that validation has split.
    pub fn is_join(&self, id: WorkId) -> bool {
        self.joins.contains_key(&id)
    }

    /// Adds a reply to its join. After the last one, it returns the reply to the whole part.
    pub fn join_validated(&mut self, id: WorkId, reply: PartReply) -> Option<(Origin, PartReply)> {
        let join = self.joins.get_mut(&id)?;
        debug_assert!(matches!(reply, PartReply::Produce(_)), "a reply has the kind of its request");
        if let PartReply::Produce(results) = reply {
            join.results.extend(results);
        }
        join.missing -= 1;
        if join.missing > 0 {
            return None;
        }
        let Join { origin, results, .. } = self.joins.remove(&id)?;
        Some((origin, PartReply::Produce(results)))
    }
}
