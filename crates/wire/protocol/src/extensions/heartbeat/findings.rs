//! The findings of an active controller that is no broker, in the header of its responses to heartbeats: one encoded
//! `Report` in each line.

use bytes::Bytes;

use super::HeaderTags;
use crate::extensions::findings::Report;

pub const TAG: u32 = 10_100;
/// Brokers send several heartbeats a second.
const BYTES_MAX: usize = 16 << 10;

/// The worst findings that fit. It is empty if there are none.
pub fn encode(reports: &[Report]) -> Bytes {
    let mut sorted: Vec<&Report> = reports.iter().collect();
    sorted.sort_by_key(|report| report.finding.impact);
    let mut lines = String::new();
    for line in sorted.into_iter().map(Report::encode) {
        if lines.len() + line.len() < BYTES_MAX {
            lines += &line;
            lines.push('\n');
        }
    }
    lines.into()
}

/// The findings in a response without its size prefix. A malformed header has none.
pub fn in_response(frame: Bytes) -> Vec<Report> {
    let tags = HeaderTags::from_response(frame);
    let Some(encoded) = tags.get(TAG).filter(|encoded| encoded.len() <= BYTES_MAX) else { return Vec::new() };
    String::from_utf8_lossy(encoded).lines().filter_map(Report::decode).collect()
}
