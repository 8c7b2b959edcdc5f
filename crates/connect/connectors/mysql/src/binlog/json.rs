//! Turns MySQL's binary JSON into text.

use base64::Engine;
use bytes::Bytes;
use connect_api::Result;
use serde_json::Value as Json;

use super::cells::{date_time, decimal, packed_clock};
use super::input::{Input, damaged, lossy};
use crate::values::clock_text;

/// MySQL's own limit.
const DEPTH_MAX: usize = 101;

pub fn text(bytes: &Bytes) -> Result<String> {
    let mut input = Input(bytes.clone());
    let Ok(kind) = input.byte() else { return Ok("null".to_owned()) };
    let mut writer = Writer { text: String::new(), bytes_max: bytes.len() * 8 + 32 };
    writer.value(kind, input, 0)?;
    Ok(writer.text)
}

struct Writer {
    text: String,
    /// Offsets that point at the same value many times could make the text grow without end.
    bytes_max: usize,
}

impl Writer {
    fn value(&mut self, kind: u8, mut input: Input, depth: usize) -> Result<()> {
        if depth > DEPTH_MAX || self.text.len() > self.bytes_max {
            return Err(damaged());
        }
        let scalar = match kind {
            0..=3 => return self.container(kind, input, depth),
            4 => ["null", "true", "false"].get(usize::from(input.byte()?)).ok_or_else(damaged)?.to_string(),
            5 => (input.little(2)? as i16).to_string(),
            6 => input.little(2)?.to_string(),
            7 => (input.little(4)? as i32).to_string(),
            8 => input.little(4)?.to_string(),
            9 => (input.little(8)? as i64).to_string(),
            10 => input.little(8)?.to_string(),
            11 => Json::from(f64::from_bits(input.little(8)?)).to_string(),
            12 => quoted(lossy(&counted(&mut input)?)),
            15 => opaque(input.byte()?, Input(counted(&mut input)?))?,
            _ => return Err(damaged()),
        };
        self.text.push_str(&scalar);
        Ok(())
    }

    /// An object or an array: the count, the size, an entry for each key, and an entry for each value.
    fn container(&mut self, kind: u8, mut input: Input, depth: usize) -> Result<()> {
        let (is_object, width, whole) =
            (kind < 2, if kind.is_multiple_of(2) { 2 } else { 4 }, input.0.clone());
        let at = |offset: u64| {
            let mut input = Input(whole.clone());
            input.take(offset).map(|_| input)
        };
        let count = input.little(width)?;
        input.take(width)?;
        let mut keys = Input(input.take(if is_object { count * (width + 2) } else { 0 })?);
        self.text.push(if is_object { '{' } else { '[' });
        for index in 0..count {
            self.text.extend((index > 0).then_some(','));
            if is_object {
                let key = at(keys.little(width)?)?.take(keys.little(2)?)?;
                self.text.push_str(&(quoted(lossy(&key)) + ":"));
            }
            let (kind, mut entry) = (input.byte()?, Input(input.take(width)?));
            let is_inline = matches!(kind, 4..=6) || width == 4 && matches!(kind, 7 | 8);
            self.value(kind, if is_inline { entry } else { at(entry.little(width)?)? }, depth + 1)?;
        }
        self.text.push(if is_object { '}' } else { ']' });
        Ok(())
    }
}

fn quoted(text: String) -> String {
    Json::String(text).to_string()
}

/// Bytes after their length, which has seven bits in each byte.
fn counted(input: &mut Input) -> Result<Bytes> {
    let mut length = 0;
    for shift in [0, 7, 14, 21, 28] {
        let byte = input.little(1)?;
        length |= (byte & 0x7f) << shift;
        if byte < 0x80 {
            return input.take(length);
        }
    }
    Err(damaged())
}

/// A value of an SQL type, written as the server writes it.
fn opaque(code: u8, mut input: Input) -> Result<String> {
    if code == 246 {
        let (precision, scale) = (input.byte()?, input.byte()?);
        return decimal(&mut input, precision, scale);
    }
    if !matches!(code, 7 | 10..=12) {
        let text = base64::engine::general_purpose::STANDARD.encode(&input.0);
        return Ok(format!("\"base64:type{code}:{text}\""));
    }
    let packed = input.little(8)? as i64;
    let (whole, micros) = (packed.unsigned_abs() >> 24, packed.unsigned_abs() & 0xff_ffff);
    let civil = date_time(whole, micros);
    let date = format!("{:04}-{:02}-{:02}", civil.year, civil.month, civil.day);
    Ok(quoted(match code {
        10 => date,
        11 => format!("{}{}", if packed < 0 { "-" } else { "" }, clock_text(packed_clock(whole, micros))),
        _ => format!("{date} {}", clock_text(civil.micros)),
    }))
}
