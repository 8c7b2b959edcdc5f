//! What the wall clocks of nodes show (decision 0039). Controllers send no heartbeats, so this field is in the header of
//! the Fetch requests for the metadata log, with the sender's clock. The leader's response has all clocks that it knows.
//!
//! ```text
//! for each node: id (i32), its time now in ms (i64), ms since the node has reported its time (i64)
//! ```

use bytes::Bytes;

use crate::{Reader, Writer};

pub const TAG: u32 = 10_010;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockReading {
    pub node: i32,
    pub wall_ms: i64,
    pub age_ms: i64,
}

pub fn encode(readings: &[ClockReading]) -> Bytes {
    let mut writer = Writer::new();
    for reading in readings {
        writer.i32(reading.node);
        writer.i64(reading.wall_ms);
        writer.i64(reading.age_ms);
    }
    writer.into_bytes().unwrap_or_default()
}

pub fn decode(bytes: Bytes) -> Option<Vec<ClockReading>> {
    let mut reader = Reader::new(bytes);
    let mut readings = Vec::new();
    while reader.remaining() > 0 {
        let reading = ClockReading { node: reader.i32(), wall_ms: reader.i64(), age_ms: reader.i64() };
        if reader.failed() || reading.node < 0 || reading.wall_ms < 0 || reading.age_ms < 0 {
            return None;
        }
        readings.push(reading);
    }
    Some(readings)
}
