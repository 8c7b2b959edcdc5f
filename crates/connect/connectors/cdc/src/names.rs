//! The names of tables, topics, schemas and fields.

use std::fmt;
use std::sync::Arc;

const TOPIC_LENGTH_MAX: usize = 249;

/// A table's full name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TableId {
    /// The schema in PostgreSQL, the database in MySQL.
    pub namespace: String,
    /// The name in the namespace.
    pub name: String,
}

impl TableId {
    /// The table `namespace.name`.
    pub fn new(namespace: impl Into<String>, name: impl Into<String>) -> TableId {
        TableId { namespace: namespace.into(), name: name.into() }
    }

    /// Reads `namespace.name`, with or without a catalog before it. A part may stand in double quotes or backticks.
    pub(crate) fn parse(text: &str) -> Option<TableId> {
        let (mut parts, mut part, mut quote) = (Vec::new(), String::new(), None);
        let mut characters = text.trim().chars().peekable();
        while let Some(character) = characters.next() {
            match (quote, character) {
                (None, '"' | '`') => quote = Some(character),
                (None, '.') => parts.push(std::mem::take(&mut part)),
                (Some(open), _) if open == character && characters.next_if_eq(&open).is_none() => {
                    quote = None
                }
                _ => part.push(character),
            }
        }
        let namespace = parts.pop()?;
        let is_valid = quote.is_none() && parts.len() <= 1 && !namespace.is_empty() && !part.is_empty();
        is_valid.then(|| TableId::new(namespace, part))
    }

    /// The text that [`TableId::parse`] reads back. It has quotes only where they are needed.
    pub(crate) fn quoted(&self) -> String {
        let quote = |part: &str| match part.contains(['.', '"', '`']) || part.trim() != part {
            true => format!("\"{}\"", part.replace('"', "\"\"")),
            false => part.to_owned(),
        };
        format!("{}.{}", quote(&self.namespace), quote(&self.name))
    }
}

impl fmt::Display for TableId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.namespace, self.name)
    }
}

pub(crate) fn is_topic_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '.' | '_' | '-')
}

/// The name with a replacement for each character that Kafka forbids.
pub(crate) fn topic(name: &str, in_unicode: bool) -> Arc<str> {
    let is_valid = |character| is_topic_character(character) && !(in_unicode && character == '_');
    let mut topic = replace(name, in_unicode, |_, character| is_valid(character));
    topic.truncate(TOPIC_LENGTH_MAX);
    topic.into()
}

/// `schema.name.adjustment.mode` and `field.name.adjustment.mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Adjustment {
    None,
    Avro,
    AvroUnicode,
}

impl Adjustment {
    pub fn named(name: &str) -> Adjustment {
        match name {
            "avro" => Adjustment::Avro,
            "avro_unicode" => Adjustment::AvroUnicode,
            _ => Adjustment::None,
        }
    }

    pub fn schema(self, name: &str) -> String {
        self.adjust(name, true)
    }

    pub fn field(self, name: &str) -> String {
        self.adjust(name, false)
    }

    fn adjust(self, name: &str, allows_dots: bool) -> String {
        let in_unicode = self == Adjustment::AvroUnicode;
        let is_valid = |index: usize, character: char| match character {
            '_' => !in_unicode,
            '.' => index > 0 && allows_dots,
            '0'..='9' => index > 0,
            _ => character.is_ascii_alphabetic(),
        };
        match self {
            Adjustment::None => name.to_owned(),
            Adjustment::Avro if name.starts_with(|first: char| first.is_ascii_digit()) => {
                replace(&format!("_{name}"), false, is_valid)
            }
            _ => replace(name, in_unicode, is_valid),
        }
    }
}

/// Replaces each invalid UTF-16 unit, as Java does, by `_` or by `_u` and its number.
fn replace(name: &str, in_unicode: bool, is_valid: impl Fn(usize, char) -> bool) -> String {
    let mut replaced = String::with_capacity(name.len());
    for (index, unit) in name.encode_utf16().enumerate() {
        match char::from_u32(unit.into()).filter(|character| is_valid(index, *character)) {
            Some(character) => replaced.push(character),
            None if !in_unicode => replaced.push('_'),
            None if unit < 0x100 => replaced += &format!("_u00{unit:x}"),
            None => replaced += &format!("_u{unit:x}"),
        }
    }
    replaced
}

/// The first names with commas between them, and the number of the others.
pub fn listing(names: &[impl ToString]) -> String {
    const SHOWN_MAX: usize = 10;
    let shown: Vec<String> = names.iter().take(SHOWN_MAX).map(ToString::to_string).collect();
    match names.len() - shown.len() {
        0 => shown.join(", "),
        others => format!("{} and {others} more", shown.join(", ")),
    }
}
