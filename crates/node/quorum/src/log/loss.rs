//! Finds the records that a metadata log had synced and no longer has. A torn end that was never synced is no loss.

use std::io;
use std::path::Path;

use raft::{ControlRecord, VoterSet};
use records::Batches;
use storage::{KeepLimits, Log, ReadError, Truncation, Verify};
use types::Offset;

use super::batches;

/// The log is small, and what it removes may be the only trace of a topic.
pub(super) const KEEP_LIMITS: KeepLimits = KeepLimits { retention_ms: 30 * 86_400_000, bytes_max: u64::MAX };

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// Where the log ends, or is damaged.
    end: Offset,
    pub(crate) expected_end: Offset,
    /// The last voters that the records after the damage name.
    pub later_voters: Option<VoterSet>,
}

impl Loss {
    /// Damage that the newest snapshot covers is no loss.
    pub(super) fn find(log: &mut Log, snapshot_end: Offset, committed: Offset) -> io::Result<Option<Loss>> {
        while let Some(mut survey) = log.begin_survey().map_err(io::Error::other)? {
            while !survey.is_done() {
                survey.run(u64::MAX);
            }
            log.end_verification(survey);
        }
        let damage = log.damaged_batches().into_iter().find(|damage| damage.offsets.end > snapshot_end);
        let end = damage.map_or(log.end_offset(), |damage| damage.offsets.start);
        let expected_end = log.end_offset().max(committed).max(log.lost_end().unwrap_or_default());
        let is_lost = end.max(snapshot_end) < expected_end;
        Ok(is_lost.then(|| Loss { end, expected_end, later_voters: later_voters(log) }))
    }

    /// Ends the log before the damage. The records after it are kept aside.
    pub(super) fn accept(&self, log: &mut Log, now_ms: i64) -> io::Result<()> {
        loop {
            match log.truncate_keeping(self.end, KEEP_LIMITS, now_ms) {
                Ok(Truncation::Done(_)) => return Ok(()),
                Ok(Truncation::AwaitsFlush) => log.flush(now_ms).map_err(io::Error::other)?,
                // The damage begins before the start of the log.
                Err(ReadError::Corrupt(_)) => {
                    return log.truncate_fully_and_start_at(self.end, now_ms).map_err(io::Error::other);
                }
                Err(error) => return Err(io::Error::other(error)),
            }
        }
    }

    pub fn describe(&self, directory: &Path) -> String {
        format!(
            "the metadata log in {} had reached offset {}, but is damaged or ends at offset {}",
            directory.display(),
            self.expected_end,
            self.end
        )
    }
}

fn later_voters(log: &mut Log) -> Option<VoterSet> {
    let mut voters = None;
    for mut offset in log.damaged_batches().into_iter().map(|damage| damage.offsets.end) {
        while let Ok(read) = log.read_verified(offset, 1 << 20, log.end_offset(), true, Verify::Now)
            && let Some(bytes) = read.slice.and_then(|slice| slice.read().ok())
            && let Some(last) = Batches::new(&bytes).map_while(Result::ok).last()
        {
            for (_, record) in batches::controls(&bytes).unwrap_or_default() {
                if let ControlRecord::Voters(named) = record {
                    voters = Some(named);
                }
            }
            offset = last.next_offset();
        }
    }
    voters
}
