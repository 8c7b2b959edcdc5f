//! A value as the text of a header, as `Values.convertToString` writes it.

use crate::Value;
use crate::java::{Civil, DAY_MS};

/// Strings stay as they are, bytes become Base64, and collections look like JSON. Null is `null`.
pub fn to_text(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(embedded).collect::<Vec<_>>().join(",")),
        Value::Map(map) => object(map.iter().map(|(key, value)| (embedded(key), value))),
        Value::Struct(value) => object(
            value
                .iter()
                .map(|(field, value)| (quoted(&field.name), field.schema.or_default_if_required(value))),
        ),
        Value::Date(days) => Civil::at(i64::from(*days) * DAY_MS).date_text(),
        _ => value.as_millis().map_or_else(|| value.to_string(), iso_text),
    }
}

/// Milliseconds since 1970 in ISO 8601 and UTC. As in Kafka, the number chooses the form: a time on the first day,
/// a date at midnight, and otherwise both.
pub fn iso_text(epoch_ms: i64) -> String {
    let civil = Civil::at(epoch_ms);
    if (0..DAY_MS).contains(&epoch_ms) {
        civil.time_text()
    } else if civil.millis == 0 {
        civil.date_text()
    } else {
        format!("{}T{}", civil.date_text(), civil.time_text())
    }
}

/// Whether `Display` loses a part of the value: Java's text of a time ends at the seconds.
pub fn has_milliseconds(value: &Value) -> bool {
    match value {
        Value::Struct(row) => row.values().iter().any(has_milliseconds),
        Value::Array(items) => items.iter().any(has_milliseconds),
        Value::Map(map) => map.keys().chain(map.values()).any(has_milliseconds),
        _ => value.as_millis().is_some_and(|millis| millis % 1000 != 0),
    }
}

fn object<'a>(entries: impl Iterator<Item = (String, &'a Value)>) -> String {
    let entries: Vec<String> = entries.map(|(key, value)| format!("{key}:{}", embedded(value))).collect();
    format!("{{{}}}", entries.join(","))
}

pub(super) fn embedded(value: &Value) -> String {
    if matches!(value, Value::String(_) | Value::Bytes(_)) {
        quoted(&value.to_string())
    } else {
        to_text(value)
    }
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
