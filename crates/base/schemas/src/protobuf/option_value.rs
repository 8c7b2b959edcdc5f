//! The value of a Protobuf option as a tree, read from the text format and written one member a line.

use std::iter::Peekable;

use prost_reflect::prost_types::UninterpretedOption;

use super::options::{DEPTH_MAX, lines, quote};

/// A field's name, or the name of an extension or of an `Any`'s type in square brackets, with its value.
pub(super) type Member = (String, Value);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Value {
    /// A number, a boolean, an enum's value, or a message that is not in the text format. It is written as it is.
    Word(String),
    Bytes(Vec<u8>),
    List(Vec<Value>),
    Message(Vec<Member>),
}

impl Value {
    pub fn of(option: &UninterpretedOption) -> Value {
        Value::read(option, true)
    }

    /// The value for the stored text. A message with a name in brackets or with adjacent strings stays on one line,
    /// because the ids of stored schemas depend on that spelling.
    pub fn for_stored_text(option: &UninterpretedOption) -> Value {
        Value::read(option, false)
    }

    fn read(option: &UninterpretedOption, reads_rare_forms: bool) -> Value {
        if let Some(bytes) = &option.string_value {
            return Value::Bytes(bytes.clone());
        }
        let word = None
            .or_else(|| option.identifier_value.clone())
            .or_else(|| option.positive_int_value.map(|number| number.to_string()))
            .or_else(|| option.negative_int_value.map(|number| number.to_string()))
            .or_else(|| option.double_value.map(|number| format!("{number:?}")));
        if let Some(word) = word {
            return Value::Word(word);
        }
        let text = option.aggregate_value();
        let mut parser = Parser { tokens: tokens(text).peekable(), reads_rare_forms };
        parser.message(None, 0).unwrap_or_else(|| Value::Word(format!("{{ {text} }}")))
    }

    pub fn text(&self) -> String {
        match self {
            Value::Word(word) => word.clone(),
            Value::Bytes(bytes) => quote(bytes),
            Value::List(items) => lines('[', items.iter().map(Value::text), ']'),
            Value::Message(members) => {
                lines('{', members.iter().map(|(name, value)| format!("{name}: {}", value.text())), '}')
            }
        }
    }
}

/// Strings, words with their signs and points, and single other characters.
pub(super) fn tokens(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        text = text.trim_start();
        let is_word = |character: char| character.is_alphanumeric() || "_.+-".contains(character);
        let mut is_escaped = false;
        let mut ends_string = |character| {
            let is_end = character == '"' && !is_escaped;
            is_escaped = character == '\\' && !is_escaped;
            is_end
        };
        let length = match text.chars().next()? {
            '"' => text[1..].find(&mut ends_string).map_or(text.len(), |inner| inner + 2),
            first if is_word(first) => text.find(|character| !is_word(character)).unwrap_or(text.len()),
            first => first.len_utf8(),
        };
        let token;
        (token, text) = text.split_at(length);
        Some(token)
    })
}

struct Parser<'a, Tokens: Iterator<Item = &'a str>> {
    tokens: Peekable<Tokens>,
    reads_rare_forms: bool,
}

impl<'a, Tokens: Iterator<Item = &'a str>> Parser<'a, Tokens> {
    fn message(&mut self, end: Option<&str>, depth: usize) -> Option<Value> {
        let mut members = Vec::new();
        loop {
            let first = self.tokens.next();
            if first == end {
                return Some(Value::Message(members));
            }
            let name = self.name(first?)?;
            self.tokens.next_if_eq(&":");
            members.push((name, self.value(depth + 1)?));
            self.tokens.next_if(|token| [",", ";"].contains(token));
        }
    }

    fn name(&mut self, first: &str) -> Option<String> {
        let is_identifier =
            |token: &str| token.starts_with(|start: char| start.is_alphabetic() || start == '_');
        if is_identifier(first) {
            return Some(first.to_owned());
        }
        if first != "[" || !self.reads_rare_forms {
            return None;
        }
        let mut name = String::from("[");
        loop {
            name += self.tokens.next_if(|token| is_identifier(token))?;
            name += self.tokens.next_if(|token| [".", "/", "]"].contains(token))?;
            if name.ends_with(']') {
                return Some(name);
            }
        }
    }

    fn value(&mut self, depth: usize) -> Option<Value> {
        // Each message may be an item of a list.
        if depth > 2 * DEPTH_MAX {
            return None;
        }
        match self.tokens.next()? {
            "{" => self.message(Some("}"), depth),
            "<" => self.message(Some(">"), depth),
            "[" => {
                let mut items = Vec::new();
                while self.tokens.next_if_eq(&"]").is_none() {
                    items.push(self.value(depth + 1)?);
                    self.tokens.next_if_eq(&",");
                }
                Some(Value::List(items))
            }
            "-" => self.tokens.next_if(|token| is_word(token)).map(|word| Value::Word(format!("-{word}"))),
            string if string.starts_with('"') => Some(self.strings(string)),
            word => is_word(word).then(|| Value::Word(word.to_owned())),
        }
    }

    /// Adjacent strings are one string.
    fn strings(&mut self, first: &str) -> Value {
        let mut bytes = unescape(first);
        while self.reads_rare_forms
            && let Some(next) = self.tokens.next_if(|token| token.starts_with('"'))
        {
            bytes.extend(unescape(next));
        }
        Value::Bytes(bytes)
    }
}

fn is_word(token: &str) -> bool {
    token.ends_with(|last: char| last.is_alphanumeric() || last == '_')
}

/// The bytes of a string, with the escapes that the libraries write.
fn unescape(literal: &str) -> Vec<u8> {
    let mut rest = literal.as_bytes().get(1..literal.len() - 1).unwrap_or_default();
    let mut bytes = Vec::new();
    while let Some(byte) = rest.split_off_first() {
        let digits = rest;
        let escaped = if *byte == b'\\' { rest.split_off_first() } else { None };
        let number = |digits: &[u8], radix| u8::from_str_radix(str::from_utf8(digits).ok()?, radix).ok();
        bytes.push(match escaped {
            None => *byte,
            Some(b'n') => b'\n',
            Some(b'r') => b'\r',
            Some(b't') => b'\t',
            Some(b'x') => rest.split_off(..2).and_then(|digits| number(digits, 16)).unwrap_or(b'?'),
            Some(b'0'..=b'3') => rest.split_off(..2).and_then(|_| number(&digits[..3], 8)).unwrap_or(b'?'),
            Some(other) => *other,
        });
    }
    bytes
}
