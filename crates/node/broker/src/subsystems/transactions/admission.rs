//! Decides whether a transactional write may be appended. A transaction may only become open in a partition if the
//! coordinator has that partition registered, because otherwise no marker would ever end it. The transaction's first
//! batch in each partition therefore waits for the coordinator's confirmation. Later writes from the same producer are
//! queued behind that batch to preserve their order.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use actor::message::{NodeResource, TransactionalProducer};
use protocol::ErrorCode;
use storage::Marker;
use types::{LeaderEpoch, ProducerEpoch, ProducerId, TopicIdPartition};

use super::Transactions;
use super::verification::{Verdicts, Verification};
use super::write::TransactionalWrite;
use crate::cluster::Cluster;
use crate::partitions::{Partition, Partitions};
use crate::runtime::{LocalPart, Turn};

/// The maximum total size of the records on a node that are waiting for a coordinator. They count against the node's
/// request memory, which an unresponsive coordinator must not be able to exhaust. Batches over the limit are rejected,
/// and producers retry them.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// The queued writes of one producer. Only the write at the front of the queue is being verified with the coordinator.
#[derive(Default)]
struct Queue {
    /// Each write with the time of its arrival, in monotonic microseconds.
    writes: VecDeque<(u64, TransactionalWrite)>,
    /// The partitions in the outstanding verification request, each with its leader epoch when the request was sent. A
    /// partition is removed when a marker is appended to it, because the coordinator's answer may then refer to the
    /// transaction that has just ended.
    asked: BTreeMap<TopicIdPartition, LeaderEpoch>,
    asked_at_us: u64,
}

/// Remembers a producer's first batch for a partition until that batch has been appended. The log accepts any sequence
/// number from an unknown producer, so without this entry a later batch could be appended while the first is still
/// being retried.
struct FirstBatch {
    epoch: ProducerEpoch,
    sequence: i32,
    expires_us: u64,
}

/// The transactional writes of a shard that wait for their coordinators.
#[derive(Default)]
pub(crate) struct Admission {
    queues: BTreeMap<ProducerId, Queue>,
    waiting_bytes: usize,
    /// When to retry each verification that failed with CONCURRENT_TRANSACTIONS, in monotonic microseconds.
    retries: BTreeSet<(u64, ProducerId)>,
    first_batches: BTreeMap<(ProducerId, TopicIdPartition), FirstBatch>,
}

/// What the caller must do next for the writes of a producer.
#[must_use]
pub(crate) enum AdmissionStep {
    Wait,
    /// Send this question to a coordinator on this node.
    Ask(LocalPart),
    /// Run the write, except where a verdict is an error. Then call `on_written` for the next step.
    Write(TransactionalWrite, Decision),
}

pub(crate) struct Decision {
    pub verdicts: Verdicts,
    producer: ProducerId,
    /// False if the write was refused because too many bytes wait. It did not hold up its producer's queue then.
    was_queued: bool,
}

impl Admission {
    pub(super) fn next_retry_us(&self) -> Option<u64> {
        self.retries.first().map(|(at, _)| *at)
    }
}

fn knows_producer(partition: &Partition, id: ProducerId) -> bool {
    partition.log.stored.producers().get(id).is_some()
}

fn has_open_transaction(partition: &Partition, producer: &TransactionalProducer) -> bool {
    let entry = partition.log.stored.producers().get(producer.id);
    entry.is_some_and(|entry| {
        entry.epoch == producer.epoch && entry.current_transaction_first_offset.is_some()
    })
}

impl Transactions {
    /// Whether a batch may be appended without asking the coordinator: its transaction is already open in the
    /// partition, and no earlier write from this producer is waiting.
    pub fn continues_transaction(&self, producer: &TransactionalProducer, partition: &Partition) -> bool {
        has_open_transaction(partition, producer) && !self.admission.queues.contains_key(&producer.id)
    }

    pub fn on_marker_appended(&mut self, partition: &TopicIdPartition, marker: &Marker) {
        let Some(queue) = self.admission.queues.get_mut(&marker.producer_id) else { return };
        // With `raises_epoch`, a transaction's marker carries the producer epoch of the next transaction. A marker with
        // the same epoch as the waiting write therefore ends an earlier transaction, and does not invalidate the
        // verification.
        let epoch = queue.writes.front().map(|(_, write)| write.producer.epoch);
        let ends_earlier_transaction = marker.raises_epoch && epoch == Some(marker.producer_epoch);
        if !ends_earlier_transaction {
            queue.asked.remove(partition);
        }
    }

    pub fn waiting_bytes(&self) -> usize {
        self.admission.waiting_bytes
    }

    pub fn expire_first_batches(&mut self, now_us: u64) {
        self.admission.first_batches.retain(|_, batch| batch.expires_us > now_us);
    }

    /// Decides on the write, either immediately or after the transaction coordinator has responded.
    pub fn admit(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        write: TransactionalWrite,
    ) -> AdmissionStep {
        if self.waiting_bytes() + cluster.other_shards.usage(NodeResource::TransactionBytes)
            > WAITING_BYTES_MAX
        {
            let verdicts =
                write.batches().into_iter().map(|(id, _)| (id, ErrorCode::CoordinatorNotAvailable)).collect();
            return self.decide(turn, cluster, partitions, write, verdicts, false);
        }
        self.admission.waiting_bytes += write.size();
        let id = write.producer.id;
        let queue = self.admission.queues.entry(id).or_default();
        queue.writes.push_back((turn.now.monotonic_us, write));
        if queue.writes.len() > 1 {
            return AdmissionStep::Wait;
        }
        self.advance_queue(turn, cluster, partitions, id, Verdicts::new())
    }

    /// Handles the coordinator's verification result for the write at the front of the producer's queue.
    pub fn on_verdicts(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        id: ProducerId,
        mut verdicts: Verdicts,
    ) -> AdmissionStep {
        let (settings, admission) = (&cluster.node.settings, &mut self.admission);
        let queue = admission.queues.get(&id).expect("a queue waits for its answer");
        let (arrived_us, write) = queue.writes.front().expect("a queue has a write");
        let waited_us = turn.now.monotonic_us.saturating_sub(queue.asked_at_us);
        let counts = &mut turn.metrics.transactions;
        counts.verifications += 1;
        counts.verification_us += waited_us;
        counts.verification_failures += verdicts.values().filter(|error| error.is_error()).count() as u64;
        // CONCURRENT_TRANSACTIONS means that the markers of the producer's previous transaction are still being
        // written.
        let is_busy = verdicts.values().any(|error| *error == ErrorCode::ConcurrentTransactions);
        let may_retry = !has_waited(turn, *arrived_us, settings.add_partitions_to_txn_retry_backoff_max_ms);
        if is_busy && may_retry && write.adds_partitions() {
            let backoff_ms = settings.add_partitions_to_txn_retry_backoff_ms;
            admission.retries.insert((turn.after_ms(backoff_ms.into()), id));
            return AdmissionStep::Wait;
        }
        // Discard a successful verification if the leader epoch has changed since it was requested, because another
        // leader may have appended a marker in the meantime.
        let is_current = |id: &TopicIdPartition| {
            partitions.get(id).is_some_and(|at| queue.asked.get(id) == Some(&at.replica.leader_epoch))
        };
        verdicts.retain(|id, verdict| verdict.is_error() || is_current(id));
        self.advance_queue(turn, cluster, partitions, id, verdicts)
    }

    /// Asks again for the next producer whose backoff has ended.
    pub fn retry_admission(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
    ) -> Option<AdmissionStep> {
        if self.admission.next_retry_us()? > turn.now.monotonic_us {
            return None;
        }
        let (_, id) = self.admission.retries.pop_first()?;
        Some(self.advance_queue(turn, cluster, partitions, id, Verdicts::new()))
    }

    /// Decides on the producer's first queued write, or has it verified. `verdicts` is
    /// the coordinator's result for the write at the front of the queue.
    fn advance_queue(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        id: ProducerId,
        mut verdicts: Verdicts,
    ) -> AdmissionStep {
        let mut queue = self.admission.queues.remove(&id).expect("the producer has a queue");
        let Some((arrived_us, write)) = queue.writes.pop_front() else {
            debug_assert!(
                !self.admission.queues.is_empty() || self.admission.waiting_bytes == 0,
                "only queued writes count as waiting"
            );
            return AdmissionStep::Wait;
        };
        let unconfirmed = check_batches(cluster, partitions, &write, &mut verdicts);
        if unconfirmed.keys().any(|id| !verdicts.contains_key(id)) {
            if !has_waited(turn, arrived_us, cluster.node.settings.request_timeout_ms) {
                let local = self.verify(turn, cluster, question(partitions, &write, unconfirmed.keys()));
                queue.writes.push_front((arrived_us, write));
                (queue.asked, queue.asked_at_us) = (unconfirmed, turn.now.monotonic_us);
                self.admission.queues.insert(id, queue);
                return local.map_or(AdmissionStep::Wait, AdmissionStep::Ask);
            }
            verdicts.extend(unconfirmed.into_keys().map(|id| (id, ErrorCode::CoordinatorNotAvailable)));
        }
        self.admission.waiting_bytes -= write.size();
        self.admission.queues.insert(id, queue);
        self.decide(turn, cluster, partitions, write, verdicts, true)
    }

    fn decide(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        write: TransactionalWrite,
        mut verdicts: Verdicts,
        was_queued: bool,
    ) -> AdmissionStep {
        let producer = write.producer.id;
        self.check_first_sequences(turn, cluster, partitions, &write, &mut verdicts);
        AdmissionStep::Write(write, Decision { verdicts, producer, was_queued })
    }

    pub fn on_written(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        decision: Decision,
    ) -> AdmissionStep {
        let Decision { verdicts, producer, was_queued } = decision;
        for id in verdicts.into_keys() {
            if partitions.get(&id).is_some_and(|partition| knows_producer(partition, producer)) {
                self.admission.first_batches.remove(&(producer, id));
            }
        }
        if was_queued {
            self.advance_queue(turn, cluster, partitions, producer, Verdicts::new())
        } else {
            AdmissionStep::Wait
        }
    }

    /// Rejects batches that would be appended ahead of their producer's first batch for a partition. The log cannot
    /// catch this, because it only checks sequence numbers from a producer's second batch on.
    fn check_first_sequences(
        &mut self,
        turn: &Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        write: &TransactionalWrite,
        verdicts: &mut Verdicts,
    ) {
        let TransactionalProducer { id: producer_id, epoch, .. } = write.producer;
        let first_batches = &mut self.admission.first_batches;
        for (id, sequence) in write.batches() {
            let Some(verdict) = verdicts.get_mut(&id) else { continue };
            if partitions.get(&id).is_none_or(|at| knows_producer(at, producer_id)) {
                continue;
            }
            let earlier = first_batches.get(&(producer_id, id)).filter(|batch| batch.epoch == epoch);
            let lowest = earlier.map_or(sequence, |batch| batch.sequence.min(sequence));
            // With `transaction.version` 2 each transaction has a new epoch, which begins with sequence 0.
            let expected = if write.adds_partitions() { 0 } else { lowest };
            if !verdict.is_error() && sequence != expected {
                *verdict = ErrorCode::OutOfOrderSequenceNumber;
            }
            let expires_us = turn.after_ms(cluster.node.settings.transaction_max_timeout_ms.into());
            first_batches.insert((producer_id, id), FirstBatch { epoch, sequence: lowest, expires_us });
        }
    }
}

/// Rejects batches with a stale producer epoch. Returns the partitions that the coordinator must confirm as part of
/// the transaction.
fn check_batches(
    cluster: &Cluster,
    partitions: &Partitions,
    write: &TransactionalWrite,
    verdicts: &mut Verdicts,
) -> BTreeMap<TopicIdPartition, LeaderEpoch> {
    let verifies = cluster.verifies_transactions();
    let mut unconfirmed = BTreeMap::new();
    for (id, _) in write.batches() {
        // Skip partitions that this node does not lead. The append itself will fail with the appropriate error.
        let Some(partition) = partitions.get(&id).filter(|at| at.check_leader(-1).is_ok()) else {
            continue;
        };
        let known = partition.log.stored.producers().get(write.producer.id);
        if known.is_some_and(|entry| entry.epoch > write.producer.epoch) {
            verdicts.insert(id, ErrorCode::InvalidProducerEpoch);
        } else if (verifies || write.adds_partitions()) && !has_open_transaction(partition, &write.producer) {
            unconfirmed.insert(id, partition.replica.leader_epoch);
        }
    }
    unconfirmed
}

fn question<'a>(
    partitions: &Partitions,
    write: &TransactionalWrite,
    ids: impl Iterator<Item = &'a TopicIdPartition>,
) -> Verification {
    let named = ids.filter_map(|id| Some((partitions.get(id)?.topic.clone(), *id))).collect();
    Verification {
        producer: write.producer.clone(),
        adds_partitions: write.adds_partitions(),
        partitions: named,
    }
}

fn has_waited(turn: &Turn, since_us: u64, ms: i32) -> bool {
    turn.now.monotonic_us.saturating_sub(since_us) / 1000 >= u64::try_from(ms).unwrap_or(0)
}
