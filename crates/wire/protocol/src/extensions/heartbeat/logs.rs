//! What a replica of a leaderless partition reports about its log (decision 0021). A log does not change while its
//! partition has no leader, so a report holds for as long as the leader epoch and the broker epoch stay the same.
//! A report on a partition that is losing replicas says only that its sender has verified its log (decision 0045).
//!
//! ```text
//! reports: count (i16), then for each: topic id, partition (i32), leader epoch (i32), has a log (bool), log
//! log:     end offset (i64), gapless offset (i64), count (i8), then for each: epoch (i32), start offset (i64)
//! losses:  for each report with a lost end: its index (i16), lost end (i64)
//! ```

use bytes::{BufMut, Bytes};
use types::TopicIdPartition;

use crate::Reader;

pub const TAG: u32 = 10_001;
pub const LOSSES_TAG: u32 = 10_004;

/// The most reports in one heartbeat, which are at most 90 kB.
pub const REPORTS_MAX: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogReport {
    pub id: TopicIdPartition,
    /// The leader epoch in which the partition has no leader.
    pub leader_epoch: i32,
    /// `None` if the broker has no log of the partition, as on a new disk.
    pub log: Option<LogEnd>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogEnd {
    pub end_offset: i64,
    /// The offset from which a crash may have left a gap in the log. Equal to `end_offset` if there is none.
    pub gapless_offset: i64,
    /// The last leader epochs of the log with their start offsets, oldest first; at most `EPOCHS_MAX`.
    pub epochs: Vec<(i32, i64)>,
    /// Set if the log lacks records that it had synced. They were below this offset, which may be above `end_offset`.
    pub lost_end: Option<i64>,
}

impl LogEnd {
    pub const EPOCHS_MAX: usize = 4;

    /// Whether nothing was ever appended. A log whose records were all deleted is not empty, because its end offset
    /// must not be used again.
    pub fn is_empty(&self) -> bool {
        self.end_offset <= 0
    }

    pub fn last_epoch(&self) -> Option<i32> {
        self.epochs.last().map(|(epoch, _)| *epoch).filter(|_| !self.is_empty())
    }
}

/// Takes at most `REPORTS_MAX` reports, each with at most `LogEnd::EPOCHS_MAX` epochs.
pub fn encode(reports: &[LogReport]) -> Bytes {
    assert!(reports.len() <= REPORTS_MAX);
    let mut bytes = Vec::new();
    bytes.put_i16(reports.len() as i16);
    for report in reports {
        bytes.put_slice(&report.id.topic_id.0);
        bytes.put_i32(report.id.partition);
        bytes.put_i32(report.leader_epoch);
        bytes.put_u8(u8::from(report.log.is_some()));
        let Some(log) = &report.log else { continue };
        assert!(log.epochs.len() <= LogEnd::EPOCHS_MAX);
        bytes.put_i64(log.end_offset);
        bytes.put_i64(log.gapless_offset);
        bytes.put_u8(log.epochs.len() as u8);
        for (epoch, start_offset) in &log.epochs {
            bytes.put_i32(*epoch);
            bytes.put_i64(*start_offset);
        }
    }
    bytes.into()
}

/// `None` if the bytes are malformed.
pub fn decode(bytes: Bytes) -> Option<Vec<LogReport>> {
    let mut reader = Reader::new(bytes);
    let count = usize::try_from(reader.i16()).ok().filter(|count| *count <= REPORTS_MAX)?;
    let reports = (0..count).map(|_| decode_report(&mut reader)).collect::<Option<Vec<_>>>()?;
    (!reader.failed() && reader.remaining() == 0).then_some(reports)
}

fn decode_report(reader: &mut Reader) -> Option<LogReport> {
    let id = TopicIdPartition { topic_id: reader.uuid(), partition: reader.i32() };
    let leader_epoch = reader.i32();
    let log = if reader.bool() { Some(decode_log(reader)?) } else { None };
    (!reader.failed()).then_some(LogReport { id, leader_epoch, log })
}

fn decode_log(reader: &mut Reader) -> Option<LogEnd> {
    let end_offset = reader.i64();
    let gapless_offset = reader.i64();
    let count = usize::try_from(reader.i8()).ok().filter(|count| *count <= LogEnd::EPOCHS_MAX)?;
    let epochs = (0..count).map(|_| (reader.i32(), reader.i64())).collect();
    (0..=end_offset).contains(&gapless_offset).then_some(LogEnd {
        end_offset,
        gapless_offset,
        epochs,
        lost_end: None,
    })
}

/// The lost ends have a field of their own, because release 0.5 refuses longer reports.
pub fn encode_losses(reports: &[LogReport]) -> Bytes {
    let mut bytes = Vec::new();
    for (index, report) in reports.iter().enumerate() {
        if let Some(lost_end) = report.log.as_ref().and_then(|log| log.lost_end) {
            bytes.put_i16(index as i16);
            bytes.put_i64(lost_end);
        }
    }
    bytes.into()
}

/// Adds the lost ends to the reports of the same heartbeat. `None` if the bytes are malformed.
pub fn decode_losses(mut reports: Vec<LogReport>, bytes: Bytes) -> Option<Vec<LogReport>> {
    let mut reader = Reader::new(bytes);
    while reader.remaining() > 0 && !reader.failed() {
        let report = reports.get_mut(usize::try_from(reader.i16()).ok()?)?;
        report.log.as_mut()?.lost_end = Some(reader.i64());
    }
    (!reader.failed()).then_some(reports)
}
