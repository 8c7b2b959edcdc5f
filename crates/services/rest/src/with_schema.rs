//! Keys and values with a schema: which schema a request means, and their bytes. All work that needs the registry runs on
//! another thread.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use barnabas_schema_client::wire::{Framed, KEY_HEADER, VALUE_HEADER};
use barnabas_schema_client::{
    self as registry, Definition, Error, Lookups, Registered, Registry, SchemaId, Strategy,
};
use bytes::Bytes;
use client::ConsumerRecord;
use gateway::{Access, ApiError};
use record_view::{Record, Schemas};
use serde::Serialize;
use utoipa::ToSchema;

use crate::errors::{BAD_DATA, BAD_REQUEST, BAD_SCHEMA, NOT_SERIALIZED, TOO_LARGE};
use crate::formats::Format;
use crate::limits::{READ_BYTES_MAX, REQUEST_BYTES_MAX};

/// The bytes of the records that are encoded together. Defaults can make a record far larger than its JSON.
const ENCODED_BYTES_MAX: usize = 4 * REQUEST_BYTES_MAX;
/// The time for checking the records that are encoded together. Each record also has a limit of steps.
const CHECK_TIME_MAX: Duration = Duration::from_secs(10);

pub fn registry(access: &Access) -> Result<&Registry, ApiError> {
    access.registry().ok_or_else(|| {
        let text = "Avro, Protobuf and JSON Schema need a schema registry, and none is configured. Set \
                    confluent.schema.registry.url on the node or KAFKA_REST_SCHEMA_REGISTRY_URL in a REST proxy's \
                    container, or start the console with --schema-registry-url.";
        ApiError::new(BAD_SCHEMA, text)
    })
}

/// The schema that a request names for a key or a value. Without text, id and version it is the subject's latest.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Wanted {
    pub is_key: bool,
    pub format: Option<Format>,
    pub text: Option<String>,
    pub id: Option<i32>,
    pub version: Option<i32>,
    pub subject: Option<String>,
    pub strategy: Option<Strategy>,
    /// The full name of a Protobuf message.
    pub message: Option<String>,
}

/// The schema with which a key or a value was written.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[schema(as = ProduceResponseSchema)]
pub struct Used {
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    pub schema_id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_version: Option<i32>,
}

pub struct Encoded {
    pub bytes: Bytes,
    pub format: Format,
    pub used: Used,
}

/// A schema, and the indexes of a Protobuf message in it.
type Found = (Registered, Vec<u32>);

impl Wanted {
    /// Refuses fields that contradict each other.
    pub fn check(&self) -> Result<(), ApiError> {
        let sources = [self.text.is_some(), self.id.is_some(), self.version.is_some()];
        let needs_record = self.strategy.is_some_and(|strategy| strategy != Strategy::Topic);
        let mistake = if sources.into_iter().filter(|is_given| *is_given).count() > 1 {
            "Give only one of schema, schema_id and schema_version."
        } else if self.subject.is_some() && self.strategy.is_some() {
            "Give either subject or subject_name_strategy."
        } else if self.format.is_some_and(|format| format.of_schema().is_none()) {
            "The types BINARY, JSON and STRING have no schema. Remove the type, or the fields that name a schema."
        } else if self.text.is_some() && self.format.is_none() {
            "A schema needs the type AVRO, PROTOBUF or JSONSCHEMA."
        } else if needs_record && self.text.is_none() && self.id.is_none() {
            "The strategies RECORD_NAME and TOPIC_RECORD_NAME need schema or schema_id."
        } else if self.subject.as_deref() == Some("") {
            "The subject must not be empty."
        } else {
            return Ok(());
        };
        Err(ApiError::new(BAD_REQUEST, mistake))
    }

    /// The topic whose key or value the subject is for.
    fn own_topic<'a>(&'a self, topic: &'a str) -> Option<&'a str> {
        match &self.subject {
            Some(subject) => gateway::topic_of_subject(subject),
            None => (self.strategy.unwrap_or_default() == Strategy::Topic).then_some(topic),
        }
    }

    fn find(&self, registry: &Registry, topic: &str) -> Result<Found, Error> {
        let format = self.format.and_then(Format::of_schema);
        let hint = self.subject.as_deref().unwrap_or_default();
        let given = match (&self.text, self.id) {
            (Some(text), _) => Some(registry.parse(hint, Definition::new(format.unwrap_or_default(), text))?),
            (None, Some(id)) => Some(registry.schema(SchemaId::Id(id), hint)?),
            (None, None) => None,
        };
        let message = given.as_ref().map(|given| self.indexes(given)).transpose()?.unwrap_or_default();
        let record = given.as_ref().and_then(|given| given.schema.record_name(&message));
        let named = || self.strategy.unwrap_or_default().subject(topic, self.is_key, record.as_deref());
        let subject = self.subject.clone().map_or_else(named, Ok)?;
        let registered = match (given, self.id) {
            (Some(_), Some(id)) => self.find_id(registry, &subject, id)?,
            (Some(given), None) => registry.register(&subject, &given.definition, false)?,
            (None, _) => registry.version(&subject, self.version)?,
        };
        let message = self.indexes(&registered.stored)?;
        Ok((registered, message))
    }

    /// A subject that the request names must have the schema.
    fn find_id(&self, registry: &Registry, subject: &str, id: i32) -> Result<Registered, Error> {
        let mut found = registry.by_id(subject, id)?;
        if found.version.is_none() {
            // Older registries do not tell the version with the schema.
            match registry.look_up(subject, &found.stored.definition, false) {
                Ok(same) => found.version = same.version.filter(|_| same.id == id),
                Err(error) if self.subject.is_some() || self.strategy.is_some() => return Err(error),
                Err(_) => {}
            }
        }
        Ok(found)
    }

    /// Also checks that the schema has the format that the request names.
    fn indexes(&self, stored: &registry::Stored) -> Result<Vec<u32>, Error> {
        let format = Format::from(stored.schema.format());
        if let Some(wanted) = self.format.filter(|wanted| *wanted != format) {
            return Err(Error::Schema(format!("the schema is {}, not {}", format.name(), wanted.name())));
        }
        stored.message_indexes(self.message.as_deref())
    }
}

/// Encodes each JSON text with its schema. Data that does not fit has the code `BAD_DATA`.
pub async fn encode(
    access: &Access,
    topic: &Arc<str>,
    parts: Vec<(Arc<Wanted>, Bytes)>,
) -> Result<Vec<Result<Encoded, ApiError>>, ApiError> {
    let registering = parts.iter().filter(|(wanted, _)| wanted.text.is_some());
    for own_topic in BTreeSet::from_iter(registering.map(|(wanted, _)| wanted.own_topic(topic))) {
        access.check_schema_change(own_topic).await?;
    }
    let topic = Arc::clone(topic);
    let encoding = registry(access)?.run_expensive(move |registry| {
        let mut encoder = Encoder {
            registry,
            topic: &topic,
            schemas: HashMap::new(),
            last: None,
            bytes: 0,
            check_time: Duration::ZERO,
        };
        let parts = parts.into_iter().take_while(|_| !schemas::is_cancelled());
        Ok(parts.map(|(wanted, json)| encoder.encode(wanted, &json)).collect())
    });
    gateway::unless_abandoned(encoding).await?.map_err(refusal)
}

type Lookup = Arc<Result<Found, Error>>;

struct Encoder<'a> {
    registry: &'a Registry,
    topic: &'a str,
    schemas: HashMap<Arc<Wanted>, Lookup>,
    /// The records of a v2 request share one `Wanted`, whose text is too long to hash for each of them.
    last: Option<(Arc<Wanted>, Lookup)>,
    bytes: usize,
    check_time: Duration,
}

impl Encoder<'_> {
    fn schema(&mut self, wanted: Arc<Wanted>) -> Lookup {
        if let Some((_, found)) = self.last.as_ref().filter(|(last, _)| Arc::ptr_eq(last, &wanted)) {
            return Arc::clone(found);
        }
        let entry = self.schemas.entry(Arc::clone(&wanted));
        let found = entry.or_insert_with_key(|it| Arc::new(it.find(self.registry, self.topic)));
        self.last = Some((wanted, Arc::clone(found)));
        Arc::clone(found)
    }

    fn encode(&mut self, wanted: Arc<Wanted>, json: &[u8]) -> Result<Encoded, ApiError> {
        if self.bytes > ENCODED_BYTES_MAX {
            let text = format!("The encoded records exceed {ENCODED_BYTES_MAX} bytes. Send fewer at a time.");
            return Err(ApiError::new(TOO_LARGE, text));
        }
        if self.check_time > CHECK_TIME_MAX {
            let seconds = CHECK_TIME_MAX.as_secs();
            let text = format!("Checking the records takes more than {seconds} s. Send fewer at a time.");
            return Err(ApiError::new(TOO_LARGE, text));
        }
        let found = self.schema(wanted);
        let (registered, message) = Result::as_ref(&found).map_err(|error| refusal(error.clone()))?;
        let _parsed = gateway::reserve_json(json)?;
        let value = serde_json::from_slice(json).map_err(|error| refusal(Error::Value(error.to_string())))?;
        let start = Instant::now();
        let bytes = registered.encode(&value, message);
        self.check_time += start.elapsed();
        let bytes = bytes.map_err(refusal)?;
        self.bytes += bytes.len();
        let subject = registered.version.map(|_| registered.subject.clone());
        let used = Used { subject, schema_id: registered.id, schema_version: registered.version };
        Ok(Encoded { bytes: bytes.into(), format: registered.stored.schema.format().into(), used })
    }
}

/// Whether the registry or the login there has failed, so that the record may be right.
pub fn is_of_registry(error: &Error) -> bool {
    matches!(error, Error::Refused { status: 401 | 403, .. } | Error::Config(_) | Error::Unavailable(_))
}

/// The registry's own codes mean other things in this API.
pub fn refusal(error: Error) -> ApiError {
    match error {
        Error::Value(why) => ApiError::new(BAD_DATA, format!("The data does not fit the schema: {why}")),
        Error::Schema(why) => ApiError::new(BAD_SCHEMA, format!("The schema cannot be used: {why}")),
        Error::Refused { code: 42201, message, .. } => ApiError::new(BAD_SCHEMA, message),
        _ if is_of_registry(&error) => error.into(),
        _ => ApiError::new(NOT_SERIALIZED, format!("The record cannot be serialized: {error}")),
    }
}

/// A key or a value as JSON.
pub struct Decoded {
    pub json: Vec<u8>,
    pub format: Format,
    pub id: SchemaId,
    /// The full name of a Protobuf message.
    pub message: Option<String>,
}

/// The key and the value of a record. A null or a number is `None`.
pub type Parts = [Option<Result<Decoded, Error>>; 2];

/// Whether the key or the value may have a schema id.
pub fn names_schema(record: &ConsumerRecord) -> bool {
    [&record.key, &record.value].into_iter().flatten().any(|data| matches!(data.first(), Some(0 | 1)))
        || record.headers.iter().any(|header| [KEY_HEADER, VALUE_HEADER].contains(&header.key.as_str()))
}

/// Decodes the first records, at least one, up to a limit of their JSON. With `detection`, the caller has not said that
/// they have schemas, and numbers that begin like a schema id are left alone.
pub async fn decode(
    lookups: &Arc<Lookups>,
    detection: Option<Arc<Schemas>>,
    records: Vec<ConsumerRecord>,
) -> Result<Vec<Parts>, ApiError> {
    let own = Arc::clone(lookups);
    let decoding = lookups.registry().run(move |_| {
        let (mut all, mut bytes) = (Vec::new(), 0);
        for record in &records {
            let [of_key, of_value] = Record::of_consumer(record).places();
            let parts: Parts = [(of_key, &record.key), (of_value, &record.value)].map(|(place, data)| {
                let data = data.as_ref()?;
                if detection.as_ref().is_some_and(|schemas| schemas.is_number(&record.topic, place, data)) {
                    return None;
                }
                Some(decode_part(&own, place.id_header(), data))
            });
            bytes += parts.iter().flatten().flatten().map(|part| part.json.len()).sum::<usize>();
            all.push(parts);
            if bytes > READ_BYTES_MAX || schemas::is_cancelled() {
                break;
            }
        }
        Ok(all)
    });
    Ok(decoding.await?)
}

fn decode_part(lookups: &Lookups, header: Option<&[u8]>, data: &[u8]) -> Result<Decoded, Error> {
    let framed = Framed::read(header, data)?;
    let stored = lookups.schema(framed.id)?;
    let (schema, format) = (&stored.schema, Format::from(stored.schema.format()));
    let (indexes, payload) = framed.payload(schema.format())?;
    let mut json = Vec::new();
    // JSON is copied, so that its numbers keep all digits.
    if format != Format::JsonSchema || !Format::Json.write(payload, &mut json) {
        json = schema.decode(payload, &indexes)?.to_string().into_bytes();
    }
    let message = schema.record_name(&indexes).filter(|_| format == Format::Protobuf);
    Ok(Decoded { json, format, id: framed.id, message })
}
