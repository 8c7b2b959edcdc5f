//! Edited JSON as MessagePack. JSON does not tell bytes from text or a `float` from a `double`, so the original does.
//! It has been decoded, so it is valid and its depth is limited.

use std::collections::HashMap;

use record_files::Error;
use rmpv::ValueRef;
use serde_json::Value;

use crate::message_pack::{is_container, split_container, to_json};

/// An empty `original` stands for a new value.
pub fn encode(original: &[u8], edited: &Value) -> Result<Vec<u8>, Error> {
    if json_of(original).as_ref() == Some(edited) {
        return Ok(original.to_vec());
    }
    let scalar =
        if is_container(original) { None } else { rmpv::decode::read_value_ref(&mut &*original).ok() };
    let (was_map, parts) = split_container(original).unwrap_or_default();
    let value = match (edited, scalar) {
        (Value::String(digits), Some(ValueRef::Binary(_))) => rmpv::Value::Binary(from_hex(digits)?),
        (Value::Object(members), Some(ValueRef::Ext(..))) => {
            let kind = edited["ext"].as_i64().and_then(|kind| i8::try_from(kind).ok());
            let (Some(kind), Some(digits), 2) = (kind, edited["hex"].as_str(), members.len()) else {
                return Err(Error::input("an extension of MessagePack has the number ext and the text hex"));
            };
            rmpv::Value::Ext(kind, from_hex(digits)?)
        }
        (Value::Object(members), _) => return map(if was_map { &parts } else { &[] }, members),
        (Value::Array(items), _) => return array(if was_map { &[] } else { &parts }, items),
        (Value::Number(number), scalar) => match (scalar, number.as_i64(), number.as_u64()) {
            (Some(ValueRef::F32(_)), ..) => (number.as_f64().unwrap_or_default() as f32).into(),
            (Some(ValueRef::F64(_)), ..) | (_, None, None) => number.as_f64().unwrap_or_default().into(),
            (_, Some(signed), _) => signed.into(),
            (_, _, Some(unsigned)) => unsigned.into(),
        },
        (Value::String(text), _) => text.as_str().into(),
        (Value::Bool(flag), _) => (*flag).into(),
        (Value::Null, _) => rmpv::Value::Nil,
    };
    let mut bytes = Vec::new();
    rmpv::encode::write_value(&mut bytes, &value).map_err(Error::input)?;
    Ok(bytes)
}

/// `parts` has the original's keys and values in turn.
fn map(parts: &[&[u8]], members: &serde_json::Map<String, Value>) -> Result<Vec<u8>, Error> {
    let mut entries = HashMap::new();
    for [key, value] in parts.as_chunks::<2>().0 {
        let name = crate::unquoted(&to_json(key, usize::MAX).unwrap_or_default()).to_string();
        if entries.insert(name, (*key, *value)).is_some() {
            return Err(Error::input(
                "a map of the original has a key twice. Choose the format hex, and edit that",
            ));
        }
    }
    let mut bytes = head([0x80, 0xde, 0xdf], members.len());
    for (name, value) in members {
        let (key, original) = entries.get(name).copied().unwrap_or_default();
        bytes.extend(if key.is_empty() { encode(&[], &Value::from(name.as_str()))? } else { key.to_vec() });
        bytes.extend(encode(original, value)?);
    }
    Ok(bytes)
}

fn array(parts: &[&[u8]], items: &[Value]) -> Result<Vec<u8>, Error> {
    let shown: Vec<Option<Value>> = parts.iter().map(|part| json_of(part)).collect();
    let by_json: HashMap<&Value, &[u8]> =
        shown.iter().zip(parts).filter_map(|(json, part)| Some((json.as_ref()?, *part))).collect();
    let mut bytes = head([0x90, 0xdc, 0xdd], items.len());
    for (index, item) in items.iter().enumerate() {
        let original = if parts.len() == items.len() {
            parts[index]
        } else {
            // An item may have moved. A new or changed record probably has the types of its neighbour.
            let neighbour = parts.get(index).or(parts.last()).filter(|part| is_container(part));
            by_json.get(item).or(neighbour).copied().unwrap_or_default()
        };
        bytes.extend(encode(original, item)?);
    }
    Ok(bytes)
}

/// `markers` are those for a count of 4, 16 and 32 bits.
fn head(markers: [u8; 3], count: usize) -> Vec<u8> {
    match u16::try_from(count) {
        Ok(small @ ..16) => vec![markers[0] | small as u8],
        Ok(medium) => [&[markers[1]][..], &medium.to_be_bytes()].concat(),
        Err(_) => [&[markers[2]][..], &(count as u32).to_be_bytes()].concat(),
    }
}

fn json_of(bytes: &[u8]) -> Option<Value> {
    to_json(bytes, usize::MAX)?.parse().ok()
}

fn from_hex(digits: &str) -> Result<Vec<u8>, Error> {
    crate::from_hex(digits)
        .ok_or_else(|| Error::input("the original has bytes here, which are written in hex, like 0aff"))
}
