//! A decoded message as JSON, by Protobuf's JSON mapping.
//!
//! The library's writer widens a `float` to 19.989999771118164, and fails a whole message for one part that has no text,
//! such as a `Timestamp` beyond the year 9999. Here, such a part is shown with its fields.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost_types::Any;
use prost_reflect::{DynamicMessage, Kind, MapKey, ReflectMessage};
use serde_json::{Map, Value, json};

use super::editions::is_added_zero;
use super::logical::item_kind;
use super::unknown_any;

/// Google's messages whose JSON is a text.
const TEXTS: [&str; 3] = ["Timestamp", "Duration", "FieldMask"];
/// Google's messages whose JSON is that of their one field.
const WRAPPERS: [&str; 12] = [
    "Struct",
    "ListValue",
    "Value",
    "FloatValue",
    "DoubleValue",
    "Int32Value",
    "Int64Value",
    "UInt32Value",
    "UInt64Value",
    "BoolValue",
    "StringValue",
    "BytesValue",
];

/// The message must have passed the inspection of its depth and its size.
pub(super) struct JsonWriter {
    /// Fields have the names of the schema, and 64-bit integers are numbers.
    pub is_plain: bool,
}

fn googles_name(full_name: &str) -> &str {
    full_name.strip_prefix("google.protobuf.").unwrap_or_default()
}

impl JsonWriter {
    pub fn message(&self, message: &DynamicMessage) -> Value {
        let descriptor = message.descriptor();
        match googles_name(descriptor.full_name()) {
            "Any" if let Ok(any) = message.transcode_to::<Any>() => self.any(message, &any),
            name if TEXTS.contains(&name)
                && let Ok(text) = serde_json::to_value(message) =>
            {
                text
            }
            name if WRAPPERS.contains(&name) => self.fields(message).into_values().next().unwrap_or_default(),
            _ => self.fields(message).into(),
        }
    }

    fn fields(&self, message: &DynamicMessage) -> Map<String, Value> {
        let mut members = Map::new();
        for field in message.descriptor().fields() {
            if !field.supports_presence() || message.has_field(&field) {
                let name = if self.is_plain { field.name() } else { field.json_name() };
                members.insert(name.to_owned(), self.value(&message.get_field(&field), &item_kind(&field)));
            }
        }
        for (extension, value) in message.extensions() {
            members.insert(extension.json_name().to_owned(), self.value(value, &extension.kind()));
        }
        members
    }

    fn any(&self, message: &DynamicMessage, any: &Any) -> Value {
        let inner = unknown_any::content_type(&message.descriptor(), &any.type_url);
        let Some(content) = inner.and_then(|inner| DynamicMessage::decode(inner, &*any.value).ok()) else {
            return json!({ "@type": any.type_url, "@bytes": BASE64_STANDARD.encode(&any.value) });
        };
        let mut members = Map::from_iter([("@type".to_owned(), any.type_url.as_str().into())]);
        let descriptor = content.descriptor();
        let name = googles_name(descriptor.full_name());
        if matches!(name, "Any" | "Empty") || TEXTS.contains(&name) || WRAPPERS.contains(&name) {
            members.insert("value".to_owned(), self.message(&content));
        } else {
            members.extend(self.fields(&content));
        }
        members.into()
    }

    /// For a list or a map, `kind` is that of its values.
    fn value(&self, value: &prost_reflect::Value, kind: &Kind) -> Value {
        use prost_reflect::Value::*;
        match value {
            Bool(value) => (*value).into(),
            I32(number) => (*number).into(),
            U32(number) => (*number).into(),
            I64(number) if self.is_plain => (*number).into(),
            U64(number) if self.is_plain => (*number).into(),
            I64(number) => number.to_string().into(),
            U64(number) => number.to_string().into(),
            F32(number) => fraction(shortest(*number)),
            F64(number) => fraction(*number),
            String(text) => text.as_str().into(),
            Bytes(bytes) => BASE64_STANDARD.encode(bytes).into(),
            EnumNumber(number) => match kind.as_enum() {
                Some(values) if googles_name(values.full_name()) == "NullValue" => Value::Null,
                Some(values)
                    if let Some(known) = values.get_value(*number)
                        && !is_added_zero(known.name()) =>
                {
                    known.name().into()
                }
                _ => (*number).into(),
            },
            Message(message) => self.message(message),
            List(items) => items.iter().map(|item| self.value(item, kind)).collect(),
            // Sorted, so that equal maps have equal texts.
            Map(entries) => BTreeMap::from_iter(entries)
                .into_iter()
                .map(|(key, item)| (key_text(key), self.value(item, kind)))
                .collect(),
        }
    }
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::String(text) => text.clone(),
        other => prost_reflect::Value::from(other.clone()).to_string(),
    }
}

/// The double with the shortest digits of the float, if the encoder turns that into the same float again.
fn shortest(number: f32) -> f64 {
    let is_same = |short: &f64| *short as f32 == number && short.abs() <= f64::from(f32::MAX);
    number.to_string().parse().ok().filter(is_same).unwrap_or(number.into())
}

fn fraction(number: f64) -> Value {
    match number {
        _ if number.is_finite() => number.into(),
        f64::INFINITY => "Infinity".into(),
        f64::NEG_INFINITY => "-Infinity".into(),
        _ => "NaN".into(),
    }
}
