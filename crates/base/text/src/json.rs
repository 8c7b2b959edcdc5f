//! Parses JSON files and reads their fields. Syntax errors have a position. A field that is missing or has the
//! wrong type gets the error message of Kafka's tools.

use std::fmt;

use serde_json::Value;

use crate::{Fault, decode};

/// Parses a file. An error has the line and column, and says what was expected there.
pub fn parse(bytes: &[u8]) -> Result<Value, Fault> {
    let text = decode(bytes)?;
    if crate::trim(&text).is_empty() {
        return Err(Fault::line(1, "the file is empty"));
    }
    serde_json::from_str(&text).map_err(|error| fault(&text, &error))
}

/// Converts a `serde_json` error to a `Fault`. Unlike a `Fault`, that error counts columns in bytes and appends the
/// position to its message.
fn fault(text: &str, error: &serde_json::Error) -> Fault {
    let (number, bytes) = (error.line(), error.column());
    let message = error.to_string();
    let message = message.strip_suffix(&format!(" at line {number} column {bytes}")).unwrap_or(&message);
    let line = text.split('\n').nth(number.saturating_sub(1)).unwrap_or_default();
    let before = line.char_indices().take_while(|(at, _)| *at + 1 < bytes).count();
    let found = line.chars().nth(before).filter(|_| !error.is_eof());
    let found = found.map_or_else(String::new, |c| format!(", found {c}"));
    Fault { line: number, column: before + 1, reason: format!("{message}{found}") }
}

/// A missing field or a value with the wrong type, and its path in the file: `partitions[2].replicas[0]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    path: String,
    message: String,
}

impl Mismatch {
    fn new(message: String) -> Mismatch {
        Mismatch { path: String::new(), message }
    }

    fn within(mut self, outer: &str) -> Mismatch {
        let point = if self.path.is_empty() || self.path.starts_with('[') { "" } else { "." };
        self.path.insert_str(0, point);
        self.path.insert_str(0, outer);
        self
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path.as_str() {
            "" => f.write_str(&self.message),
            path => write!(f, "{} ({path})", self.message),
        }
    }
}

impl From<Mismatch> for String {
    fn from(mismatch: Mismatch) -> String {
        mismatch.to_string()
    }
}

/// Reads a required field. `kind` converts its value, and is a function such as `string` or `integer`.
pub fn field<'a, T>(
    value: &'a Value,
    name: &str,
    kind: impl Fn(&'a Value) -> Result<T, Mismatch>,
) -> Result<T, Mismatch> {
    optional(value, name, kind)?.ok_or_else(|| Mismatch::new(format!("No such field exists: `{name}`")))
}

/// Like `field`, but None if the field is missing.
pub fn optional<'a, T>(
    value: &'a Value,
    name: &str,
    kind: impl Fn(&'a Value) -> Result<T, Mismatch>,
) -> Result<Option<T>, Mismatch> {
    if !value.is_object() {
        return Err(Mismatch::new(format!("Expected JSON object, received {value}")));
    }
    value.get(name).map(|value| kind(value).map_err(|wrong| wrong.within(name))).transpose()
}

/// Reads an array whose elements are read with `kind`.
pub fn array<'a, T>(
    kind: impl Fn(&'a Value) -> Result<T, Mismatch>,
) -> impl Fn(&'a Value) -> Result<Vec<T>, Mismatch> {
    move |value| {
        let Some(elements) = value.as_array() else {
            return Err(Mismatch::new(format!("Expected JSON array, received {value}")));
        };
        let element = |(at, one)| kind(one).map_err(|wrong| wrong.within(&format!("[{at}]")));
        elements.iter().enumerate().map(element).collect()
    }
}

pub fn string(value: &Value) -> Result<String, Mismatch> {
    let text = value.as_str().map(str::to_owned);
    text.ok_or_else(|| Mismatch::new(format!("Expected `String` value, received {value}")))
}

pub fn integer(value: &Value) -> Result<i32, Mismatch> {
    let number = value.as_i64().and_then(|number| i32::try_from(number).ok());
    number.ok_or_else(|| Mismatch::new(format!("Expected `Integer` value, received {value}")))
}

pub fn long(value: &Value) -> Result<i64, Mismatch> {
    value.as_i64().ok_or_else(|| Mismatch::new(format!("Expected `Long` value, received {value}")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn syntax_errors_have_a_position() {
        for (text, expected) in [
            ("{\"a\" 1}", "line 1, column 6: expected `:`, found 1"),
            ("{\n  \"é\": [1 2]\n}", "line 2, column 11: expected `,` or `]`, found 2"),
            ("{\"a\": 1,\n}", "line 2, column 1: trailing comma, found }"),
            ("{\u{201c}a\u{201d}: 1}", "line 1, column 2: key must be a string, found \u{201c}"),
            ("// why\n{}", "line 1, column 1: expected value, found /"),
            ("{\"a\": [", "line 1, column 7: EOF while parsing a list"),
            ("{} {}", "line 1, column 4: trailing characters, found {"),
            (" \n", "line 1: the file is empty"),
        ] {
            assert_eq!(parse(text.as_bytes()).unwrap_err().to_string(), expected, "{text}");
        }
    }

    #[test]
    fn byte_order_marks_and_utf_16_are_accepted() {
        let text = "\u{feff}{\"version\": 1}";
        let utf_16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(parse(text.as_bytes()), Ok(json!({ "version": 1 })));
        assert_eq!(parse(&utf_16), Ok(json!({ "version": 1 })));
    }

    #[test]
    fn missing_and_mistyped_fields_are_reported_with_their_path() {
        let file = json!({ "version": "1", "rows": [{ "topic": "t", "replicas": [1, "x"] }] });
        let rows = |name: &'static str| move |row| field(row, name, array(integer));
        let text_of = |outcome: Result<(), Mismatch>| outcome.unwrap_err().to_string();
        for (outcome, message) in [
            (
                field(&file, "version", integer).map(drop),
                "Expected `Integer` value, received \"1\" (version)",
            ),
            (
                field(&file, "rows", array(rows("replicas"))).map(drop),
                "Expected `Integer` value, received \"x\" (rows[0].replicas[1])",
            ),
            (field(&file, "rows", array(rows("more"))).map(drop), "No such field exists: `more` (rows[0])"),
            (field(&json!(1), "topic", string).map(drop), "Expected JSON object, received 1"),
            (
                field(&file, "rows", string).map(drop),
                "Expected `String` value, received [{\"topic\":\"t\",\"replicas\":[1,\"x\"]}] (rows)",
            ),
            (
                field(&file, "version", array(string)).map(drop),
                "Expected JSON array, received \"1\" (version)",
            ),
        ] {
            assert_eq!(text_of(outcome), message);
        }
        assert_eq!(optional(&file, "none", string), Ok(None));
    }
}
