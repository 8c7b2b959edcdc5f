//! The text of Protobuf's options. A message as the value of an option is parsed again, to be written one member a line.

use std::iter::Peekable;

use prost_reflect::prost_types::UninterpretedOption;

use super::text::indent;

const DEPTH_MAX: usize = 20;

/// An option's name and the text of its value.
pub(super) type Setting = (String, String);

/// Refuses an option that would drive the linker too deep.
pub(super) fn check(option: &UninterpretedOption) -> Result<(), String> {
    let mut depth = option.name.len();
    for token in tokens(option.aggregate_value()) {
        match token {
            "{" | "[" | "<" => depth += 1,
            "}" | "]" | ">" => depth = depth.saturating_sub(1),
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

pub(super) fn setting(option: &UninterpretedOption, normalize: bool) -> Setting {
    let parts = option.name.iter().map(|part| match part.is_extension {
        true => format!("({})", part.name_part),
        false => part.name_part.clone(),
    });
    let value = None
        .or_else(|| option.identifier_value.clone())
        .or_else(|| option.positive_int_value.map(|number| number.to_string()))
        .or_else(|| option.negative_int_value.map(|number| number.to_string()))
        .or_else(|| option.double_value.map(|number| format!("{number:?}")))
        .or_else(|| option.string_value.as_deref().map(quote))
        .unwrap_or_else(|| aggregate(option.aggregate_value(), normalize));
    (parts.collect::<Vec<_>>().join("."), value)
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

fn aggregate(text: &str, normalize: bool) -> String {
    let mut parser = Aggregate { tokens: tokens(text).peekable(), normalize };
    // What this parser does not know, such as an extension's name in brackets, stays on one line.
    parser.message(None, 0).unwrap_or_else(|| format!("{{ {text} }}"))
}

/// Strings, words with their signs and points, and single other characters.
fn tokens(mut text: &str) -> impl Iterator<Item = &str> {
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

struct Aggregate<'a, Tokens: Iterator<Item = &'a str>> {
    tokens: Peekable<Tokens>,
    normalize: bool,
}

impl<'a, Tokens: Iterator<Item = &'a str>> Aggregate<'a, Tokens> {
    fn message(&mut self, end: Option<&str>, depth: usize) -> Option<String> {
        let mut members = Vec::new();
        loop {
            let name = self.tokens.next();
            if name == end {
                break;
            }
            let name =
                name.filter(|name| name.starts_with(|first: char| first.is_alphabetic() || first == '_'))?;
            self.tokens.next_if_eq(&":");
            members.push((name, self.value(depth + 1)?));
            self.tokens.next_if(|token| [",", ";"].contains(token));
        }
        if self.normalize {
            members.sort_by_key(|member| member.0);
        }
        Some(lines('{', members.iter().map(|(name, value)| format!("{name}: {value}")), '}'))
    }

    fn value(&mut self, depth: usize) -> Option<String> {
        match self.tokens.next().filter(|_| depth <= DEPTH_MAX)? {
            "{" => self.message(Some("}"), depth),
            "<" => self.message(Some(">"), depth),
            "[" => {
                let mut items = Vec::new();
                while self.tokens.next_if_eq(&"]").is_none() {
                    items.push(self.value(depth + 1)?);
                    self.tokens.next_if_eq(&",");
                }
                Some(lines('[', items.into_iter(), ']'))
            }
            "-" => Some(format!("-{}", self.value(depth + 1)?)),
            string if string.starts_with('"') => Some(unescape_utf8(string)),
            word => {
                word.ends_with(|last: char| last.is_alphanumeric() || last == '_').then(|| word.to_owned())
            }
        }
    }
}

/// The libraries escape each byte outside ASCII. This writes them as characters again.
fn unescape_utf8(literal: &str) -> String {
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
    quote(&bytes)
}

/// Writes one item a line, with commas between them.
pub(super) fn lines(open: char, items: impl Iterator<Item = String>, close: char) -> String {
    format!("{open}\n{}{close}", indent(&items.collect::<Vec<_>>().join(",\n")))
}
