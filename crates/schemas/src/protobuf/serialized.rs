//! A `FileDescriptorProto` in base64, as the clients on librdkafka send a schema, turned into text. Only that text is linked,
//! so the linker never sees a descriptor that no parser would make.

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{
    DescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption,
};
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, ReflectMessage, Value};

use super::text::{self, Style};

const DEPTH_MAX: usize = 31;

/// The bytes, if the text is base64. The text of a file never is, because it has spaces or punctuation.
pub(super) fn bytes(text: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(text.trim()).ok().filter(|bytes| !bytes.is_empty())
}

/// Custom options are written if `pool` defines them.
pub(super) fn to_text(bytes: &[u8], pool: Option<&DescriptorPool>) -> Result<String, String> {
    let invalid =
        |error| format!("the text is neither a .proto file nor a FileDescriptorProto in base64: {error}");
    let plain = FileDescriptorProto::default().descriptor();
    let is_googles =
        |pool: &&DescriptorPool| pool.get_file_by_name("google/protobuf/descriptor.proto").is_some();
    let descriptor =
        pool.filter(is_googles).and_then(|pool| pool.get_message_by_name(plain.full_name())).unwrap_or(plain);
    let mut message = DynamicMessage::decode(descriptor, bytes).map_err(invalid)?;
    spell_options(&mut message);
    let mut file: FileDescriptorProto = message.transcode_to().map_err(invalid)?;
    if file.syntax() == "editions" {
        return Err(super::NO_EDITIONS.to_owned());
    }
    file.source_code_info = None;
    super::link::check_names(&file)?;
    prepare(&mut file.message_type, file.extension.iter_mut().collect(), 0)?;
    let syntax = if file.syntax() == "proto3" { "" } else { "syntax = \"proto2\";\n" };
    Ok(syntax.to_owned() + &text::write(&file, Style { linked: None, has_extensions: true }))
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

fn default_json_name(name: &str) -> String {
    let follows_underscore = [false].into_iter().chain(name.chars().map(|character| character == '_'));
    let letters = name.chars().zip(follows_underscore).filter(|(character, _)| *character != '_');
    letters
        .map(|(character, is_upper)| if is_upper { character.to_ascii_uppercase() } else { character })
        .collect()
}

/// Replaces all options by uninterpreted ones, which is how the parser gives them.
fn spell_options(message: &mut DynamicMessage) {
    for (field, value) in message.fields_mut() {
        match value {
            Value::Message(options) if field.name() == "options" => *options = spelled(options),
            Value::List(items) => items.iter_mut().filter_map(Value::as_message_mut).for_each(spell_options),
            _ => {}
        }
    }
}

fn spelled(options: &DynamicMessage) -> DynamicMessage {
    let own = options.fields().filter(|(field, _)| field.name() != "uninterpreted_option");
    let own = own.map(|(field, value)| (field.name().to_owned(), false, field.kind(), value));
    let custom =
        options.extensions().map(|(field, value)| (field.full_name().to_owned(), true, field.kind(), value));
    let mut result = DynamicMessage::new(options.descriptor());
    let Some(list) = options.descriptor().get_field_by_name("uninterpreted_option") else { return result };
    let Kind::Message(item) = list.kind() else { return result };
    let mut items = Vec::new();
    for (name_part, is_extension, kind, value) in own.chain(custom) {
        for value in value.as_list().unwrap_or(std::slice::from_ref(value)) {
            let name = vec![NamePart { name_part: name_part.clone(), is_extension }];
            let mut message = DynamicMessage::new(item.clone());
            if message.transcode_from(&UninterpretedOption { name, ..literal(value, &kind) }).is_ok() {
                items.push(Value::Message(message));
            }
        }
    }
    _ = result.try_set_field(&list, Value::List(items));
    result
}

fn literal(value: &Value, kind: &Kind) -> UninterpretedOption {
    let mut option = UninterpretedOption::default();
    match value {
        Value::String(text) => option.string_value = Some(text.clone().into_bytes()),
        Value::Bytes(bytes) => option.string_value = Some(bytes.to_vec()),
        Value::Message(message) => option.aggregate_value = Some(message.to_text_format()),
        Value::EnumNumber(number) => {
            let known = kind.as_enum().and_then(|each| each.get_value(*number));
            option.identifier_value = Some(known.map_or(number.to_string(), |known| known.name().to_owned()));
        }
        other => option.identifier_value = Some(other.to_string()),
    }
    option
}
