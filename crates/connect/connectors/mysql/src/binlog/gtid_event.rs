//! The events with which MySQL starts a transaction: with a GTID, with a GTID that has a tag, or without one.

use connect_api::Result;

use super::Body;
use super::input::{Input, damaged, lossy};
use crate::gtids::Gtid;
use crate::values::uuid_text;

/// Marks the immediate commit time if the original one follows.
const HAS_ORIGINAL_TIME: u64 = 1 << 55;
const TAGGED_VERSION: u8 = 2;
const TAG_BYTES_MAX: usize = 32;

pub fn untagged(mut input: Input, is_anonymous: bool) -> Result<Body> {
    let _flags = input.byte()?;
    let source = uuid_text(input.take(16)?.first_chunk().ok_or_else(damaged)?);
    let number = input.little(8)?;
    // MySQL 5.7 has added 17 bytes of a logical clock, and 8.0 the commit times.
    let mut time_us = 0;
    if input.0.len() >= 17 + 7 {
        input.take(17)?;
        time_us = input.little(7)?;
        if time_us & HAS_ORIGINAL_TIME != 0 {
            time_us = input.little(7)?;
        }
    }
    Ok(body((!is_anonymous).then_some(Gtid::MySql { source, number }), time_us))
}

/// The format of MySQL's serialization library: after a preamble, each field has its number and its value.
pub fn tagged(mut input: Input) -> Result<Body> {
    if input.byte()? != TAGGED_VERSION {
        return Err(damaged());
    }
    let _size = varint(&mut input)?;
    let last_required_field = varint(&mut input)?;
    let mut uuid = [0; 16];
    let mut tag = String::new();
    let mut number = 0;
    let mut time_us = 0;
    while !input.0.is_empty() {
        match varint(&mut input)? {
            1 => {
                for byte in &mut uuid {
                    *byte = varint(&mut input)?.try_into().map_err(|_| damaged())?;
                }
            }
            // The lowest bit is the sign.
            2 => number = varint(&mut input)? >> 1,
            3 => {
                let length = varint(&mut input)?;
                tag = lossy(&input.take(length)?);
            }
            // The original commit time follows the immediate one if they differ.
            6 | 7 => time_us = varint(&mut input)?,
            0..=11 => drop(varint(&mut input)?),
            field if field <= last_required_field => return Err(damaged()),
            _ => break,
        }
    }
    if tag.len() > TAG_BYTES_MAX || !tag.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
        return Err(damaged());
    }
    let separator = if tag.is_empty() { "" } else { ":" };
    let source = format!("{}{separator}{tag}", uuid_text(&uuid));
    Ok(body(Some(Gtid::MySql { source, number }), time_us))
}

fn body(gtid: Option<Gtid>, time_us: u64) -> Body {
    Body::Gtid { gtid, commit_time_us: i64::try_from(time_us).ok().filter(|time| *time != 0) }
}

/// The trailing ones of the first byte count the bytes that follow.
fn varint(input: &mut Input) -> Result<u64> {
    let following = u64::from(input.0.first().ok_or_else(damaged)?.trailing_ones());
    if following == 8 {
        input.take(1)?;
        return input.little(8);
    }
    Ok(input.little(following + 1)? >> (following + 1))
}
