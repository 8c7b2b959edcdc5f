//! Finds the lines of a properties file, or of a connector's JSON file, whose text does not arrive as it is written. Java
//! accepts them. No message quotes a value, which may be a secret.

use std::collections::BTreeMap;

use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use text::properties::parse;

/// A message for each backslash that is dropped before a letter, and each key that gets a second value.
pub fn properties_losses(bytes: &[u8]) -> Vec<String> {
    if let Ok(json) = text::decode(bytes)
        && text::trim(&json).starts_with(['{', '['])
    {
        return repeated_keys(&json);
    }
    let entries = parse(bytes).unwrap_or_default();
    // A file that is not Unicode is Latin-1, whose backslashes and letters are those of ASCII.
    let doubled =
        with_kept_backslashes(&text::decode(bytes).map_or_else(|_| bytes.to_vec(), String::into_bytes));
    let mut losses = Vec::new();
    let mut earlier = BTreeMap::new();
    for (entry, meant) in entries.iter().zip(parse(&doubled).unwrap_or_default()) {
        let line = entry.line;
        if entry.value != meant.value {
            losses.push(format!(
                "line {line}: a properties file drops a backslash before a letter, so \\d is read as d. Double the \
                 backslash, as in \\\\d"
            ));
        }
        if let Some(first) = earlier.insert(&entry.key, entry).filter(|first| first.value != entry.value) {
            losses.push(format!(
                "line {line} replaces the value of the same key in line {}. Remove one of them",
                first.line
            ));
        }
    }
    losses
}

/// Looks at a JSON object and at its member `config`.
fn repeated_keys(json: &str) -> Vec<String> {
    let members =
        |json| serde_json::Deserializer::from_str(json).deserialize_map(Members).unwrap_or_default();
    let outer = members(json);
    let config = outer.iter().rfind(|(key, _)| key == "config").map(|(_, value)| members(value.get()));
    let mut losses = Vec::new();
    for object in [outer, config.unwrap_or_default()] {
        let mut earlier = BTreeMap::new();
        for (key, value) in &object {
            // Connect reads 1 and "1" alike.
            let value = value.get().trim_matches('"');
            // JSON has no comments, so people repeat a key such as `_comment`.
            let is_comment = key == "comment" || !key.starts_with(char::is_alphanumeric);
            if !is_comment && earlier.insert(key, value).is_some_and(|first| first != value) {
                losses.push(format!(
                    "the key {key:?} has two values, and only the last counts. Remove one of them"
                ));
            }
        }
    }
    losses
}

/// Reads all members of an object, of which a map would keep only the last for each key.
struct Members;

impl<'de> Visitor<'de> for Members {
    type Value = Vec<(String, &'de RawValue)>;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect()
    }
}

/// Doubles each backslash before a letter that has no escape.
fn with_kept_backslashes(text: &[u8]) -> Vec<u8> {
    let mut kept = Vec::with_capacity(text.len());
    let mut is_escaped = false;
    for &byte in text {
        if is_escaped && byte.is_ascii_alphabetic() && !b"tnrfu".contains(&byte) {
            kept.push(b'\\');
        }
        kept.push(byte);
        is_escaped = byte == b'\\' && !is_escaped;
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_real_losses_are_found() {
        for (file, start) in [
            (&b"a=1\nb=^\\d{4}-"[..], Some("line 2: a properties file drops")),
            (b"a=\xe9,\\\n  \\w", Some("line 1: a properties file drops")),
            (b"\xff\xfea\0=\0\\\0s\0", Some("line 1: a properties file drops")),
            (b"a=1\nb=2\na=3", Some("line 3 replaces the value of the same key in line 1")),
            (b"a=\\\\d\\.\\t\\u00e9,\\\nd\n# \\d\nb=1\nb=1", None),
            (br#"{"topics": "a", "topics": "b"}"#, Some("the key \"topics\" has two values")),
            (
                br#"{"name": "c", "config": {"name": "d", "a": 1, "a": 2}}"#,
                Some("the key \"a\" has two values"),
            ),
            (br#"{"a": 1, "a": "1", "_comment": "x", "_comment": "y", "b": "\\d"}"#, None),
        ] {
            let losses = properties_losses(file);
            assert_eq!(losses.len(), usize::from(start.is_some()), "{losses:?}");
            assert!(start.is_none_or(|start| losses[0].starts_with(start)), "{losses:?}");
        }
    }
}
