//! Avro's binary encoding to values.

use connect_api::{Bytes, Decimal, Error, Logical, Map, Result, Schema, Str, Struct, Type, Value};

use super::encode::ANYTHING_FIELDS;
use super::layout::{Node, Wire};
use crate::budget::Budget;

/// The deepest `Anything`. Other values are as deep as their schema.
const DEPTH_MAX: usize = 200;

struct Decoder<'a> {
    whole: &'a Bytes,
    rest: &'a [u8],
    budget: Budget,
}

pub(super) fn read(root: &Node, bytes: &Bytes) -> Result<Value> {
    let mut decoder = Decoder { whole: bytes, rest: bytes, budget: Budget::for_bytes(bytes.len()) };
    let value = decoder.value(root)?;
    decoder.rest.is_empty().then_some(value).ok_or_else(malformed)
}

fn malformed() -> Error {
    Error::data("The Avro data does not fit the schema that it names")
}

impl Decoder<'_> {
    fn value(&mut self, node: &Node) -> Result<Value> {
        self.budget.spend_values(1)?;
        let schema = || node.schema.as_ref().ok_or_else(malformed);
        Ok(match &node.wire {
            Wire::Boolean => self.boolean()?,
            Wire::Integer => from_integer(schema()?, self.long()?)?,
            Wire::Float => f32::from_le_bytes(self.chunk()?).into(),
            Wire::Double => f64::from_le_bytes(self.chunk()?).into(),
            Wire::String => self.string()?,
            Wire::Bytes => from_bytes(schema()?, self.sized()?)?,
            Wire::Fixed(size) => from_bytes(schema()?, self.take(*size)?)?,
            Wire::Enum(symbols) => {
                let symbol = symbols[self.index(symbols.len())?].clone().into();
                self.budget.copy(&symbol)?
            }
            Wire::Array(items) => self.array(|decoder| decoder.value(items))?,
            Wire::Map(entry) => {
                self.map(|decoder| Ok((decoder.value(&entry.0)?, decoder.value(&entry.1)?)))?
            }
            Wire::Record(fields) => {
                self.budget.spend_names(schema()?)?;
                let mut values = Vec::with_capacity(fields.len());
                fields.iter().try_for_each(|field| self.value(field).map(|value| values.push(value)))?;
                Struct::from_values(schema()?.clone(), values).into()
            }
            Wire::Single(branches) => branches[self.index(branches.len())?]
                .as_ref()
                .map_or(Ok(Value::Null), |node| self.value(node))?,
            Wire::Union(branches) => self.union(schema()?, branches)?,
            Wire::Anything => self.anything(0)?,
        })
    }

    fn union(&mut self, schema: &Schema, branches: &[Option<Node>]) -> Result<Value> {
        let index = self.index(branches.len())?;
        let Some(node) = &branches[index] else { return Ok(Value::Null) };
        self.budget.spend_values(branches.len())?;
        let mut union = Struct::new(schema.clone());
        union.values_mut()[branches[..index].iter().flatten().count()] = self.value(node)?;
        Ok(union.into())
    }

    fn anything(&mut self, depth: usize) -> Result<Value> {
        if depth > DEPTH_MAX {
            return Err(Error::data(format_args!("The Avro data has more than {DEPTH_MAX} levels")));
        }
        self.budget.spend_values(1)?;
        let mut value = Value::Null;
        for field in 0..ANYTHING_FIELDS {
            value = match field {
                _ if self.index(2)? == 0 => continue,
                0 => self.boolean()?,
                1 => self.sized()?.into(),
                2 => f64::from_le_bytes(self.chunk()?).into(),
                3 => f32::from_le_bytes(self.chunk()?).into(),
                4 => i32::try_from(self.long()?).map_err(|_| malformed())?.into(),
                5 => self.long()?.into(),
                6 => self.string()?,
                7 => self.array(|decoder| decoder.anything(depth + 1))?,
                _ => self.map(|decoder| Ok((decoder.anything(depth + 1)?, decoder.anything(depth + 1)?)))?,
            };
        }
        Ok(value)
    }

    fn array(&mut self, item: impl FnMut(&mut Self) -> Result<Value>) -> Result<Value> {
        self.blocks(item).map(Value::Array)
    }

    fn map(&mut self, entry: impl FnMut(&mut Self) -> Result<(Value, Value)>) -> Result<Value> {
        let mut map: Map = self.blocks(entry)?.into_iter().collect();
        map.sort_as_java();
        Ok(map.into())
    }

    /// A negative count is followed by the size of its block.
    fn blocks<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        loop {
            let count = self.long()?;
            match count {
                0 => return Ok(items),
                ..0 => _ = self.long()?,
                _ => {}
            }
            (0..count.unsigned_abs()).try_for_each(|_| item(self).map(|item| items.push(item)))?;
        }
    }

    fn string(&mut self) -> Result<Value> {
        let bytes = self.sized()?;
        let text = Str::from_bytes(bytes.clone());
        if *text.as_bytes_ref() != bytes {
            return Err(Error::data(
                "An Avro string is not UTF-8. Correct the producer, or declare it as bytes.",
            ));
        }
        Ok(text.into())
    }

    fn boolean(&mut self) -> Result<Value> {
        let [byte] = self.chunk()?;
        (byte <= 1).then_some(Value::Boolean(byte == 1)).ok_or_else(malformed)
    }

    fn index(&mut self, count: usize) -> Result<usize> {
        usize::try_from(self.long()?).ok().filter(|index| *index < count).ok_or_else(malformed)
    }

    fn long(&mut self) -> Result<i64> {
        schemas::varint::read(&mut self.rest).ok_or_else(malformed)
    }

    fn chunk<const SIZE: usize>(&mut self) -> Result<[u8; SIZE]> {
        self.rest.split_off(..SIZE).and_then(|bytes| bytes.try_into().ok()).ok_or_else(malformed)
    }

    fn sized(&mut self) -> Result<Bytes> {
        self.index(usize::MAX).and_then(|size| self.take(size))
    }

    fn take(&mut self, size: usize) -> Result<Bytes> {
        Ok(self.whole.slice_ref(self.rest.split_off(..size).ok_or_else(malformed)?))
    }
}

pub(super) fn from_integer(schema: &Schema, number: i64) -> Result<Value> {
    let int = || i32::try_from(number).map_err(|_| malformed());
    Ok(match (schema.logical(), schema.kind()) {
        (Some(Logical::Date), _) => Value::Date(int()?),
        (Some(Logical::Time), _) => Value::time(int()?)?,
        (Some(Logical::Timestamp), _) => Value::Timestamp(number),
        (_, Type::Int8) => i8::try_from(number).map_err(|_| malformed())?.into(),
        (_, Type::Int16) => i16::try_from(number).map_err(|_| malformed())?.into(),
        (_, Type::Int32) => int()?.into(),
        _ => number.into(),
    })
}

pub(super) fn from_bytes(schema: &Schema, bytes: Bytes) -> Result<Value> {
    match schema.logical() {
        Some(Logical::Decimal) => Decimal::from_bytes(&bytes, schema.scale()?).map(Value::Decimal),
        _ => Ok(bytes.into()),
    }
}
