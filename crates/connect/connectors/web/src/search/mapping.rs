//! The mapping of an index, from the schema of its first record.

use connect_api::{Logical, Schema, Type};
use connect_converters::times;
use serde_json::{Map, Value as Json, json};

use super::document::Style;

pub fn mapping(schema: &Schema, style: Style) -> Json {
    let inner =
        |schema: Option<&Schema>| schema.map_or(json!({"type": "object"}), |schema| mapping(schema, style));
    let kind = match (schema.logical(), schema.kind()) {
        (Some(Logical::Decimal), _) | (None, Type::Float64) => "double",
        (Some(_), _) => "date",
        (_, Type::String) if times::coarse_type(schema) == Some(Logical::Timestamp) => "date",
        (_, Type::Boolean) => "boolean",
        (_, Type::Int8) => "byte",
        (_, Type::Int16) => "short",
        (_, Type::Int32) => "integer",
        (_, Type::Int64) => "long",
        (_, Type::Float32) => "float",
        (_, Type::Bytes) => return json!({"type": "binary"}),
        (_, Type::String) => {
            return json!({"type": "text", "fields": {"keyword": {"type": "keyword", "ignore_above": 256}}});
        }
        (_, Type::Array) => return inner(schema.value_schema()),
        (_, Type::Map) if style.is_object(schema) => return inner(None),
        (_, Type::Map) => {
            return json!({"properties": {"key": inner(schema.key_schema()), "value": inner(schema.value_schema())}});
        }
        (_, Type::Struct) => {
            let fields =
                schema.fields().iter().map(|field| (field.name.to_string(), mapping(&field.schema, style)));
            return json!({"properties": fields.collect::<Map<_, _>>()});
        }
    };
    json!({"type": kind})
}
