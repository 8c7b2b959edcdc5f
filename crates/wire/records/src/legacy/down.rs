//! Down-conversion: batches become uncompressed messages. Unlike a wrapper, those can begin and end within a batch, so
//! an old client also reads batches that exceed its fetch size, or have a codec that it lacks.

use types::Offset;

use super::message::{encode, encoded_size, refusal};
use crate::{Batches, Refusal, TimestampType};

/// Builds the message set for one partition of a fetch response.
#[derive(Debug)]
pub struct DownConverter {
    magic: i8,
    bytes_max: usize,
    /// The first message may exceed `bytes_max`.
    pub messages: Vec<u8>,
    /// The first offset that is neither converted nor skipped.
    pub next_offset: Offset,
    /// Whether a record was left out for its size.
    pub is_full: bool,
    /// The uncompressed size of the batches that were read, as a measure of the work.
    pub scanned_bytes: usize,
}

impl DownConverter {
    pub fn new(magic: i8, next_offset: Offset, bytes_max: usize) -> DownConverter {
        DownConverter {
            magic,
            bytes_max,
            messages: Vec::new(),
            next_offset,
            is_full: false,
            scanned_bytes: 0,
        }
    }

    /// Converts the whole batches in `bytes`, except for transaction markers. After an error, `messages` has the records
    /// before the bad one.
    pub fn push(&mut self, bytes: &[u8], batch_bytes_max: usize) -> Result<(), Refusal> {
        for batch in Batches::new(bytes) {
            // Headers are dropped, so the size of the output alone would not limit the work.
            if self.scanned_bytes >= self.bytes_max && !self.messages.is_empty() {
                self.is_full = true;
                break;
            }
            let batch = batch.map_err(Refusal::Corrupt)?;
            batch.verify_crc().map_err(Refusal::Corrupt)?;
            let has_append_time = batch.timestamp_type() == TimestampType::LogAppendTime;
            let data = batch.data(batch_bytes_max).map_err(refusal)?;
            self.scanned_bytes += data.len();
            for record in batch.records(&data) {
                let record = record.map_err(refusal)?;
                if batch.is_control() || record.offset < self.next_offset {
                    continue;
                }
                let size = self.messages.len() + encoded_size(&record, self.magic);
                if size > self.bytes_max && !self.messages.is_empty() {
                    self.is_full = true;
                    return Ok(());
                }
                encode(&record, self.magic, has_append_time, &mut self.messages);
                self.next_offset = Offset(record.offset.0.saturating_add(1));
            }
            self.next_offset = self.next_offset.max(batch.next_offset());
        }
        Ok(())
    }
}
