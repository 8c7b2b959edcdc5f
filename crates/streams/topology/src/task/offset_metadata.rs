//! The text that is committed with each offset: the partition's time, and the times that processors have saved.
//!
//! It is base64 of a version byte and the time. Version 2 may go on with a count, and with a length, a name and a time for
//! each entry.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

pub(super) fn encode(partition_time: i64, saved_times: &BTreeMap<String, i64>) -> String {
    let mut bytes = vec![2];
    bytes.extend(partition_time.to_be_bytes());
    if !saved_times.is_empty() {
        bytes.extend((saved_times.len() as i32).to_be_bytes());
    }
    for (name, time) in saved_times {
        bytes.extend((name.len() as i32).to_be_bytes());
        bytes.extend(name.as_bytes());
        bytes.extend(time.to_be_bytes());
    }
    STANDARD.encode(bytes)
}

/// None for a text that Streams did not write, such as the empty one after a reset of the offsets.
pub(super) fn decode(text: &str) -> Option<(i64, BTreeMap<String, i64>)> {
    let bytes = STANDARD.decode(text).ok()?;
    let mut rest = &bytes[..];
    let [version @ (1 | 2)] = take(&mut rest)? else { return None };
    let partition_time = i64::from_be_bytes(take(&mut rest)?);
    let mut saved_times = BTreeMap::new();
    if version == 2 && !rest.is_empty() {
        for _ in 0..u32::from_be_bytes(take(&mut rest)?) {
            let length = u32::from_be_bytes(take(&mut rest)?);
            let name = str::from_utf8(rest.split_off(..length as usize)?).ok()?;
            saved_times.insert(name.into(), i64::from_be_bytes(take(&mut rest)?));
        }
    }
    Some((partition_time, saved_times))
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}
