//! Protobuf's bytes to and from its JSON mapping. Fields with their default value are shown, as Confluent shows them.

use prost_reflect::prost::Message;
use prost_reflect::prost_types::Any;
use prost_reflect::{DynamicMessage, ReflectMessage};
use serde_json::Value;

use super::to_json::JsonWriter;
use super::{Protobuf, logical, unknown_any};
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
        let mut outcome = DynamicMessage::deserialize(descriptor.clone(), value);
        if outcome.is_err() && descriptor.parent_pool().get_message_by_name(unknown_any::ANY).is_some() {
            let mut wrapped = value.clone();
            if unknown_any::wrap_json(&mut wrapped, &descriptor) {
                outcome = DynamicMessage::deserialize(self.with_wrapper(&descriptor)?, &wrapped);
            }
        }
        let mut message = outcome
            .map_err(|error| format!("the value is no {}: {}", descriptor.full_name(), excerpt(error)))?;
        Inspection { memory_left: ENCODED_INSPECTION_BYTES_MAX, is_encoding: true, wrappers: 0 }
            .message(&mut message, 0)?;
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
        let descriptor = self.value_type(indexes)?;
        let mut message = DynamicMessage::decode(descriptor, bytes).map_err(excerpt)?;
        Inspection { memory_left: decoded_bytes_max(bytes), is_encoding: false, wrappers: 0 }
            .message(&mut message, 0)?;
        Ok(JsonWriter { is_plain }.message(&message))
    }
}

/// Checks what the library does not: required fields, the size of the JSON, and the depth through `Any`. On its way
/// it removes the wrappers of `unknown_any` for encoding.
struct Inspection {
    memory_left: usize,
    is_encoding: bool,
    wrappers: usize,
}

impl Inspection {
    fn message(&mut self, message: &mut DynamicMessage, depth: usize) -> Result<(), String> {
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
            if self.is_encoding && field.is_required() && !message.has_field(&field) {
                return Err(format!("the required field {} is missing", field.full_name()));
            }
        }
        message.fields_mut().try_for_each(|(_, value)| self.value(value, depth))?;
        message.extensions_mut().try_for_each(|(_, value)| self.value(value, depth))?;
        if descriptor.full_name() == unknown_any::ANY { self.any(message, depth) } else { Ok(()) }
    }

    fn any(&mut self, message: &mut DynamicMessage, depth: usize) -> Result<(), String> {
        let mut any: Any = message.transcode_to().map_err(excerpt)?;
        self.spend(any.value.len())?;
        let wrappers_before = self.wrappers;
        if self.is_encoding && unknown_any::unwrap(&mut any)? {
            self.wrappers += 1;
        } else if let Some(inner) = unknown_any::content_type(&message.descriptor(), &any.type_url) {
            let mut content = DynamicMessage::decode(inner, any.value.as_slice()).map_err(excerpt)?;
            // Each Any starts a decoder of its own, which may go as deep again.
            self.message(&mut content, depth + 10)?;
            if self.wrappers > wrappers_before {
                any.value = content.encode_to_vec();
            }
        }
        if self.wrappers > wrappers_before {
            message.clear();
            message.transcode_from(&any).map_err(excerpt)?;
        }
        Ok(())
    }

    fn value(&mut self, value: &mut prost_reflect::Value, depth: usize) -> Result<(), String> {
        self.spend(VALUE_BYTES)?;
        match value {
            prost_reflect::Value::Message(message) => self.message(message, depth + 1),
            prost_reflect::Value::List(items) => {
                items.iter_mut().try_for_each(|item| self.value(item, depth))
            }
            prost_reflect::Value::Map(members) => {
                members.values_mut().try_for_each(|item| self.value(item, depth))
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
