//! `schema.compatibility`: values of other versions are projected onto one schema, so that they can share a file.

use std::borrow::Cow;

use connect_api::{Data, Error, Field, Map, Result, Schema, Struct, Type, Value};
use connect_converters::avro::DecimalType;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Compatibility {
    None,
    /// Files have the highest version so far. FULL is the same.
    Backward,
    /// Files have the lowest version so far.
    Forward,
}

/// The schema of a partition's files.
#[derive(Default)]
pub struct Evolution(Option<Schema>);

impl Evolution {
    /// The value in the files' schema. If it keeps another schema, the files have that one from now on.
    pub fn fit<'a>(&mut self, compatibility: Compatibility, data: &'a Data) -> Result<Cow<'a, Data>> {
        let applies = compatibility != Compatibility::None && !data.value.is_null();
        let Some(schema) = data.schema.as_ref().filter(|_| applies) else { return Ok(Cow::Borrowed(data)) };
        if schema.version().is_none() {
            return Err(Error::data("schema.compatibility needs schemas with a version. Set it to NONE."));
        }
        let takes = |current: &&Schema| match compatibility {
            _ if *current == schema || current.name() != schema.name() => false,
            Compatibility::Forward => schema.version() >= current.version(),
            _ => schema.version() <= current.version(),
        };
        if let Some(current) = self.0.as_ref().filter(takes) {
            // All change events of a table have one version, so the same version may well be the newer schema.
            let may_be_newer =
                compatibility == Compatibility::Backward && schema.version() == current.version();
            if let Some(value) = (Projection { may_be_newer }).value(schema, &data.value, current) {
                return Ok(Cow::Owned(Data::new(current.clone(), value)));
            }
        }
        // A value that cannot be projected starts a new file.
        self.0 = Some(schema.clone());
        Ok(Cow::Borrowed(data))
    }
}

/// The rules of Kafka's `SchemaProjector`, except that no value changes: a null stays null, and no number is rounded.
struct Projection {
    /// If so, no field is dropped, and none gets a default that the source may no longer have.
    may_be_newer: bool,
}

impl Projection {
    fn value(&self, source: &Schema, value: &Value, target: &Schema) -> Option<Value> {
        let value = source.or_default_if_required(value);
        if value.is_null() {
            return if source.is_optional() {
                target.is_optional().then_some(Value::Null)
            } else {
                self.absent(target)
            };
        }
        // The name has the unit of a time.
        if source.name() != target.name() || source.parameter("scale") != target.parameter("scale") {
            return None;
        }
        if source.kind() != target.kind() {
            return promote(value, target.kind());
        }
        Some(match value {
            Value::Array(items) => {
                let item = |item| self.value(source.value_schema()?, item, target.value_schema()?);
                Value::Array(items.iter().map(item).collect::<Option<_>>()?)
            }
            Value::Map(map) => {
                let entry = |(key, item)| {
                    let key = self.value(source.key_schema()?, key, target.key_schema()?)?;
                    Some((key, self.value(source.value_schema()?, item, target.value_schema()?)?))
                };
                Value::Map(map.iter().map(entry).collect::<Option<Map>>()?)
            }
            Value::Struct(row) => self.structure(row, target)?.into(),
            Value::Decimal(decimal)
                if decimal.to_big().digits() > DecimalType::of(target).ok()?.precision as u64 =>
            {
                return None;
            }
            other => other.clone(),
        })
    }

    fn structure(&self, row: &Struct, target: &Schema) -> Option<Struct> {
        if self.may_be_newer && row.iter().any(|(field, _)| target.field(&field.name).is_none()) {
            return None;
        }
        let field = |wanted: &Field| match row.schema().field(&wanted.name) {
            Some(field) => self.value(&field.schema, &row.values()[field.index], &wanted.schema),
            None => self.absent(&wanted.schema),
        };
        let values = target.fields().iter().map(field).collect::<Option<_>>()?;
        Some(Struct::from_values(target.clone(), values))
    }

    fn absent(&self, schema: &Schema) -> Option<Value> {
        match schema.default_value() {
            Some(_) if self.may_be_newer => None,
            Some(default) => Some(default.clone()),
            None => schema.is_optional().then_some(Value::Null),
        }
    }
}

/// A number as a wider type.
fn promote(value: &Value, kind: Type) -> Option<Value> {
    if let (Value::Float32(number), Type::Float64) = (value, kind) {
        return Some(f64::from(*number).into());
    }
    let number = value.as_i64().filter(|_| value.kind().is_some_and(|own| (own as u8) < kind as u8))?;
    match kind {
        Type::Int16 => Some((number as i16).into()),
        Type::Int32 => Some((number as i32).into()),
        Type::Int64 => Some(number.into()),
        Type::Float32 if number.unsigned_abs() <= 1 << f32::MANTISSA_DIGITS => Some((number as f32).into()),
        Type::Float64 if number.unsigned_abs() <= 1 << f64::MANTISSA_DIGITS => Some((number as f64).into()),
        _ => None,
    }
}
