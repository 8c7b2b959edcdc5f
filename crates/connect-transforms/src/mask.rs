//! `MaskField` replaces the values of fields by the zero of their type, or by a replacement. No error shows a value.

use connect_api::{Config, ConfigDef, Decimal, Error, Key, Map, Result, Schema, Value, values};

use crate::Made;
use crate::shape::{self, Defaults, Part};

const PURPOSE: &str = "mask fields";

pub fn keys() -> ConfigDef {
    let replacement = Key::string("replacement").optional().non_empty().low();
    ConfigDef::new()
        .key(Key::list("fields").items(&[], false).high().doc("The fields to mask."))
        .key(replacement.doc("What strings and numbers become. Without it, a value becomes zero or empty."))
        .key(Defaults::key())
}

pub fn make(config: &Config, part: Part) -> Made {
    let (names, defaults) = (config.list("fields").to_vec(), Defaults::new(config));
    let replacement = config.optional_string("replacement").map(Value::from);
    let mask = move |value: Value| match &replacement {
        _ if value.is_null() => Ok(value),
        Some(replacement) => replaced(&value, replacement),
        None => zero(&value),
    };
    part.transform(move |data, health| {
        if data.schema.is_none() {
            let mask_all =
                |map: &mut Map| names.iter().try_for_each(|name| shape::change_entry(map, name, &mask));
            return shape::change_map(&mut data.value, PURPOSE, mask_all);
        }
        let (schema, mut values) = defaults.open(shape::take_struct(&mut data.value, PURPOSE)?, health);
        for field in names.iter().filter_map(|name| schema.field(name)) {
            values[field.index] = mask(std::mem::take(&mut values[field.index]))?;
        }
        data.value = shape::close(&schema, values)?.into();
        Ok(())
    })
}

fn zero(value: &Value) -> Result<Value> {
    Ok(match (value, value.kind()) {
        (Value::String(_), _) => "".into(),
        (Value::Decimal(_), _) => Decimal::new(0, 0)?.into(),
        (Value::Date(_), _) => Value::Date(0),
        (Value::Time(_), _) => Value::Time(0),
        (Value::Timestamp(_), _) => Value::Timestamp(0),
        (Value::Array(_), _) => Vec::new().into(),
        (Value::Map(_), _) => Map::new().into(),
        (Value::Bytes(_) | Value::Struct(_), _) | (_, None) => {
            return Err(Error::data(format_args!("Cannot mask value of type: class {}", value.java_class())));
        }
        (_, Some(kind)) => values::convert(&Value::Int8(0), &Schema::of(kind))?,
    })
}

fn replaced(value: &Value, replacement: &Value) -> Result<Value> {
    use Value::{Float32, Float64, Int8, Int16, Int32, Int64};
    let not_a_number =
        |_| Error::data(format_args!("Unable to convert {replacement} (class java.lang.String) to a number"));
    match (value, value.kind()) {
        (Value::String(_), _) => Ok(replacement.clone()),
        (Value::Decimal(_), _) => values::to_decimal(replacement, 0).map(Value::from).map_err(not_a_number),
        (Int8(_) | Int16(_) | Int32(_) | Int64(_) | Float32(_) | Float64(_), Some(kind)) => {
            values::convert(replacement, &Schema::of(kind)).map_err(not_a_number)
        }
        _ => Err(Error::data(format_args!(
            "Cannot mask value of type class {} with custom replacement.",
            value.java_class()
        ))),
    }
}
