//! The character sets that every JVM has. Bytes or characters that do not fit are replaced, as in Java.

use connect_api::{Bytes, Str};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Charset {
    Utf8,
    Ascii,
    Latin1,
    /// Writes a byte order mark and big endian, and reads by the mark.
    Utf16,
    Utf16Big,
    Utf16Little,
}

impl Charset {
    pub const NAMES: &str = "UTF-8, US-ASCII, ISO-8859-1, UTF-16, UTF-16BE or UTF-16LE";

    pub fn named(name: &str) -> Option<Charset> {
        Some(match name.to_ascii_uppercase().replace(['-', '_'], "").as_str() {
            "UTF8" => Charset::Utf8,
            "USASCII" | "ASCII" => Charset::Ascii,
            "ISO88591" | "LATIN1" => Charset::Latin1,
            "UTF16" => Charset::Utf16,
            "UTF16BE" => Charset::Utf16Big,
            "UTF16LE" => Charset::Utf16Little,
            _ => return None,
        })
    }

    #[inline]
    pub fn encode(self, text: &Str) -> Bytes {
        let narrow =
            |most: char| text.chars().map(|one| if one <= most { one as u8 } else { b'?' }).collect();
        match self {
            Charset::Utf8 => text.as_bytes_ref().clone(),
            Charset::Ascii => narrow('\x7f'),
            Charset::Latin1 => narrow('\u{ff}'),
            Charset::Utf16 if text.is_empty() => Bytes::new(),
            Charset::Utf16 => {
                [0xfeff].into_iter().chain(text.encode_utf16()).flat_map(u16::to_be_bytes).collect()
            }
            Charset::Utf16Big => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            Charset::Utf16Little => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        }
    }

    /// Whether [`Charset::encode`] keeps every character.
    #[inline]
    pub fn can_encode(self, text: &Str) -> bool {
        match self {
            Charset::Ascii => text.is_ascii(),
            Charset::Latin1 => text.chars().all(|character| character <= '\u{ff}'),
            _ => true,
        }
    }

    /// Whether [`Charset::decode`] has made `text` of `bytes` without a replacement.
    #[inline]
    pub fn is_intact(self, bytes: &Bytes, text: &Str) -> bool {
        match self {
            Charset::Utf8 => text.as_bytes_ref() == bytes,
            Charset::Ascii => bytes.is_ascii(),
            Charset::Latin1 => true,
            _ if !text.contains('\u{fffd}') => true,
            _ => [Charset::Utf16Big, Charset::Utf16Little]
                .iter()
                .any(|order| bytes.ends_with(&order.encode(text))),
        }
    }

    #[inline]
    pub fn decode(self, bytes: &Bytes) -> Str {
        match (self, &bytes[..]) {
            (Charset::Utf8, _) => Str::from_bytes(bytes.clone()),
            (Charset::Ascii, _) => {
                bytes.iter().map(|byte| if byte.is_ascii() { *byte as char } else { '\u{fffd}' }).collect()
            }
            (Charset::Latin1, _) => bytes.iter().map(|byte| *byte as char).collect(),
            (Charset::Utf16, [0xff, 0xfe, rest @ ..]) | (Charset::Utf16Little, rest) => {
                utf16(rest, u16::from_le_bytes)
            }
            (Charset::Utf16, [0xfe, 0xff, rest @ ..]) | (_, rest) => utf16(rest, u16::from_be_bytes),
        }
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Str {
    let (pairs, odd) = bytes.as_chunks();
    let characters = char::decode_utf16(pairs.iter().copied().map(unit)).map(|one| one.unwrap_or('\u{fffd}'));
    characters.chain(odd.iter().map(|_| '\u{fffd}')).collect()
}
