//! `MaskField` replaces the values of fields by the zero of their type, or by a replacement. No error shows a value.

use connect_api::{Config, ConfigDef, Decimal, Error, Key, Loss, Map, Result, Schema, Value, values};

use crate::Made;
use crate::paths::{self, Guard};
use crate::shape::{self, Defaults, Part};

const PURPOSE: &str = "mask fields";

pub fn keys() -> ConfigDef {
    let replacement = Key::string("replacement").optional().non_empty().low();
    ConfigDef::new()
        .key(
            Key::list("fields")
                .items(&[], false)
                .high()
                .doc("The fields to mask. Dots lead into nested fields."),
        )
        .key(replacement.doc("What strings and numbers become. Without it, a value becomes zero or empty."))
        .key(Defaults::key())
}

pub fn make(config: &Config, part: Part) -> Made {
    let names = config.list("fields").to_vec();
    let defaults = Defaults::new(config, part);
    let mut guard = Guard::new("MaskField", Loss::UnmatchedMask, &names);
    let replacement = config.optional_string("replacement").map(Value::from);
    let mask = move |value: Value| match &replacement {
        _ if value.is_null() => Ok(value),
        Some(replacement) => replaced(&value, replacement),
        None => zero(&value),
    };
    part.transform(move |data, health| {
        if data.value.is_null() {
            return Ok(());
        }
        guard.check(data, health)?;
        if data.schema.is_none() {
            return shape::change_map(&mut data.value, PURPOSE, |map| {
                for name in &names {
                    // Java adds a null for a missing field.
                    if !name.contains('.') && !map.contains_key(name.as_str()) {
                        map.put(name.as_str(), Value::Null);
                    }
                    mask_entries(map, name, &mask)?;
                }
                Ok(())
            });
        }
        let (schema, values) = defaults.open(shape::take_struct(&mut data.value, PURPOSE)?)?;
        data.value = shape::close(&schema, values)?.into();
        names.iter().try_for_each(|name| mask_below(&mut data.value, name, &mask))
    })
}

type Mask<'a> = &'a dyn Fn(Value) -> Result<Value>;

fn mask_below(value: &mut Value, name: &str, mask: Mask<'_>) -> Result<()> {
    match value {
        Value::Array(items) => items.iter_mut().try_for_each(|item| mask_below(item, name, mask)),
        Value::Map(map) => mask_entries(map, name, mask),
        Value::Struct(row) => {
            let schema = row.schema().clone();
            if let Some(field) = schema.field(name) {
                let place = &mut row.values_mut()[field.index];
                *place = mask(std::mem::take(place))?;
            } else if name.contains('.') {
                let is_event = schema.field("after").is_some();
                for (field, value) in schema.fields().iter().zip(row.values_mut()) {
                    if let Some(rest) = paths::below(name, &field.name, is_event) {
                        mask_below(value, rest, mask)?;
                    }
                }
            }
            Ok(())
        }
        _ => Ok(()),
    }
}

fn mask_entries(map: &mut Map, name: &str, mask: Mask<'_>) -> Result<()> {
    if map.contains_key(name) {
        return shape::change_entry(map, name, mask);
    }
    for (key, value) in map.iter_mut() {
        // JSON may leave out the `after` of a delete.
        if let Some(rest) = key.as_str().and_then(|key| paths::below(name, key, true)) {
            mask_below(value, rest, mask)?;
        }
    }
    Ok(())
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
