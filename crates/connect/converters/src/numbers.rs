//! JSON without a declared type: which numbers are doubles, and how longer numbers and empty arrays are written.

use connect_api::{Decimal, Error, Result, Schema, SchemaBuilder, Struct, Type, Value, exact};

use crate::losses::{Change, Losses};

/// The parameter of a decimal that was a number in JSON.
pub(crate) const IS_NUMBER: &str = "barnabas.json.number";
/// The parameter of an array that was empty in JSON, so that the type of its items is unknown.
const IS_EMPTY: &str = "barnabas.json.empty";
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

/// The schema of a member that is an empty array.
pub fn empty_array() -> Schema {
    SchemaBuilder::array(Schema::optional(Type::Bytes)).optional().parameter(IS_EMPTY, "true").build()
}

/// The schema with a double for each [`numeric_decimal`] and without each [`empty_array`], or `None` if it has neither.
/// The same fields have other types in other records, and a registry refuses a change of type.
pub(crate) fn registrable(schema: &Schema) -> Option<Schema> {
    let builder = match schema.kind() {
        _ if schema.parameter(IS_NUMBER).is_some() => SchemaBuilder::new(Type::Float64),
        Type::Array => SchemaBuilder::array(registrable(schema.value_schema()?)?).basics_of(schema),
        Type::Struct => {
            let mut builder = SchemaBuilder::structure().basics_of(schema);
            let mut is_changed = false;
            for field in schema.fields() {
                if field.schema.parameter(IS_EMPTY).is_some() {
                    is_changed = true;
                    continue;
                }
                let changed = registrable(&field.schema);
                is_changed |= changed.is_some();
                builder = builder.field(field.name.clone(), changed.unwrap_or_else(|| field.schema.clone()));
            }
            is_changed.then_some(builder)?
        }
        _ => return None,
    };
    Some(builder.optional_if(schema.is_optional()).build())
}

/// Puts values into the schema that [`registrable`] has made of their own.
pub(crate) struct Fitting {
    pub losses: Losses,
    /// Protobuf does not tell an absent array from an empty one.
    pub is_absent_empty: bool,
}

impl Fitting {
    pub fn value(&self, schema: &Schema, value: &Value, name: Option<&str>) -> Result<Value> {
        Ok(match (value, schema.value_schema()) {
            (Value::Decimal(decimal), _) if schema.kind() == Type::Float64 => {
                let double = decimal.to_f64();
                if !double.is_finite() {
                    return Err(Error::data(
                        "A number is too large for a double. Write JSON, or make it a string.",
                    ));
                }
                if !exact::is_f64(&decimal.to_string()) {
                    self.losses.check(Change::LongNumber, name)?;
                }
                double.into()
            }
            (Value::Array(items), Some(schema)) => {
                Value::Array(items.iter().map(|item| self.value(schema, item, name)).collect::<Result<_>>()?)
            }
            (Value::Struct(row), _) => {
                let mut values = Vec::with_capacity(schema.fields().len());
                for (field, value) in row.iter() {
                    match schema.field(&field.name) {
                        Some(target) => values.push(self.value(&target.schema, value, Some(&field.name))?),
                        None if self.is_absent_empty || value.is_null() => {}
                        None => self.losses.check(Change::EmptyArray, Some(&field.name))?,
                    }
                }
                Struct::from_values(schema.clone(), values).into()
            }
            _ => value.clone(),
        })
    }
}
