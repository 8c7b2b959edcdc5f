//! The types that a setting changes: decimals, bytes, dates and times. Each has a method for its schema and one for its values.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use connect_api::{
    Bytes, Config, Decimal, Error, Map, Result, Schema, SchemaBuilder, Str, Struct, Type, Value,
};
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};

use crate::logical::{self, DAY_MICROS, named};
use crate::settings::choice;

static VARIABLE_SCALE: LazyLock<Schema> = LazyLock::new(|| {
    named(Type::Struct, "io.debezium.data.VariableScaleDecimal")
        .doc("Variable scaled decimal")
        .field("scale", Type::Int32)
        .field("value", Type::Bytes)
        .build()
});

/// `decimal.handling.mode`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecimalMode {
    /// Connect's decimal.
    Precise,
    /// The nearest float64.
    Double,
    /// The digits as text.
    String,
}

/// `time.precision.mode`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeMode {
    /// Milliseconds or microseconds, as the column needs.
    Adaptive,
    /// The same, but a time of day always has microseconds.
    AdaptiveTimeMicroseconds,
    /// Connect's date, time and timestamp, which have milliseconds.
    Connect,
    /// ISO 8601 text.
    IsoString,
    /// Always microseconds.
    Microseconds,
    /// Always nanoseconds.
    Nanoseconds,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BinaryMode {
    Bytes,
    Base64,
    Base64UrlSafe,
    Hex,
}

/// How one time or timestamp column is written.
enum Unit {
    Connect,
    Text,
    Millis,
    Micros,
    Nanos,
}

/// The modes of one connector.
#[derive(Clone, Debug)]
pub struct Modes {
    /// How decimals are written.
    pub decimal_mode: DecimalMode,
    /// How dates and times are written.
    pub time_mode: TimeMode,
    binary_mode: BinaryMode,
    placeholder_text: Str,
    placeholder_bytes: Bytes,
}

impl Modes {
    pub(crate) fn new(config: &Config) -> Result<Modes> {
        let decimal_mode = match &*choice(config, "decimal.handling.mode") {
            "double" => DecimalMode::Double,
            "string" => DecimalMode::String,
            _ => DecimalMode::Precise,
        };
        let time_mode = match &*choice(config, "time.precision.mode") {
            "adaptive" => TimeMode::Adaptive,
            "connect" => TimeMode::Connect,
            "isostring" => TimeMode::IsoString,
            "microseconds" => TimeMode::Microseconds,
            "nanoseconds" => TimeMode::Nanoseconds,
            _ => TimeMode::AdaptiveTimeMicroseconds,
        };
        let binary_mode = match &*choice(config, "binary.handling.mode") {
            "base64" => BinaryMode::Base64,
            "base64-url-safe" => BinaryMode::Base64UrlSafe,
            "hex" => BinaryMode::Hex,
            _ => BinaryMode::Bytes,
        };
        let placeholder = config.string("unavailable.value.placeholder");
        let bytes = match placeholder.strip_prefix("hex:") {
            Some(digits) => HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).map_err(|_| {
                Error::config("unavailable.value.placeholder needs pairs of hexadecimal digits after hex:")
            })?,
            None => placeholder.as_bytes().to_vec(),
        };
        let placeholder_text = Str::from(&*String::from_utf8_lossy(&bytes));
        Ok(Modes { decimal_mode, time_mode, binary_mode, placeholder_text, placeholder_bytes: bytes.into() })
    }

    /// The schema of a decimal column. Without a scale, each value has its own.
    pub fn decimal_schema(&self, precision: Option<u32>, scale: Option<i32>) -> SchemaBuilder {
        match (self.decimal_mode, scale, precision) {
            (DecimalMode::Double, ..) => SchemaBuilder::new(Type::Float64),
            (DecimalMode::String, ..) => SchemaBuilder::new(Type::String),
            (_, None, _) => VARIABLE_SCALE.to_builder(),
            (_, Some(scale), None) => SchemaBuilder::decimal(scale),
            (_, Some(scale), Some(precision)) => {
                SchemaBuilder::decimal(scale).parameter("connect.decimal.precision", precision.to_string())
            }
        }
    }

    /// A decimal from its digits. `NaN`, `Infinity` and `-Infinity` are null in the precise mode.
    pub fn decimal(&self, text: &str, scale: Option<i32>) -> Result<Value> {
        let special = match text {
            "NaN" => Some("NAN"),
            "Infinity" => Some("POSITIVE_INFINITY"),
            "-Infinity" => Some("NEGATIVE_INFINITY"),
            _ => None,
        };
        match (self.decimal_mode, special) {
            (DecimalMode::Double, _) => text.parse().map(Value::Float64).map_err(Error::data),
            (DecimalMode::String, _) => Ok(special.unwrap_or(text).into()),
            (DecimalMode::Precise, Some(_)) => Ok(Value::Null),
            (DecimalMode::Precise, None) => {
                let decimal: Decimal = text.parse()?;
                Ok(match scale {
                    Some(scale) if scale == decimal.scale() => decimal.into(),
                    Some(scale) => decimal.with_scale(scale)?.into(),
                    None => {
                        let values = vec![decimal.scale().into(), Bytes::from(decimal.to_bytes()).into()];
                        Struct::from_values(VARIABLE_SCALE.clone(), values).into()
                    }
                })
            }
        }
    }

    /// The schema of a binary column.
    pub fn binary_schema(&self) -> SchemaBuilder {
        SchemaBuilder::new(if self.binary_mode == BinaryMode::Bytes { Type::Bytes } else { Type::String })
    }

    /// A value of a binary column.
    pub fn binary(&self, bytes: Bytes) -> Value {
        match self.binary_mode {
            BinaryMode::Bytes => bytes.into(),
            BinaryMode::Base64 => STANDARD.encode(bytes).into(),
            BinaryMode::Base64UrlSafe => URL_SAFE.encode(bytes).into(),
            BinaryMode::Hex => HEXLOWER.encode(&bytes).into(),
        }
    }

    /// The schema of a date column.
    pub fn date_schema(&self) -> SchemaBuilder {
        match self.time_mode {
            TimeMode::Connect => SchemaBuilder::date(),
            TimeMode::IsoString => named(Type::String, "io.debezium.time.IsoDate"),
            _ => named(Type::Int32, "io.debezium.time.Date"),
        }
    }

    /// A date from its days since 1970.
    pub fn date(&self, days: i32) -> Value {
        match self.time_mode {
            TimeMode::Connect => Value::Date(days),
            TimeMode::IsoString => format!("{}Z", logical::date_text(days.into())).into(),
            _ => days.into(),
        }
    }

    /// The schema of a time column with `digits` digits after the point.
    pub fn time_schema(&self, digits: u8) -> SchemaBuilder {
        match self.time_unit(digits) {
            Unit::Connect => SchemaBuilder::time(),
            Unit::Text => named(Type::String, "io.debezium.time.IsoTime"),
            Unit::Millis => named(Type::Int32, "io.debezium.time.Time"),
            Unit::Micros => named(Type::Int64, "io.debezium.time.MicroTime"),
            Unit::Nanos => named(Type::Int64, "io.debezium.time.NanoTime"),
        }
    }

    /// A time from its microseconds since midnight. It is an error if the mode's type cannot hold it.
    pub fn time(&self, micros: i64, digits: u8) -> Result<Value> {
        let millis = || i32::try_from(micros / 1000).map_err(|_| out_of_range());
        match self.time_unit(digits) {
            Unit::Connect | Unit::Text if !(0..=DAY_MICROS).contains(&micros) => Err(out_of_range()),
            Unit::Connect => millis().map(Value::Time),
            // The end of the day is another value than its start, also as a key.
            Unit::Text if micros == DAY_MICROS => Ok("24:00:00Z".into()),
            Unit::Text => Ok(logical::zoned_time_text(micros).into()),
            Unit::Millis => millis().map(Value::Int32),
            Unit::Micros => Ok(micros.into()),
            Unit::Nanos => nanos(micros),
        }
    }

    /// The schema of a timestamp column without a time zone, with `digits` digits after the point.
    pub fn timestamp_schema(&self, digits: u8) -> SchemaBuilder {
        match self.timestamp_unit(digits) {
            Unit::Connect => SchemaBuilder::timestamp(),
            Unit::Text => named(Type::String, "io.debezium.time.IsoTimestamp"),
            Unit::Millis => named(Type::Int64, "io.debezium.time.Timestamp"),
            Unit::Micros => named(Type::Int64, "io.debezium.time.MicroTimestamp"),
            Unit::Nanos => named(Type::Int64, "io.debezium.time.NanoTimestamp"),
        }
    }

    /// A timestamp from its microseconds since 1970. It is an error if the mode's type cannot hold it.
    pub fn timestamp(&self, micros: i64, digits: u8) -> Result<Value> {
        match self.timestamp_unit(digits) {
            Unit::Connect => Ok(Value::Timestamp(micros.div_euclid(1000))),
            Unit::Text => Ok(logical::zoned_timestamp_text(micros, None).into()),
            Unit::Millis => Ok(micros.div_euclid(1000).into()),
            Unit::Micros => Ok(micros.into()),
            Unit::Nanos => nanos(micros),
        }
    }

    /// The placeholder for a value that an update has not changed and the log does not hold. It is null if the type
    /// has none.
    pub fn unavailable(&self, schema: &Schema) -> Value {
        let text = || Value::from(self.placeholder_text.clone());
        let numbers =
            |make: fn(u8) -> Value| Value::Array(self.placeholder_bytes.iter().copied().map(make).collect());
        match (schema.kind(), schema.value_schema().map(Schema::kind)) {
            _ if schema.logical().is_some() => Value::Null,
            (Type::String, _) => text(),
            (Type::Bytes, _) => self.placeholder_bytes.clone().into(),
            (Type::Map, _) => Map::from_iter([(text(), text())]).into(),
            (Type::Array, _) if schema.value_schema().is_some_and(|items| items.logical().is_some()) => {
                Value::Null
            }
            (Type::Array, Some(Type::String)) => vec![text()].into(),
            (Type::Array, Some(Type::Bytes)) => vec![Value::from(self.placeholder_bytes.clone())].into(),
            (Type::Array, Some(Type::Int32)) => numbers(|byte| Value::Int32(byte.into())),
            (Type::Array, Some(Type::Int64)) => numbers(|byte| Value::Int64(byte.into())),
            _ => Value::Null,
        }
    }

    pub(crate) fn is_unavailable(&self, schema: &Schema, value: &Value) -> bool {
        !value.is_null() && *value == self.unavailable(schema)
    }

    fn time_unit(&self, digits: u8) -> Unit {
        match self.time_mode {
            TimeMode::AdaptiveTimeMicroseconds => Unit::Micros,
            _ => self.timestamp_unit(digits),
        }
    }

    fn timestamp_unit(&self, digits: u8) -> Unit {
        match self.time_mode {
            TimeMode::Connect => Unit::Connect,
            TimeMode::IsoString => Unit::Text,
            TimeMode::Nanoseconds => Unit::Nanos,
            TimeMode::Adaptive | TimeMode::AdaptiveTimeMicroseconds if digits <= 3 => Unit::Millis,
            _ => Unit::Micros,
        }
    }
}

fn nanos(micros: i64) -> Result<Value> {
    micros.checked_mul(1000).map(Value::Int64).ok_or_else(out_of_range)
}

fn out_of_range() -> Error {
    Error::data("A time does not fit the type of this time.precision.mode. Use the default mode.")
}
