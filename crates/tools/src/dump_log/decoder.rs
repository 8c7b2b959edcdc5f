//! Turns keys and values of records into text or, with a decoder, into JSON.

use records::Record;
use serde_json::{Value, json};

use super::json::{Source, decode};
use super::schema::{Message, parse};
use super::schemas;
use crate::admin::screaming_snake_case;
use crate::options::Parsed;

pub enum Decoder {
    /// Coordinator records, in which the key starts with the record type and the value starts with its version.
    /// `consumer` holds the schemas of the consumer protocol messages that are embedded in the members of a classic
    /// group.
    Coordinator { messages: Vec<Message>, consumer: Vec<Message> },
    /// Records whose value consists of a frame version, the message's type and version, and then the message itself.
    Framed { messages: Vec<Message> },
}

impl Decoder {
    pub fn from_options(parsed: &Parsed) -> Option<Decoder> {
        let coordinator = |texts: &[&str]| Decoder::Coordinator {
            messages: parse(texts),
            consumer: parse(schemas::CONSUMER),
        };
        if parsed.has("offsets-decoder") {
            Some(coordinator(schemas::GROUP))
        } else if parsed.has("transaction-log-decoder") {
            Some(coordinator(schemas::TRANSACTION))
        } else if parsed.has("cluster-metadata-decoder") {
            Some(Decoder::Framed { messages: parse(schemas::METADATA) })
        } else if parsed.has("remote-log-metadata-decoder") {
            Some(Decoder::Framed { messages: parse(schemas::REMOTE_LOG) })
        } else if parsed.has("share-group-state-decoder") {
            Some(coordinator(schemas::SHARE))
        } else {
            None
        }
    }

    /// Formats the record's key and value. Either result is None if that part is not printed.
    pub fn texts(&self, record: &Record<'_>) -> (Option<String>, Option<String>) {
        match self {
            Decoder::Framed { messages } => (None, Some(framed(messages, record.value.unwrap_or_default()))),
            Decoder::Coordinator { messages, consumer } => coordinator(messages, consumer, record),
        }
    }
}

fn framed(messages: &[Message], bytes: &[u8]) -> String {
    let mut source = Source(bytes);
    let mut decode_frame = || {
        let (_, key, version) = (source.uvarint()?, source.uvarint()?, source.uvarint()?);
        let (key, version) = (i16::try_from(key).ok()?, i16::try_from(version).ok()?);
        let message = messages.iter().find(|message| message.key == key)?;
        let data = decode(message, version, &mut source)?;
        Some(
            json!({ "type": screaming_snake_case(&message.name), "version": version, "data": data })
                .to_string(),
        )
    };
    decode_frame()
        .unwrap_or_else(|| format!("Error: {} bytes are not a valid record of this topic", bytes.len()))
}

fn coordinator(
    messages: &[Message],
    consumer: &[Message],
    record: &Record<'_>,
) -> (Option<String>, Option<String>) {
    let mut key = Source(record.key.unwrap_or_default());
    let Some(key_type) = key.int16() else { return (None, None) };
    let offset = record.offset.0;
    let message =
        |suffix: &str| messages.iter().find(|one| one.key == key_type && one.name.ends_with(suffix));
    let Some(key_data) = message("Key").and_then(|message| decode(message, 0, &mut key)) else {
        return (Some(format!("Unknown record type {key_type} at offset {offset}, skipping.")), None);
    };
    let key = json!({ "type": key_type.to_string(), "data": key_data }).to_string();
    let Some(value) = record.value else { return (Some(key), Some("<DELETE>".to_owned())) };
    let mut source = Source(value);
    let value = source.int16().and_then(|version| {
        let mut data = decode(message("Value")?, version, &mut source)?;
        decode_members(&mut data, consumer);
        Some(json!({ "version": version.to_string(), "data": data }).to_string())
    });
    let unknown = || format!("Unknown record version at offset {offset}, skipping.");
    (Some(key), Some(value.unwrap_or_else(unknown)))
}

/// Decodes the subscriptions and assignments in the members of a classic group. The group's record has them as plain
/// bytes.
fn decode_members(data: &mut Value, consumer: &[Message]) {
    if data.get("protocolType").and_then(Value::as_str) != Some("consumer") {
        return;
    }
    let Some(members) = data.get_mut("members").and_then(Value::as_array_mut) else { return };
    for member in members {
        for (name, field) in
            [("ConsumerProtocolSubscription", "subscription"), ("ConsumerProtocolAssignment", "assignment")]
        {
            let Some(slot) = member.get_mut(field) else { continue };
            let Some(bytes) = slot.as_str().and_then(decode_base64) else { continue };
            let mut source = Source(&bytes);
            let message = consumer.iter().find(|message| message.name == name);
            let decoded = source.int16().and_then(|version| decode(message?, version.min(3), &mut source));
            *slot = decoded.unwrap_or(Value::Null);
        }
    }
}

fn decode_base64(text: &str) -> Option<Vec<u8>> {
    const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let (mut out, mut bits, mut count) = (Vec::new(), 0u32, 0);
    for letter in text.trim_end_matches('=').bytes() {
        let value = LETTERS.iter().position(|of| *of == letter)?;
        bits = (bits << 6 | value as u32) & 0xffff;
        count += 6;
        if count >= 8 {
            count -= 8;
            out.push((bits >> count) as u8);
        }
    }
    Some(out)
}
