//! The delays of a broker's shards and disks, which disks are full (decision 0020), and the loss on its links (0040).
//!
//! ```text
//! delay (i32), stall (i32), subject (string), count (uvarint), then the id of each full directory
//! after 0.4: count (uvarint), then for each peer: id (i32), broker epoch (i64), prompt, delayed and lost probes (u8 each)
//! ```

use std::collections::BTreeMap;

use bytes::Bytes;
use types::Uuid;

use crate::{Reader, Str, Writer};

pub const TAG: u32 = 10_000;
/// Bounds what a report can make the controller store and log.
const SUBJECT_BYTES_MAX: usize = 300;
const DIRECTORIES_MAX: u32 = 1000;
const PEERS_MAX: u32 = 10_000;

/// What has become of a broker's latest probes of one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProbeCounts {
    /// The response took about as long as the link's shortest round trip.
    pub prompt: u8,
    /// The response took longer, although the kernel sent nothing again.
    pub delayed: u8,
    /// The kernel had to send the probe again.
    pub lost: u8,
}

impl ProbeCounts {
    /// How many probes a broker remembers for each peer.
    pub const WINDOW: usize = 200;
}

/// By the id and the broker epoch of each peer. It is empty while the broker has no reason to suspect any link.
pub type LossReport = BTreeMap<(i32, i64), ProbeCounts>;

/// What a broker says of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealthReport {
    /// The longest time that work now waits for a shard or a disk.
    pub delay_ms: i64,
    /// How long the node has been stalled; 0 if it is not.
    pub stall_ms: i64,
    /// What is delayed or stalled, such as "shard 2".
    pub subject: String,
    pub full_directories: Vec<Uuid>,
    /// `None` from releases that do not measure it.
    pub losses: Option<LossReport>,
}

/// A later release may append fields.
pub fn encode(report: &HealthReport) -> Bytes {
    let mut writer = Writer::new();
    writer.i32(i32::try_from(report.delay_ms).unwrap_or(i32::MAX));
    writer.i32(i32::try_from(report.stall_ms).unwrap_or(i32::MAX));
    writer.string(&Str::from(&report.subject[..report.subject.floor_char_boundary(SUBJECT_BYTES_MAX)]));
    writer.uvarint(report.full_directories.len() as u32);
    for directory in &report.full_directories {
        writer.uuid(*directory);
    }
    if let Some(losses) = &report.losses {
        writer.uvarint(losses.len() as u32);
        for ((id, epoch), counts) in losses {
            writer.i32(*id);
            writer.i64(*epoch);
            writer.raw(&[counts.prompt, counts.delayed, counts.lost]);
        }
    }
    writer.into_bytes().unwrap_or_default()
}

pub fn decode(bytes: Bytes) -> Option<HealthReport> {
    let mut reader = Reader::new(bytes);
    let delay_ms = i64::from(reader.i32());
    let stall_ms = i64::from(reader.i32());
    let subject = reader.string();
    let count = reader.uvarint();
    if delay_ms < 0 || stall_ms < 0 || subject.len() > SUBJECT_BYTES_MAX || count > DIRECTORIES_MAX {
        return None;
    }
    let full_directories = (0..count).map(|_| reader.uuid()).collect();
    let subject = subject.replace(char::is_control, " ");
    let losses = if reader.remaining() > 0 { Some(decode_losses(&mut reader)?) } else { None };
    reader.check().ok().map(|()| HealthReport { delay_ms, stall_ms, subject, full_directories, losses })
}

fn decode_losses(reader: &mut Reader) -> Option<LossReport> {
    let count = reader.uvarint();
    if count > PEERS_MAX {
        return None;
    }
    let mut losses = LossReport::new();
    for _ in 0..count {
        let peer = (reader.i32(), reader.i64());
        let [prompt, delayed, lost] = [reader.i8(), reader.i8(), reader.i8()].map(i8::cast_unsigned);
        losses.insert(peer, ProbeCounts { prompt, delayed, lost });
    }
    Some(losses)
}
