//! Converts cells to the types of a schema's fields. A cell stays text unless the schema gives its field another type.

use std::collections::BTreeSet;

use barnabas_schema_client::Format;
use jiff::fmt::temporal::Pieces;
use serde::de::IgnoredAny;
use serde_json::{Map, Number, Value};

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
}

pub struct Column<'a> {
    pub name: &'a str,
    /// Whether the field is null rather than left out if it has no value. Avro would give it its default.
    pub needs_null: bool,
    kind: Kind,
    format: Option<Format>,
}

enum Kind {
    Text,
    /// The symbol of an enum, or a string that Protobuf can leave unset.
    Choice,
    /// A decimal, a time of day or a UUID.
    Notation,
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
        if fields.format == Some(Format::Json) {
            fields.required = required(&stored.definition.text.parse().unwrap_or_default());
        }
        fields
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
        let kind = match self.examples.get(name) {
            None | Some(Value::Null) => Kind::Text,
            Some(Value::String(example)) => Kind::of_text(example),
            Some(Value::Number(example)) => Kind::Number { is_floating: example.is_f64() },
            Some(Value::Bool(_)) => Kind::Boolean,
            Some(_) => Kind::Json,
        };
        let needs_null = matches!(self.format, None | Some(Format::Avro)) || self.required.contains(name);
        Some(Column { name, needs_null, kind, format: self.format })
    }
}

/// The names in `required` of a JSON Schema, its `allOf` and its local `$ref`.
fn required(root: &Value) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let mut followed = BTreeSet::new();
    let mut parts = vec![root];
    while let Some(part) = parts.pop() {
        let list = |keyword: &str| part[keyword].as_array().into_iter().flatten();
        names.extend(list("required").filter_map(Value::as_str).map(str::to_owned));
        parts.extend(list("allOf"));
        if let Some(pointer) = part["$ref"].as_str().and_then(|reference| reference.strip_prefix('#'))
            && followed.insert(pointer)
        {
            parts.extend(root.pointer(pointer));
        }
    }
    names
}

impl Kind {
    fn of_text(example: &str) -> Kind {
        match Pieces::parse(example) {
            Ok(pieces) if pieces.time().is_none() => Kind::Date,
            Ok(pieces) => Kind::Timestamp(TimestampColumn::new(pieces.offset().is_some())),
            _ if example.is_empty() => Kind::Text,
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
        Ok(Some(match &mut self.kind {
            Kind::Text => quoted(cell),
            Kind::Choice if import.plan.has_empty_strings() => quoted(cell),
            _ if trimmed.is_empty() => return Ok(None),
            Kind::Choice => quoted(cell),
            _ if matches!(trimmed, "NULL" | "\\N") => return Ok(None),
            Kind::Notation => quoted(trimmed),
            Kind::Date => quoted(times::date(trimmed)),
            Kind::Timestamp(column) => match column.read(trimmed, import) {
                // A JSON Schema need not enforce its formats, so it decides.
                Err(reason) if self.format == Some(Format::Json) => {
                    warn_once!(import.warnings, "Column {}: {}.", self.name, refusal(reason));
                    quoted(trimmed)
                }
                outcome => quoted(&outcome.map_err(refusal)?),
            },
            Kind::Number { is_floating } => {
                number(trimmed, *is_floating).ok_or_else(|| refusal("is not a number such as 1234.5"))?
            }
            Kind::Boolean => match trimmed.to_ascii_lowercase().as_str() {
                "true" | "t" | "yes" | "y" | "1" => "true".to_owned(),
                "false" | "f" | "no" | "n" | "0" => "false".to_owned(),
                _ => return Err(refusal("is neither true nor false")),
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
