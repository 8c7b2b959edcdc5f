//! JSON that stays text, so that no number is rounded.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

/// Follows a text, and knows which of its bytes belong to strings.
#[derive(Default)]
pub struct Strings {
    is_open: bool,
    is_escaped: bool,
}

impl Strings {
    /// Whether a string is open after this byte.
    pub fn step(&mut self, byte: u8) -> bool {
        self.is_open ^= byte == b'"' && !self.is_escaped;
        self.is_escaped = byte == b'\\' && !self.is_escaped;
        self.is_open
    }
}

/// Valid JSON without its white space.
pub fn compact(json: &str) -> String {
    let mut strings = Strings::default();
    let kept = json.bytes().filter(|byte| strings.step(*byte) || !byte.is_ascii_whitespace());
    String::from_utf8(kept.collect()).expect("only ASCII was removed")
}

/// None if the text is no object.
pub fn members(json: &[u8]) -> Option<BTreeMap<String, &RawValue>> {
    serde_json::from_slice(json).ok()
}

/// Turns `7.0` into `7`: pandas writes integers that way if their column has an empty cell. Numbers of more than 15
/// digits stay, because they may have been rounded on that way.
pub fn without_zero_fractions(json: &str) -> String {
    let mut strings = Strings::default();
    let mut result = String::with_capacity(json.len());
    let is_end = |character: char| !character.is_ascii_alphanumeric() && !"+-.".contains(character);
    let mut is_in_string = false;
    for piece in json.split_inclusive(is_end) {
        let (word, end) = piece.split_at(piece.find(is_end).unwrap_or(piece.len()));
        match word.strip_suffix(".0") {
            Some(whole) if !is_in_string && whole.len() <= 15 => result.extend([whole, end]),
            _ => result.push_str(piece),
        }
        for byte in piece.bytes() {
            is_in_string = strings.step(byte);
        }
    }
    result
}

/// The text of an error without its position, which counts from the start of the record and not of the file.
pub fn reason(error: &serde_json::Error) -> String {
    let text = error.to_string();
    crate::error::excerpt(text.rsplit_once(" at line ").map_or(text.as_str(), |(reason, _)| reason))
}
