//! What the worker knows of CDC sources, and of their records in Debezium's format.

use client::Properties;
use connect_api::{Data, Map, Plugin, Record, Value};

const POSTGRES_CLASS: &str = "io.debezium.connector.postgresql.PostgresConnector";

pub fn is_cdc_source(plugin: &Plugin) -> bool {
    plugin.source().is_some() && plugin.class.starts_with("io.debezium.connector.")
}

pub fn member<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
    match value {
        Value::Struct(fields) => {
            fields.iter().find(|(field, _)| &*field.name == name).map(|(_, value)| value)
        }
        Value::Map(map) => map.get(name),
        _ => None,
    }
}

/// The `op` of a change event that is not unwrapped.
pub fn operation(record: &Record) -> Option<&str> {
    member(&record.value.value, "source")?;
    member(&record.value.value, "op")?.as_str()
}

/// The table and the row of a change event without a schema.
pub fn plain_row(event: &Value) -> Option<(&str, &Map)> {
    member(event, "op")?;
    let table = member(member(event, "source")?, "table")?.as_str()?;
    ["after", "before"].into_iter().find_map(|name| match member(event, name)? {
        Value::Map(row) => Some((table, row)),
        _ => None,
    })
}

fn table_of<'a>(data: &'a Data, suffix: &str) -> Option<&'a str> {
    data.schema.as_ref()?.name()?.strip_suffix(suffix)
}

/// For a CDC source's record: heartbeats, transactions and schema changes have other keys.
pub fn has_row_key(record: &Record) -> bool {
    table_of(&record.key, ".Key").is_some()
}

/// An unwrapped event is known only by the names of its schemas.
pub fn is_change_event(record: &Record) -> bool {
    operation(record).is_some()
        || has_row_key(record) && table_of(&record.key, ".Key") == table_of(&record.value, ".Value")
}

pub fn is_delete(record: &Record) -> bool {
    let is_rewritten = match member(&record.value.value, "__deleted") {
        Some(Value::Boolean(is_deleted)) => *is_deleted,
        flag => flag.and_then(Value::as_str) == Some("true"),
    };
    record.value.value.is_null() || is_rewritten || operation(record) == Some("d")
}

/// What a PostgreSQL source does to its database while it does not read. `is_paused` means that it is still connected.
pub fn slot_hazard(plugin: &Plugin, config: &Properties, is_paused: bool) -> Option<String> {
    let drops_slot =
        config.get("slot.drop.on.stop").is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
    if &*plugin.class != POSTGRES_CLASS || drops_slot && !is_paused {
        return None;
    }
    let slot = config.get("slot.name").map_or("debezium", |name| name.trim());
    Some(format!(
        "While the source does not run, its replication slot {slot}, if it exists, keeps WAL until the database's disk is full."
    ))
}
