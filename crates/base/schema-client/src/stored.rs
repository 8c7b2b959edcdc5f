//! Schemas as a registry takes and gives them, and the names of subjects.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{Error, Format, Guid, Schema, SchemaId, wire};

/// A version of a subject that a schema imports.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Reference {
    /// Avro's full type name, Protobuf's import path, or the URI in a JSON Schema's `$ref`.
    pub name: String,
    /// The subject of the imported schema.
    pub subject: String,
    /// Its version. -1 is the latest.
    pub version: i32,
}

/// The text of a schema, with its format and its references.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    /// The language of the text.
    pub format: Format,
    /// The schema.
    pub text: String,
    /// The direct imports.
    pub references: Vec<Reference>,
}

impl Definition {
    /// A schema without references.
    pub fn new(format: Format, text: impl Into<String>) -> Definition {
        Definition { format, text: text.into(), references: Vec::new() }
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({"schemaType": self.format.name(), "schema": self.text, "references": self.references})
    }

    pub(crate) fn of_answer(answer: &Value) -> Result<Definition, Error> {
        let format = answer["schemaType"].as_str().map_or(Some(Format::Avro), Format::named);
        let format = format.ok_or_else(|| {
            Error::Schema("the registry has a schema that is not AVRO, PROTOBUF or JSON".to_owned())
        })?;
        let text = answer["schema"].as_str().ok_or_else(|| lacks("the schema"))?.to_owned();
        let references = Option::<Vec<Reference>>::deserialize(&answer["references"]);
        let references = references.map_err(|_| lacks("valid references"))?.unwrap_or_default();
        Ok(Definition { format, text, references })
    }
}

pub(crate) fn lacks(what: &str) -> Error {
    Error::Unavailable(format!("the response of the schema registry lacks {what}: check its URL"))
}

/// A schema that is parsed with all its references.
#[derive(Debug)]
pub struct Stored {
    /// What was parsed.
    pub definition: Definition,
    /// Encodes and decodes values.
    pub schema: Schema,
    /// The texts of its direct and indirect references.
    pub imports: Vec<schemas::Import>,
    /// The size of its text and of the imported ones.
    pub(crate) bytes: usize,
}

impl Stored {
    /// The indexes of the Protobuf message with this full name. Without a name they are empty, which is the first one.
    pub fn message_indexes(&self, name: Option<&str>) -> Result<Vec<u32>, Error> {
        let Some(name) = name else { return Ok(Vec::new()) };
        let indexes = self.schema.message_indexes(name);
        indexes.ok_or_else(|| {
            Error::Schema(format!("the schema has no Protobuf message with the full name {name}"))
        })
    }
}

/// A schema in a subject.
#[derive(Clone, Debug)]
pub struct Registered {
    /// The subject. It begins with a context, such as `:.prod:`, if the default context lacks it and that one has answered.
    pub subject: String,
    /// None if the registry has not told it, or if the subject does not have this id.
    pub version: Option<i32>,
    /// The id in the subject's context.
    pub id: i32,
    /// Confluent's registries before version 8 have none.
    pub guid: Option<Guid>,
    /// The schema.
    pub stored: Arc<Stored>,
}

impl Registered {
    /// Appends what names this schema in a record: `id`, and for Protobuf the indexes of the `message`.
    pub fn write_prefix(&self, id: SchemaId, message: &[u32], out: &mut Vec<u8>) {
        id.write(out);
        if self.stored.schema.format() == Format::Protobuf {
            wire::write_message_indexes(message, out);
        }
    }

    /// A key or a value with the schema id before it. Empty `message` indexes mean the first Protobuf message.
    pub fn encode(&self, value: &Value, message: &[u32]) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        self.write_prefix(SchemaId::Id(self.id), message, &mut bytes);
        bytes.extend(self.stored.schema.encode(value, message)?);
        Ok(bytes)
    }

    /// Like [`Registered::encode`], for JSON as people write it. See [`Schema::encode_readable`].
    pub fn encode_readable(&self, json: &str, message: &[u32]) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        self.write_prefix(SchemaId::Id(self.id), message, &mut bytes);
        bytes.extend(self.stored.schema.encode_readable(json, message)?);
        Ok(bytes)
    }
}

/// How the subject of a key or a value is named.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Strategy {
    /// `TOPIC-key` or `TOPIC-value`.
    #[default]
    Topic,
    /// The full name of the Avro record or the Protobuf message, or the title of the JSON Schema.
    Record,
    /// `TOPIC-RECORD`.
    TopicRecord,
}

impl Strategy {
    /// Reads the name of Confluent's class, with or without its package, or a name such as `TOPIC_RECORD_NAME` or `topic`.
    pub fn named(name: &str) -> Option<Strategy> {
        let name = name.trim().rsplit('.').next()?.replace(['_', '-'], "").to_ascii_lowercase();
        match name.trim_end_matches("strategy").trim_end_matches("name") {
            "topic" => Some(Strategy::Topic),
            "record" => Some(Strategy::Record),
            "topicrecord" => Some(Strategy::TopicRecord),
            _ => None,
        }
    }

    /// `record` comes from [`Schema::record_name`].
    pub fn subject(self, topic: &str, is_key: bool, record: Option<&str>) -> Result<String, Error> {
        match (self, record) {
            (Strategy::Topic, _) => Ok(format!("{topic}-{}", if is_key { "key" } else { "value" })),
            (Strategy::Record, Some(record)) => Ok(record.to_owned()),
            (Strategy::TopicRecord, Some(record)) => Ok(format!("{topic}-{record}")),
            (_, None) => Err(Error::Schema(
                "this subject name strategy needs a schema with a name: an Avro record, a Protobuf message, or a JSON \
                 Schema with a title"
                    .to_owned(),
            )),
        }
    }
}
