//! A record as the API shows it: cut for lists, whole on demand, or as a row of a file.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use client::ProducerRecord;
use gateway::Access;
use record_view::{Decoder, Excerpt, Format, Formats, MessageSchema, Outline, Place, Record, Schemas};
use records::TimestampType;
use serde::Serialize;
use utoipa::ToSchema;

use super::walk::{Entry, Found, Transaction};

/// A reader waits this long for a schema, and then shows the bytes.
const SCHEMA_TIMEOUT: Duration = Duration::from_secs(3);

/// A decoder that asks the registry as the caller. It may block, and runs on a worker thread.
pub fn decoder(access: &Access, topic: &str, formats: Formats, is_readable: bool) -> Decoder {
    let registry = access.registry().map(|registry| registry.with_time(SCHEMA_TIMEOUT));
    Decoder::new(topic, formats, Schemas::new(registry, is_readable))
}

/// How much of a record is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    key_bytes: usize,
    value_bytes: usize,
    header_bytes: usize,
    headers: usize,
}

impl Extent {
    /// Has the reason of a connector's dead letter, which is the ninth of ten headers.
    pub const LIST: Extent = Extent { key_bytes: 256, value_bytes: 1024, header_bytes: 512, headers: 16 };
    pub const WHOLE: Extent =
        Extent { key_bytes: usize::MAX, value_bytes: usize::MAX, header_bytes: usize::MAX, headers: 10_000 };
}

/// One record of a topic.
#[derive(Debug, Default, Serialize, ToSchema)]
pub struct Message {
    pub partition: i32,
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// Whether the broker has set the timestamp.
    pub is_append_time: bool,
    pub key: Option<Content>,
    /// Null for a tombstone.
    pub value: Option<Content>,
    /// A list has only the first headers.
    pub headers: Vec<MessageHeader>,
    pub header_count: usize,
    /// Whether any part is cut or left out. The path of this one message gives all of it.
    pub is_cut: bool,
    pub compression: &'static str,
    /// -1 unless the producer is idempotent.
    pub producer_id: i64,
    pub is_transactional: bool,
    /// Set unless the record is committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transaction: Option<Transaction>,
    /// Why key, value and headers are missing. A search cannot look into such a record, and always lists it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// In a list, where the search has matched. The place may lie beyond the cut.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub matches: Vec<Excerpt>,
    /// With `outline=true`, the fields of a value that is cut.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outline: Option<Outline>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MessageHeader {
    pub name: String,
    pub value: Option<Content>,
}

/// A key, a value, or the value of a header.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MessageContent)]
pub struct Content {
    pub format: Format,
    /// JSON stays text here, so that its numbers keep all digits.
    pub text: String,
    /// The number of bytes in the record.
    pub size: usize,
    pub is_cut: bool,
    /// Whether the bytes do not have the format that the caller has chosen.
    pub is_fallback: bool,
    /// The exact bytes of a whole message, unless `text` has exactly these bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base64: Option<String>,
    /// The schema that the bytes or a header name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema: Option<MessageSchema>,
    /// Set if the bytes can be both a number and a value with a schema, or have fields that a chosen schema lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
}

impl Message {
    pub fn new(partition: i32, found: &Found<'_>, decoder: &Decoder, extent: Extent) -> Message {
        let mut message = Message {
            partition,
            offset: found.offset,
            timestamp: found.timestamp,
            is_append_time: found.batch.timestamp_type() == TimestampType::LogAppendTime,
            compression: found.batch.codec().map_or("unknown", |codec| codec.name()),
            producer_id: found.batch.producer_id().0,
            is_transactional: found.batch.is_transactional(),
            transaction: found.transaction,
            ..Message::default()
        };
        match &found.entry {
            Entry::Record(record) => message.fill(&Record::of_batch(partition, record), decoder, extent),
            Entry::TooLarge(size) => {
                message.is_cut = true;
                message.problem = Some(format!("The record has {size} bytes, too many to unpack here."));
            }
            Entry::Damaged(reason) => {
                message.problem = Some(format!("The batch is damaged from here on: {reason}"))
            }
        }
        message
    }

    /// A record that is not sent yet. What the producer or the broker will choose is -1.
    pub fn unsent(record: &ProducerRecord, decoder: &Decoder, extent: Extent) -> Message {
        let mut message = Message {
            partition: record.partition.unwrap_or(-1),
            offset: -1,
            timestamp: record.timestamp.unwrap_or(-1),
            producer_id: -1,
            ..Message::default()
        };
        message.fill(&Record::of_producer(record), decoder, extent);
        message
    }

    fn fill(&mut self, record: &Record<'_>, decoder: &Decoder, extent: Extent) {
        self.header_count = record.header_count();
        let mut is_cut = self.header_count > extent.headers;
        let mut content = |bytes: Option<&[u8]>, place, text_max| {
            let content = Content::new(bytes?, decoder, place, text_max);
            is_cut |= content.is_cut;
            Some(content)
        };
        let [of_key, of_value] = record.places();
        self.key = content(record.key, of_key, extent.key_bytes);
        self.value = content(record.value, of_value, extent.value_bytes);
        let mut has_cut_name = false;
        for header in record.headers().take(extent.headers) {
            has_cut_name |= header.key.len() > extent.header_bytes;
            let name = String::from_utf8_lossy(header.key.get(..extent.header_bytes).unwrap_or(header.key));
            let value = content(header.value, Place::Header, extent.header_bytes);
            self.headers.push(MessageHeader { name: name.into_owned(), value });
        }
        self.is_cut = is_cut || has_cut_name;
    }

    pub const CSV_COLUMNS: [&str; 7] =
        ["partition", "offset", "timestamp", "key", "value", "headers", "problem"];

    /// The cells below `CSV_COLUMNS`: numbers, then texts.
    pub fn csv_cells(self) -> ([i64; 3], [String; 4]) {
        let mut problems = Vec::from_iter(self.problem);
        for content in self.key.iter().chain(&self.value) {
            problems.extend(content.schema.as_ref().and_then(|schema| schema.problem.clone()));
            problems.extend(content.doubt.clone());
        }
        let text = |content: Option<Content>| match content {
            // A cell has escapes in place of line breaks, which would make indented JSON invalid.
            Some(Content { format: Format::Json | Format::JsonSchema, text, .. })
                if text.contains(char::is_control) =>
            {
                record_files::compact(&text)
            }
            content => content.map(|content| content.text).unwrap_or_default(),
        };
        let headers =
            self.headers.into_iter().map(|header| format!("{}={}", header.name, text(header.value)));
        let headers = headers.collect::<Vec<_>>().join("; ");
        let texts = [text(self.key), text(self.value), headers, problems.join("; ")];
        ([self.partition.into(), self.offset, self.timestamp], texts)
    }
}

impl Content {
    fn new(bytes: &[u8], decoder: &Decoder, place: Place<'_>, text_max: usize) -> Content {
        let decoded = decoder.decode(bytes, place, text_max);
        let text = decoded.text.get(..decoded.text.floor_char_boundary(text_max)).unwrap_or_default();
        let needs_bytes = text_max == usize::MAX && text.as_bytes() != bytes;
        Content {
            format: decoded.format,
            text: text.to_owned(),
            size: bytes.len(),
            is_cut: text.len() < decoded.text.len(),
            is_fallback: decoded.is_fallback,
            base64: needs_bytes.then(|| BASE64_STANDARD.encode(bytes)),
            schema: decoded.schema,
            doubt: decoded.doubt,
        }
    }
}
