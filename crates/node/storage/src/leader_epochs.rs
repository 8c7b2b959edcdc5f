//! The start offset of each leader epoch in a log (KIP-101). Epochs and start offsets only increase.

use std::ops::Range;

use types::{LeaderEpoch, Offset};

/// A leader epoch and the offset where it ends in a log. Both fields are -1 if the end is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEnd {
    pub epoch: LeaderEpoch,
    pub end_offset: Offset,
}

impl EpochEnd {
    pub const UNKNOWN: EpochEnd = EpochEnd { epoch: LeaderEpoch(-1), end_offset: Offset(-1) };
}

/// The leader epochs of one log, as its `leader-epoch-checkpoint` lists them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeaderEpochs {
    entries: Vec<(LeaderEpoch, Offset)>,
    /// True if the entries have changed since the checkpoint file was last written, other than at their start.
    dirty: bool,
    /// True if `truncate_from_start` has changed the entries since then.
    has_start_moved: bool,
    /// During recovery: the entries below this offset are from the manifest, so no batch corrects them.
    pub(crate) confirmed_end: Offset,
}

impl LeaderEpochs {
    /// Builds the list from the entries of a checkpoint file. Both epochs and start offsets must increase. If an entry
    /// violates this order, the earlier entries that conflict with it are dropped.
    pub fn new(entries: Vec<(LeaderEpoch, Offset)>) -> LeaderEpochs {
        let mut epochs = LeaderEpochs::default();
        entries.into_iter().for_each(|(epoch, start)| epochs.assign(epoch, start));
        epochs.dirty = false;
        epochs
    }

    pub fn entries(&self) -> &[(LeaderEpoch, Offset)] {
        &self.entries
    }

    pub fn latest(&self) -> Option<LeaderEpoch> {
        self.entries.last().map(|entry| entry.0)
    }

    pub fn is_dirty(&self) -> bool {
        self.dirty
    }

    /// Makes the next flush write the checkpoint file also if only the start has moved.
    pub(crate) fn require_start(&mut self) {
        self.dirty |= self.has_start_moved;
    }

    pub(crate) fn set_dirty(&mut self) {
        self.dirty = true;
    }

    pub fn set_clean(&mut self) {
        self.dirty = false;
        self.has_start_moved = false;
    }

    /// Records that `epoch` begins at offset `start`. Any conflicting entries are removed, namely those that have a
    /// later epoch or begin at or after `start`.
    pub fn assign(&mut self, epoch: LeaderEpoch, start: Offset) {
        if epoch.0 < 0 || start.0 < 0 {
            return;
        }
        if self.entries.last().is_some_and(|last| last.0 == epoch && last.1 <= start) {
            return;
        }
        while self.entries.last().is_some_and(|last| last.0 >= epoch || last.1 >= start) {
            self.entries.pop();
        }
        self.entries.push((epoch, start));
        self.dirty = true;
    }

    /// Records the epoch of a batch that recovery has read, overriding the checkpoint if necessary. The checkpoint may
    /// list a later epoch for the batch's offset, because a power failure can undo a truncation while keeping the
    /// checkpoint that was written after it. If that later epoch were kept, the replica would wrongly claim to have the
    /// new leader's records.
    pub fn correct(&mut self, epoch: LeaderEpoch, base: Offset) {
        if epoch.0 < 0 || base < self.confirmed_end || self.epoch_of(base) == Some(epoch) {
            return;
        }
        while self.entries.last().is_some_and(|last| last.0 > epoch || last.1 >= base) {
            self.entries.pop();
            self.dirty = true;
        }
        self.assign(epoch, base);
    }

    /// Gives offsets to `epoch`, for which the list has later ones. Those then begin after them.
    pub(crate) fn extend(&mut self, epoch: LeaderEpoch, offsets: &Range<Offset>) {
        let later = self.entries.split_off(self.entries.partition_point(|entry| entry.0 <= epoch));
        self.assign(epoch, offsets.start);
        for (listed, start) in later {
            self.assign(listed, start.max(offsets.end));
        }
    }

    /// Removes the epochs that start at or after `end`, the new log end offset.
    pub fn truncate_from_end(&mut self, end: Offset) {
        while self.entries.last().is_some_and(|last| last.1 >= end) {
            self.entries.pop();
            self.dirty = true;
        }
    }

    /// Removes the epochs that end at or before `start`, the new log start offset. An epoch that began before `start`
    /// and ends after it now begins at `start`.
    pub fn truncate_from_start(&mut self, start: Offset) {
        let before = self.entries.partition_point(|entry| entry.1 <= start);
        if before > 1 {
            self.entries.drain(..before - 1);
            self.has_start_moved = true;
        }
        if let Some(first) = self.entries.first_mut().filter(|first| first.1 < start) {
            first.1 = start;
            self.has_start_moved = true;
        }
    }

    pub fn clear(&mut self) {
        self.dirty |= !self.entries.is_empty();
        self.entries.clear();
    }

    /// The end offset of an epoch, as OffsetForLeaderEpoch defines it. If the log does not contain `epoch`, the result
    /// is the next lower epoch and its end offset, with two exceptions. If all epochs in the log are higher, the result
    /// is `epoch` together with the start offset of the log's first epoch. If all epochs in the log are lower, or there
    /// are none, the result is `UNKNOWN`.
    pub fn end_offset(&self, epoch: LeaderEpoch, log_end_offset: Offset) -> EpochEnd {
        if epoch.0 < 0 {
            return EpochEnd::UNKNOWN;
        }
        let after = self.entries.partition_point(|entry| entry.0 <= epoch);
        match (after.checked_sub(1).and_then(|at| self.entries.get(at)), self.entries.get(after)) {
            (Some(at), None) if at.0 == epoch => EpochEnd { epoch, end_offset: log_end_offset },
            (_, None) => EpochEnd::UNKNOWN,
            (Some(at), Some(next)) => EpochEnd { epoch: at.0, end_offset: next.1 },
            (None, Some(next)) => EpochEnd { epoch, end_offset: next.1 },
        }
    }

    /// The first offset in `from..to` where this log and `other` have records of different epochs.
    pub fn first_difference(&self, other: &LeaderEpochs, from: Offset, to: Offset) -> Option<Offset> {
        let begins = self.entries.iter().chain(&other.entries).map(|entry| entry.1.max(from));
        let differs = |at: &Offset| *at < to && self.epoch_of(*at) != other.epoch_of(*at);
        begins.chain([from]).filter(differs).min()
    }

    /// The entries that `epoch_of` needs for these offsets.
    pub(crate) fn within(&self, offsets: std::ops::Range<Offset>) -> LeaderEpochs {
        let first = self.entries.partition_point(|entry| entry.1 <= offsets.start).saturating_sub(1);
        let entries = self.entries[first..].iter().take_while(|entry| entry.1 < offsets.end);
        LeaderEpochs { entries: entries.copied().collect(), ..LeaderEpochs::default() }
    }

    /// The epoch of the record at this offset.
    pub fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        let after = self.entries.partition_point(|entry| entry.1 <= offset);
        after.checked_sub(1).and_then(|at| self.entries.get(at)).map(|entry| entry.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epochs(entries: &[(i32, i64)]) -> LeaderEpochs {
        LeaderEpochs::new(entries.iter().map(|&(epoch, start)| (LeaderEpoch(epoch), Offset(start))).collect())
    }

    #[test]
    fn assign_removes_contradicting_entries() {
        for (before, new, after) in [
            (&[][..], (0, 0), &[(0, 0)][..]),
            (&[(1, 5)], (1, 9), &[(1, 5)]),
            (&[(1, 5)], (1, 3), &[(1, 3)]),
            (&[(1, 5)], (2, 9), &[(1, 5), (2, 9)]),
            (&[(1, 5), (2, 9)], (3, 9), &[(1, 5), (3, 9)]),
            (&[(1, 5), (4, 9)], (3, 20), &[(1, 5), (3, 20)]),
            (&[(1, 5)], (-1, 9), &[(1, 5)]),
        ] {
            let mut changed = epochs(before);
            changed.assign(LeaderEpoch(new.0), Offset(new.1));
            assert_eq!(changed.entries(), epochs(after).entries(), "{before:?} {new:?}");
            assert_eq!(changed.is_dirty(), before != after);
        }
    }

    #[test]
    fn a_batch_corrects_the_epoch_of_its_offset() {
        for (before, batch, after) in [
            (&[][..], (1, 0), &[(1, 0)][..]),
            (&[(1, 0)], (1, 9), &[(1, 0)]),
            (&[(1, 0)], (2, 9), &[(1, 0), (2, 9)]),
            (&[(1, 0), (2, 9)], (1, 9), &[(1, 0)]),
            (&[(1, 0), (2, 9), (3, 20)], (2, 9), &[(1, 0), (2, 9), (3, 20)]),
            (&[(1, 0), (3, 9)], (2, 9), &[(1, 0), (2, 9)]),
            (&[(1, 0), (3, 20)], (2, 9), &[(1, 0), (2, 9)]),
            (&[(1, 0)], (-1, 9), &[(1, 0)]),
        ] {
            let mut changed = epochs(before);
            changed.correct(LeaderEpoch(batch.0), Offset(batch.1));
            assert_eq!(changed.entries(), epochs(after).entries(), "{before:?} {batch:?}");
            assert_eq!(changed.is_dirty(), before != after);
        }
    }

    #[test]
    fn first_difference_of_two_logs() {
        for (one, other, from, to, at) in [
            (&[(1, 0), (2, 9)][..], &[(1, 0), (2, 9)][..], 0, 20, None),
            (&[(1, 0), (2, 9)], &[(1, 0), (3, 9)], 0, 20, Some(9)),
            (&[(1, 0), (2, 9)], &[(1, 0), (3, 9)], 0, 9, None),
            (&[(1, 0)], &[(1, 0), (3, 9)], 0, 10, Some(9)),
            (&[(1, 0), (2, 9)], &[(2, 12)], 12, 20, None),
            (&[(1, 0), (2, 9)], &[(1, 5)], 5, 20, Some(9)),
            (&[(1, 0)], &[(2, 0)], 4, 20, Some(4)),
            (&[], &[], 0, 20, None),
        ] {
            for (one, other) in [(one, other), (other, one)] {
                let found = epochs(one).first_difference(&epochs(other), Offset(from), Offset(to));
                assert_eq!(found, at.map(Offset), "{one:?} {other:?} from {from} to {to}");
            }
        }
    }

    #[test]
    fn truncation_at_either_end() {
        let all = &[(1, 5), (2, 9), (4, 20)][..];
        for (end, after) in [(21, all), (20, &all[..2]), (9, &all[..1]), (0, &[])] {
            let mut cut = epochs(all);
            cut.truncate_from_end(Offset(end));
            assert_eq!(cut.entries(), epochs(after).entries(), "{end}");
        }
        for (start, after) in [
            (0, all),
            (5, all),
            (6, &[(1, 6), (2, 9), (4, 20)][..]),
            (9, &[(2, 9), (4, 20)]),
            (12, &[(2, 12), (4, 20)]),
            (30, &[(4, 30)]),
        ] {
            let mut cut = epochs(all);
            cut.truncate_from_start(Offset(start));
            assert_eq!(cut.entries(), epochs(after).entries(), "{start}");
        }
    }

    #[test]
    fn end_offsets_of_epochs() {
        let some = epochs(&[(2, 5), (4, 9)]);
        for (asked, expected) in
            [(-1, (-1, -1)), (1, (1, 5)), (2, (2, 9)), (3, (2, 9)), (4, (4, 100)), (5, (-1, -1))]
        {
            let EpochEnd { epoch, end_offset } = some.end_offset(LeaderEpoch(asked), Offset(100));
            assert_eq!((epoch.0, end_offset.0), expected, "{asked}");
        }
        assert_eq!(epochs(&[]).end_offset(LeaderEpoch(0), Offset(3)), EpochEnd::UNKNOWN);
        let at = [0, 5, 8, 9, 50].map(|offset| some.epoch_of(Offset(offset)).map(|epoch| epoch.0));
        assert_eq!(at, [None, Some(2), Some(2), Some(4), Some(4)]);
    }
}
