//! Debezium's dates, timestamps and decimals, which Connect knows only as numbers, text and structs, as the types of a
//! table format. It knows nothing of Parquet. Times of day stay as they are, because MySQL's reach beyond a day.

use connect_api::java::DAY_MS;
use connect_api::{AcceptedLosses, Decimal, Error, Loss, Result, Schema, Type, Value};
use connect_converters::avro::DecimalType;
use connect_converters::times::{self, MILLI_NANOS};

use crate::keys::REAL_TYPES;

/// The type of a decimal whose values each have their own scale. Most engines end at 38 digits, and PostgreSQL's
/// divisions give up to 20 after the point for numbers near 1.
pub const VARIABLE_DECIMAL: DecimalType = DecimalType { precision: 38, scale: 20 };
/// Debezium writes PostgreSQL's infinite timestamps as numbers of at least this size.
const INFINITE: u64 = 9_223_372_036_825_200_000;
const DAY_NANOS: i128 = DAY_MS as i128 * MILLI_NANOS as i128;
/// The Gregorian calendar repeats after 400 years.
const CYCLE_DAYS: i128 = 146_097;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RealType {
    /// Its values are days since 1970, as int32.
    Date,
    /// Its values are units since 1970, as int64. The largest and its negative are infinite.
    Timestamp { unit_nanos: i64, is_utc: bool },
    /// Its values are decimals that fit [`VARIABLE_DECIMAL`].
    Decimal,
    /// Its values are decimals of any size, as text.
    DecimalText,
}

impl RealType {
    fn of(schema: &Schema) -> Option<RealType> {
        let name = schema.name()?;
        Some(match (name.strip_prefix("io.debezium.")?, schema.kind()) {
            ("time.Date", Type::Int32) | ("time.IsoDate", Type::String) => RealType::Date,
            ("time.Timestamp" | "time.MicroTimestamp" | "time.NanoTimestamp", Type::Int64) => {
                RealType::Timestamp { unit_nanos: times::unit_nanos(name)?, is_utc: false }
            }
            ("time.IsoTimestamp", Type::String) => RealType::Timestamp { unit_nanos: 1000, is_utc: false },
            ("time.ZonedTimestamp", Type::String) => RealType::Timestamp { unit_nanos: 1000, is_utc: true },
            ("data.VariableScaleDecimal", Type::Struct) => RealType::Decimal,
            _ => return None,
        })
    }
}

/// Converts values to their real types, with the losses that the connector accepts.
#[derive(Clone, Copy)]
pub struct RealTypes {
    accepted: AcceptedLosses,
    has_text_decimals: bool,
}

impl RealTypes {
    pub fn new(accepted: AcceptedLosses) -> RealTypes {
        RealTypes { accepted, has_text_decimals: false }
    }

    /// A wider decimal would not do: Spark refuses it, and DuckDB reads it as a double.
    pub fn with_text_decimals(self) -> RealTypes {
        RealTypes { has_text_decimals: true, ..self }
    }

    pub fn of(self, schema: &Schema) -> Option<RealType> {
        match RealType::of(schema)? {
            RealType::Decimal if self.has_text_decimals => Some(RealType::DecimalText),
            kind => Some(kind),
        }
    }

    /// Whether the value has a decimal that does not fit [`VARIABLE_DECIMAL`].
    pub fn needs_text(self, value: &Value) -> bool {
        match value {
            Value::Struct(parts) if RealType::of(parts.schema()) == Some(RealType::Decimal) => {
                variable_decimal(value).is_some_and(|decimal| self.fitted(&decimal).is_none())
            }
            Value::Struct(row) => row.values().iter().any(|value| self.needs_text(value)),
            Value::Array(items) => items.iter().any(|item| self.needs_text(item)),
            Value::Map(map) => map.iter().any(|(key, value)| self.needs_text(key) || self.needs_text(value)),
            _ => false,
        }
    }

    fn fitted(self, decimal: &Decimal) -> Option<Decimal> {
        let exact = decimal.to_big();
        let rounded = exact.round(VARIABLE_DECIMAL.scale.into());
        let scaled = rounded.with_scale(VARIABLE_DECIMAL.scale.into());
        let is_changed = rounded != exact && !self.accepted.contains(Loss::Rounding);
        if is_changed || scaled.digits() > VARIABLE_DECIMAL.precision as u64 {
            return None;
        }
        Decimal::new(scaled.into_bigint_and_exponent().0, VARIABLE_DECIMAL.scale).ok()
    }

    /// `value` is not null, and `kind` is the real type of its schema.
    pub fn convert(self, kind: RealType, field: &str, schema: &Schema, value: &Value) -> Result<Value> {
        let misfit = || {
            Error::data(format_args!(
                "A value of the field {field} does not fit its type in the file. To write it as it is, set {REAL_TYPES}=false."
            ))
        };
        let check_exact = |is_exact: bool| {
            let what = format_args!(
                "A value of the field {field} has more digits after the point than its type in the file"
            );
            if is_exact {
                Ok(())
            } else {
                self.accepted.check(Loss::Rounding, what, format_args!("set {REAL_TYPES}=false"))
            }
        };
        Ok(match (kind, value) {
            (RealType::Decimal, _) => {
                variable_decimal(value).and_then(|decimal| self.fitted(&decimal)).ok_or_else(misfit)?.into()
            }
            (RealType::DecimalText, _) => variable_decimal(value).ok_or_else(misfit)?.to_string().into(),
            (RealType::Date, Value::String(text)) => match &**text {
                "infinity" => i32::MAX.into(),
                "-infinity" => (-i32::MAX).into(),
                _ => {
                    let days = iso_nanos(schema, text).ok_or_else(misfit)?.div_euclid(DAY_NANOS);
                    i32::try_from(days).map_err(|_| misfit())?.into()
                }
            },
            (RealType::Timestamp { unit_nanos, .. }, Value::String(text)) => match &**text {
                "infinity" => i64::MAX.into(),
                "-infinity" => (-i64::MAX).into(),
                _ => {
                    let nanos = iso_nanos(schema, text).ok_or_else(misfit)?;
                    check_exact(nanos % i128::from(unit_nanos) == 0)?;
                    i64::try_from(nanos.div_euclid(unit_nanos.into())).map_err(|_| misfit())?.into()
                }
            },
            (_, Value::Int64(units)) if units.unsigned_abs() >= INFINITE => {
                (units.signum() * i64::MAX).into()
            }
            _ => value.clone(),
        })
    }
}

fn variable_decimal(value: &Value) -> Option<Decimal> {
    let parts = value.as_struct()?;
    let (Value::Bytes(unscaled), Value::Int32(scale)) = (parts.get("value").ok()?, parts.get("scale").ok()?)
    else {
        return None;
    };
    Decimal::from_bytes(unscaled, *scale).ok()
}

/// The parser's range ends before 9999-12-31, so it gets a year with the same calendar.
fn iso_nanos(schema: &Schema, text: &str) -> Option<i128> {
    let (year, rest) = text.split_at(text.get(1..)?.find('-')? + 1);
    let year: i32 = year.parse().ok()?;
    let nanos = times::nanos(Some(schema), &format!("{}{rest}", 2000 + year.rem_euclid(400)).into())?;
    Some(nanos + i128::from(year.div_euclid(400) - 5) * CYCLE_DAYS * DAY_NANOS)
}
