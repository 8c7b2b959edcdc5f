//! A parsed schema of any format.

use serde::de::IgnoredAny;
use serde_json::Value;

use crate::avro::{Avro, Form, Unions};
use crate::exact_numbers::{Placeholders, Spelling, as_big_decimal, as_shortest};
use crate::json::Json;
use crate::json_text::Fractions;
use crate::protobuf::{self, Protobuf};
use crate::{Error, VALUE_DEPTH_MAX, json_size, json_text, readable};

/// The largest size of a schema together with its imports.
pub const TEXT_BYTES_MAX: usize = 8 << 20;
/// The largest number of direct and indirect imports of a schema.
pub const IMPORTS_MAX: usize = 250;
/// The most JSON values in a schema and its imports. An Avro record with 60,000 optional fields has fewer.
const VALUES_MAX: usize = 1_200_000;
/// The most declarations in a Protobuf file and its imports.
const DECLARATIONS_MAX: usize = 100_000;

/// The language of a schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Format {
    #[default]
    Avro,
    Protobuf,
    Json,
}

impl Format {
    /// The format's `schemaType` in a registry.
    pub fn name(self) -> &'static str {
        match self {
            Format::Avro => "AVRO",
            Format::Protobuf => "PROTOBUF",
            Format::Json => "JSON",
        }
    }

    /// The format of a `schemaType`, in any case.
    pub fn named(name: &str) -> Option<Format> {
        let all = [Format::Avro, Format::Protobuf, Format::Json];
        all.into_iter().find(|format| format.name().eq_ignore_ascii_case(name))
    }
}

/// A schema to which another one refers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Import {
    /// Avro's full type name, Protobuf's import path, or the URI in a JSON Schema's `$ref`.
    pub name: String,
    pub text: String,
}

/// A parsed schema with everything that it imports.
#[derive(Debug)]
pub struct Schema(pub(crate) Parsed, Option<Box<Exact>>);

/// A second copy of a schema whose numbers the first one has changed. Only texts are made from it.
#[derive(Debug)]
struct Exact {
    parsed: Parsed,
    placeholders: Placeholders,
}

#[derive(Debug)]
pub(crate) enum Parsed {
    Avro(Avro),
    Protobuf(Box<Protobuf>),
    Json(Json),
}

impl Parsed {
    fn new(format: Format, text: &str, imports: &[Import]) -> Result<Parsed, Error> {
        let parsed = match format {
            Format::Avro => Avro::parse(text, imports).map(Parsed::Avro),
            Format::Protobuf => Protobuf::parse(text, imports).map(|file| Parsed::Protobuf(Box::new(file))),
            Format::Json => Json::parse(text, imports).map(Parsed::Json),
        };
        parsed.map_err(Error::Schema)
    }

    fn text(&self, normalize: bool) -> String {
        match self {
            Parsed::Avro(avro) => avro.text(normalize),
            Parsed::Protobuf(protobuf) => protobuf.text(normalize),
            Parsed::Json(json) => json.text(normalize),
        }
    }
}

impl Exact {
    fn new(format: Format, text: &str, imports: &[Import]) -> Result<Option<Box<Exact>>, Error> {
        let fractions = match format {
            Format::Avro => Fractions::Double,
            Format::Json => Fractions::Decimal,
            Format::Protobuf => return Ok(None),
        };
        let texts = imports.iter().map(|import| import.text.as_str()).chain([text]);
        let Some(mut placeholders) = Placeholders::for_texts(texts, fractions) else { return Ok(None) };
        let mut imports = imports.to_vec();
        for import in &mut imports {
            import.text = placeholders.insert(&import.text);
        }
        let parsed = Parsed::new(format, &placeholders.insert(text), &imports)?;
        Ok(Some(Box::new(Exact { parsed, placeholders })))
    }
}

impl Schema {
    /// Parses a schema. `imports` has the direct and indirect references, each after those that it needs. The text of a
    /// Protobuf schema may also be a `FileDescriptorProto` in base64.
    pub fn parse(format: Format, text: &str, imports: &[Import]) -> Result<Schema, Error> {
        if imports.len() > IMPORTS_MAX {
            return Err(Error::Schema(format!("the schema refers to more than {IMPORTS_MAX} others")));
        }
        if text.len() + imports.iter().map(|import| import.text.len()).sum::<usize>() > TEXT_BYTES_MAX {
            return Err(Error::Schema(format!(
                "the schema and its references exceed {TEXT_BYTES_MAX} bytes"
            )));
        }
        let text = text.trim_start_matches('\u{feff}');
        check_parsed_size(format, text, imports)?;
        Ok(Schema(Parsed::new(format, text, imports)?, Exact::new(format, text, imports)?))
    }

    /// Whether Confluent's registry may hold a text that [`Schema::parse`] refuses. It checks only the syntax of an
    /// imported JSON Schema or Protobuf file, but all of an Avro schema.
    pub fn is_well_formed(format: Format, text: &str) -> bool {
        match format {
            _ if text.len() > TEXT_BYTES_MAX || check_parsed_size(format, text, &[]).is_err() => false,
            Format::Avro => false,
            Format::Protobuf => Protobuf::is_well_formed(text),
            Format::Json => {
                text.trim_start().starts_with('{') && serde_json::from_str::<IgnoredAny>(text).is_ok()
            }
        }
    }

    /// Checks what a new schema must meet and a stored one need not: Avro's names and defaults, the patterns and
    /// keywords of a JSON Schema, and those rules of Protobuf's compiler that Confluent's registry does not have.
    pub fn validate(&self) -> Result<(), Error> {
        match &self.0 {
            Parsed::Avro(avro) => avro.validate().map_err(Error::Schema),
            Parsed::Protobuf(protobuf) => protobuf.validate().map_err(Error::Schema),
            Parsed::Json(json) => json.validate().map_err(Error::Schema),
        }
    }

    /// The language of the schema.
    pub fn format(&self) -> Format {
        match &self.0 {
            Parsed::Avro(_) => Format::Avro,
            Parsed::Protobuf(_) => Format::Protobuf,
            Parsed::Json(_) => Format::Json,
        }
    }

    /// The text that Confluent's registry stores and returns for this schema.
    pub fn canonical(&self) -> String {
        self.text(false)
    }

    /// The stored text under `normalize=true`: what has no meaningful order is sorted, and Protobuf's type names are full.
    pub fn normalized(&self) -> String {
        self.text(true)
    }

    /// The text by which a registry compares under `normalize=true`. Unlike [`Schema::normalized`], it also sorts those
    /// values of a Protobuf enum whose place has a meaning, as Confluent's registry does, and has no default `json_name`.
    pub fn sorted(&self) -> String {
        match &self.0 {
            Parsed::Protobuf(protobuf) => protobuf.sorted(),
            _ => self.with_short_numbers(true),
        }
    }

    /// The text by which a registry compares, and which releases up to 0.3 stored: `1.10` in a JSON Schema is `1.1`.
    pub fn with_short_numbers(&self, normalize: bool) -> String {
        self.with_exact_numbers(self.for_texts().text(normalize), as_shortest)
    }

    /// The text that the first releases stored, if it says less than the schema: numbers are rounded to 64 bits, and
    /// Protobuf lacks `weak`, the options of extension ranges, and the `rules` in a descriptor's Confluent options.
    pub fn rounded(&self) -> Option<String> {
        let text = match &self.0 {
            Parsed::Protobuf(protobuf) => protobuf.rounded(),
            other => self.1.as_ref().map(|_| other.text(false))?,
        };
        (text != self.with_short_numbers(false)).then_some(text)
    }

    fn text(&self, normalize: bool) -> String {
        self.with_exact_numbers(self.for_texts().text(normalize), as_big_decimal)
    }

    fn for_texts(&self) -> &Parsed {
        self.1.as_ref().map_or(&self.0, |exact| &exact.parsed)
    }

    fn with_exact_numbers(&self, text: String, spelling: Spelling) -> String {
        match &self.1 {
            Some(exact) => exact.placeholders.restore(&text, spelling),
            None => text,
        }
    }

    /// The text for a registry's parameter `format`: `resolved` for Avro, `serialized` and `ignore_extensions` for
    /// Protobuf. Gives `None` for any other word, for which a registry returns the stored text.
    pub fn formatted(&self, style: &str) -> Result<Option<String>, Error> {
        match (self.for_texts(), style.to_ascii_lowercase().as_str()) {
            (Parsed::Avro(avro), "resolved") => {
                Ok(Some(self.with_exact_numbers(avro.resolved().map_err(Error::Schema)?, as_big_decimal)))
            }
            (Parsed::Protobuf(protobuf), _) if protobuf.edition_text.is_some() => Ok(None),
            (Parsed::Protobuf(protobuf), "serialized") => Ok(Some(protobuf.serialized())),
            (Parsed::Protobuf(protobuf), "ignore_extensions") => Ok(Some(protobuf.without_extensions())),
            _ => Ok(None),
        }
    }

    /// The name for the subject name strategies: Avro's full name, a JSON Schema's title, or the full name of the
    /// Protobuf message at the indexes `message`.
    pub fn record_name(&self, message: &[u32]) -> Option<String> {
        match &self.0 {
            Parsed::Avro(avro) => Some(avro.type_name(avro.root).to_owned()),
            Parsed::Protobuf(protobuf) => {
                protobuf.message(message).ok().map(|found| found.full_name().to_owned())
            }
            Parsed::Json(json) => json.title().map(str::to_owned),
        }
    }

    /// The fingerprint by which Avro's single-object encoding names this schema. `None` for the other formats.
    pub fn avro_fingerprint(&self) -> Option<u64> {
        match &self.0 {
            Parsed::Avro(avro) => Some(avro.fingerprint()),
            _ => None,
        }
    }

    /// The indexes of the Protobuf message with this full name.
    pub fn message_indexes(&self, full_name: &str) -> Option<Vec<u32>> {
        match &self.0 {
            Parsed::Protobuf(protobuf) => protobuf.indexes(full_name),
            _ => None,
        }
    }

    /// The Protobuf message at the indexes `message`, for callers that convert its values themselves.
    pub fn message_descriptor(&self, message: &[u32]) -> Result<prost_reflect::MessageDescriptor, Error> {
        match &self.0 {
            Parsed::Protobuf(protobuf) => protobuf.value_type(message).map_err(Error::Value),
            _ => Err(Error::Schema(format!("the schema is {}, not PROTOBUF", self.format().name()))),
        }
    }

    /// The names of the fields of all records and messages, and of the properties of all objects, without the imports.
    pub fn field_names(&self) -> Vec<&str> {
        match &self.0 {
            Parsed::Avro(avro) => avro.field_names(),
            Parsed::Protobuf(protobuf) => protobuf.field_names(),
            Parsed::Json(json) => json.field_names(),
        }
    }

    /// Turns JSON into the format's bytes, without a schema id. `message` has the indexes of a Protobuf message; empty
    /// means the first message. An Avro union takes `{"type": value}`, or a bare value that fits a branch.
    pub fn encode(&self, value: &Value, message: &[u32]) -> Result<Vec<u8>, Error> {
        check_depth(value)?;
        let encoded = match &self.0 {
            Parsed::Avro(avro) => avro.encode(value, Form::Given),
            Parsed::Protobuf(protobuf) => protobuf.encode(value, message),
            Parsed::Json(json) => json.check(value).map(|()| value.to_string().into_bytes()),
        };
        encoded.map_err(Error::Value)
    }

    /// Like [`Schema::encode`], for JSON as people write it: a decimal is `"12.50"` or `12.5`, and dates and times are
    /// texts of ISO 8601. It takes the text, to refuse a decimal that parsing would round.
    pub fn encode_readable(&self, json: &str, message: &[u32]) -> Result<Vec<u8>, Error> {
        let (value, rounded) = readable::parse(json).map_err(Error::Value)?;
        check_depth(&value)?;
        let encoded = match &self.0 {
            Parsed::Avro(avro) => avro.encode(&value, Form::Readable(&rounded)),
            Parsed::Protobuf(protobuf) => protobuf.encode_readable(value, &rounded, message),
            // The text keeps all digits of its numbers.
            Parsed::Json(schema) => schema.check(&value).map(|()| json_text::compact(json).into_bytes()),
        };
        encoded.map_err(Error::Value)
    }

    /// Like [`Schema::decode_plain`], with logical types as [`Schema::encode_readable`] takes them. A decimal is a
    /// string, which keeps all its digits.
    pub fn decode_readable(&self, bytes: &[u8], message: &[u32]) -> Result<Value, Error> {
        match &self.0 {
            Parsed::Protobuf(protobuf) => protobuf.decode_readable(bytes, message).map_err(Error::Value),
            _ => self.decode_with(bytes, message, Unions::Readable),
        }
    }

    /// A value to start from, for [`Schema::encode_readable`]. It may miss a JSON Schema's patterns and conditions.
    /// `None` if the schema has no small value.
    pub fn example(&self, message: &[u32]) -> Option<Value> {
        match &self.0 {
            Parsed::Avro(avro) => avro.example(),
            Parsed::Protobuf(protobuf) => protobuf.example(message),
            Parsed::Json(json) => json.example(),
        }
    }

    /// Like [`Schema::example`], but with every name that a top-level field can have: for Protobuf also those of all
    /// members of a `oneof`, and the JSON names. It tells the types of a table's columns, and need not fit the schema.
    pub fn field_examples(&self, message: &[u32]) -> Option<Value> {
        match &self.0 {
            Parsed::Protobuf(protobuf) => protobuf.field_examples(message),
            _ => self.example(message),
        }
    }

    /// Turns the format's bytes into JSON, as Confluent's REST Proxy shows it: an Avro union is `{"type": value}`. As in
    /// Confluent's deserializers, JSON is not checked against its schema; [`Schema::encode`] does that.
    pub fn decode(&self, bytes: &[u8], message: &[u32]) -> Result<Value, Error> {
        self.decode_with(bytes, message, Unions::Wrapped)
    }

    /// Like [`Schema::decode`], but as `serde` expects it: an Avro union is its bare value, and Protobuf has the field
    /// names of the schema, and numbers for 64-bit integers.
    pub fn decode_plain(&self, bytes: &[u8], message: &[u32]) -> Result<Value, Error> {
        self.decode_with(bytes, message, Unions::Bare)
    }

    /// Like [`Schema::decode_plain`], but gives the value as the schema `reader` sees it. Avro follows its rules of schema
    /// resolution. Protobuf uses the reader's message with the same name. JSON must be valid for the reader.
    pub fn decode_as(&self, reader: &Schema, bytes: &[u8], message: &[u32]) -> Result<Value, Error> {
        match (&self.0, &reader.0) {
            (Parsed::Avro(writer), Parsed::Avro(reader)) => {
                writer.decode_as(reader, bytes).map_err(Error::Value)
            }
            (Parsed::Protobuf(writer), Parsed::Protobuf(_)) => {
                let written = writer.message(message).map_err(Error::Value)?;
                let name = written.full_name();
                let missing = || Error::Value(format!("the reader's schema has no message {name}"));
                reader.decode_plain(bytes, &reader.message_indexes(name).ok_or_else(missing)?)
            }
            (Parsed::Json(_), Parsed::Json(_)) => {
                self.decode_plain(bytes, message).and_then(|value| reader.encode(&value, &[]).map(|_| value))
            }
            _ => {
                let (written, read) = (self.format().name(), reader.format().name());
                Err(Error::Value(format!("the data is {written}, and the reader's schema is {read}")))
            }
        }
    }

    fn decode_with(&self, bytes: &[u8], message: &[u32], unions: Unions) -> Result<Value, Error> {
        let decoded = match &self.0 {
            Parsed::Avro(avro) => avro.decode(bytes, unions),
            Parsed::Protobuf(protobuf) => protobuf.decode(bytes, message, unions == Unions::Bare),
            Parsed::Json(_) => decode_json(bytes),
        };
        decoded.map_err(Error::Value)
    }
}

fn check_parsed_size(format: Format, text: &str, imports: &[Import]) -> Result<(), Error> {
    let texts = || imports.iter().map(|import| import.text.as_str()).chain([text]);
    let bytes = texts().map(str::len).sum();
    if format == Format::Protobuf {
        if bytes > DECLARATIONS_MAX && texts().map(protobuf::declarations).sum::<usize>() > DECLARATIONS_MAX {
            let text =
                format!("the schema with its references has more than {DECLARATIONS_MAX} declarations");
            return Err(Error::Schema(text));
        }
    } else if !json_size::always_fits(bytes, VALUES_MAX)
        && texts().map(json_text::count).sum::<usize>() > VALUES_MAX
    {
        return Err(Error::Schema(format!(
            "the schema with its references {}",
            json_size::refusal(VALUES_MAX)
        )));
    }
    Ok(())
}

fn decode_json(bytes: &[u8]) -> Result<Value, String> {
    let limit = json_size::VALUES_MAX;
    if !json_size::always_fits(bytes.len(), limit) && json_size::count(bytes) > limit {
        return Err(format!("the value {}", json_size::refusal(limit)));
    }
    serde_json::from_slice(bytes).map_err(|error| format!("invalid JSON: {error}"))
}

fn check_depth(value: &Value) -> Result<(), Error> {
    if is_deeper(value, VALUE_DEPTH_MAX) {
        return Err(Error::Value(format!("the value is nested deeper than {VALUE_DEPTH_MAX} levels")));
    }
    Ok(())
}

fn is_deeper(value: &Value, levels: usize) -> bool {
    match value {
        Value::Array(items) => levels == 0 || items.iter().any(|item| is_deeper(item, levels - 1)),
        Value::Object(members) => levels == 0 || members.values().any(|item| is_deeper(item, levels - 1)),
        _ => false,
    }
}
