//! Parses JSON without rounding. A number that `serde_json` would round becomes an object with one reserved member, which
//! holds its text. The library's `arbitrary_precision` does the same, but would change every crate of the workspace.

use connect_api::exact;
use serde_json::{Number, Value as Json};

const MEMBER: &str = "$barnabas.number";

pub fn parse(text: &[u8]) -> serde_json::Result<Json> {
    let mut marked = Vec::new();
    let mut copied = 0;
    let mut at = 0;
    let mut is_in_string = false;
    while let Some(byte) = text.get(at) {
        let start = at;
        at += 1;
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => at += 1,
            b'-' | b'0'..=b'9' if !is_in_string => {
                at += text[at..]
                    .iter()
                    .take_while(|next| next.is_ascii_digit() || b"+-.eE".contains(next))
                    .count();
                let number = str::from_utf8(&text[start..at]).unwrap_or_default();
                if is_long(number) {
                    marked.extend_from_slice(&text[copied..start]);
                    marked.extend(format!(r#"{{"{MEMBER}":"{number}"}}"#).bytes());
                    copied = at;
                }
            }
            _ => {}
        }
    }
    if marked.is_empty() {
        return serde_json::from_slice(text);
    }
    marked.extend_from_slice(&text[copied..]);
    serde_json::from_slice(&marked)
}

fn is_long(number: &str) -> bool {
    !exact::is_f64(number) && number.parse::<Number>().is_ok_and(|parsed| parsed.is_f64())
}

/// The text of a long number.
pub fn digits(json: &Json) -> Option<&str> {
    let members = json.as_object().filter(|members| members.len() == 1)?;
    members.get(MEMBER)?.as_str()
}

/// The value as compact JSON.
pub fn to_text(json: &Json) -> String {
    write(json, str::to_owned)
}

/// The text that `serde_json` alone would give.
pub fn to_rounded_text(json: &Json) -> String {
    write(json, |digits| digits.parse::<Json>().unwrap_or_default().to_string())
}

fn write(json: &Json, number_text: fn(&str) -> String) -> String {
    let marked = json.to_string();
    let opening = format!(r#"{{"{MEMBER}":""#);
    let mut parts = marked.split(&opening);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (digits, rest) = part.split_once(r#""}"#).unwrap_or((part, ""));
        text += &number_text(digits);
        text += rest;
    }
    text
}
