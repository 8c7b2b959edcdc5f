//! JSON as Kafka's Jackson reads it. `serde_json` would differ in three ways: here a number keeps all its digits, it may
//! have leading zeros, and whatever follows the first value is ignored.

use std::borrow::Cow;

use connect_api::{Bytes, Error, Result};

use crate::charset::Charset;
use crate::losses::Change;

const DEPTH_MAX: usize = 200;
const NUMBER_BYTES_MAX: usize = 1000;

/// A value that points into the text.
#[derive(Debug, PartialEq)]
pub enum Node<'a> {
    /// The text is blank.
    Missing,
    Null,
    Boolean(bool),
    Integer(&'a str),
    Fraction(&'a str),
    String(Cow<'a, str>),
    Array(Vec<Node<'a>>),
    Object(Vec<(Cow<'a, str>, Node<'a>)>),
}

impl<'a> Node<'a> {
    /// The last member with this name.
    pub fn get(&self, name: &str) -> Option<&Node<'a>> {
        self.members().iter().rfind(|(key, _)| key == name).map(|(_, node)| node)
    }

    pub fn members(&self) -> &[(Cow<'a, str>, Node<'a>)] {
        if let Node::Object(members) = self { members } else { &[] }
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Node::String(text) = self { Some(text) } else { None }
    }

    /// Jackson's name of the type, which Kafka's messages have.
    pub fn type_name(&self) -> &'static str {
        match self {
            Node::Missing => "MISSING",
            Node::Null => "NULL",
            Node::Boolean(_) => "BOOLEAN",
            Node::Integer(_) | Node::Fraction(_) => "NUMBER",
            Node::String(_) => "STRING",
            Node::Array(_) => "ARRAY",
            Node::Object(_) => "OBJECT",
        }
    }
}

/// The text of UTF-8 or UTF-16, with or without a byte order mark.
pub(crate) fn text_of(bytes: &Bytes) -> Result<Cow<'_, str>> {
    let charset = match bytes[..] {
        [0xfe, 0xff, ..] | [0xff, 0xfe, ..] | [0, 1..=255, ..] => Charset::Utf16,
        [1..=255, 0, ..] => Charset::Utf16Little,
        [0, 0, _, _, _, ..] => {
            return Err(invalid("it starts with a schema id, so use the converter of its format"));
        }
        _ => {
            let text = std::str::from_utf8(bytes)
                .map_err(|error| invalid(format_args!("it is not UTF-8 ({error})")))?;
            return Ok(text.strip_prefix('\u{feff}').unwrap_or(text).into());
        }
    };
    let text = charset.decode(bytes);
    if !charset.is_intact(bytes, &text) {
        return Err(invalid("it is neither UTF-8 nor UTF-16"));
    }
    Ok(String::from(text).into())
}

fn invalid(why: impl std::fmt::Display) -> Error {
    Error::data(format_args!(
        "Converting byte[] to Kafka Connect data failed due to serialization error: {why}"
    ))
}

/// Reads JSON, and keeps the text of its numbers.
pub struct Parser<'a> {
    text: &'a str,
    at: usize,
    depth: usize,
    has_lone_surrogate: bool,
}

impl<'a> Parser<'a> {
    pub fn new(text: &'a str) -> Parser<'a> {
        Parser { text, at: 0, depth: 0, has_lone_surrogate: false }
    }

    pub fn document(&mut self) -> Result<Node<'a>> {
        if self.next_token().is_none() { Ok(Node::Missing) } else { self.value() }
    }

    /// The value, if the text is one valid value and nothing more.
    pub fn exact_document(&mut self) -> Option<Node<'a>> {
        let node = self.value().ok()?;
        self.loss().is_none().then_some(node)
    }

    /// What the values that were read lack of the whole text.
    pub(crate) fn loss(&self) -> Option<Change> {
        // Programs in C often send the zero that ends their string.
        if self.rest().iter().any(|byte| *byte > b' ') {
            return Some(Change::TrailingText);
        }
        self.has_lone_surrogate.then_some(Change::InvalidText)
    }

    pub fn value_and_text(&mut self) -> Result<(Node<'a>, &'a str)> {
        self.next_token();
        let start = self.at;
        Ok((self.value()?, &self.text[start..self.at]))
    }

    pub fn value(&mut self) -> Result<Node<'a>> {
        match self.next_token() {
            Some(b'"') => self.string().map(Node::String),
            Some(b'-' | b'0'..=b'9') => self.number(),
            _ if self.accept(b'{') => {
                let mut members = Vec::new();
                self.members(|parser, name| parser.value().map(|node| members.push((name, node))))?;
                Ok(Node::Object(members))
            }
            _ if self.accept(b'[') => {
                let mut items = Vec::new();
                self.items(b']', |parser| parser.value().map(|node| items.push(node)))?;
                Ok(Node::Array(items))
            }
            _ if self.accept_word("null") => Ok(Node::Null),
            _ if self.accept_word("true") => Ok(Node::Boolean(true)),
            _ if self.accept_word("false") => Ok(Node::Boolean(false)),
            _ => Err(self.expected("a value")),
        }
    }

    /// After an opening brace: calls `member` with each name, to read the value.
    pub fn members(&mut self, mut member: impl FnMut(&mut Self, Cow<'a, str>) -> Result<()>) -> Result<()> {
        self.items(b'}', |parser| {
            let name = if parser.next_token() == Some(b'"') {
                parser.string()?
            } else {
                Err(parser.expected("a name"))?
            };
            if parser.accept(b':') { member(parser, name) } else { Err(parser.expected("a colon")) }
        })
    }

    pub fn accept(&mut self, byte: u8) -> bool {
        let is_next = self.next_token() == Some(byte);
        self.at += usize::from(is_next);
        is_next
    }

    pub fn accept_text(&mut self, text: &str) -> bool {
        self.next_token();
        let is_next = self.rest().starts_with(text.as_bytes());
        self.at += if is_next { text.len() } else { 0 };
        is_next
    }

    fn accept_word(&mut self, word: &str) -> bool {
        let is_longer = self
            .rest()
            .get(word.len())
            .is_some_and(|next| next.is_ascii_alphanumeric() || *next == b'_' || *next >= 0x80);
        !is_longer && self.accept_text(word)
    }

    fn items(&mut self, end: u8, mut item: impl FnMut(&mut Self) -> Result<()>) -> Result<()> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(invalid(format_args!("the JSON has more than {DEPTH_MAX} levels")));
        }
        let mut is_first = true;
        while !self.accept(end) {
            if !std::mem::take(&mut is_first) && !self.accept(b',') {
                return Err(self.expected(format_args!("a comma or {}", end as char)));
            }
            item(self)?;
        }
        self.depth -= 1;
        Ok(())
    }

    fn number(&mut self) -> Result<Node<'a>> {
        let start = self.at;
        self.skip_one(b"-");
        self.digits()?;
        let whole_end = self.at;
        if self.skip_one(b".") {
            self.digits()?;
        }
        if self.skip_one(b"eE") {
            self.skip_one(b"+-");
            self.digits()?;
        }
        if self.depth == 0 && self.rest().first().is_some_and(|next| !b" \t\r\n".contains(next)) {
            return Err(self.expected("the end of the number"));
        }
        let text = &self.text[start..self.at];
        if text.len() > NUMBER_BYTES_MAX {
            return Err(invalid(format_args!("a number has more than {NUMBER_BYTES_MAX} characters")));
        }
        Ok(if self.at == whole_end { Node::Integer(text) } else { Node::Fraction(text) })
    }

    fn digits(&mut self) -> Result<()> {
        let count = self.rest().iter().take_while(|byte| byte.is_ascii_digit()).count();
        self.at += count;
        if count == 0 { Err(self.expected("a digit")) } else { Ok(()) }
    }

    fn string(&mut self) -> Result<Cow<'a, str>> {
        self.at += 1;
        let mut text = Cow::Borrowed("");
        loop {
            let length = super::write::plain_length(self.rest());
            text += &self.text[self.at..self.at + length];
            self.at += length;
            if self.skip_one(b"\"") {
                return Ok(text);
            }
            if self.skip_one(b"\\") {
                text.to_mut().push(self.escaped()?);
            } else if let Some(astral) = self.text[self.at..].chars().next().filter(|next| !next.is_ascii()) {
                text.to_mut().push(astral);
                self.at += astral.len_utf8();
            } else {
                return Err(self.expected("the end of the string"));
            }
        }
    }

    fn escaped(&mut self) -> Result<char> {
        if let Some(index) =
            self.rest().first().and_then(|letter| b"\"\\/bfnrt".iter().position(|one| one == letter))
        {
            self.at += 1;
            return Ok(b"\"\\/\x08\x0c\n\r\t"[index].into());
        }
        let first = unit(self.rest()).ok_or_else(|| self.expected("an escape"))?;
        let second = self.rest()[5..].strip_prefix(b"\\").and_then(unit);
        // A string of Rust cannot hold half of a surrogate pair.
        let character = char::decode_utf16([first].into_iter().chain(second)).next().and_then(Result::ok);
        self.has_lone_surrogate |= character.is_none();
        let character = character.unwrap_or('\u{fffd}');
        self.at += character.len_utf16() * 6 - 1;
        Ok(character)
    }

    fn skip_one(&mut self, bytes: &[u8]) -> bool {
        let is_next = self.rest().first().is_some_and(|next| bytes.contains(next));
        self.at += usize::from(is_next);
        is_next
    }

    /// Skips blanks, and returns the next byte.
    fn next_token(&mut self) -> Option<u8> {
        self.at += self.rest().iter().take_while(|byte| matches!(byte, b' ' | b'\t' | b'\r' | b'\n')).count();
        self.rest().first().copied()
    }

    fn rest(&self) -> &'a [u8] {
        &self.text.as_bytes()[self.at..]
    }

    fn expected(&self, what: impl std::fmt::Display) -> Error {
        invalid(format_args!("the JSON needs {what} at byte {}", self.at))
    }
}

/// The number in `uXXXX`.
fn unit(bytes: &[u8]) -> Option<u16> {
    let digits = bytes.strip_prefix(b"u")?.get(..4)?;
    digits.iter().try_fold(0, |unit, digit| Some(unit << 4 | char::from(*digit).to_digit(16)? as u16))
}
