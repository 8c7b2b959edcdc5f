//! JSON text as the Java library Jackson reads and writes it. A schema's GUID is a hash of its text, so every byte counts.

use std::fmt::Write;

use serde_json::{Number, Value};

/// How fractions are written: Avro holds them as `double`, JSON Schema as `BigDecimal`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Fractions {
    Double,
    Decimal,
}

/// Parses JSON that may have comments, as Avro's schemas may.
pub(crate) fn parse(text: &str) -> Result<Value, String> {
    serde_json::from_str(text)
        .or_else(|_| serde_json::from_slice(&without_comments(text)))
        .map_err(|error| format!("invalid JSON: {error}"))
}

/// The number of values that `parse` builds. A quote in a comment must not hide any.
pub(crate) fn count(text: &str) -> usize {
    crate::json_size::count(&without_comments(text))
}

/// Replaces comments by spaces, so that positions stay.
fn without_comments(text: &str) -> Vec<u8> {
    let mut bytes = text.as_bytes().to_vec();
    let (mut position, mut in_string) = (0, false);
    while let Some(rest) = bytes.get_mut(position..).filter(|rest| !rest.is_empty()) {
        let comment = match rest {
            [b'/', b'/', ..] if !in_string => {
                rest.iter().position(|byte| *byte == b'\n').unwrap_or(rest.len())
            }
            [b'/', b'*', inner @ ..] if !in_string => match inner.windows(2).position(|pair| pair == b"*/") {
                Some(length) => length + 4,
                None => break,
            },
            _ => 0,
        };
        rest.iter_mut().take(comment).filter(|byte| **byte != b'\n').for_each(|byte| *byte = b' ');
        in_string ^= rest[0] == b'"';
        position += if in_string && rest[0] == b'\\' { 2 } else { comment.max(1) };
    }
    bytes
}

/// Writes compact JSON.
pub(crate) fn write(value: &Value, fractions: Fractions) -> String {
    let mut text = String::new();
    write_value(value, fractions, &mut text);
    text
}

fn write_value(value: &Value, fractions: Fractions, text: &mut String) {
    match value {
        Value::String(string) => write_string(string, text),
        Value::Number(number) => text.push_str(&number_text(number, fractions)),
        Value::Array(items) => {
            text.push('[');
            for (index, item) in items.iter().enumerate() {
                text.push_str(if index == 0 { "" } else { "," });
                write_value(item, fractions, text);
            }
            text.push(']');
        }
        Value::Object(members) => {
            text.push('{');
            for (index, (name, member)) in members.iter().enumerate() {
                text.push_str(if index == 0 { "" } else { "," });
                write_string(name, text);
                text.push(':');
                write_value(member, fractions, text);
            }
            text.push('}');
        }
        Value::Null | Value::Bool(_) => text.push_str(&value.to_string()),
    }
}

fn write_string(string: &str, text: &mut String) {
    text.push('"');
    for character in string.chars() {
        match character {
            '"' => text.push_str("\\\""),
            '\\' => text.push_str("\\\\"),
            '\n' => text.push_str("\\n"),
            '\r' => text.push_str("\\r"),
            '\t' => text.push_str("\\t"),
            '\u{8}' => text.push_str("\\b"),
            '\u{c}' => text.push_str("\\f"),
            '\0'..' ' => _ = write!(text, "\\u{:04X}", u32::from(character)),
            _ => text.push(character),
        }
    }
    text.push('"');
}

pub(crate) fn number_text(number: &Number, fractions: Fractions) -> String {
    let Some(float) = number.as_f64().filter(|_| number.is_f64()) else { return number.to_string() };
    let plain = if fractions == Fractions::Double { 1e-3..1e7 } else { 1e-6..1e21 };
    let with_point =
        |digits: &str| if digits.contains('.') { digits.to_owned() } else { format!("{digits}.0") };
    if float == 0.0 || plain.contains(&float.abs()) {
        return with_point(&float.to_string());
    }
    let scientific = format!("{float:E}");
    let (digits, exponent) = scientific.split_once('E').unwrap_or((&scientific, "0"));
    match fractions {
        Fractions::Double => format!("{}E{exponent}", with_point(digits)),
        Fractions::Decimal if exponent.starts_with('-') => scientific,
        Fractions::Decimal => format!("{digits}E+{exponent}"),
    }
}

/// Valid JSON without the white space between its tokens.
pub(crate) fn compact(json: &str) -> String {
    let mut is_in_string = false;
    let mut is_escaped = false;
    let mut result = String::with_capacity(json.len());
    for character in json.chars() {
        if is_in_string || !character.is_ascii_whitespace() {
            result.push(character);
        }
        is_in_string ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
    }
    result
}
