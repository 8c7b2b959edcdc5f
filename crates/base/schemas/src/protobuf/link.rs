//! Parses a Protobuf file and links it with its imports. Limits are checked before the libraries see what could harm them.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FileDescriptorProto, UninterpretedOption,
};
use prost_reflect::{DescriptorPool, FileDescriptor, Kind, MessageDescriptor};
use protox::file::{File, FileResolver, GoogleFileResolver};

use super::{
    NO_EDITIONS, Protobuf, editions, is_generated_entry, option_bytes, options, qualify, repair, serialized,
    well_known,
};
use crate::{Import, excerpt};

/// The name of the file, as in Confluent's descriptors.
const OWN_NAME: &str = "default";
const FULL_NAME_BYTES_MAX: usize = 1024;
/// Enough for a message with 3,000 ranges and as many fields.
const RANGE_COMPARISONS_MAX: usize = 20_000_000;

/// Parts of the parser's refusals of files that Confluent's parser accepts.
const STRICTER_THAN_CONFLUENT: [&str; 11] = [
    "default values",
    "identifiers may not be negative",
    "integer is too large",
    "invalid identifier",
    "invalid string escape",
    "expected value to be",
    "expected a constant, but found '['",
    "expected 'to', ',' or ';', but found '['",
    "fields must have a label",
    "a oneof must have at least one field",
    "message numbers must be between",
];

/// The files of a schema by their names.
pub(super) type Files = BTreeMap<String, FileDescriptorProto>;

struct Resolver(Files);

impl FileResolver for Resolver {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        match (self.0.get(name), well_known::text(name)) {
            (Some(file), _) => Ok(File::from_file_descriptor_proto(file.clone())),
            (None, Some(text)) => File::from_source(name, &text),
            (None, None) => GoogleFileResolver::new().open_file(name),
        }
    }
}

pub(super) fn link(text: &str, imports: &[Import]) -> Result<Protobuf, String> {
    let written = parse(OWN_NAME, text)?;
    let edition_text = editions::has_edition(text).then(|| text.to_owned());
    let mut has_editions = edition_text.is_some();
    let mut files = BTreeMap::from([(OWN_NAME.to_owned(), written.clone())]);
    // The libraries rely on the shape of Google's own files.
    for import in imports.iter().filter(|import| GoogleFileResolver::new().open_file(&import.name).is_err()) {
        let text = match serialized::bytes(&import.text) {
            Some(bytes) => serialized::to_text(&bytes, None).map(|source| source.text),
            None => Ok(import.text.clone()),
        };
        has_editions |= text.as_deref().is_ok_and(editions::has_edition);
        let file = text.and_then(|text| parse(&import.name, &text));
        let file = file.map_err(|error| format!("in the reference {}: {error}", excerpt(&import.name)))?;
        files.entry(import.name.clone()).or_insert(file);
    }
    for file in files.values_mut() {
        prepare(file);
    }
    let mut flaw = None;
    let mut renamed = None;
    let linked = match link_files(&files, false) {
        Ok(linked) => linked,
        Err(error) => {
            renamed = repair::repair(&mut files);
            let Ok(linked) = link_files(&files, true) else { return Err(error) };
            flaw = Some(error);
            linked
        }
    };
    Ok(Protobuf {
        written,
        linked,
        edition_text,
        flaw: flaw.or(has_editions.then(|| NO_EDITIONS.to_owned())),
        renamed,
        is_from_descriptor: false,
        types_with_wrapper: OnceLock::new(),
    })
}

/// Whether the text has the syntax of a file as Confluent's parser sees it.
pub(super) fn is_well_formed(text: &str) -> bool {
    let Err(error) = parse(OWN_NAME, text) else { return true };
    STRICTER_THAN_CONFLUENT.iter().any(|part| error.contains(part))
}

/// Turns the parser's descriptor into that for the linker.
pub(super) fn prepare(file: &mut FileDescriptorProto) {
    file.source_code_info = None;
    file.message_type.iter_mut().for_each(move_entries_to_end);
}

/// The linker never interprets custom options: it panics if their types are malformed, and Confluent accepts those whose
/// definition is not imported. They are encoded with the types of a first run, and given to a second run as bytes.
fn link_files(files: &Files, is_repaired: bool) -> Result<FileDescriptor, String> {
    let defines_options = files.values().any(|file| defines_options(file.package(), &file.message_type));
    let mut plain = files.clone();
    let mut has_more = is_repaired;
    for file in plain.values_mut() {
        each_option_list(file, &mut |list| {
            let is_custom = |option: &UninterpretedOption| option.name.iter().any(|part| part.is_extension);
            has_more |= list.iter().any(is_custom);
            list.retain(|option| !defines_options && !is_custom(option));
        });
        if is_repaired {
            repair::remove_options(file);
        }
    }
    let linked = compile(plain, OWN_NAME)?;
    linked.parent_pool().all_messages().filter(MessageDescriptor::is_map_entry).try_for_each(check_entry)?;
    if defines_options || !has_more {
        return Ok(linked);
    }
    // This fails if two extensions have one number. Only the options of `linked` are missing then.
    Ok(with_options(files, linked.parent_pool()).unwrap_or(linked))
}

fn with_options(files: &Files, types: &DescriptorPool) -> Option<FileDescriptor> {
    let mut pool = DescriptorPool::new();
    // Each file comes after its imports.
    for file in types.files() {
        let bytes = match files.get(file.name()) {
            Some(written) => option_bytes::encode(written, types),
            None => file.encode_to_vec(),
        };
        pool.decode_file_descriptor_proto(bytes.as_slice()).ok()?;
    }
    pool.get_file_by_name(OWN_NAME)
}

/// Whether the messages take the place of those in Google's `descriptor.proto`.
fn defines_options(scope: &str, messages: &[DescriptorProto]) -> bool {
    messages.iter().any(|message| match scope {
        "google.protobuf" => message.name().ends_with("Options"),
        "" | "google" => defines_options(&qualify(scope, message.name()), &message.nested_type),
        _ => false,
    })
}

pub(super) fn compile(files: Files, name: &str) -> Result<FileDescriptor, String> {
    let mut compiler = protox::Compiler::with_file_resolver(Resolver(files));
    compiler.open_file(name).map_err(|error| match error.is_file_not_found() {
        true => format!("{}: add a reference of that name", excerpt(error)),
        false => excerpt(error),
    })?;
    compiler.descriptor_pool().get_file_by_name(name).ok_or_else(|| "the file is empty".to_owned())
}

fn parse(name: &str, text: &str) -> Result<FileDescriptorProto, String> {
    let proto2 = editions::has_edition(text).then(|| editions::as_proto2(text)).transpose()?;
    let text = proto2.as_deref().unwrap_or(text);
    let parsed = File::from_source(name, text);
    let parsed = parsed.or_else(|error| {
        with_small_integers(text).and_then(|text| File::from_source(name, &text).ok()).ok_or(error)
    });
    let file = parsed.map_err(|error| {
        let described = format!("{error:?}");
        excerpt(
            described
                .strip_prefix(&format!("{name}:"))
                .map_or(described.clone(), |rest| format!("line {rest}")),
        )
    })?;
    let mut file = file.file_descriptor_proto().clone();
    check_size(&file)?;
    if proto2.is_some() {
        editions::apply_features(&mut file);
    }
    let mut result = Ok(());
    each_option_list(&mut file, &mut |list| {
        result = result.clone().and_then(|()| list.iter().try_for_each(options::check))
    });
    result.map(|()| file)
}

/// The stored text has two valid integers that the parser refuses: all digits of a default such as `1e30`, and the last
/// number of a message set. Gives the text with other spellings of them, if it has any.
fn with_small_integers(text: &str) -> Option<String> {
    const DEFAULT: &str = "default = ";
    let mut parts = text.split(DEFAULT);
    let mut result = parts.next()?.to_owned();
    for part in parts {
        let end = part.find(|character: char| character != '-' && !character.is_ascii_digit());
        let (integer, rest) = part.split_at(end.unwrap_or(part.len()));
        let digits = integer.trim_start_matches('-');
        let is_too_large = !digits.is_empty() && digits.parse::<u64>().is_err() && !rest.starts_with('.');
        result.extend([DEFAULT, integer, if is_too_large { ".0" } else { "" }, rest]);
    }
    if result.contains("message_set_wire_format") {
        result = result.replace(" to 2147483646", " to max");
    }
    (result != text).then_some(result)
}

pub(super) fn check_size(file: &FileDescriptorProto) -> Result<(), String> {
    let services = file.service.iter().map(|service| service.name().len());
    let inner =
        file.message_type.iter().map(longest_name).chain(file.enum_type.iter().map(|each| each.name().len()));
    if file.package().len() + inner.chain(services).max().unwrap_or(0) > FULL_NAME_BYTES_MAX {
        return Err(format!("a full name is longer than {FULL_NAME_BYTES_MAX} bytes"));
    }
    if range_comparisons(&file.message_type, &file.enum_type) > RANGE_COMPARISONS_MAX {
        return Err("there are too many reserved and extension ranges. Join adjacent ones".to_owned());
    }
    Ok(())
}

/// The library compares each range of a type with its other ranges and with each of its fields or values.
fn range_comparisons(messages: &[DescriptorProto], enums: &[EnumDescriptorProto]) -> usize {
    let mut sum = 0;
    for message in messages {
        let ranges = message.reserved_range.len() + message.extension_range.len();
        sum += ranges * (ranges + message.field.len());
        sum += range_comparisons(&message.nested_type, &message.enum_type);
    }
    for each in enums {
        let ranges = each.reserved_range.len();
        sum += ranges * (ranges + each.value.len());
    }
    sum
}

fn longest_name(message: &DescriptorProto) -> usize {
    let inner = message
        .nested_type
        .iter()
        .map(longest_name)
        .chain(message.enum_type.iter().map(|each| each.name().len()));
    1 + message.name().len() + inner.max().unwrap_or(0)
}

/// Message indexes count only the messages that are written.
fn move_entries_to_end(message: &mut DescriptorProto) {
    message.nested_type.sort_by_key(is_generated_entry);
    message.nested_type.iter_mut().for_each(move_entries_to_end);
}

fn check_entry(entry: MessageDescriptor) -> Result<(), String> {
    let is_key =
        |kind| !matches!(kind, Kind::Message(_) | Kind::Enum(_) | Kind::Bytes | Kind::Float | Kind::Double);
    let is_single = entry.fields().all(|field| field.cardinality() != prost_reflect::Cardinality::Repeated);
    if is_single
        && entry.fields().len() == 2
        && entry.get_field(2).is_some()
        && entry.get_field(1).is_some_and(|key| is_key(key.kind()))
    {
        return Ok(());
    }
    Err(format!("the map entry {} must have a key as field 1 and a value as field 2", entry.full_name()))
}

type Visitor<'a> = dyn FnMut(&mut Vec<UninterpretedOption>) + 'a;

/// Calls the visitor with the options of each of the descriptors.
macro_rules! visit {
    ($visitor:ident, $descriptors:expr) => {
        $descriptors
            .into_iter()
            .flat_map(|each| &mut each.options)
            .for_each(|options| $visitor(&mut options.uninterpreted_option))
    };
}

pub(super) fn each_option_list(file: &mut FileDescriptorProto, visitor: &mut Visitor) {
    visit!(visitor, [&mut *file]);
    visit!(visitor, &mut file.extension);
    visit!(visitor, &mut file.service);
    visit!(visitor, file.service.iter_mut().flat_map(|service| &mut service.method));
    in_types(&mut file.message_type, &mut file.enum_type, visitor);
}

fn in_types(messages: &mut [DescriptorProto], enums: &mut [EnumDescriptorProto], visitor: &mut Visitor) {
    visit!(visitor, &mut *enums);
    visit!(visitor, enums.iter_mut().flat_map(|each| &mut each.value));
    visit!(visitor, &mut *messages);
    for message in messages {
        visit!(visitor, message.field.iter_mut().chain(&mut message.extension));
        visit!(visitor, &mut message.oneof_decl);
        visit!(visitor, &mut message.extension_range);
        in_types(&mut message.nested_type, &mut message.enum_type, visitor);
    }
}
