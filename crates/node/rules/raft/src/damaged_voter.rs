//! Elections with a voter that has lost the end of its log to damage. It may have confirmed those records, so together
//! with a voter that lags it could elect a leader without them. For a while, it supports only logs that have them.

use platform::Time;
use types::{LeaderEpoch, Offset};

use crate::machine::{Raft, RaftTurn};

#[derive(Clone, Copy, Debug)]
pub(crate) struct LostRecords {
    end: Offset,
    /// A leader of a later epoch was elected without this voter's mistake.
    epoch: LeaderEpoch,
    /// No other voter may have the records, so the wait must end.
    until_ms: u64,
}

impl Raft {
    /// Called after `start`, if the log had reached `end` and no longer does.
    pub fn on_records_lost(&mut self, end: Offset, now: Time, wait_ms: u64) {
        let until_ms = now.monotonic_ms().saturating_add(wait_ms);
        self.lost_records = Some(LostRecords { end, epoch: self.epoch, until_ms });
    }

    /// Whether a log with this last epoch and end offset must get no support, because it lacks what this node has lost.
    pub(crate) fn lacks_lost_records(&self, log: (LeaderEpoch, Offset), turn: &RaftTurn<'_>) -> bool {
        let Some(lost) = self.lost_records.filter(|lost| turn.now < lost.until_ms) else { return false };
        let lacks = |(epoch, end): (LeaderEpoch, Offset)| end < lost.end && epoch <= lost.epoch;
        lacks(log) && lacks((turn.log.last_epoch(), turn.log.end_offset()))
    }
}
