//! Writes Kafka's primitive types. Large record sets and file ranges are not copied into the buffer, but are output as
//! separate chunks. The writer stores its first error, and `Message::encode` reports it.

use bytes::{BufMut, Bytes, BytesMut};
use platform::FileSlice;
use types::Uuid;

use crate::record_set::RecordsPart;
use crate::{EncodeError, Part, Records, Str};

/// Records of at least this size become a separate chunk. Copying smaller ones costs less than sending them
/// separately.
const SHARED_BYTES_MIN: usize = 4096;
/// The size of the new buffer that is allocated after a records chunk. It is large enough to hold the non-record fields
/// of many partitions.
const BUFFER_SIZE: usize = 1024;
/// After a records chunk, a new buffer is allocated if the current buffer has less free space than this. The amount is
/// enough for one partition's fields.
const FREE_SPACE_MIN: usize = 128;

/// A part of a frame. Chunks are sent in order.
#[derive(Clone, Debug)]
pub enum Chunk {
    Bytes(Bytes),
    File(FileSlice),
}

impl Chunk {
    #[inline]
    pub fn size(&self) -> u64 {
        match self {
            Chunk::Bytes(bytes) => bytes.len() as u64,
            Chunk::File(slice) => slice.size,
        }
    }
}

#[derive(Debug, Default)]
pub struct Writer {
    /// The first chunk. It stays mutable so that `finish_frame` can fill in the frame's size prefix.
    head: Option<BytesMut>,
    /// The finished chunks that follow `head`.
    chunks: Vec<Chunk>,
    buffer: BytesMut,
    flexible: bool,
    error: Option<EncodeError>,
}

impl Writer {
    pub fn new() -> Writer {
        Writer::default()
    }

    #[inline]
    pub fn with_capacity(bytes: usize) -> Writer {
        Writer { buffer: BytesMut::with_capacity(bytes), ..Writer::default() }
    }

    /// Creates a writer for a whole frame and reserves space for the size prefix. The caller must call `finish_frame`
    /// to fill it in.
    pub fn frame() -> Writer {
        let mut writer = Writer::with_capacity(256);
        writer.i32(0);
        writer
    }

    pub fn is_flexible(&self) -> bool {
        self.flexible
    }

    pub fn set_flexible(&mut self, flexible: bool) {
        self.flexible = flexible;
    }

    /// Returns the first encoding error, if any write has failed.
    pub fn check(&self) -> Result<(), EncodeError> {
        self.error.map_or(Ok(()), Err)
    }

    #[cold]
    pub fn fail(&mut self, error: EncodeError) {
        self.error.get_or_insert(error);
    }

    /// How many bytes were written so far, including file ranges.
    #[inline]
    pub fn size(&self) -> u64 {
        let head = self.head.as_ref().map_or(0, BytesMut::len) as u64;
        head + self.chunks.iter().map(Chunk::size).sum::<u64>() + self.buffer.len() as u64
    }

    pub fn finish(mut self) -> Vec<Chunk> {
        self.end_chunk();
        let mut chunks = Vec::with_capacity(self.chunks.len() + 1);
        chunks.extend(self.head.map(|head| Chunk::Bytes(head.freeze())));
        chunks.append(&mut self.chunks);
        chunks
    }

    /// Writes the size of the frame at its start and returns the chunks.
    pub fn finish_frame(mut self) -> Result<Vec<Chunk>, EncodeError> {
        self.check()?;
        let size = self.size().saturating_sub(4);
        let size = i32::try_from(size).map_err(|_| EncodeError::TooLong(size as usize))?;
        self.end_chunk();
        if let Some(mut size_field) = self.head.as_mut().and_then(|head| head.get_mut(..4)) {
            size_field.put_i32(size);
        }
        Ok(self.finish())
    }

    /// Returns all bytes in one piece. It is an error if a file range was written.
    pub fn into_bytes(self) -> Result<Bytes, EncodeError> {
        if self.head.is_none() && self.chunks.is_empty() {
            return Ok(self.buffer.freeze());
        }
        let mut bytes_written = Vec::with_capacity(usize::try_from(self.size()).unwrap_or_default());
        for chunk in self.finish() {
            match chunk {
                Chunk::Bytes(bytes) => bytes_written.extend_from_slice(&bytes),
                Chunk::File(_) => return Err(EncodeError::FileSlice),
            }
        }
        Ok(Bytes::from(bytes_written))
    }

    /// Turns the buffered bytes into a finished chunk. The chunk is split off the buffer and shares its allocation.
    fn end_chunk(&mut self) {
        if self.buffer.is_empty() {
            return;
        }
        let chunk = self.buffer.split();
        if self.head.is_none() && self.chunks.is_empty() {
            self.head = Some(chunk);
        } else {
            self.chunks.push(Chunk::Bytes(chunk.freeze()));
        }
    }

    /// Adds records as a separate chunk, after the fields written so far.
    fn push_chunk(&mut self, chunk: Chunk) {
        self.end_chunk();
        self.chunks.push(chunk);
        // Allocate a new buffer only when the current one is nearly full, so that one buffer holds the fields of many
        // partitions.
        if self.buffer.capacity() < FREE_SPACE_MIN {
            self.buffer = BytesMut::with_capacity(BUFFER_SIZE);
        }
    }

    #[inline]
    pub fn raw(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    pub fn bool(&mut self, value: bool) {
        self.buffer.put_u8(u8::from(value));
    }

    #[inline]
    pub fn i8(&mut self, value: i8) {
        self.raw(&value.to_be_bytes());
    }

    #[inline]
    pub fn i16(&mut self, value: i16) {
        self.raw(&value.to_be_bytes());
    }

    pub fn u16(&mut self, value: u16) {
        self.raw(&value.to_be_bytes());
    }

    #[inline]
    pub fn i32(&mut self, value: i32) {
        self.raw(&value.to_be_bytes());
    }

    pub fn u32(&mut self, value: u32) {
        self.raw(&value.to_be_bytes());
    }

    #[inline]
    pub fn i64(&mut self, value: i64) {
        self.raw(&value.to_be_bytes());
    }

    pub fn f64(&mut self, value: f64) {
        self.raw(&value.to_be_bytes());
    }

    pub fn uuid(&mut self, value: Uuid) {
        self.raw(&value.0);
    }

    pub fn uvarint(&mut self, mut value: u32) {
        while value >= 0x80 {
            self.buffer.put_u8(value as u8 | 0x80);
            value >>= 7;
        }
        self.buffer.put_u8(value as u8);
    }

    /// Writes a length or count, in the compact encoding if the message version is flexible. `None` is written as null.
    fn length(&mut self, length: Option<usize>, is_int16: bool) {
        let length_max = if !self.flexible && is_int16 { i16::MAX as usize } else { i32::MAX as usize };
        let size = length.unwrap_or_default();
        if size > length_max {
            return self.fail(EncodeError::TooLong(size));
        }
        match (self.flexible, is_int16) {
            (true, _) => self.uvarint(length.map_or(0, |length| length as u32 + 1)),
            (false, true) => self.i16(length.map_or(-1, |length| length as i16)),
            (false, false) => self.i32(length.map_or(-1, |length| length as i32)),
        }
    }

    fn null(&mut self, nullable: bool, is_int16: bool) {
        if !nullable {
            self.fail(EncodeError::Null);
        }
        self.length(None, is_int16);
    }

    pub fn string(&mut self, text: &Str) {
        self.length(Some(text.as_bytes_ref().len()), true);
        self.raw(text.as_bytes_ref());
    }

    /// Writes a string that may be null. Null is an error unless `nullable` says that this message version allows it.
    pub fn nullable_string(&mut self, nullable: bool, text: &Option<Str>) {
        match text {
            Some(text) => self.string(text),
            None => self.null(nullable, true),
        }
    }

    pub fn bytes(&mut self, bytes: &Bytes) {
        self.length(Some(bytes.len()), false);
        self.bytes_or_chunk(bytes);
    }

    pub fn nullable_bytes(&mut self, nullable: bool, bytes: &Option<Bytes>) {
        match bytes {
            Some(bytes) => self.bytes(bytes),
            None => self.null(nullable, false),
        }
    }

    fn bytes_or_chunk(&mut self, bytes: &Bytes) {
        if bytes.len() < SHARED_BYTES_MIN {
            self.raw(bytes);
        } else {
            self.push_chunk(Chunk::Bytes(bytes.clone()));
        }
    }

    fn file(&mut self, slice: &FileSlice) {
        if slice.size > 0 {
            self.push_chunk(Chunk::File(slice.clone()));
        }
    }

    pub fn records(&mut self, nullable: bool, records: &Records) {
        if matches!(records, Records::Null) {
            return self.null(nullable, false);
        }
        self.length(Some(usize::try_from(records.size()).unwrap_or(usize::MAX)), false);
        match records {
            Records::Empty | Records::Null => {}
            Records::Bytes(bytes) => self.bytes_or_chunk(bytes),
            Records::File(slice) => self.file(slice),
            Records::Many(parts) => {
                for part in parts {
                    match part {
                        RecordsPart::Bytes(bytes) => self.bytes_or_chunk(bytes),
                        RecordsPart::File(slice) => self.file(slice),
                    }
                }
            }
        }
    }

    pub fn array<T: Part>(&mut self, elements: &[T], version: i16) {
        self.length(Some(elements.len()), false);
        for element in elements {
            element.write(self, version);
        }
    }

    pub fn nullable_array<T: Part>(&mut self, nullable: bool, elements: &Option<Vec<T>>, version: i16) {
        match elements {
            Some(elements) => self.array(elements, version),
            None => self.null(nullable, false),
        }
    }

    pub fn nullable_part<T: Part>(&mut self, nullable: bool, part: &Option<T>, version: i16) {
        self.i8(if part.is_some() { 1 } else { -1 });
        match part {
            Some(part) => part.write(self, version),
            None if nullable => {}
            None => self.fail(EncodeError::Null),
        }
    }

    /// Writes how many tagged fields follow. Versions without tagged fields have no such count.
    pub fn tag_count(&mut self, count: u32) {
        if self.flexible {
            self.uvarint(count);
        }
    }

    /// Writes a tagged field. The field's size precedes its data, so one byte is reserved for the size, and more bytes
    /// are inserted in the rare case that it does not fit. Tagged fields never contain records, so the whole field
    /// stays within one buffer.
    pub fn tag(&mut self, tag: u32, field: impl FnOnce(&mut Writer)) {
        self.uvarint(tag);
        let at = self.buffer.len();
        self.buffer.put_u8(0);
        field(self);
        let size = self.buffer.len().saturating_sub(at + 1);
        match self.buffer.get_mut(at) {
            Some(byte) if size < 0x80 => *byte = size as u8,
            _ => self.insert_size(at, size),
        }
    }

    #[cold]
    fn insert_size(&mut self, at: usize, size: usize) {
        let tail = self.buffer.get(at + 1..).unwrap_or_default().to_vec();
        self.buffer.truncate(at);
        self.uvarint(size as u32);
        self.buffer.extend_from_slice(&tail);
    }

    /// Records an error for a field that does not exist in this version and whose value must not be silently dropped.
    #[cold]
    pub fn unsupported(&mut self, field: &'static str, version: i16) {
        self.fail(EncodeError::UnsupportedField { field, version });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(flexible: bool, write: impl FnOnce(&mut Writer)) -> Result<Bytes, EncodeError> {
        let mut writer = Writer::new();
        writer.set_flexible(flexible);
        write(&mut writer);
        writer.check()?;
        writer.into_bytes()
    }

    #[test]
    fn varints_have_one_to_five_bytes() {
        for (value, bytes) in
            [(0, &[0][..]), (127, &[0x7f]), (128, &[0x80, 1]), (u32::MAX, &[255, 255, 255, 255, 15])]
        {
            assert_eq!(written(true, |w| w.uvarint(value)).unwrap(), bytes);
        }
    }

    #[test]
    fn only_flexible_versions_can_hold_long_strings() {
        let text = Some(Str::from("x".repeat(40_000)));
        assert_eq!(written(false, |w| w.nullable_string(true, &text)), Err(EncodeError::TooLong(40_000)));
        assert_eq!(written(true, |w| w.nullable_string(true, &text)).unwrap().len(), 40_003);
    }

    #[test]
    fn null_is_an_error_unless_the_version_allows_it() {
        assert_eq!(written(false, |w| w.nullable_array::<i32>(false, &None, 0)), Err(EncodeError::Null));
        assert_eq!(written(false, |w| w.nullable_array::<i32>(true, &None, 0)).unwrap(), &[255; 4][..]);
    }

    #[test]
    fn the_size_of_a_tagged_field_may_need_two_bytes() {
        for size in [0usize, 1, 127, 128, 300, 20_000] {
            let bytes = written(true, |w| w.tag(5, |w| w.raw(&vec![7; size]))).unwrap();
            let mut reader = crate::Reader::new(bytes);
            assert_eq!((reader.uvarint(), reader.uvarint() as usize, reader.remaining()), (5, size, size));
        }
    }

    #[test]
    fn a_frame_begins_with_its_size() {
        for records in [0, 1, SHARED_BYTES_MIN] {
            let mut writer = Writer::frame();
            writer.i16(3);
            writer.records(true, &Records::Bytes(Bytes::from(vec![1; records])));
            let chunks = writer.finish_frame().unwrap();
            let size = chunks.iter().map(Chunk::size).sum::<u64>() as u32;
            let Chunk::Bytes(first) = &chunks[0] else { panic!("a file") };
            assert_eq!(first[..4], (size - 4).to_be_bytes());
        }
    }

    #[test]
    fn large_records_are_shared_and_small_ones_copied() {
        let large = Bytes::from(vec![1; SHARED_BYTES_MIN]);
        let mut writer = Writer::new();
        writer.i16(3);
        writer.records(true, &Records::Bytes(large.clone()));
        writer.records(true, &Records::Bytes(Bytes::from_static(b"ab")));
        let chunks = writer.finish();
        assert_eq!(chunks.iter().map(Chunk::size).collect::<Vec<_>>(), [6, 4096, 6]);
        assert!(matches!(&chunks[1], Chunk::Bytes(bytes) if bytes.as_ptr() == large.as_ptr()));
    }
}
