//! Schemas, values and bytes as the fixture of Kafka's answers has them.

use connect_api::{Bytes, Data, Schema, Type, Value};

pub fn data(data: &Data) -> String {
    format!("{} {}", schema(data.schema.as_ref()), value(&data.value))
}

pub fn schema(of: Option<&Schema>) -> String {
    let Some(of) = of else { return "-".to_owned() };
    let mut parts: Vec<String> = Vec::new();
    parts
        .extend(of.name().map(|name| format!("name={}", name.replace("org.apache.kafka.connect.data.", ""))));
    parts.extend(of.version().map(|version| format!("version={version}")));
    parts.extend(of.doc().map(|doc| format!("doc={doc}")));
    parts.extend(of.parameters().map(|(name, value)| format!("{name}={value}")));
    parts.extend(of.default_value().map(|default| format!("default={}", value(default))));
    parts.extend((of.kind() == Type::Map).then(|| schema(of.key_schema())));
    parts.extend(matches!(of.kind(), Type::Map | Type::Array).then(|| schema(of.value_schema())));
    parts.extend(of.fields().iter().map(|field| format!("{}:{}", field.name, schema(Some(&field.schema)))));
    let parts = if parts.is_empty() { String::new() } else { list(parts) };
    format!("{}{}{parts}", of.kind(), if of.is_optional() { "?" } else { "" })
}

pub fn value(of: &Value) -> String {
    match of {
        Value::Null | Value::Boolean(_) => of.to_string(),
        Value::String(text) => format!("\"{}\"", escape(Some(text.as_bytes_ref()))),
        Value::Bytes(bytes) => format!("bytes:{}", escape(Some(bytes))),
        Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => format!("Date:{}", of.as_millis().unwrap()),
        Value::Array(items) => list(items.iter().map(value)),
        Value::Map(map) => {
            format!("Map{}", list(map.iter().map(|(key, item)| format!("{}={}", value(key), value(item)))))
        }
        Value::Struct(fields) => format!("Struct{}", list(fields.values().iter().map(value))),
        _ => format!("{}:{of}", of.java_class().rsplit('.').next().unwrap()),
    }
}

fn list(items: impl IntoIterator<Item = String>) -> String {
    format!("[{}]", items.into_iter().collect::<Vec<_>>().join(", "))
}

pub fn escape(bytes: Option<&Bytes>) -> String {
    let one = |byte: &u8| {
        if (32..127).contains(byte) && *byte != b'%' {
            char::from(*byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    bytes.map_or("%null".to_owned(), |bytes| bytes.iter().map(one).collect())
}

pub fn unescape(text: &str) -> Option<Bytes> {
    let mut parts = text.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        bytes.push(u8::from_str_radix(&part[..2], 16).ok()?);
        bytes.extend(part[2..].bytes());
    }
    Some(bytes.into())
}
