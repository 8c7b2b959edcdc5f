//! `TimestampConverter` converts between texts, Unix times and Connect's dates, times and timestamps. All go through
//! nanoseconds in UTC.

use connect_api::java::DAY_MS;
use connect_api::{
    Config, ConfigDef, Data, Error, Health, Key, Logical, Loss, Result, Schema, SchemaBuilder, Struct, Type,
    Value, refusal,
};
use connect_converters::times::{self, MILLI_NANOS};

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
    /// Whether `unix.precision` is set.
    has_precision: bool,
    field: String,
    defaults: Defaults,
}

pub fn make(config: &Config, part: Part) -> Made {
    let conversion = Conversion::new(config, part)?;
    let mut cache = Cache::default();
    part.transform(move |data, health| {
        let (schema, mut value) = (data.schema.take(), std::mem::take(&mut data.value));
        *data = match (schema, conversion.field.as_str()) {
            (None, "") => Data::schemaless(conversion.convert(None, value, health)?),
            (None, _) if value.is_null() => Data::NULL,
            (None, field) => {
                shape::change_map(&mut value, PURPOSE, |map| {
                    shape::change_entry(map, field, |own| conversion.convert(None, own, health))
                })?;
                Data::schemaless(value)
            }
            (Some(schema), "") => {
                Data::new(conversion.target(&schema), conversion.convert(Some(&schema), value, health)?)
            }
            (Some(schema), _) => {
                let value =
                    (!value.is_null()).then(|| shape::take_struct(&mut value, PURPOSE)).transpose()?;
                let updated = cache.get(&schema, || conversion.struct_schema(&schema, health))?;
                Data::new(
                    updated.clone(),
                    value.map(|value| conversion.convert_struct(value, updated, health)).transpose()?,
                )
            }
        };
        Ok(())
    })
}

impl Conversion {
    fn new(config: &Config, part: Part) -> Result<Conversion> {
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
            has_precision: config.is_set("unix.precision"),
            field: config.string("field").to_owned(),
            defaults: Defaults::new(config, part),
        })
    }

    fn target(&self, old: &Schema) -> Schema {
        self.targets[usize::from(old.is_optional())].clone()
    }

    fn struct_schema(&self, schema: &Schema, health: &Health) -> Result<Schema> {
        shape::require_fields(schema)?;
        let mut builder = schema.to_builder().default_value(Value::Null);
        if let Some(field) = schema.field(&self.field) {
            builder = builder.field(field.name.clone(), self.target(&field.schema));
        }
        let default = schema.default_value().and_then(Value::as_struct);
        let default = default
            .map(|default| self.convert_struct(default.clone(), &builder.clone().build(), health))
            .transpose()?;
        Ok(builder.default_value(default).build())
    }

    fn convert_struct(&self, value: Struct, updated: &Schema, health: &Health) -> Result<Struct> {
        let (schema, mut values) = self.defaults.open(value)?;
        if let Some(field) = schema.field(&self.field) {
            values[field.index] =
                self.convert(Some(&field.schema), std::mem::take(&mut values[field.index]), health)?;
        }
        shape::close(updated, values)
    }

    fn convert(&self, schema: Option<&Schema>, value: Value, health: &Health) -> Result<Value> {
        let own_unit = schema.and_then(Schema::name).and_then(times::unit_nanos);
        let is_time = |schema: &&Schema| match schema.logical() {
            Some(logical) => logical != Logical::Decimal,
            None => own_unit.is_some() || matches!(schema.kind(), Type::String | Type::Int64),
        };
        if let Some(schema) = schema.filter(|schema| !is_time(schema)) {
            return Err(Error::data(format_args!(
                "Schema {schema} does not correspond to a known timestamp type format"
            )));
        }
        if value.is_null() {
            return Ok(value);
        }
        let nanos = match self.logical_nanos(schema, &value) {
            Some(nanos) => nanos,
            None => {
                let (units, ms) = self.units_per_ms;
                let is_unix = self.targets[0].kind() == Type::Int64 && self.targets[0].logical().is_none();
                if !is_unix && own_unit.is_some_and(|unit| unit != ms * MILLI_NANOS / units) {
                    let how = "in another unit than its schema names";
                    health.check_loss(
                        Loss::WrongType,
                        self.would("read", how),
                        "remove the key unix.precision",
                    )?;
                }
                self.read(&value, health)?
            }
        };
        let converted = self.write(nanos, health)?;
        // Only a schema tells Java's dates apart.
        Ok(converted.as_millis().filter(|_| schema.is_none()).map_or(converted, Value::Timestamp))
    }

    /// The time by its logical type, unless the config says how to read it.
    fn logical_nanos(&self, schema: Option<&Schema>, value: &Value) -> Option<i128> {
        // The pattern is meant for other texts, or for the result. A text with an offset may be read as Java reads it.
        if let Some((time, finer_nanos)) = schema.and_then(|schema| times::coarse_value(schema, value))
            && value.as_str().is_some_and(|text| text.ends_with('Z') || text.ends_with("infinity"))
        {
            return Some(times::nanos(None, &time)? + i128::from(finer_nanos));
        }
        match value {
            // One Unix time becomes another in the same unit, so its number stays.
            Value::Int64(_) if self.has_precision || self.targets[0] == Schema::of(Type::Int64) => None,
            // The pattern may be meant only for the result.
            Value::String(_)
                if self.targets[0].kind() == Type::String
                    && self.read(value, &Health::default()).is_err() =>
            {
                times::nanos(schema, value)
            }
            Value::String(_) if !self.pattern.is_empty() => None,
            _ => times::nanos(schema, value),
        }
    }

    fn would(&self, verb: &str, how: &str) -> String {
        let name = if self.field.is_empty() { "a time" } else { &self.field };
        format!("TimestampConverter would {verb} {name} {how}")
    }

    fn read(&self, value: &Value, health: &Health) -> Result<i128> {
        let ((units, ms), class) = (self.units_per_ms, value.java_class());
        match value {
            // Java cuts toward zero.
            Value::Int64(time) if units > 1 && health.accepted_losses().contains(Loss::Rounding) => {
                Ok(i128::from(time / units) * i128::from(MILLI_NANOS))
            }
            Value::Int64(time) => Ok(i128::from(*time) * i128::from(ms * MILLI_NANOS / units)),
            Value::String(_) if self.pattern.is_empty() => {
                Err(Error::data("TimestampConverter needs `format` to read a string"))
            }
            Value::String(text) => {
                let (time_ms, finer_nanos, is_exact) = self.format.parse_checked(text).ok_or_else(|| {
                    Error::data(format_args!(
                        "Could not parse timestamp: value ({text}) does not match pattern ({})",
                        self.pattern
                    ))
                })?;
                if !is_exact {
                    let how = "as another time: a part is out of range, an offset follows the pattern, or the fraction \
                               does not have three digits";
                    health.check_loss(
                        Loss::InvalidDate,
                        self.would("read", how),
                        "correct format or the producer",
                    )?;
                }
                Ok(i128::from(time_ms) * i128::from(MILLI_NANOS) + i128::from(finer_nanos))
            }
            _ => Err(Error::data(format_args!(
                "TimestampConverter does not support class {class} objects as timestamps"
            ))),
        }
    }

    fn write(&self, nanos: i128, health: &Health) -> Result<Value> {
        let time_ms = times::to_millis(nanos).ok_or_else(overflow)?;
        let finer_nanos = nanos.rem_euclid(MILLI_NANOS.into()) as i64;
        let ((units, ms), target) = (self.units_per_ms, &self.targets[0]);
        let too_far = |_| {
            Error::data(format_args!(
                "The time {time_ms} ms is too far from 1970 for a Date. Check unix.precision."
            ))
        };
        if finer_nanos != 0 {
            self.check_cut(health)?;
        }
        Ok(match target.logical() {
            Some(Logical::Date) => Value::Date(time_ms.div_euclid(DAY_MS).try_into().map_err(too_far)?),
            Some(Logical::Time) => Value::Time(time_ms.rem_euclid(DAY_MS) as i32),
            Some(_) => Value::Timestamp(time_ms),
            None if target.kind() == Type::String => self.text(time_ms, finer_nanos, health)?.into(),
            None if units > 1 => {
                let time = nanos.div_euclid((MILLI_NANOS / units).into());
                i64::try_from(time).ok().ok_or_else(overflow)?.into()
            }
            None => (time_ms / ms).into(),
        })
    }

    /// With a date, a pattern or a precision, the user has chosen which digits to keep.
    fn check_cut(&self, health: &Health) -> Result<()> {
        let target = &self.targets[0];
        let what = || self.would("cut", "to milliseconds");
        match target.logical() {
            _ if health.accepted_losses().contains(Loss::Rounding) => Ok(()),
            Some(Logical::Time | Logical::Timestamp) if !self.has_precision => Err(Loss::Rounding.refusal(
                what(),
                "remove the transform, since Barnabas's sinks read finer times, or convert to a string with ss.SSSSSS",
            )),
            None if target.kind() == Type::Int64 && !self.has_precision => Err(refusal(
                what(),
                "set the transform's key unix.precision=microseconds",
                "the transform's key unix.precision=milliseconds",
            )),
            _ => Ok(()),
        }
    }

    fn text(&self, time_ms: i64, finer_nanos: i64, health: &Health) -> Result<String> {
        if health.accepted_losses().contains(Loss::InvalidDate) {
            return Ok(self.format.format(time_ms));
        }
        if self.format.distorts_fraction(time_ms) {
            let how = "with a misleading fraction, because S counts milliseconds";
            return Err(Loss::InvalidDate.refusal(self.would("write", how), "use SSS in format"));
        }
        Ok(self.format.format_with(time_ms, Some(finer_nanos)))
    }
}

fn overflow() -> Error {
    Error::data("The time does not fit 64 bits. Check unix.precision.")
}
