//! Converts cells to the types of a schema's fields. A cell stays text unless the schema gives its field another type.

use std::collections::BTreeSet;

use barnabas_schema_client::Format;
use jiff::fmt::temporal::Pieces;
use prost_reflect::{FieldDescriptor, MessageDescriptor};
use serde::de::IgnoredAny;
use serde_json::{Map, Number, Value};

use super::locale;
use super::times::{self, TimestampColumn};
use crate::Import;
use crate::error::excerpt;
use crate::keys::in_other_case;
use crate::warnings::warn_once;

/// What the schema of the values says about their fields.
#[derive(Default)]
pub struct Fields {
    format: Option<Format>,
    /// A value of the right type for each field.
    examples: Map<String, Value>,
    /// The properties that a JSON Schema requires.
    required: BTreeSet<String>,
    /// The fields that can be null. For Protobuf, these are only strings.
    nullable: BTreeSet<String>,
}

pub struct Column<'a> {
    pub name: &'a str,
    /// Whether the field is null rather than left out if it has no value. Avro would give it its default.
    pub needs_null: bool,
    /// Whether the field can be both an empty text and null.
    pub is_nullable_text: bool,
    kind: Kind,
    format: Option<Format>,
}

enum Kind {
    Text,
    /// The symbol of an enum, or a string that Protobuf can leave unset.
    Choice,
    /// A time of day or a UUID.
    Notation,
    Decimal,
    Date,
    Timestamp(TimestampColumn),
    Number {
        is_floating: bool,
    },
    Boolean,
    Json,
}

impl Fields {
    pub fn of(import: &Import) -> Fields {
        let Some(encoder) = &import.schemas.value else { return Fields::default() };
        let stored = &encoder.registered.stored;
        let mut fields = Fields { format: Some(stored.schema.format()), ..Fields::default() };
        if let Some(Value::Object(examples)) = stored.schema.field_examples(&encoder.message) {
            fields.examples = examples;
        }
        let root = || stored.definition.text.parse::<Value>().unwrap_or_default();
        match stored.schema.message_descriptor(&encoder.message) {
            Ok(message) => fields.add_protobuf(&message),
            Err(_) if fields.format == Some(Format::Json) => fields.add_json_schema(&root()),
            Err(_) => fields.add_avro(&root()),
        }
        fields
    }

    fn add_avro(&mut self, root: &Value) {
        let nullable = items(&root["fields"]).filter(|field| has_null(&field["type"]));
        self.nullable.extend(nullable.filter_map(|field| field["name"].as_str()).map(str::to_owned));
    }

    fn add_protobuf(&mut self, message: &MessageDescriptor) {
        let is_nullable = |field: &FieldDescriptor| match field.kind() {
            // An empty string would choose its member of a `oneof`.
            _ if field.containing_oneof().is_some() && !field.field_descriptor_proto().proto3_optional() => {
                false
            }
            prost_reflect::Kind::String => field.supports_presence() && !field.is_required(),
            prost_reflect::Kind::Message(inner) => {
                !field.is_list() && inner.full_name() == "google.protobuf.StringValue"
            }
            _ => false,
        };
        for field in message.fields().filter(is_nullable) {
            self.nullable.extend([field.name(), field.json_name()].map(str::to_owned));
        }
    }

    /// Also reads the schema's `allOf` and its local `$ref`.
    fn add_json_schema(&mut self, root: &Value) {
        let mut followed = BTreeSet::new();
        let mut parts = vec![root];
        while let Some(part) = parts.pop() {
            self.required.extend(items(&part["required"]).filter_map(Value::as_str).map(str::to_owned));
            let properties = part["properties"].as_object().into_iter().flatten();
            self.nullable
                .extend(properties.filter(|(_, schema)| has_null(schema)).map(|(name, _)| name.clone()));
            parts.extend(items(&part["allOf"]));
            if let Some(pointer) = part["$ref"].as_str().and_then(|reference| reference.strip_prefix('#'))
                && followed.insert(pointer)
            {
                parts.extend(root.pointer(pointer));
            }
        }
    }

    /// The example of a map has one field, which no column needs to name.
    pub fn are_several(&self) -> bool {
        self.examples.len() > 1
    }

    /// The schema's spelling of a column's name, which people often capitalize.
    pub fn name_of<'a>(&'a self, column: &'a str) -> Option<&'a str> {
        let column = text::trim(column);
        if self.examples.contains_key(column) {
            Some(column)
        } else {
            in_other_case(column, &mut self.examples.keys())
        }
    }

    /// None if the column has no name.
    pub fn column<'a>(&'a self, name: &'a str) -> Option<Column<'a>> {
        // pandas gives this name to an index that it has read back, and no field of Avro or Protobuf can have it.
        let is_index = name == "Unnamed: 0" && matches!(self.format, Some(Format::Avro | Format::Protobuf));
        if name.is_empty() || is_index {
            return None;
        }
        let name = self.name_of(name).unwrap_or(name);
        let is_nullable = self.nullable.contains(name);
        let kind = match self.examples.get(name) {
            _ if is_nullable && self.format == Some(Format::Protobuf) => Kind::Text,
            None | Some(Value::Null) => Kind::Text,
            Some(Value::String(example)) => Kind::of_text(example),
            Some(Value::Number(example)) => Kind::Number { is_floating: example.is_f64() },
            Some(Value::Bool(_)) => Kind::Boolean,
            Some(_) => Kind::Json,
        };
        let is_nullable_text = is_nullable && matches!(kind, Kind::Text);
        let needs_null = matches!(self.format, None | Some(Format::Avro))
            || self.required.contains(name)
            || is_nullable_text;
        Some(Column { name, needs_null, is_nullable_text, kind, format: self.format })
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Whether a type of Avro or a JSON Schema names null as one of its choices.
fn has_null(schema: &Value) -> bool {
    match schema {
        Value::Array(choices) => choices.iter().any(has_null),
        Value::Object(_) => ["type", "oneOf", "anyOf"].iter().any(|keyword| has_null(&schema[keyword])),
        name => name == "null",
    }
}

impl Kind {
    fn of_text(example: &str) -> Kind {
        match Pieces::parse(example) {
            Ok(pieces) if pieces.time().is_none() => Kind::Date,
            Ok(pieces) => Kind::Timestamp(TimestampColumn::new(pieces.offset().is_some())),
            _ if example.is_empty() => Kind::Text,
            _ if example.parse::<f64>().is_ok_and(f64::is_finite) => Kind::Decimal,
            _ if example.starts_with(|first: char| first.is_ascii_digit()) => Kind::Notation,
            _ => Kind::Choice,
        }
    }
}

impl Column<'_> {
    pub fn is_timestamp(&self) -> bool {
        matches!(self.kind, Kind::Timestamp(_))
    }

    /// The JSON of a cell. None if the cell has no value.
    pub fn json(&mut self, cell: &str, import: &Import) -> Result<Option<String>, String> {
        let trimmed = text::trim(cell);
        let quoted = |text: &str| Value::from(text).to_string();
        let refusal = |reason: &str| match trimmed {
            "NA" | "N/A" | "null" | "None" => {
                format!("'{trimmed}' {reason}. If it stands for null, add --null {trimmed}")
            }
            _ => format!("'{}' {reason}", excerpt(cell)),
        };
        let plain_number = || locale::number(trimmed, import.plan.decimal_separator).map_err(refusal);
        let iso_date = || locale::date(trimmed, import.plan.date_order).map_err(refusal);
        Ok(Some(match &mut self.kind {
            Kind::Text => quoted(cell),
            Kind::Choice if import.plan.has_empty_strings() => quoted(cell),
            _ if trimmed.is_empty() => return Ok(None),
            Kind::Choice => quoted(cell),
            _ if matches!(trimmed, "NULL" | "\\N") => return Ok(None),
            Kind::Notation => quoted(trimmed),
            Kind::Decimal => quoted(&plain_number()?),
            Kind::Date => quoted(times::date(&iso_date()?)),
            Kind::Timestamp(column) => match column.read(&iso_date()?, import) {
                // A JSON Schema need not enforce its formats, so it decides.
                Err(reason) if self.format == Some(Format::Json) => {
                    warn_once!(import.warnings, "Column {}: {}.", self.name, refusal(reason));
                    quoted(trimmed)
                }
                outcome => quoted(&outcome.map_err(refusal)?),
            },
            Kind::Number { is_floating } => number(&plain_number()?, *is_floating)
                .ok_or_else(|| refusal("is not a number such as 1234.5"))?,
            Kind::Boolean => match trimmed.to_ascii_lowercase().as_str() {
                "true" | "t" | "yes" | "y" | "1" => "true".to_owned(),
                "false" | "f" | "no" | "n" | "0" => "false".to_owned(),
                _ => {
                    return Err(refusal(
                        "is neither true nor false. Write true or false, yes or no, or 1 or 0",
                    ));
                }
            },
            Kind::Json if serde_json::from_str::<IgnoredAny>(trimmed).is_ok() => trimmed.to_owned(),
            Kind::Json => {
                return Err("a list or a record must be written as JSON, as SQL's to_json does".to_owned());
            }
        }))
    }
}

/// The same digits in JSON's notation, which has no `+5`, `.5`, `5.` or `007`.
fn number(text: &str, is_floating: bool) -> Option<String> {
    let sign = if text.starts_with('-') { "-" } else { "" };
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    if !unsigned.starts_with(|first: char| first.is_ascii_digit() || first == '.') {
        return match unsigned.to_ascii_lowercase().as_str() {
            "nan" if is_floating => Some("\"NaN\"".to_owned()),
            "inf" | "infinity" if is_floating => Some(format!("\"{sign}Infinity\"")),
            _ => None,
        };
    }
    let digits = unsigned.trim_start_matches('0');
    let zero = if digits.starts_with(|first: char| first.is_ascii_digit()) { "" } else { "0" };
    let fraction = if unsigned.len() > 1 && unsigned.ends_with('.') { "0" } else { "" };
    let json = format!("{sign}{zero}{digits}{fraction}");
    json.parse::<Number>().is_ok().then_some(json)
}
