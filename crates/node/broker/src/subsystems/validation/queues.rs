//! The batches that wait for the registry. Each partition has one queue, and only its first batch may leave, so no
//! batch overtakes another.

use actor::event::{ConnectionId, Level, ShardId};
use actor::message::{NodeResource, PartReply, ProducePart, WorkId};
use actor::schemas::{SchemaAnswer, SchemaQuestion};
use bytes::Bytes;
use protocol::ErrorCode;
use types::TopicIdPartition;

use super::candidate::{Candidate, Objection};
use super::{Validated, Validation};
use crate::cluster::Cluster;
use crate::partitions::{AppendRefused, Partitions, refuse_batch};
use crate::runtime::{Origin, Turn};

/// The memory for the waiting batches of a node. Further batches get a retriable error.
const WAITING_BYTES_MAX: usize = 64 << 20;
/// About the memory of a waiting batch without its records, and that of each of its questions.
const BATCH_BYTES: usize = 4096;
const QUESTION_BYTES: usize = 128;
/// The number of questions that one batch has at the registry at a time.
const QUESTIONS_OF_BATCH: usize = 4;
const BEHIND: &str = "an earlier batch of this producer has to be sent again first";

/// What happens to a batch that is the first in its partition.
pub(super) enum Verdict {
    Wait,
    Append,
    /// The log answers and writes nothing, because the batch is a duplicate.
    LeaveToLog,
    Refuse(AppendRefused),
    /// A retriable error, for this reason.
    Postpone(String),
}

/// A batch that has left the other batches of its request.
pub(super) struct Single {
    pub candidate: Candidate,
    /// The request's fields, without batches.
    pub part: ProducePart,
    /// The `Join` that gets the result.
    pub join: WorkId,
    pub sender: (ShardId, ConnectionId),
    /// What the batch counts in `Validation::waiting_bytes`.
    pub bytes: usize,
}

impl Validation {
    pub(super) fn judge(
        &mut self,
        turn: &Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        candidate: &mut Candidate,
    ) -> Verdict {
        let (id, now_us) = (candidate.item.partition, turn.now.monotonic_us);
        let Some(partition) = partitions.get(&id) else {
            return Verdict::Refuse(cluster.missing_partition_error(&id).into());
        };
        if let Err(error) = partition.check_leader(-1) {
            return Verdict::Refuse(error.into());
        }
        let postponed = &mut self.postponed;
        let verdict = match candidate.objection.take() {
            _ if candidate.is_duplicate(partition) => Verdict::LeaveToLog,
            // Another leader may have appended the postponed batch since.
            _ if candidate.batch().is_some_and(|batch| postponed.precedes(id, &batch, now_us))
                && !candidate.continues_log(partition) =>
            {
                return Verdict::Postpone(BEHIND.to_owned());
            }
            Some(Objection::Undecided(reason)) => return Verdict::Postpone(reason),
            Some(Objection::Invalid(refusal)) => Verdict::Refuse(refusal),
            None if candidate.open.is_empty() => Verdict::Append,
            None if now_us < candidate.deadline_us => return Verdict::Wait,
            None => return Verdict::Postpone("the schema registry has not responded in time".to_owned()),
        };
        candidate.batch().inspect(|batch| postponed.remove(id, batch));
        verdict
    }

    /// Returns what the verdict asks for, or queues the batch.
    pub(super) fn settle(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &mut Partitions,
        single: Single,
        verdict: Verdict,
    ) -> Option<Validated> {
        let refusal = match verdict {
            Verdict::Wait => return self.enqueue(turn, cluster, partitions, single),
            Verdict::Append | Verdict::LeaveToLog => {
                let origin = Origin::Gather(single.join);
                let part = ProducePart { items: vec![single.candidate.item], ..single.part };
                return match verdict {
                    Verdict::Append => Some(Validated::Write(origin, part)),
                    _ => Some(Validated::Duplicate(origin, part)),
                };
            }
            Verdict::Refuse(refusal) => refusal,
            Verdict::Postpone(reason) => self.postpone(turn, &single, &reason),
        };
        let item = single.candidate.item;
        if let Some(partition) = partitions.get_mut(&item.partition) {
            partition.counts.produce_requests += 1;
            partition.counts.failed_produce_requests += 1;
            // Some clients do not show the reason, so the log has it too.
            if let Some(reason) = refusal.message.as_ref().filter(|reason| !reason.ends_with(BEHIND)) {
                turn.log(Level::Warning, format!("a batch for {} is refused: {reason}", partition.topic));
            }
        }
        let result = refuse_batch(turn, item.partition.partition, refusal);
        Some(Validated::Reply(Origin::Gather(single.join), PartReply::Produce(vec![(item.place, result)])))
    }

    fn enqueue(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &mut Partitions,
        mut single: Single,
    ) -> Option<Validated> {
        if self.waiting_bytes + cluster.other_shards.usage(NodeResource::ValidationBytes) > WAITING_BYTES_MAX
        {
            let reason = "too many batches wait for the schema registry".to_owned();
            return self.settle(turn, cluster, partitions, single, Verdict::Postpone(reason));
        }
        let Candidate { item, open, .. } = &mut single.candidate;
        // The copy frees the request. Its memory is shared with the producers of other topics, and with the registry.
        item.records = Bytes::copy_from_slice(&item.records);
        single.bytes = BATCH_BYTES + item.records.len() + open.len() * QUESTION_BYTES;
        self.waiting_bytes += single.bytes;
        open.iter().take(QUESTIONS_OF_BATCH).for_each(|question| self.cache.ask(turn, question));
        self.queues.entry(item.partition).or_default().push_back(single);
        None
    }

    /// Makes the batches behind this one fail too, so that the producer repeats them in their order.
    fn postpone(&mut self, turn: &Turn, single: &Single, reason: &str) -> AppendRefused {
        let id = single.candidate.item.partition;
        if let Some(batch) = single.candidate.batch() {
            self.postponed.insert(id, &batch, turn.now.monotonic_us);
        }
        // A batch that was never in the queue has none behind it.
        let queue = self.queues.get_mut(&id).filter(|_| single.bytes > 0 && reason != BEHIND);
        for later in queue.into_iter().flatten().filter(|later| later.sender == single.sender) {
            later.candidate.object(Objection::Undecided(BEHIND.to_owned()));
        }
        // Every producer retries this error, and knows from it that the batch is not in the log.
        let message = Some(format!("The schemas cannot be validated now: {reason}"));
        AppendRefused { message, ..ErrorCode::NotEnoughReplicas.into() }
    }

    /// Returns whether the question was open, so that the queues may advance.
    pub fn on_schema_answer(&mut self, question: &SchemaQuestion, answer: &SchemaAnswer) -> bool {
        let Some(number) = self.cache.on_answer(question, answer) else { return false };
        for single in self.queues.values_mut().flatten() {
            single.candidate.on_answer(question, number, answer);
        }
        true
    }

    /// Asks the registry what the waiting batches still need to know.
    pub fn ask_open_questions(&mut self, turn: &mut Turn) {
        for single in self.queues.values().flatten() {
            let questions = single.candidate.open.iter().take(QUESTIONS_OF_BATCH);
            questions.for_each(|question| self.cache.ask(turn, question));
        }
    }

    /// Takes the first batch of the partition's queue, unless it must wait. Carry it out before the next call, because the
    /// verdict on a batch depends on the log.
    pub fn next_validated(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &mut Partitions,
        id: TopicIdPartition,
    ) -> Option<Validated> {
        if let Some(mut first) = self.queues.get_mut(&id).and_then(|queue| queue.pop_front()) {
            return match self.judge(turn, cluster, partitions, &mut first.candidate) {
                Verdict::Wait => {
                    self.queues.entry(id).or_default().push_front(first);
                    None
                }
                verdict => {
                    self.waiting_bytes -= first.bytes;
                    self.settle(turn, cluster, partitions, first, verdict)
                }
            };
        }
        self.queues.remove(&id);
        debug_assert!(
            !self.queues.is_empty() || self.waiting_bytes == 0,
            "only queued batches count as waiting"
        );
        None
    }

    pub fn waiting_bytes(&self) -> usize {
        self.waiting_bytes
    }

    pub fn waiting_partitions(&self) -> Vec<TopicIdPartition> {
        self.queues.keys().copied().collect()
    }
}
