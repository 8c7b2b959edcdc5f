//! Detects the encoding of a file. Windows programs save UTF-8 with a byte order mark, and UTF-16 with or without one.
//! Such files are converted to plain UTF-8 for the rest of the crate. Files in a legacy encoding are passed on
//! unchanged.

use std::borrow::Cow;

use crate::Fault;

const UTF_8_BOM: &[u8] = &[0xef, 0xbb, 0xbf];
const UTF_32_BOMS: [&[u8]; 2] = [&[0xff, 0xfe, 0, 0], &[0, 0, 0xfe, 0xff]];

/// Zero-width characters, which editors do not show. They can occur in text that was copied from web pages, and in
/// concatenated files.
const INVISIBLE: [char; 5] = ['\u{feff}', '\u{200b}', '\u{200c}', '\u{200d}', '\u{2060}'];

/// The byte order of UTF-16.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ByteOrder {
    Little,
    Big,
}

/// Removes the byte order mark and converts UTF-16 to UTF-8. Other bytes that are not UTF-8 stay as they are.
pub(crate) fn to_utf_8(bytes: &[u8]) -> Result<Cow<'_, [u8]>, Fault> {
    if UTF_32_BOMS.iter().any(|bom| bytes.starts_with(bom)) {
        return Err(Fault::line(1, "this file is UTF-32: save it as UTF-8"));
    }
    let (order, rest) = match bytes {
        [0xff, 0xfe, rest @ ..] => (ByteOrder::Little, rest),
        [0xfe, 0xff, rest @ ..] => (ByteOrder::Big, rest),
        _ => match utf_16_order_without_bom(bytes) {
            Some(order) => (order, bytes),
            None => return Ok(Cow::Borrowed(bytes.strip_prefix(UTF_8_BOM).unwrap_or(bytes))),
        },
    };
    utf_16(rest, order).map(|text| Cow::Owned(text.into_bytes()))
}

/// Decodes a whole file as text. A byte that is not UTF-8 is an error.
pub fn decode(bytes: &[u8]) -> Result<String, Fault> {
    let bytes = to_utf_8(bytes)?;
    match std::str::from_utf8(&bytes) {
        Ok(text) => Ok(text.to_owned()),
        Err(error) => {
            let before = String::from_utf8_lossy(bytes.get(..error.valid_up_to()).unwrap_or_default());
            let (line, column) = end_of(&before);
            Err(Fault { line, column, reason: "this character is not UTF-8: save the file as UTF-8".into() })
        }
    }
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

/// Detects UTF-16 without a byte order mark, and returns its byte order. This relies on config and JSON files starting
/// with an ASCII character, one of whose two bytes is zero in UTF-16.
fn utf_16_order_without_bom(bytes: &[u8]) -> Option<ByteOrder> {
    match bytes {
        [1..=127, 0, ..] => Some(ByteOrder::Little),
        [0, 1..=127, ..] => Some(ByteOrder::Big),
        _ => None,
    }
}

fn utf_16(bytes: &[u8], order: ByteOrder) -> Result<String, Fault> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let units = pairs.iter().map(|pair| match order {
        ByteOrder::Little => u16::from_le_bytes(*pair),
        ByteOrder::Big => u16::from_be_bytes(*pair),
    });
    let mut text = String::with_capacity(pairs.len());
    let damaged = |text: &str| {
        let (line, column) = end_of(text);
        Fault {
            line,
            column,
            reason: "this UTF-16 file has an invalid character here: save it as UTF-8".to_owned(),
        }
    };
    for unit in char::decode_utf16(units) {
        text.push(unit.map_err(|_| damaged(&text))?);
    }
    if rest.is_empty() { Ok(text) } else { Err(damaged(&text)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf_16(text: &str, order: ByteOrder) -> Vec<u8> {
        let bytes = |unit: u16| match order {
            ByteOrder::Little => unit.to_le_bytes(),
            ByteOrder::Big => unit.to_be_bytes(),
        };
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn files_saved_by_windows_have_the_same_text() {
        let text = "a=é 消 😀\r\nlog.dirs=/data\n";
        for order in [ByteOrder::Little, ByteOrder::Big] {
            assert_eq!(decode(&utf_16(&format!("\u{feff}{text}"), order)).as_deref(), Ok(text));
            assert_eq!(decode(&utf_16(text, order)).as_deref(), Ok(text), "{order:?} without a mark");
        }
        assert_eq!(decode(format!("\u{feff}{text}").as_bytes()).as_deref(), Ok(text));
        assert_eq!(decode(text.as_bytes()).as_deref(), Ok(text));
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn an_invalid_character_is_reported_with_its_position() {
        let damaged = "this UTF-16 file has an invalid character here: save it as UTF-8";
        let half = [utf_16("\u{feff}a\nb", ByteOrder::Little), vec![b'c']].concat();
        let alone = [utf_16("\u{feff}ab", ByteOrder::Little), vec![0, 0xd8, b'c', 0]].concat();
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
