//! Tagged fields in the header of a request or a response, with which nodes tell each other what Kafka's messages have no field for.

use bytes::Bytes;

use crate::{EncodeError, Reader, RequestHeader, Writer};

/// Values by tag, in ascending order of the tags.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HeaderTags(Vec<(u32, Bytes)>);

impl HeaderTags {
    pub fn insert(&mut self, tag: u32, value: Bytes) {
        match self.0.binary_search_by_key(&tag, |(tag, _)| *tag) {
            Ok(index) => self.0[index].1 = value,
            Err(index) => self.0.insert(index, (tag, value)),
        }
    }

    pub fn get(&self, tag: u32) -> Option<&Bytes> {
        self.0.iter().find(|(other, _)| *other == tag).map(|(_, value)| value)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The tags of a request with header version 2. A malformed header has none; decoding the request reports it.
    pub fn from_frame(frame: Bytes) -> HeaderTags {
        let mut reader = Reader::new(frame);
        let _api_key = reader.i16();
        let _api_version = reader.i16();
        let _correlation_id = reader.i32();
        reader.nullable_string(true);
        HeaderTags::read(reader)
    }

    /// The tags of a response with header version 1.
    pub fn from_response(frame: Bytes) -> HeaderTags {
        let mut reader = Reader::new(frame);
        let _correlation_id = reader.i32();
        HeaderTags::read(reader)
    }

    fn read(mut reader: Reader) -> HeaderTags {
        reader.set_flexible(true);
        let mut tags = Vec::new();
        reader.tags(|reader, tag| tags.push((tag, reader.rest())));
        if reader.failed() { HeaderTags::default() } else { HeaderTags(tags) }
    }

    /// Writes `header`, which must be of version 2, with these tags.
    pub fn encode(&self, header: &RequestHeader, writer: &mut Writer) -> Result<(), EncodeError> {
        writer.set_flexible(false);
        writer.i16(header.api_key);
        writer.i16(header.api_version);
        writer.i32(header.correlation_id);
        writer.nullable_string(true, &header.client_id);
        self.write(writer)
    }

    /// Writes a response header of version 1 with these tags.
    pub fn encode_response(&self, correlation_id: i32, writer: &mut Writer) -> Result<(), EncodeError> {
        writer.i32(correlation_id);
        self.write(writer)
    }

    fn write(&self, writer: &mut Writer) -> Result<(), EncodeError> {
        writer.set_flexible(true);
        writer.tag_count(u32::try_from(self.0.len()).unwrap_or(u32::MAX));
        for (tag, value) in &self.0 {
            writer.tag(*tag, |writer| writer.raw(value));
        }
        writer.check()
    }
}
