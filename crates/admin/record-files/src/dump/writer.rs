//! Writes records as lines of a dump. Every line has every field, because DuckDB takes the columns from the first lines.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

use barnabas_schema_client::wire::{Framed, KEY_HEADER, VALUE_HEADER};
use barnabas_schema_client::{Format, SchemaId, Stored};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde::Serialize;
use serde_json::Value;

use super::fields::{Origin, VERSION, fingerprint, is_plain_string, text_checksum, text_of};

/// A record with its bytes as the topic has them.
pub struct Record<'a> {
    pub topic: &'a str,
    pub partition: i32,
    pub offset: i64,
    pub timestamp: i64,
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    /// Names and values.
    pub headers: Vec<(&'a [u8], Option<&'a [u8]>)>,
    /// The schema whose id the key has.
    pub key_schema: Option<Arc<Stored>>,
    /// The schema whose id the value has.
    pub value_schema: Option<Arc<Stored>>,
}

#[derive(Serialize)]
struct Line<'a> {
    barnabas_dump: u32,
    topic: &'a str,
    partition: i32,
    offset: i64,
    timestamp: i64,
    key: Option<Cow<'a, str>>,
    value: Option<Cow<'a, str>>,
    headers: Vec<Header<'a>>,
    key_schema: Option<Origin>,
    value_schema: Option<Origin>,
}

#[derive(Serialize)]
struct Header<'a> {
    name: Cow<'a, str>,
    value: Option<Cow<'a, str>>,
}

/// Writes the records of one cluster.
#[derive(Default)]
pub struct Writer {
    fingerprints: HashMap<SchemaId, String>,
}

impl Writer {
    /// Appends one line. A key or a value that does not fit its schema is written as if it had none.
    pub fn write(&mut self, record: &Record<'_>, out: &mut Vec<u8>) {
        let header = |name: &str| record.headers.iter().rfind(|header| header.0 == name.as_bytes())?.1;
        let (key, key_schema) = self.field(record.key, header(KEY_HEADER), record.key_schema.as_deref());
        let (value, value_schema) =
            self.field(record.value, header(VALUE_HEADER), record.value_schema.as_deref());
        let headers = record
            .headers
            .iter()
            .map(|&(name, value)| Header { name: String::from_utf8_lossy(name), value: value.map(text_of) });
        let line = Line {
            barnabas_dump: VERSION,
            topic: record.topic,
            partition: record.partition,
            offset: record.offset,
            timestamp: record.timestamp,
            key,
            value,
            headers: headers.collect(),
            key_schema,
            value_schema,
        };
        serde_json::to_writer(&mut *out, &line).expect("strings and integers are valid JSON");
        out.push(b'\n');
    }

    fn field<'a>(
        &mut self,
        bytes: Option<&'a [u8]>,
        header: Option<&[u8]>,
        schema: Option<&Stored>,
    ) -> (Option<Cow<'a, str>>, Option<Origin>) {
        match schema.and_then(|schema| self.decode(bytes?, header, schema)) {
            Some((text, origin)) => (Some(text.into()), Some(origin)),
            None => (bytes.map(text_of), None),
        }
    }

    fn decode(&mut self, bytes: &[u8], header: Option<&[u8]>, stored: &Stored) -> Option<(String, Origin)> {
        let framed = Framed::read(header, bytes).ok()?;
        let (message, payload) = framed.payload(stored.schema.format()).ok()?;
        let text = match stored.schema.decode_readable(payload, &message).ok()? {
            // The text keeps all digits of its numbers.
            _ if stored.schema.format() == Format::Json => String::from_utf8_lossy(payload).into_owned(),
            Value::String(text) if is_plain_string(stored) => text,
            value => value.to_string(),
        };
        let mut origin = Origin {
            id: match framed.id {
                SchemaId::Id(id) => Some(id),
                SchemaId::Guid(_) => None,
            },
            name: stored.schema.record_name(&message),
            fingerprint: self.fingerprints.entry(framed.id).or_insert_with(|| fingerprint(stored)).clone(),
            original: BASE64_STANDARD.encode(bytes),
            checksum: String::new(),
        };
        origin.checksum = origin.own_checksum(header) + &text_checksum(&text);
        Some((text, origin))
    }
}
