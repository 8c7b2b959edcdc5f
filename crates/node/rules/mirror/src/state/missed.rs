//! What the copy of a partition has missed. A copier stores it before it writes past the offsets, so no crash hides it.
//! Every number only grows, so a repeated or delayed change has no effect.

use std::fmt;
use std::ops::Range;

use records::Batches;

use crate::copying::Fetched;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Missed {
    /// How many offsets the source deleted before they were copied, and where the last of them end.
    pub skipped: i64,
    pub skipped_end: i64,
    /// How often compaction may have made the keys differ, and below which offset.
    pub compactions: i64,
    pub compacted_end: i64,
    /// How many of those a comparison of the keys has covered, and how many keys were different.
    pub compactions_checked: i64,
    pub wrong_keys: i64,
    /// 1 if the comparison has found other batches in a topic that is no longer compacted.
    pub wrong_batches: i64,
    /// Remote segments below this offset may have discarded records, with leader epochs in this range.
    pub discarded_end: i64,
    pub discarded_epoch_min: i64,
    pub discarded_epoch_max: i64,
}

impl Missed {
    pub(crate) fn parse(text: &str) -> Option<Missed> {
        let mut missed = Missed::default();
        let mut words = text.split(' ');
        for number in missed.numbers() {
            *number = words.next()?.parse().ok().filter(|number| *number >= 0)?;
        }
        words.next().is_none().then_some(missed)
    }

    fn numbers(&mut self) -> [&mut i64; 10] {
        [
            &mut self.skipped,
            &mut self.skipped_end,
            &mut self.compactions,
            &mut self.compacted_end,
            &mut self.compactions_checked,
            &mut self.wrong_keys,
            &mut self.wrong_batches,
            &mut self.discarded_end,
            &mut self.discarded_epoch_min,
            &mut self.discarded_epoch_max,
        ]
    }

    #[must_use]
    pub fn merge(mut self, mut other: Missed) -> Missed {
        for (own, theirs) in self.numbers().into_iter().zip(other.numbers()) {
            *own = (*own).max(*theirs);
        }
        self
    }

    /// Whether these batches would make discarded remote segments count as a part of the log again.
    pub fn revives_discarded(self, fetched: &Fetched) -> bool {
        let epochs = self.discarded_epoch_min..=self.discarded_epoch_max;
        fetched.log_start_offset.max(0) < self.discarded_end
            && Batches::new(&fetched.batches)
                .flatten()
                .any(|batch| epochs.contains(&batch.leader_epoch().0.into()))
    }

    /// Counts each offset once, however often a copier tries to skip it.
    pub fn add_skipped(&mut self, offsets: &Range<i64>) {
        let count = offsets.end - offsets.start.max(self.skipped_end);
        if count > 0 {
            self.skipped = self.skipped.saturating_add(count);
            self.skipped_end = offsets.end;
        }
    }

    pub fn add_compaction(&mut self, end_offset: i64) {
        self.compactions = self.compactions.saturating_add(1);
        self.compacted_end = self.compacted_end.max(end_offset);
    }

    pub fn has_unchecked_keys(self) -> bool {
        self.compactions_checked < self.compactions && self.wrong_keys == 0 && self.wrong_batches == 0
    }
}

impl fmt::Display for Missed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut missed = *self;
        f.write_str(&missed.numbers().map(|number| number.to_string()).join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_and_delayed_changes_count_once() {
        let mut missed = Missed::default();
        missed.add_skipped(&(10..20));
        let earlier = missed;
        for offsets in [10..20, 10..25, 40..40, 50..51] {
            missed.add_skipped(&offsets);
        }
        missed.add_compaction(70);
        assert_eq!(missed.merge(earlier).to_string(), "16 51 1 70 0 0 0 0 0 0");
        assert_eq!(Missed::parse("16 51 1 70 0 0 0 0 0 0"), Some(missed));
        for text in ["", "1 2 3 4 5", "1 2 3 4 5 6 7 8 9 10 11", "1 2 3 4 5 6 7 8 9 -10"] {
            assert_eq!(Missed::parse(text), None);
        }
    }
}
