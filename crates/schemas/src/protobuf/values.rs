//! Protobuf's bytes to and from its JSON mapping. Fields with their default value are shown, as Confluent shows them.

use prost_reflect::prost::Message;
use prost_reflect::prost_types::Any;
use prost_reflect::{DynamicMessage, ReflectMessage, SerializeOptions};
use serde_json::Value;

use super::{Protobuf, logical};
use crate::readable::Rounded;
use crate::{VALUE_BYTES, VALUE_DEPTH_MAX, decoded_bytes_max, excerpt, json_size};

/// Encoding builds no JSON, so this bounds only the time: about 20 million fields, set or not, in all messages of a value.
const ENCODED_INSPECTION_BYTES_MAX: usize = u32::MAX as usize;
/// Each JSON value in a `google.protobuf.Struct` becomes a message of about a kilobyte.
const STRUCT_VALUES_MAX: usize = 400_000;

impl Protobuf {
    pub fn encode(&self, value: &Value, indexes: &[u32]) -> Result<Vec<u8>, String> {
        let descriptor = self.value_type(indexes)?;
        let has_structs = descriptor.parent_pool().get_message_by_name("google.protobuf.Value").is_some();
        if has_structs && json_size::weight(value) > STRUCT_VALUES_MAX {
            return Err(format!("the value {}", json_size::refusal(STRUCT_VALUES_MAX)));
        }
        let message = DynamicMessage::deserialize(descriptor.clone(), value)
            .map_err(|error| format!("the value is no {}: {}", descriptor.full_name(), excerpt(error)))?;
        Inspection { memory_left: ENCODED_INSPECTION_BYTES_MAX, needs_required: true }
            .message(&message, 0)?;
        Ok(message.encode_to_vec())
    }

    pub fn encode_readable(
        &self,
        mut value: Value,
        rounded: &Rounded,
        indexes: &[u32],
    ) -> Result<Vec<u8>, String> {
        logical::convert(&mut value, &self.value_type(indexes)?, None, &|logical, value| {
            logical.read(value, rounded)
        })?;
        self.encode(&value, indexes)
    }

    pub fn decode_readable(&self, bytes: &[u8], indexes: &[u32]) -> Result<Value, String> {
        let mut value = self.decode(bytes, indexes, true)?;
        let show = |logical: logical::Logical, plain: &Value| Ok(logical.show(plain).map(Value::from));
        logical::convert(&mut value, &self.value_type(indexes)?, None, &show)?;
        Ok(value)
    }

    pub fn decode(&self, bytes: &[u8], indexes: &[u32], is_plain: bool) -> Result<Value, String> {
        let message = DynamicMessage::decode(self.value_type(indexes)?, bytes).map_err(excerpt)?;
        Inspection { memory_left: decoded_bytes_max(bytes), needs_required: false }.message(&message, 0)?;
        let options = SerializeOptions::new()
            .skip_default_fields(false)
            .use_proto_field_name(is_plain)
            .stringify_64_bit_integers(!is_plain);
        message.serialize_with_options(serde_json::value::Serializer, &options).map_err(excerpt)
    }
}

/// Checks what the library does not: required fields, the size of the JSON, and the depth through `Any`.
struct Inspection {
    memory_left: usize,
    needs_required: bool,
}

impl Inspection {
    fn message(&mut self, message: &DynamicMessage, depth: usize) -> Result<(), String> {
        if depth > VALUE_DEPTH_MAX {
            return Err(format!("the value is nested deeper than {VALUE_DEPTH_MAX} levels"));
        }
        let descriptor = message.descriptor();
        for field in descriptor.fields() {
            self.spend(
                2 * VALUE_BYTES
                    + field.json_name().len()
                    + field.field_descriptor_proto().default_value().len(),
            )?;
            if self.needs_required && field.is_required() && !message.has_field(&field) {
                return Err(format!("the required field {} is missing", field.full_name()));
            }
        }
        let mut values =
            message.fields().map(|field| field.1).chain(message.extensions().map(|field| field.1));
        values.try_for_each(|value| self.value(value, depth))?;
        if descriptor.full_name() != "google.protobuf.Any" {
            return Ok(());
        }
        let Any { type_url, value } = message.transcode_to().map_err(excerpt)?;
        let name = type_url.rsplit('/').next().unwrap_or_default();
        let Some(inner) = descriptor.parent_pool().get_message_by_name(name) else { return Ok(()) };
        self.spend(value.len())?;
        // Each Any starts a decoder of its own, which may go as deep again.
        self.message(&DynamicMessage::decode(inner, value.as_slice()).map_err(excerpt)?, depth + 10)
    }

    fn value(&mut self, value: &prost_reflect::Value, depth: usize) -> Result<(), String> {
        self.spend(VALUE_BYTES)?;
        match value {
            prost_reflect::Value::Message(message) => self.message(message, depth + 1),
            prost_reflect::Value::List(items) => items.iter().try_for_each(|item| self.value(item, depth)),
            prost_reflect::Value::Map(members) => {
                members.values().try_for_each(|item| self.value(item, depth))
            }
            _ => Ok(()),
        }
    }

    fn spend(&mut self, bytes: usize) -> Result<(), String> {
        if crate::is_cancelled() {
            self.memory_left = 0;
        }
        self.memory_left = self.memory_left.checked_sub(bytes).ok_or("the value is too large as JSON")?;
        Ok(())
    }
}
