//! A value that fits a Protobuf message, in readable form.

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use serde_json::{Map, Value, json};

use super::Protobuf;
use super::logical::{Logical, item_kind};
use crate::readable::{EXAMPLE_DEPTH_MAX, EXAMPLE_VALUES_MAX};

struct Example {
    /// The messages around the current one. A recursive type ends where it would contain itself.
    enclosing: Vec<MessageDescriptor>,
    values_left: usize,
}

impl Protobuf {
    pub fn example(&self, indexes: &[u32]) -> Option<Value> {
        let mut example = Example { enclosing: Vec::new(), values_left: EXAMPLE_VALUES_MAX };
        example.message(&self.value_type(indexes).ok()?, None)
    }

    pub fn field_examples(&self, indexes: &[u32]) -> Option<Value> {
        let mut example = Example { enclosing: Vec::new(), values_left: EXAMPLE_VALUES_MAX };
        let mut members = Map::new();
        for field in self.value_type(indexes).ok()?.fields() {
            let Some(mut value) = example.field(&field) else { continue };
            // An empty string would choose this member of the `oneof`, so it is no example of a value.
            if field.containing_oneof().is_some() && value == "" {
                value = "text".into();
            }
            members.insert(field.json_name().to_owned(), value.clone());
            members.insert(field.name().to_owned(), value);
        }
        Some(members.into())
    }
}

impl Example {
    fn message(&mut self, message: &MessageDescriptor, field: Option<&FieldDescriptor>) -> Option<Value> {
        if let Some(logical) = Logical::of(message, field) {
            return Some(logical.example());
        }
        if self.enclosing.contains(message) || self.enclosing.len() > EXAMPLE_DEPTH_MAX {
            return None;
        }
        self.enclosing.push(message.clone());
        let value = match message.full_name().strip_prefix("google.protobuf.") {
            Some("Timestamp") => Some("2026-01-31T09:30:00Z".into()),
            Some("Duration") => Some("90s".into()),
            Some("Struct" | "Empty") => Some(json!({})),
            Some("ListValue") => Some(json!([])),
            Some("Value" | "FieldMask") => Some("".into()),
            // What is left are the wrappers, and `Any`, whose type the schema does not say.
            Some("Any") => None,
            Some(_) => message.get_field_by_name("value").and_then(|inner| self.field(&inner)),
            None => Some(self.members(message).into()),
        };
        self.enclosing.pop();
        value
    }

    fn members(&mut self, message: &MessageDescriptor) -> Map<String, Value> {
        let mut members = Map::new();
        for field in message.fields().take(self.values_left) {
            let first_choice = field.containing_oneof().and_then(|choice| choice.fields().next());
            if first_choice.is_none_or(|first| first == field)
                && let Some(value) = self.field(&field)
            {
                members.insert(field.name().to_owned(), value);
            }
        }
        members
    }

    fn field(&mut self, field: &FieldDescriptor) -> Option<Value> {
        self.values_left = self.values_left.checked_sub(1)?;
        let item = match item_kind(field) {
            Kind::Message(message) => self.message(&message, Some(field))?,
            Kind::Enum(choices) => choices.default_value().name().into(),
            Kind::Bool => false.into(),
            Kind::String | Kind::Bytes => "".into(),
            Kind::Float | Kind::Double => json!(0.0),
            _ => 0.into(),
        };
        Some(match field.kind() {
            Kind::Message(entry) if field.is_map() => match entry.map_entry_key_field().kind() {
                Kind::String => json!({ "key": item }),
                Kind::Bool => json!({ "true": item }),
                _ => json!({ "0": item }),
            },
            _ if field.is_list() => json!([item]),
            _ => item,
        })
    }
}
