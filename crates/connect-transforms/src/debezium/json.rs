//! Expands the JSON text of an outbox event into a struct, with a schema that is inferred from that text.

use connect_api::{Data, Schema, SchemaBuilder, Struct, Type, Value};
use serde_json::Value as Json;

/// The objects of an array each get the fields of all, so the work grows with the square of their number.
const MERGED_FIELDS_MAX: usize = 1000;
/// Limits the names of the schema, which repeat the path above them, and the fields of all structs.
const EXPANDED_BYTES_MAX: usize = 64 << 20;

/// `None` if the text is not an object or an array, if an array mixes types, or if it is too large. `name` becomes the name of the schema.
/// With `keeps_nulls`, a null is a field of optional bytes; otherwise it is left out.
pub fn expand(text: &str, name: &str, keeps_nulls: bool) -> Option<Data> {
    text.starts_with(['{', '[']).then_some(())?;
    // The parser limits the depth.
    let json: Json = serde_json::Deserializer::from_str(text).into_iter().next()?.ok()?;
    let mut bytes_left = EXPANDED_BYTES_MAX.checked_sub(path_bytes(&json, name.len()))?;
    let schema = infer(&json, Some(name), keeps_nulls).ok()??;
    let value = convert(&json, &schema, &mut bytes_left)?;
    Some(Data::new(schema, value))
}

/// The size of all paths in `json`, whose own path has `own` bytes.
fn path_bytes(json: &Json, own: usize) -> usize {
    own + match json {
        Json::Array(items) => items.iter().map(|item| path_bytes(item, own)).sum(),
        Json::Object(members) => {
            members.iter().map(|(name, value)| path_bytes(value, own + 1 + name.len())).sum()
        }
        _ => 0,
    }
}

struct MixedArray;

/// `None` for a value that tells no type.
fn infer(json: &Json, name: Option<&str>, keeps_nulls: bool) -> Result<Option<Schema>, MixedArray> {
    let kind = match json {
        Json::Null => return Ok(keeps_nulls.then(|| Schema::optional(Type::Bytes))),
        Json::Bool(_) => Type::Boolean,
        Json::String(_) => Type::String,
        Json::Number(number) => match number.as_i64().map(i32::try_from) {
            Some(Ok(_)) => Type::Int32,
            Some(Err(_)) => Type::Int64,
            None => Type::Float64,
        },
        Json::Array(items) if items.is_empty() => return Ok(None),
        Json::Array(items) => {
            return Ok(Some(SchemaBuilder::array(infer_items(items, name, keeps_nulls)?).optional().build()));
        }
        Json::Object(members) => {
            let mut builder =
                name.into_iter().fold(SchemaBuilder::structure().optional(), SchemaBuilder::name);
            for (member, value) in members {
                let path = name.map_or_else(|| member.clone(), |name| format!("{name}.{member}"));
                if let Some(schema) = infer(value, Some(&path), keeps_nulls)? {
                    builder = builder.field(member, schema);
                }
            }
            return Ok(Some(builder.build()));
        }
    };
    Ok(Some(Schema::optional(kind)))
}

/// The first item gives the type. Objects give the union of their fields.
fn infer_items(items: &[Json], name: Option<&str>, keeps_nulls: bool) -> Result<Schema, MixedArray> {
    let first = items.iter().find(|item| !item.is_null()).unwrap_or(&Json::Null);
    if !first.is_object() {
        return infer(first, None, keeps_nulls)?.ok_or(MixedArray);
    }
    let (mut union, has_null) = (None, items.iter().any(Json::is_null));
    for item in items.iter().filter(|item| item.is_object()) {
        let schema = infer(item, name, keeps_nulls)?.ok_or(MixedArray)?;
        union = Some(match union {
            Some(known) if known != schema && field_count(&known) > MERGED_FIELDS_MAX => {
                return Err(MixedArray);
            }
            Some(known) if known != schema => merge(&known, &schema).optional_if(has_null).build(),
            _ => schema,
        });
    }
    union.ok_or(MixedArray)
}

fn field_count(schema: &Schema) -> usize {
    schema.fields().iter().map(|field| 1 + field_count(&field.schema)).sum()
}

fn merge(known: &Schema, other: &Schema) -> SchemaBuilder {
    other.fields().iter().fold(known.to_builder(), |builder, field| {
        let schema = match known.field(&field.name).map(|own| &own.schema) {
            Some(own) if own.kind() == Type::Struct && *own != field.schema => {
                merge(own, &field.schema).build()
            }
            // Bytes stand for null, which fits any type.
            Some(own) if own.kind() != Type::Bytes => own.clone(),
            _ => field.schema.clone(),
        };
        builder.field(field.name.clone(), schema)
    })
}

fn convert(json: &Json, schema: &Schema, bytes_left: &mut usize) -> Option<Value> {
    Some(match (json, schema.kind()) {
        (Json::Null, _) => Value::Null,
        (Json::Bool(value), Type::Boolean) => (*value).into(),
        (Json::String(text), Type::String) => text.as_str().into(),
        (Json::Number(number), Type::Int32) => i32::try_from(number.as_i64()?).ok()?.into(),
        (Json::Number(number), Type::Int64) => number.as_i64()?.into(),
        (Json::Number(number), Type::Float64) => number.as_f64()?.into(),
        (Json::Array(items), Type::Array) => items
            .iter()
            .map(|item| convert(item, schema.value_schema()?, bytes_left))
            .collect::<Option<Vec<_>>>()?
            .into(),
        (Json::Object(members), Type::Struct) => {
            let bytes = schema.fields().iter().map(|field| size_of::<Value>() + field.name.len());
            *bytes_left = bytes_left.checked_sub(bytes.sum())?;
            // A member that the schema lacks would be lost.
            let has_content =
                |value: &Json| !value.is_null() && value.as_array().is_none_or(|items| !items.is_empty());
            members
                .iter()
                .all(|(name, value)| schema.field(name).is_some() || !has_content(value))
                .then_some(())?;
            let values = schema.fields().iter().map(|field| {
                convert(members.get(&*field.name).unwrap_or(&Json::Null), &field.schema, bytes_left)
            });
            Struct::from_values(schema.clone(), values.collect::<Option<_>>()?).into()
        }
        _ => return None,
    })
}
