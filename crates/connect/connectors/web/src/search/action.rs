//! One record as the lines of a bulk request.

use std::io::Write;

use connect_api::{Error, Loss, Record, Result, SinkRecord, TopicPartition, Value};
use serde_json::Value as Json;

use super::document::{Document, Member, Style, members};
use super::settings::{Id, Settings, Stream};
use crate::template::field;

/// A longer id makes the server refuse the whole request.
const ID_BYTES_MAX: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Index,
    Create,
    Update,
    Delete,
}

pub struct Action<'a> {
    pub record: &'a SinkRecord,
    pub operation: Operation,
    pub index: String,
    pub id: Option<String>,
    pub version: Option<i64>,
    pub lines: Vec<u8>,
}

impl Settings {
    pub fn style_of(&self, topic: &str) -> Style {
        match (self.ignores_schema.contains(topic), self.has_compact_maps) {
            (true, _) => Style::Converter,
            (false, true) => Style::CompactMaps,
            (false, false) => Style::MapsAsEntries,
        }
    }

    pub fn id_of(&self, topic: &str) -> Id {
        if self.ignores_key.contains(topic) { self.id_without_key } else { self.id_with_key }
    }

    /// `None` for a tombstone that deletes nothing.
    fn operation_of(&self, record: &Record) -> Result<Option<Operation>> {
        Ok(match (record.value.value.is_null(), self.on_null.as_deref().unwrap_or("ignore")) {
            (true, "fail") => {
                return Err(Error::data(
                    "The value is null. Set behavior.on.null.values to ignore or delete.",
                ));
            }
            (true, "delete") if !record.key.value.is_null() && self.id_of(&record.topic) == Id::Key => {
                Some(Operation::Delete)
            }
            (true, _) => None,
            (false, _) if self.upserts => Some(Operation::Update),
            (false, _) if self.stream.is_some() => Some(Operation::Create),
            (false, _) => Some(Operation::Index),
        })
    }

    fn version_of(&self, record: &SinkRecord) -> Result<i64> {
        let Some(name) = &self.version_header else { return Ok(record.origin.offset) };
        let version = record.record.header(name).and_then(|header| match &header.value {
            Value::Bytes(bytes) => std::str::from_utf8(bytes).ok()?.parse().ok(),
            value => value.to_string().parse().ok(),
        });
        let invalid =
            || Error::data(format_args!("The header '{name}' must have the version, a number from 0."));
        version.filter(|version| *version >= 0).ok_or_else(invalid)
    }
}

impl<'a> Action<'a> {
    /// The action without its lines. An error of the kind `Data` means that the record is invalid.
    pub fn new(settings: &Settings, record: &'a SinkRecord) -> Result<Option<Action<'a>>> {
        let Some(operation) = settings.operation_of(&record.record)? else { return Ok(None) };
        let (topic, origin) = (&record.record.topic, &record.origin);
        let id = match settings.id_of(topic) {
            Id::Key if is_truncate(&record.record) => {
                let what = "The source's table was truncated, and its documents would stay";
                let keep = "delete the index's documents, and only then accept the loss";
                return settings.accepted_losses.check(Loss::SkippedChanges, what, keep).map(|()| None);
            }
            Id::Key => Some(id_of_key(&record.record.key.value)?),
            Id::Coordinates => {
                // A transform may give several topics one name, and their offsets would then collide.
                let TopicPartition { topic, partition } = &origin.partition;
                Some(format!("{topic}+{partition}+{}", origin.offset))
            }
            Id::None => None,
        };
        // An update counts the versions itself, so beside upserts a delete has no external version either.
        let has_version = settings.id_of(topic) == Id::Key && !settings.upserts && settings.stream.is_none();
        let version = has_version.then(|| settings.version_of(record)).transpose()?;
        Ok(Some(Action {
            record,
            operation,
            index: settings.index_of(topic)?,
            id,
            version,
            lines: Vec::new(),
        }))
    }

    /// An error means that the server would refuse the document.
    pub fn write_lines(&mut self, settings: &Settings, mapping: &Json) -> Result<()> {
        self.write_head(settings)?;
        let record = &self.record.record;
        if self.operation == Operation::Delete {
            return Ok(());
        }
        let mut members = members(&record.value).ok_or_else(|| {
            Error::data("A document must be a struct or a JSON object. For JSON text, use the JsonConverter.")
        })?;
        let timestamp = record.timestamp.map_or(Value::Null, Value::Int64);
        if let Some(stream) = &settings.stream {
            set_time(&mut members, stream, &timestamp);
        }
        let is_update = self.operation == Operation::Update;
        self.lines.extend(if is_update { r#"{"doc_as_upsert":true,"doc":"# } else { "" }.bytes());
        let style = settings.style_of(&record.topic);
        // An index whose mapping the sink may not read can have numbers in any field.
        let maps_new_dates = style != Style::Converter && !mapping.is_null();
        Document { out: &mut self.lines, style, maps_new_dates }.object(members, mapping)?;
        self.lines.extend(if is_update { "}\n" } else { "\n" }.bytes());
        Ok(())
    }

    fn write_head(&mut self, settings: &Settings) -> Result<()> {
        let (name, more) = match self.operation {
            Operation::Index => ("index", ""),
            Operation::Create => ("create", ""),
            Operation::Update => ("update", r#","retry_on_conflict":5"#),
            Operation::Delete => ("delete", ""),
        };
        let out = &mut self.lines;
        write!(out, r#"{{"{name}":{{"_index":"#)?;
        serde_json::to_writer(&mut *out, &self.index).map_err(Error::data)?;
        if let Some(id) = &self.id {
            if id.len() > ID_BYTES_MAX {
                return Err(Error::data(format_args!(
                    "The id of a document may have {ID_BYTES_MAX} bytes at most."
                )));
            }
            write!(out, r#","_id":"#)?;
            serde_json::to_writer(&mut *out, id).map_err(Error::data)?;
        }
        if let Some(version) = self.version {
            // A document at this offset's version may be another record's: a change by another program adds 1 to the
            // version, and other partitions have the same offsets. So it is replaced, which a replay can bear.
            let kind = if settings.version_header.is_some() { "external" } else { "external_gte" };
            write!(out, r#","version_type":"{kind}","version":{version}"#)?;
        }
        Ok(writeln!(out, "{more}}}}}")?)
    }
}

fn is_truncate(record: &Record) -> bool {
    record.key.value.is_null() && field(&record.value.value, "op").and_then(Value::as_str) == Some("t")
}

fn id_of_key(key: &Value) -> Result<String> {
    let advice = "Set key.ignore=true, or make the key with the transforms ValueToKey and ExtractField";
    match key {
        Value::Null => {
            Err(Error::data(format_args!("Key is used as document id and can not be null. {advice}.")))
        }
        Value::String(text) if text.is_empty() => {
            Err(Error::data("Key is used as document id and can not be empty."))
        }
        Value::Decimal(number) if number.scale() == 0 => Ok(number.to_string()),
        _ if key.as_str().is_some() || key.as_i64().is_some() => Ok(key.to_string()),
        _ => Err(Error::data(format_args!(
            "Only a string or an integer is supported as the document id. {advice}."
        ))),
    }
}

fn set_time<'a>(members: &mut Vec<Member<'a>>, stream: &'a Stream, timestamp: &'a Value) {
    let own = |name: &String| members.iter().find(|member| member.0 == name && !member.2.is_null());
    let (_, schema, time) =
        stream.time_sources.iter().find_map(own).copied().unwrap_or(("", None, timestamp));
    members.retain(|member| member.0 != stream.time_field);
    members.push((&stream.time_field, schema, time));
}
