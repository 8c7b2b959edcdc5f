//! Values to Avro's binary encoding.

use connect_api::{Bytes, Error, Result, Schema, Struct, Type, Value};

use super::layout::{Node, Wire};
use crate::json::write::{time_number, wrong_type};
use crate::nulls;
use crate::numbers::is_text_of;

/// The number of fields of the record `Anything`.
pub(super) const ANYTHING_FIELDS: usize = 9;

pub(super) struct Encoder<'a> {
    pub out: &'a mut Vec<u8>,
    pub replaces_null: bool,
}

impl Encoder<'_> {
    pub fn value(&mut self, node: &Node, value: &Value) -> Result<()> {
        let Some(schema) = &node.schema else {
            return if let Wire::Single(branches) = &node.wire {
                self.branch(branches, 0, value)
            } else {
                self.anything(value)
            };
        };
        match (&node.wire, value) {
            (Wire::Single(branches), _) | (Wire::Union(branches), Value::Null) => {
                self.branch(branches, 0, value)?
            }
            (_, Value::Null) => return Err(required()),
            (Wire::Union(branches), Value::Struct(union)) => {
                let set = union.values().iter().enumerate().find(|(_, value)| !value.is_null());
                let (index, value) = set.unwrap_or((0, &Value::Null));
                self.branch(branches, index, value)?;
            }
            (Wire::Boolean, Value::Boolean(value)) => self.out.push((*value).into()),
            (Wire::Integer, _) => self.long(integer(schema, value)?),
            (Wire::Float, Value::Float32(number)) => self.out.extend(number.to_le_bytes()),
            (Wire::Double, Value::Float64(number)) => self.out.extend(number.to_le_bytes()),
            (Wire::String, Value::String(text)) => self.sized(text.as_bytes_ref()),
            (Wire::Bytes, _) => self.sized(&bytes_of(schema, value)?),
            (Wire::Fixed(size), _) => {
                self.fixed(*size, &bytes_of(schema, value)?, matches!(value, Value::Decimal(_)))?
            }
            (Wire::Enum(symbols), Value::String(text)) => {
                let index = symbols.iter().position(|symbol| symbol == text);
                self.long(
                    index.ok_or_else(|| {
                        Error::data(format_args!("The value is no symbol of the enum {schema}"))
                    })? as i64,
                );
            }
            (Wire::Array(items), Value::Array(values)) => {
                self.block(values.iter(), |encoder, item| encoder.value(items, item))?
            }
            (Wire::Map(entry), Value::Map(map)) => {
                self.block(map.iter(), |encoder, (key, value)| {
                    encoder.value(&entry.0, key).and_then(|()| encoder.value(&entry.1, value))
                })?;
            }
            (Wire::Record(fields), Value::Struct(value)) => self.record(fields, value)?,
            _ => return Err(wrong_type(schema, value)),
        }
        Ok(())
    }

    fn record(&mut self, nodes: &[Node], value: &Struct) -> Result<()> {
        if nodes.len() != value.values().len() {
            return Err(Error::data("Mismatching struct schema"));
        }
        nodes.iter().zip(value.iter()).try_for_each(|(node, (field, value))| {
            let value = nulls::written(&field.schema, value, self.replaces_null);
            self.value(node, value).map_err(|error| error.context(format_args!("field {}", field.name)))
        })
    }

    /// Writes null, or the value in the branch with this number among those that are not null.
    fn branch(&mut self, branches: &[Option<Node>], number: usize, value: &Value) -> Result<()> {
        let mut fitting =
            branches.iter().enumerate().filter(|(_, branch)| branch.is_none() == value.is_null());
        let (index, branch) = fitting.nth(number).ok_or_else(required)?;
        self.long(index as i64);
        branch.as_ref().map_or(Ok(()), |node| self.value(node, value))
    }

    /// A decimal is padded with its sign.
    fn fixed(&mut self, size: usize, bytes: &[u8], is_decimal: bool) -> Result<()> {
        if bytes.len() > size || (bytes.len() < size && !is_decimal) {
            return Err(Error::data(format_args!(
                "The value has {} bytes, and its fixed type has {size}",
                bytes.len()
            )));
        }
        let sign = if bytes.first().is_some_and(|first| *first >= 0x80) { 0xff } else { 0 };
        self.out.extend(std::iter::repeat_n(sign, size - bytes.len()).chain(bytes.iter().copied()));
        Ok(())
    }

    /// A record of optional fields, of which the one for the value's type is set.
    fn anything(&mut self, value: &Value) -> Result<()> {
        if let Value::Decimal(decimal) = value {
            let double = decimal.to_f64();
            if !is_text_of(double, &decimal.to_string()) {
                return Err(Error::data(
                    "A number has more digits than Avro holds without a schema. Write JSON, or Cast it.",
                ));
            }
            return self.anything(&double.into());
        }
        let field = match value.kind() {
            _ if value.is_null() => ANYTHING_FIELDS,
            Some(Type::Boolean) => 0,
            Some(Type::Bytes) => 1,
            Some(Type::Float64) => 2,
            Some(Type::Float32) => 3,
            Some(Type::Int8 | Type::Int16 | Type::Int32) => 4,
            Some(Type::Int64) => 5,
            Some(Type::String) => 6,
            Some(Type::Array) => 7,
            Some(Type::Map) => 8,
            _ => {
                return Err(Error::data(format_args!(
                    "Unknown Java type for schemaless data: class {}",
                    value.java_class()
                )));
            }
        };
        for index in 0..ANYTHING_FIELDS {
            self.long((index == field).into());
            match value {
                _ if index != field => {}
                Value::Boolean(value) => self.out.push((*value).into()),
                Value::Bytes(bytes) => self.sized(bytes),
                Value::Float64(number) => self.out.extend(number.to_le_bytes()),
                Value::Float32(number) => self.out.extend(number.to_le_bytes()),
                Value::String(text) => self.sized(text.as_bytes_ref()),
                Value::Array(items) => self.block(items.iter(), Self::anything)?,
                Value::Map(map) => self.block(map.iter(), |encoder, (key, value)| {
                    encoder.anything(key).and_then(|()| encoder.anything(value))
                })?,
                _ => self.long(value.as_i64().unwrap_or_default()),
            }
        }
        Ok(())
    }

    fn block<T>(
        &mut self,
        mut items: impl ExactSizeIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T) -> Result<()>,
    ) -> Result<()> {
        if items.len() > 0 {
            self.long(items.len() as i64);
            items.try_for_each(|item| write(self, item))?;
        }
        self.long(0);
        Ok(())
    }

    fn sized(&mut self, bytes: &[u8]) {
        self.long(bytes.len() as i64);
        self.out.extend_from_slice(bytes);
    }

    fn long(&mut self, number: i64) {
        schemas::varint::write(number, self.out);
    }
}

fn required() -> Error {
    Error::data("Found null value for non-optional schema")
}

fn integer(schema: &Schema, value: &Value) -> Result<i64> {
    match value.as_i64() {
        Some(number) if schema.kind() == Type::Int64 || i32::try_from(number).is_ok() => Ok(number),
        _ => time_number(schema, value),
    }
}

pub(super) fn bytes_of(schema: &Schema, value: &Value) -> Result<Bytes> {
    match value {
        Value::Bytes(bytes) => Ok(bytes.clone()),
        Value::Decimal(decimal) => super::decimals::bytes_for(decimal, schema).map(Bytes::from),
        _ => Err(wrong_type(schema, value)),
    }
}
