//! The conversion between JSON and the bytes of keys and values. `with_schema` does it for the formats with a schema.

use std::borrow::Cow;
use std::sync::Arc;

use barnabas_schema_client::{self as registry, SchemaId, Strategy};
use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bytes::Bytes;
use gateway::ApiError;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::errors::BAD_REQUEST;
use crate::with_schema::{Decoded, Wanted};

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// How JSON encodes the bytes of a key or a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
#[schema(as = RecordFormat)]
pub enum Format {
    /// A string in base64.
    Binary,
    /// Any JSON. The bytes are its text.
    Json,
    /// A string. The bytes are its UTF-8.
    String,
    /// The JSON encoding of Avro. The bytes of this format and of the next two name their schema.
    Avro,
    /// The JSON mapping of Protobuf.
    Protobuf,
    /// JSON that fits a JSON Schema.
    JsonSchema,
}

impl From<registry::Format> for Format {
    fn from(format: registry::Format) -> Format {
        match format {
            registry::Format::Avro => Format::Avro,
            registry::Format::Protobuf => Format::Protobuf,
            registry::Format::Json => Format::JsonSchema,
        }
    }
}

impl Format {
    pub const WITH_SCHEMA: [Format; 3] = [Format::Avro, Format::Protobuf, Format::JsonSchema];

    /// The format with this name, in any case.
    pub fn named(name: &str) -> Result<Format, ApiError> {
        let mut all = [Format::Json, Format::Binary, Format::String].into_iter().chain(Format::WITH_SCHEMA);
        all.find(|one| one.name().eq_ignore_ascii_case(name)).ok_or_else(|| {
            let text =
                format!("{name:?} is no format. Use BINARY, JSON, STRING, AVRO, PROTOBUF or JSONSCHEMA.");
            ApiError::new(BAD_REQUEST, text)
        })
    }

    /// The language of this format's schemas, if it has any.
    pub fn of_schema(self) -> Option<registry::Format> {
        match self {
            Format::Binary | Format::Json | Format::String => None,
            Format::Avro => Some(registry::Format::Avro),
            Format::Protobuf => Some(registry::Format::Protobuf),
            Format::JsonSchema => Some(registry::Format::Json),
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Format::Binary => "BINARY",
            Format::Json => "JSON",
            Format::String => "STRING",
            Format::Avro => "AVRO",
            Format::Protobuf => "PROTOBUF",
            Format::JsonSchema => "JSONSCHEMA",
        }
    }

    /// The bytes that `data` stands for. `data` must have been parsed from `source`, whose memory the result shares
    /// where it can. For a format with a schema the result is still JSON.
    pub fn to_bytes(self, data: &RawValue, source: &Bytes) -> Result<Bytes, ApiError> {
        let bytes = match self {
            Format::Binary => return from_base64(&string(data, self)?),
            Format::Json => compact(data.get()),
            Format::String => string(data, self)?,
            Format::Avro | Format::Protobuf | Format::JsonSchema => data.get().into(),
        };
        Ok(match bytes {
            Cow::Borrowed(text) => source.slice_ref(text.as_bytes()),
            Cow::Owned(text) => text.into(),
        })
    }

    /// Appends the JSON that stands for `bytes`, in one line. Returns false and appends nothing if the bytes do not have
    /// this format.
    pub fn write(self, bytes: &[u8], out: &mut Vec<u8>) -> bool {
        if self == Format::Binary {
            out.push(b'"');
            out.extend_from_slice(BASE64.encode(bytes).as_bytes());
            out.push(b'"');
            return true;
        }
        let Ok(text) = std::str::from_utf8(bytes) else { return false };
        match self {
            Format::Json if serde_json::from_str::<IgnoredAny>(text).is_err() => return false,
            Format::Json => out.extend_from_slice(compact(text).as_bytes()),
            Format::String => write_json(text, out),
            _ => return false,
        }
        true
    }
}

/// A key or a value in v3.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = r#"an object such as {"type": "STRING", "data": "hello"}"#)]
#[schema(as = RecordData)]
pub struct Data<'a> {
    /// BINARY, JSON, STRING, AVRO, PROTOBUF or JSONSCHEMA. The default is the type of the subject's schema, or BINARY if the
    /// topic has no subject.
    #[serde(rename = "type", borrow)]
    #[schema(value_type = Option<String>)]
    format: Option<Name<'a>>,
    #[serde(borrow)]
    #[schema(value_type = Option<Value>)]
    data: Option<&'a RawValue>,
    subject: Option<String>,
    /// TOPIC_NAME (the default), RECORD_NAME or TOPIC_RECORD_NAME.
    subject_name_strategy: Option<String>,
    #[serde(default, deserialize_with = "gateway::quoted::optional")]
    schema_id: Option<i32>,
    /// Without `schema`, `schema_id` and this, the subject's latest version is used.
    #[serde(default, deserialize_with = "gateway::quoted::optional")]
    schema_version: Option<i32>,
    /// The text of a schema, which is registered if it is new.
    schema: Option<String>,
    /// The full name of a Protobuf message. The default is the first one.
    message: Option<String>,
}

/// serde copies the text of an `Option<Cow>`, but borrows it through this struct.
#[derive(Deserialize)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

/// The bytes of a key or a value.
pub enum Part {
    Final(Format, Bytes),
    /// JSON that must be encoded with this schema.
    Pending(Arc<Wanted>, Bytes),
    Untyped(Box<Untyped>),
}

/// Data with neither a type nor a field that names a schema. The registry decides which of its two readings applies.
pub struct Untyped {
    pub json: Bytes,
    /// The decoded bytes, if the data is a string in base64.
    pub decoded: Option<Bytes>,
}

impl Data<'_> {
    /// None for null. See `Format::to_bytes` for `source`.
    pub fn into_part(self, is_key: bool, source: &Bytes) -> Result<Option<Part>, ApiError> {
        let Data {
            subject,
            subject_name_strategy,
            schema_id: id,
            schema_version: version,
            schema: text,
            message,
            ..
        } = self;
        let format = self.format.map(|name| Format::named(&name.0)).transpose()?;
        let unknown = || {
            ApiError::new(
                BAD_REQUEST,
                "subject_name_strategy must be TOPIC_NAME, RECORD_NAME or TOPIC_RECORD_NAME.",
            )
        };
        let strategy =
            subject_name_strategy.map(|name| Strategy::named(&name).ok_or_else(unknown)).transpose()?;
        let wanted = Wanted { is_key, format, text, id, version, subject, strategy, message };
        if format.and_then(Format::of_schema).is_none()
            && wanted == (Wanted { is_key, format, ..Wanted::default() })
        {
            let Some(data) = self.data else { return Ok(None) };
            return Ok(Some(match format {
                Some(format) => Part::Final(format, format.to_bytes(data, source)?),
                None => Part::Untyped(Box::new(Untyped {
                    json: source.slice_ref(data.get().as_bytes()),
                    decoded: Format::Binary.to_bytes(data, source).ok(),
                })),
            }));
        }
        wanted.check()?;
        Ok(self.data.map(|data| Part::Pending(Arc::new(wanted), source.slice_ref(data.get().as_bytes()))))
    }
}

/// Appends a key or a value as v3 takes it, in the first of `formats` that fits, or else in base64. `decoded` is what
/// its schema gives.
pub fn write_data(bytes: Option<&[u8]>, decoded: Option<&Decoded>, formats: &[Format], out: &mut Vec<u8>) {
    let Some(bytes) = bytes else { return out.extend_from_slice(b"null") };
    out.extend_from_slice(br#"{"data":"#);
    let format = formats
        .iter()
        .chain(&[Format::Binary])
        .find(|format| decoded.is_some_and(|it| it.format == **format) || format.write(bytes, out));
    if let Some(Decoded { json, id, message, .. }) = decoded.filter(|it| Some(&it.format) == format) {
        out.extend_from_slice(json);
        if let SchemaId::Id(id) = id {
            out.extend_from_slice(br#","schema_id":"#);
            write_json(id, out);
        }
        if let Some(message) = message {
            out.extend_from_slice(br#","message":"#);
            write_json(message, out);
        }
    }
    out.extend_from_slice(br#","type":"#);
    write_json(&format, out);
    out.push(b'}');
}

pub fn from_base64(text: &str) -> Result<Bytes, ApiError> {
    BASE64.decode(text).map(Bytes::from).map_err(|_| not_base64())
}

pub fn not_base64() -> ApiError {
    ApiError::new(
        BAD_REQUEST,
        "Binary data must be a string in base64. For JSON, send `Content-Type: application/vnd.kafka.json.v2+json` in v2. \
         In v3, add \"type\": \"JSON\", \"STRING\", \"AVRO\", \"PROTOBUF\" or \"JSONSCHEMA\" beside \"data\".",
    )
}

pub fn write_json(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) {
    // Writing to memory fails only for a map whose keys are not strings.
    let _ = serde_json::to_writer(out, value);
}

fn string(data: &RawValue, format: Format) -> Result<Cow<'_, str>, ApiError> {
    let inner = data.get().strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    match inner {
        Some(plain) if !plain.contains('\\') => Ok(Cow::Borrowed(plain)),
        _ => serde_json::from_str(data.get()).map(Cow::Owned).map_err(|_| match format {
            Format::Binary => not_base64(),
            _ => {
                ApiError::new(BAD_REQUEST, "Data of the type STRING must be a string of Unicode characters.")
            }
        }),
    }
}

/// Removes spaces between tokens and needless escapes from valid JSON, so that the spelling of a key does not change its
/// partition. Numbers keep all their digits.
fn compact(json: &str) -> Cow<'_, str> {
    // This loop has no early exit, so that the compiler can use vector instructions.
    if !json.bytes().fold(false, |found, byte| found | (byte <= b' ') | (byte == b'\\')) {
        return Cow::Borrowed(json);
    }
    let (mut out, mut rest) = (String::with_capacity(json.len()), json);
    loop {
        let (between, from_quote) = rest.split_at(rest.find('"').unwrap_or(rest.len()));
        out.extend(between.split_ascii_whitespace());
        if from_quote.is_empty() {
            return Cow::Owned(out);
        }
        let (quoted, after) = from_quote.split_at(string_length(from_quote.as_bytes()));
        let respelled = || serde_json::to_string(&serde_json::from_str::<String>(quoted).ok()?).ok();
        out.push_str(quoted.contains('\\').then(respelled).flatten().as_deref().unwrap_or(quoted));
        rest = after;
    }
}

/// The length of the string at the start of `json`, with both quotes.
fn string_length(json: &[u8]) -> usize {
    let mut at = 1;
    while let Some(found) = json.get(at..).and_then(|rest| memchr::memchr2(b'"', b'\\', rest)) {
        if json.get(at + found) == Some(&b'"') {
            return at + found + 1;
        }
        at += found + 2;
    }
    json.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_becomes_bytes() {
        for (json, expected) in [
            (r#"{"data":"aGk="}"#, Ok(Some("hi"))),
            (r#"{"type":"binary","data":"Pz8\/aA"}"#, Ok(Some("???h"))),
            (r#"{"type":"STRING","data":"a \"b\"\n"}"#, Ok(Some("a \"b\"\n"))),
            (r#"{"type":"JSON","data":{ "a b" : [1.10, "\u00e9\\"] }}"#, Ok(Some(r#"{"a b":[1.10,"é\\"]}"#))),
            (
                r#"{"type":"JSON","data":123456789012345678901234567890}"#,
                Ok(Some("123456789012345678901234567890")),
            ),
            (r#"{"type":"JSON","data":"\ud800"}"#, Ok(Some(r#""\ud800""#))),
            (r#"{"type":"JSON","data":null,"schema":null}"#, Ok(None)),
            (r#"{"type":"STRING","data":1}"#, Err(BAD_REQUEST)),
            (r#"{"data":"not base64"}"#, Ok(Some(r#""not base64""#))),
            (r#"{"type":"BINARY","data":"not base64"}"#, Err(BAD_REQUEST)),
            (r#"{"type":"XML","data":""}"#, Err(BAD_REQUEST)),
            (r#"{"type":"AVRO","data":1}"#, Ok(Some("1"))),
            (r#"{"type":"BINARY","schema_id":1,"data":"aGk="}"#, Err(BAD_REQUEST)),
            (r#"{"schema_id":1,"schema_version":1,"data":1}"#, Err(BAD_REQUEST)),
            (r#"{"schema":"1","data":1}"#, Err(BAD_REQUEST)),
            (r#"{"subject":"a","subject_name_strategy":"TOPIC_NAME","data":1}"#, Err(BAD_REQUEST)),
            (r#"{"subject_name_strategy":"RECORD_NAME","data":1}"#, Err(BAD_REQUEST)),
            (r#"{"subject_name_strategy":"OTHER","data":1}"#, Err(BAD_REQUEST)),
        ] {
            let source = Bytes::from(json);
            let found = serde_json::from_slice::<Data<'_>>(&source).unwrap().into_part(false, &source);
            let bytes = |part| match part {
                Part::Final(_, bytes) | Part::Pending(_, bytes) => bytes,
                Part::Untyped(untyped) => untyped.decoded.unwrap_or(untyped.json),
            };
            let found = found.map(|part| part.map(bytes)).map_err(|error| error.code);
            assert_eq!(found, expected.map(|text| text.map(Bytes::from)), "{json}");
        }
    }
}
