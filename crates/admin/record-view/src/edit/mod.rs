//! The reverse of decoding: turns the edited text of a key or a value into bytes of the original's format. What the edit
//! has not changed keeps its bytes.

mod message_pack;

use std::collections::BTreeMap;

use barnabas_schema_client::wire::Framed;
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use record_files::{Edit, Error, Warnings};
use serde_json::value::RawValue;

use crate::{Decoder, Format, Place};

const DEPTH_MAX: usize = 100;

impl Decoder {
    /// `edited` replaces the text that `decode` gives for `original`. The decoder must be a readable one. It blocks.
    pub fn encode_edit(
        &self,
        original: &[u8],
        place: Place<'_>,
        edited: &str,
        warnings: &Warnings,
    ) -> Result<Vec<u8>, Error> {
        let shown = self.decode(original, place, usize::MAX);
        if let Some(problem) = shown.schema.as_ref().and_then(|schema| schema.problem.as_ref()) {
            return Err(Error::Input(format!("the original cannot be decoded now: {problem}")));
        }
        // A browser's text area has no carriage returns.
        let has_lost_returns = shown.text.contains("\r\n") && !edited.contains('\r');
        let edited = &if has_lost_returns { edited.replace('\n', "\r\n") } else { edited.to_owned() };
        if *edited == shown.text {
            return Ok(original.to_vec());
        }
        let number = edited.trim();
        let bytes = match shown.format {
            Format::Avro | Format::Protobuf | Format::JsonSchema => {
                return self.encode_with_schema(original, place, edited, warnings);
            }
            Format::Text | Format::Json => return self.encode_text(original, place, &shown.text, edited),
            Format::Msgpack => {
                return message_pack::encode(
                    original,
                    &edited.parse::<serde_json::Value>().map_err(invalid_json)?,
                );
            }
            Format::Int16 => number.parse().ok().map(|number: i16| number.to_be_bytes().into()),
            Format::Int32 => number.parse().ok().map(|number: i32| number.to_be_bytes().into()),
            Format::Int64 => number.parse().ok().map(|number: i64| number.to_be_bytes().into()),
            Format::Float32 => number.parse().ok().map(|number: f32| number.to_be_bytes().into()),
            Format::Float64 => number.parse().ok().map(|number: f64| number.to_be_bytes().into()),
            Format::Auto | Format::Hex | Format::Internal => return Err(only_as_hex()),
        };
        bytes.ok_or_else(|| {
            Error::Input(format!("it is no number of the format {}", serde_json::json!(shown.format)))
        })
    }

    fn encode_with_schema(
        &self,
        original: &[u8],
        place: Place<'_>,
        json: &str,
        warnings: &Warnings,
    ) -> Result<Vec<u8>, Error> {
        // Whatever names the schema stands before the payload, and stays.
        let with_prefix = |edit: Edit<'_>| {
            let prefix = &original[..original.len() - edit.original.len()];
            Ok([prefix, &edit.encode(warnings)?].concat())
        };
        if let Some(chosen) = self.chosen_schema(place) {
            return with_prefix(chosen.edit(original, json));
        }
        let stored = self.verdict(original, place).reading.ok_or_else(only_as_hex)?.outcome?.stored;
        let framed = Framed::read(place.id_header(), original).map_err(Error::input)?;
        let (message, payload) = framed.payload(stored.schema.format()).map_err(Error::input)?;
        with_prefix(Edit { schema: &stored.schema, message: &message, original: payload, json })
    }

    fn encode_text(
        &self,
        original: &[u8],
        place: Place<'_>,
        shown: &str,
        edited: &str,
    ) -> Result<Vec<u8>, Error> {
        if let (Some(_), Ok(stored)) = (self.readable_envelope(original, place), str::from_utf8(original)) {
            serde_json::from_str::<&RawValue>(edited).map_err(invalid_json)?;
            return Ok(with_stored_parts([stored, shown, edited], 0).into());
        }
        if shown.as_bytes() == original {
            return Ok(edited.into());
        }
        let chosen = self.encoding_of(original, place).unwrap_or(UTF_8);
        let (encoding, mark_length) = Encoding::for_bom(original).unwrap_or((chosen, 0));
        let (mark, rest) = original.split_at(mark_length);
        if in_encoding(shown, encoding).is_none_or(|again| again != rest) {
            return Err(only_as_hex());
        }
        let lacks = || Error::Input(format!("it has a character that {} lacks", encoding.name()));
        Ok([mark, &in_encoding(edited, encoding).ok_or_else(lacks)?].concat())
    }
}

fn invalid_json(error: serde_json::Error) -> Error {
    Error::Input(format!("invalid JSON: {error}"))
}

fn only_as_hex() -> Error {
    Error::input("the original's text does not have all of its bytes. Choose the format hex, and edit that")
}

fn in_encoding(text: &str, encoding: &'static Encoding) -> Option<Vec<u8>> {
    // The library writes no UTF-16.
    if encoding == UTF_16LE || encoding == UTF_16BE {
        let unit = if encoding == UTF_16LE { u16::to_le_bytes } else { u16::to_be_bytes };
        return Some(text.encode_utf16().flat_map(unit).collect());
    }
    let (bytes, _, has_failed) = encoding.encode(text);
    (!has_failed).then(|| bytes.into_owned())
}

/// The edited JSON, in which each part that equals the shown one has its stored text again. So the decimals of an
/// envelope stay in Base64.
fn with_stored_parts([stored, shown, edited]: [&str; 3], depth: usize) -> String {
    if edited == shown {
        return stored.to_owned();
    }
    if stored == shown || depth == DEPTH_MAX {
        return edited.to_owned();
    }
    let [of_stored, of_shown, of_edited] = [stored, shown, edited].map(parts);
    let mut of_edited = Vec::from_iter(of_edited);
    of_edited.sort_by_key(|(_, part)| part.as_ptr());
    let mut text = String::with_capacity(edited.len());
    let mut copied = 0;
    for (name, part) in of_edited {
        let (Some(stored), Some(shown)) = (of_stored.get(&name), of_shown.get(&name)) else { continue };
        let start = part.as_ptr().addr() - edited.as_ptr().addr();
        text.push_str(&edited[copied..start]);
        text.push_str(&with_stored_parts([stored, shown, part], depth + 1));
        copied = start + part.len();
    }
    text + &edited[copied..]
}

/// The members of an object or the items of an array, as slices of its text.
fn parts(json: &str) -> BTreeMap<String, &str> {
    let members: BTreeMap<String, &RawValue> = serde_json::from_str(json).unwrap_or_default();
    let items: Vec<&RawValue> = serde_json::from_str(json).unwrap_or_default();
    let numbered = items.into_iter().enumerate().map(|(index, item)| (index.to_string(), item));
    members.into_iter().chain(numbered).map(|(name, part)| (name, part.get())).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{ChosenSchema, ChosenSchemas, Formats, Schemas};

    const VALUE: Place<'static> = Place::Value { key: b"", id: None };
    /// A wide integer, a `float`, bytes, an extension, and a number as a key.
    const PACKED: &[u8] =
        b"\x85\xa1n\xce\0\0\0\x07\xa1f\xca\x3f\xc0\0\0\xa1b\x92\xc4\x01\xab\xa1s\xa1e\xd4\x05\xcd\x09\xa3tea";

    fn decoder(encoding: &str) -> Decoder {
        let formats = Formats { encoding: crate::encoding(encoding).unwrap(), ..Formats::default() };
        Decoder::new("t", formats, Schemas::new(None, true))
    }

    fn edit(decoder: &Decoder, original: &[u8], from: &str, to: &str) -> Result<Vec<u8>, String> {
        let edited = decoder.decode(original, VALUE, usize::MAX).text.replace('\r', "").replace(from, to);
        decoder.encode_edit(original, VALUE, &edited, &Warnings::new(drop)).map_err(|error| error.to_string())
    }

    fn replaced(bytes: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
        let at = memchr::memmem::find(bytes, from).unwrap();
        [&bytes[..at], to, &bytes[at + from.len()..]].concat()
    }

    #[test]
    fn only_the_edited_bytes_change() {
        let envelope = br#"{"schema":{"type":"struct","fields":[{"field":"a","type":"bytes",
            "name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}}]},"payload":{"a":"BOI=","s":"tea"}}"#;
        for (encoding, original, from, to, old, new) in [
            ("", PACKED, "tea", "milk", &b"\xa3tea"[..], &b"\xa4milk"[..]),
            ("", PACKED, "1.5", "2", b"\x3f\xc0", b"\x40\0"),
            ("", PACKED, "\"ab\"", "\"0102\"", b"\x01\xab", b"\x02\x01\x02"),
            ("", PACKED, "\"cd\"", "\"ef\"", b"\xcd", b"\xef"),
            ("", PACKED, "[", "[null,", b"\x92", b"\x93\xc0"),
            ("", envelope, "tea", "milk", b"tea", b"milk"),
            ("", envelope, "12.50", "13.50", b"\"BOI=\"", b"13.50"),
            ("", b"{\r\n\"a\":1}", "1", "2", b"1", b"2"),
            ("", &7_i64.to_be_bytes(), "7", "8", b"\x07", b"\x08"),
            ("gbk", b"[\"\xb1\xb1\",1]", "1", "2", b"1", b"2"),
            ("utf-16", b"\xfe\xff\0t\0e\0a", "e", "i", b"e", b"i"),
        ] {
            assert_eq!(
                edit(&decoder(encoding), original, from, to),
                Ok(replaced(original, old, new)),
                "{from}"
            );
        }
        assert!(edit(&decoder("latin1"), b"caf\xe9 ", "c", "茶").unwrap_err().contains("windows-1252 lacks"));
        assert!(edit(&decoder(""), PACKED, "\"ab\"", "\"xyz\"").unwrap_err().contains("hex"));
    }

    #[test]
    fn a_chosen_schema_encodes_the_edit() {
        let text = "syntax = 'proto3'; message M { string s = 1; }";
        let value = Some(Arc::new(ChosenSchema::of_text(text, None, &mut |_| None).unwrap()));
        let decoder = decoder("").with_chosen_schemas(ChosenSchemas { key: None, value });
        assert_eq!(edit(&decoder, b"\x10\x01\x0a\x03tea", "tea", "milk").unwrap(), b"\x10\x01\x0a\x04milk");
    }

    mod fuzz {
        use testkit::fuzzing::{each_seed, mutate};

        use super::*;

        #[test]
        fn an_edit_of_any_message_pack_is_shown_as_it_was_typed() {
            let decoder = decoder("");
            each_seed(500, |random| {
                let original = mutate(PACKED, random);
                let shown = decoder.decode(&original, VALUE, usize::MAX);
                if shown.format == Format::Msgpack
                    && let Ok(bytes) = edit(&decoder, &original, "tea", "milk")
                {
                    assert_eq!(
                        decoder.decode(&bytes, VALUE, usize::MAX).text,
                        shown.text.replace("tea", "milk")
                    );
                }
            });
        }
    }
}
