//! A copy of a batch's header in which a leader changes some fields. The payload stays untouched.

use types::{LeaderEpoch, Offset};

use crate::header::{HEADER_SIZE, Header, TimestampType, at, bit};

/// A modified copy of a batch header, to be written in front of the batch's unchanged payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PatchedHeader {
    bytes: [u8; HEADER_SIZE],
}

impl PatchedHeader {
    pub fn new(header: Header<'_>) -> PatchedHeader {
        PatchedHeader { bytes: *header.bytes }
    }

    pub fn bytes(&self) -> &[u8; HEADER_SIZE] {
        &self.bytes
    }

    pub fn header(&self) -> Header<'_> {
        Header { bytes: &self.bytes }
    }

    /// Sets the base offset. The checksum stays the same, because it does not cover this field.
    #[inline]
    pub fn set_base_offset(&mut self, offset: Offset) {
        self.put(at::BASE_OFFSET, offset.0.to_be_bytes());
    }

    /// Sets the leader epoch. The checksum stays the same, because it does not cover this field.
    #[inline]
    pub fn set_leader_epoch(&mut self, epoch: LeaderEpoch) {
        self.put(at::LEADER_EPOCH, epoch.0.to_be_bytes());
    }

    /// Sets the timestamp type and the max timestamp, and updates the checksum. The existing checksum must be valid,
    /// because the new one is derived from it without reading the payload.
    pub fn set_timestamps(&mut self, kind: TimestampType, max_timestamp: i64) {
        let old = *self;
        let attributes = match kind {
            TimestampType::CreateTime => old.header().attributes() & !bit::LOG_APPEND_TIME,
            TimestampType::LogAppendTime => old.header().attributes() | bit::LOG_APPEND_TIME,
        };
        self.put(at::ATTRIBUTES, attributes.to_be_bytes());
        self.put(at::MAX_TIMESTAMP, max_timestamp.to_be_bytes());
        if *self == old {
            return;
        }
        let bytes_after = (old.header().size() - at::PRODUCER_ID) as u64;
        let (before, after) = (old.timestamp_fields(), self.timestamp_fields());
        let crc = crate::crc::update_crc32c(old.header().crc(), before, after, bytes_after);
        self.put(at::CRC, crc.to_be_bytes());
    }

    /// The header bytes from the attributes field through the max timestamp field.
    fn timestamp_fields(&self) -> &[u8] {
        self.bytes.get(at::ATTRIBUTES..at::PRODUCER_ID).unwrap_or_default()
    }

    fn put<const N: usize>(&mut self, at: usize, value: [u8; N]) {
        if let Some(place) = self.bytes.get_mut(at..).and_then(|rest| rest.first_chunk_mut()) {
            *place = value;
        }
    }
}
