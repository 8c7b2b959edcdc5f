//! Invariant: ListOffsets tells the truth about the tiers of a log.
//!
//! - The earliest local offset is one that the leader had between the request and the response.
//! - The latest tiered offset is the end of a finished upload of the leader's lineage.
//! - The earliest pending upload begins after such an end, or at the log start offset.
//! - Each comes with its leader epoch, and the last two are below the high watermark.
//! - A leader learns of uploads late. In a calm cluster it must know all that are older than `NEWS_DELAY`.

use std::ops::RangeInclusive;

use broker::shard::inspection::ReplicaStatus;
use protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use tiering::SegmentState;
use types::{LeaderEpoch, Offset, TopicIdPartition};

use crate::world::{MachineIndex, SECOND, World};

const NEWS_DELAY: u64 = 2 * SECOND;
const NO_OFFSET: i64 = -1;

/// The special timestamps of ListOffsets (KIP-405, KIP-1005, KIP-1023).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TieredOffset {
    EarliestLocal = -4,
    LatestTiered = -5,
    EarliestPendingUpload = -6,
}

/// A request with its response.
pub struct Lookup {
    pub machine: MachineIndex,
    pub wanted: TieredOffset,
    pub sent_at: u64,
    pub answers: Vec<(TopicIdPartition, ListOffsetsPartitionResponse)>,
}

/// A leader's log at one moment.
#[derive(Clone, Debug)]
pub struct LeaderLog {
    /// The node's life, the leader epoch, the log directory and the number of truncations. While these stay the same,
    /// no offset goes back.
    identity: (u32, LeaderEpoch, usize, u32),
    start: i64,
    local_start: i64,
    high_watermark: i64,
    epochs: Vec<(LeaderEpoch, Offset)>,
}

impl LeaderLog {
    fn epoch_of(&self, offset: i64) -> Option<LeaderEpoch> {
        self.epochs.iter().rev().find(|entry| entry.1.0 <= offset).map(|entry| entry.0)
    }
}

/// What the simulator knows of a partition, from a request until its response.
#[derive(Debug)]
struct Facts {
    before: LeaderLog,
    after: LeaderLog,
    /// The last offsets of the uploads that the leader may count.
    tiered_ends: Vec<i64>,
    /// The highest one that it must count, or `NO_OFFSET`. `None` if the leader may know nothing yet.
    known_end: Option<i64>,
}

impl Facts {
    fn check(&self, wanted: TieredOffset, offset: i64, leader_epoch: i32) -> Result<(), &'static str> {
        match wanted {
            TieredOffset::EarliestLocal => self.check_earliest_local(offset)?,
            TieredOffset::LatestTiered => self.check_latest_tiered(offset)?,
            TieredOffset::EarliestPendingUpload => self.check_earliest_pending(offset)?,
        }
        // A log forgets the epochs before its start, which may have moved meanwhile.
        let has_epoch = |log: &LeaderLog| log.epoch_of(offset).map_or(-1, |epoch| epoch.0) == leader_epoch;
        require(has_epoch(&self.before) || has_epoch(&self.after), "the offset has another leader epoch")
    }

    fn check_earliest_local(&self, offset: i64) -> Result<(), &'static str> {
        let local_starts = self.before.local_start..=self.after.local_start;
        require(local_starts.contains(&offset), "the local records begin elsewhere")
    }

    fn check_latest_tiered(&self, offset: i64) -> Result<(), &'static str> {
        if offset == NO_OFFSET {
            let is_withheld = self.highest_end() >= self.before.high_watermark;
            return require(is_withheld || self.known_end.is_none_or(|end| end < 0), "records are uploaded");
        }
        require(offset < self.after.high_watermark, "the offset is not committed")?;
        require(self.tiered_ends.contains(&offset), "no finished upload of this log ends there")?;
        require(self.known_end.is_none_or(|end| end <= offset), "later records are uploaded")
    }

    fn check_earliest_pending(&self, offset: i64) -> Result<(), &'static str> {
        if offset == NO_OFFSET {
            let is_withheld = self.after.start.max(self.highest_end() + 1) >= self.before.high_watermark;
            return require(is_withheld || self.known_end.is_none(), "committed records await their upload");
        }
        require(offset < self.after.high_watermark, "the offset is not committed")?;
        let follows_upload = offset >= self.before.start && self.tiered_ends.contains(&(offset - 1));
        require(
            follows_upload || self.starts().contains(&offset),
            "no upload of this log is to begin there",
        )?;
        require(self.known_end.is_none_or(|end| end < offset), "the offset is uploaded")
    }

    fn starts(&self) -> RangeInclusive<i64> {
        self.before.start..=self.after.start
    }

    fn highest_end(&self) -> i64 {
        self.tiered_ends.iter().copied().fold(NO_OFFSET, i64::max)
    }
}

fn require(holds: bool, otherwise: &'static str) -> Result<(), &'static str> {
    if holds { Ok(()) } else { Err(otherwise) }
}

impl World {
    /// Remembers the tiered logs that the machine leads, as a request is sent to it.
    pub fn begin_tiered_lookup(&mut self, machine: MachineIndex) {
        let logs = self
            .statuses_of(machine)
            .filter_map(|status| Some((status.id, self.leader_log(machine, &status)?)));
        let logs = logs.collect();
        self.model.tiered.logs_at_lookup = logs;
    }

    pub fn check_tiered_lookup(&mut self, lookup: &Lookup) {
        self.replay_all_remote_metadata();
        let Lookup { machine, wanted, .. } = *lookup;
        for (id, answer) in lookup.answers.iter().filter(|(_, answer)| answer.error_code == 0) {
            let Some(facts) = self.facts(lookup, *id) else { continue };
            let found = require(answer.timestamp == -1, "it has a timestamp").and(facts.check(
                wanted,
                answer.offset,
                answer.leader_epoch,
            ));
            if let Err(text) = found {
                self.model.violation(format!(
                    "node {machine} gives {answer:?} as {wanted:?} of {id}, but {text}: {facts:?}"
                ));
            }
            let outcome = if answer.offset == NO_OFFSET { "none" } else { "found" };
            let state = if facts.known_end.is_some() { " in a calm cluster" } else { "" };
            self.coverage.count("tiered offset", format!("{wanted:?} {outcome}{state}"));
        }
    }

    /// `None` for a follower, and for a log that may lack records.
    fn leader_log(&self, machine: MachineIndex, status: &ReplicaStatus<'_>) -> Option<LeaderLog> {
        let may_lack_records = status.has_uncertain_offset || self.model.may_have_gap.contains(&status.id);
        if !status.is_leader || may_lack_records || !self.is_tiered_and_intact(&status.id) {
            return None;
        }
        let life = self.machines[machine].lives;
        Some(LeaderLog {
            identity: (life, status.leader_epoch, usize::from(status.directory.0), status.truncation_count),
            start: status.log_start_offset.0,
            local_start: status.log_start_offset.max(status.first_segment_base).0,
            high_watermark: status.high_watermark.0,
            epochs: self.replica_log(machine, &status.id)?.epochs().entries().to_vec(),
        })
    }

    /// `None` unless the machine has led with the same log all the time.
    fn facts(&self, lookup: &Lookup, id: TopicIdPartition) -> Option<Facts> {
        let tiered = &self.model.tiered;
        let status = self.statuses_of(lookup.machine).find(|status| status.id == id)?;
        let after = self.leader_log(lookup.machine, &status)?;
        let before = tiered.logs_at_lookup.get(&id).filter(|before| before.identity == after.identity)?;
        let known_by = lookup.sent_at.saturating_sub(NEWS_DELAY);
        let mut tiered_ends = Vec::new();
        let mut known_end = NO_OFFSET;
        for known in tiered.segments.of(&id).iter().filter(|known| known.was_finished) {
            let segment = &known.segment;
            let end = segment.end_offset.0;
            let epoch = before.epoch_of(end).or(after.epoch_of(end));
            let is_of_log =
                end < status.log_end_offset.0 && epoch == segment.epochs.last().map(|entry| entry.0);
            // The lineage before the log start offset is forgotten.
            if is_of_log || end < after.start {
                tiered_ends.push(end);
            }
            let is_needed = is_of_log && end >= after.start && segment.state == SegmentState::CopyFinished;
            if is_needed && tiered.finished_at[&segment.id] <= known_by {
                known_end = known_end.max(end);
            }
        }
        let is_settled = self.model.is_calm_since(known_by)
            && self.model.partitions_changed_at.get(&id).is_none_or(|at| *at <= known_by)
            && tiered.topics[&id.topic_id].is_enabled;
        Some(Facts { before: before.clone(), after, tiered_ends, known_end: is_settled.then_some(known_end) })
    }
}

#[cfg(test)]
mod tests {
    use super::TieredOffset::*;
    use super::*;

    fn log(start: i64, local_start: i64) -> LeaderLog {
        let epochs = vec![(LeaderEpoch(1), Offset(start)), (LeaderEpoch(3), Offset(30))];
        LeaderLog { identity: (1, LeaderEpoch(3), 0, 0), start, local_start, high_watermark: 50, epochs }
    }

    #[test]
    fn an_offset_must_fit_the_log_and_its_uploads() {
        for (wanted, offset, leader_epoch, known_end, holds) in [
            (EarliestLocal, 20, 1, None, true),
            (EarliestLocal, 30, 3, None, true),
            (EarliestLocal, 30, 1, None, false),
            (EarliestLocal, 10, 1, None, false),
            (EarliestLocal, -1, -1, None, false),
            (LatestTiered, 29, 1, None, true),
            (LatestTiered, 30, 3, None, false),
            (LatestTiered, 29, 1, Some(39), false),
            (LatestTiered, 39, 3, Some(39), true),
            (LatestTiered, -1, -1, None, true),
            (LatestTiered, -1, -1, Some(-1), true),
            (LatestTiered, -1, -1, Some(29), false),
            (EarliestPendingUpload, 10, 1, None, true),
            (EarliestPendingUpload, 30, 3, Some(29), true),
            (EarliestPendingUpload, 30, 3, Some(39), false),
            (EarliestPendingUpload, 39, 3, None, false),
            (EarliestPendingUpload, -1, -1, None, true),
            (EarliestPendingUpload, -1, -1, Some(-1), false),
        ] {
            let facts =
                Facts { before: log(5, 20), after: log(10, 30), tiered_ends: vec![29, 39], known_end };
            let found = facts.check(wanted, offset, leader_epoch);
            assert_eq!(found.is_ok(), holds, "{wanted:?} {offset} {leader_epoch} {known_end:?}: {found:?}");
        }
    }
}
