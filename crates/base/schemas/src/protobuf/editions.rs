//! Files with `edition = "2023"` or later, which the libraries do not know. The parser gets such a file as proto2, which
//! has all its statements. The linker gets it as proto3, in which each field can have its presence or lack it.
//!
//! The features `field_presence` and `message_encoding` are applied, whose defaults are the same in all these editions.
//! As in proto3, each enum is open and each string must be UTF-8.

use std::collections::BTreeSet;

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FieldDescriptorProto,
    FileDescriptorProto, UninterpretedOption,
};

use super::size::string_length;
use super::{is_generated_entry, link, options};
use crate::excerpt;

const EDITIONS: [&str; 3] = ["2023", "2024", "2026"];
/// The statements of a message that are no fields without a label.
const KEYWORDS: [&str; 10] = [
    "message",
    "enum",
    "oneof",
    "extend",
    "extensions",
    "reserved",
    "option",
    "repeated",
    "optional",
    "required",
];

/// The words, strings and signs of a text, each with its start.
fn tokens(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | 0x80..);
    let mut end = 0;
    std::iter::from_fn(move || {
        loop {
            let start = end;
            let rest = text.as_bytes().get(start..)?;
            let until = |mark: &[u8]| rest.windows(mark.len()).skip(2).position(|window| window == mark);
            let (length, is_token) = match rest {
                [] => return None,
                [b'/', b'/', ..] => (until(b"\n").map_or(rest.len(), |at| at + 3), false),
                [b'/', b'*', ..] => (until(b"*/").map_or(rest.len(), |at| at + 4), false),
                [quote @ (b'"' | b'\''), inner @ ..] => (1 + string_length(inner, *quote), true),
                [first, ..] => (
                    rest.iter().take_while(|byte| is_word(byte)).count().max(1),
                    !first.is_ascii_whitespace(),
                ),
            };
            end += length;
            if is_token {
                return Some((start, text.get(start..end)?));
            }
        }
    })
}

pub(super) fn has_edition(text: &str) -> bool {
    tokens(text).next().is_some_and(|(_, word)| word == "edition")
}

/// The text for the parser. Its lines keep their numbers.
pub(super) fn as_proto2(text: &str) -> Result<String, String> {
    let mut result = String::new();
    let mut copied = 0;
    let mut replace = |(start, old): (usize, &str), new: &str| {
        result.extend([&text[copied..start], new]);
        copied = start + old.len();
    };
    // The first word of each open block.
    let mut blocks = Vec::new();
    let mut statement = Vec::new();
    let mut brackets = 0_usize;
    for token in tokens(text) {
        let first = statement.first().map(|(_, word)| *word);
        match token.1 {
            "[" => brackets += 1,
            "]" => brackets = brackets.saturating_sub(1),
            // The value of an option can have braces and semicolons too.
            "{" if brackets > 0 || first == Some("option") => brackets += 1,
            "}" if brackets > 0 => brackets -= 1,
            ";" | "{" | "}" if brackets == 0 => {
                statement.push(token);
                let has_labels = matches!(blocks.last(), Some(&("message" | "extend")));
                let keyword = rewrite(&statement, has_labels, &mut replace)?;
                match token.1 {
                    "{" => blocks.push(keyword),
                    "}" => drop(blocks.pop()),
                    _ => {}
                }
                statement.clear();
                continue;
            }
            _ => {}
        }
        statement.push(token);
    }
    Ok(result + &text[copied..])
}

/// Rewrites one statement, which ends with `;`, `{` or `}`. Returns its keyword.
fn rewrite<'a>(
    statement: &[(usize, &'a str)],
    has_labels: bool,
    replace: &mut dyn FnMut((usize, &str), &str),
) -> Result<&'a str, String> {
    let unquoted = |text: &'a str| text.trim_matches(['"', '\'']);
    // Features of programming languages, which only options use.
    let is_features = |path| {
        unquoted(path).strip_prefix("google/protobuf/").is_some_and(|name| name.ends_with("_features.proto"))
    };
    match *statement {
        [keyword @ (_, "edition"), (_, "="), year, _] if !has_labels && year.1.starts_with(['"', '\'']) => {
            if !EDITIONS.contains(&unquoted(year.1)) {
                return Err(format!("the edition {} is not one of {}", excerpt(year.1), EDITIONS.join(", ")));
            }
            replace(keyword, "syntax");
            replace(year, "'proto2'");
        }
        [(_, "import"), (_, second), ..] if !has_labels && (second == "option" || is_features(second)) => {
            for token in statement {
                replace(*token, "");
            }
        }
        [visibility @ (_, "export" | "local"), (_, keyword @ ("message" | "enum")), _, (_, "{")] => {
            replace(visibility, "");
            return Ok(keyword);
        }
        [(_, "reserved"), ref rest @ ..] => {
            let is_name =
                |word: &str| word.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_');
            if rest.first().is_some_and(|(_, word)| is_name(word)) {
                for name in rest.iter().filter(|(_, word)| is_name(word)) {
                    replace(*name, &format!("'{}'", name.1));
                }
            }
        }
        [(_, "map"), (_, "<"), ..] => {}
        [(start, first), _, ..] if has_labels && !KEYWORDS.contains(&first) => {
            replace((start, ""), "optional ")
        }
        _ => {}
    }
    Ok(statement.first().map_or("", |(_, word)| word))
}

/// Only a file and a field can set these.
#[derive(Clone, Copy, Default)]
struct Features {
    is_implicit: bool,
    is_required: bool,
    is_delimited: bool,
}

fn is_feature(option: &UninterpretedOption) -> bool {
    option.name.first().is_some_and(|part| !part.is_extension && part.name_part == "features")
}

impl Features {
    /// No two features share the name of a value, so `features.name = VALUE` and `features = {name: VALUE}` read alike.
    fn with(mut self, options: Option<&Vec<UninterpretedOption>>) -> Features {
        for option in options.into_iter().flatten().filter(|option| is_feature(option)) {
            for (_, word) in tokens(option.identifier_value()).chain(tokens(option.aggregate_value())) {
                match word {
                    "EXPLICIT" | "IMPLICIT" | "LEGACY_REQUIRED" => {
                        self.is_implicit = word == "IMPLICIT";
                        self.is_required = word == "LEGACY_REQUIRED";
                    }
                    "LENGTH_PREFIXED" | "DELIMITED" => self.is_delimited = word == "DELIMITED",
                    _ => {}
                }
            }
        }
        self
    }

    fn apply(self, field: &mut FieldDescriptorProto) {
        let own = self.with(field.options.as_ref().map(|options| &options.uninterpreted_option));
        // The parser gives a named type no kind. The linker ignores this one if it finds an enum.
        if own.is_delimited && field.r#type.is_none() {
            field.set_type(Type::Group);
        }
        if field.label() != Label::Repeated && field.oneof_index.is_none() && !own.is_implicit {
            field.proto3_optional = Some(true);
        }
        if own.is_required {
            field.set_label(Label::Required);
        }
    }
}

/// Turns the parser's descriptor of [`as_proto2`] into one with the meaning of the edition.
pub(super) fn apply_features(file: &mut FileDescriptorProto) {
    let features =
        Features::default().with(file.options.as_ref().map(|options| &options.uninterpreted_option));
    for field in &mut file.extension {
        features.apply(field);
    }
    let mut enums = Vec::from_iter(&mut file.enum_type);
    let mut messages = Vec::from_iter(&mut file.message_type);
    while let Some(message) = messages.pop() {
        // Maps keep their encoding, whatever the features are.
        let (entries, nested): (Vec<_>, Vec<_>) =
            message.nested_type.iter_mut().partition(|nested| is_entry(nested));
        let entries: BTreeSet<&str> = entries.iter().map(|entry| entry.name()).collect();
        for field in message.field.iter_mut().chain(&mut message.extension) {
            if !field.type_name().rsplit('.').next().is_some_and(|name| entries.contains(name)) {
                features.apply(field);
            }
        }
        enums.extend(&mut message.enum_type);
        messages.extend(nested);
    }
    enums.into_iter().for_each(begin_with_zero);
    link::each_option_list(file, &mut |list| list.retain(|option| !is_feature(option)));
    file.syntax = Some("proto3".to_owned());
}

/// The text that is made from a descriptor has the entries of maps as messages with an option.
fn is_entry(message: &DescriptorProto) -> bool {
    let mut written = message.options.iter().flat_map(|options| &options.uninterpreted_option);
    is_generated_entry(message)
        || written.any(|option| options::name(option) == "map_entry" && option.identifier_value() == "true")
}

/// Whether the name of an enum's value is from [`begin_with_zero`], and not from the schema.
pub(super) fn is_added_zero(name: &str) -> bool {
    name.ends_with("#0")
}

/// The linker asks this of proto3. Only a closed enum can begin otherwise, and its fields have presence, so no JSON
/// shows its default.
fn begin_with_zero(each: &mut EnumDescriptorProto) {
    match each.value.iter().position(|value| value.number() == 0) {
        Some(zero) => each.value[..=zero].rotate_right(1),
        None => {
            let name = Some(format!("{}#0", each.name()));
            each.value.insert(0, EnumValueDescriptorProto { name, number: Some(0), options: None });
        }
    }
}
