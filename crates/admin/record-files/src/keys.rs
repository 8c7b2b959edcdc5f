//! Takes a record's key from its value.

use crate::Error;
use crate::error::excerpt;
use crate::json_text::{members, without_zero_fractions};

/// Removes the key and the separator from the start of a line.
pub fn before_separator(line: &mut Vec<u8>, separator: &str) -> Result<Vec<u8>, Error> {
    let at = memchr::memmem::find(line, separator.as_bytes());
    let at = at.ok_or_else(|| Error::Input(format!("there is no '{separator}' after a key")))?;
    Ok(line.drain(..at + separator.len()).take(at).collect())
}

pub fn from_field(json: &[u8], name: &str) -> Result<Vec<u8>, Error> {
    let fields =
        members(json).ok_or_else(|| Error::input("--key-field needs a JSON object, or --format csv"))?;
    let Some(field) = fields.get(name).or_else(|| fields.get(in_other_case(name, &mut fields.keys())?))
    else {
        let names: Vec<&str> = fields.keys().map(String::as_str).collect();
        return Err(Error::Input(format!(
            "there is no key field {name}, only: {}",
            excerpt(&names.join(", "))
        )));
    };
    if let Ok(text) = serde_json::from_str::<String>(field.get())
        && !text.is_empty()
    {
        return Ok(text.into());
    }
    // Other numbers have several spellings, which would be different keys.
    let number = without_zero_fractions(field.get());
    if number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-') {
        return Ok(number.into());
    }
    Err(Error::Input(format!("the key field {name} must be a text that is not empty, or an integer")))
}

/// The only one of the names that equals `wanted` if the case of letters is ignored.
pub fn in_other_case<'a>(wanted: &str, names: &mut dyn Iterator<Item = &'a String>) -> Option<&'a str> {
    let lower = || wanted.chars().flat_map(char::to_lowercase);
    let mut similar = names.filter(|name| name.chars().flat_map(char::to_lowercase).eq(lower()));
    match (similar.next(), similar.next()) {
        (Some(only), None) => Some(only),
        _ => None,
    }
}
