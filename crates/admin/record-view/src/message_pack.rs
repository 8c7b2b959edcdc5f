//! MessagePack as JSON. `rmpv` reads the scalars. This module walks arrays and maps itself, because a tree of values
//! takes forty times the memory of its bytes.

use rmpv::ValueRef;
use serde_json::Value;

use crate::decode::hex;

const DEPTH_MAX: usize = 100;

/// Whether the bytes start like a map or an array. Almost any single byte is a valid scalar, which proves nothing.
pub fn is_container(bytes: &[u8]) -> bool {
    matches!(bytes.first(), Some(0x80..=0x9f | 0xdc..=0xdf))
}

/// Returns `None` unless the bytes are exactly one value. The text ends soon after `text_max` bytes.
pub fn to_json(bytes: &[u8], text_max: usize) -> Option<String> {
    let mut writer = Writer { rest: bytes, text: String::new(), text_max };
    writer.value(0)?;
    writer.rest.is_empty().then_some(writer.text)
}

/// Whether a container is a map, and the bytes of its items, or of its keys and values in turn.
pub fn split_container(bytes: &[u8]) -> Option<(bool, Vec<&[u8]>)> {
    let mut writer = Writer { rest: bytes, text: String::new(), text_max: 0 };
    let (is_map, _) = is_container(bytes).then(|| writer.container())??;
    let mut parts = Vec::new();
    while !writer.rest.is_empty() {
        let start = writer.rest;
        writer.value(0)?;
        parts.push(start.get(..start.len() - writer.rest.len())?);
    }
    Some((is_map, parts))
}

struct Writer<'a> {
    rest: &'a [u8],
    text: String,
    text_max: usize,
}

impl Writer<'_> {
    fn value(&mut self, depth: usize) -> Option<()> {
        if !is_container(self.rest) {
            let scalar = self.scalar()?;
            self.push(&scalar);
            return Some(());
        }
        let (is_map, count) = self.container().filter(|_| depth < DEPTH_MAX)?;
        self.push(if is_map { "{" } else { "[" });
        for index in 0..count {
            self.push(if index > 0 { "," } else { "" });
            if is_map {
                // JSON has only strings as keys.
                let key = self.scalar()?;
                self.push(&if key.starts_with('"') { key } else { Value::from(key).to_string() });
                self.push(":");
            }
            self.value(depth + 1)?;
        }
        self.push(if is_map { "}" } else { "]" });
        Some(())
    }

    /// Reads the head of a container: whether it is a map, and the number of its entries.
    fn container(&mut self) -> Option<(bool, u32)> {
        let marker = *self.rest.split_off_first()?;
        let count = match marker {
            0xdc | 0xde => u16::from_be_bytes(self.rest.split_off(..2)?.try_into().ok()?).into(),
            0xdd | 0xdf => u32::from_be_bytes(self.rest.split_off(..4)?.try_into().ok()?),
            _ => u32::from(marker & 15),
        };
        Some((matches!(marker, 0x80..=0x8f | 0xde | 0xdf), count))
    }

    fn scalar(&mut self) -> Option<String> {
        // `rmpv` reads the marker 0xc1, which the format never uses, as nil.
        if is_container(self.rest) || self.rest.first() == Some(&0xc1) {
            return None;
        }
        let free_bytes = self.text_max.saturating_sub(self.text.len());
        Some(match rmpv::decode::read_value_ref(&mut self.rest).ok()? {
            ValueRef::Nil => "null".to_owned(),
            ValueRef::Boolean(value) => value.to_string(),
            ValueRef::Integer(value) => value.to_string(),
            ValueRef::F32(value) if value.is_finite() => format!("{value:?}"),
            ValueRef::F64(value) if value.is_finite() => format!("{value:?}"),
            ValueRef::F32(value) => format!("\"{value}\""),
            ValueRef::F64(value) => format!("\"{value}\""),
            ValueRef::String(value) => quoted(value.as_str()?, free_bytes)?,
            ValueRef::Binary(bytes) => format!("\"{}\"", hex(bytes, free_bytes)),
            ValueRef::Ext(kind, bytes) => format!(r#"{{"ext":{kind},"hex":"{}"}}"#, hex(bytes, free_bytes)),
            ValueRef::Array(_) | ValueRef::Map(_) => return None,
        })
    }

    fn push(&mut self, piece: &str) {
        if self.text.len() <= self.text_max {
            self.text.push_str(piece);
        }
    }
}

/// A JSON string of the first characters of `text`: all of them, or enough to fill `free_bytes` bytes.
fn quoted(text: &str, free_bytes: usize) -> Option<String> {
    let mut size = 0;
    let end = text.find(|letter: char| {
        let is_full = size > free_bytes;
        size += if letter < ' ' && !"\u{8}\t\n\u{c}\r".contains(letter) { 6 } else { letter.len_utf8() };
        is_full
    });
    serde_json::to_string(text.get(..end.unwrap_or(text.len()))?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_become_json() {
        for (bytes, json) in [
            (&b"\x82\x01\xc3\xa1\"\xc4\x02\x00\xff"[..], Some(r#"{"1":true,"\"":"00ff"}"#)),
            (b"\xdc\x00\x01\xcf\xff\xff\xff\xff\xff\xff\xff\xff", Some("[18446744073709551615]")),
            (b"\x92\xca\x7f\xc0\x00\x00\xd4\x05\x01", Some(r#"["NaN",{"ext":5,"hex":"01"}]"#)),
            (b"\xdd\xff\xff\xff\xff\x01", None),
            (b"\x91\x01\x01", None),
            (b"\x91\xc1", None),
            (&[0x91; 100_000], None),
        ] {
            assert_eq!(to_json(bytes, usize::MAX).as_deref(), json);
        }
    }
}
