//! AMQP's numbers, strings and tables, with the type letters that RabbitMQ uses.

use bytes::{Buf, BufMut, Bytes};
use connect_api::{Data, Decimal, Error, Map, Result, Schema, Str, Type, Value, values};

/// A table or an array that lies deeper stays bytes, so that it cannot exhaust the stack.
const DEPTH_MAX: u32 = 16;

/// Takes fields from the front of some bytes.
pub struct Reader(pub Bytes);

impl Reader {
    pub fn bytes(&mut self, count: usize) -> Result<Bytes> {
        if count > self.0.len() {
            return Err(Error::failed("an AMQP frame ends inside a field"));
        }
        Ok(self.0.split_to(count))
    }

    pub fn u8(&mut self) -> Result<u8> {
        Ok(self.bytes(1)?.get_u8())
    }

    pub fn u16(&mut self) -> Result<u16> {
        Ok(self.bytes(2)?.get_u16())
    }

    pub fn u32(&mut self) -> Result<u32> {
        Ok(self.bytes(4)?.get_u32())
    }

    pub fn u64(&mut self) -> Result<u64> {
        Ok(self.bytes(8)?.get_u64())
    }

    /// Bytes that are not UTF-8 are replaced.
    pub fn short_string(&mut self) -> Result<Str> {
        let count = self.u8()?;
        Ok(Str::from_bytes(self.bytes(count.into())?))
    }

    /// A short string from a publisher. It stays bytes unless it is UTF-8, because ids are often binary.
    pub fn short_data(&mut self, schema_of: fn(Type) -> Schema) -> Result<Data> {
        let count = self.u8()?;
        Ok(match self.bytes(count.into())? {
            text if str::from_utf8(&text).is_ok() => {
                Data::new(schema_of(Type::String), Str::from_bytes(text))
            }
            bytes => Data::new(schema_of(Type::Bytes), bytes),
        })
    }

    pub fn long_bytes(&mut self) -> Result<Bytes> {
        let count = self.u32()?;
        self.bytes(count as usize)
    }

    /// AMQP counts seconds.
    pub fn timestamp(&mut self) -> Result<Value> {
        Ok(Value::Timestamp((self.u64()? as i64).saturating_mul(1000)))
    }

    pub fn table(&mut self) -> Result<Map> {
        self.table_at(0)
    }

    fn table_at(&mut self, depth: u32) -> Result<Map> {
        let (mut entries, mut table) = (Reader(self.long_bytes()?), Map::new());
        while !entries.0.is_empty() {
            table.put(entries.short_string()?, entries.value(depth + 1)?);
        }
        Ok(table)
    }

    fn value(&mut self, depth: u32) -> Result<Value> {
        Ok(match self.u8()? {
            b't' => Value::Boolean(self.u8()? != 0),
            b'b' => Value::Int8(self.u8()? as i8),
            b'B' => Value::Int16(self.u8()?.into()),
            b's' => Value::Int16(self.u16()? as i16),
            b'u' => Value::Int32(self.u16()?.into()),
            b'I' => Value::Int32(self.u32()? as i32),
            b'i' => Value::Int64(self.u32()?.into()),
            b'l' | b'L' => Value::Int64(self.u64()? as i64),
            b'f' => Value::Float32(f32::from_bits(self.u32()?)),
            b'd' => Value::Float64(f64::from_bits(self.u64()?)),
            b'D' => {
                let scale = self.u8()?;
                Value::Decimal(Decimal::new(self.u32()? as i32, scale.into())?)
            }
            b'T' => self.timestamp()?,
            b'V' => Value::Null,
            b'S' => match self.long_bytes()? {
                text if str::from_utf8(&text).is_ok() => Value::String(Str::from_bytes(text)),
                bytes => Value::Bytes(bytes),
            },
            b'F' if depth < DEPTH_MAX => Value::Map(self.table_at(depth)?),
            b'A' if depth < DEPTH_MAX => {
                let (mut items, mut array) = (Reader(self.long_bytes()?), Vec::new());
                while !items.0.is_empty() {
                    array.push(items.value(depth + 1)?);
                }
                Value::Array(array)
            }
            b'x' | b'F' | b'A' => Value::Bytes(self.long_bytes()?),
            other => return Err(Error::failed(format_args!("an AMQP field has the unknown type {other}"))),
        })
    }
}

/// `what` names the text in the error.
pub fn put_short_string(out: &mut Vec<u8>, what: &str, text: &str) -> Result<()> {
    let long = |_| Error::data(format_args!("{what} has {} bytes, but AMQP allows 255.", text.len()));
    out.put_u8(u8::try_from(text.len()).map_err(long)?);
    out.put_slice(text.as_bytes());
    Ok(())
}

pub fn put_long_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.put_u32(bytes.len() as u32);
    out.put_slice(bytes);
}

pub fn put_table(out: &mut Vec<u8>, table: &Map) -> Result<()> {
    let mut entries = Vec::new();
    for (name, value) in table.iter() {
        put_short_string(&mut entries, "The name of a header", &values::to_text(name))?;
        put_value(&mut entries, value)?;
    }
    put_long_bytes(out, &entries);
    Ok(())
}

/// A value that AMQP cannot hold exactly becomes text.
fn put_value(out: &mut Vec<u8>, value: &Value) -> Result<()> {
    let mut fixed = |letter: u8, bytes: &[u8]| out.extend([letter].iter().chain(bytes));
    match value {
        Value::Null => fixed(b'V', &[]),
        Value::Boolean(flag) => fixed(b't', &[u8::from(*flag)]),
        Value::Int8(number) => fixed(b'b', &number.to_be_bytes()),
        Value::Int16(number) => fixed(b's', &number.to_be_bytes()),
        Value::Int32(number) => fixed(b'I', &number.to_be_bytes()),
        Value::Int64(number) => fixed(b'l', &number.to_be_bytes()),
        // RabbitMQ closes the connection when it meets NaN or an infinity.
        Value::Float32(number) if number.is_finite() => fixed(b'f', &number.to_be_bytes()),
        Value::Float64(number) if number.is_finite() => fixed(b'd', &number.to_be_bytes()),
        Value::Timestamp(ms @ 0..) if ms % 1000 == 0 => fixed(b'T', &(ms / 1000).to_be_bytes()),
        Value::Bytes(bytes) => put_sized(out, b'x', bytes),
        Value::Array(items) => {
            let mut array = Vec::new();
            items.iter().try_for_each(|item| put_value(&mut array, item))?;
            put_sized(out, b'A', &array);
        }
        Value::Map(table) => {
            out.put_u8(b'F');
            put_table(out, table)?;
        }
        other => put_sized(out, b'S', values::to_text(other).as_bytes()),
    }
    Ok(())
}

fn put_sized(out: &mut Vec<u8>, letter: u8, bytes: &[u8]) {
    out.put_u8(letter);
    put_long_bytes(out, bytes);
}
