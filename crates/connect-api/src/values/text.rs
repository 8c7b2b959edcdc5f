//! A value as the text of a header, as `Values.convertToString` writes it.

use crate::Value;
use crate::java::{Civil, DAY_MS};

/// Strings stay as they are, bytes become Base64, and collections look like JSON. Null is `null`.
pub fn to_text(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(embedded).collect::<Vec<_>>().join(",")),
        Value::Map(map) => object(map.iter().map(|(key, value)| (embedded(key), value))),
        Value::Struct(value) => {
            object(value.iter().map(|(field, value)| (quoted(&field.name), field.schema.or_default(value))))
        }
        _ => value.as_millis().map_or_else(|| value.to_string(), iso_text),
    }
}

/// Milliseconds since 1970 in ISO 8601 and UTC. As in Kafka, the number chooses the form: a time before the second day,
/// a date at midnight, and otherwise both.
pub fn iso_text(epoch_ms: i64) -> String {
    let civil = Civil::at(epoch_ms);
    if epoch_ms < DAY_MS {
        civil.time_text()
    } else if civil.millis == 0 {
        civil.date_text()
    } else {
        format!("{}T{}", civil.date_text(), civil.time_text())
    }
}

fn object<'a>(entries: impl Iterator<Item = (String, &'a Value)>) -> String {
    let entries: Vec<String> = entries.map(|(key, value)| format!("{key}:{}", embedded(value))).collect();
    format!("{{{}}}", entries.join(","))
}

fn embedded(value: &Value) -> String {
    if matches!(value, Value::String(_) | Value::Bytes(_)) {
        quoted(&value.to_string())
    } else {
        to_text(value)
    }
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
