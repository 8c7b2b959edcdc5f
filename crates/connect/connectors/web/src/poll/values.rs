//! JSON as Connect's values. An inferred schema makes objects structs, which Avro and databases need.

use connect_api::{Data, Decimal, Health, Loss, Result, Schema, SchemaBuilder, Struct, Type, Value};
use serde_json::Value as Json;

use crate::long_numbers;

/// A struct has all fields of its schema, so many objects with different names would take quadratic memory.
const FIELDS_MAX: usize = 1000;
const SLOTS_FOR_EACH_MEMBER: usize = 32;

pub fn without_schema(json: &Json) -> Value {
    value(json, None, &mut 0)
}

/// Has no schema if an array mixes types.
pub fn with_schema(json: &Json, health: &Health) -> Result<Data> {
    let schema = infer(&[json]);
    let mut rounded = 0;
    let value = value(json, schema.as_ref(), &mut rounded);
    if rounded > 0 {
        let what = "A number of the response has more digits than the float64 of an inferred schema";
        let keep = "use the JsonConverter with value.converter.schemas.enable=false in the connector";
        health.check_loss(Loss::Rounding, what, keep)?;
    }
    Ok(Data { value, schema })
}

/// The schema that all of the values fit.
fn infer(values: &[&Json]) -> Option<Schema> {
    let values: Vec<&Json> = values.iter().copied().filter(|value| !value.is_null()).collect();
    let all = |is_of_type: fn(&Json) -> bool| values.iter().all(|value| is_of_type(value));
    let has_long_number = values.iter().any(|value| long_numbers::digits(value).is_some());
    let builder = if all(Json::is_string) {
        SchemaBuilder::new(Type::String)
    } else if all(Json::is_boolean) {
        SchemaBuilder::new(Type::Boolean)
    } else if all(Json::is_i64) {
        SchemaBuilder::new(Type::Int64)
    } else if all(|value| {
        value.is_f64()
            || long_numbers::digits(value).is_some_and(is_fraction)
            || value.as_i64().is_some_and(|number| number.unsigned_abs() <= 1 << 53)
    }) {
        SchemaBuilder::new(Type::Float64)
    } else if all(|value| value.is_number() || long_numbers::digits(value).is_some())
        && (all(Json::is_u64) || has_long_number)
    {
        SchemaBuilder::new(Type::String)
    } else if all(Json::is_array) {
        SchemaBuilder::array(infer(
            &values.iter().filter_map(|value| value.as_array()).flatten().collect::<Vec<_>>(),
        )?)
    } else if has_long_number {
        return None;
    } else {
        structure(&values)?
    };
    Some(builder.optional().build())
}

fn structure(objects: &[&Json]) -> Option<SchemaBuilder> {
    let (mut fields, mut members): (Vec<(&str, Vec<&Json>)>, usize) = (Vec::new(), 0);
    for object in objects {
        for (name, value) in object.as_object()? {
            members += 1;
            match fields.iter().position(|(known, _)| known == name) {
                Some(index) => fields[index].1.push(value),
                None if fields.len() < FIELDS_MAX => fields.push((name, vec![value])),
                None => return None,
            }
        }
    }
    if fields.len() * objects.len() > members * SLOTS_FOR_EACH_MEMBER {
        return None;
    }
    fields.into_iter().try_fold(SchemaBuilder::structure(), |builder, (name, values)| {
        Some(builder.field(name, infer(&values)?))
    })
}

fn is_fraction(digits: &str) -> bool {
    digits.contains(['.', 'e', 'E'])
}

fn long_number(digits: &str, schema: Option<&Schema>, rounded: &mut u64) -> Value {
    let float: f64 = digits.parse().unwrap_or_default();
    let exact = |text: &str| text.parse::<Decimal>().ok().map(|decimal| decimal.to_big());
    // Many libraries print each double with 17 digits. Such a number has never had more precision.
    let is_double =
        is_fraction(digits) && float.is_normal() && exact(digits) == exact(&format!("{float:.16e}"));
    match schema.map(Schema::kind) {
        Some(Type::Float64) => {
            *rounded += u64::from(!is_double);
            float.into()
        }
        None if is_double => float.into(),
        None => digits.parse().map_or_else(|_| digits.into(), Value::Decimal),
        _ => digits.into(),
    }
}

fn value(json: &Json, schema: Option<&Schema>, rounded: &mut u64) -> Value {
    if let Some(digits) = long_numbers::digits(json) {
        return long_number(digits, schema, rounded);
    }
    match (json, schema) {
        (Json::Null, _) => Value::Null,
        (Json::Bool(flag), _) => (*flag).into(),
        (Json::String(text), _) => text.as_str().into(),
        (Json::Number(number), _) => match (schema.map(Schema::kind), number.as_i64()) {
            (Some(Type::Int64) | None, Some(integer)) => integer.into(),
            (Some(Type::Float64), _) => number.as_f64().into(),
            (None, _) if number.is_f64() => number.as_f64().into(),
            // Connect has no integer beyond 63 bits.
            _ => number.to_string().into(),
        },
        (Json::Array(items), _) => Value::Array(
            items.iter().map(|item| value(item, schema.and_then(Schema::value_schema), rounded)).collect(),
        ),
        (Json::Object(members), None) => Value::Map(
            members.iter().map(|(name, member)| (name.as_str(), value(member, None, rounded))).collect(),
        ),
        (Json::Object(_), Some(schema)) => {
            let values =
                schema.fields().iter().map(|field| value(&json[&*field.name], Some(&field.schema), rounded));
            Struct::from_values(schema.clone(), values.collect()).into()
        }
    }
}
