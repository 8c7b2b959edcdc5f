//! `Cast` changes the types of fields, or of the whole key or value. Numbers narrow as in Java's casts, but one that
//! is out of the new type's range is a bad record.

use connect_api::values;
use connect_api::{
    BigDecimal, Config, ConfigDef, ConfigError, Data, Error, Health, Key, Loss, Result, Schema,
    SchemaBuilder, Type, Value, java,
};

use connect_converters::times;

use crate::Made;
use crate::shape::{self, Cache, Defaults, Part};

const PURPOSE: &str = "cast types";
const WHOLE: &str = "a whole key or value";
const TARGETS: &str = "INT8, INT16, INT32, INT64, FLOAT32, FLOAT64, BOOLEAN, STRING";

pub fn keys() -> ConfigDef {
    let spec = Key::list("spec").high().doc(
        "`field:type` pairs, or one type for the whole value: `int8`, `int16`, `int32`, `int64`, `float32`, `float64`, `boolean` or `string`.",
    );
    ConfigDef::new().key(shape::parsed_by(spec, parse_spec)).key(Defaults::key())
}

enum Spec {
    Whole(Type),
    Fields(Vec<(String, Type)>),
}

fn parse_spec(items: &[String]) -> Result<Spec, ConfigError> {
    let mut fields = Vec::new();
    for item in items {
        match shape::colon_parts(item)[..] {
            [kind] if items.len() == 1 => return Ok(Spec::Whole(parse_type(kind)?)),
            [_] => {
                return Err(ConfigError::new(
                    "Cast transformations that specify a type to cast the entire value to may only specify a single cast in their spec",
                ));
            }
            [name, kind] => {
                fields.retain(|(other, _)| other != name.trim());
                fields.push((name.trim().to_owned(), parse_type(kind)?));
            }
            _ => return Err(ConfigError::invalid("spec", item, "Write field:type.")),
        }
    }
    if fields.is_empty() {
        Err(ConfigError::new("Must specify at least one field to cast."))
    } else {
        Ok(Spec::Fields(fields))
    }
}

fn parse_type(name: &str) -> Result<Type, ConfigError> {
    let name = name.trim().to_uppercase();
    let kind = Type::ALL
        .into_iter()
        .find(|kind| kind.to_string() == name && kind.is_primitive() && *kind != Type::Bytes);
    kind.ok_or_else(|| {
        ConfigError::new(format!(
            "Cast transformation does not support casting to {name}; supported types are [{TARGETS}]"
        ))
    })
}

pub fn make(config: &Config, part: Part) -> Made {
    let spec = parse_spec(config.list("spec"))?;
    let defaults = Defaults::new(config, part);
    let mut cache = Cache::default();
    part.transform(move |data, health| match (&spec, data.schema.clone()) {
        _ if data.value.is_null() => Ok(()),
        (Spec::Whole(kind), None) => {
            cast_checked(None, std::mem::take(&mut data.value), *kind, WHOLE, health)
                .map(|value| data.value = value)
        }
        (Spec::Whole(kind), Some(schema)) => {
            let updated = cache
                .get(&schema, || retyped(&schema, SchemaBuilder::new(*kind).basics_of(&schema), *kind))?;
            *data = Data::new(
                updated.clone(),
                cast_checked(Some(&schema), std::mem::take(&mut data.value), *kind, WHOLE, health)?,
            );
            Ok(())
        }
        (Spec::Fields(fields), None) => shape::change_map(&mut data.value, PURPOSE, |map| {
            fields.iter().try_for_each(|(name, kind)| {
                shape::change_entry(map, name, |value| cast_checked(None, value, *kind, name, health))
            })
        }),
        (Spec::Fields(fields), Some(schema)) => {
            let updated = cache.get(&schema, || struct_schema(&schema, fields))?;
            let (schema, mut values) = defaults.open(shape::take_struct(&mut data.value, PURPOSE)?)?;
            for (field, kind) in fields.iter().filter_map(|(name, kind)| Some((schema.field(name)?, *kind))) {
                values[field.index] = cast_checked(
                    Some(&field.schema),
                    std::mem::take(&mut values[field.index]),
                    kind,
                    &field.name,
                    health,
                )?;
            }
            *data = shape::close(updated, values)?.into();
            Ok(())
        }
    })
}

/// Gives the new schema the optionality and the default of the old one.
fn retyped(old: &Schema, new: SchemaBuilder, kind: Type) -> Result<Schema> {
    let default = cast(Some(old), old.default_value().cloned().unwrap_or_default(), kind)?;
    Ok(new.optional_if(old.is_optional()).default_value(default).build())
}

fn struct_schema(schema: &Schema, fields: &[(String, Type)]) -> Result<Schema> {
    shape::require_fields(schema)?;
    let mut builder = schema.to_builder();
    for (field, kind) in fields.iter().filter_map(|(name, kind)| Some((schema.field(name)?, *kind))) {
        builder = builder.field(field.name.clone(), retyped(&field.schema, SchemaBuilder::new(kind), kind)?);
    }
    retyped(schema, builder, Type::Struct)
}

fn cast_checked(
    schema: Option<&Schema>,
    mut value: Value,
    target: Type,
    name: &str,
    health: &Health,
) -> Result<Value> {
    // A time in ISO text becomes the number that Connect's type has.
    if target != Type::String
        && let Some((time, cut_nanos)) = schema.and_then(|schema| times::coarse_value(schema, &value))
    {
        if cut_nanos != 0 {
            let what = format_args!("Cast would cut {name} to milliseconds");
            health.check_loss(Loss::Rounding, what, "cast it to a string, or use TimestampConverter")?;
        }
        value = time;
    }
    let result = cast(schema, value.clone(), target)?;
    if let Some(loss) = loss_of(&value, &result) {
        let what = format_args!("Cast would change {name}, which does not fit {target}");
        health.check_loss(loss, what, "choose another type")?;
    }
    Ok(result)
}

/// To cut a fraction, to round to a float and to test a number for zero are what a cast is for, and so no loss.
fn loss_of(original: &Value, result: &Value) -> Option<Loss> {
    let fits = match (original, result) {
        (Value::String(text), Value::Boolean(false)) => {
            let is_false = ["false", "f", "no", "n", "0"].iter().any(|word| text.eq_ignore_ascii_case(word));
            return (!is_false).then_some(Loss::WrongType);
        }
        (_, Value::Float32(_) | Value::Float64(_)) => {
            values::to_f64(result).is_ok_and(|float| !float.is_infinite())
                || original.to_string().contains("Infinity")
        }
        _ => {
            let integer = result.as_i64()?;
            match original {
                Value::Float32(float) => float.is_finite() && *float as i128 == i128::from(integer),
                Value::Float64(float) => float.is_finite() && *float as i128 == i128::from(integer),
                Value::Decimal(decimal) => {
                    let whole = BigDecimal::from(integer);
                    decimal.to_big().with_scale(0) == whole
                }
                Value::Date(number) | Value::Time(number) => integer == i64::from(*number),
                Value::Timestamp(number) => integer == *number,
                // A string that is out of an integer's range is an error already.
                _ => original.as_i64().is_none_or(|number| number == integer),
            }
        }
    };
    (!fits).then_some(Loss::Overflow)
}

fn cast(schema: Option<&Schema>, value: Value, target: Type) -> Result<Value> {
    let class = value.java_class();
    match schema.map(Schema::kind).or(value.kind()) {
        _ if value.is_null() => return Ok(value),
        // A long number of JSON is a decimal without a schema.
        None if matches!(value, Value::Decimal(_)) => {}
        None => {
            return Err(Error::data(format_args!(
                "Cast transformation was passed a value of type class {class} which is not supported by Connect's data API"
            )));
        }
        Some(kind) if !kind.is_primitive() => {
            return Err(Error::data(format_args!(
                "Cast transformation does not support casting from {kind}; supported types are [{TARGETS}, BYTES]"
            )));
        }
        Some(_) => {}
    }
    Ok(match (value, target) {
        (value, _) if value.kind() == Some(target) => value,
        (value, Type::String) => values::to_text(&value).into(),
        (Value::String(text), _) => parse(&text, target).ok_or_else(|| {
            Error::data(format_args!("Value ({text}) was out of range for requested data type"))
        })?,
        (Value::Boolean(value), _) => narrow(&Value::Int8(value.into()), target)?,
        (Value::Bytes(_), _) => {
            return Err(Error::data(format_args!("Unexpected type in Cast transformation: class {class}")));
        }
        (number, _) => narrow(&number, target)?,
    })
}

fn narrow(number: &Value, target: Type) -> Result<Value> {
    // A float saturates at 32 bits before it loses its upper bits.
    let int = || match number {
        Value::Float32(_) | Value::Float64(_) => values::to_f64(number).map(|float| float as i32),
        _ => values::to_i64(number).map(|long| long as i32),
    };
    Ok(match (target, number) {
        (Type::Int8, _) => (int()? as i8).into(),
        (Type::Int16, _) => (int()? as i16).into(),
        (Type::Int32, _) => int()?.into(),
        // Rounding twice could give another float.
        (Type::Float32, Value::Decimal(decimal)) => decimal.to_f32().into(),
        (Type::Float32, Value::Int64(long) | Value::Timestamp(long)) => (*long as f32).into(),
        _ => values::convert(number, &Schema::of(target))?,
    })
}

fn parse(text: &str, target: Type) -> Option<Value> {
    Some(match target {
        Type::Int8 => i8::try_from(java::parse_integer(text)?).ok()?.into(),
        Type::Int16 => i16::try_from(java::parse_integer(text)?).ok()?.into(),
        Type::Int32 => i32::try_from(java::parse_integer(text)?).ok()?.into(),
        Type::Int64 => java::parse_integer(text)?.into(),
        Type::Float32 => {
            let double = parse_double(text)?;
            text.trim().trim_end_matches(['f', 'F', 'd', 'D']).parse().unwrap_or(double as f32).into()
        }
        Type::Float64 => parse_double(text)?.into(),
        _ => text.eq_ignore_ascii_case("true").into(),
    })
}

/// Java's `parseDouble` also takes blanks around the number, and hexadecimal numbers such as `0x1.8p3`.
fn parse_double(text: &str) -> Option<f64> {
    let text = text.trim_matches(|c| c <= ' ');
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text).to_ascii_lowercase();
    let Some((digits, exponent)) = unsigned.strip_prefix("0x").and_then(|rest| rest.split_once('p')) else {
        return java::parse_double(text);
    };
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let mantissa =
        u128::from_str_radix(&[whole, fraction].concat(), 16).ok().filter(|_| !digits.contains('+'))?;
    let exponent = exponent.strip_suffix(['f', 'd']).unwrap_or(exponent).parse::<i16>().ok()?;
    let size = mantissa as f64 * (f64::from(exponent) - 4.0 * fraction.len() as f64).exp2();
    Some(if text.starts_with('-') { -size } else { size })
}
