//! Limits for reading. With a wide schema or a large default, a few bytes can stand for many values.

use connect_api::{Error, Result, Schema, Value};

/// The memory that the value of one record may still take.
pub(crate) struct Budget(usize);

impl Budget {
    /// 1024 times the encoded size, but from 16 to 256 MiB.
    pub fn for_bytes(encoded: usize) -> Budget {
        Budget(encoded.saturating_mul(1024).clamp(16 << 20, 256 << 20))
    }

    #[inline]
    pub fn spend_values(&mut self, count: usize) -> Result<()> {
        self.spend(count * size_of::<Value>())
    }

    /// Pays for the names of a struct's fields: a later converter writes them out for each struct.
    #[inline]
    pub fn spend_names(&mut self, schema: &Schema) -> Result<()> {
        self.spend(schema.fields().iter().map(|field| field.name.as_bytes_ref().len()).sum())
    }

    pub fn bytes_left(&self) -> usize {
        self.0
    }

    /// Pays for a copy of a value, with its text: a later converter writes that out for each copy.
    pub fn copy(&mut self, value: &Value) -> Result<Value> {
        self.spend(weight(value)).map(|()| value.clone())
    }

    #[inline]
    fn spend(&mut self, bytes: usize) -> Result<()> {
        self.0 = self
            .0
            .checked_sub(bytes)
            .ok_or_else(|| Error::data("The record is too large when it is decoded"))?;
        Ok(())
    }
}

fn weight(value: &Value) -> usize {
    size_of::<Value>()
        + match value {
            Value::String(text) => text.as_bytes_ref().len(),
            Value::Bytes(bytes) => bytes.len(),
            Value::Decimal(decimal) => decimal.unscaled().bits() as usize / 3,
            Value::Array(items) => items.iter().map(weight).sum(),
            Value::Map(map) => map.iter().map(|(key, value)| weight(key) + weight(value)).sum(),
            Value::Struct(value) => value.values().iter().map(weight).sum(),
            _ => 0,
        }
}

/// The named types that a walk through a registry's schema is inside. A Connect schema is a tree, so each use of a
/// named type is a copy, and a type cannot contain itself.
#[derive(Default)]
pub(crate) struct Expansion {
    open: Vec<Option<String>>,
    types: usize,
}

impl Expansion {
    const DEPTH_MAX: usize = 100;
    const TYPES_MAX: usize = 20_000;

    pub fn enter(&mut self, name: Option<&str>) -> Result<()> {
        if let Some(name) = name.filter(|name| self.open.iter().any(|open| open.as_deref() == Some(name))) {
            return Err(Error::data(format_args!(
                "The type {name} contains itself, which a Connect schema cannot. Read this topic with ByteArrayConverter."
            )));
        }
        self.open.push(name.map(str::to_owned));
        self.count(1)
    }

    pub fn leave(&mut self) {
        self.open.pop();
    }

    /// Counts what each copy of a type holds, such as the symbols of an enum.
    pub fn count(&mut self, parts: usize) -> Result<()> {
        self.types += parts;
        if self.open.len() > Expansion::DEPTH_MAX || self.types > Expansion::TYPES_MAX {
            let (depth, types) = (Expansion::DEPTH_MAX, Expansion::TYPES_MAX);
            return Err(Error::data(format_args!(
                "The schema has more than {depth} levels or {types} parts"
            )));
        }
        Ok(())
    }
}
