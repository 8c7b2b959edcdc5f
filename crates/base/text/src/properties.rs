//! Reads and writes `java.util.Properties` files. Each entry has its line number, for error messages.
//!
//! The syntax is that of `Properties.load`. Comments begin with `#` or `!`. The key is separated from the value by `=`,
//! `:` or whitespace. Lines can be continued, and `\t \n \r \f` and `\uXXXX` are escapes. One difference is that Java
//! reads each byte as one character (Latin-1), whereas this parser decodes a line as UTF-8 if it is valid UTF-8. The
//! entry then also holds the value that Java would read.

use crate::Fault;
use crate::encoding::{is_invisible, to_utf_8};

/// One key-value entry of a properties file. A key that appears twice gives two entries, and the last one wins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub key: String,
    pub value: String,
    /// The line on which the entry starts, counting from 1.
    pub line: usize,
    /// The value as Java would read it, if that differs from `value`: Java reads `é` in a UTF-8 file as `Ã©`.
    pub java_value: Option<String>,
    /// Whether the line is not valid UTF-8, so that the value was read as Latin-1.
    pub is_latin_1: bool,
}

/// Parses a file and returns its entries in order.
pub fn parse(bytes: &[u8]) -> Result<Vec<Entry>, Fault> {
    let bytes = to_utf_8(bytes)?;
    let mut entries = Vec::new();
    let mut lines = Lines { rest: &bytes, number: 0 };
    while let Some(first) = lines.next() {
        let first = without_leading_invisible(first);
        if first.is_empty() || first.starts_with(b"#") || first.starts_with(b"!") {
            continue;
        }
        let number = lines.number;
        if let Some(line) = joined(first, &mut lines) {
            entries.push(entry(&line, number)?);
        }
    }
    Ok(entries)
}

/// The lines of a file, which end with `\n`, `\r` or both.
struct Lines<'a> {
    rest: &'a [u8],
    /// The number of the last line that was returned.
    number: usize,
}

impl<'a> Iterator for Lines<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        if self.rest.is_empty() {
            return None;
        }
        self.number += 1;
        let Some(end) = self.rest.iter().position(|byte| matches!(byte, b'\n' | b'\r')) else {
            return Some(std::mem::take(&mut self.rest));
        };
        let (line, rest) = self.rest.split_at(end);
        self.rest = rest.strip_prefix(b"\r\n").or_else(|| rest.get(1..)).unwrap_or_default();
        Some(line)
    }
}

/// Joins a line with its continuation lines. None for a line with only a backslash, which makes no entry.
fn joined(first: &[u8], lines: &mut Lines<'_>) -> Option<Vec<u8>> {
    let mut line = first.to_vec();
    while continues(&line) {
        line.pop();
        if line.is_empty() {
            return None;
        }
        let Some(next) = lines.next() else { break };
        line.extend_from_slice(without_blanks(next));
    }
    Some(line)
}

/// Whether this line is continued on the next line, which is the case if it ends with an odd number of backslashes.
fn continues(line: &[u8]) -> bool {
    line.iter().rev().take_while(|&&byte| byte == b'\\').count() % 2 == 1
}

const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];

fn without_blanks(line: &[u8]) -> &[u8] {
    let blanks = line.iter().take_while(|byte| BLANKS.contains(&char::from(**byte))).count();
    line.get(blanks..).unwrap_or_default()
}

/// Removes leading whitespace and invisible characters. Otherwise an invisible character before `log.dirs` would turn
/// it into an unknown key that looks correct in the error message.
fn without_leading_invisible(line: &[u8]) -> &[u8] {
    let valid = line.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let invisible = valid.len() - valid.trim_start_matches(is_invisible).len();
    line.get(invisible..).unwrap_or_default()
}

fn entry(line: &[u8], number: usize) -> Result<Entry, Fault> {
    if line.contains(&0) {
        let reason = "zero byte: a part of this file is UTF-16, as written by PowerShell's >>. Save the whole file as UTF-8";
        return Err(Fault::line(number, reason));
    }
    let latin_1 = || line.iter().map(|&byte| char::from(byte)).collect::<String>();
    let (text, is_latin_1) = match std::str::from_utf8(line) {
        Ok(text) => (text.to_owned(), false),
        Err(_) => (latin_1(), true),
    };
    let malformed = || Fault::line(number, "malformed \\u escape: four hexadecimal digits must follow");
    let (key, value) = split(&text);
    let key = unescape(key.trim_end_matches(is_invisible_non_ascii)).ok_or_else(malformed)?;
    let value = value.trim_start_matches(is_invisible).trim_end_matches(is_invisible_non_ascii);
    let value = unescape(value).ok_or_else(malformed)?;
    let java_value = match text.is_ascii() || is_latin_1 {
        true => None,
        false => unescape(split(&latin_1()).1).filter(|java| *java != value),
    };
    Ok(Entry { key, value, line: number, java_value, is_latin_1 })
}

/// Whether this character is trimmed from the end of a value. ASCII whitespace is not trimmed, because Java keeps it.
fn is_invisible_non_ascii(c: char) -> bool {
    !c.is_ascii() && is_invisible(c)
}

/// Splits a line into its key and value.
fn split(line: &str) -> (&str, &str) {
    let mut escaped = false;
    let end = line
        .char_indices()
        .find(|&(_, c)| {
            let ends = !escaped && (c == '=' || c == ':' || BLANKS.contains(&c));
            escaped = c == '\\' && !escaped;
            ends
        })
        .map_or(line.len(), |(at, _)| at);
    let (key, rest) = line.split_at(end);
    let rest = rest.trim_start_matches(BLANKS);
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (key, value.trim_start_matches(BLANKS))
}

/// Replaces the escapes. None if a `\u` lacks its four digits.
fn unescape(text: &str) -> Option<String> {
    let mut out = String::with_capacity(text.len());
    let mut units: Vec<u16> = Vec::new();
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        let plain = match c {
            '\\' => match chars.next() {
                Some('u') => {
                    units.push(unicode(&mut chars)?);
                    continue;
                }
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\u{c}',
                Some(other) => other,
                None => break,
            },
            other => other,
        };
        decode_units(&mut units, &mut out);
        out.push(plain);
    }
    decode_units(&mut units, &mut out);
    Some(out)
}

/// Decodes the collected `\u` escapes and appends the result. The escapes are UTF-16 code units, so a surrogate pair
/// yields a single character.
fn decode_units(units: &mut Vec<u16>, out: &mut String) {
    out.extend(char::decode_utf16(units.drain(..)).map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER)));
}

/// The four hexadecimal digits of a `\u` escape.
fn unicode(chars: &mut std::str::Chars<'_>) -> Option<u16> {
    let mut unit: u16 = 0;
    for _ in 0..4 {
        unit = unit << 4 | chars.next()?.to_digit(16)? as u16;
    }
    Some(unit)
}

/// Writes entries in ASCII, like `Properties.store`. Java and this parser both read the output back as the same text.
pub fn write<'a>(entries: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let mut text = String::new();
    for (key, value) in entries {
        escape(key, true, &mut text);
        text.push('=');
        escape(value, false, &mut text);
        text.push('\n');
    }
    text
}

fn escape(text: &str, is_key: bool, out: &mut String) {
    for (at, c) in text.char_indices() {
        match c {
            '\t' => out.push_str("\\t"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\u{c}' => out.push_str("\\f"),
            // A space needs no escape inside a value. It must be escaped in a key, where it would end the key, and at
            // the start of a value, where it would be skipped.
            ' ' if !is_key && at > 0 => out.push(' '),
            ' ' | '=' | ':' | '#' | '!' | '\\' => out.extend(['\\', c]),
            '!'..='~' => out.push(c),
            _ => {
                for unit in c.encode_utf16(&mut [0; 2]) {
                    out.push_str(&format!("\\u{unit:04X}"));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn check(text: &str, expected: &[(&str, &str, usize)]) {
        let entries = parse(text.as_bytes()).unwrap();
        let found: Vec<_> = entries.iter().map(|e| (e.key.as_str(), e.value.as_str(), e.line)).collect();
        assert_eq!(found, expected, "{text:?}");
    }

    #[test]
    fn entries_are_parsed_like_javas() {
        check("a=1\n# no\n! no\n\n  b : 2\n", &[("a", "1", 1), ("b", "2", 5)]);
        check("a b c", &[("a", "b c", 1)]);
        check("a\n", &[("a", "", 1)]);
        check("a = = b", &[("a", "= b", 1)]);
        check("listeners=A://:1,\\\n   B://:2\nx=y", &[("listeners", "A://:1,B://:2", 1), ("x", "y", 3)]);
        check("path=c\\:\\\\x\\ty ", &[("path", "c:\\x\ty ", 1)]);
        check("a\\ b=1", &[("a b", "1", 1)]);
        check("k=\\u4f60\\ud83d\\ude00!", &[("k", "你😀!", 1)]);
        check("a=1\\\\\nb=2", &[("a", "1\\", 1), ("b", "2", 2)]);
        check("a=1\r\nb=2\r", &[("a", "1", 1), ("b", "2", 2)]);
        check("a=1\\", &[("a", "1", 1)]);
        check("a=1\\\n#2", &[("a", "1#2", 1)]);
        check("\\\n\n#2\na=1", &[("a", "1", 4)]);
    }

    #[test]
    fn invisible_characters_are_removed_from_keys() {
        check("\u{feff}log.dirs=/d\n", &[("log.dirs", "/d", 1)]);
        check("a=1\n\u{feff}# joined files\n\u{feff}b=2", &[("a", "1", 1), ("b", "2", 3)]);
        check("\u{a0} log.dirs\u{a0}=\u{a0}/d\u{200b}\n", &[("log.dirs", "/d", 1)]);
    }

    #[test]
    fn entries_also_have_the_value_that_java_reads() {
        let one = |bytes: &[u8]| {
            let entry = parse(bytes).unwrap().remove(0);
            (entry.value, entry.java_value, entry.is_latin_1)
        };
        assert_eq!(one("a=é".as_bytes()), ("é".into(), Some("Ã©".into()), false));
        assert_eq!(one(b"a=\xe9"), ("é".into(), None, true));
        assert_eq!(one(b"a=\\u00e9"), ("é".into(), None, false));
        // A byte that is not valid UTF-8 affects the decoding of its own line only.
        assert_eq!(parse(b"a=\xe9\nb=\xc3\xa9").unwrap()[1].value, "é");
    }

    #[test]
    fn errors_have_their_line_number() {
        let fault = |bytes: &[u8]| parse(bytes).unwrap_err().to_string();
        let escape = "malformed \\u escape: four hexadecimal digits must follow";
        assert_eq!(fault(b"a=1\nb=\\u12g4"), format!("line 2: {escape}"));
        assert_eq!(fault(b"b=\\u12"), format!("line 1: {escape}"));
        let appended = fault(b"a=1\nb=2\nc\0=\x003\0\n\0");
        assert!(appended.starts_with("line 3: zero byte: a part of this file is UTF-16"), "{appended}");
    }

    #[test]
    fn entries_are_written_like_javas() {
        let text = write([("cluster.id", "abc=="), (" a b", " c d"), ("é", "#!:\\\t😀")]);
        assert_eq!(text, "cluster.id=abc\\=\\=\n\\ a\\ b=\\ c d\n\\u00E9=\\#\\!\\:\\\\\\t\\uD83D\\uDE00\n");
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..Default::default() })]

        #[test]
        fn written_entries_can_be_read_again(pairs in proptest::collection::vec((any::<String>(), any::<String>()), 0..5)) {
            let text = write(pairs.iter().map(|(key, value)| (key.as_str(), value.as_str())));
            prop_assert!(text.is_ascii());
            let read: Vec<_> = parse(text.as_bytes()).unwrap().into_iter().map(|e| (e.key, e.value)).collect();
            prop_assert_eq!(read, pairs);
        }
    }
}
