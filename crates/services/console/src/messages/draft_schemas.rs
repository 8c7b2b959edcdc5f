//! Finds the schemas with which a draft is encoded: those that it names, or else those of the topic.

use barnabas_schema_client::wire::Framed;
use barnabas_schema_client::{Error, Registry, Strategy};
use client::ProducerRecord;
use gateway::{Access, ApiError};
use record_files::{Encoder, Schemas, has_schema_ids};
use record_view::{NO_REGISTRY, Record};
use serde::Deserialize;
use utoipa::ToSchema;

use super::draft::Draft;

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

impl DraftSchema {
    fn find(self, registry: &Registry, topic: &str, is_key: bool) -> Result<Encoder, Error> {
        let subject = self.subject.filter(|subject| !subject.is_empty());
        let subject = subject.map_or_else(|| Strategy::Topic.subject(topic, is_key, None), Ok)?;
        let message = self.message.as_deref().filter(|name| !name.is_empty());
        let mut encoder = Encoder::chosen(registry, &subject, self.version, message)?;
        encoder.is_readable = self.readable;
        Ok(encoder)
    }
}

pub async fn find(access: &Access, topic: String, draft: &Draft) -> Result<Schemas, ApiError> {
    let key = draft.key_schema.clone();
    let value = draft.value_schema.clone();
    let is_named = key.is_some() || value.is_some();
    let is_file = draft.file.is_some();
    let is_raw = draft.file.as_ref().is_some_and(|file| file.options.raw);
    let [for_key, for_value] = draft.wants_topic_schemas();
    let remedy = if is_file {
        "choose \"Write without a schema\" (raw)"
    } else {
        "write the key and the value as \"Text\""
    };
    let registry = match access.registry() {
        _ if is_named && is_raw => return Err(ApiError::bad_request("`raw` cannot be used with a schema.")),
        None if is_named => return Err(ApiError::bad_request(format!("Nothing was sent: {NO_REGISTRY}."))),
        Some(registry) if is_named || for_key || for_value => registry,
        None if for_value && has_schema_ids(&access.admin(), &topic).await == Some(true) => {
            return Err(ApiError::bad_request(format!(
                "Nothing was sent: the messages in {topic} seem to have a schema, but {NO_REGISTRY}. To send without a \
                 schema, {remedy}."
            )));
        }
        // It tells whether a topic that validates schemas accepts an id.
        registry if !is_raw => return Ok(Schemas { registry: registry.cloned(), ..Schemas::default() }),
        _ => return Ok(Schemas::default()),
    };
    let encoders = registry.run(move |registry| {
        let find = |named: Option<DraftSchema>, is_wanted, is_key| match named {
            Some(named) => DraftSchema { readable: named.readable || is_file, ..named }
                .find(registry, &topic, is_key)
                .map(Some),
            None if is_wanted => Encoder::of_topic(registry, &topic, is_key),
            None => Ok(None),
        };
        Ok((find(key, for_key, true)?, find(value, for_value, false)?))
    });
    let (key, value) = encoders.await.map_err(|error| {
        let mut error = ApiError::from(error);
        // A denial does not mean that the topic has no schema, so the user decides.
        if !is_named {
            error.message = format!(
                "{}. Nothing was sent. If the topic has no schema, {remedy}.",
                error.message.trim_end_matches('.')
            );
        }
        error
    })?;
    Ok(Schemas { registry: Some(registry.clone()), key, value })
}

/// Fails if the readers of the topic expect a schema id that the record lacks.
pub async fn check_copy(access: &Access, topic: &str, record: &ProducerRecord) -> Result<(), ApiError> {
    let Some(registry) = access.registry() else { return Ok(()) };
    let [of_key, of_value] = Record::of_producer(record).places();
    for (side, bytes, place) in [("key", &record.key, of_key), ("value", &record.value, of_value)] {
        if bytes.as_ref().is_none_or(|bytes| Framed::read(place.id_header(), bytes).is_ok()) {
            continue;
        }
        let name = topic.to_owned();
        let cause =
            match registry.run(move |registry| Encoder::of_topic(registry, &name, side == "key")).await {
                Ok(None) => continue,
                Ok(Some(_)) => {
                    format!("the topic {topic} has a schema for its {side}s, and this {side} has none")
                }
                Err(error) => format!("it is unknown whether the topic {topic} has a schema: {error}"),
            };
        return Err(ApiError::new(409, format!("Nothing was sent: {cause}.")));
    }
    Ok(())
}
