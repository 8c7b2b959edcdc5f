//! The conversion between JSON and the bytes of keys and values. No other module knows what a format means, so a
//! format with a schema needs changes only here.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bytes::Bytes;
use gateway::ApiError;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::errors::{BAD_REQUEST, BAD_SCHEMA};

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// How JSON stands for the bytes of a key or a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
#[schema(as = RecordFormat)]
pub enum Format {
    /// A string in base64.
    Binary,
    /// Any JSON. The bytes are its text.
    Json,
    /// A string. The bytes are its UTF-8.
    String,
}

impl Format {
    /// The format with this name, in any case.
    pub fn named(name: &str) -> Result<Format, ApiError> {
        let is_name = |known: &str| known.eq_ignore_ascii_case(name);
        match [Format::Json, Format::Binary, Format::String].into_iter().find(|one| is_name(one.name())) {
            Some(format) => Ok(format),
            None if ["avro", "protobuf", "jsonschema"].into_iter().any(is_name) => Err(needs_registry()),
            None => {
                Err(ApiError::new(BAD_REQUEST, format!("{name:?} is no format. Use BINARY, JSON or STRING.")))
            }
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Format::Binary => "BINARY",
            Format::Json => "JSON",
            Format::String => "STRING",
        }
    }

    /// The bytes that `data` stands for. `data` must have been parsed from `source`, whose memory the result shares
    /// where it can.
    pub fn to_bytes(self, data: &RawValue, source: &Bytes) -> Result<Bytes, ApiError> {
        let bytes = match self {
            Format::Binary => return from_base64(&string(data, self)?),
            Format::Json => compact(data.get()),
            Format::String => string(data, self)?,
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
            _ => write_json(text, out),
        }
        true
    }
}

/// A key or a value in v3.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = r#"an object such as {"type": "STRING", "data": "hello"}"#)]
#[schema(as = RecordData)]
pub struct Data<'a> {
    /// BINARY (the default), JSON or STRING.
    #[serde(rename = "type", borrow)]
    #[schema(value_type = Option<String>)]
    format: Option<Name<'a>>,
    #[serde(borrow)]
    #[schema(value_type = Option<Value>)]
    data: Option<&'a RawValue>,
    #[schema(ignore, value_type = Option<Value>)]
    subject: Option<IgnoredAny>,
    #[schema(ignore, value_type = Option<Value>)]
    subject_name_strategy: Option<IgnoredAny>,
    #[schema(ignore, value_type = Option<Value>)]
    schema_id: Option<IgnoredAny>,
    #[schema(ignore, value_type = Option<Value>)]
    schema_version: Option<IgnoredAny>,
    #[schema(ignore, value_type = Option<Value>)]
    schema: Option<IgnoredAny>,
}

/// serde copies the text of an `Option<Cow>`, but borrows it through this struct.
#[derive(Deserialize)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

impl Data<'_> {
    /// The format and the bytes, or None for null. See `Format::to_bytes` for `source`.
    pub fn to_bytes(&self, source: &Bytes) -> Result<Option<(Format, Bytes)>, ApiError> {
        let Data { subject, subject_name_strategy, schema_id, schema_version, schema, .. } = self;
        refuse_schemas(&[*subject, *subject_name_strategy, *schema_id, *schema_version, *schema])?;
        let format = self.format.as_ref().map_or(Ok(Format::Binary), |name| Format::named(&name.0))?;
        self.data.map(|data| Ok((format, format.to_bytes(data, source)?))).transpose()
    }
}

/// Appends a key or a value as v3 takes it, in the first of `formats` that fits, or else in base64.
pub fn write_data(bytes: Option<&[u8]>, formats: &[Format], out: &mut Vec<u8>) {
    let Some(bytes) = bytes else { return out.extend_from_slice(b"null") };
    out.extend_from_slice(br#"{"data":"#);
    let format = formats.iter().chain(&[Format::Binary]).find(|format| format.write(bytes, out));
    out.extend_from_slice(br#","type":"#);
    write_json(&format, out);
    out.push(b'}');
}

/// Fails if the request has any of these fields, which name a schema.
pub fn refuse_schemas(fields: &[Option<IgnoredAny>]) -> Result<(), ApiError> {
    if fields.iter().any(Option::is_some) { Err(needs_registry()) } else { Ok(()) }
}

fn needs_registry() -> ApiError {
    let text = "Avro, Protobuf and JSON Schema are not supported. Send JSON, or serialize the record and send it as binary.";
    ApiError::new(BAD_SCHEMA, text)
}

pub fn from_base64(text: &str) -> Result<Bytes, ApiError> {
    BASE64.decode(text).map(Bytes::from).map_err(|_| not_base64())
}

fn not_base64() -> ApiError {
    ApiError::new(
        BAD_REQUEST,
        "Binary data must be a string in base64. For JSON, send `Content-Type: application/vnd.kafka.json.v2+json` in v2. \
         In v3, add \"type\": \"JSON\" or \"type\": \"STRING\" beside \"data\".",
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
            (r#"{"data":"not base64"}"#, Err(BAD_REQUEST)),
            (r#"{"type":"XML","data":""}"#, Err(BAD_REQUEST)),
            (r#"{"type":"AVRO","data":1}"#, Err(BAD_SCHEMA)),
            (r#"{"schema_id":1,"data":"aGk="}"#, Err(BAD_SCHEMA)),
        ] {
            let source = Bytes::from(json);
            let found = serde_json::from_slice::<Data<'_>>(&source).unwrap().to_bytes(&source);
            let found = found.map(|data| data.map(|(_, bytes)| bytes)).map_err(|error| error.code);
            assert_eq!(found, expected.map(|text| text.map(Bytes::from)), "{json}");
        }
    }
}
