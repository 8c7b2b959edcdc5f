//! Avro's binary encoding to its JSON encoding. Bytes become a string with one character for each byte.

use serde_json::{Map, Number, Value};

use super::{Avro, Id, Kind, varint};
use crate::{VALUE_BYTES, VALUE_DEPTH_MAX, decoded_bytes_max};

/// How the value of a union is shown.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Unions {
    /// `{"type": value}`, as the specification has it.
    Wrapped,
    Bare,
    /// Bare unless that would hide the branch, and logical types are in readable form.
    Readable,
}

const ENDS_EARLY: &str =
    "the Avro data ends early or has an invalid length: was it written with this schema?";

struct Decoder<'a> {
    avro: &'a Avro,
    bytes: &'a [u8],
    unions: Unions,
    memory_left: usize,
}

impl Avro {
    pub fn decode(&self, bytes: &[u8], unions: Unions) -> Result<Value, String> {
        // Confluent's serializers write a schema "bytes" without the length.
        if matches!(self.nodes[self.root].kind, Kind::Bytes) {
            return match self.logical(self.root) {
                Some(logical) if unions == Unions::Readable => logical.show(latin1(bytes)),
                _ => Ok(latin1(bytes)),
            };
        }
        let mut decoder = Decoder { avro: self, bytes, unions, memory_left: decoded_bytes_max(bytes) };
        let value = decoder.value(self.root, 0)?;
        match decoder.bytes.len() {
            0 => Ok(value),
            left => Err(format!("{left} bytes follow the Avro value: was it written with this schema?")),
        }
    }
}

impl<'a> Decoder<'a> {
    fn value(&mut self, id: Id, depth: usize) -> Result<Value, String> {
        if self.unions == Unions::Readable
            && let Some(logical) = self.avro.logical(id)
        {
            // The parts of a logical type are plain, whatever their own types say.
            self.unions = Unions::Bare;
            let plain = self.plain(id, depth)?;
            self.unions = Unions::Readable;
            let shown = logical.show(plain)?;
            self.spend(shown.as_str().map_or(0, str::len))?;
            return Ok(shown);
        }
        self.plain(id, depth)
    }

    fn plain(&mut self, id: Id, depth: usize) -> Result<Value, String> {
        if depth > VALUE_DEPTH_MAX {
            return Err(format!("the value is nested deeper than {VALUE_DEPTH_MAX} levels"));
        }
        self.spend(VALUE_BYTES)?;
        let avro = self.avro;
        match &avro.nodes[id].kind {
            Kind::Array(item) => {
                let mut items = Vec::new();
                self.blocks(|decoder| decoder.value(*item, depth + 1).map(|value| items.push(value)))?;
                Ok(items.into())
            }
            Kind::Map(member) => {
                let mut members = Map::new();
                self.blocks(|decoder| {
                    members.insert(decoder.string()?, decoder.value(*member, depth + 1)?);
                    Ok(())
                })?;
                Ok(members.into())
            }
            Kind::Record { fields, .. } => {
                fields.iter().map(|field| self.member(&field.name, field.node, depth)).collect()
            }
            Kind::Union(branches) => match *self.choice(branches, "branch of a union")? {
                null if matches!(avro.nodes[null].kind, Kind::Null) => Ok(Value::Null),
                branch if self.unions == Unions::Readable => self.readable_branch(branches, branch, depth),
                branch if self.unions == Unions::Bare => self.value(branch, depth + 1),
                branch => Ok(Value::from_iter([self.member(avro.type_name(branch), branch, depth)?])),
            },
            scalar => self.scalar(scalar),
        }
    }

    /// The encoder gives a bare value to the first branch that it fits. So a value that an earlier branch may take keeps
    /// its `{"type": value}`, such as the second of two events with the same fields.
    fn readable_branch(&mut self, branches: &[Id], branch: Id, depth: usize) -> Result<Value, String> {
        let avro = self.avro;
        let value = self.value(branch, depth + 1)?;
        for &earlier in branches.iter().take_while(|&&earlier| earlier != branch) {
            if matches!(avro.nodes[earlier].kind, Kind::Null) {
                continue;
            }
            self.spend(1 + avro.nodes[earlier].fields().len() + value.as_str().map_or(0, str::len))?;
            if avro.may_fit(earlier, &value) {
                self.spend(VALUE_BYTES + avro.type_name(branch).len())?;
                return Ok(Value::from_iter([(avro.type_name(branch), value)]));
            }
        }
        Ok(value)
    }

    fn member(&mut self, name: &str, id: Id, depth: usize) -> Result<(String, Value), String> {
        self.spend(VALUE_BYTES + name.len())?;
        Ok((name.to_owned(), self.value(id, depth + 1)?))
    }

    fn scalar(&mut self, kind: &Kind) -> Result<Value, String> {
        Ok(match kind {
            Kind::Boolean => match self.chunk()? {
                [byte @ (0 | 1)] => (byte == 1).into(),
                [byte] => return Err(format!("{byte} is not a boolean")),
            },
            Kind::Int => i32::try_from(self.long()?).map_err(|_| "a number is too large for an int")?.into(),
            Kind::Long => self.long()?.into(),
            // The way through text gives 0.1, where a cast gives 0.10000000149011612.
            Kind::Float => {
                fraction(f32::from_le_bytes(self.chunk()?).to_string().parse().unwrap_or(f64::NAN))
            }
            Kind::Double => fraction(f64::from_le_bytes(self.chunk()?)),
            Kind::Bytes => latin1(self.sized()?),
            Kind::String => self.string()?.into(),
            Kind::Fixed(size) => latin1(self.bytes.split_off(..*size).ok_or(ENDS_EARLY)?),
            Kind::Enum { symbols, .. } => {
                let symbol = self.choice(symbols, "symbol of an enum")?;
                self.spend(symbol.len())?;
                symbol.as_str().into()
            }
            _ => Value::Null,
        })
    }

    /// Calls `item` for each item of an array or a map. A negative count is followed by the block's size.
    fn blocks(&mut self, mut item: impl FnMut(&mut Self) -> Result<(), String>) -> Result<(), String> {
        loop {
            let count = self.long()?;
            match count {
                0 => return Ok(()),
                ..0 => _ = self.long()?,
                _ => {}
            }
            (0..count.unsigned_abs()).try_for_each(|_| item(self))?;
        }
    }

    fn spend(&mut self, bytes: usize) -> Result<(), String> {
        self.memory_left = self.memory_left.checked_sub(bytes).ok_or("the value is too large as JSON")?;
        Ok(())
    }

    fn choice<'b, T>(&mut self, choices: &'b [T], what: &str) -> Result<&'b T, String> {
        let index = self.long()?;
        let found = usize::try_from(index).ok().and_then(|index| choices.get(index));
        found.ok_or_else(|| format!("the data names number {index} as the {what} that has {}", choices.len()))
    }

    fn long(&mut self) -> Result<i64, &'static str> {
        varint::read(&mut self.bytes).ok_or(ENDS_EARLY)
    }

    fn chunk<const SIZE: usize>(&mut self) -> Result<[u8; SIZE], &'static str> {
        self.bytes.split_off(..SIZE).and_then(|bytes| bytes.try_into().ok()).ok_or(ENDS_EARLY)
    }

    fn sized(&mut self) -> Result<&'a [u8], &'static str> {
        usize::try_from(self.long()?).ok().and_then(|size| self.bytes.split_off(..size)).ok_or(ENDS_EARLY)
    }

    fn string(&mut self) -> Result<String, &'static str> {
        Ok(String::from_utf8_lossy(self.sized()?).into_owned())
    }
}

pub(super) fn latin1(bytes: &[u8]) -> Value {
    bytes.iter().map(|byte| char::from(*byte)).collect::<String>().into()
}

fn fraction(number: f64) -> Value {
    match Number::from_f64(number) {
        Some(finite) => finite.into(),
        None if number.is_nan() => "NaN".into(),
        None if number > 0.0 => "Infinity".into(),
        None => "-Infinity".into(),
    }
}
