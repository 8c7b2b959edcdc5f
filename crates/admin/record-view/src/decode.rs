//! Turns the bytes of keys, values and headers into text. Lists, searches and downloads all decode through
//! `Decoder::decode`, so a further format needs only a variant of `Format` and an arm there.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use encoding_rs::Encoding;
use internal_records::CoordinatorDecoder;
use record_files::{compact, dump};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;

use crate::chosen_schema::{ChosenSchema, ChosenSchemas, ChosenValue};
use crate::record::{Place, Record};
use crate::with_schema::{MessageSchema, Notice, Reading, Schemas, Verdict};
use crate::{envelope, message_pack};

/// How bytes are read. Numbers are big-endian, as Kafka's serializers write them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = MessageFormat)]
pub enum Format {
    /// The first format that fits the bytes.
    #[default]
    Auto,
    Text,
    Json,
    Hex,
    Msgpack,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    /// The records of `__consumer_offsets`, `__transaction_state` and `__share_group_state`.
    Internal,
    /// This format and the next two need the schema that the record names. They also take an id that could be a number.
    Avro,
    Protobuf,
    JsonSchema,
}

impl Format {
    /// The names that users choose from.
    pub const NAMES: &str =
        "auto, text, json, hex, msgpack, int16, int32, int64, float32, float64, avro, protobuf, json_schema";

    fn needs_schema(self) -> bool {
        matches!(self, Format::Avro | Format::Protobuf | Format::JsonSchema)
    }
}

/// What the user has chosen.
#[derive(Clone, Copy, Debug, Default)]
pub struct Formats {
    pub key: Format,
    pub value: Format,
    /// The encoding of text without a schema. UTF-8 unless given.
    pub encoding: Option<&'static Encoding>,
}

/// The encoding with this name, as browsers know it. An empty name chooses none.
pub fn encoding(name: &str) -> Result<Option<&'static Encoding>, String> {
    match Encoding::for_label_no_replacement(name.as_bytes()) {
        None if !name.is_empty() => Err(format!(
            "'{name}' is not an encoding such as gbk, big5, shift_jis, euc-kr, windows-1252 or utf-16le."
        )),
        found => Ok(found),
    }
}

/// Bytes as text. The formats `json`, `msgpack`, `internal` and those with a schema give JSON.
#[derive(Debug)]
pub struct Decoded<'a> {
    pub format: Format,
    /// It may end anywhere after the `text_max` bytes that the caller has asked for.
    pub text: Cow<'a, str>,
    /// Whether the bytes do not have the format that the caller has chosen, so that `format` is another one.
    pub is_fallback: bool,
    pub schema: Option<MessageSchema>,
    /// What else the bytes could be.
    pub doubt: Option<String>,
}

impl<'a> Decoded<'a> {
    fn new(format: Format, text: Cow<'a, str>) -> Decoded<'a> {
        Decoded { format, text, is_fallback: false, schema: None, doubt: None }
    }

    /// The whole text as one line of JSON.
    pub fn json(&self) -> String {
        match self.format {
            Format::Text | Format::Hex => json!(self.text).to_string(),
            // JSON has no NaN and no infinity.
            Format::Float32 | Format::Float64 if !is_json(&self.text) => json!(self.text).to_string(),
            Format::Json | Format::JsonSchema => compact(&self.text),
            _ => self.text.to_string(),
        }
    }
}

/// The decoder of one topic.
pub struct Decoder {
    topic: String,
    formats: Formats,
    internal: Option<&'static CoordinatorDecoder>,
    schemas: Arc<Schemas>,
    chosen_schemas: ChosenSchemas,
}

static GROUPS: LazyLock<CoordinatorDecoder> = LazyLock::new(CoordinatorDecoder::groups);
static TRANSACTIONS: LazyLock<CoordinatorDecoder> = LazyLock::new(CoordinatorDecoder::transactions);
static SHARES: LazyLock<CoordinatorDecoder> = LazyLock::new(CoordinatorDecoder::shares);

impl Decoder {
    pub fn new(topic: &str, formats: Formats, schemas: Arc<Schemas>) -> Decoder {
        let internal = match topic {
            "__consumer_offsets" => Some(&*GROUPS),
            "__transaction_state" => Some(&*TRANSACTIONS),
            "__share_group_state" => Some(&*SHARES),
            _ => None,
        };
        Decoder {
            topic: topic.to_owned(),
            formats,
            internal,
            schemas,
            chosen_schemas: ChosenSchemas::default(),
        }
    }

    /// Keys or values with a chosen schema are decoded with it, and not searched for a schema id.
    pub fn with_chosen_schemas(self, chosen_schemas: ChosenSchemas) -> Decoder {
        Decoder { chosen_schemas, ..self }
    }

    pub fn topic(&self) -> &str {
        &self.topic
    }

    /// What has gone wrong with schemas since the last call, once for each kind.
    pub fn take_notices(&self) -> Vec<Notice> {
        self.schemas.take_notices()
    }

    /// Decodes the bytes in the chosen format, or else in the first one that fits.
    pub fn decode<'a>(&self, bytes: &'a [u8], place: Place<'_>, text_max: usize) -> Decoded<'a> {
        if let Some(schema) = self.chosen_schema(place) {
            return match self.decode_chosen(schema, bytes) {
                Ok(ChosenValue { json, doubt }) => Decoded {
                    schema: Some(schema.describe(None)),
                    doubt,
                    ..Decoded::new(schema.format(), json.into())
                },
                Err(reason) => Decoded {
                    schema: Some(schema.describe(Some(reason))),
                    is_fallback: true,
                    ..self.without_schema(bytes, place, text_max)
                },
            };
        }
        let chosen = self.chosen(place);
        if let Some(text) = self.readable_envelope(bytes, place) {
            return Decoded::new(Format::Json, text.into());
        }
        if let Some(text) = self.decode_as(chosen, bytes, place, text_max) {
            return Decoded::new(chosen, text);
        }
        let Verdict { reading, doubt } = self.verdict(bytes, place);
        let schema = reading.as_ref().map(|reading| self.schemas.describe(reading, &self.topic, place));
        if let Some(Reading { outcome: Ok(value), .. }) = reading {
            let is_fallback = ![Format::Auto, Format::Json, value.format].contains(&chosen);
            return Decoded { format: value.format, text: value.json.into(), is_fallback, schema, doubt };
        }
        Decoded {
            is_fallback: chosen != Format::Auto,
            schema,
            doubt,
            ..self.without_schema(bytes, place, text_max)
        }
    }

    fn without_schema<'a>(&self, bytes: &'a [u8], place: Place<'_>, text_max: usize) -> Decoded<'a> {
        let (format, text) =
            self.detect(bytes, place, text_max).unwrap_or_else(|| (Format::Hex, hex(bytes, text_max)));
        let is_json = format == Format::Text && text.trim_start().starts_with(['{', '[']) && is_json(&text);
        Decoded::new(if is_json { Format::Json } else { format }, text)
    }

    pub(crate) fn chosen_schema(&self, place: Place<'_>) -> Option<&ChosenSchema> {
        match place {
            Place::Key { .. } => self.chosen_schemas.key.as_deref(),
            Place::Value { .. } => self.chosen_schemas.value.as_deref(),
            Place::Header => None,
        }
    }

    fn decode_chosen(&self, schema: &ChosenSchema, bytes: &[u8]) -> Result<ChosenValue, String> {
        let outcome = schema.decode(bytes, self.schemas.is_readable);
        match &outcome {
            Ok(ChosenValue { doubt: Some(doubt), .. }) => {
                self.schemas.note(Notice::UnknownFields(doubt.clone()))
            }
            Ok(_) => {}
            Err(reason) => self.schemas.note(Notice::Mismatch(reason.clone())),
        }
        outcome
    }

    /// The JSON that the schema of the bytes gives, in one line. No other format is tried.
    pub fn by_schema(&self, bytes: &[u8], place: Place<'_>) -> Option<String> {
        if let Some(schema) = self.chosen_schema(place) {
            return Some(self.decode_chosen(schema, bytes).ok()?.json);
        }
        let value = self.verdict(bytes, place).reading?.outcome.ok()?;
        Some(if value.format == Format::JsonSchema { compact(&value.json) } else { value.json })
    }

    /// The bytes as text, if an encoding is chosen and they are valid in it.
    pub fn by_encoding<'a>(&self, bytes: &'a [u8], place: Place<'_>) -> Option<Cow<'a, str>> {
        let (text, _, is_malformed) = self.encoding_of(bytes, place)?.decode(bytes);
        (!is_malformed && is_plain(&text, bytes.len())).then_some(text)
    }

    /// The record for a dump. A key or a value whose chosen format has no schema is dumped without one, and
    /// so is one with a chosen schema.
    pub fn for_dump<'a>(&'a self, record: &Record<'a>) -> dump::Record<'a> {
        let schema = |bytes: Option<&[u8]>, place: Place<'_>| {
            let chosen = self.chosen(place);
            if !matches!(chosen, Format::Auto | Format::Json) && !chosen.needs_schema() {
                return None;
            }
            Some(self.verdict(bytes?, place).reading?.outcome.ok()?.stored)
        };
        let [of_key, of_value] = record.places();
        dump::Record {
            topic: &self.topic,
            partition: record.partition,
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key,
            value: record.value,
            headers: record.headers().map(|header| (header.key, header.value)).collect(),
            key_schema: schema(record.key, of_key),
            value_schema: schema(record.value, of_value),
        }
    }

    pub(crate) fn encoding_of(&self, bytes: &[u8], place: Place<'_>) -> Option<&'static Encoding> {
        let encoding = self.formats.encoding?;
        // Beside values in UTF-16, keys and headers are usually ASCII, which UTF-16 would take for Chinese.
        let is_ascii_name =
            !matches!(place, Place::Value { .. }) && bytes.iter().all(|byte| matches!(byte, b' '..=b'~'));
        Some(if is_ascii_name { encoding_rs::UTF_8 } else { encoding })
    }

    pub(crate) fn readable_envelope(&self, bytes: &[u8], place: Place<'_>) -> Option<String> {
        let is_wanted = self.schemas.is_readable && matches!(self.chosen(place), Format::Auto | Format::Json);
        is_wanted.then(|| envelope::with_readable_decimals(bytes))?
    }

    pub(crate) fn verdict(&self, bytes: &[u8], place: Place<'_>) -> Verdict {
        if self.internal.is_some() || self.chosen_schema(place).is_some() {
            return Verdict::default();
        }
        self.schemas.read(&self.topic, place, bytes, self.chosen(place).needs_schema())
    }

    /// What a search looks through: the decoded text, or the bytes themselves if no format fits. So a search finds the
    /// strings inside unknown binary formats.
    pub(crate) fn searchable<'a>(&self, bytes: &'a [u8], place: Place<'_>, text_max: usize) -> Cow<'a, [u8]> {
        if self.chosen_schema(place).is_some() {
            return self
                .by_schema(bytes, place)
                .map_or(Cow::Borrowed(bytes), |json| json.into_bytes().into());
        }
        if let Some(text) = self.readable_envelope(bytes, place) {
            return Cow::Owned(text.into_bytes());
        }
        let by_schema = || Some(Cow::Owned(self.verdict(bytes, place).reading?.outcome.ok()?.json));
        let text = match self.chosen(place) {
            Format::Text if self.formats.encoding.is_none() => None,
            Format::Json => by_schema().or_else(|| self.by_encoding(bytes, place)),
            chosen => (self.decode_as(chosen, bytes, place, text_max))
                .or_else(by_schema)
                .or_else(|| Some(self.detect(bytes, place, text_max)?.1)),
        };
        match text {
            Some(Cow::Owned(text)) => Cow::Owned(text.into_bytes()),
            Some(Cow::Borrowed(text)) => Cow::Borrowed(text.as_bytes()),
            None => Cow::Borrowed(bytes),
        }
    }

    fn chosen(&self, place: Place<'_>) -> Format {
        match place {
            Place::Key { .. } => self.formats.key,
            Place::Value { .. } => self.formats.value,
            Place::Header => Format::Auto,
        }
    }

    fn text<'a>(&self, bytes: &'a [u8], place: Place<'_>) -> Option<Cow<'a, str>> {
        let utf8 =
            || str::from_utf8(bytes).ok().filter(|text| is_plain(text, bytes.len())).map(Cow::Borrowed);
        self.by_encoding(bytes, place).or_else(utf8)
    }

    fn detect<'a>(
        &self,
        bytes: &'a [u8],
        place: Place<'_>,
        text_max: usize,
    ) -> Option<(Format, Cow<'a, str>)> {
        let attempt = |format| Some((format, self.decode_as(format, bytes, place, text_max)?));
        attempt(Format::Internal)
            .or_else(|| Some((Format::Text, self.text(bytes, place)?)))
            .or_else(|| message_pack::is_container(bytes).then(|| attempt(Format::Msgpack))?)
            .or_else(|| attempt(likely_number(bytes)?))
    }

    fn decode_as<'a>(
        &self,
        format: Format,
        bytes: &'a [u8],
        place: Place<'_>,
        text_max: usize,
    ) -> Option<Cow<'a, str>> {
        Some(match format {
            Format::Auto | Format::Avro | Format::Protobuf | Format::JsonSchema => return None,
            Format::Text => match self.encoding_of(bytes, place) {
                Some(encoding) => encoding.decode(bytes).0,
                None => String::from_utf8_lossy(bytes),
            },
            Format::Json => self.text(bytes, place).filter(|text| is_json(text))?,
            Format::Hex => hex(bytes, text_max),
            Format::Msgpack => message_pack::to_json(bytes, text_max)?.into(),
            Format::Int16 => i16::from_be_bytes(bytes.try_into().ok()?).to_string().into(),
            Format::Int32 => i32::from_be_bytes(bytes.try_into().ok()?).to_string().into(),
            Format::Int64 => i64::from_be_bytes(bytes.try_into().ok()?).to_string().into(),
            Format::Float32 => format!("{:?}", f32::from_be_bytes(bytes.try_into().ok()?)).into(),
            Format::Float64 => format!("{:?}", f64::from_be_bytes(bytes.try_into().ok()?)).into(),
            Format::Internal => internal(self.internal?, bytes, place)?.into(),
        })
    }
}

fn internal(decoder: &CoordinatorDecoder, bytes: &[u8], place: Place<'_>) -> Option<String> {
    let json = match place {
        Place::Key { .. } => {
            let key = decoder.key(bytes)?;
            json!({ "type": key.name.trim_end_matches("Key"), "data": key.data })
        }
        Place::Value { key, .. } => {
            let value = decoder.value(key, bytes)?;
            json!({ "version": value.version, "data": value.data })
        }
        Place::Header => return None,
    };
    Some(json.to_string())
}

fn is_json(text: &str) -> bool {
    serde_json::from_str::<IgnoredAny>(text).is_ok()
}

/// Text has no zero character. If its `size` in the record is that of a number, it has no control character either.
fn is_plain(text: &str, size: usize) -> bool {
    let is_control = |byte: u8| byte.is_ascii_control() && !byte.is_ascii_whitespace();
    let is_number = matches!(size, 4 | 8) && text.bytes().any(is_control);
    !is_number && memchr::memchr(0, text.as_bytes()).is_none()
}

/// Eight bytes are a double if that has an everyday size. As an integer, it would be above 4 * 10^18.
fn likely_number(bytes: &[u8]) -> Option<Format> {
    match bytes.try_into().map(f64::from_be_bytes) {
        Ok(double) if (1e-9..1e15).contains(&double.abs()) => Some(Format::Float64),
        Ok(_) => Some(Format::Int64),
        Err(_) => (bytes.len() == 4).then_some(Format::Int32),
    }
}

/// Two digits for each byte. The text ends soon after `text_max` digits.
pub fn hex(bytes: &[u8], text_max: usize) -> Cow<'static, str> {
    HEXLOWER.encode(bytes.get(..text_max / 2 + 1).unwrap_or(bytes)).into()
}

/// The reverse of [`hex`]. The digits may follow `0x`.
pub fn from_hex(text: &str) -> Option<Vec<u8>> {
    HEXLOWER_PERMISSIVE.decode(text.strip_prefix("0x").unwrap_or(text).as_bytes()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(bytes: &[u8], chosen: Format) -> (Format, String, bool) {
        let decoder = Decoder::new("t", Formats { key: chosen, ..Formats::default() }, Arc::default());
        let decoded = decoder.decode(bytes, Place::Key { id: None, value: &[] }, usize::MAX);
        (decoded.format, decoded.text.into_owned(), decoded.is_fallback)
    }

    #[test]
    fn the_format_is_detected() {
        for (bytes, format, text) in [
            (&b""[..], Format::Text, ""),
            (b"abcd", Format::Text, "abcd"),
            (b"12345678", Format::Text, "12345678"),
            (b"abc\x01", Format::Int32, "1633837825"),
            (b"\x1b[31mgreen", Format::Text, "\x1b[31mgreen"),
            (b" {\"id\": 9007199254740993}", Format::Json, " {\"id\": 9007199254740993}"),
            (b"{\"id\":", Format::Text, "{\"id\":"),
            (b"\x81\xa1a\x92\x01\xc0", Format::Msgpack, r#"{"a":[1,null]}"#),
            (&7i32.to_be_bytes(), Format::Int32, "7"),
            (&(-7i64).to_be_bytes(), Format::Int64, "-7"),
            (&1_798_000_000_000i64.to_be_bytes(), Format::Int64, "1798000000000"),
            (&(-2.5f64).to_be_bytes(), Format::Float64, "-2.5"),
            (b"\x00\xff\x10", Format::Hex, "00ff10"),
        ] {
            assert_eq!(decode(bytes, Format::Auto), (format, text.to_owned(), false), "{bytes:?}");
        }
    }

    #[test]
    fn text_is_shown_and_searched_in_the_chosen_encoding() {
        for (name, bytes, format, text) in [
            ("gbk", &b"\xb1\xb1\xbe\xa9"[..], Format::Text, "北京"),
            // The second byte of this letter is a backslash in ASCII.
            ("shift_jis", b"[\"\x95\x5c\"]", Format::Json, "[\"表\"]"),
            ("latin1", b"caf\xe9", Format::Text, "café"),
            ("latin1", &233_i32.to_be_bytes(), Format::Int32, "233"),
            ("utf-16be", b"\0t\0e\0a", Format::Text, "tea"),
            ("utf-16", b"\xfe\xff\0t", Format::Text, "t"),
            ("utf-16", b"id", Format::Text, "id"),
        ] {
            let formats = Formats { encoding: encoding(name).unwrap(), ..Formats::default() };
            let decoder = Decoder::new("t", formats, Arc::default());
            let place = Place::Key { id: None, value: &[] };
            let decoded = decoder.decode(bytes, place, usize::MAX);
            assert_eq!((decoded.format, &*decoded.text), (format, text));
            assert_eq!(&*decoder.searchable(bytes, place, usize::MAX), text.as_bytes());
            assert!(decoder.take_notices().is_empty(), "{text}");
        }
    }

    #[test]
    fn a_chosen_format_is_used_where_it_fits() {
        for (bytes, chosen, expected) in [
            (&b"ab"[..], Format::Hex, (Format::Hex, "6162", false)),
            (b"ab", Format::Int16, (Format::Int16, "24930", false)),
            (b"a\xff", Format::Text, (Format::Text, "a\u{fffd}", false)),
            (b"\x2a", Format::Msgpack, (Format::Msgpack, "42", false)),
            (&1.5f32.to_be_bytes(), Format::Float32, (Format::Float32, "1.5", false)),
            (b"ab", Format::Int64, (Format::Text, "ab", true)),
            (b"ab", Format::Json, (Format::Text, "ab", true)),
            (b"ab", Format::Internal, (Format::Text, "ab", true)),
        ] {
            assert_eq!(decode(bytes, chosen), (expected.0, expected.1.to_owned(), expected.2), "{chosen:?}");
        }
    }
}
