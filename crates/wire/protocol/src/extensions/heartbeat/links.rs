//! Which other brokers a broker can reach (decision 0033).
//!
//! ```text
//! for each peer whose link is up or down: id (i32), broker epoch (i64), the cause of the failure or an empty string
//! ```

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::{Reader, Str, Writer};

pub const TAG: u32 = 10_003;
/// Bounds what a report can make the controller store.
const CAUSE_BYTES_MAX: usize = 600;

/// The state of one broker's connection to another, with the best first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Link {
    Up,
    /// The peer has only just started, or the probes have only just begun to fail.
    Unconfirmed,
    /// With the address and the cause.
    Down(String),
}

/// A broker's links, by the id and the broker epoch of each peer.
pub type LinkReport = BTreeMap<(i32, i64), Link>;

pub fn encode(report: &LinkReport) -> Bytes {
    let mut writer = Writer::new();
    for ((id, epoch), link) in report {
        let cause = match link {
            Link::Up => "",
            Link::Unconfirmed => continue,
            Link::Down(cause) => &cause[..cause.floor_char_boundary(CAUSE_BYTES_MAX)],
        };
        writer.i32(*id);
        writer.i64(*epoch);
        writer.string(&Str::from(cause));
    }
    writer.into_bytes().unwrap_or_default()
}

pub fn decode(bytes: Bytes) -> Option<LinkReport> {
    let mut reader = Reader::new(bytes);
    let mut report = LinkReport::new();
    while reader.remaining() > 0 {
        let peer = (reader.i32(), reader.i64());
        let cause = reader.string();
        if reader.failed() || cause.len() > CAUSE_BYTES_MAX {
            return None;
        }
        let link = if cause.is_empty() { Link::Up } else { Link::Down(cause.replace(char::is_control, " ")) };
        report.insert(peer, link);
    }
    Some(report)
}
