//! Finds what a schema that `use.latest.version` or `use.schema.id` has chosen would change in a record.

use connect_api::java::DAY_MS;
use connect_api::{Error, Result, Schema};
use serde_json::Value as Json;

use crate::times::{MILLI_NANOS, unit_nanos};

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
