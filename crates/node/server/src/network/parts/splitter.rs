//! Splits a Produce request at partition boundaries while it is still arriving. The buffer always has the layout of a
//! request: the header, the top-level fields, and then the topics. A split has two steps. First, the part in the buffer
//! is turned into a complete request: its topic and partition counts are overwritten in place, and the current topic
//! and the request are terminated. Then a new buffer is started with the header, the top-level fields and the current
//! topic.

use bytes::BytesMut;
use protocol::messages::produce_request::ProduceRequest;
use protocol::{ApiKey, Message};

use super::cursor::{Cursor, ReadError};
use super::{Frame, Part};
use crate::network::request_memory::count_until_dropped;

/// The maximum size of everything before the topics array in a Produce request. No real client exceeds it, and a
/// request that does is not split.
const PREFIX_MAX: usize = 128 << 10;
/// The first Produce version that identifies topics by id instead of by name.
const TOPIC_IDS_FROM: i16 = 13;

/// The size thresholds for splitting a Produce request into parts.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// A frame that is larger than this may be split.
    pub frame_min: usize,
    /// The buffer size for one part of a split request. It fits in a CPU core's private cache with space to spare.
    pub part: usize,
    /// A part counts as full when fewer than this many bytes of its buffer are free.
    pub margin: usize,
}

impl Sizes {
    pub const USUAL: Sizes = Sizes { frame_min: 4 << 20, part: 1 << 20, margin: 64 << 10 };
}

/// The request being split is malformed. Parts that were already delivered remain valid, because each is a
/// self-contained request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the client sent a large Produce request that is malformed")]
pub struct Malformed;

/// Whether to split a frame, as decided from its first bytes.
#[derive(Debug)]
pub enum SplitDecision {
    /// Too few bytes have arrived to decide.
    NeedsMore,
    /// The frame is not split, because it is not a Produce request, has an unknown version, or is invalid. An invalid
    /// frame is reported once it has arrived completely.
    Whole,
    Split(Box<Splitter>),
}

/// How far the request has been parsed, and where its topic and partition counts are in the buffer.
#[derive(Clone, Copy, Debug, Default)]
struct ParsePosition {
    at: usize,
    /// The number of topics that the parser has not reached yet.
    topics_left: usize,
    /// Whether the parser is inside a topic. The next two fields count that topic's partitions: those that the parser
    /// has not reached yet, and those that are in this buffer.
    in_topic: bool,
    partitions_left: usize,
    partitions: usize,
    /// The number of topics parsed so far in the current part.
    topics: usize,
    /// Byte positions for the last topic in the current part: where the topic starts, and where its partition count
    /// starts and ends.
    topic_at: usize,
    count_at: usize,
    count_end: usize,
    /// Whether the whole request has been parsed.
    ended: bool,
}

/// Splits one request. After each read, the caller calls `scan`, and calls `take_part` for as long as `scan` returns
/// true. When the frame is complete, `last` returns the final part.
#[derive(Debug)]
pub struct Splitter {
    sizes: Sizes,
    api_version: i16,
    flexible: bool,
    /// The bytes that every part starts with: the request header and the fields up to and including the topic count.
    /// The count is patched for each part.
    prefix: Box<[u8]>,
    topics_at: usize,
    position: ParsePosition,
    /// The most recently parsed position at which the request can be split.
    boundary: Option<ParsePosition>,
    /// A lower bound on the position at which the partially received field ends.
    needed: usize,
    /// Whether the current part begins by continuing the previous part's last topic.
    continues_topic: bool,
}

impl Splitter {
    /// Decides whether to split a frame. `end` is its complete length.
    pub fn begin(arrived: &[u8], end: usize, sizes: Sizes) -> SplitDecision {
        match Splitter::read_prefix(arrived, end, sizes) {
            Ok(Some(splitter)) => SplitDecision::Split(Box::new(splitter)),
            Err(ReadError::Incomplete(_)) if arrived.len() < PREFIX_MAX => SplitDecision::NeedsMore,
            _ => SplitDecision::Whole,
        }
    }

    fn read_prefix(arrived: &[u8], end: usize, sizes: Sizes) -> Result<Option<Splitter>, ReadError> {
        let mut cursor = Cursor::new(arrived, 0, end, false);
        if cursor.i16()? != ApiKey::Produce as i16 {
            return Ok(None);
        }
        let api_version = cursor.i16()?;
        if !ProduceRequest::VERSIONS.contains(api_version) {
            return Ok(None);
        }
        // Skip the correlation id and the client id. The client id uses the non-compact string encoding in all
        // versions.
        cursor.skip(4)?;
        cursor.nullable_string()?;
        let flexible = ProduceRequest::is_flexible(api_version);
        cursor.flexible = flexible;
        cursor.tags()?;
        // Skip the transactional id, acks and timeout.
        if !ApiKey::Produce.is_legacy(api_version) {
            cursor.nullable_string()?;
        }
        cursor.skip(2 + 4)?;
        let topics_at = cursor.at;
        let topics_left = cursor.count()?;
        let at = cursor.at;
        let Some(prefix) = arrived.get(..at).filter(|prefix| prefix.len() <= PREFIX_MAX) else {
            return Ok(None);
        };
        Ok(Some(Splitter {
            sizes,
            api_version,
            flexible,
            prefix: Box::from(prefix),
            topics_at,
            position: ParsePosition { at, topics_left, ..ParsePosition::default() },
            boundary: None,
            needed: 0,
            continues_topic: false,
        }))
    }

    /// Parses the bytes received so far. `end` is the position in `buffer` at which the frame will end. Returns true if
    /// the buffer is full and a part can be split off.
    pub fn scan(&mut self, buffer: &mut BytesMut, end: usize) -> Result<bool, Malformed> {
        while !self.position.ended {
            match self.next(buffer, end) {
                Ok(next) => self.position = next,
                Err(ReadError::Incomplete(needed)) => {
                    self.needed = needed;
                    break;
                }
                Err(ReadError::Malformed) => return Err(Malformed),
            }
            if self.position.is_boundary() {
                self.boundary = Some(self.position);
            }
        }
        let full = buffer.len().saturating_add(self.sizes.margin) >= self.sizes.part;
        let enough = self.boundary.is_some_and(|boundary| boundary.at >= self.sizes.part / 2);
        Ok(full && enough && !self.position.ended)
    }

    /// Reads one element: the start of a topic, a partition, the end of a topic, or the end of the request.
    fn next(&self, buffer: &mut BytesMut, end: usize) -> Result<ParsePosition, ReadError> {
        let mut position = self.position;
        let mut cursor = Cursor::new(buffer, position.at, end, self.flexible);
        if position.in_topic && position.partitions_left > 0 {
            cursor.skip(4)?;
            cursor.nullable_bytes()?;
            cursor.tags()?;
            position.partitions_left -= 1;
            position.partitions += 1;
            position.at = cursor.at;
        } else if position.in_topic {
            cursor.tags()?;
            position.in_topic = false;
            position.at = cursor.at;
            self.put_count(buffer, position.count_at, position.count_end, position.partitions);
        } else if position.topics_left > 0 {
            position.topic_at = position.at;
            if self.api_version >= TOPIC_IDS_FROM {
                cursor.skip(16)?
            } else {
                cursor.string()?
            }
            position.count_at = cursor.at;
            position.partitions_left = cursor.count()?;
            position.count_end = cursor.at;
            position.topics_left -= 1;
            position.topics += 1;
            (position.in_topic, position.partitions) = (true, 0);
            position.at = cursor.at;
        } else {
            cursor.tags()?;
            position.ended = true;
            position.at = cursor.at;
        }
        Ok(position)
    }

    /// Removes and returns everything up to the last possible split point as one part. Afterwards `buffer` contains the
    /// beginning of the next part.
    pub fn take_part(&mut self, buffer: &mut BytesMut, missing: usize) -> Option<Frame> {
        let boundary = self.boundary.take()?;
        let topic = boundary.in_topic.then_some(boundary.topic_at..boundary.count_end);
        let topic = topic.and_then(|range| buffer.get(range)).unwrap_or_default();
        let rest = buffer.get(boundary.at..).unwrap_or_default();
        let start_length = self.prefix.len() + topic.len();
        let wanted = self.needed.saturating_sub(boundary.at) + start_length;
        let capacity = self.sizes.part.max(wanted.min(2 * self.sizes.part) + self.sizes.margin);
        let mut next = BytesMut::with_capacity(capacity.min(start_length + rest.len() + missing));
        next.extend_from_slice(&self.prefix);
        next.extend_from_slice(topic);
        next.extend_from_slice(rest);
        let mut part = std::mem::replace(buffer, next);
        part.truncate(boundary.at);
        self.end_part(&mut part, &boundary);
        let frame = self.frame(part, false);
        self.continue_after(boundary, start_length);
        Some(frame)
    }

    /// Turns a part into a valid request: patches its topic and partition counts, and appends the empty tagged-field
    /// sections that close its last topic and the request.
    fn end_part(&self, part: &mut BytesMut, boundary: &ParsePosition) {
        self.put_count(part, self.topics_at, self.prefix.len(), boundary.topics);
        if boundary.in_topic {
            self.put_count(part, boundary.count_at, boundary.count_end, boundary.partitions);
        }
        if self.flexible {
            part.extend_from_slice(if boundary.in_topic { &[0, 0] } else { &[0] });
        }
    }

    fn continue_after(&mut self, boundary: ParsePosition, start_length: usize) {
        self.continues_topic = boundary.in_topic;
        self.needed = 0;
        let topic_at = self.prefix.len();
        self.position = ParsePosition {
            at: start_length,
            topics: usize::from(boundary.in_topic),
            partitions: 0,
            topic_at,
            count_at: topic_at + boundary.count_at.saturating_sub(boundary.topic_at),
            count_end: topic_at + boundary.count_end.saturating_sub(boundary.topic_at),
            ..boundary
        };
    }

    /// Finishes and returns the final part. Called once the whole request has been read.
    pub fn last(&self, mut part: BytesMut) -> Frame {
        self.put_count(&mut part, self.topics_at, self.prefix.len(), self.position.topics);
        self.frame(part, true)
    }

    fn frame(&self, part: BytesMut, is_last: bool) -> Frame {
        let Splitter { api_version, continues_topic, .. } = *self;
        Frame { bytes: count_until_dropped(part), part: Some(Part { api_version, continues_topic, is_last }) }
    }

    /// How many bytes to reserve, beyond the `arrived` bytes, for the rest of the field being received.
    pub fn wanted(&self, arrived: usize) -> usize {
        self.needed.saturating_sub(arrived).saturating_add(self.sizes.margin)
    }

    /// Overwrites a count in place, keeping its width in bytes. The new count must not be larger than the old one. A
    /// varint is allowed to be longer than necessary, so a smaller value is padded with zero bits.
    fn put_count(&self, buffer: &mut BytesMut, from: usize, to: usize, count: usize) {
        let Some(slot) = buffer.get_mut(from..to) else { return };
        if !self.flexible {
            let count = u32::try_from(count).unwrap_or(0).to_be_bytes();
            slot.iter_mut().zip(count).for_each(|(to, from)| *to = from);
            return;
        }
        let mut left = count + 1;
        if let Some((last, others)) = slot.split_last_mut() {
            for byte in others {
                *byte = (left & 0x7f) as u8 | 0x80;
                left >>= 7;
            }
            *last = (left & 0x7f) as u8;
        }
    }
}

impl ParsePosition {
    /// Whether the request can be split here: between two partitions, or after a topic.
    fn is_boundary(&self) -> bool {
        if self.in_topic {
            self.partitions > 0 && self.partitions_left > 0
        } else {
            self.topics > 0 && !self.ended
        }
    }
}
