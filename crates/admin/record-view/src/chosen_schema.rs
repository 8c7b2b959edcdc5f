//! Avro and Protobuf without a schema id. The user chooses their schema: a subject, or a file.
//!
//! Nothing in such bytes says which schema has written them, so each sign of a wrong one is reported.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use barnabas_schema_client::wire::Framed;
use barnabas_schema_client::{self as registry, Error, Registered, Registry, Schema, SchemaId};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use prost_reflect::{Kind, MessageDescriptor};
use record_files::Edit;
use regex::Regex;
use schemas::{IMPORTS_MAX, Import};

use crate::decode::Format;
use crate::descriptor_set::DescriptorSet;
use crate::with_schema::MessageSchema;

/// The names of messages that an error lists.
const LISTED_MAX: usize = 20;
/// Avro's single-object encoding has these bytes, the fingerprint of the schema, and the value.
const SINGLE_OBJECT: &[u8] = b"\xc3\x01";

static IMPORT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?m)(?:^|;)\s*import\s*(?:public|weak)?\s*["']([^"'\n]+)"#).expect("the pattern is valid")
});

/// JSON, perhaps after comments, which Avro's parser accepts.
static AVRO_START: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"^(?:\s|//.*\n|/\*(?:[^*]|\*+[^*/])*\*+/)*[{\["]"#).expect("the pattern is valid")
});

/// The chosen schemas of a reader.
#[derive(Clone, Default)]
pub struct ChosenSchemas {
    pub key: Option<Arc<ChosenSchema>>,
    pub value: Option<Arc<ChosenSchema>>,
}

pub struct ChosenSchema {
    origin: Origin,
    /// The indexes of the Protobuf message.
    message: Vec<u32>,
    /// That of an Avro schema.
    fingerprint: Option<u64>,
}

enum Origin {
    Subject(Registered),
    File(Schema),
}

pub(crate) struct ChosenValue {
    pub json: String,
    /// Set if the JSON leaves out a part of the bytes.
    pub doubt: Option<String>,
}

impl ChosenSchema {
    /// `subject` may end with `:VERSION`. It blocks.
    pub fn of_subject(
        registry: &Registry,
        subject: &str,
        message: Option<&str>,
    ) -> Result<ChosenSchema, Error> {
        let (subject, version) = match subject.rsplit_once(':') {
            Some((name, "latest")) => (name, None),
            Some((name, number)) if number.parse::<i32>().is_ok() => (name, number.parse().ok()),
            _ => (subject, None),
        };
        ChosenSchema::new(Origin::Subject(registry.version(subject, version)?), message)
    }

    /// `None` if the bytes are no descriptor set of Protobuf.
    pub fn of_descriptor_set(bytes: &[u8], message: Option<&str>) -> Option<Result<ChosenSchema, Error>> {
        let set = DescriptorSet::read(bytes)?;
        let files = set.files_with(message);
        let [file] = files[..] else {
            let has_several = message.is_none() || !files.is_empty();
            return Some(Err(unclear_message(if has_several { None } else { message }, set.message_names())));
        };
        let parsed =
            Schema::parse(registry::Format::Protobuf, &BASE64_STANDARD.encode(file), &set.imports(file));
        Some(parsed.map_err(Error::from).and_then(|schema| ChosenSchema::new(Origin::File(schema), message)))
    }

    /// Parses an `.avsc` file, a `.proto` file, or a descriptor set in Base64. `find_import` gives the text for a path
    /// that a `.proto` file imports.
    pub fn of_text(
        text: &str,
        message: Option<&str>,
        find_import: &mut dyn FnMut(&str) -> Option<String>,
    ) -> Result<ChosenSchema, Error> {
        if let Ok(bytes) = BASE64_STANDARD.decode(text.trim())
            && let Some(outcome) = ChosenSchema::of_descriptor_set(&bytes, message)
        {
            return outcome;
        }
        let schema = if AVRO_START.is_match(text::trim(text)) {
            Schema::parse(registry::Format::Avro, text, &[])?
        } else {
            Schema::parse(registry::Format::Protobuf, text, &imports(text, find_import))?
        };
        ChosenSchema::new(Origin::File(schema), message)
    }

    fn new(origin: Origin, message: Option<&str>) -> Result<ChosenSchema, Error> {
        let mut chosen = ChosenSchema { origin, message: Vec::new(), fingerprint: None };
        chosen.fingerprint = chosen.schema().avro_fingerprint();
        let refusal = match (chosen.schema().format(), message) {
            (registry::Format::Json, _) => "it is a JSON Schema, and JSON is read without one",
            (registry::Format::Avro, Some(_)) => "it is Avro, and only Protobuf has messages to choose from",
            (registry::Format::Avro, None) => return Ok(chosen),
            (registry::Format::Protobuf, _) => {
                chosen.message = message_indexes(chosen.schema(), message)?;
                return Ok(chosen);
            }
        };
        Err(Error::Schema(refusal.to_owned()))
    }

    fn schema(&self) -> &Schema {
        match &self.origin {
            Origin::Subject(registered) => &registered.stored.schema,
            Origin::File(schema) => schema,
        }
    }

    pub(crate) fn format(&self) -> Format {
        if self.schema().format() == registry::Format::Avro { Format::Avro } else { Format::Protobuf }
    }

    /// Refuses a format of the same keys or values that this schema would override.
    pub fn check_format(&self, format: Format) -> Result<(), Error> {
        if format == Format::Auto || format == self.format() {
            return Ok(());
        }
        Err(Error::Schema(format!("it cannot be used with the format {}", serde_json::json!(format))))
    }

    pub(crate) fn describe(&self, problem: Option<String>) -> MessageSchema {
        let name = self.schema().record_name(&self.message);
        let mut described = MessageSchema { name, is_chosen: true, problem, ..MessageSchema::default() };
        if let Origin::Subject(registered) = &self.origin {
            described.subject = Some(registered.subject.clone());
            described.version = registered.version;
        }
        described
    }

    /// The error says why the bytes do not fit.
    pub(crate) fn decode(&self, bytes: &[u8], is_readable: bool) -> Result<ChosenValue, String> {
        let single_object = bytes.strip_prefix(SINGLE_OBJECT).and_then(<[u8]>::split_first_chunk);
        if let Some((own, (named, payload))) = self.fingerprint.zip(single_object) {
            let named = u64::from_le_bytes(*named);
            if named == own {
                return self.decode_checked(payload, is_readable);
            }
            // A bare value that begins with the number -98 has the same two bytes.
            return self.decode_checked(bytes, is_readable).map_err(|_| {
                format!(
                    "the bytes have Avro's single-object encoding, and name the schema with the fingerprint \
                     {named:016x}. The chosen one has {own:016x}"
                )
            });
        }
        self.decode_checked(bytes, is_readable).map_err(|reason| {
            let id = Framed::read(None, bytes).map(|framed| framed.id);
            match id {
                Ok(SchemaId::Id(id @ 1..0x100_0000)) => {
                    format!(
                        "{reason} (the bytes may begin with the schema id {id}, which needs no chosen schema)"
                    )
                }
                _ => reason,
            }
        })
    }

    /// The edit of bytes that this schema has decoded.
    pub(crate) fn edit<'a>(&'a self, bytes: &'a [u8], json: &'a str) -> Edit<'a> {
        let prefix = self.fingerprint.map(|own| [SINGLE_OBJECT, &own.to_le_bytes()].concat());
        let original = prefix.and_then(|prefix| bytes.strip_prefix(&prefix[..])).unwrap_or(bytes);
        Edit { schema: self.schema(), message: &self.message, original, json }
    }

    fn decode_checked(&self, bytes: &[u8], is_readable: bool) -> Result<ChosenValue, String> {
        let schema = self.schema();
        let value = match is_readable {
            true => schema.decode_readable(bytes, &self.message),
            false => schema.decode_plain(bytes, &self.message),
        };
        let json = value.map_err(|error| error.to_string())?.to_string();
        // Avro's decoder has refused bytes that it does not use. Protobuf's skips them.
        let Ok(message) = schema.message_descriptor(&self.message) else {
            return Ok(ChosenValue { json, doubt: None });
        };
        let mut unknown = None;
        let known = known_fields(&message, bytes, &mut unknown);
        if known.is_empty() && unknown.is_some() {
            return Err(format!("the bytes have no field of {}", message.full_name()));
        }
        if let Some(field) =
            message.fields().find(|field| field.is_required() && !known.contains(&field.number()))
        {
            return Err(format!("the required field {} is missing", field.full_name()));
        }
        let doubt = unknown.map(|(message, number)| {
            format!(
                "The bytes have a field {number}, which {} lacks, so it is left out. They were written with a newer \
                 schema, or with another message.",
                message.full_name()
            )
        });
        Ok(ChosenValue { json, doubt })
    }
}

/// The direct and indirect imports that can be found. The parser knows Google's files, and names the missing ones.
fn imports(text: &str, find: &mut dyn FnMut(&str) -> Option<String>) -> Vec<Import> {
    let paths = |text: &str| Vec::from_iter(IMPORT.captures_iter(text).map(|found| found[1].to_owned()));
    let mut wanted = paths(text);
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    let mut bytes = 0;
    while found.len() <= IMPORTS_MAX
        && bytes <= schemas::TEXT_BYTES_MAX
        && let Some(name) = wanted.pop()
    {
        if seen.insert(name.clone())
            && let Some(text) = find(&name)
        {
            wanted.extend(paths(&text));
            bytes += text.len();
            found.push(Import { name, text });
        }
    }
    found
}

/// A name may lack its package. Without a name, the file must have only one message, because many bytes fit a wrong one.
fn message_indexes(schema: &Schema, name: Option<&str>) -> Result<Vec<u32>, Error> {
    let file = schema.message_descriptor(&[])?.parent_file();
    let outer: Vec<String> = file.messages().map(|message| message.full_name().to_owned()).collect();
    let found = match name {
        None if outer.len() == 1 => Some(Vec::new()),
        None => None,
        Some(name) => (schema.message_indexes(name))
            .or_else(|| schema.message_indexes(&format!("{}.{name}", file.package_name()))),
    };
    found.ok_or_else(|| unclear_message(name, outer.into_iter()))
}

fn unclear_message(name: Option<&str>, known: impl Iterator<Item = String>) -> Error {
    let cause = name.map_or("it has several messages".to_owned(), |name| format!("it has no message {name}"));
    let mut names: Vec<String> = known.take(LISTED_MAX + 1).collect();
    if let Some(more) = names.get_mut(LISTED_MAX) {
        "…".clone_into(more);
    }
    Error::Schema(format!("{cause}. Name one of these: {}", names.join(", ")))
}

/// The numbers of the message's fields that the bytes have. `unknown` gets the first other field, at any depth.
/// The bytes have been decoded, so their depth is limited.
fn known_fields(
    message: &MessageDescriptor,
    mut rest: &[u8],
    unknown: &mut Option<(MessageDescriptor, u32)>,
) -> BTreeSet<u32> {
    let mut known = BTreeSet::new();
    while !rest.is_empty()
        && let Ok((number, wire_type)) = decode_key(&mut rest)
    {
        let start = rest;
        if skip_field(wire_type, number, &mut rest, DecodeContext::default()).is_err() {
            break;
        }
        let own = message.get_field(number).map(|field| field.kind());
        let Some(kind) = own.or_else(|| Some(message.get_extension(number)?.kind())) else {
            unknown.get_or_insert_with(|| (message.clone(), number));
            continue;
        };
        known.insert(number);
        let mut value = start.get(..start.len() - rest.len()).unwrap_or_default();
        if let (Kind::Message(inner), WireType::LengthDelimited) = (kind, wire_type)
            && decode_varint(&mut value).is_ok()
        {
            known_fields(&inner, value, unknown);
        }
    }
    known
}

#[cfg(test)]
mod tests {
    use prost_reflect::prost::Message;
    use prost_reflect::prost_types::FileDescriptorSet;
    use testkit::fuzzing::{each_seed, mutate};

    use super::*;

    const AVRO: &str = r#"{"type":"record","name":"O","fields":[{"name":"id","type":"long"}]}"#;
    const PROTO: &str = "syntax = 'proto3'; package shop; import 'a/city.proto';
        message Order { int32 id = 1; City to = 2; } message Other {}";
    const PROTO2: &str = "syntax = 'proto2'; message M { required int32 id = 1; optional int32 n = 2; }";

    fn decode(text: &str, message: Option<&str>, bytes: &[u8]) -> String {
        let city = "syntax = 'proto3'; package shop; message City { string name = 1; }";
        let mut find = |path: &str| (path == "a/city.proto").then(|| city.to_owned());
        match ChosenSchema::of_text(text, message, &mut find).map(|schema| schema.decode(bytes, true)) {
            Ok(Ok(value)) => format!("{} {}", value.json, value.doubt.as_deref().unwrap_or("certain")),
            Ok(Err(reason)) => format!("mismatch: {reason}"),
            Err(error) => format!("refused: {error}"),
        }
    }

    /// The set of `PROTO` and its import.
    fn descriptor_set() -> Vec<u8> {
        let city = "syntax = 'proto3'; package shop; message City { string name = 1; }";
        let imports = [Import { name: "a/city.proto".to_owned(), text: city.to_owned() }];
        let schema = Schema::parse(registry::Format::Protobuf, PROTO, &imports).unwrap();
        let message = schema.message_descriptor(&[]).unwrap();
        let mut file: Vec<_> = message.parent_pool().file_descriptor_protos().cloned().collect();
        file[1].name = Some("order.proto".to_owned());
        FileDescriptorSet { file }.encode_to_vec()
    }

    #[test]
    fn a_descriptor_set_gives_the_messages_of_all_its_files() {
        let set = BASE64_STANDARD.encode(descriptor_set());
        for (message, bytes, expected) in [
            (Some("Order"), &b"\x08\x07\x12\x03\x0a\x01x"[..], r#"{"id":7,"to":{"name":"x"}} certain"#),
            (Some("shop.City"), b"\x0a\x01x", r#"{"name":"x"} certain"#),
            (None, b"", "it has several messages"),
            (Some("Town"), b"", "no message Town. Name one of these: shop.City, shop.Order, shop.Other"),
        ] {
            let outcome = decode(&set, message, bytes);
            assert!(outcome.contains(expected), "{outcome}");
        }
    }

    #[test]
    fn fuzz_changed_descriptor_sets_are_read_or_refused() {
        let set = descriptor_set();
        each_seed(300, |random| drop(ChosenSchema::of_descriptor_set(&mutate(&set, random), Some("Order"))));
    }

    #[test]
    fn bytes_are_decoded_unless_they_show_that_the_schema_is_wrong() {
        for (text, message, bytes, expected) in [
            (AVRO, None, &b"\x0e"[..], r#"{"id":7} certain"#),
            (r#""int""#, None, b"\xc3\x01\x8f\x5c\x39\x3f\x1a\xd5\x75\x72\x0e", "7 certain"),
            (AVRO, None, b"\xc3\x01\x8f\x5c\x39\x3f\x1a\xd5\x75\x72\x0e", "fingerprint 7275d51a3f395c8f"),
            (AVRO, None, b"\xc3\x01", r#"{"id":-98} certain"#),
            (AVRO, None, b"\x0e\x02", "mismatch: 1 bytes follow"),
            (AVRO, None, b"\0\0\0\0\x05\x0e", "may begin with the schema id 5"),
            (&format!("/** Licence */\n// An order\n{AVRO}"), None, b"\x0e", r#"{"id":7} certain"#),
            (&format!("// [1]\n/* a */ {PROTO2} /* b */"), None, b"\x08\x01", "certain"),
            (AVRO, Some("O"), b"\x0e", "refused: it is Avro"),
            (PROTO, Some("Order"), b"\x08\x07\x12\x03\x0a\x01x", r#"{"id":7,"to":{"name":"x"}} certain"#),
            (PROTO, Some("shop.Order"), b"", r#"{"id":0} certain"#),
            (PROTO, Some("Order"), b"\x08\x07\x12\x02\x18\x01", "a field 3, which shop.City lacks"),
            (PROTO, Some("Order"), b"hi", "mismatch: the bytes have no field of shop.Order"),
            (PROTO, Some("Order"), b"\x0a\x01x", "mismatch: "),
            (PROTO, None, b"", "refused: it has several messages. Name one of these: shop.Order, shop.Other"),
            (PROTO, Some("order"), b"", "refused: it has no message order"),
            (PROTO2, None, b"\x10\x01", "mismatch: the required field M.id is missing"),
        ] {
            let outcome = decode(text, message, bytes);
            assert!(outcome.contains(expected), "{bytes:?}: {outcome}");
        }
    }
}
