//! The broker's wrapper around a replica's log. It converts between storage types and protocol types, and maps storage
//! errors to Kafka error codes.

use std::ops::Range;

use bytes::Bytes;
use platform::{FileSlice, Time};
use protocol::messages::describe_producers_response::ProducerState;
use protocol::messages::fetch_response::AbortedTransaction;
use protocol::{ErrorCode, Records, RecordsPart};
use storage::{AppendContext, AppendError, Log, Marker, ProducerRefusal, ReadError, TailBudget, Verify};
use types::{LeaderEpoch, Offset};

use super::append::Appended;
use super::read::ReadBudget;

/// The batches for a fetch response.
pub(crate) struct LogRead {
    pub records: Records,
    pub size: u64,
    /// An offset in or before the first batch, with no other batch in between.
    pub from: Offset,
    /// The size with the empty batches that are left out between the others.
    pub span: u64,
    /// Whether the log has batches within the limits that are left out.
    pub is_shortened: bool,
}

/// Where the records being appended come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AppendOrigin {
    /// Records of a producer. All validation rules apply.
    Client { api_version: i16 },
    /// Records built by a coordinator of this node.
    Coordinator,
    /// A marker that ends a producer's transaction. No records are passed with this kind of append.
    Marker(Marker),
}

/// A refused or failed append. The log is unchanged.
#[derive(Debug)]
pub(crate) struct AppendRefused {
    pub error: ErrorCode,
    pub message: Option<String>,
    /// For each invalid record: its index in the batch and an error message.
    pub records: Vec<(i32, String)>,
    /// True if the log directory has failed.
    pub directory_failed: bool,
    pub is_disk_full: bool,
    /// Set if the batch is a duplicate. The records of the original batch are below this offset in the log.
    pub appended_below: Option<Offset>,
}

impl From<ErrorCode> for AppendRefused {
    fn from(error: ErrorCode) -> AppendRefused {
        AppendRefused {
            error,
            message: None,
            records: Vec::new(),
            directory_failed: false,
            is_disk_full: false,
            appended_below: None,
        }
    }
}

impl From<storage::Appended> for Appended {
    fn from(appended: storage::Appended) -> Appended {
        Appended {
            base_offset: appended.base_offset,
            end_offset: appended.last_offset.plus(1),
            log_append_time_ms: appended.log_append_time,
            log_start_offset: appended.log_start_offset,
            need: None,
            rolled: appended.rolled,
        }
    }
}

/// A record found by timestamp: timestamp, offset and leader epoch.
pub(crate) type Found = Option<(i64, Offset, i32)>;

/// A replica's log. Wraps the `Log` of crate `storage`.
#[derive(Debug)]
pub(crate) struct ReplicaLog {
    pub stored: Log,
    tails: TailBudget,
    /// Why a read has failed since the last `take_read_error`.
    read_error: Option<Box<str>>,
    /// No replica has a copy of the damaged batches, so a reader would retry in vain.
    pub has_lost_records: bool,
}

/// A log that can only be read. Reading takes `&mut self` because it may open files.
pub(crate) struct LogReader<'a>(&'a mut ReplicaLog);

impl LogReader<'_> {
    pub fn read(
        &mut self,
        offset: Offset,
        max_bytes: u64,
        upper_bound: Offset,
        at_least_one: bool,
    ) -> Result<storage::Read, ErrorCode> {
        self.0
            .stored
            .read_verified(offset, max_bytes, upper_bound, at_least_one, Verify::Now)
            .map_err(|error| self.0.on_read_error(error))
    }

    pub fn aborted_in_read(
        &mut self,
        from: Offset,
        size: u64,
        upper_bound: Offset,
    ) -> Result<Vec<storage::AbortedTransaction>, ErrorCode> {
        self.0.stored.aborted_in_read(from, size, upper_bound).map_err(|error| self.0.on_read_error(error))
    }

    pub fn aborted_transactions(
        &mut self,
        from: Offset,
        to: Offset,
    ) -> Result<Vec<storage::AbortedTransaction>, ErrorCode> {
        self.0.stored.aborted_transactions(from, to).map_err(|error| self.0.on_read_error(error))
    }

    pub fn read_slice(&mut self, slice: &FileSlice) -> Result<Bytes, ErrorCode> {
        slice.read().map(Bytes::from).map_err(|error| self.0.on_slice_error(&error))
    }
}

impl std::ops::Deref for LogReader<'_> {
    type Target = Log;

    fn deref(&self) -> &Log {
        &self.0.stored
    }
}

impl ReplicaLog {
    pub fn new(stored: Log, tails: TailBudget) -> ReplicaLog {
        ReplicaLog { stored, tails, read_error: None, has_lost_records: false }
    }

    pub fn reader(&mut self) -> LogReader<'_> {
        LogReader(self)
    }

    /// Returns the code for the client, and keeps the cause for the node's log.
    #[cold]
    pub fn on_read_error(&mut self, error: ReadError) -> ErrorCode {
        match &error {
            ReadError::Damaged { offset } if self.has_lost_records && self.damage_at(*offset).is_some() => {
                return ErrorCode::CorruptMessage;
            }
            ReadError::OutOfRange { .. } | ReadError::Damaged { .. } => {}
            // The shard logs this when it closes other files.
            ReadError::Storage(error) if error.is_out_of_files() => {}
            // Its own text would say that the directory has failed, but only a write or a sync fails it.
            ReadError::Storage(storage::Error::DirectoryFailed { path, error }) => {
                self.read_error = Some(format!("{}: {error}", path.display()).into());
            }
            error => self.read_error = Some(error.to_string().into()),
        }
        error.error_code()
    }

    /// The damaged offsets around this one, if a survey has found any.
    pub fn damage_at(&self, offset: Offset) -> Option<Range<Offset>> {
        let mut damaged = self.stored.damaged_batches().into_iter().map(|damage| damage.offsets);
        damaged.find(|offsets| offsets.contains(&offset))
    }

    /// As `on_read_error`, for the slice that a read has returned.
    #[cold]
    pub fn on_slice_error(&mut self, error: &std::io::Error) -> ErrorCode {
        self.read_error = Some(format!("{}: {error}", self.stored.directory().display()).into());
        ErrorCode::KafkaStorageError
    }

    pub fn read_error(&self) -> Option<&str> {
        self.read_error.as_deref()
    }

    pub fn take_read_error(&mut self) -> Option<Box<str>> {
        self.read_error.take()
    }

    pub fn log_start_offset(&self) -> Offset {
        self.stored.start_offset()
    }

    pub fn local_start_offset(&self) -> Offset {
        self.stored.local_start_offset()
    }

    /// True if the first records are only in the object store.
    pub fn has_remote_records(&self) -> bool {
        self.log_start_offset() < self.local_start_offset()
    }

    pub fn log_end_offset(&self) -> Offset {
        self.stored.end_offset()
    }

    /// Records before this offset survive a crash.
    pub fn flushed_offset(&self) -> Offset {
        self.stored.flushed_offset()
    }

    /// Begins a new leader epoch at the end of the log (KIP-101).
    pub fn assign_epoch(&mut self, epoch: LeaderEpoch) {
        self.stored.begin_epoch(epoch);
    }

    pub fn on_high_watermark(&mut self, high_watermark: Offset) {
        self.stored.on_high_watermark(high_watermark);
    }

    pub fn append_as_leader(
        &mut self,
        records: &Bytes,
        epoch: LeaderEpoch,
        now: Time,
        origin: AppendOrigin,
    ) -> Result<Appended, AppendRefused> {
        let api_version = match origin {
            AppendOrigin::Client { api_version } => api_version,
            AppendOrigin::Coordinator => return self.append_own(records, epoch, now),
            AppendOrigin::Marker(marker) => return self.append_marker(&marker, epoch, now),
        };
        let context = AppendContext { now_ms: now.wall_ms, api_version };
        let appended = self.stored.append_as_leader(records, epoch, &context);
        appended.map(Appended::from).map_err(|error| self.refused(&error, api_version))
    }

    fn append_marker(
        &mut self,
        marker: &Marker,
        epoch: LeaderEpoch,
        now: Time,
    ) -> Result<Appended, AppendRefused> {
        let appended = self.stored.append_marker(marker, epoch, now.wall_ms);
        appended.map(Appended::from).map_err(|error| self.refused(&error, 0))
    }

    fn append_own(
        &mut self,
        records: &Bytes,
        epoch: LeaderEpoch,
        now: Time,
    ) -> Result<Appended, AppendRefused> {
        let base_offset = self.stored.end_offset();
        match self.stored.append_trusted(records, epoch, now.wall_ms) {
            Ok(appended) => Ok(Appended {
                base_offset,
                end_offset: appended.end_offset,
                log_append_time_ms: -1,
                log_start_offset: self.stored.start_offset(),
                need: None,
                rolled: appended.rolled,
            }),
            Err(error) => Err(self.refused(&error, 0)),
        }
    }

    pub fn refused(&self, error: &AppendError, api_version: i16) -> AppendRefused {
        let partition = self.stored.partition();
        let (message, records) = match error {
            AppendError::Refused(refusal) => {
                let records =
                    refusal.records().iter().map(|record| (record.index, record.message(partition)));
                (refusal.message(partition, api_version), records.collect())
            }
            AppendError::Producer(refusal) => (refusal.message(partition), Vec::new()),
            other => (other.to_string(), Vec::new()),
        };
        AppendRefused {
            error: error.error_code(),
            message: Some(message),
            records,
            is_disk_full: matches!(error, AppendError::Storage(error) if error.is_disk_full()),
            directory_failed: matches!(error, AppendError::Storage(error) if error.is_directory_failed()),
            appended_below: match error {
                AppendError::Producer(ProducerRefusal::DuplicateSequence { below, .. }) => Some(*below),
                _ => None,
            },
        }
    }

    /// Reads from one segment. The result is empty if there are no records below `upper_bound`, or if the
    /// first batch is larger than `limit` and the response has records already. Only a replica gets all empty batches.
    pub fn read(
        &mut self,
        offset: Offset,
        limit: u64,
        upper_bound: Offset,
        budget: ReadBudget,
        is_for_replica: bool,
    ) -> Result<LogRead, ReadError> {
        let at_least_one = budget.is_unused;
        let read = self.stored.read_verified(offset, limit, upper_bound, at_least_one, Verify::Ahead)?;
        let is_shortened = read.is_shortened;
        if is_for_replica || !read.may_have_empty_batches {
            let size = read.size();
            let recent = if budget.may_copy() { self.stored.recent_bytes(&read, &self.tails) } else { None };
            let records = match recent {
                Some(bytes) => Records::Bytes(bytes.into()),
                None => read.slice.map_or(Records::Empty, Records::from),
            };
            return Ok(LogRead { records, size, from: offset, span: size, is_shortened });
        }
        let whole = read.size();
        let mut filtered = self.stored.skip_empty_batches(read, limit, upper_bound, at_least_one)?;
        let size = filtered.size();
        let span = filtered.span();
        let records = match filtered.slices.len() {
            0 | 1 => filtered.slices.pop().map_or(Records::Empty, Records::File),
            _ => Records::Many(filtered.slices.into_iter().map(RecordsPart::File).collect()),
        };
        Ok(LogRead {
            records,
            size,
            from: offset.max(filtered.base_offset),
            span,
            is_shortened: is_shortened || size < whole,
        })
    }

    /// Returns the byte `limit`, reduced if necessary so that a read from `offset` ends at a batch boundary.
    #[cold]
    pub fn limit_at_batch_end(&mut self, offset: Offset, limit: u64, upper_bound: Offset) -> u64 {
        let cut =
            self.stored.read(offset, limit, upper_bound, false).ok().filter(|read| read.size() == limit);
        cut.and_then(|read| self.stored.size_of_whole_batches(&read)).unwrap_or(limit)
    }

    /// Reads whole batches into memory.
    pub fn read_bytes(&mut self, offset: Offset, limit: u64) -> Result<Bytes, ReadError> {
        let end = self.stored.end_offset();
        match self.stored.read_verified(offset, limit, end, true, Verify::Now)?.slice {
            Some(slice) => {
                slice.read().map(Bytes::from).map_err(|error| ReadError::Corrupt(error.to_string()))
            }
            None => Ok(Bytes::new()),
        }
    }

    pub fn is_in_older_segment(&self, offset: Offset) -> bool {
        offset < self.stored.active_segment_base()
    }

    pub fn offset_for_timestamp(&mut self, timestamp: i64) -> Result<Found, ErrorCode> {
        self.stored.offset_for_timestamp(timestamp).map(found).map_err(|error| self.on_read_error(error))
    }

    pub fn offset_of_max_timestamp(&mut self) -> Result<Found, ErrorCode> {
        self.stored.max_timestamp().map(found).map_err(|error| self.on_read_error(error))
    }

    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        let end = self.stored.end_offset_for_epoch(epoch);
        (end.epoch, end.end_offset)
    }

    /// The epoch of a record, or -1 if it is unknown.
    pub fn epoch_of(&self, offset: Offset) -> i32 {
        self.stored.epochs().epoch_of(offset).map_or(-1, |epoch| epoch.0)
    }

    /// Returns the aborted transactions in the data from an earlier `read`. `from` and `size` are its `from` and
    /// `span`, and `upper_bound` is its argument.
    pub fn aborted_transactions(
        &mut self,
        from: Offset,
        size: u64,
        upper_bound: Offset,
    ) -> Result<Vec<AbortedTransaction>, ErrorCode> {
        let aborted = self
            .stored
            .aborted_in_read(from, size, upper_bound)
            .map_err(|error| self.on_read_error(error))?;
        Ok(aborted.into_iter().map(aborted_for_response).collect())
    }

    pub fn active_producers(&self) -> Vec<ProducerState> {
        let one = |(id, entry): (types::ProducerId, &storage::ProducerEntry)| ProducerState {
            producer_id: id.0,
            producer_epoch: i32::from(entry.epoch.0),
            last_sequence: entry.last_sequence(),
            last_timestamp: entry.last_timestamp,
            coordinator_epoch: entry.coordinator_epoch,
            current_txn_start_offset: entry.current_transaction_first_offset.map_or(-1, |offset| offset.0),
        };
        self.stored.producers().entries().map(one).collect()
    }
}

pub(crate) fn aborted_for_response(aborted: storage::AbortedTransaction) -> AbortedTransaction {
    AbortedTransaction { producer_id: aborted.producer_id.0, first_offset: aborted.first_offset.0 }
}

fn found(found: Option<storage::TimestampAndOffset>) -> Found {
    found.map(|found| (found.timestamp, found.offset, found.leader_epoch.0))
}

/// Converts a topic's configuration into that of its logs. All fields are listed, so that the compiler
/// reports a new field that is missing here.
pub(crate) fn storage_config(
    config: &metadata::configs::TopicConfig,
    producer_expiration_ms: i64,
) -> storage::LogConfig {
    use metadata::configs::{CompressionType, TimestampType};
    use records::{Codec, Compression};
    let level = |codec, level| Compression::with_level(codec, level).unwrap_or(Compression::new(codec));
    let compression = match config.compression_type {
        CompressionType::Producer => None,
        CompressionType::Uncompressed => Some(Compression::NONE),
        CompressionType::Gzip => Some(level(Codec::Gzip, config.compression_gzip_level)),
        CompressionType::Snappy => Some(Compression::new(Codec::Snappy)),
        CompressionType::Lz4 => Some(level(Codec::Lz4, config.compression_lz4_level)),
        CompressionType::Zstd => Some(level(Codec::Zstd, config.compression_zstd_level)),
    };
    let size = |bytes: i32| u32::try_from(bytes).unwrap_or(0);
    storage::LogConfig {
        segment_bytes: size(config.segment_bytes),
        segment_ms: config.segment_ms,
        segment_jitter_ms: config.segment_jitter_ms,
        segment_index_bytes: size(config.segment_index_bytes),
        index_interval_bytes: size(config.index_interval_bytes),
        flush_messages: config.flush_messages,
        flush_ms: config.flush_ms,
        retention_ms: config.retention_ms,
        keeps_backfills: config.keeps_backfills,
        retention_bytes: config.retention_bytes,
        local_retention: config.remote_storage_enable.then(|| local_retention(config)),
        copy_lag: copy_lag(config),
        file_delete_delay_ms: config.file_delete_delay_ms,
        max_message_bytes: size(config.max_message_bytes),
        delete: config.cleanup_policy.delete,
        compact: config.cleanup_policy.compact,
        max_compaction_lag_ms: config.max_compaction_lag_ms,
        compression,
        message_timestamp_type: match config.message_timestamp_type {
            TimestampType::CreateTime => records::TimestampType::CreateTime,
            TimestampType::LogAppendTime => records::TimestampType::LogAppendTime,
        },
        message_timestamp_before_max_ms: config.message_timestamp_before_max_ms,
        message_timestamp_after_max_ms: config.message_timestamp_after_max_ms,
        producer_id_expiration_ms: producer_expiration_ms,
        decompressed_record_bytes_max: config.max_decompressed_message_bytes.map(size),
        trust_compressed: config.compression_trust_header,
        // No config sets `decompressed_bytes_max` or `is_mirror`.
        ..storage::LogConfig::default()
    }
}

/// The limits for the local segments of a tiered topic. -2 stands for the limit of the whole log.
fn local_retention(config: &metadata::configs::TopicConfig) -> storage::Retention {
    let or_total = |local, total| if local == -2 { total } else { local };
    storage::Retention {
        ms: or_total(config.local_retention_ms, config.retention_ms),
        bytes: or_total(config.local_retention_bytes, config.retention_bytes),
    }
}

/// The delay of uploads. -1 stands for the local retention, and a lag of 0 is reached at once.
fn copy_lag(config: &metadata::configs::TopicConfig) -> Option<storage::Retention> {
    let local = local_retention(config);
    // A broker's default can exceed a topic's local retention, and would then fill the disk unnoticed.
    let or_local = |lag, local| if lag == -1 || (0..lag).contains(&local) { local } else { lag };
    let ms = or_local(config.remote_copy_lag_ms, local.ms);
    let bytes = or_local(config.remote_copy_lag_bytes, local.bytes);
    (ms != 0 && bytes != 0).then_some(storage::Retention { ms, bytes })
}
