//! The schema in an envelope, in both directions.

use connect_api::{Error, Result, Schema, SchemaBuilder, Type};

use super::Style;
use super::parse::Node;
use super::read::{Reader, integer};
use super::write::Writer;

/// In the order of `Type::ALL`.
const TYPE_NAMES: [&str; 12] = [
    "int8", "int16", "int32", "int64", "float", "double", "boolean", "string", "bytes", "array", "map",
    "struct",
];

/// The envelope up to its payload.
pub(super) fn opening(schema: Option<&Schema>, style: Style) -> Result<Vec<u8>> {
    let mut out = br#"{"schema":"#.to_vec();
    write_schema(&mut Writer { out: &mut out, style }, schema, None)?;
    out.extend_from_slice(br#","payload":"#);
    Ok(out)
}

fn write_schema(writer: &mut Writer<'_>, schema: Option<&Schema>, field: Option<&str>) -> Result<()> {
    let Some(schema) = schema else { return writer.value(None, &connect_api::Value::Null) };
    writer.display(format_args!(r#"{{"type":"{}""#, TYPE_NAMES[schema.kind() as usize]));
    let parts: &[_] = match schema.kind() {
        Type::Array => &[(r#","items":"#, schema.value_schema())],
        Type::Map => &[(r#","keys":"#, schema.key_schema()), (r#","values":"#, schema.value_schema())],
        _ => &[],
    };
    for (name, part) in parts {
        writer.raw(name);
        write_schema(writer, *part, None)?;
    }
    if schema.kind() == Type::Struct {
        writer.raw(r#","fields":"#);
        writer.list(*b"[]", schema.fields(), |writer, field| {
            write_schema(writer, Some(&field.schema), Some(&field.name))
        })?;
    }
    write_facts(writer, schema)?;
    write_text(writer, "field", field);
    writer.raw("}");
    Ok(())
}

fn write_facts(writer: &mut Writer<'_>, schema: &Schema) -> Result<()> {
    writer.display(format_args!(r#","optional":{}"#, schema.is_optional()));
    write_text(writer, "name", schema.name());
    if let Some(version) = schema.version() {
        writer.display(format_args!(r#","version":{version}"#));
    }
    write_text(writer, "doc", schema.doc());
    if schema.parameters().len() > 0 {
        writer.raw(r#","parameters":"#);
        writer.list(*b"{}", schema.parameters(), |writer, (name, value)| {
            writer.string(name.as_bytes());
            writer.raw(":");
            writer.string(value.as_bytes());
            Ok(())
        })?;
    }
    schema.default_value().map_or(Ok(()), |default| {
        writer.raw(r#","default":"#);
        writer.value(Some(schema), default)
    })
}

fn write_text(writer: &mut Writer<'_>, name: &str, text: Option<&str>) {
    if let Some(text) = text {
        writer.display(format_args!(r#","{name}":"#));
        writer.string(text.as_bytes());
    }
}

pub(super) fn read_schema(node: &Node<'_>, reader: &mut Reader) -> Result<Option<Schema>> {
    if matches!(node, Node::Null) {
        return Ok(None);
    }
    let text = |name: &str| node.get(name).and_then(Node::as_str);
    let mut builder =
        read_type(node, reader)?.optional_if(matches!(node.get("optional"), Some(Node::Boolean(true))));
    builder = text("name").into_iter().fold(builder, SchemaBuilder::name);
    builder = text("doc").into_iter().fold(builder, SchemaBuilder::doc);
    if let Some(version @ Node::Integer(_)) = node.get("version") {
        builder = builder.version(integer(version)? as i32);
    }
    for (name, value) in node.get("parameters").map_or(&[][..], Node::members) {
        let value =
            value.as_str().ok_or_else(|| Error::data("Schema parameters must have string values."))?;
        builder = builder.parameter(&**name, value);
    }
    let schema = builder.build();
    let Some(default) = node.get("default") else { return Ok(Some(schema)) };
    let default = reader.value(Some(&schema), Some(default))?;
    let schema = schema.to_builder().default_value(default.clone()).build();
    schema.validate(&default).map_err(|error| error.context("Invalid default value"))?;
    Ok(Some(schema))
}

fn read_type(node: &Node<'_>, reader: &mut Reader) -> Result<SchemaBuilder> {
    let name = node
        .get("type")
        .and_then(Node::as_str)
        .ok_or_else(|| Error::data("Schema must contain 'type' field"))?;
    let index = TYPE_NAMES.iter().position(|known| *known == name);
    let mut part = |node: Option<&Node<'_>>, missing: &str| {
        node.map_or(Ok(None), |node| read_schema(node, reader))?.ok_or_else(|| Error::data(missing))
    };
    Ok(match Type::ALL[index.ok_or_else(|| Error::data(format_args!("Unknown schema type: {name}")))?] {
        Type::Array => {
            SchemaBuilder::array(part(node.get("items"), "Array schema did not specify the element type")?)
        }
        Type::Map => SchemaBuilder::map(
            part(node.get("keys"), "Map schema did not specify the key type")?,
            part(node.get("values"), "Map schema did not specify the value type")?,
        ),
        Type::Struct => {
            let Some(Node::Array(fields)) = node.get("fields") else {
                return Err(Error::data("Struct schema's \"fields\" argument is not an array."));
            };
            let unnamed = "Struct schema's field name not specified properly";
            fields.iter().try_fold(SchemaBuilder::structure(), |builder, field| {
                let name = field.get("field").and_then(Node::as_str).ok_or_else(|| Error::data(unnamed))?;
                builder.try_field(name, part(Some(field), unnamed)?)
            })?
        }
        primitive => SchemaBuilder::new(primitive),
    })
}
