//! What a record asks the sink to do. Debezium's envelopes are opened here.

use connect_api::{Error, Loss, Result, Schema, SinkRecord, Struct, Value, refusal};
use md5::{Digest, Md5};

use super::settings::{KeyMode, Mode, Settings};
use crate::database::{Dialect, FEEDER_DIGITS, write_hex};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    Write,
    Delete,
    Truncate,
}

pub struct Event<'a> {
    pub record: &'a SinkRecord,
    pub action: Action,
    /// The struct or the string to write. It is null for the other actions.
    pub row: &'a Value,
    pub row_schema: Option<&'a Schema>,
    /// The `source` of an envelope.
    source: Option<&'a Struct>,
}

impl<'a> Event<'a> {
    /// `None` if the record is skipped.
    pub fn new(record: &'a SinkRecord, settings: &Settings) -> Result<Option<Event<'a>>> {
        let data = &record.record.value;
        let bare = |action| Event { record, action, row: &Value::Null, row_schema: None, source: None };
        let name =
            data.schema.as_ref().and_then(Schema::name).filter(|_| settings.is_debezium).unwrap_or_default();
        let event = match &data.value {
            Value::Null if settings.deletes => bare(Action::Delete),
            Value::Null if settings.is_debezium => return skip_delete(settings),
            Value::Null if settings.config.boolean("handle.tombstone") => return Ok(None),
            Value::Null => {
                let keep = "set delete.enabled=true and pk.mode=record_key";
                return Err(refusal("the record has no value", keep, "handle.tombstone=true"));
            }
            Value::Struct(_) if name.ends_with("SchemaChangeValue") => return Ok(None),
            Value::Struct(envelope) if name.ends_with("Envelope") => {
                let source = member(envelope, "source").as_struct();
                match (member(envelope, "op").as_str(), member(envelope, "after")) {
                    (Some("d"), _) if settings.deletes => Event { source, ..bare(Action::Delete) },
                    (Some("t"), _) if settings.truncates => Event { source, ..bare(Action::Truncate) },
                    (Some("d"), _) => return skip_delete(settings),
                    (Some("t"), _) if settings.config.is_set("truncate.enabled") => return Ok(None),
                    (Some("t"), _) => {
                        let what = "the record is a truncate, and the table would keep its rows";
                        return Err(refusal(what, "set truncate.enabled=true", "truncate.enabled=false"));
                    }
                    (Some("m"), _) => return Ok(None),
                    (Some(operation), row @ Value::Struct(after)) => {
                        if operation == "u" {
                            check_update(settings)?;
                        }
                        Event { row, row_schema: Some(after.schema()), source, ..bare(Action::Write) }
                    }
                    _ => {
                        return Err(Error::data("the change event needs the string op and the struct after"));
                    }
                }
            }
            row @ Value::Struct(fields) => {
                Event { row, row_schema: Some(fields.schema()), ..bare(Action::Write) }
            }
            row @ Value::String(_) if !settings.is_debezium => {
                Event { row, row_schema: data.schema.as_ref(), ..bare(Action::Write) }
            }
            _ => {
                return Err(Error::data(
                    "the value must be a struct with a schema. Use Avro, Protobuf, JSON Schema, or JSON with schemas.enable=true",
                ));
            }
        };
        // A tombstone has no source to name its table. The delete event before it has done the work.
        let is_lost = data.value.is_null() && settings.table_format.contains("${source.");
        Ok((!is_lost).then_some(event))
    }

    /// The full name of the table that a change event comes from.
    pub fn source_table(&self) -> Option<String> {
        let source = self.source?;
        let parts = ["db", "schema", "table"].into_iter().filter_map(|part| member(source, part).as_str());
        Some(parts.collect::<Vec<_>>().join("."))
    }

    /// A hash of the connector and the source's table, if the record is a whole row of one: a change event, also an
    /// unwrapped one, or a record of the JDBC source. Other records may each fill a part of a row. Columns store it.
    pub fn feeder(&self, settings: &Settings) -> Option<String> {
        let name = self.row_schema?.name()?;
        let topic = &*self.record.origin.partition.topic;
        if self.source.is_none() && !name.ends_with(".Value") && !topic.ends_with(name) {
            return None;
        }
        let connector = settings.config.originals().get("name").map_or("", String::as_str);
        let mut digits = String::new();
        write_hex(&Md5::digest([connector, topic, name].join("\0"))[..FEEDER_DIGITS / 2], &mut digits);
        Some(digits)
    }

    /// Replaces each `${source.field}`.
    pub fn fill(&self, format: &str) -> Result<String> {
        let mut parts = format.split("${source.");
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (field, rest) = part.split_once('}').unwrap_or((part, ""));
            let value = self.source.and_then(|source| member(source, field).as_str());
            let missing = || {
                Error::data(format_args!("the table's name needs source.{field}, and the record has none"))
            };
            text.extend([value.ok_or_else(missing)?, rest]);
        }
        Ok(text)
    }
}

/// Without a key, an update cannot find its row. The table may be a history, so the user must choose.
fn check_update(settings: &Settings) -> Result<()> {
    let is_whole_row_key = settings.key_mode == KeyMode::RecordValue && settings.key_fields.is_empty();
    let what = "the record is an update, and without a key the table would keep the old row";
    let keep = "give the table a primary key, and set insert.mode=upsert with primary.key.mode=record_key, or with \
                record_value and primary.key.fields";
    match settings.mode {
        _ if settings.key_mode != KeyMode::None && !is_whole_row_key => Ok(()),
        Mode::Insert if settings.config.is_set("insert.mode") => Ok(()),
        Mode::Insert => Err(refusal(what, keep, "insert.mode=insert")),
        // MySQL finds the row by the table's own key.
        Mode::Upsert if settings.dialect == Dialect::MySql => Ok(()),
        Mode::Upsert | Mode::Update => settings.health.check_loss(Loss::SkippedChanges, what, keep),
    }
}

/// The table may be an archive, and a delete cannot be undone. So the user must choose.
fn skip_delete<'a>(settings: &Settings) -> Result<Option<Event<'a>>> {
    if settings.config.is_set("delete.enabled") {
        return Ok(None);
    }
    Err(refusal(
        "the record is a delete, and the table would keep its row",
        "set delete.enabled=true and primary.key.mode=record_key",
        "delete.enabled=false",
    ))
}

/// Null if the struct has no such field.
pub fn member<'a>(fields: &'a Struct, name: &str) -> &'a Value {
    let field = fields.schema().field(name);
    field.and_then(|field| fields.values().get(field.index)).unwrap_or(&Value::Null)
}
