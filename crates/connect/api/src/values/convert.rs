//! Converts a value to another type, as `Values.convertTo` does. Numbers narrow as in Java's casts, without an error.

use super::{parse, to_text};
use crate::java::{self, DAY_MS};
use crate::{Decimal, Error, Logical, Result, Schema, SchemaBuilder, Type, Value};

/// The value in the type of `target`. The items of an array or a map stay as they are.
pub fn convert(value: &Value, target: &Schema) -> Result<Value> {
    if value.is_null() {
        let required = || Error::data("Unable to convert a null value to a schema that requires a value");
        return target.is_optional().then_some(Value::Null).ok_or_else(required);
    }
    if let Some(logical) = target.logical() {
        return to_logical(value, logical, target);
    }
    Ok(match (target.kind(), value) {
        (kind, _) if value.kind() == Some(kind) => value.clone(),
        (Type::String, _) => to_text(value).into(),
        (Type::Boolean, _) => to_bool(value)?.into(),
        (Type::Int8, _) => (to_i64(value)? as i8).into(),
        (Type::Int16, _) => (to_i64(value)? as i16).into(),
        (Type::Int32, _) => (to_i64(value)? as i32).into(),
        (Type::Int64, _) => to_i64(value)?.into(),
        (Type::Float32, _) => (to_f64(value)? as f32).into(),
        (Type::Float64, _) => to_f64(value)?.into(),
        (kind @ (Type::Array | Type::Map), Value::String(text)) => Some(parse(text).value)
            .filter(|parsed| parsed.kind() == Some(kind))
            .ok_or_else(|| unable(value, target))?,
        _ => return Err(unable(value, target)),
    })
}

fn to_logical(value: &Value, logical: Logical, target: &Schema) -> Result<Value> {
    let parsed = value.as_str().map(|text| parse(text).value);
    Ok(match (logical, parsed.as_ref().unwrap_or(value)) {
        (Logical::Decimal, _) => to_decimal(value, target.scale()?)?.into(),
        (Logical::Date, Value::Timestamp(millis)) => Value::Date((millis / DAY_MS) as i32),
        (Logical::Date, other) => Value::Date(to_i64(other)? as i32),
        (Logical::Time, Value::Timestamp(millis)) => Value::Time(millis.rem_euclid(DAY_MS) as i32),
        (Logical::Time, other) => Value::time(to_i64(other)? as i32)?,
        (Logical::Timestamp, other) => Value::Timestamp(other.as_millis().map_or_else(|| to_i64(other), Ok)?),
    })
}

/// `true` and `false` as text, or whether the whole part of a number is not 0.
pub fn to_bool(value: &Value) -> Result<bool> {
    match (value, value.as_str().map(|text| parse(text).value)) {
        (&Value::Boolean(value), _) | (_, Some(Value::Boolean(value))) => Ok(value),
        _ => Ok(to_i64(value)? != 0),
    }
}

/// The whole part of a number or of its text. A date gives its days, a time or a timestamp its milliseconds.
pub fn to_i64(value: &Value) -> Result<i64> {
    let number = match value {
        Value::Float32(number) => Some(*number as i64),
        Value::Float64(number) => Some(*number as i64),
        Value::Decimal(decimal) => Some(decimal.to_i64()),
        Value::String(text) => text.parse().ok().as_ref().map(Decimal::to_i64),
        Value::Date(number) | Value::Time(number) => Some((*number).into()),
        Value::Timestamp(millis) => Some(*millis),
        _ => value.as_i64(),
    };
    number.ok_or_else(|| unable(value, "a number"))
}

/// The nearest double of a number or of its text.
pub fn to_f64(value: &Value) -> Result<f64> {
    match value {
        Value::Float32(number) => Ok((*number).into()),
        Value::Float64(number) => Ok(*number),
        Value::Decimal(decimal) => Ok(decimal.to_f64()),
        Value::String(text) => {
            text.parse().as_ref().map(Decimal::to_f64).map_err(|_| unable(value, "a number"))
        }
        _ => Ok(to_i64(value)? as f64),
    }
}

/// A number or its text as a decimal. `scale` counts only for bytes, which hold an unscaled value.
pub fn to_decimal(value: &Value, scale: i32) -> Result<Decimal> {
    match value {
        Value::Decimal(decimal) => Ok(decimal.clone()),
        Value::Bytes(bytes) => Decimal::from_bytes(bytes, scale),
        Value::String(text) => text.parse(),
        Value::Float32(_) | Value::Float64(_) => java::double_text(to_f64(value)?).parse(),
        _ => match value.as_i64() {
            // Kafka goes through a double, which gives the scale but rounds a large integer.
            Some(number) if number.unsigned_abs() > 1 << f64::MANTISSA_DIGITS => Decimal::new(number, 0),
            Some(number) => java::double_text(number as f64).parse(),
            None => Err(unable(value, SchemaBuilder::decimal(scale).build())),
        },
    }
}

/// The schema that a value's type implies. There is none for null, logical values, and empty or mixed collections.
pub fn infer_schema(value: &Value) -> Option<Schema> {
    match value {
        Value::Struct(value) => Some(value.schema().clone()),
        Value::Array(items) => Some(SchemaBuilder::array(common_schema(&mut items.iter())?).build()),
        Value::Map(map) => Some(
            SchemaBuilder::map(common_schema(&mut map.keys())?, common_schema(&mut map.values())?).build(),
        ),
        _ => value.kind().map(Schema::of),
    }
}

fn common_schema(values: &mut dyn Iterator<Item = &Value>) -> Option<Schema> {
    let (mut common, mut has_null) = (None, false);
    for value in values {
        has_null |= value.is_null();
        if !value.is_null() {
            let kind = infer_schema(value)?.kind();
            (*common.get_or_insert(kind) == kind).then_some(())?;
        }
    }
    common.map(if has_null { Schema::optional } else { Schema::of })
}

fn unable(value: &Value, target: impl std::fmt::Display) -> Error {
    Error::data(format_args!("Unable to convert {value} (class {}) to {target}", value.java_class()))
}
