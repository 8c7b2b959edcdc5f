//! PostgreSQL's log leaves out a large value that an update has not changed, and change events have a placeholder for
//! it. A sink that does not know the placeholder stores it in place of the value.

use connect_api::{Health, Record, Value};

const PLACEHOLDER: &[u8] = b"__debezium_unavailable_value";

#[inline]
pub fn count(record: &Record, health: &Health) {
    if has_placeholder(&record.value.value) {
        let topic = &record.topic;
        health.count_loss(
            &format!("worker.placeholder.{topic}"),
            1,
            format_args!(
                "Records of {topic} have a placeholder instead of a large value that PostgreSQL did not log, and the sink \
                 writes it as data. Give the source's table REPLICA IDENTITY FULL."
            ),
        );
    }
}

/// `value` is a change event or its row.
fn has_placeholder(value: &Value) -> bool {
    let is_in =
        |name: &[u8], value: &Value| is_placeholder(value) || (name == b"after" && has_placeholder(value));
    match value {
        Value::Struct(fields) => fields.iter().any(|(field, value)| is_in(field.name.as_bytes_ref(), value)),
        Value::Map(map) => map
            .iter()
            .any(|(key, value)| matches!(key, Value::String(name) if is_in(name.as_bytes_ref(), value))),
        _ => false,
    }
}

fn is_placeholder(value: &Value) -> bool {
    match value {
        Value::String(text) => text.as_bytes_ref() == PLACEHOLDER,
        Value::Bytes(bytes) => bytes == PLACEHOLDER,
        Value::Array(items) => items.first().is_some_and(is_placeholder),
        _ => false,
    }
}
