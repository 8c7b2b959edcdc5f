//! Appends: client batches after validation, batches fetched from a leader, batches built by this broker, and
//! transaction markers. All checks that can refuse a batch come before the write. The state in memory is updated after
//! the write.

use std::borrow::Cow;
use std::io::IoSlice;

use records::control::{ControlRecord, ControlType, EndTransactionMarker, control_batch};
use records::{
    Batch, BatchOptions, Batches, Compression, Header, PatchedHeader, RebuildError, RebuildOptions, Refusal,
    Rules, TimestampType, Validated, rebuild, validate_limited,
};
use types::{LeaderEpoch, Offset};

use super::Log;
use crate::error::{AppendError, Result, had_resources};
use crate::producer::{BatchMetadata, Checked, CompletedTransaction, Marker};
use crate::segment::AbortedTransaction;

/// The time and the request version, which the validation of a client's batch depends on.
#[derive(Clone, Copy, Debug)]
pub struct AppendContext {
    pub now_ms: i64,
    /// The version of the Produce request.
    pub api_version: i16,
}

/// The result of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    pub base_offset: Offset,
    pub last_offset: Offset,
    pub max_timestamp: i64,
    /// The `log_append_time` for the Produce response; -1 if the batch kept its own timestamps.
    pub log_append_time: i64,
    pub log_start_offset: Offset,
    /// Nothing was appended, because the log already has the batch.
    pub duplicate: bool,
    /// True if the append rolled a new segment, so a flush is due (see `flush_plan`).
    pub rolled: bool,
}

/// The result of appending several batches, which were fetched from a leader or built by this broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerAppended {
    pub end_offset: Offset,
    /// Size of the appended batches. It can be less than the input: appending stops before a batch that is incomplete
    /// or whose leader epoch exceeds the caller's limit.
    pub bytes: usize,
    pub records: u64,
    pub rolled: bool,
}

impl Log {
    /// Appends one client batch. Only the header fields that a leader sets are changed, unless the batch has to be
    /// rebuilt for the topic's configuration.
    pub fn append_as_leader(
        &mut self,
        bytes: &[u8],
        leader_epoch: LeaderEpoch,
        context: &AppendContext,
    ) -> std::result::Result<Appended, AppendError> {
        let rules = self.validation_rules(context);
        let valid = validate_limited(bytes, &rules, self.config.decompressed_record_bytes_max)?;
        let offset = self.end_offset;
        if valid.batch.has_producer_id()
            && let Checked::Duplicate(batch) = self.producers.check(&valid.batch.header(), offset)?
        {
            return Ok(self.answer_to_duplicate(&batch));
        }
        let rebuilt;
        let (header, payload) = match valid.rebuild {
            false => (valid.header(offset, leader_epoch), valid.batch.payload()),
            true => {
                rebuilt = self.rebuild_batch(&valid, leader_epoch, &rules)?;
                let batch =
                    Batch::exact(&rebuilt).map_err(|error| AppendError::Corrupt(error.to_string()))?;
                (PatchedHeader::new(batch.header()), batch.payload())
            }
        };
        let rolled = self.write_batch(&header, payload, context.now_ms)?;
        let header = header.header();
        let append_time = header.timestamp_type() == TimestampType::LogAppendTime;
        Ok(Appended {
            base_offset: offset,
            last_offset: header.last_offset(),
            max_timestamp: header.max_timestamp(),
            log_append_time: if append_time { context.now_ms } else { -1 },
            log_start_offset: self.start_offset,
            duplicate: false,
            rolled,
        })
    }

    /// Appends batches that this broker has built, control batches included. Each batch gets the next offsets and
    /// `leader_epoch`. Only the structure of the batches is checked. Either all are appended or none, and together they
    /// must fit into one segment.
    pub fn append_trusted(
        &mut self,
        bytes: &[u8],
        leader_epoch: LeaderEpoch,
        now_ms: i64,
    ) -> std::result::Result<FollowerAppended, AppendError> {
        let (mut batches, mut end, mut left, mut records) = (Vec::new(), self.end_offset, bytes.len(), 0);
        for batch in Batches::new(bytes) {
            let batch = batch.map_err(|error| AppendError::Corrupt(error.to_string()))?;
            let mut header = PatchedHeader::new(batch.header());
            header.set_base_offset(end);
            header.set_leader_epoch(leader_epoch);
            end = header.header().next_offset();
            left = left.saturating_sub(batch.size());
            records += batch.record_count().max(0) as u64;
            batches.push((header, batch.payload()));
        }
        if left > 0 {
            return Err(AppendError::Corrupt("a batch is cut off".into()));
        }
        let rolled = self.write_batches(&batches, bytes.len(), now_ms)?;
        Ok(FollowerAppended { end_offset: self.end_offset, bytes: bytes.len(), records, rolled })
    }

    /// Appends the marker that ends a producer's transaction.
    pub fn append_marker(
        &mut self,
        marker: &Marker,
        leader_epoch: LeaderEpoch,
        now_ms: i64,
    ) -> std::result::Result<Appended, AppendError> {
        let coordinator_epoch = marker.coordinator_epoch;
        let end = EndTransactionMarker { coordinator_epoch };
        let record = if marker.commit { ControlRecord::Commit(end) } else { ControlRecord::Abort(end) };
        let options = BatchOptions {
            base_offset: self.end_offset,
            leader_epoch,
            producer_id: marker.producer_id,
            producer_epoch: marker.producer_epoch,
            transactional: true,
            ..BatchOptions::default()
        };
        let bytes = control_batch(options, now_ms, &[record]);
        let bytes = bytes.map_err(|error| AppendError::Corrupt(error.to_string()))?;
        let batch = Batch::exact(&bytes).map_err(|error| AppendError::Corrupt(error.to_string()))?;
        self.producers.check_marker(&batch.header(), marker, self.end_offset)?;
        let base_offset = self.end_offset;
        let rolled = self.write_batch(&PatchedHeader::new(batch.header()), batch.payload(), now_ms)?;
        Ok(Appended {
            base_offset,
            last_offset: base_offset,
            max_timestamp: now_ms,
            log_append_time: -1,
            log_start_offset: self.start_offset,
            duplicate: false,
            rolled,
        })
    }

    /// Appends batches that were fetched from a leader, unchanged. Stops before an incomplete batch, and before a batch
    /// whose leader epoch is above `epoch_max`.
    pub fn append_as_follower(
        &mut self,
        bytes: &[u8],
        epoch_max: LeaderEpoch,
        now_ms: i64,
    ) -> std::result::Result<FollowerAppended, AppendError> {
        let (taken, records) = self.check_fetched(bytes, epoch_max)?;
        let mut followed =
            FollowerAppended { end_offset: self.end_offset, bytes: taken, records, rolled: false };
        let mut rest = bytes.get(..taken).unwrap_or_default();
        while !rest.is_empty() {
            let run = self.write_to_one_segment(rest, now_ms, &mut followed.rolled)?;
            rest = rest.get(run..).unwrap_or_default();
        }
        followed.end_offset = self.end_offset;
        Ok(followed)
    }

    /// Checks batches that were fetched from a leader. Returns the size of those that can be appended, and the number
    /// of their records.
    fn check_fetched(
        &self,
        bytes: &[u8],
        epoch_max: LeaderEpoch,
    ) -> std::result::Result<(usize, u64), AppendError> {
        let (mut end, mut taken, mut records) = (self.end_offset, 0, 0);
        for batch in Batches::new(bytes) {
            let batch = match batch {
                // The next fetch begins with this message, and is converted.
                Err(records::BatchError::OldMagic(_)) if taken > 0 => break,
                batch => batch.map_err(|error| AppendError::Corrupt(error.to_string()))?,
            };
            if batch.leader_epoch() > epoch_max {
                break;
            }
            batch.verify_crc().map_err(|error| AppendError::Corrupt(error.to_string()))?;
            if batch.base_offset() < end || batch.last_offset_delta() < 0 {
                return Err(AppendError::OutOfOrder { offset: batch.base_offset(), end });
            }
            // Accept a batch even if it is larger than a segment, because the leader has already accepted it, perhaps
            // with a larger `segment.bytes`.
            end = batch.next_offset();
            taken += batch.size();
            records += batch.record_count().max(0) as u64;
        }
        Ok((taken, records))
    }

    /// Writes as many of the batches as fit into one segment, but at least one, in a single write. Returns their
    /// size.
    fn write_to_one_segment(
        &mut self,
        bytes: &[u8],
        now_ms: i64,
        rolled: &mut bool,
    ) -> std::result::Result<usize, AppendError> {
        let mut batches = Batches::new(bytes).flatten();
        let Some(first) = batches.next() else {
            debug_assert!(false, "`check_fetched` has found whole batches");
            return Ok(bytes.len());
        };
        *rolled |= self.roll_for(&first.header(), now_ms)?;
        let free_space = self.config.segment_bytes.saturating_sub(self.active().size) as usize;
        let base = self.active_segment_base();
        let mut run = first.size();
        for batch in batches {
            let span = batch.last_offset().0.saturating_sub(base.0);
            if run + batch.size() > free_space || span > i64::from(i32::MAX) {
                break;
            }
            run += batch.size();
        }
        let bytes = bytes.get(..run).unwrap_or_default();
        self.write_to_active(&mut [IoSlice::new(bytes)])?;
        for batch in Batches::new(bytes).flatten() {
            self.on_batch_written(&batch.header(), batch.payload())?;
        }
        Ok(run)
    }

    fn validation_rules(&self, context: &AppendContext) -> Rules {
        let config = &self.config;
        Rules {
            api_version: context.api_version,
            now_ms: context.now_ms,
            timestamp_type: config.message_timestamp_type,
            timestamp_before_max_ms: config.message_timestamp_before_max_ms,
            timestamp_after_max_ms: config.message_timestamp_after_max_ms,
            compacted: config.compact,
            batch_bytes_max: config.max_message_bytes as usize,
            codec: config.target_codec(),
            decompressed_bytes_max: config.decompressed_bytes_max,
            trust_compressed: config.trust_compressed,
        }
    }

    fn answer_to_duplicate(&self, batch: &BatchMetadata) -> Appended {
        Appended {
            base_offset: batch.first_offset(),
            last_offset: batch.last_offset,
            max_timestamp: batch.timestamp,
            // Kafka answers a retry with the timestamp of the batch, whatever the topic's timestamp type is.
            log_append_time: batch.timestamp,
            log_start_offset: self.start_offset,
            duplicate: true,
            rolled: false,
        }
    }

    fn rebuild_batch(
        &self,
        valid: &Validated<'_>,
        leader_epoch: LeaderEpoch,
        rules: &Rules,
    ) -> std::result::Result<Cow<'static, [u8]>, AppendError> {
        let own = valid.batch.codec().map_or(Compression::NONE, Compression::new);
        let options = RebuildOptions {
            compression: self.config.compression.unwrap_or(own),
            base_offset: self.end_offset,
            leader_epoch,
            log_append_time: (valid.timestamp_type == TimestampType::LogAppendTime)
                .then_some(valid.max_timestamp),
            decompressed_bytes_max: rules.decompressed_bytes_max,
        };
        let bytes = rebuild(&valid.batch, &options).map_err(|error| match error {
            RebuildError::Record(error) => AppendError::Refused(Refusal::Structure(error)),
            RebuildError::Build(error) => AppendError::Corrupt(error.to_string()),
        })?;
        if bytes.len() > rules.batch_bytes_max {
            return Err(Refusal::TooLarge { size: bytes.len(), max: rules.batch_bytes_max }.into());
        }
        Ok(Cow::Owned(bytes.to_vec()))
    }

    /// Writes the batch and updates the log's state. If the batch must not go into the active segment, begins a new
    /// segment first and returns true.
    fn write_batch(
        &mut self,
        header: &PatchedHeader,
        payload: &[u8],
        now_ms: i64,
    ) -> std::result::Result<bool, AppendError> {
        let (size, max) = (header.header().size(), self.config.segment_bytes as usize);
        if size > max {
            return Err(AppendError::LargerThanSegment { size, max });
        }
        let rolled = self.roll_for(&header.header(), now_ms)?;
        self.write_to_active(&mut [IoSlice::new(header.bytes()), IoSlice::new(payload)])?;
        self.clear_uncertain_offset();
        self.on_batch_written(&header.header(), payload)?;
        Ok(rolled)
    }

    /// As `write_batch`, for several batches in one write.
    fn write_batches(
        &mut self,
        batches: &[(PatchedHeader, &[u8])],
        size: usize,
        now_ms: i64,
    ) -> std::result::Result<bool, AppendError> {
        let [(first, _), .., (last, _)] = batches else {
            let [(header, payload)] = batches else { return Ok(false) };
            return self.write_batch(header, payload, now_ms);
        };
        let max = self.config.segment_bytes as usize;
        if size > max {
            return Err(AppendError::LargerThanSegment { size, max });
        }
        let mut rolled = self.roll_for(&first.header(), now_ms)?;
        let active = self.active();
        let fits = active.size as usize + size <= max
            && active.relative_offset(last.header().last_offset()).is_some();
        if !fits {
            rolled |= self.roll(now_ms)?;
        }
        let mut buffers = Vec::with_capacity(2 * batches.len());
        for (header, payload) in batches {
            buffers.extend([IoSlice::new(header.bytes()), IoSlice::new(payload)]);
        }
        self.write_to_active(&mut buffers)?;
        self.clear_uncertain_offset();
        for (header, payload) in batches {
            self.on_batch_written(&header.header(), payload)?;
        }
        Ok(rolled)
    }

    fn write_to_active(&mut self, buffers: &mut [IoSlice<'_>]) -> Result<()> {
        let folder = &self.folder;
        let active = self.segments.back_mut().expect("a log has a segment");
        active.prepare_append(folder)?;
        self.durability.write(folder, active, buffers, self.config.flush_messages <= 1)
    }

    /// Updates the log's state after a batch was written to the file. The log end offset is then the offset after that
    /// batch.
    fn on_batch_written(&mut self, header: &Header<'_>, payload: &[u8]) -> Result<()> {
        debug_assert!(header.base_offset() >= self.end_offset, "no offset is written twice");
        let interval = self.config.index_interval_bytes;
        self.active().add_batch(header, interval);
        self.end_offset = header.next_offset();
        self.epochs.assign(header.leader_epoch(), header.base_offset());
        if let Some(completed) = self.update_producer(header, payload)
            && completed.aborted
        {
            self.add_aborted_transaction(self.segments.len() - 1, &completed)?;
        }
        Ok(())
    }

    /// Updates the state of the producer that sent the batch. If the batch is a marker, returns the transaction that it
    /// has ended.
    pub(super) fn update_producer(
        &mut self,
        header: &Header<'_>,
        payload: &[u8],
    ) -> Option<CompletedTransaction> {
        if !header.has_producer_id() {
            return None;
        }
        if !header.is_control() {
            self.producers.on_batch_appended(header);
            return None;
        }
        let (coordinator_epoch, aborted) = read_marker(header, payload)?;
        self.producers.on_marker_appended(header, coordinator_epoch, aborted)
    }

    pub(super) fn add_aborted_transaction(
        &mut self,
        index: usize,
        completed: &CompletedTransaction,
    ) -> Result<()> {
        let aborted = AbortedTransaction {
            producer_id: completed.producer_id,
            first_offset: completed.first_offset,
            last_offset: completed.last_offset,
            last_stable_offset: completed.last_stable_offset,
        };
        let segment = &mut self.segments[index];
        self.segments_with_aborts.insert(segment.base);
        segment.transaction_index.add(aborted);
        // A full disk is not an error here: the transaction index entry stays in memory, and the next flush writes it.
        had_resources(segment.transaction_index.write(&self.folder, segment.base)).map(drop)
    }
}

/// The coordinator epoch of a marker, and whether it aborts the transaction. `None` if the batch is not a marker.
fn read_marker(header: &Header<'_>, payload: &[u8]) -> Option<(i32, bool)> {
    let mut bytes = header.bytes().to_vec();
    bytes.extend_from_slice(payload);
    let batch = Batch::exact(&bytes).ok()?;
    let data = batch.data(payload.len().saturating_mul(64).max(1024)).ok()?;
    let record = batch.records(&data).next()?.ok()?;
    let decoded = ControlRecord::decode(record.key?, record.value?).ok()??;
    match decoded {
        ControlRecord::Commit(end) => Some((end.coordinator_epoch, false)),
        ControlRecord::Abort(end) => Some((end.coordinator_epoch, true)),
        other => {
            debug_assert!(!matches!(other.control_type(), ControlType::Abort | ControlType::Commit));
            None
        }
    }
}
