//! Whether a value fits a schema, with Kafka's messages.

use std::fmt::Arguments;

use crate::{Error, Field, Logical, Result, Schema, Value};

impl Schema {
    /// Checks a value and everything in it.
    pub fn validate(&self, value: &Value) -> Result<()> {
        check(self, value, format_args!("value"))
    }

    /// `value`, or the schema's default if `value` is null.
    #[inline]
    pub fn or_default<'a>(&'a self, value: &'a Value) -> &'a Value {
        if value.is_null() { self.default_value().unwrap_or(value) } else { value }
    }

    /// The same, but a null that the schema allows stays null.
    #[inline]
    pub fn or_default_if_required<'a>(&'a self, value: &'a Value) -> &'a Value {
        if value.is_null() && self.is_optional() { value } else { self.or_default(value) }
    }

    /// Whether the value has the schema's type. It does not look inside the value, and null has no type.
    pub fn is_type_of(&self, value: &Value) -> bool {
        match self.logical() {
            None => value.kind() == Some(self.kind()),
            Some(Logical::Decimal) => matches!(value, Value::Decimal(_)),
            Some(_) => value.as_millis().is_some(),
        }
    }
}

impl Field {
    /// Checks a value for this field.
    pub fn validate(&self, value: &Value) -> Result<()> {
        check(&self.schema, value, format_args!("field: \"{}\"", self.name))
    }
}

fn check(schema: &Schema, value: &Value, place: Arguments<'_>) -> Result<()> {
    let kind = schema.kind();
    match value {
        Value::Null if schema.is_optional() => Ok(()),
        Value::Null => {
            Err(Error::data(format!("Invalid value: null used for required {place}, schema type: {kind}")))
        }
        _ if !schema.is_type_of(value) => {
            let name = schema.name().map(|name| format!(" \"{name}\"")).unwrap_or_default();
            let class = value.java_class();
            Err(Error::data(format!(
                "Invalid Java object for schema{name} with type {kind}: class {class} for {place}"
            )))
        }
        Value::Struct(value) if value.schema() != schema => Err(Error::data("Struct schemas do not match.")),
        Value::Struct(value) => value.validate(),
        Value::Array(items) => {
            check_all(schema.value_schema(), items.iter(), format_args!("element of array {place}"))
        }
        Value::Map(map) => {
            check_all(schema.key_schema(), map.keys(), format_args!("key of map {place}"))?;
            check_all(schema.value_schema(), map.values(), format_args!("value of map {place}"))
        }
        _ => Ok(()),
    }
}

fn check_all<'a>(
    schema: Option<&Schema>,
    mut values: impl Iterator<Item = &'a Value>,
    place: Arguments<'_>,
) -> Result<()> {
    let schema = schema.ok_or_else(|| Error::data(format!("No schema defined for {place}")))?;
    values.try_for_each(|value| check(schema, value, place))
}
