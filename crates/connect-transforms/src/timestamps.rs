//! `TimestampConverter` converts between texts, Unix times and Connect's dates, times and timestamps. All go through
//! milliseconds in UTC.

use connect_api::java::DAY_MS;
use connect_api::{
    Config, ConfigDef, Data, Error, Key, Logical, Result, Schema, SchemaBuilder, Struct, Type, Value,
};

use crate::Made;
use crate::dates::DateFormat;
use crate::routing::date_pattern;
use crate::shape::{self, Cache, Defaults, Part};

const PURPOSE: &str = "converting timestamp formats";

pub fn keys() -> ConfigDef {
    let target = Key::string("target.type").one_of(&["string", "unix", "Date", "Time", "Timestamp"]).high();
    let precision = Key::string("unix.precision").default("milliseconds").low();
    ConfigDef::new()
        .key(Key::string("field").default("").high().doc("The field. Empty means the whole key or value."))
        .key(target.doc("`string`, `unix`, `Date`, `Time` or `Timestamp`."))
        .key(date_pattern(Key::string("format").default("")).doc("The date pattern of strings that are read or written."))
        .key(precision.one_of(&["nanoseconds", "microseconds", "milliseconds", "seconds"]).doc(
            "The unit of Unix times that are read or written: `seconds`, `milliseconds`, `microseconds` or `nanoseconds`.",
        ))
        .key(Defaults::key())
}

struct Conversion {
    /// The required and the optional schema of the results.
    targets: [Schema; 2],
    pattern: String,
    format: DateFormat,
    /// So many units of Unix time are so many milliseconds.
    units_per_ms: (i64, i64),
    field: String,
    defaults: Defaults,
}

pub fn make(config: &Config, part: Part) -> Made {
    let (conversion, mut cache) = (Conversion::new(config)?, Cache::default());
    part.transform(move |data| {
        let (schema, mut value) = (data.schema.take(), std::mem::take(&mut data.value));
        *data = match (schema, conversion.field.as_str()) {
            (None, "") => Data::schemaless(conversion.convert(None, value)?),
            (None, _) if value.is_null() => Data::NULL,
            (None, field) => {
                shape::change_map(&mut value, PURPOSE, |map| {
                    shape::change_entry(map, field, |own| conversion.convert(None, own))
                })?;
                Data::schemaless(value)
            }
            (Some(schema), "") => {
                Data::new(conversion.target(&schema), conversion.convert(Some(&schema), value)?)
            }
            (Some(schema), _) => {
                let value =
                    (!value.is_null()).then(|| shape::take_struct(&mut value, PURPOSE)).transpose()?;
                let updated = cache.get(&schema, || conversion.struct_schema(&schema))?;
                Data::new(
                    updated.clone(),
                    value.map(|value| conversion.convert_struct(value, updated)).transpose()?,
                )
            }
        };
        Ok(())
    })
}

impl Conversion {
    fn new(config: &Config) -> Result<Conversion> {
        let pattern = config.string("format").to_owned();
        let target = match config.string("target.type") {
            "string" if pattern.is_empty() => {
                return Err(Error::config(
                    "TimestampConverter requires format option to be specified when using string timestamps",
                ));
            }
            "string" => SchemaBuilder::new(Type::String),
            "unix" => SchemaBuilder::new(Type::Int64),
            "Date" => SchemaBuilder::date(),
            "Time" => SchemaBuilder::time(),
            _ => SchemaBuilder::timestamp(),
        };
        Ok(Conversion {
            targets: [target.clone().build(), target.optional().build()],
            format: DateFormat::new(&pattern).map_err(Error::config)?,
            pattern,
            units_per_ms: match config.string("unix.precision") {
                "seconds" => (1, 1000),
                "microseconds" => (1000, 1),
                "nanoseconds" => (1_000_000, 1),
                _ => (1, 1),
            },
            field: config.string("field").to_owned(),
            defaults: Defaults::new(config),
        })
    }

    fn target(&self, old: &Schema) -> Schema {
        self.targets[usize::from(old.is_optional())].clone()
    }

    fn struct_schema(&self, schema: &Schema) -> Result<Schema> {
        shape::require_fields(schema)?;
        let mut builder = schema.to_builder().default_value(Value::Null);
        if let Some(field) = schema.field(&self.field) {
            builder = builder.field(field.name.clone(), self.target(&field.schema));
        }
        let default = schema.default_value().and_then(Value::as_struct);
        let default = default
            .map(|default| self.convert_struct(default.clone(), &builder.clone().build()))
            .transpose()?;
        Ok(builder.default_value(default).build())
    }

    fn convert_struct(&self, value: Struct, updated: &Schema) -> Result<Struct> {
        let (schema, mut values) = self.defaults.open(value);
        if let Some(field) = schema.field(&self.field) {
            values[field.index] =
                self.convert(Some(&field.schema), std::mem::take(&mut values[field.index]))?;
        }
        shape::close(updated, values)
    }

    fn convert(&self, schema: Option<&Schema>, value: Value) -> Result<Value> {
        let is_time = |schema: &&Schema| match schema.logical() {
            Some(logical) => logical != Logical::Decimal,
            None => matches!(schema.kind(), Type::String | Type::Int64),
        };
        if let Some(schema) = schema.filter(|schema| !is_time(schema)) {
            return Err(Error::data(format_args!(
                "Schema {schema} does not correspond to a known timestamp type format"
            )));
        }
        if value.is_null() {
            return Ok(value);
        }
        let converted = self.write(self.read(&value)?)?;
        // Only a schema tells Java's dates apart.
        Ok(converted.as_millis().filter(|_| schema.is_none()).map_or(converted, Value::Timestamp))
    }

    fn read(&self, value: &Value) -> Result<i64> {
        let ((units, ms), class) = (self.units_per_ms, value.java_class());
        match value {
            Value::Int64(time) => Ok(time.saturating_mul(ms) / units),
            Value::String(_) if self.pattern.is_empty() => {
                Err(Error::data("TimestampConverter needs `format` to read a string"))
            }
            Value::String(text) => self.format.parse(text).ok_or_else(|| {
                Error::data(format_args!(
                    "Could not parse timestamp: value ({text}) does not match pattern ({})",
                    self.pattern
                ))
            }),
            other => other.as_millis().ok_or_else(|| {
                Error::data(format_args!(
                    "TimestampConverter does not support class {class} objects as timestamps"
                ))
            }),
        }
    }

    fn write(&self, time_ms: i64) -> Result<Value> {
        let ((units, ms), target) = (self.units_per_ms, &self.targets[0]);
        let too_far = |_| {
            Error::data(format_args!(
                "The time {time_ms} ms is too far from 1970 for a Date. Check unix.precision."
            ))
        };
        Ok(match target.logical() {
            Some(Logical::Date) => Value::Date(time_ms.div_euclid(DAY_MS).try_into().map_err(too_far)?),
            Some(Logical::Time) => Value::Time(time_ms.rem_euclid(DAY_MS) as i32),
            Some(_) => Value::Timestamp(time_ms),
            None if target.kind() == Type::String => self.format.format(time_ms).into(),
            None => (time_ms.saturating_mul(units) / ms).into(),
        })
    }
}
