//! Reads the records that are only in the object store, for consumers, share groups and lookups by time. A read that
//! needs a download returns nothing, and the partition counts as changed when the download is done.

use std::ops::Range;

use actor::message::NodeResource;
use bytes::Bytes;
use protocol::ErrorCode;
use storage::{AbortedTransaction, Log, TimestampAndOffset};
use tiering::read::{Miss, Reader, TimeSearch};
use tiering::store::{StoreReply, StoreRequest};
use types::{Offset, TopicIdPartition};

use super::Remote;
use super::status::Activity;
use super::tracked::Tracked;
use crate::cluster::Cluster;
use crate::partitions::LogReader;
use crate::runtime::Turn;
use crate::subsystems::logs::TieredLogs;

/// The memory of the node for downloaded records, unless `barnabas.remote.cache.bytes` gives each shard its own.
const CACHE_BYTES: u64 = 256 << 20;
/// How much of it a shard fills with blocks that were read to their end. A single reader needs no more.
pub(super) const KEPT_BYTES: u64 = 64 << 20;

/// The remote records of one partition, for the length of one step. `Ok(None)` always means "not yet".
pub(crate) struct RemoteRecords<'a> {
    remote: &'a mut Remote,
    id: TopicIdPartition,
    now_us: u64,
}

/// Whole batches.
#[derive(Debug, Default)]
pub(crate) struct RemoteBatches {
    pub bytes: Bytes,
    pub aborted: Vec<AbortedTransaction>,
}

impl Remote {
    #[inline]
    pub fn records(&mut self, id: TopicIdPartition, now_us: u64) -> RemoteRecords<'_> {
        RemoteRecords { remote: self, id, now_us }
    }

    /// The last offset of a partition that is in the object store. The outer `None` means that it is not known yet.
    pub(super) fn highest_offset(&mut self, id: &TopicIdPartition, log: &Log) -> Option<Option<Offset>> {
        let tracked = self.partitions.get_mut(id).filter(|tracked| tracked.is_loaded && log.is_tiered())?;
        tracked.update_chain(log);
        Some(tracked.chain.highest_offset())
    }

    pub(super) fn reader(
        &mut self,
        id: TopicIdPartition,
        log: &Log,
        now_us: u64,
    ) -> Result<Reader<'_>, Miss> {
        let tracked =
            self.partitions.get_mut(&id).filter(|tracked| tracked.is_loaded).ok_or(Miss::Pending)?;
        tracked.update_chain(log);
        Ok(Reader {
            cache: &mut self.cache,
            remote: &tracked.remote,
            chain: &tracked.chain,
            key_prefix: &self.settings.as_ref().ok_or(Miss::Pending)?.key_prefix,
            topic: &tracked.topic,
            partition: id,
            local_start_offset: log.local_start_offset(),
            now_us,
        })
    }

    pub fn uses_cache(&self) -> bool {
        self.cache.is_in_use()
    }

    /// The shards that read have equal shares. Another shard keeps what it has read until one of them needs the memory.
    fn share_of_cache(&self, cluster: &Cluster) -> u64 {
        let other_readers = cluster.other_shards.usage(NodeResource::RemoteCache) as u64;
        if self.uses_cache() || other_readers == 0 { CACHE_BYTES / (other_readers + 1) } else { 0 }
    }

    /// Called at the end of a turn, when all reads have queued what they need.
    #[inline]
    pub fn start_downloads(&mut self, turn: &mut Turn, cluster: &Cluster) {
        let Some(settings) = &self.settings else { return };
        let now_us = turn.now.monotonic_us;
        if settings.shard_cache_bytes.is_none() {
            self.cache.set_capacity(self.share_of_cache(cluster), now_us);
        }
        while self.cache.has_queued() && self.cache.running() < self.settings().downloads_max {
            let Some(settings) = &mut self.settings else { break };
            if let Some(until_us) = settings.fetch_throttle.exceeded_until(now_us) {
                self.cache.wake_by(until_us.min(turn.after_ms(1_000)));
                break;
            }
            let id = self.new_id();
            let Some(request) = self.cache.start_download(id, now_us) else { break };
            let bytes = match &request {
                StoreRequest::Get { range: Some(range), .. } => range.end - range.start,
                _ => 0,
            };
            if let Some(settings) = &mut self.settings {
                settings.fetch_throttle.record(turn, bytes);
            }
            self.call_store(turn, id, request, bytes);
        }
        self.cache.drop_read_ahead();
    }

    pub(super) fn on_downloaded(&mut self, turn: &mut Turn, logs: &mut TieredLogs, reply: StoreReply) {
        let Some(done) = self.cache.on_downloaded(reply.id, reply.result, turn.now.monotonic_us) else {
            return;
        };
        let id = done.partition;
        self.count(&id, |counters| {
            counters.fetch_requests += 1;
            counters.fetch_errors += u64::from(done.result.is_err());
            counters.fetch_bytes += done.result.as_ref().unwrap_or(&0);
        });
        match (done.result, self.partitions.get_mut(&id)) {
            (Ok(_), Some(tracked)) if !self.cache.has_corrupt_block(id) => {
                tracked.problems.clear(Activity::Read)
            }
            // Retention may have deleted the segment during the download.
            (Err(text), Some(tracked))
                if tracked.remote.finished().any(|segment| segment.id == done.segment) =>
            {
                self.report_problem(turn, &id, Activity::Read, text);
            }
            _ => {}
        }
        self.wake_readers(logs, id);
    }

    /// Repeats the reads that wait for the remote records of a partition.
    pub(super) fn wake_readers(&mut self, logs: &mut TieredLogs, id: TopicIdPartition) {
        if let Some(slot) = logs.partitions().slot(&id) {
            logs.mark_changed(slot);
        }
        self.lookups.wake(&id);
        if self.partitions.get(&id).is_some_and(|tracked| tracked.start.is_some()) {
            self.due.insert(id);
        }
    }
}

impl RemoteRecords<'_> {
    /// Reads the batches from `offsets.start` on, which is below the local start offset, as `Log::read` does.
    pub fn read(
        &mut self,
        mut log: LogReader,
        offsets: Range<Offset>,
        bytes_max: u64,
        at_least_one: bool,
        lists_aborted: bool,
    ) -> Result<Option<RemoteBatches>, ErrorCode> {
        let read = |reader: &mut Reader| {
            let Some(read) = reader.read(offsets.clone(), bytes_max, at_least_one)? else { return Ok(None) };
            let mut aborted = Vec::new();
            let mut local_from = None;
            if lists_aborted && read.has_transactions {
                local_from = reader.aborted_transactions(offsets.start..read.end_offset, &mut aborted)?;
            }
            Ok(Some((read, aborted, local_from)))
        };
        let Some(read) = self.with_reader(&log, read)? else { return Ok(None) };
        let Some((read, mut aborted, local_from)) = read else {
            return read_after_gap(log, offsets.end, lists_aborted).map(Some);
        };
        if let Some(from) = local_from {
            let local = log.aborted_transactions(offsets.start, read.end_offset)?;
            aborted.extend(local.into_iter().filter(|one| one.last_offset >= from));
        }
        aborted.sort_by_key(|one| one.first_offset);
        Ok(Some(RemoteBatches { bytes: read.bytes, aborted }))
    }

    /// Continues a search by time. The inner `None` means that no remote record matches.
    pub fn search(
        &mut self,
        log: &Log,
        search: &mut TimeSearch,
    ) -> Result<Option<Option<TimestampAndOffset>>, ErrorCode> {
        search.from = search.from.max(log.start_offset());
        if search.from >= log.local_start_offset() {
            return Ok(Some(None));
        }
        self.with_reader(log, |reader| reader.search(search, log.config().decompressed_bytes_max))
    }

    /// Reads uploaded batches for a repair, also those that have a local segment. Empty if there is no intact copy.
    pub fn read_copy(
        &mut self,
        log: &Log,
        offset: Offset,
        bytes_max: u64,
    ) -> Result<Option<Bytes>, ErrorCode> {
        let read = self.remote.reader(self.id, log, self.now_us).and_then(|mut reader| {
            reader.local_start_offset = log.end_offset();
            reader.read(offset..log.end_offset(), bytes_max, true)
        });
        match read {
            Ok(read) => Ok(Some(read.map(|read| read.bytes).unwrap_or_default())),
            Err(Miss::Damaged(_) | Miss::NoSegment(_)) => Ok(Some(Bytes::new())),
            Err(Miss::Pending) => Ok(None),
            Err(Miss::Failed) => Err(ErrorCode::KafkaStorageError),
        }
    }

    /// The largest timestamp of the remote records; -1 if there is none.
    pub fn max_timestamp(&mut self, log: &Log) -> Result<Option<i64>, ErrorCode> {
        self.with_reader(log, |reader| Ok(reader.max_timestamp(log.start_offset()).unwrap_or(-1)))
    }

    fn with_reader<T>(
        &mut self,
        log: &Log,
        read: impl FnOnce(&mut Reader) -> Result<T, Miss>,
    ) -> Result<Option<T>, ErrorCode> {
        match self.remote.reader(self.id, log, self.now_us).and_then(|mut reader| read(&mut reader)) {
            Ok(value) => Ok(Some(value)),
            Err(Miss::Pending) => Ok(None),
            // Clients retry this error, and never skip records because of it.
            Err(Miss::Failed) => Err(ErrorCode::KafkaStorageError),
            Err(Miss::Damaged(offset)) => {
                if let Some(tracked) = self.remote.partitions.get_mut(&self.id) {
                    tracked.problems.set(Activity::Read, describe_damage(offset), self.now_us);
                }
                Err(ErrorCode::KafkaStorageError)
            }
            Err(Miss::NoSegment(offset)) => {
                // The log start offset is about to move: a leader's with its check, and a follower's with its next fetch.
                // The leader reports any other gap.
                let is_deleted =
                    |tracked: &Tracked| tracked.needs_check || offset < tracked.remote.deleted_end();
                match self.remote.partitions.get(&self.id).is_none_or(is_deleted) {
                    true => Ok(None),
                    false => Err(ErrorCode::KafkaStorageError),
                }
            }
        }
    }
}

pub(super) fn describe_damage(offset: Offset) -> String {
    format!("the remote segment with offset {offset} is damaged; run `barnabas tiered-storage verify --deep`")
}

/// Reads the first local batch, because the remote records end with a gap that compaction has left.
fn read_after_gap(
    mut log: LogReader,
    upper_bound: Offset,
    lists_aborted: bool,
) -> Result<RemoteBatches, ErrorCode> {
    let from = log.local_start_offset();
    let read = log.read(from, 1, upper_bound, true)?;
    let Some(slice) = read.slice else { return Ok(RemoteBatches::default()) };
    let aborted = match lists_aborted {
        true => log.aborted_in_read(from, slice.size, upper_bound)?,
        false => Vec::new(),
    };
    Ok(RemoteBatches { bytes: log.read_slice(&slice)?, aborted })
}
