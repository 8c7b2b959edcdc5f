//! Tracks the voter set and `kraft.version` at each log offset. A control record takes effect as soon as it is
//! appended, even before it is committed, and is undone if it is truncated. Records from a snapshot take effect at the
//! snapshot's end offset minus one, which is -1 for the initial snapshot (checkpoint 0-0).

use types::Offset;

use crate::control::ControlRecord;
use crate::log::SnapshotId;
use crate::voters::VoterSet;

/// The successive values of the voter set or of `kraft.version`, oldest first, each with the offset of the record that
/// set it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct History<T>(Vec<(Offset, T)>);

impl<T> History<T> {
    fn add(&mut self, offset: Offset, value: T) {
        // Ignore records that are not newer than the last entry. The log may still contain records from before a
        // snapshot, and the snapshot already reflects them.
        if self.0.last().is_none_or(|(last, _)| *last < offset) {
            self.0.push((offset, value));
        }
    }

    fn last(&self) -> Option<&(Offset, T)> {
        self.0.last()
    }

    fn at(&self, offset: Offset) -> Option<&T> {
        self.0.iter().rev().find(|(added, _)| *added <= offset).map(|(_, value)| value)
    }

    fn truncate_to(&mut self, end: Offset) {
        self.0.retain(|(added, _)| *added < end);
    }
}

/// The voter set and kraft.version, as the control records of the log set them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Quorum {
    configured: VoterSet,
    voters: History<VoterSet>,
    kraft_version: History<i16>,
}

impl Quorum {
    /// `configured` holds the static voters from `controller.quorum.voters`. It is empty for a dynamic quorum.
    pub fn new(configured: VoterSet) -> Quorum {
        Quorum { configured, voters: History(Vec::new()), kraft_version: History(Vec::new()) }
    }

    /// Applies a control record that was read from the log or just appended. Only `Voters` and `KraftVersion` records
    /// have an effect.
    pub fn add(&mut self, offset: Offset, record: &ControlRecord) {
        match record {
            ControlRecord::Voters(voters) => self.voters.add(offset, voters.clone()),
            ControlRecord::KraftVersion(version) => self.kraft_version.add(offset, *version),
            _ => {}
        }
    }

    pub fn add_snapshot(&mut self, id: SnapshotId, records: &[ControlRecord]) {
        let offset = Offset(id.end_offset.0 - 1);
        for record in records {
            self.add(offset, record);
        }
    }

    /// Discards the history of voter sets and `kraft.version` levels, and applies the control records of a snapshot
    /// that has replaced the log.
    pub fn reset_to_snapshot(&mut self, id: SnapshotId, records: &[ControlRecord]) {
        *self = Quorum::new(std::mem::take(&mut self.configured));
        self.add_snapshot(id, records);
    }

    pub fn voters(&self) -> &VoterSet {
        self.voters.last().map_or(&self.configured, |(_, voters)| voters)
    }

    pub fn voters_at(&self, offset: Offset) -> &VoterSet {
        self.voters.at(offset).unwrap_or(&self.configured)
    }

    /// The offset of the latest `Voters` record, or `None` if the voters come from the static configuration.
    pub fn voters_offset(&self) -> Option<Offset> {
        self.voters.last().map(|(offset, _)| *offset)
    }

    pub fn kraft_version(&self) -> i16 {
        self.kraft_version.last().map_or(0, |(_, version)| *version)
    }

    pub fn kraft_version_at(&self, offset: Offset) -> i16 {
        self.kraft_version.at(offset).copied().unwrap_or(0)
    }

    pub fn truncate_to(&mut self, end: Offset) {
        self.voters.truncate_to(end);
        self.kraft_version.truncate_to(end);
    }
}
