//! How many records a task processes before its thread looks at the group and at the commit interval again. A look at
//! the clock after each record would cost too much, so the number follows the speed of the task's processors.

/// How long a portion should take.
const TIME_MS: i64 = 50;

/// The size of a task's next portion. It begins with one record.
#[derive(Clone, Copy, Debug, Default)]
pub struct Portion {
    more_than_one: usize,
}

impl Portion {
    /// The number of records, which is at most `max.poll.records`.
    pub fn records(self, records_max: usize) -> usize {
        (self.more_than_one + 1).min(records_max)
    }

    /// The task has processed this many records in this time. The next portion is at most four times as large.
    pub fn on_processed(&mut self, records: usize, took_ms: i64) {
        let fitting = records.saturating_mul(TIME_MS as usize) / took_ms.max(1) as usize;
        if took_ms > TIME_MS {
            self.more_than_one = fitting.saturating_sub(1);
        } else {
            self.more_than_one = self.more_than_one.max(fitting.min(4 * records).saturating_sub(1));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn portions_grow_for_fast_processors_and_shrink_for_slow_ones() {
        let mut portion = Portion::default();
        for (records, took_ms, next) in
            [(0, 0, 1), (1, 0, 4), (4, 0, 16), (2, 0, 16), (16, 1, 50), (50, 500, 5), (5, 5000, 1)]
        {
            portion.on_processed(records, took_ms);
            assert_eq!(portion.records(50), next, "{records} records in {took_ms} ms");
        }
    }
}
