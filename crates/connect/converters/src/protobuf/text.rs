//! A Connect schema as a file of proto3. Each struct, map and enum is defined inside the message that uses it.

use std::collections::{BTreeSet, HashMap};

use connect_api::{Error, Logical, Result, Schema, Type};

use super::{DATE, DECIMAL, ENUM, Settings, TAG, TIME, TIMESTAMP, TYPE, UNION, WRAPPERS, is_union};
use crate::avro::PRECISION;
use crate::names;

const ENCODINGS: [&str; 8] =
    ["sint32", "sfixed32", "uint32", "fixed32", "uint64", "sint64", "fixed64", "sfixed64"];

struct Writer {
    settings: Settings,
    imports: BTreeSet<&'static str>,
    unnamed: usize,
}

/// The parts of a message.
#[derive(Default)]
struct Body {
    fields: String,
    types: String,
    /// The text of each nested type.
    defined: HashMap<String, String>,
    numbered: usize,
}

/// The file, and the full name of its message.
pub(super) fn write(schema: &Schema, settings: Settings) -> Result<(String, String)> {
    if schema.kind().is_primitive() && schema.logical().is_none() {
        let messages =
            WRAPPERS.map(|(name, kind)| format!("message {name} {{ {kind} value = 1; }}\n")).concat();
        return Ok((
            format!("syntax = \"proto3\";\npackage google.protobuf;\n{messages}"),
            wrapper(scalar(schema)),
        ));
    }
    if schema.kind() != Type::Struct {
        return Err(Error::data(format_args!(
            "A Protobuf record cannot be a {schema}. Wrap it with the transform HoistField."
        )));
    }
    let mut writer = Writer { settings, imports: BTreeSet::new(), unnamed: 0 };
    let name = writer.type_name(schema.name())?;
    let parts = names::split(schema.name().unwrap_or_default()).0.split('.').filter(|part| !part.is_empty());
    let package =
        parts.map(|part| names::valid(part, settings.scrubs_names)).collect::<Result<Vec<_>>>()?.join(".");
    let message = writer
        .message(&name, &mut schema.fields().iter().map(|field| (field.name.as_str(), &field.schema)))?;
    let imports: String = writer.imports.iter().map(|path| format!("import \"{path}.proto\";\n")).collect();
    Ok(match package.as_str() {
        "" => (format!("syntax = \"proto3\";\n{imports}{message}"), name),
        _ => (
            format!("syntax = \"proto3\";\npackage {package};\n{imports}{message}"),
            format!("{package}.{name}"),
        ),
    })
}

impl Writer {
    fn type_name(&mut self, name: Option<&str>) -> Result<String> {
        let Some(name) = name.filter(|name| !name.is_empty()) else {
            self.unnamed += 1;
            return Ok(format!("ConnectDefault{}", self.unnamed));
        };
        names::valid(names::split(name).1, self.settings.scrubs_names).map(String::from)
    }

    fn message(&mut self, name: &str, fields: &mut dyn Iterator<Item = (&str, &Schema)>) -> Result<String> {
        let mut body = Body::default();
        for (name, schema) in fields {
            if !is_union(schema) {
                self.field(&mut body, name, schema, self.settings.writes_labels)?;
                continue;
            }
            body.fields += &format!(
                "oneof {} {{\n",
                self.type_name(schema.name().and_then(|name| name.strip_prefix(UNION)))?
            );
            schema
                .fields()
                .iter()
                .try_for_each(|field| self.field(&mut body, &field.name, &field.schema, false))?;
            body.fields += "}\n";
        }
        Ok(format!("message {name} {{\n{}{}}}\n", body.fields, body.types))
    }

    fn field(&mut self, body: &mut Body, name: &str, schema: &Schema, may_label: bool) -> Result<()> {
        let name = names::valid(name, self.settings.scrubs_names)?;
        let number = match schema.parameter(TAG) {
            Some(tag) => tag
                .parse()
                .map_err(|_| Error::data(format_args!("The tag of the field {name} is no number")))?,
            None => {
                body.numbered += 1;
                body.numbered
            }
        };
        let (label, item) = match schema.kind() {
            Type::Array => ("repeated ", part(schema.value_schema())?),
            Type::Map => ("repeated ", schema),
            _ => (if may_label && schema.is_optional() { "optional " } else { "" }, schema),
        };
        if schema.kind() == Type::Array && matches!(item.kind(), Type::Array | Type::Map) {
            return Err(Error::data(format_args!(
                "The field {name} is an array of arrays or maps, which Protobuf does not have"
            )));
        }
        let kind = self.field_type(body, &name, item)?;
        body.fields += &format!("{label}{kind} {name} = {number}{};\n", self.options(item)?);
        Ok(())
    }

    fn field_type(&mut self, body: &mut Body, field: &str, schema: &Schema) -> Result<String> {
        let (name, definition) = match (schema.logical(), schema.kind(), schema.parameter(ENUM)) {
            (Some(Logical::Decimal), ..) => return Ok(self.imported(DECIMAL, "confluent/type/decimal")),
            (Some(Logical::Date), ..) => return Ok(self.imported(DATE, "google/type/date")),
            (Some(Logical::Time), ..) => return Ok(self.imported(TIME, "google/type/timeofday")),
            (Some(Logical::Timestamp), ..) => {
                return Ok(self.imported(TIMESTAMP, "google/protobuf/timestamp"));
            }
            (_, Type::Struct, _) => {
                let name = self.type_name(schema.name())?;
                let name = if name == field { name + "Message" } else { name };
                let mut fields = schema.fields().iter().map(|field| (field.name.as_str(), &field.schema));
                (name.clone(), self.message(&name, &mut fields)?)
            }
            (_, Type::Map, _) => {
                let name =
                    self.type_name(schema.name())?.split('_').map(capitalized).collect::<String>() + "Entry";
                let fields = [("key", part(schema.key_schema())?), ("value", part(schema.value_schema())?)];
                (name.clone(), self.message(&name, &mut fields.into_iter())?)
            }
            (_, Type::String | Type::Int32, Some(name)) => self.enumeration(name, schema)?,
            _ if self.settings.wraps_nullables && schema.is_optional() => {
                return Ok(self.imported(&wrapper(scalar(schema)), "google/protobuf/wrappers"));
            }
            _ => return Ok(scalar(schema).to_owned()),
        };
        match body.defined.insert(name.clone(), definition.clone()) {
            None => body.types += &definition,
            Some(earlier) if earlier == definition => {}
            Some(_) => {
                return Err(Error::data(format_args!(
                    "Two different types in one struct have the name {name}"
                )));
            }
        }
        Ok(name)
    }

    fn enumeration(&mut self, name: &str, schema: &Schema) -> Result<(String, String)> {
        let name = self.type_name(Some(name))?;
        let symbols = schema
            .parameters()
            .filter_map(|(name, number)| Some((name.strip_prefix(ENUM)?.strip_prefix('.')?, number)));
        let line = |(symbol, number): (&str, &str)| {
            Ok(format!(
                "{} = {};\n",
                names::valid(symbol, false)?,
                number.parse::<i32>().map_err(Error::data)?
            ))
        };
        Ok((name.clone(), format!("enum {name} {{\n{}}}\n", symbols.map(line).collect::<Result<String>>()?)))
    }

    fn imported(&mut self, name: &str, path: &'static str) -> String {
        self.imports.insert(path);
        name.to_owned()
    }

    /// Confluent's option for what Protobuf cannot say: a decimal's scale, and an integer's width.
    fn options(&mut self, schema: &Schema) -> Result<String> {
        let parameter = |name: &str, value: &dyn ToString| {
            format!("{{ key: \"{name}\", value: \"{}\" }}", value.to_string())
        };
        let parameters = match schema.kind() {
            _ if schema.logical() == Some(Logical::Decimal) => {
                let precision = schema.parameter(PRECISION).and_then(|text| text.parse::<u32>().ok());
                precision.map(|digits| parameter("precision", &digits) + ", ").unwrap_or_default()
                    + &parameter("scale", &schema.scale()?)
            }
            Type::Int8 => parameter("connect.type", &"int8"),
            Type::Int16 => parameter("connect.type", &"int16"),
            _ => return Ok(String::new()),
        };
        self.imports.insert("confluent/meta");
        Ok(format!(" [(confluent.field_meta) = {{ params: [{parameters}] }}]"))
    }
}

fn part(schema: Option<&Schema>) -> Result<&Schema> {
    schema.ok_or_else(|| Error::data("ProtobufConverter needs a schema for the items of each array and map"))
}

fn scalar(schema: &Schema) -> &str {
    let encoding = schema.parameter(TYPE).filter(|name| ENCODINGS.contains(name));
    match schema.kind() {
        Type::Int8 | Type::Int16 | Type::Int32 => encoding.unwrap_or("int32"),
        Type::Int64 => encoding.unwrap_or("int64"),
        Type::Float32 => "float",
        Type::Float64 => "double",
        Type::Boolean => "bool",
        Type::String => "string",
        _ => "bytes",
    }
}

fn wrapper(scalar: &str) -> String {
    let plain = scalar.replace("sfixed", "int").replace("sint", "int").replace("fixed", "uint");
    format!(
        "google.protobuf.{}",
        WRAPPERS.iter().find(|(_, kind)| *kind == plain).map_or("", |(name, _)| name)
    )
}

fn capitalized(word: &str) -> String {
    word.chars().take(1).map(|first| first.to_ascii_uppercase()).chain(word.chars().skip(1)).collect()
}
