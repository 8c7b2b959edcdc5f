//! Keys and values that name a schema of the cluster's registry. Those functions that are not async may block, and
//! run on a worker thread.

use barnabas_schema_client::{Registered, Strategy};
use client::ProducerRecord;
use gateway::{Access, ApiError};
use serde::Deserialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::draft::BYTES_MAX;
use super::workers::Caller;

const NO_REGISTRY: &str = "no schema registry is configured: set confluent.schema.registry.url on the node, or start \
                           the console with --schema-registry-url";

/// The schema by which the JSON of a key or a value is encoded.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DraftSchema {
    /// `TOPIC-key` or `TOPIC-value` unless given.
    subject: Option<String>,
    /// The latest unless given.
    version: Option<i32>,
    /// The full name of a Protobuf message. The first one unless given.
    message: Option<String>,
    /// Decimals, dates and the other logical types are written as people write them, and not in the format's JSON encoding.
    #[serde(default)]
    readable: bool,
}

/// The schema of a draft's key or value.
pub struct Encoder {
    registered: Registered,
    message: Vec<u32>,
    is_key: bool,
    is_readable: bool,
}

impl DraftSchema {
    pub async fn find(self, access: &Access, topic: &str, is_key: bool) -> Result<Encoder, ApiError> {
        let registry = access
            .registry()
            .ok_or_else(|| ApiError::bad_request(format!("Nothing was sent: {NO_REGISTRY}.")))?;
        let subject = self.subject.filter(|subject| !subject.is_empty());
        let subject = subject.map_or_else(|| Strategy::Topic.subject(topic, is_key, None), Ok)?;
        let registered = registry.run(move |registry| registry.version(&subject, self.version)).await?;
        let message =
            registered.stored.message_indexes(self.message.as_deref().filter(|name| !name.is_empty()))?;
        Ok(Encoder { registered, message, is_key, is_readable: self.readable })
    }
}

impl Encoder {
    /// Replaces the JSON in the key or the value of each record. A null stays.
    pub fn encode(self, records: &mut [ProducerRecord], caller: &Caller) -> Result<(), ApiError> {
        let Encoder { registered, message, is_key, is_readable } = self;
        let subject = &registered.subject;
        let (part, mut total) = (if is_key { "key" } else { "value" }, 0);
        for (record, number) in records.iter_mut().zip(1..) {
            if caller.has_gone() {
                return Err(ApiError::new(408, "Nothing was sent: the request has ended."));
            }
            let Some(data) = (if is_key { &mut record.key } else { &mut record.value }) else { continue };
            let refuse =
                |why| ApiError::new(422, format!("Nothing was sent: the {part} of message {number} {why}"));
            let text = text::decode(data).map_err(|fault| refuse(format!("is not text: {fault}")))?;
            let bytes = if is_readable {
                registered.encode_readable(&text, &message)
            } else {
                let value: Value =
                    serde_json::from_str(&text).map_err(|why| refuse(format!("is not JSON: {why}")))?;
                registered.encode(&value, &message)
            };
            *data = bytes.map_err(|why| refuse(format!("does not fit {subject}: {why}")))?.into();
            total += data.len();
            if total > BYTES_MAX {
                let text =
                    format!("Nothing was sent: the messages exceed {} MiB. Split the file.", BYTES_MAX >> 20);
                return Err(ApiError::new(413, text));
            }
        }
        Ok(())
    }
}
