//! The records of the topic `_schemas`, with the bytes that Confluent's registry writes. Compaction compares keys byte by byte.

use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use schemas::wire::Guid;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::config::{Config, Mode};
use crate::content::{self, Content, Metadata, Reference, RuleSet, or_default};
use crate::subject;

/// Confluent's registry and Karapace skip every NOOP record. Their own have no value, so compaction would remove
/// [`Record::HighestId`] if it had their key.
const HIGHEST_ID_SUBJECT: &str = "__barnabas_highest_id";

/// One version of a subject.
#[derive(Clone, Debug, PartialEq)]
pub struct Version {
    pub subject: Arc<str>,
    pub number: i32,
    pub id: i32,
    /// Confluent's fingerprint of the clear text, if it has encrypted parts of the metadata.
    pub md5: Option<String>,
    pub guid: Guid,
    pub content: Arc<Content>,
    pub is_deleted: bool,
    /// The time of the record. It is not in the value.
    pub timestamp: i64,
}

/// The key and the value of a record. A tombstone has no value.
pub type Raw = (Vec<u8>, Option<Vec<u8>>);

/// A record as it was read from the topic.
pub struct Entry {
    pub record: Record,
    /// The key, if another registry has spelled it differently than `Record::key` does.
    pub foreign_key: Option<Vec<u8>>,
    pub is_tombstone: bool,
    /// Whether this is Karapace's form of a tombstone: an empty value instead of none.
    pub is_of_karapace: bool,
}

impl Entry {
    pub fn read(key: &[u8], value: Option<&[u8]>, timestamp: i64) -> Result<Entry, String> {
        // Karapace also reads these two JSON texts as an empty value.
        let is_of_karapace = matches!(value, Some(b"" | b"null" | b"\"\""));
        let value = if is_of_karapace { None } else { value };
        let record = Record::read(key, value, timestamp)?;
        let foreign_key = (record.key() != key).then(|| key.to_vec());
        Ok(Entry { record, foreign_key, is_tombstone: value.is_none(), is_of_karapace })
    }
}

/// The subject of the global config and mode is empty. `None` is a tombstone.
#[derive(Clone, Debug, PartialEq)]
pub enum Record {
    Schema(Version),
    SchemaTombstone(Arc<str>, i32),
    Config(String, Option<Box<Config>>),
    Mode(String, Option<Mode>),
    /// Soft deletes the versions up to this one.
    DeleteSubject(String, i32),
    /// Drops the soft deleted versions of a subject, or of all subjects of a context.
    ClearSubject(String),
    Context {
        name: String,
        exists: bool,
    },
    /// The highest id that a context has given. It outlasts that schema's own record.
    HighestId(String, i32),
    Noop,
}

#[derive(Deserialize)]
struct ReadKey {
    keytype: String,
    #[serde(default, deserialize_with = "or_default")]
    subject: String,
    #[serde(default)]
    version: i32,
    #[serde(default, deserialize_with = "or_default")]
    context: String,
}

#[derive(Default, Serialize)]
struct WrittenKey<'a> {
    keytype: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    tenant: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    context: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    subject: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    magic: u8,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ReadSchema {
    id: i32,
    md5: Option<String>,
    schema_type: Option<String>,
    references: Option<Vec<Reference>>,
    metadata: Option<Box<Metadata>>,
    rule_set: Option<Box<RuleSet>>,
    schema: String,
    deleted: Option<bool>,
}

#[derive(Serialize)]
struct WrittenSchema<'a> {
    subject: &'a str,
    version: i32,
    id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    md5: Option<&'a str>,
    #[serde(flatten)]
    content: &'a Content,
    schema: &'a str,
    deleted: bool,
}

impl Record {
    fn read(key: &[u8], value: Option<&[u8]>, timestamp: i64) -> Result<Record, String> {
        fn parse<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, String> {
            serde_json::from_slice(bytes)
                .map_err(|error| format!("invalid JSON at column {}", error.column()))
        }
        fn field<T: serde::de::DeserializeOwned>(bytes: &[u8], name: &str) -> Result<T, String> {
            T::deserialize(&parse::<Value>(bytes)?[name])
                .map_err(|_| format!("the value has no valid {name}"))
        }
        let ReadKey { keytype, subject, version, context } = parse(key)?;
        Ok(match (keytype.as_str(), value) {
            ("SCHEMA", Some(value)) => {
                let ReadSchema { id, md5, schema_type, references, metadata, rule_set, mut schema, deleted } =
                    parse(value)?;
                schema.shrink_to_fit();
                let (schema_type, references) =
                    (content::schema_type(schema_type), references.unwrap_or_default());
                let content = Arc::new(Content {
                    schema_type,
                    references,
                    metadata,
                    rule_set,
                    schema,
                    ..Content::default()
                });
                let is_deleted = deleted.unwrap_or(false);
                let stored = md5.as_ref().and_then(|md5| BASE64_STANDARD.decode(md5).ok()?.try_into().ok());
                Record::Schema(Version {
                    subject: subject.into(),
                    number: version,
                    id,
                    md5,
                    guid: stored.map_or_else(|| content.guid(), Guid),
                    content,
                    is_deleted,
                    timestamp,
                })
            }
            ("SCHEMA", None) => Record::SchemaTombstone(subject.into(), version),
            ("CONFIG", _) => Record::Config(subject, value.map(parse).transpose()?),
            ("MODE", _) => Record::Mode(subject, value.map(|value| field(value, "mode")).transpose()?),
            ("DELETE_SUBJECT", Some(value)) => Record::DeleteSubject(subject, field(value, "version")?),
            ("CLEAR_SUBJECT", Some(_)) => Record::ClearSubject(subject),
            ("CONTEXT", _) => Record::Context { name: context, exists: value.is_some() },
            ("NOOP", Some(value)) if subject::split(&subject).1 == HIGHEST_ID_SUBJECT => {
                Record::HighestId(subject::context(&subject).to_owned(), field(value, "id")?)
            }
            ("NOOP" | "DELETE_SUBJECT" | "CLEAR_SUBJECT", _) => Record::Noop,
            _ => return Err(format!("the key type {keytype:.40} is unknown")),
        })
    }

    pub fn key(&self) -> Vec<u8> {
        let of_subject = |keytype, subject| WrittenKey { keytype, subject, ..WrittenKey::default() };
        let name;
        let key = match self {
            Record::Schema(Version { subject, number, .. }) | Record::SchemaTombstone(subject, number) => {
                WrittenKey { version: Some(*number), magic: 1, ..of_subject("SCHEMA", &**subject) }
            }
            Record::Config(subject, _) => of_subject("CONFIG", subject),
            Record::Mode(subject, _) => of_subject("MODE", subject),
            Record::DeleteSubject(subject, _) => of_subject("DELETE_SUBJECT", subject),
            Record::ClearSubject(subject) => of_subject("CLEAR_SUBJECT", subject),
            Record::Context { name, .. } => {
                WrittenKey { tenant: "default", context: name, ..of_subject("CONTEXT", "") }
            }
            Record::HighestId(context, _) => {
                name = subject::join(context, HIGHEST_ID_SUBJECT);
                of_subject("NOOP", &name)
            }
            Record::Noop => of_subject("NOOP", ""),
        };
        serde_json::to_vec(&key).expect("texts and numbers are always JSON")
    }

    pub fn value(&self) -> Option<Vec<u8>> {
        let of_subject = |subject: &str, mut value: Value| {
            if let Some(fields) = value.as_object_mut().filter(|_| !subject.is_empty()) {
                fields.shift_insert(0, "subject".to_owned(), subject.into());
            }
            value
        };
        let value = match self {
            Record::Schema(Version { subject, number, id, md5, content, is_deleted, .. }) => {
                json!(WrittenSchema {
                    subject,
                    version: *number,
                    id: *id,
                    md5: md5.as_deref(),
                    content,
                    schema: &content.schema,
                    deleted: *is_deleted
                })
            }
            Record::Config(subject, config) => of_subject(subject, json!(config.as_ref()?)),
            Record::Mode(subject, mode) => of_subject(subject, json!({"mode": (*mode)?})),
            Record::DeleteSubject(subject, version) => of_subject(subject, json!({"version": version})),
            Record::ClearSubject(subject) => of_subject(subject, json!({})),
            Record::Context { name, exists: true } => json!({"tenant": "default", "context": name}),
            Record::HighestId(_, id) => json!({"id": id}),
            Record::SchemaTombstone(..) | Record::Context { exists: false, .. } | Record::Noop => {
                return None;
            }
        };
        Some(value.to_string().into_bytes())
    }
}
