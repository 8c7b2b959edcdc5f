//! Turns keys and values of records into text or, with a decoder, into JSON.

use internal_records::{CoordinatorDecoder, Decoded, FramedDecoder, Source};
use records::Record;
use serde_json::json;

use crate::admin::screaming_snake_case;
use crate::options::Parsed;

pub enum Decoder {
    Coordinator(CoordinatorDecoder),
    Framed(FramedDecoder),
}

impl Decoder {
    pub fn from_options(parsed: &Parsed) -> Option<Decoder> {
        if parsed.has("offsets-decoder") {
            Some(Decoder::Coordinator(CoordinatorDecoder::groups()))
        } else if parsed.has("transaction-log-decoder") {
            Some(Decoder::Coordinator(CoordinatorDecoder::transactions()))
        } else if parsed.has("cluster-metadata-decoder") {
            Some(Decoder::Framed(FramedDecoder::metadata()))
        } else if parsed.has("remote-log-metadata-decoder") {
            Some(Decoder::Framed(FramedDecoder::remote_log()))
        } else if parsed.has("share-group-state-decoder") {
            Some(Decoder::Coordinator(CoordinatorDecoder::shares()))
        } else {
            None
        }
    }

    /// Formats the record's key and value. Either result is None if that part is not printed.
    pub fn texts(&self, record: &Record<'_>) -> (Option<String>, Option<String>) {
        match self {
            Decoder::Framed(decoder) => (None, Some(framed(decoder, record.value.unwrap_or_default()))),
            Decoder::Coordinator(decoder) => coordinator(decoder, record),
        }
    }
}

fn framed(decoder: &FramedDecoder, bytes: &[u8]) -> String {
    match decoder.value(bytes) {
        Some(Decoded { name, version, data }) => {
            json!({ "type": screaming_snake_case(name), "version": version, "data": data }).to_string()
        }
        None => format!("Error: {} bytes are not a valid record of this topic", bytes.len()),
    }
}

fn coordinator(decoder: &CoordinatorDecoder, record: &Record<'_>) -> (Option<String>, Option<String>) {
    let key_bytes = record.key.unwrap_or_default();
    let Some(key_type) = Source(key_bytes).int16() else { return (None, None) };
    let offset = record.offset.0;
    let Some(key) = decoder.key(key_bytes) else {
        return (Some(format!("Unknown record type {key_type} at offset {offset}, skipping.")), None);
    };
    let key = json!({ "type": key_type.to_string(), "data": key.data }).to_string();
    let value = match record.value.map(|value| decoder.value(key_bytes, value)) {
        None => "<DELETE>".to_owned(),
        Some(None) => format!("Unknown record version at offset {offset}, skipping."),
        Some(Some(value)) => json!({ "version": value.version.to_string(), "data": value.data }).to_string(),
    };
    (Some(key), Some(value))
}
