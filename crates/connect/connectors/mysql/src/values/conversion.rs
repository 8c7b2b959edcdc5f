//! Debezium's schema and value for each type of column.

use std::net::{Ipv4Addr, Ipv6Addr};

use connect_api::{Bytes, Decimal, Error, Result, Schema, SchemaBuilder, Type, Value};
use connect_cdc::{Modes, logical};

use super::{Cell, Charset, Civil, uuid_text};
use crate::catalog::{Column, Kind};

/// The settings that decide the types.
#[derive(Clone)]
pub struct Conversion {
    pub modes: Modes,
    /// `bigint.unsigned.handling.mode` is `precise`.
    pub has_precise_bigints: bool,
    /// `enable.time.adjuster`
    pub adjusts_years: bool,
}

impl Conversion {
    /// The schema without its default.
    pub fn schema(&self, column: &Column) -> SchemaBuilder {
        let (modes, digits) = (&self.modes, column.fraction_digits());
        let allowed = || column.members.iter().map(|member| member.replace(',', "\\,")).collect::<Vec<_>>();
        let builder = match column.kind {
            Kind::Integer(8) if column.is_unsigned && self.has_precise_bigints => {
                SchemaBuilder::decimal(0).parameter("connect.decimal.precision", "20")
            }
            Kind::Integer(size) => SchemaBuilder::new(integer_type(size, column.is_unsigned)),
            Kind::Bit if column.length > Some(1) => logical::bits(column.length.unwrap_or(1)),
            Kind::Boolean | Kind::Bit => SchemaBuilder::new(Type::Boolean),
            Kind::Float if column.scale.is_none() => SchemaBuilder::new(Type::Float32),
            Kind::Float | Kind::Double => SchemaBuilder::new(Type::Float64),
            Kind::Decimal => modes.decimal_schema(column.length, scale(column)),
            Kind::Date => modes.date_schema(),
            Kind::Time => modes.time_schema(digits),
            Kind::DateTime => modes.timestamp_schema(digits),
            Kind::Timestamp => logical::zoned_timestamp(),
            Kind::Year => logical::year(),
            Kind::Text | Kind::Inet4 | Kind::Inet6 => SchemaBuilder::new(Type::String),
            Kind::Uuid => logical::uuid(),
            Kind::Binary => modes.binary_schema(),
            Kind::Enum => logical::enumeration(&allowed()),
            Kind::Set => logical::enum_set(&allowed()),
            Kind::Json => logical::json(),
            Kind::Point => logical::point(),
            Kind::Geometry => logical::geometry(),
            Kind::Vector => SchemaBuilder::array(Schema::of(Type::Float32))
                .name("io.debezium.data.FloatVector")
                .version(1),
        };
        builder.optional_if(column.is_optional)
    }

    pub fn value(&self, cell: Cell, column: &Column, schema: &Schema, charset: &Charset) -> Result<Value> {
        Ok(match (column.kind, cell) {
            (_, Cell::Null) => Value::Null,
            (Kind::Boolean, Cell::Raw(number, 1)) => Value::Boolean(number != 0),
            (Kind::Boolean, Cell::Integer(number)) => Value::Boolean(number != 0),
            (Kind::Integer(own), Cell::Raw(bits, size)) if own == size => {
                let shift = 64 - 8 * u32::from(size);
                let signed = ((bits << shift) as i64) >> shift;
                integer(if column.is_unsigned { bits.into() } else { signed.into() }, schema)?
            }
            (Kind::Integer(_), Cell::Integer(number)) => integer(number, schema)?,
            (Kind::Float, Cell::Float(number)) if column.scale.is_none() => Value::Float32(number as f32),
            (Kind::Float | Kind::Double, Cell::Float(number)) => Value::Float64(number),
            (Kind::Decimal, Cell::Decimal(text)) => self.modes.decimal(&text, scale(column))?,
            (Kind::Bit, Cell::Bits(bits)) => match column.length {
                Some(length @ 2..) => {
                    Value::Bytes(bits.to_le_bytes().into_iter().take(length.div_ceil(8) as usize).collect())
                }
                _ => Value::Boolean(bits != 0),
            },
            (Kind::Year, Cell::Year(year)) => Value::Int32(year),
            (Kind::Year, Cell::Integer(year @ 0..100)) if column.length == Some(2) => {
                Value::Int32(year as i32 + if year < 70 { 2000 } else { 1900 })
            }
            (Kind::Year, Cell::Integer(year)) => Value::Int32(year as i32),
            (Kind::Time, Cell::Time(micros)) => self.modes.time(micros, column.fraction_digits())?,
            (Kind::Date | Kind::DateTime | Kind::Timestamp, Cell::Civil(civil)) => {
                self.civil(civil, column)?
            }
            (Kind::Timestamp, Cell::Instant(micros)) => instant(micros, column),
            (Kind::Enum | Kind::Set, Cell::Members(number)) => Value::String(members(number, column)?.into()),
            // MariaDB spells some addresses in its own way, and a key must be the same in a snapshot and in a change.
            (Kind::Inet6, Cell::Text(text)) => {
                Value::String(text.parse::<Ipv6Addr>().map_or(text, |address| address.to_string()).into())
            }
            (_, Cell::Text(text)) if schema.kind() == Type::String => Value::String(text.into()),
            (_, Cell::Stored(bytes)) => {
                self.stored(bytes, column, schema, charset).ok_or_else(|| misfit(column))?
            }
            _ => return Err(misfit(column)),
        })
    }

    /// A zero date is null, or the start of 1970 in a column that cannot be null.
    fn civil(&self, mut civil: Civil, column: &Column) -> Result<Value> {
        if self.adjusts_years {
            civil.year += match civil.year {
                1..=69 => 2000,
                70..=99 => 1900,
                _ => 0,
            };
        }
        if civil.days().is_none() && column.is_optional {
            return Ok(Value::Null);
        }
        let micros = civil.epoch_micros().unwrap_or(0);
        match column.kind {
            // In MariaDB's Oracle mode, DDL that says DATE makes a DATETIME.
            Kind::Date if civil.micros != 0 => Err(misfit(column)),
            Kind::Date => Ok(self.modes.date(civil.days().unwrap_or(0) as i32)),
            Kind::DateTime => self.modes.timestamp(micros, column.fraction_digits()),
            _ => Ok(instant(micros, column)),
        }
    }

    fn stored(&self, bytes: Bytes, column: &Column, schema: &Schema, charset: &Charset) -> Option<Value> {
        Some(match column.kind {
            Kind::Text | Kind::Json => Value::String(charset.decode(bytes)),
            Kind::Binary if column.type_name == "BINARY" => {
                self.modes.binary(padded(&bytes, column.length.unwrap_or(1).min(255) as usize).into())
            }
            Kind::Binary => self.modes.binary(bytes),
            Kind::Uuid => Value::String(uuid_text(&padded(&bytes, 16).try_into().ok()?).into()),
            Kind::Inet4 => {
                Value::String(Ipv4Addr::from(<[u8; 4]>::try_from(padded(&bytes, 4)).ok()?).to_string().into())
            }
            Kind::Inet6 => Value::String(
                Ipv6Addr::from(<[u8; 16]>::try_from(padded(&bytes, 16)).ok()?).to_string().into(),
            ),
            Kind::Vector => Value::Array(
                bytes.as_chunks().0.iter().map(|item| Value::Float32(f32::from_le_bytes(*item))).collect(),
            ),
            Kind::Point | Kind::Geometry => geometry(&bytes, column.kind, schema)?,
            _ => return None,
        })
    }
}

fn misfit(column: &Column) -> Error {
    Error::data(format!("a value of the column {} does not fit its type {}", column.name, column.type_name))
}

fn scale(column: &Column) -> Option<i32> {
    column.scale.map(|scale| scale.min(u8::MAX.into()) as i32)
}

fn integer_type(size: u8, is_unsigned: bool) -> Type {
    match (size, is_unsigned) {
        (1, false) => Type::Int8,
        (1, true) | (2, false) => Type::Int16,
        (2 | 3, _) | (4, false) => Type::Int32,
        _ => Type::Int64,
    }
}

/// Like Debezium, wraps an unsigned `BIGINT` above 2^63 into a negative number unless the mode is `precise`.
fn integer(number: i128, schema: &Schema) -> Result<Value> {
    Ok(match schema.kind() {
        Type::Int8 => Value::Int8(number as i8),
        Type::Int16 => Value::Int16(number as i16),
        Type::Int32 => Value::Int32(number as i32),
        Type::Int64 => Value::Int64(number as i64),
        _ => Value::Decimal(Decimal::new(number, 0)?),
    })
}

fn instant(micros: i64, column: &Column) -> Value {
    Value::String(logical::zoned_timestamp_text(micros, Some(column.fraction_digits())).into())
}

fn members(number: u64, column: &Column) -> Result<String> {
    if column.kind == Kind::Enum {
        let Some(index) = number.checked_sub(1) else { return Ok(String::new()) };
        return column.members.get(index as usize).cloned().ok_or_else(|| misfit(column));
    }
    if number.checked_shr(column.members.len() as u32).is_some_and(|unknown| unknown != 0) {
        return Err(misfit(column));
    }
    let chosen = column.members.iter().zip(0..64).filter(|(_, bit)| number >> bit & 1 != 0);
    // The server writes no comma after an empty label at the start.
    let labels = chosen.map(|(member, _)| member.as_str()).skip_while(|label| label.is_empty());
    Ok(labels.collect::<Vec<_>>().join(","))
}

/// The binlog leaves out the zeros at the end of a value of fixed length.
fn padded(bytes: &[u8], length: usize) -> Vec<u8> {
    let mut padded = bytes.to_vec();
    padded.resize(length.max(bytes.len()), 0);
    padded
}

/// The server stores the SRID, and then well-known binary in little-endian order.
fn geometry(bytes: &Bytes, kind: Kind, schema: &Schema) -> Option<Value> {
    // A column that was added as NOT NULL is empty in the old rows.
    let Some(srid) = bytes.first_chunk() else { return Some(Value::Null) };
    let srid = Some(i32::from_le_bytes(*srid)).filter(|srid| *srid != 0);
    if kind == Kind::Geometry {
        return Some(logical::geometry_value(schema, bytes.slice(4..), srid));
    }
    let coordinate = |at: usize| Some(f64::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
    Some(logical::point_value(schema, coordinate(9)?, coordinate(17)?, srid))
}
