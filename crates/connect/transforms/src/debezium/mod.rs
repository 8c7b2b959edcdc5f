//! Debezium's transforms of change events. An event is a struct whose schema's name ends in `.Envelope`, with the row
//! `before` and `after` the change, the `source`, and the operation `op`. Other records pass unchanged.

mod envelope;
mod json;
mod logical_table;
mod metadata;
mod outbox;
mod unwrap;

use connect_api::{Error, Health, Loss, Plugins, Record, Result, Schema, Struct, Type, Value};

use crate::shape;

/// The version of Debezium whose results these are.
const VERSION: &str = "3.3.1.Final";

pub fn register(plugins: &mut Plugins) {
    plugins.add_transform(
        "io.debezium.transforms.ExtractNewRecordState",
        VERSION,
        unwrap::keys,
        unwrap::make,
    );
    plugins.add_transform("io.debezium.transforms.outbox.EventRouter", VERSION, outbox::keys, outbox::make);
    plugins.add_transform(
        "io.debezium.transforms.ByLogicalTableRouter",
        VERSION,
        logical_table::keys,
        logical_table::make,
    );
    plugins.add_transform(envelope::CLASS, "0.9.5.Final", envelope::keys, envelope::make);
}

fn is_event(record: &Record) -> bool {
    record.value.schema.as_ref().and_then(Schema::name).is_some_and(|name| name.ends_with(".Envelope"))
}

/// The schema of a field, and its value. A required field that is unset has its default.
fn field<'a>(row: &'a Struct, name: &str) -> Result<(&'a Schema, &'a Value)> {
    let field = row
        .schema()
        .field(name)
        .ok_or_else(|| Error::data(format_args!("{name} is not a valid field name")))?;
    Ok((&field.schema, field.schema.or_default_if_required(&row.values()[field.index])))
}

/// A field that must have this type, unless it is null. As in Java, its default does not count.
fn typed<'a>(row: &'a Struct, name: &str, kind: Type) -> Result<&'a Value> {
    let value =
        Some(row.get_without_default(name)?).filter(|value| value.is_null() || value.kind() == Some(kind));
    value.ok_or_else(|| Error::data(format_args!("Field '{name}' is not of type {kind}")))
}

/// Moves `before` or `after` out of an event.
fn take_row(event: &mut Struct, name: &str) -> Result<(Schema, Value)> {
    let field = event
        .schema()
        .field(name)
        .cloned()
        .ok_or_else(|| Error::data(format_args!("Unknown field: {name}")))?;
    let row = shape::or_default(&field.schema, std::mem::take(&mut event.values_mut()[field.index]));
    Ok((field.schema, row))
}

/// Refuses to drop an event without a row. A tombstone that is kept does the work of a delete, but not of a truncate.
fn check_rowless(event: &Struct, topic: &str, keeps_tombstones: bool, health: &Health) -> Result<()> {
    let (operation, keep) = match event.get("op").ok().and_then(Value::as_str) {
        Some("t") => ("a truncate", "use a sink that reads change events, without this transform"),
        _ if keeps_tombstones => return Ok(()),
        _ => ("a delete without its row", "let the transform keep tombstones"),
    };
    let what = format_args!("Unwrapping would drop {operation} of {topic}, so sinks would keep the rows");
    health.check_loss(Loss::SkippedChanges, what, keep)
}
