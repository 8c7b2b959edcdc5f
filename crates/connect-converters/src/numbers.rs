//! JSON numbers without a declared type: which of them are doubles, and how the longer ones are written.

use connect_api::{Decimal, Error, Result, Schema, SchemaBuilder, Struct, Type, Value, exact};

use crate::losses::{Loss, Losses};

/// The parameter of a decimal that was a number in JSON.
pub(crate) const IS_NUMBER: &str = "barnabas.json.number";
/// So many digits tell all doubles apart, so programs print no more.
const PRINTED_DIGITS_MAX: u64 = 17;

/// Whether the number survives as a double, or is a fraction that a program has printed from one, as with `%.17g`.
pub fn is_double(text: &str) -> bool {
    let is_printed = |decimal: Decimal| {
        decimal.to_big().digits() <= PRINTED_DIGITS_MAX && is_text_of(decimal.to_f64(), text)
    };
    exact::is_f64(text) || (text.contains('.') && text.parse().is_ok_and(is_printed))
}

/// Whether the text is the float with more digits than it needs, as C prints 0.1 as `0.10000000000000001`.
pub(crate) fn is_text_of(float: f64, text: &str) -> bool {
    let Ok(decimal) = text.parse::<Decimal>() else { return false };
    let precision = decimal.to_big().digits() as usize - 1;
    format!("{float:.precision$e}").parse() == Ok(decimal)
}

/// A decimal that is a number in JSON, whatever `decimal.format` says. A reader could not know the scale of its Base64.
pub fn numeric_decimal(scale: i32) -> SchemaBuilder {
    SchemaBuilder::decimal(scale).parameter(IS_NUMBER, "true")
}

/// The schema with a double for each [`numeric_decimal`], or `None` if it has none.
pub(crate) fn with_doubles(schema: &Schema) -> Option<Schema> {
    let mut changed = None;
    if schema.parameter(IS_NUMBER).is_some() {
        changed = Some(SchemaBuilder::new(Type::Float64));
    } else if schema.kind() == Type::Array {
        changed = Some(SchemaBuilder::array(with_doubles(schema.value_schema()?)?).basics_of(schema));
    }
    for field in schema.fields() {
        if let Some(doubles) = with_doubles(&field.schema) {
            let builder = changed.unwrap_or_else(|| schema.to_builder());
            changed = Some(builder.field(field.name.clone(), doubles));
        }
    }
    Some(changed?.optional_if(schema.is_optional()).build())
}

/// The value in the `schema` that [`with_doubles`] has made of its own.
pub(crate) fn round(schema: &Schema, value: &Value, name: Option<&str>, losses: &Losses) -> Result<Value> {
    Ok(match (value, schema.value_schema()) {
        (Value::Decimal(decimal), _) if schema.kind() == Type::Float64 => {
            let double = decimal.to_f64();
            if !double.is_finite() {
                return Err(Error::data(
                    "A number is too large for a double. Write JSON, or make it a string.",
                ));
            }
            if !exact::is_f64(&decimal.to_string()) {
                losses.count(Loss::LongNumber, name);
            }
            double.into()
        }
        (Value::Array(items), Some(schema)) => {
            Value::Array(items.iter().map(|item| round(schema, item, name, losses)).collect::<Result<_>>()?)
        }
        (Value::Struct(row), _) => {
            let fields = schema.fields().iter().zip(row.values());
            let values = fields.map(|(field, value)| round(&field.schema, value, Some(&field.name), losses));
            Struct::from_values(schema.clone(), values.collect::<Result<_>>()?).into()
        }
        _ => value.clone(),
    })
}
