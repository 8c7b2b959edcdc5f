//! A `FileDescriptorProto` in base64, as the clients on librdkafka send a schema, turned into text. Only that text is linked,
//! so the linker never sees a descriptor that no parser would make.

use std::collections::{BTreeMap, BTreeSet};

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{
    Any, DescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption,
};
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, ReflectMessage, Value};

use super::text::{self, Style};
use super::well_known::{META_NUMBER, META_POOL};

const DEPTH_MAX: usize = 31;
/// An `Any` with more `Any`s in it stays bytes.
const PACKED_LEVELS_MAX: usize = 4;
/// Lower numbers in a message of options belong to Protobuf itself.
const FIRST_CUSTOM_OPTION: u32 = 1000;

pub(super) struct Source {
    pub text: String,
    /// The number of a custom option, or of a field in one, that has no definition. The text lacks it.
    pub undefined: Option<u32>,
}

/// The bytes, if the text is base64. The text of a file never is, because it has spaces or punctuation.
pub(super) fn bytes(text: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(text.trim()).ok().filter(|bytes| !bytes.is_empty())
}

/// Custom options are written if `pool` defines them.
pub(super) fn to_text(bytes: &[u8], pool: Option<&DescriptorPool>) -> Result<Source, String> {
    let invalid =
        |error| format!("the text is neither a .proto file nor a FileDescriptorProto in base64: {error}");
    let plain = FileDescriptorProto::default().descriptor();
    let is_googles =
        |pool: &&DescriptorPool| pool.get_file_by_name("google/protobuf/descriptor.proto").is_some();
    let descriptor =
        pool.filter(is_googles).and_then(|pool| pool.get_message_by_name(plain.full_name())).unwrap_or(plain);
    let mut message = DynamicMessage::decode(descriptor, bytes).map_err(invalid)?;
    let mut undefined = None;
    spell_options(&mut message, &mut undefined);
    let mut file: FileDescriptorProto = message.transcode_to().map_err(invalid)?;
    file.source_code_info = None;
    super::link::check_size(&file)?;
    prepare(&mut file.message_type, file.extension.iter_mut().collect(), 0)?;
    let syntax = match file.syntax() {
        "proto3" => "",
        // The editions differ in nothing that decides a value.
        "editions" => "edition = \"2023\";\n",
        _ => "syntax = \"proto2\";\n",
    };
    Ok(Source { text: syntax.to_owned() + &text::write(&file, Style::STORED), undefined })
}

/// Drops the JSON names that a compiler has filled in, and refuses what would make the text huge.
fn prepare(
    messages: &mut [DescriptorProto],
    fields: Vec<&mut FieldDescriptorProto>,
    depth: usize,
) -> Result<(), String> {
    let mut groups = BTreeSet::new();
    for field in fields {
        if field.r#type() == Type::Group
            && !groups.insert(field.type_name().rsplit('.').next().map(str::to_owned))
        {
            return Err("two fields of the descriptor share a group".to_owned());
        }
        if field.json_name() == default_json_name(field.name()) {
            field.json_name = None;
        }
    }
    if depth > DEPTH_MAX {
        return Err(format!("the messages are nested deeper than {DEPTH_MAX} levels"));
    }
    messages.iter_mut().try_for_each(|message| {
        prepare(
            &mut message.nested_type,
            message.field.iter_mut().chain(&mut message.extension).collect(),
            depth + 1,
        )
    })
}

pub(super) fn default_json_name(name: &str) -> String {
    let follows_underscore = [false].into_iter().chain(name.chars().map(|character| character == '_'));
    let letters = name.chars().zip(follows_underscore).filter(|(character, _)| *character != '_');
    letters
        .map(|(character, is_upper)| if is_upper { character.to_ascii_uppercase() } else { character })
        .collect()
}

/// Replaces all options by uninterpreted ones, which is how the parser gives them.
fn spell_options(message: &mut DynamicMessage, undefined: &mut Option<u32>) {
    for (field, value) in message.fields_mut() {
        match value {
            Value::Message(options) if field.name() == "options" => *options = spelled(options, undefined),
            Value::List(items) => {
                for item in items.iter_mut().filter_map(Value::as_message_mut) {
                    spell_options(item, undefined);
                }
            }
            _ => {}
        }
    }
}

/// Confluent's own option, if the file has it without the import.
fn unimported_meta(options: &DynamicMessage) -> Option<DynamicMessage> {
    let mut bytes = Vec::new();
    for field in options.unknown_fields().filter(|field| field.number() == META_NUMBER) {
        field.encode(&mut bytes);
    }
    if bytes.is_empty() {
        return None;
    }
    let descriptor = META_POOL.get_message_by_name(options.descriptor().full_name())?;
    DynamicMessage::decode(descriptor, bytes.as_slice())
        .ok()
        .filter(|meta| meta.extensions().next().is_some())
}

fn spelled(options: &DynamicMessage, undefined: &mut Option<u32>) -> DynamicMessage {
    let meta = unimported_meta(options);
    let is_lost = |number: &u32| *number >= FIRST_CUSTOM_OPTION && (*number != META_NUMBER || meta.is_none());
    *undefined = undefined.or(options.unknown_fields().map(|field| field.number()).find(is_lost));
    let own = options.fields().filter(|(field, _)| field.name() != "uninterpreted_option");
    let own = own.map(|(field, value)| (field.name().to_owned(), false, field.kind(), value));
    let custom = options.extensions().chain(meta.iter().flat_map(DynamicMessage::extensions));
    let custom = custom.map(|(field, value)| (field.full_name().to_owned(), true, field.kind(), value));
    let mut result = DynamicMessage::new(options.descriptor());
    let Some(list) = options.descriptor().get_field_by_name("uninterpreted_option") else { return result };
    let Kind::Message(item) = list.kind() else { return result };
    let mut items = Vec::new();
    for (name_part, is_extension, kind, value) in own.chain(custom) {
        for value in value.as_list().unwrap_or(std::slice::from_ref(value)) {
            let name = vec![NamePart { name_part: name_part.clone(), is_extension }];
            let mut message = DynamicMessage::new(item.clone());
            // A newer compiler's fields in a standard option, such as `features`, mean nothing to proto2 and proto3.
            let mut ignored = None;
            let literal = literal(value, &kind, if is_extension { undefined } else { &mut ignored });
            if message.transcode_from(&UninterpretedOption { name, ..literal }).is_ok() {
                items.push(Value::Message(message));
            }
        }
    }
    _ = result.try_set_field(&list, Value::List(items));
    result
}

fn literal(value: &Value, kind: &Kind, undefined: &mut Option<u32>) -> UninterpretedOption {
    let mut option = UninterpretedOption::default();
    match value {
        Value::String(text) => option.string_value = Some(text.clone().into_bytes()),
        Value::Bytes(bytes) => option.string_value = Some(bytes.to_vec()),
        Value::Message(message) => option.aggregate_value = Some(members_text(message, undefined)),
        other => option.identifier_value = Some(value_text(other, kind, undefined)),
    }
    option
}

/// The text format as the library writes it, but with sorted maps. With the library's random order, each request would
/// have another schema.
fn members_text(message: &DynamicMessage, undefined: &mut Option<u32>) -> String {
    *undefined = undefined.or(message.unknown_fields().next().map(|field| field.number()));
    if let Some((url, packed)) = unpack(message) {
        return format!("[{url}]{{{}}}", members_text(&packed, undefined));
    }
    let mut members = Vec::new();
    for (field, value) in message.fields() {
        let kind = field.kind();
        let name = match &kind {
            Kind::Message(group) if field.is_group() => group.name(),
            _ => field.name(),
        };
        members.push((field.number(), member_text(name, value, &kind, undefined)));
    }
    for (field, value) in message.extensions() {
        let name = format!("[{}]", field.full_name());
        members.push((field.number(), member_text(&name, value, &field.kind(), undefined)));
    }
    members.sort_by_key(|(number, _)| *number);
    members.into_iter().map(|(_, text)| text).collect::<Vec<_>>().join(",")
}

/// The URL and the content of an `Any`.
fn unpack(message: &DynamicMessage) -> Option<(String, DynamicMessage)> {
    let descriptor = message.descriptor();
    if descriptor.full_name() != "google.protobuf.Any" {
        return None;
    }
    let Any { type_url, value } = message.transcode_to().ok()?;
    let name =
        type_url.strip_prefix("type.googleapis.com/").or(type_url.strip_prefix("type.googleprod.com/"))?;
    let packed = descriptor.parent_pool().get_message_by_name(name)?;
    // Each level starts a decoder of its own, so the decoder's limit of depth does not hold across them.
    let levels = value.windows(b"type.google".len()).filter(|window| window == b"type.google").count();
    if levels > PACKED_LEVELS_MAX {
        return None;
    }
    Some((type_url, DynamicMessage::decode(packed, value.as_slice()).ok()?))
}

fn member_text(name: &str, value: &Value, kind: &Kind, undefined: &mut Option<u32>) -> String {
    let colon = if matches!(value, Value::Message(_)) { "" } else { ":" };
    format!("{name}{colon}{}", value_text(value, kind, undefined))
}

fn value_text(value: &Value, kind: &Kind, undefined: &mut Option<u32>) -> String {
    match (value, kind) {
        (Value::Message(message), _) => format!("{{{}}}", members_text(message, undefined)),
        (Value::List(items), _) => {
            let items: Vec<String> = items.iter().map(|item| value_text(item, kind, undefined)).collect();
            format!("[{}]", items.join(","))
        }
        (Value::Map(entries), Kind::Message(entry)) => {
            let kind = entry.map_entry_value_field().kind();
            let mut texts = Vec::new();
            for (key, value) in BTreeMap::from_iter(entries) {
                let value = member_text("value", value, &kind, undefined);
                texts.push(format!("{{key:{},{value}}}", Value::from(key.clone())));
            }
            format!("[{}]", texts.join(","))
        }
        (Value::EnumNumber(number), Kind::Enum(values)) => {
            values.get_value(*number).map_or(number.to_string(), |known| known.name().to_owned())
        }
        _ => value.to_string(),
    }
}
