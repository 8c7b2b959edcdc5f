//! The schema of each kind, and the value of its text. No error shows a value, because its column may be masked.

use connect_api::bigdecimal::RoundingMode;
use connect_api::{BigDecimal, Bytes, Error, Map, Result, Schema, SchemaBuilder, Str, Type, Value};
use connect_cdc::{Modes, logical};
use connect_db_connections::postgres::array::{self, Element};
use connect_db_connections::postgres::bytea;

use super::{Kind, temporal};

/// The settings that change how values look.
#[derive(Clone)]
pub struct Mapping {
    pub modes: Modes,
    pub hstore_as_map: bool,
    pub interval_as_text: bool,
    pub money_digits: i32,
    pub includes_unknown: bool,
}

impl Mapping {
    pub fn schema(&self, kind: &Kind) -> SchemaBuilder {
        match kind {
            Kind::Boolean => SchemaBuilder::new(Type::Boolean),
            Kind::Int16 => SchemaBuilder::new(Type::Int16),
            Kind::Int32 => SchemaBuilder::new(Type::Int32),
            Kind::Int64 | Kind::Oid => SchemaBuilder::new(Type::Int64),
            Kind::Float32 => SchemaBuilder::new(Type::Float32),
            Kind::Float64 => SchemaBuilder::new(Type::Float64),
            Kind::Numeric(size) => {
                self.modes.decimal_schema(size.map(|size| size.0), size.map(|size| size.1))
            }
            Kind::Money(_) => self.modes.decimal_schema(None, Some(self.money_digits)),
            Kind::Text => SchemaBuilder::new(Type::String),
            Kind::Named(name) => logical::named(Type::String, name),
            Kind::Enum(labels) => logical::enumeration(labels),
            Kind::Bytea | Kind::Unknown => self.modes.binary_schema(),
            Kind::Bits(length) => logical::bits(*length),
            Kind::Date => self.modes.date_schema(),
            Kind::Time(digits) => self.modes.time_schema(*digits),
            Kind::TimeTz => logical::zoned_time(),
            Kind::Timestamp(digits) => self.modes.timestamp_schema(*digits),
            Kind::TimestampTz(_) => logical::zoned_timestamp(),
            Kind::Interval if self.interval_as_text => logical::interval(),
            Kind::Interval => logical::micro_duration(),
            Kind::Hstore if self.hstore_as_map => {
                SchemaBuilder::map(Schema::of(Type::String), Schema::optional(Type::String))
            }
            Kind::Hstore => logical::json(),
            Kind::Shape(shape) => shape.schema(),
            Kind::Array(element, _) => SchemaBuilder::array(self.schema(element).optional().build()),
        }
    }

    /// `schema` is the one that [`Mapping::schema`] gives for the kind.
    pub fn value(&self, kind: &Kind, schema: &Schema, bytes: Bytes) -> Result<Value> {
        match kind {
            Kind::Text | Kind::Named(_) | Kind::Enum(_) => Ok(Value::String(Str::from_bytes(bytes))),
            Kind::Unknown => Ok(self.modes.binary(bytes)),
            _ => self.parse(kind, schema, std::str::from_utf8(&bytes).map_err(|_| unreadable())?),
        }
    }

    fn parse(&self, kind: &Kind, schema: &Schema, text: &str) -> Result<Value> {
        let value = match kind {
            Kind::Boolean => Some(Value::Boolean(matches!(text, "t" | "true" | "1"))),
            Kind::Int16 => text.parse().ok().map(Value::Int16),
            Kind::Int32 => text.parse().ok().map(Value::Int32),
            Kind::Int64 | Kind::Oid => text.parse().ok().map(Value::Int64),
            Kind::Float32 => text.parse().ok().map(Value::Float32),
            Kind::Float64 => text.parse().ok().map(Value::Float64),
            Kind::Numeric(size) => match self.modes.decimal(text, size.map(|size| size.1))? {
                Value::Null => {
                    return Err(Error::data(
                        "a decimal cannot hold NaN or an infinity. Set decimal.handling.mode=string or double",
                    ));
                }
                number => Some(number),
            },
            Kind::Money(scale) => self.money(text, *scale).transpose()?,
            Kind::Bytea => bytea(text).map(|bytes| self.modes.binary(bytes.into())),
            Kind::Bits(_) => Some(Value::Bytes(bits(text).into())),
            Kind::Date => temporal::date(&self.modes, text),
            Kind::Time(digits) => temporal::time(&self.modes, text, *digits).transpose()?,
            Kind::TimeTz => temporal::zoned_time(text),
            Kind::Timestamp(digits) => temporal::timestamp(&self.modes, schema, text, *digits).transpose()?,
            Kind::TimestampTz(digits) => temporal::zoned_timestamp(text, *digits),
            Kind::Interval => temporal::interval(text, self.interval_as_text),
            Kind::Hstore => hstore(text).map(|pairs| self.hstore(pairs)),
            Kind::Shape(shape) => shape.value(schema, text),
            Kind::Array(element, delimiter) => {
                let (mut values, schema) = (Vec::new(), schema.value_schema().ok_or_else(unreadable)?);
                self.flatten(element, schema, array::parse(text, *delimiter)?, &mut values)?;
                Some(Value::Array(values))
            }
            Kind::Text | Kind::Named(_) | Kind::Enum(_) | Kind::Unknown => Some(text.into()),
        };
        value.ok_or_else(unreadable)
    }

    /// A column's type does not tell its number of dimensions, so the schema has one.
    fn flatten(
        &self,
        kind: &Kind,
        schema: &Schema,
        elements: Vec<Element>,
        values: &mut Vec<Value>,
    ) -> Result<()> {
        for element in elements {
            match element {
                Element::Null => values.push(Value::Null),
                Element::Text(text) => values.push(self.value(kind, schema, text.into())?),
                Element::Array(inner) => self.flatten(kind, schema, inner, values)?,
            }
        }
        Ok(())
    }

    /// Only the digits and the sign of the text are the same in all locales.
    fn money(&self, text: &str, scale: i64) -> Option<Result<Value>> {
        let digits: i128 = text.chars().filter(char::is_ascii_digit).collect::<String>().parse().ok()?;
        let amount = BigDecimal::new(if text.contains(['-', '(']) { -digits } else { digits }.into(), scale);
        let amount = amount.with_scale_round(self.money_digits.into(), RoundingMode::HalfUp);
        Some(self.modes.decimal(&amount.to_plain_string(), Some(self.money_digits)))
    }

    fn hstore(&self, pairs: Vec<(String, Option<String>)>) -> Value {
        let mut map: Map = pairs.into_iter().collect();
        map.sort_as_java();
        if self.hstore_as_map {
            return Value::Map(map);
        }
        let members = map.iter().map(|(key, value)| (key.to_string(), value.as_str().into()));
        serde_json::Value::Object(members.collect()).to_string().into()
    }
}

fn unreadable() -> Error {
    Error::data("the value does not have the form of its type, or is too large for its field")
}

/// The bits as a number with the lowest byte first, without leading zeros, as Java's `BitSet` writes it.
fn bits(text: &str) -> Vec<u8> {
    let byte = |bits: &[u8]| bits.iter().fold(0, |byte, bit| byte << 1 | bit & 1);
    text.trim_start_matches('0').as_bytes().rchunks(8).map(byte).collect()
}

/// Reads `"a"=>"1", "b"=>NULL`.
fn hstore(text: &str) -> Option<Vec<(String, Option<String>)>> {
    let (mut input, mut pairs) = (text.chars().peekable(), Vec::new());
    while input.peek().is_some() {
        let key = array::quoted(&mut input)?;
        input.next_if_eq(&'=').and(input.next_if_eq(&'>'))?;
        let value = if input.peek()? == &'"' { Some(array::quoted(&mut input)?) } else { None };
        while input.next_if(|&next| next != '"').is_some() {}
        pairs.push((key, value));
    }
    Some(pairs)
}
