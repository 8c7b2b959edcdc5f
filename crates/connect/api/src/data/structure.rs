//! A struct: one value for each field of its schema.

use crate::{Error, Field, Result, Schema, Value};

/// The values of a struct schema's fields. An unset field is null.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Struct {
    schema: Schema,
    values: Vec<Value>,
}

impl Struct {
    /// A struct whose fields are all unset.
    pub fn new(schema: Schema) -> Struct {
        Struct::from_values(schema, Vec::new())
    }

    /// A struct with these values, in the order of the fields. It does not check them: [`Struct::validate`] does.
    pub fn from_values(schema: Schema, mut values: Vec<Value>) -> Struct {
        values.resize(schema.fields().len(), Value::Null);
        Struct { schema, values }
    }

    /// The schema.
    pub fn schema(&self) -> &Schema {
        &self.schema
    }

    /// The values in the order of the fields, without defaults.
    pub fn values(&self) -> &[Value] {
        &self.values
    }

    /// The same, to be changed without a check.
    pub fn values_mut(&mut self) -> &mut [Value] {
        &mut self.values
    }

    /// The same, taken out of the struct.
    pub fn into_values(self) -> Vec<Value> {
        self.values
    }

    /// Each field with its value, without defaults.
    pub fn iter(&self) -> impl Iterator<Item = (&Field, &Value)> {
        self.schema.fields().iter().zip(&self.values)
    }

    /// A field's value, or its default if the value is null. An unknown name is an error.
    pub fn get(&self, name: &str) -> Result<&Value> {
        let field = self.lookup(name)?;
        Ok(field.schema.or_default(&self.values[field.index]))
    }

    /// A field's value, also if it is null.
    pub fn get_without_default(&self, name: &str) -> Result<&Value> {
        Ok(&self.values[self.lookup(name)?.index])
    }

    /// Sets a field. A value that does not fit the field's schema is an error.
    pub fn put(&mut self, name: &str, value: impl Into<Value>) -> Result<()> {
        let (field, value) = (self.lookup(name)?, value.into());
        field.validate(&value)?;
        let index = field.index;
        self.values[index] = value;
        Ok(())
    }

    /// [`Struct::put`] for chains of calls.
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Result<Struct> {
        self.put(name, value)?;
        Ok(self)
    }

    /// Checks that every value fits its field, and that every required field without a default is set.
    pub fn validate(&self) -> Result<()> {
        self.iter().try_for_each(|(field, value)| field.validate(field.schema.or_default(value)))
    }

    fn lookup(&self, name: &str) -> Result<&Field> {
        self.schema.field(name).ok_or_else(|| Error::data(format_args!("{name} is not a valid field name")))
    }
}
