//! Keys and values that name a schema of the cluster's registry. The functions here may block on the registry.

use std::collections::HashMap;
use std::mem::discriminant;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barnabas_schema_client::wire::Framed;
use barnabas_schema_client::{self as registry, Error, Lookups, Registry, SchemaId, Stored, escape};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::decode::Format;
use crate::lookalikes::{self, Relation};
use crate::record::Place;

/// The requests about subjects that one reader makes.
const REQUESTS_MAX: usize = 1000;
/// The cause and the remedy, for a console without a registry.
pub const NO_REGISTRY: &str = "no schema registry is configured: set confluent.schema.registry.url on the node, or start \
                           the console with --schema-registry-url";

/// The schema that a key or a value names.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
pub struct MessageSchema {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) id: Option<i32>,
    /// Only if the record names its schema this way.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) guid: Option<String>,
    /// A subject that has the schema, preferably the topic's own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) subject: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) version: Option<i32>,
    /// The name of the record or the message, or the title of the JSON Schema.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    pub(crate) is_in_header: bool,
    /// Whether the caller has chosen the schema, because the record names none.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_chosen: bool,
    /// Why the bytes are not decoded with the schema.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// Why a record may not be shown, selected or counted as its producer has meant it.
#[derive(Debug)]
pub enum Notice {
    NoRegistry,
    UnknownSchema(String),
    Mismatch(String),
    /// The registry is down or refuses the user, so the next records will fail too.
    RegistryFailure(Error),
    /// The bytes are decoded with a schema, but may be a number.
    Doubt(String),
    /// The bytes are not decoded, but may have a schema.
    PossibleSchema(String),
    /// The bytes are decoded with a chosen schema, which lacks some of their fields.
    UnknownFields(String),
}

impl Notice {
    pub fn reason(&self) -> String {
        match self {
            Notice::NoRegistry => NO_REGISTRY.to_owned(),
            Notice::RegistryFailure(error) => error.to_string(),
            Notice::UnknownSchema(reason)
            | Notice::Mismatch(reason)
            | Notice::Doubt(reason)
            | Notice::PossibleSchema(reason)
            | Notice::UnknownFields(reason) => reason.clone(),
        }
    }
}

/// The schemas of one reader, which may read several topics.
#[derive(Default)]
pub struct Schemas {
    lookups: Option<Lookups>,
    /// For ids that may be none. Many failures of these must not stop the lookups of real ids, nor those of the other side.
    tentative_keys: Option<Lookups>,
    tentative_values: Option<Lookups>,
    is_exhaustive: bool,
    pub(crate) is_readable: bool,
    responses: Mutex<Responses>,
    /// The topics in which an id has decoded keys or values that cannot be numbers.
    proven: Mutex<HashMap<(SchemaId, &'static str), Vec<String>>>,
    notices: Mutex<Vec<Notice>>,
}

#[derive(Default)]
struct Responses {
    by_path: HashMap<String, Arc<[Value]>>,
    has_failed: bool,
}

/// Whether some bytes name a schema, and why that is not certain.
#[derive(Default)]
pub(crate) struct Verdict {
    pub reading: Option<Reading>,
    pub doubt: Option<String>,
}

pub(crate) struct Reading {
    id: SchemaId,
    is_in_header: bool,
    pub outcome: Result<SchemaValue, Error>,
}

pub(crate) struct SchemaValue {
    pub format: Format,
    pub json: String,
    pub stored: Arc<Stored>,
    /// The indexes of a Protobuf message.
    message: Vec<u32>,
}

impl Schemas {
    /// With `is_readable`, decimals, dates and the other logical types appear as people write them.
    pub fn new(registry: Option<Registry>, is_readable: bool) -> Arc<Schemas> {
        Arc::new(Schemas { is_readable, ..Schemas::of(registry) })
    }

    /// For a reader that shares no thread with others: it looks up each likely id, however many have failed before.
    pub fn exhaustive(registry: Option<Registry>, is_readable: bool) -> Arc<Schemas> {
        Arc::new(Schemas { is_readable, is_exhaustive: true, ..Schemas::of(registry) })
    }

    fn of(registry: Option<Registry>) -> Schemas {
        Schemas {
            tentative_keys: registry.clone().map(Lookups::new),
            tentative_values: registry.clone().map(Lookups::new),
            lookups: registry.map(Lookups::new),
            ..Schemas::default()
        }
    }

    /// Whether the bytes are a number, which a caller that decodes by itself must not take for a schema id.
    pub fn is_number(&self, topic: &str, place: Place<'_>, bytes: &[u8]) -> bool {
        lookalikes::may_be_number(bytes) && self.read(topic, place, bytes, false).reading.is_none()
    }

    pub(crate) fn take_notices(&self) -> Vec<Notice> {
        std::mem::take(&mut lock(&self.notices))
    }

    /// With `is_expected`, the user has said that the bytes have a schema.
    pub(crate) fn read(&self, topic: &str, place: Place<'_>, bytes: &[u8], is_expected: bool) -> Verdict {
        let (Place::Key { id: header, .. } | Place::Value { id: header, .. }) = place else {
            return Verdict::default();
        };
        let Some(framed) = framed(header, bytes) else { return Verdict::default() };
        let is_certain = is_expected || header.is_some();
        let may_be_number = !is_certain && lookalikes::may_be_number(bytes);
        let is_tentative = may_be_number || (!is_certain && lookalikes::may_be_random(framed.id));
        let side = side(place);
        let stored = self.look_up(framed.id, topic, side, is_tentative);
        let outcome = stored.and_then(|stored| self.decode(stored, framed));
        let (has_schema, doubt) = match &outcome {
            Ok(value) if may_be_number => self.judge_fit(framed.id, topic, place, value.format),
            Ok(_) => {
                self.prove(framed.id, topic, side);
                (true, None)
            }
            // During an outage, a search must not take short values with a schema for numbers, and find nothing.
            Err(error) if may_be_number && error.is_retriable() => (true, None),
            Err(error) if is_tentative => self.judge_failure(error, topic, side),
            Err(_) => (true, None),
        };
        if has_schema && let Err(error) = &outcome {
            self.note(self.notice_of(error));
        }
        if let Some(doubt) = doubt.clone() {
            self.note(if has_schema { Notice::Doubt(doubt) } else { Notice::PossibleSchema(doubt) });
        }
        let reading = Reading { id: framed.id, is_in_header: header.is_some(), outcome };
        Verdict { reading: has_schema.then_some(reading), doubt }
    }

    /// Whether bytes that are both a number and a value of this schema have the schema, and the remaining doubt.
    fn judge_fit(
        &self,
        id: SchemaId,
        topic: &str,
        place: Place<'_>,
        format: Format,
    ) -> (bool, Option<String>) {
        let side = side(place);
        let SchemaId::Id(number) = id else { return (true, None) };
        if lock(&self.proven).get(&(id, side)).is_some_and(|topics| topics.iter().any(|name| name == topic)) {
            return (true, None);
        }
        let subjects = self.subjects_of(number);
        let is_foreign_key =
            || matches!(place, Place::Key { value, .. } if !self.is_copy(topic, &subjects, value));
        match subjects.iter().map(|subject| (lookalikes::relation(subject, topic, side), subject)).min() {
            Some((Relation::Own, _)) => (true, None),
            // Archives and copies hold the values of other topics under any name, and few values are a `Long`.
            Some((Relation::Foreign, subject)) if is_foreign_key() => {
                let format = serde_json::json!(format);
                let doubt = format!(
                    "The key fits the schema of {subject}, but is more likely a number, so that schema is not used. \
                     Choose the key format \"int64\", \"hex\" or {format}."
                );
                (false, Some(doubt))
            }
            _ => {
                let doubt = format!(
                    "The {side} is decoded with the schema {number}, but could also be a number. If it is one, choose \
                     the {side} format \"int64\" or \"hex\"."
                );
                (true, Some(doubt))
            }
        }
    }

    /// The same for bytes that may have no id, and that could not be decoded.
    fn judge_failure(&self, error: &Error, topic: &str, side: &str) -> (bool, Option<String>) {
        if let Notice::RegistryFailure(error) = self.notice_of(error) {
            return (
                false,
                Some(format!("The {side} may have a schema, which cannot be looked up: {error}")),
            );
        }
        (self.has_subject(topic, side), None)
    }

    /// Includes deleted versions, because records outlive the versions that they were written with.
    fn subjects_of(&self, id: i32) -> Vec<String> {
        let uses = self.list(format!("/schemas/ids/{id}/versions?deleted=true"));
        uses.iter().filter_map(|entry| entry["subject"].as_str().map(str::to_owned)).collect()
    }

    /// Whether the schemas of the key and the value belong to the same other topic, as in an archive.
    fn is_copy(&self, topic: &str, key_subjects: &[String], value: &[u8]) -> bool {
        let id = framed(None, value).map(|framed| framed.id);
        let Some(id @ SchemaId::Id(number)) = id else { return false };
        if self.look_up(id, topic, "value", true).is_err() {
            return false;
        }
        let value_subjects = self.subjects_of(number);
        let owns_value = |owner: &str| value_subjects.contains(&format!("{owner}-value"));
        !owns_value(topic)
            && key_subjects.iter().filter_map(|subject| subject.strip_suffix("-key")).any(owns_value)
    }

    fn has_subject(&self, topic: &str, side: &str) -> bool {
        !self.list(format!("/subjects/{}-{side}/versions", escape(topic))).is_empty()
    }

    fn prove(&self, id: SchemaId, topic: &str, side: &'static str) {
        let mut proven = lock(&self.proven);
        let topics = proven.entry((id, side)).or_default();
        if let Err(index) = topics.binary_search_by(|name| name.as_str().cmp(topic)) {
            topics.insert(index, topic.to_owned());
        }
    }

    fn notice_of(&self, error: &Error) -> Notice {
        match error {
            _ if self.lookups.is_none() => Notice::NoRegistry,
            Error::Value(reason) => Notice::Mismatch(reason.clone()),
            Error::Schema(reason) => Notice::UnknownSchema(reason.clone()),
            _ if error.is_not_found() => Notice::UnknownSchema(error.to_string()),
            _ => Notice::RegistryFailure(error.clone()),
        }
    }

    pub(crate) fn note(&self, notice: Notice) {
        let mut notices = lock(&self.notices);
        if notices.iter().all(|known| discriminant(known) != discriminant(&notice)) {
            notices.push(notice);
        }
    }

    fn look_up(
        &self,
        id: SchemaId,
        topic: &str,
        side: &str,
        is_tentative: bool,
    ) -> Result<Arc<Stored>, Error> {
        let lookups = match (is_tentative, side) {
            (false, _) => &self.lookups,
            (true, "key") => &self.tentative_keys,
            (true, _) => &self.tentative_values,
        };
        let lookups = lookups.as_ref().ok_or_else(|| Error::Config(NO_REGISTRY.to_owned()))?;
        let outcome = lookups.schema(id);
        let has_given_up = matches!(&outcome, Err(Error::Schema(reason)) if reason.contains("not looked up"));
        if has_given_up && self.is_exhaustive && (!is_tentative || self.has_subject(topic, side)) {
            return lookups.registry().schema(id, "");
        }
        outcome
    }

    fn decode(&self, stored: Arc<Stored>, framed: Framed<'_>) -> Result<SchemaValue, Error> {
        let schema = &stored.schema;
        let (message, payload) = framed.payload(schema.format())?;
        let value = match self.is_readable {
            true => schema.decode_readable(payload, &message)?,
            false => schema.decode_plain(payload, &message)?,
        };
        let (format, json) = match schema.format() {
            registry::Format::Avro => (Format::Avro, value.to_string()),
            registry::Format::Protobuf => (Format::Protobuf, value.to_string()),
            // The text keeps all digits of its numbers.
            registry::Format::Json => (Format::JsonSchema, String::from_utf8_lossy(payload).into_owned()),
        };
        Ok(SchemaValue { format, json, stored, message })
    }

    pub(crate) fn describe(&self, reading: &Reading, topic: &str, place: Place<'_>) -> MessageSchema {
        let mut described = MessageSchema { is_in_header: reading.is_in_header, ..MessageSchema::default() };
        match reading.id {
            SchemaId::Id(id) => described.id = Some(id),
            SchemaId::Guid(guid) => described.guid = Some(guid.to_string()),
        }
        match &reading.outcome {
            Ok(value) => {
                described.name = value.stored.schema.record_name(&value.message);
                self.add_subject(&mut described, &format!("{topic}-{}", side(place)));
            }
            Err(error) => described.problem = Some(error.to_string()),
        }
        described
    }

    fn add_subject(&self, described: &mut MessageSchema, own_subject: &str) {
        let number = |value: &Value| i32::try_from(value.as_i64()?).ok();
        if let Some(guid) = &described.guid {
            let ids = self.list(format!("/schemas/guids/{guid}/ids"));
            described.id =
                ids.iter().find(|entry| entry["context"] == ".").and_then(|entry| number(&entry["id"]));
        }
        let Some(id) = described.id else { return };
        let uses = self.list(format!("/schemas/ids/{id}/versions"));
        if let Some(best) = uses.iter().min_by_key(|entry| entry["subject"] != own_subject) {
            described.subject = best["subject"].as_str().map(str::to_owned);
            described.version = number(&best["version"]);
        }
    }

    /// Asks the registry once for an array. A failure gives an empty one, and after a timeout the reader stops asking.
    fn list(&self, path: String) -> Arc<[Value]> {
        let Some(lookups) = &self.lookups else { return Arc::default() };
        let mut responses = lock(&self.responses);
        if let Some(known) = responses.by_path.get(&path) {
            return Arc::clone(known);
        }
        if responses.has_failed || responses.by_path.len() >= REQUESTS_MAX {
            return Arc::default();
        }
        let response = lookups.registry().call("GET", &path, None);
        responses.has_failed = response.as_ref().is_err_and(Error::is_retriable);
        let items: Arc<[Value]> =
            if let Ok(Value::Array(items)) = response { items.into() } else { Arc::default() };
        responses.by_path.insert(path, Arc::clone(&items));
        items
    }
}

fn framed<'a>(header: Option<&'a [u8]>, bytes: &'a [u8]) -> Option<Framed<'a>> {
    // Most records have no id, and an error of `Framed::read` allocates.
    if *header.unwrap_or(bytes).first()? > 1 {
        return None;
    }
    // Small numbers look like the id 0, which no schema has.
    Framed::read(header, bytes).ok().filter(|framed| !matches!(framed.id, SchemaId::Id(..=0)))
}

/// The end of the subject's name.
fn side(place: Place<'_>) -> &'static str {
    if matches!(place, Place::Key { .. }) { "key" } else { "value" }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Conditions, Decoder, Filter, Record};

    const VALUE: Place<'static> = Place::Value { key: b"", id: None };

    fn register(registry: &Registry, format: registry::Format, text: &str) {
        // Unlike `Registry::register`, this leaves the cache empty.
        let body = serde_json::json!({ "schemaType": format!("{format:?}").to_uppercase(), "schema": text });
        registry.call("POST", "/subjects/orders-value/versions", Some(&body)).unwrap();
    }

    #[test]
    fn values_are_decoded_in_any_topic_and_after_many_unknown_ids() {
        for (topic, place, payload) in [
            ("archive", Place::Key { id: None, value: &[] }, &b"ab"[..]),
            ("archive", Place::Key { id: None, value: &[] }, b"abc"),
            ("orders", VALUE, b"abc"),
        ] {
            let registry = Registry::in_memory();
            register(&registry, registry::Format::Avro, r#""string""#);
            let decoder = Decoder::new(topic, Default::default(), Schemas::exhaustive(Some(registry), true));
            for id in 50..170 {
                assert_eq!(decoder.by_schema(&[&[0, 0, 0, 0, id], payload].concat(), place), None);
            }
            let text = &payload[1..];
            let value = [&[0, 0, 0, 0, 1, 2 * text.len() as u8], text].concat();
            assert!(decoder.by_schema(&value, VALUE).is_some(), "{topic} {payload:?}");
        }
    }

    #[test]
    fn a_search_finds_text_in_an_any_of_unknown_type() {
        let registry = Registry::in_memory();
        let schema = r#"syntax = "proto3"; import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }"#;
        register(&registry, registry::Format::Protobuf, schema);
        let decoder = Decoder::new("orders", Default::default(), Schemas::new(Some(registry), true));
        let value = b"\0\0\0\0\x01\0\x0a\x0f\x0a\x03x/Y\x12\x08\x0a\x06banana";
        assert!(decoder.by_schema(value, VALUE).unwrap().contains("@bytes"));
        let mut record = Record::default();
        record.value = Some(value);
        let filter = Filter::new(&Conditions { anywhere: "banana", ..Default::default() }).unwrap();
        assert!(filter.selects(&record, &decoder));
    }
}
