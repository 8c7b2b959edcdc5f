//! Values to compact JSON, byte for byte as Jackson writes it.

use std::io::Write;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use connect_api::java::DAY_MS;
use connect_api::{Error, Logical, Map, Result, Schema, Struct, Type, Value};

use super::Style;
use crate::json_schema::is_union;
use crate::nulls;
use crate::numbers::IS_NUMBER;

impl Style {
    /// Whether a map of this schema is an object. Otherwise it is an array of entries.
    pub(crate) fn has_object_form(self, schema: &Schema) -> Result<bool> {
        let keys =
            schema.key_schema().ok_or_else(|| Error::data("A map's schema has no schema for its keys"))?;
        Ok(keys.kind() == Type::String && !(self.is_json_schema && keys.is_optional()))
    }
}

pub(crate) struct Writer<'a> {
    pub out: &'a mut Vec<u8>,
    pub style: Style,
}

impl Writer<'_> {
    pub fn value(&mut self, schema: Option<&Schema>, value: &Value) -> Result<()> {
        let value = schema.map_or(value, |schema| nulls::written(schema, value, self.style.replaces_null));
        match (schema, value) {
            (Some(schema), Value::Null) if !schema.is_optional() => {
                return Err(Error::data(
                    "Conversion error: null value for field that is required and has no default value",
                ));
            }
            (_, Value::Null) => self.raw("null"),
            (Some(schema), _) if !schema.is_type_of(value) => return Err(wrong_type(schema, value)),
            (_, Value::String(text)) => self.string(text.as_bytes_ref()),
            (_, Value::Bytes(bytes)) => self.base64(bytes),
            (_, Value::Float32(number)) if !number.is_finite() => self.string(value.to_string().as_bytes()),
            (_, Value::Float64(number)) if !number.is_finite() => self.string(value.to_string().as_bytes()),
            (_, Value::Array(items)) => {
                self.list(*b"[]", items, |writer, item| {
                    writer.value(schema.and_then(Schema::value_schema), item)
                })?;
            }
            (_, Value::Map(map)) => self.map(schema, map)?,
            (_, Value::Struct(value)) => self.structure(schema, value)?,
            _ if value.kind().is_some() => self.display(value),
            (Some(schema), _) => self.logical(schema, value)?,
            (None, Value::Decimal(decimal)) => self.display(decimal),
            (None, _) => {
                let class = value.java_class();
                return Err(Error::data(format!(
                    "Java class class {class} does not have corresponding schema type."
                )));
            }
        }
        Ok(())
    }

    fn logical(&mut self, schema: &Schema, value: &Value) -> Result<()> {
        match value {
            Value::Decimal(decimal)
                if self.style.has_numeric_decimals || schema.parameter(IS_NUMBER).is_some() =>
            {
                self.display(decimal)
            }
            Value::Decimal(decimal) => self.base64(&decimal.to_bytes_for(schema)?),
            _ => self.display(time_number(schema, value)?),
        }
        Ok(())
    }

    fn map(&mut self, schema: Option<&Schema>, map: &Map) -> Result<()> {
        let (keys, values) = (schema.and_then(Schema::key_schema), schema.and_then(Schema::value_schema));
        let has_string_keys = || Ok(map.keys().all(|key| matches!(key, Value::String(_))));
        let is_object = schema.map_or_else(has_string_keys, |schema| self.style.has_object_form(schema))?;
        let (brackets, [before, between, after]) = match (is_object, self.style.is_json_schema) {
            (true, _) => (b"{}", ["", ":", ""]),
            (false, false) => (b"[]", ["[", ",", "]"]),
            (false, true) => (b"[]", [r#"{"key":"#, r#","value":"#, "}"]),
        };
        self.list(*brackets, map.iter(), |writer, (key, value)| {
            writer.raw(before);
            let start = writer.out.len();
            writer.value(keys, key)?;
            if is_object && writer.out[start..] == *b"null" {
                if map.contains_key("null") {
                    return Err(Error::data(
                        "A map has the keys null and \"null\", which are one name in JSON",
                    ));
                }
                writer.out.truncate(start);
                writer.string(b"null");
            }
            writer.raw(between);
            writer.value(values, value).map(|()| writer.raw(after))
        })
    }

    fn structure(&mut self, schema: Option<&Schema>, value: &Struct) -> Result<()> {
        if schema != Some(value.schema()) {
            return Err(Error::data("Mismatching schema."));
        }
        if self.style.is_json_schema && is_union(value.schema()) {
            let set = value.iter().find(|(_, value)| !value.is_null());
            return self
                .value(set.map(|(field, _)| &field.schema), set.map_or(&Value::Null, |(_, value)| value));
        }
        self.list(*b"{}", value.iter(), |writer, (field, value)| {
            writer.string(field.name.as_bytes_ref());
            writer.out.push(b':');
            writer.value(Some(&field.schema), value)
        })
    }

    pub fn list<T>(
        &mut self,
        [open, close]: [u8; 2],
        items: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T) -> Result<()>,
    ) -> Result<()> {
        self.out.push(open);
        for (index, item) in items.into_iter().enumerate() {
            self.raw(if index == 0 { "" } else { "," });
            write(self, item)?;
        }
        self.out.push(close);
        Ok(())
    }

    /// `text` is UTF-8.
    pub fn string(&mut self, mut text: &[u8]) {
        self.out.push(b'"');
        loop {
            let (plain, rest) = text.split_at(plain_length(text));
            self.out.extend_from_slice(plain);
            let Some(first) = rest.first() else { return self.out.push(b'"') };
            let character;
            (character, text) = rest.split_at(if first.is_ascii() { 1 } else { rest.len().min(4) });
            match b"\"\\\x08\x0c\n\r\t".iter().position(|special| special == first) {
                Some(index) => self.out.extend([b'\\', b"\"\\bfnrt"[index]]),
                None => String::from_utf8_lossy(character)
                    .encode_utf16()
                    .for_each(|unit| self.display(format_args!("\\u{unit:04X}"))),
            }
        }
    }

    pub fn raw(&mut self, text: &str) {
        self.out.extend_from_slice(text.as_bytes());
    }

    pub fn display(&mut self, value: impl std::fmt::Display) {
        write!(self.out, "{value}").expect("a vector takes all bytes");
    }

    fn base64(&mut self, bytes: &[u8]) {
        self.display(format_args!("\"{}\"", BASE64_STANDARD.encode(bytes)));
    }
}

/// The number of bytes before the first that Jackson escapes: a quote, a backslash, a control character, or a
/// character beyond 16 bits.
pub(super) fn plain_length(bytes: &[u8]) -> usize {
    let is_special = |byte: &u8| *byte < 0x20 || *byte == b'"' || *byte == b'\\' || *byte >= 0xf0;
    // A test of a whole block without an early exit becomes vector instructions.
    let (blocks, _) = bytes.as_chunks::<16>();
    let skipped = 16
        * blocks
            .iter()
            .take_while(|block| !block.iter().fold(false, |any, byte| any | is_special(byte)))
            .count();
    bytes[skipped..].iter().position(is_special).map_or(bytes.len(), |at| skipped + at)
}

/// The days of a date, or the milliseconds of a time or a timestamp.
pub(crate) fn time_number(schema: &Schema, value: &Value) -> Result<i64> {
    match (schema.logical(), value.as_millis()) {
        (Some(Logical::Date), Some(millis)) if millis % DAY_MS == 0 => Ok(millis / DAY_MS),
        (Some(Logical::Date), Some(_)) => Err(Error::data(
            "Kafka Connect Date type should not have any time fields set to non-zero values.",
        )),
        (Some(Logical::Time), Some(..0 | 86_400_001..)) => Err(Error::data(
            "Kafka Connect Time type should not have any date fields set to non-zero values.",
        )),
        (Some(Logical::Time | Logical::Timestamp), Some(millis)) => Ok(millis),
        _ => Err(wrong_type(schema, value)),
    }
}

pub(crate) fn wrong_type(schema: &Schema, value: &Value) -> Error {
    let class = value.java_class();
    Error::data(match schema.logical() {
        Some(Logical::Decimal) => {
            format!("Invalid type for Decimal, expected BigDecimal but was class {class}")
        }
        Some(logical) => format!("Invalid type for {logical:?}, expected Date but was class {class}"),
        None if schema.kind() == Type::Bytes => format!("Invalid type for bytes type: class {class}"),
        None => format!("Invalid type for {}: class {class}", schema.kind()),
    })
}
