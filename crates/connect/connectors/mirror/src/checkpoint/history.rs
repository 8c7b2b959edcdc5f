//! The offset syncs of one partition, and the translation of a group's offset by them.
//!
//! A translated offset never lies after the copy of a record that the group has not read. To bound its memory, the
//! history forgets syncs: a group then reads again at most half as many records as it lags behind.

use crate::formats::OffsetPair;

/// Below this number, no sync is forgotten.
const SYNCS_KEPT_MIN: usize = 64;

/// Sorted by the upstream offset.
#[derive(Debug, Default)]
pub struct History(Vec<OffsetPair>);

impl History {
    pub fn add(&mut self, sync: OffsetPair) {
        // An offset that goes back means that a topic was replaced, or that records are copied again.
        if self
            .0
            .last()
            .is_some_and(|last| sync.upstream < last.upstream || sync.downstream < last.downstream)
        {
            self.0.clear();
        }
        self.0.pop_if(|last| last.upstream == sync.upstream);
        self.0.push(sync);
        if self.0.len() > SYNCS_KEPT_MIN {
            self.thin_out(sync.upstream);
        }
    }

    /// Forgets each sync whose neighbours are close to each other, compared with their distance to the newest.
    fn thin_out(&mut self, newest: i64) {
        let mut kept = 1;
        for index in 1..self.0.len() {
            let before = self.0[kept - 1].upstream;
            let is_needed = |next: &OffsetPair| next.upstream - before > (newest - next.upstream) / 2;
            if self.0.get(index + 1).is_none_or(is_needed) {
                self.0[kept] = self.0[index];
                kept += 1;
            }
        }
        self.0.truncate(kept);
    }

    /// `None` if the offset lies before all syncs.
    pub fn translate(&self, upstream: i64) -> Option<i64> {
        let sync = self.0[..self.0.partition_point(|sync| sync.upstream <= upstream)].last()?;
        // The distance between two records may differ on the target, so only the synced record counts as read.
        Some(sync.downstream.saturating_add((upstream > sync.upstream).into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use testkit::fuzzing::each_seed;

    #[test]
    fn a_translation_skips_no_record_and_repeats_few() {
        each_seed(30, |random| {
            let (mut history, mut copies) = (History::default(), Vec::new());
            let mut next = OffsetPair { upstream: 0, downstream: 0 };
            for _ in 0..random.below(3000) + 1 {
                history.add(next);
                copies.push(next);
                next.upstream += 1 + if random.one_in(20) { random.below(1000) as i64 } else { 0 };
                next.downstream += 1 + random.below(2) as i64;
            }
            assert!(history.0.len() <= 2 * SYNCS_KEPT_MIN, "{}", history.0.len());
            let newest = copies[copies.len() - 1];
            for copy in &copies {
                let translated = history.translate(copy.upstream).unwrap();
                assert!(translated <= copy.downstream);
                let first_read = copies[copies.partition_point(|other| other.downstream < translated)];
                assert!(copy.upstream - first_read.upstream <= (newest.upstream - copy.upstream) / 2);
            }
            assert_eq!(history.translate(newest.upstream + 1), Some(newest.downstream + 1));
        });
    }

    #[test]
    fn a_replaced_topic_voids_the_earlier_syncs() {
        for (upstream, downstream) in [(15, 200), (30, 0)] {
            let mut history = History::default();
            history.add(OffsetPair { upstream: 10, downstream: 110 });
            history.add(OffsetPair { upstream: 20, downstream: 120 });
            history.add(OffsetPair { upstream, downstream });
            assert_eq!((history.translate(12), history.translate(upstream)), (None, Some(downstream)));
        }
    }
}
