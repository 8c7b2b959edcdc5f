//! The text of Protobuf's options.

use prost_reflect::prost_types::UninterpretedOption;

use super::option_value::{Value, tokens};
use super::text::indent;

/// The deepest nesting of messages in an option.
pub(super) const DEPTH_MAX: usize = 20;

/// An option's name and the text of its value.
pub(super) type Setting = (String, String);

/// Refuses an option that would drive the linker too deep.
pub(super) fn check(option: &UninterpretedOption) -> Result<(), String> {
    let mut depth = option.name.len();
    for token in tokens(option.aggregate_value()) {
        match token {
            "{" | "<" => depth += 1,
            "}" | ">" => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth > DEPTH_MAX {
            break;
        }
    }
    if depth > DEPTH_MAX {
        Err(format!("an option is nested deeper than {DEPTH_MAX} levels"))
    } else {
        Ok(())
    }
}

/// The option as it is written.
pub(super) fn setting(option: &UninterpretedOption) -> Setting {
    (name(option), Value::for_stored_text(option).text())
}

pub(super) fn name(option: &UninterpretedOption) -> String {
    let parts = option.name.iter().map(|part| match part.is_extension {
        true => format!("({})", part.name_part),
        false => part.name_part.clone(),
    });
    parts.collect::<Vec<_>>().join(".")
}

/// Whether the option is one of those in `confluent/meta.proto`.
pub(super) fn is_confluents(name: &str) -> bool {
    name.starts_with("(confluent.") || name.starts_with("(.confluent.")
}

pub(super) fn quote(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            match "\x07\x08\x0c\n\r\t\x0b\\'\"".find(character) {
                Some(position) => text.extend(['\\', char::from(b"abfnrtv\\'\""[position])]),
                None if character == '\0' => text.push_str("\\000"),
                None => text.push(character),
            }
        }
        text.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }
    text + "\""
}

/// Writes one item a line, with commas between them.
pub(super) fn lines(open: char, items: impl Iterator<Item = String>, close: char) -> String {
    format!("{open}\n{}{close}", indent(&items.collect::<Vec<_>>().join(",\n")))
}
