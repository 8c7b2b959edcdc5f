//! The one rule for the encoding of a file: its byte order mark, or the encoding that the user names, or UTF-8.

use std::borrow::Cow;

use encoding_rs::{DecoderResult, Encoding, UTF_8};

use crate::Fault;

/// Zero-width characters, which editors do not show. They can occur in text that was copied from web pages, and in
/// concatenated files.
const INVISIBLE: [char; 5] = ['\u{feff}', '\u{200b}', '\u{200c}', '\u{200d}', '\u{2060}'];

/// The encoding of a file that begins with `start`, and the size of its byte order mark. The error is for a person.
pub fn encoding_of(
    start: &[u8],
    named: Option<&'static Encoding>,
) -> Result<(&'static Encoding, usize), &'static str> {
    match (start, Encoding::for_bom(start).or(named.map(|named| (named, 0)))) {
        ([0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..], _) => Err("this file is UTF-32: save it as UTF-8"),
        (_, Some(found)) => Ok(found),
        // ASCII in UTF-16 is also valid UTF-8, so no decoder would object.
        ([1..=127, 0, ..] | [0, 1..=127, ..], None) => {
            Err("this file looks like UTF-16 without a byte order mark: save it as UTF-8")
        }
        (_, None) => Ok((UTF_8, 0)),
    }
}

/// Like [`decode`], but bytes that are not UTF-8 stay as they are, because a properties file may be Latin-1.
pub(crate) fn to_utf_8(bytes: &[u8]) -> Result<Cow<'_, [u8]>, Fault> {
    match encoding_of(bytes, None) {
        Ok((encoding, mark_bytes)) if encoding == UTF_8 => Ok(Cow::Borrowed(&bytes[mark_bytes..])),
        _ => decode(bytes).map(|text| Cow::Owned(text.into_bytes())),
    }
}

/// Decodes a whole file as text. An invalid character is an error with its position.
pub fn decode(bytes: &[u8]) -> Result<String, Fault> {
    let (encoding, mark_bytes) = encoding_of(bytes, None).map_err(|reason| Fault::line(1, reason))?;
    let mut decoder = encoding.new_decoder_without_bom_handling();
    let capacity = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = String::with_capacity(capacity.unwrap_or_default());
    let (result, _) = decoder.decode_to_string_without_replacement(&bytes[mark_bytes..], &mut text, true);
    if result == DecoderResult::InputEmpty {
        return Ok(text);
    }
    let (line, column) = end_of(&text);
    let reason = format!("this character is not {}: save the file as UTF-8", encoding.name());
    Err(Fault { line, column, reason })
}

/// Returns the line and column of the position right after the text `before`.
pub(crate) fn end_of(before: &str) -> (usize, usize) {
    let line = before.matches('\n').count() + 1;
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    (line, column)
}

/// Trims all kinds of whitespace, as well as zero-width characters, from both ends.
pub fn trim(text: &str) -> &str {
    text.trim_matches(is_invisible)
}

pub(crate) fn is_invisible(c: char) -> bool {
    c.is_whitespace() || INVISIBLE.contains(&c)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf_16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn files_saved_by_windows_have_the_same_text() {
        let text = "a=é 消 😀\r\nlog.dirs=/data\n";
        for order in [u16::to_le_bytes, u16::to_be_bytes] {
            assert_eq!(decode(&utf_16(&format!("\u{feff}{text}"), order)).as_deref(), Ok(text));
            assert!(decode(&utf_16(text, order)).unwrap_err().reason.contains("without a byte order mark"));
        }
        assert_eq!(decode(format!("\u{feff}{text}").as_bytes()).as_deref(), Ok(text));
        assert_eq!(decode(text.as_bytes()).as_deref(), Ok(text));
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn an_invalid_character_is_reported_with_its_position() {
        let damaged = "this character is not UTF-16LE: save the file as UTF-8";
        let half = [utf_16("\u{feff}a\nb", u16::to_le_bytes), vec![b'c']].concat();
        let alone = [utf_16("\u{feff}ab", u16::to_le_bytes), vec![0, 0xd8, b'c', 0]].concat();
        for (bytes, line, column, reason) in [
            (b"\xff\xfe\0\0a\0\0\0".to_vec(), 1, 0, "this file is UTF-32: save it as UTF-8"),
            (b"a\n\xc3\xa9\xe9".to_vec(), 2, 2, "this character is not UTF-8: save the file as UTF-8"),
            (half, 2, 2, damaged),
            (alone, 1, 3, damaged),
        ] {
            assert_eq!(decode(&bytes), Err(Fault { line, column, reason: reason.to_owned() }));
        }
    }

    #[test]
    fn invisible_characters_are_trimmed_at_both_ends() {
        assert_eq!(trim("\u{feff}\u{a0} a\u{a0}b \u{200b}\r\n"), "a\u{a0}b");
    }
}
