//! Names in Avro and Protobuf, which allow fewer characters than Connect.

use std::borrow::Cow;

use connect_api::{Error, Result};

/// The namespace, which may be empty, and the short name.
pub(crate) fn split(full_name: &str) -> (&str, &str) {
    full_name.rsplit_once('.').unwrap_or(("", full_name))
}

/// A valid name. With `scrub.invalid.names`, an invalid one is escaped as in a URL, and each sign becomes `_`.
pub(crate) fn valid(name: &str, scrubs: bool) -> Result<Cow<'_, str>> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    let starts_with_digit = name.starts_with(|first: char| first.is_ascii_digit());
    // Avro's Java library also takes letters beyond ASCII.
    let has_only_letters = !scrubs && name.chars().all(|one| one.is_alphanumeric() || one == '_');
    if !name.is_empty() && !starts_with_digit && (name.bytes().all(is_plain) || has_only_letters) {
        return Ok(name.into());
    }
    if !scrubs || name.is_empty() {
        return Err(Error::data(format_args!(
            "The name {name:?} must have only letters, digits and _, and no digit first. Rename it, or set scrub.invalid.names=true."
        )));
    }
    let escaped = name.bytes().map(|byte| match byte {
        _ if is_plain(byte) => char::from(byte).to_string(),
        b' ' | b'.' | b'-' | b'*' => "_".to_owned(),
        _ => format!("_{byte:02X}"),
    });
    Ok(starts_with_digit.then(|| "x".to_owned()).into_iter().chain(escaped).collect())
}
