//! The two layouts of internal records: those of the coordinators, and framed ones.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;

use crate::json::{Source, decode};
use crate::schema::{Message, parse};
use crate::schemas;

/// A decoded key or value.
#[derive(Debug)]
pub struct Decoded<'a> {
    /// The name of its schema, such as `OffsetCommitKey`.
    pub name: &'a str,
    /// The version of its schema. Keys have version 0.
    pub version: i16,
    /// Its fields, with the names of Kafka's tools.
    pub data: Value,
}

/// Decodes a coordinator's records. The key starts with the record type, and the value starts with its version.
pub struct CoordinatorDecoder {
    messages: Vec<Message>,
    /// The messages of the consumer protocol, which are embedded in the members of a classic group.
    consumer: Vec<Message>,
}

impl CoordinatorDecoder {
    /// The decoder of `__consumer_offsets`.
    pub fn groups() -> CoordinatorDecoder {
        CoordinatorDecoder { messages: parse(schemas::GROUP), consumer: parse(schemas::CONSUMER) }
    }

    /// The decoder of `__transaction_state`.
    pub fn transactions() -> CoordinatorDecoder {
        CoordinatorDecoder { messages: parse(schemas::TRANSACTION), consumer: Vec::new() }
    }

    /// The decoder of `__share_group_state`.
    pub fn shares() -> CoordinatorDecoder {
        CoordinatorDecoder { messages: parse(schemas::SHARE), consumer: Vec::new() }
    }

    /// Returns `None` if the record type is unknown or the key is damaged.
    pub fn key(&self, key: &[u8]) -> Option<Decoded<'_>> {
        let mut source = Source(key);
        let message = self.message(source.int16()?, "Key")?;
        Some(Decoded { name: &message.name, version: 0, data: decode(message, 0, &mut source)? })
    }

    /// Decodes the value of the record with this key. Returns `None` if the type is unknown or the value is damaged.
    pub fn value(&self, key: &[u8], value: &[u8]) -> Option<Decoded<'_>> {
        let message = self.message(Source(key).int16()?, "Value")?;
        let mut source = Source(value);
        let version = source.int16()?;
        let mut data = decode(message, version, &mut source)?;
        self.decode_members(&mut data);
        Some(Decoded { name: &message.name, version, data })
    }

    fn message(&self, record_type: i16, suffix: &str) -> Option<&Message> {
        self.messages.iter().find(|one| one.key == record_type && one.name.ends_with(suffix))
    }

    /// Decodes the subscriptions and assignments in the members of a classic group. The group's record has them as
    /// plain bytes.
    fn decode_members(&self, data: &mut Value) {
        const FIELDS: [(&str, &str); 2] =
            [("ConsumerProtocolSubscription", "subscription"), ("ConsumerProtocolAssignment", "assignment")];
        if data.get("protocolType").and_then(Value::as_str) != Some("consumer") {
            return;
        }
        let Some(members) = data.get_mut("members").and_then(Value::as_array_mut) else { return };
        for member in members {
            for (name, field) in FIELDS {
                let Some(slot) = member.get_mut(field) else { continue };
                let Some(Ok(bytes)) = slot.as_str().map(|text| BASE64_STANDARD.decode(text)) else {
                    continue;
                };
                let mut source = Source(&bytes);
                let message = self.consumer.iter().find(|message| message.name == name);
                let decoded =
                    source.int16().and_then(|version| decode(message?, version.min(3), &mut source));
                *slot = decoded.unwrap_or(Value::Null);
            }
        }
    }
}

/// Decodes values that consist of a frame version, the message's type and version, and then the message itself.
pub struct FramedDecoder {
    messages: Vec<Message>,
}

impl FramedDecoder {
    /// The decoder of `__cluster_metadata`.
    pub fn metadata() -> FramedDecoder {
        FramedDecoder { messages: parse(schemas::METADATA) }
    }

    /// The decoder of `__remote_log_metadata`.
    pub fn remote_log() -> FramedDecoder {
        FramedDecoder { messages: parse(schemas::REMOTE_LOG) }
    }

    /// Returns `None` if the record type is unknown or the value is damaged.
    pub fn value(&self, value: &[u8]) -> Option<Decoded<'_>> {
        let mut source = Source(value);
        let (_, key, version) = (source.uvarint()?, source.uvarint()?, source.uvarint()?);
        let (key, version) = (i16::try_from(key).ok()?, i16::try_from(version).ok()?);
        let message = self.messages.iter().find(|message| message.key == key)?;
        Some(Decoded { name: &message.name, version, data: decode(message, version, &mut source)? })
    }
}
