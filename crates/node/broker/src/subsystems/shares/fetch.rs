//! The part of a ShareFetch on the shard of its partitions. It acquires records, or waits in their queues. A queue
//! serves its waiting fetches in order and stops when it has no more records, so one record wakes one consumer.

use std::collections::BTreeMap;
use std::ops::Bound;

use actor::event::{ConnectionId, ShardId};
use actor::message::{Message, PartReply, WorkId};
use actor::metrics::TopicCounts;
use actor::share_part::{Acquired, ShareFetchPart, ShareFetchReply};
use protocol::ErrorCode;
use types::{Offset, TopicIdPartition};

use super::Shares;
use super::queues::QueueId;
use super::reader::Reader;
use crate::partitions::Partitions;
use crate::runtime::{Origin, Purgatory, Turn};
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::Remote;

/// The time after which a queue wakes the next probe, if its records are still available.
const PROBE_INTERVAL_MS: i64 = 2;

type Results = Vec<(TopicIdPartition, Result<Acquired, ErrorCode>)>;

/// The parts that wait. A connection has at most one on each shard.
#[derive(Default)]
pub(super) struct WaitingParts {
    parts: Purgatory<WaitingPart>,
    by_connection: BTreeMap<(ShardId, ConnectionId), WorkId>,
}

struct WaitingPart {
    origin: Origin,
    /// The shard of the connection.
    from: ShardId,
    part: Box<ShareFetchPart>,
    queues: Vec<QueueId>,
}

impl WaitingParts {
    pub fn next_deadline(&self) -> Option<u64> {
        self.parts.next_deadline()
    }

    pub fn len(&self) -> usize {
        self.parts.len()
    }
}

impl Shares {
    pub fn run_fetch_part(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        origin: Origin,
        part: Box<ShareFetchPart>,
    ) {
        let from = if let Origin::There(shard, _) = origin { shard } else { logs.cluster.shard };
        self.cancel_fetch(from, part.session.connection);
        let (mut queues, mut results) = (Vec::with_capacity(part.partitions.len()), Results::new());
        for partition in &part.partitions {
            match self.join_queue(turn, logs.cluster, logs.partitions, from, &part.session, partition) {
                Ok(queue) => queues.push(queue),
                Err(error) => results.push((*partition, Err(error))),
            }
        }
        let mut waiting = WaitingPart { origin, from, part, queues };
        // A probe never replies at once, even with an error. Its sender may still be sending the other probes.
        if waiting.part.is_probe {
            let deadline_us = if results.is_empty() { waiting.part.deadline_us } else { 0 };
            return self.wait_in_queues(turn, waiting, deadline_us);
        }
        if self.has_enough_bytes(logs.partitions, &waiting) {
            results.extend(self.acquire_records(turn, logs, remote, &mut waiting));
        }
        match waiting.part.deadline_us {
            deadline_us if results.is_empty() && deadline_us > turn.now.monotonic_us => {
                self.wait_in_queues(turn, waiting, deadline_us)
            }
            _ => self.reply_to_fetch(turn, logs, remote, &waiting, results),
        }
    }

    fn wait_in_queues(&mut self, turn: &mut Turn, waiting: WaitingPart, deadline_us: u64) {
        let id = turn.new_work();
        for queue in &waiting.queues {
            self.queues.change(*queue).map(|queue| queue.fetches.insert(id));
        }
        let replaced = self.fetches.by_connection.insert((waiting.from, waiting.part.session.connection), id);
        debug_assert!(replaced.is_none(), "a connection has one waiting part on a shard");
        self.fetches.parts.insert(id, deadline_us, waiting);
    }

    fn leave_queues(&mut self, id: WorkId, waiting: &WaitingPart) {
        for queue in &waiting.queues {
            self.queues.get(*queue).map(|queue| queue.fetches.remove(&id));
        }
        self.fetches.by_connection.remove(&(waiting.from, waiting.part.session.connection));
    }

    fn reply_to_fetch(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        waiting: &WaitingPart,
        results: Results,
    ) {
        let reply = ShareFetchReply { step: waiting.part.step, demand: waiting.part.demand, results };
        match waiting.origin {
            Origin::Gather(id) => self.on_fetch_reply(turn, logs, remote, id, reply),
            Origin::There(to, id) => {
                turn.send(to, Message::PartReply { id, reply: PartReply::ShareFetch(Box::new(reply)) })
            }
        }
    }

    /// Drops the waiting part of a connection without a reply.
    pub(super) fn cancel_fetch(&mut self, from: ShardId, connection: ConnectionId) {
        if let Some(&id) = self.fetches.by_connection.get(&(from, connection))
            && let Some(waiting) = self.fetches.parts.take(id)
        {
            self.leave_queues(id, &waiting);
        }
    }

    pub(super) fn fail_fetch(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        id: WorkId,
        partition: TopicIdPartition,
        error: ErrorCode,
    ) {
        if let Some(waiting) = self.fetches.parts.take(id) {
            self.leave_queues(id, &waiting);
            self.reply_to_fetch(turn, logs, remote, &waiting, vec![(partition, Err(error))]);
        }
    }

    /// Ends the parts whose time is over. They get what there is, even if it is less than `min_bytes`.
    pub(super) fn expire_fetches(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &mut Remote) {
        while let Some((id, mut waiting)) = self.fetches.parts.take_expired(turn.now.monotonic_us) {
            self.leave_queues(id, &waiting);
            let results = if waiting.part.is_probe {
                Vec::new()
            } else {
                self.acquire_records(turn, logs, remote, &mut waiting)
            };
            self.reply_to_fetch(turn, logs, remote, &waiting, results);
        }
    }

    /// Gives the records of a queue to its waiting fetches. Returns when to continue although nothing has changed:
    /// at once if an acquisition has only skipped records, and soon if a probe's consumer may take other records.
    pub(super) fn serve_fetches(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        queue_id: QueueId,
    ) -> Option<u64> {
        // A reply can bring a new part at once, which must wait for the next turn.
        let (mut after, newest) = (Bound::Unbounded, turn.last_work());
        while let Some(offset) = self.next_shared_offset(logs.partitions, queue_id)
            && let Some(queue) = self.queues.get(queue_id)
            && let Some(&id) =
                queue.fetches.range((after, Bound::Unbounded)).next().filter(|id| **id <= newest)
            && let Some((deadline_us, mut waiting)) = self.fetches.parts.take_with_deadline(id)
        {
            after = Bound::Excluded(id);
            let (is_ready, is_probe) =
                (self.has_enough_bytes(logs.partitions, &waiting), waiting.part.is_probe);
            let results = if is_ready && !is_probe {
                self.acquire_records(turn, logs, remote, &mut waiting)
            } else {
                Vec::new()
            };
            if (is_ready && is_probe) || !results.is_empty() {
                self.leave_queues(id, &waiting);
                self.reply_to_fetch(turn, logs, remote, &waiting, results);
                // A probe leaves the records available. The acquisition that follows it serves the queue again.
                if is_probe {
                    return Some(turn.after_ms(PROBE_INTERVAL_MS));
                }
                continue;
            }
            self.fetches.parts.insert(id, deadline_us, waiting);
            if is_ready {
                return self
                    .next_shared_offset(logs.partitions, queue_id)
                    .filter(|next| *next != offset)
                    .map(|_| 0);
            }
        }
        None
    }

    fn next_shared_offset(&mut self, partitions: &Partitions, id: QueueId) -> Option<i64> {
        let queue = self.queues.get(id)?;
        queue.next_offset(partitions.get(&queue.id)?)
    }

    /// Whether the logs have `min_bytes` after the first offsets that could be acquired.
    fn has_enough_bytes(&mut self, partitions: &mut Partitions, waiting: &WaitingPart) -> bool {
        let min_bytes = waiting.part.min_bytes;
        let size_of = |id: &QueueId| {
            let queue = self.queues.get(*id)?;
            let partition = partitions.get_mut(&queue.id)?;
            let (next, bound) = (Offset(queue.next_offset(partition)?), queue.upper_bound(partition));
            let read = partition.log.stored.read(next, min_bytes, bound, true).ok();
            Some(
                read.filter(|_| !partition.log.is_in_older_segment(next))
                    .map_or(min_bytes, |read| read.size()),
            )
        };
        min_bytes <= 1 || waiting.queues.iter().filter_map(size_of).sum::<u64>() >= min_bytes
    }

    fn acquire_records(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        waiting: &mut WaitingPart,
    ) -> Results {
        let mut results = Results::new();
        for &id in &waiting.queues {
            if !waiting.part.demand.is_met() && self.next_shared_offset(logs.partitions, id).is_some() {
                results.extend(self.acquire_from(turn, logs, remote, id, &mut waiting.part));
            }
        }
        results
    }

    /// `None` if the queue gives nothing.
    fn acquire_from(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        id: QueueId,
        part: &mut ShareFetchPart,
    ) -> Option<(TopicIdPartition, Result<Acquired, ErrorCode>)> {
        let queue = self.queues.get(id)?;
        let (partition_id, partition) = (queue.id, logs.partitions.get_mut(&queue.id)?);
        queue.check_leader(partition).ok()?;
        let (bound, reads_committed) = (queue.upper_bound(partition), queue.config.reads_committed);
        let records = queue.records.as_mut()?;
        records.on_log_start(partition.log.log_start_offset().0);
        let before = (records.version(), records.sizes());
        let remote = remote.records(partition_id, turn.now.monotonic_us);
        let mut reader =
            Reader::new(&mut partition.log, remote, &mut queue.headers, bound, reads_committed, turn.now);
        let ranges =
            records.acquire(&part.session.member, &mut part.demand, &mut reader, turn.now.monotonic_us);
        let (included, error) = reader.finish();
        // Skipped records alone must not count as a change, or one turn would read the whole log.
        let (has_changed, is_empty) = (before != (records.version(), records.sizes()), ranges.is_empty());
        let counts = TopicCounts { bytes_out: included.size(), fetch_requests: 1, ..TopicCounts::default() };
        partition.counts.add(&counts);
        turn.metrics.all_topics.add(&counts);
        if partition.take_out_of_files() {
            logs.free_file_descriptors(turn);
        }
        if is_empty {
            if has_changed {
                self.queues.schedule(id, Some(0));
            }
            return error.map(|error| (partition_id, Err(error)));
        }
        self.queues.change(id);
        Some((partition_id, Ok(Acquired { records: included, ranges })))
    }
}
