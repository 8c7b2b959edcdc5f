//! Finds the lines of a properties file whose text does not arrive as it is written. Java accepts them. No message
//! quotes a value, which may be a secret.

use std::collections::BTreeMap;

use text::properties::parse;

/// A message for each backslash that is dropped before a letter, and each key that gets a second value.
pub fn properties_losses(bytes: &[u8]) -> Vec<String> {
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
        ] {
            let losses = properties_losses(file);
            assert_eq!(losses.len(), usize::from(start.is_some()), "{losses:?}");
            assert!(start.is_none_or(|start| losses[0].starts_with(start)), "{losses:?}");
        }
    }
}
