//! The text form of arrays, such as `{1,NULL,"a b"}`.

use std::iter::Peekable;
use std::str::Chars;

use super::{Error, Result};

/// PostgreSQL's own limit.
const DIMENSIONS_MAX: usize = 6;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Element {
    Null,
    Text(String),
    /// The next dimension.
    Array(Vec<Element>),
}

/// Reads an array as the server writes it. Bounds such as `[0:1]=` are dropped. Only `box` has another `delimiter`
/// than the comma.
pub fn parse(text: &str, delimiter: u8) -> Result<Vec<Element>> {
    let text = if text.starts_with('[') { text.split_once('=').map_or(text, |(_, rest)| rest) } else { text };
    let mut input = text.chars().peekable();
    let elements = dimension(&mut input, char::from(delimiter), 1).filter(|_| input.peek().is_none());
    elements.ok_or_else(|| Error::data("the value is not an array of PostgreSQL"))
}

fn dimension(input: &mut Peekable<Chars<'_>>, delimiter: char, depth: usize) -> Option<Vec<Element>> {
    input.next_if_eq(&'{').filter(|_| depth <= DIMENSIONS_MAX)?;
    let mut elements = Vec::new();
    if input.next_if_eq(&'}').is_some() {
        return Some(elements);
    }
    loop {
        elements.push(match input.peek()? {
            '{' => Element::Array(dimension(input, delimiter, depth + 1)?),
            '"' => Element::Text(quoted(input)?),
            _ => {
                let word: String =
                    std::iter::from_fn(|| input.next_if(|&c| c != delimiter && c != '}')).collect();
                if word.eq_ignore_ascii_case("NULL") { Element::Null } else { Element::Text(word) }
            }
        });
        match input.next()? {
            '}' => return Some(elements),
            next if next == delimiter => {}
            _ => return None,
        }
    }
}

/// Reads text in double quotes, in which a backslash protects the next character. `hstore` has the same form.
pub fn quoted(input: &mut Peekable<Chars<'_>>) -> Option<String> {
    input.next_if_eq(&'"')?;
    let mut text = String::new();
    loop {
        match input.next()? {
            '"' => return Some(text),
            '\\' => text.push(input.next()?),
            other => text.push(other),
        }
    }
}

/// Writes an array with every text in quotes.
pub fn write(elements: &[Element]) -> String {
    let element = |element: &Element| match element {
        Element::Null => "NULL".to_owned(),
        Element::Text(text) => format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")),
        Element::Array(inner) => write(inner),
    };
    format!("{{{}}}", elements.iter().map(element).collect::<Vec<_>>().join(","))
}
