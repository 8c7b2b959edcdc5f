//! Examples of single rules, and random runs against a model that keeps each offset on its own.

mod examples;
mod random;

use std::collections::BTreeMap;
use std::ops::Range;

use crate::{Batch, Demand, Log};

/// A log in memory. Each record has one byte.
#[derive(Default)]
struct TestLog {
    batches: Vec<Batch>,
    /// When the delayed records are due.
    due_us: BTreeMap<i64, u64>,
    keys: BTreeMap<i64, u64>,
    now_us: u64,
    last: usize,
    included: Vec<Range<i64>>,
}

impl TestLog {
    fn of(sizes: &[i64]) -> TestLog {
        let mut log = TestLog::default();
        sizes.iter().for_each(|size| log.append(*size, false));
        log
    }

    fn end(&self) -> i64 {
        self.batches.last().map_or(0, |batch| batch.offsets.end)
    }

    fn append(&mut self, count: i64, is_hidden: bool) {
        self.batches.push(Batch {
            offsets: self.end()..self.end() + count,
            size: count as u64,
            is_hidden,
            is_abort_marker: false,
        });
    }
}

impl Log for TestLog {
    fn batch_at(&mut self, offset: i64) -> Option<Batch> {
        self.last = self.batches.partition_point(|batch| batch.offsets.end <= offset);
        self.batches.get(self.last).cloned()
    }

    fn delays(&mut self, offsets: Range<i64>) -> Option<Vec<(i64, u64)>> {
        let delayed = self.due_us.range(offsets).filter(|(_, due_us)| **due_us > self.now_us);
        Some(delayed.map(|(offset, due_us)| (*offset, *due_us)).collect())
    }

    fn keys(&mut self, offsets: Range<i64>, count_max: usize) -> Option<Vec<(i64, u64)>> {
        Some(self.keys.range(offsets).take(count_max).map(|(offset, key)| (*offset, *key)).collect())
    }

    fn include(&mut self) {
        self.included.push(self.batches[self.last].offsets.clone());
    }
}

fn demand(records: i64, is_strict: bool) -> Demand {
    Demand { records, bytes: u64::MAX, range_size: 500, is_strict, has_records: false }
}
