//! A Connect schema as a JSON Schema. Attributes named `connect.*` keep what JSON Schema cannot say.

use connect_api::{Error, Logical, Result, Schema, Type};
use serde_json::{Value as Json, json};

use super::{ENUM, Settings, is_union};
use crate::json::write::Writer;
use crate::numbers::IS_NUMBER;
use crate::registry::set;

/// Data without a schema gets the JSON Schema that allows everything.
pub(super) fn write(schema: Option<&Schema>, settings: Settings) -> Result<Json> {
    let Some(schema) = schema else { return Ok(json!({})) };
    let null = schema.is_optional().then(|| Ok(json!({"type": "null"})));
    let branches: Result<Json> = if is_union(schema) {
        let branches =
            schema.fields().iter().map(|field| Ok(indexed(required(&field.schema, settings)?, field.index)));
        null.into_iter().chain(branches).collect()
    } else if schema.is_optional() {
        null.into_iter().chain([required(schema, settings)]).collect()
    } else {
        return required(schema, settings);
    };
    Ok(json!({"oneOf": branches?}))
}

fn indexed(mut json: Json, index: usize) -> Json {
    json["connect.index"] = index.into();
    json
}

/// The schema without its null.
fn required(schema: &Schema, settings: Settings) -> Result<Json> {
    if is_union(schema) {
        return write(Some(&schema.to_builder().optional_if(false).build()), settings);
    }
    let mut json = typed(schema, settings)?;
    set(&mut json, "title", schema.name());
    set(&mut json, "description", schema.doc());
    if let Some(default) = schema.default_value() {
        let mut out = Vec::new();
        Writer { out: &mut out, style: settings.style }.value(Some(schema), default)?;
        json["default"] = serde_json::from_slice(&out).map_err(Error::data)?;
    }
    set(&mut json, "connect.version", schema.version());
    let parameters: Vec<_> =
        schema.parameters().filter(|(name, _)| !name.starts_with("io.confluent.connect.json")).collect();
    set(&mut json, "connect.parameters", (!parameters.is_empty()).then(|| Json::from_iter(parameters)));
    Ok(json)
}

fn is_number(schema: &Schema, settings: Settings) -> bool {
    schema.logical() == Some(Logical::Decimal)
        && (settings.declares_numbers || schema.parameter(IS_NUMBER).is_some())
}

fn typed(schema: &Schema, settings: Settings) -> Result<Json> {
    let marked = |kind: &str| json!({"type": kind, "connect.type": schema.kind().to_string().to_lowercase()});
    let values = || write(schema.value_schema(), settings);
    Ok(match schema.kind() {
        Type::Int8 | Type::Int16 | Type::Int32 | Type::Int64 => marked("integer"),
        Type::Float32 | Type::Float64 => marked("number"),
        Type::Boolean => json!({"type": "boolean"}),
        Type::String if schema.parameter(ENUM).is_some() => {
            json!({"enum": schema.parameters().filter_map(|(name, _)| name.strip_prefix(ENUM)?.strip_prefix('.')).collect::<Json>()})
        }
        Type::String => json!({"type": "string"}),
        Type::Bytes if is_number(schema, settings) => marked("number"),
        Type::Bytes => marked("string"),
        Type::Array => json!({"type": "array", "items": values()?}),
        Type::Map if settings.style.has_object_form(schema)? => {
            json!({"type": "object", "connect.type": "map", "additionalProperties": values()?})
        }
        Type::Map => {
            let pair = json!({"key": indexed(write(schema.key_schema(), settings)?, 0), "value": indexed(values()?, 1)});
            json!({"type": "array", "connect.type": "map", "items": {"type": "object", "properties": pair}})
        }
        Type::Struct => {
            let properties = schema.fields().iter().map(|field| {
                Ok((field.name.to_string(), indexed(write(Some(&field.schema), settings)?, field.index)))
            });
            let mut json = json!({"type": "object", "properties": properties.collect::<Result<Json>>()?});
            set(&mut json, "additionalProperties", (!settings.allows_other_members).then_some(false));
            json
        }
    })
}
