//! Finds what a schema that `use.latest.version` or `use.schema.id` has chosen would change in a record.

use connect_api::java::DAY_MS;
use connect_api::{Error, Result, Schema, exact};
use serde_json::{Number, Value as Json};

use crate::losses::{Loss, Losses};
use crate::times::{MILLI_NANOS, unit_nanos};

/// The floats that a schema's text mentions. Other schemas save the work of reading each payload back.
#[derive(Clone, Copy)]
pub(super) struct Floats {
    has_float: bool,
    has_double: bool,
}

impl Floats {
    pub fn of(text: &str) -> Floats {
        let text = text.to_ascii_lowercase();
        Floats { has_float: text.contains("float"), has_double: text.contains("double") }
    }

    pub fn may_round(self, value: &Json) -> bool {
        self.has_float || (self.has_double && has_long_integer(value))
    }
}

fn has_long_integer(value: &Json) -> bool {
    match value {
        Json::Array(items) => items.iter().any(has_long_integer),
        Json::Object(members) => members.values().any(has_long_integer),
        _ => value.as_i64().is_some_and(|number| number.unsigned_abs() > 1 << f64::MANTISSA_DIGITS),
    }
}

/// Compares a value with what was written. Names are not reported, because a map's keys look like fields here.
pub(super) fn count_rounded(own: &Json, written: &Json, losses: &Losses) {
    match (own, written) {
        (Json::Array(items), Json::Array(others)) => {
            for (item, other) in items.iter().zip(others) {
                count_rounded(item, other, losses);
            }
        }
        (Json::Object(members), _) => {
            for (name, member) in members {
                count_rounded(member, &written[name], losses);
            }
        }
        (Json::Number(number), _) if own != written && is_rounded(number, written) => {
            losses.count(Loss::NarrowerFloat, None)
        }
        _ => {}
    }
}

fn is_rounded(number: &Number, written: &Json) -> bool {
    let Some(float) = written.as_f64() else { return written == "Infinity" || written == "-Infinity" };
    let equals = |float: f64| match number.as_i64() {
        Some(integer) => i128::from(integer) == float as i128,
        None => number.as_f64() == Some(float),
    };
    // A 32-bit float stands both for its exact value and for its shortest text.
    !equals(float) && !equals(f64::from(float as f32)) && !exact::is_f32(&number.to_string())
}

/// Refuses an Avro or JSON schema with another unit of time. The number would stay, and so mean another time.
pub(super) fn check_time_units(own: &Schema, target: &Json, name: &str) -> Result<()> {
    if let Some(branches) = target.as_array().or(target["oneOf"].as_array()) {
        let mut types = branches.iter().filter(|branch| *branch != "null" && branch["type"] != "null");
        return match (types.next(), types.next()) {
            (Some(only), None) => check_time_units(own, only, name),
            _ => Ok(()),
        };
    }
    if let Some(own_type) = own.name()
        && let Some(unit) = unit_nanos(own_type)
        && declared_unit(target).is_some_and(|other| other != unit)
    {
        return Err(Error::data(format_args!(
            "The time {name} is a {own_type}, and has another unit in the registry's schema. Register a schema with \
             the record's unit, or use TimestampConverter"
        )));
    }
    for field in own.fields() {
        let name = field.name.as_str();
        let of_avro = target["fields"].as_array().into_iter().flatten().find(|other| other["name"] == name);
        let other = of_avro.map_or(&target["properties"][name], |other| &other["type"]);
        check_time_units(&field.schema, other, name)?;
    }
    let items = ["items", "values", "additionalProperties"].into_iter().find_map(|key| target.get(key));
    own.value_schema().zip(items).map_or(Ok(()), |(own, target)| check_time_units(own, target, name))
}

fn declared_unit(target: &Json) -> Option<i64> {
    match target["logicalType"].as_str().and_then(|name| name.rsplit('-').next()) {
        Some("date") => Some(DAY_MS * MILLI_NANOS),
        Some("millis") => Some(MILLI_NANOS),
        Some("micros") => Some(1000),
        Some("nanos") => Some(1),
        _ => unit_nanos(target["connect.name"].as_str().or(target["title"].as_str())?),
    }
}
