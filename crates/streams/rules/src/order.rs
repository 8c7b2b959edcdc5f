//! Which record a task processes next: the first record of the input whose first record has the lowest time. The task
//! waits for an empty input while the broker has more of it, and for `max.task.idle.ms` after that.

/// What the choice needs to know about one input partition.
#[derive(Clone, Debug)]
pub struct Head {
    /// The time of the first buffered record, once it is known.
    pub time: Option<i64>,
    /// How many offsets the partition has beyond the buffered records, once that is known.
    pub lag: Option<i64>,
    /// The highest time that the task has processed of this partition, or -1.
    pub partition_time: i64,
    /// When the task stops waiting for this empty partition.
    pub idle_deadline: Option<i64>,
    /// When the first record became the head. Of two heads with the same time, the older one goes first.
    turn: u64,
}

impl Head {
    /// An input without records.
    pub fn new(partition_time: i64) -> Head {
        Head { time: None, lag: None, partition_time, idle_deadline: None, turn: 0 }
    }

    fn is_awaited(&mut self, now_ms: i64, idle_ms: i64) -> bool {
        if self.lag.is_none_or(|lag| lag > 0) {
            self.idle_deadline = None;
            return true;
        }
        now_ms < *self.idle_deadline.get_or_insert(now_ms.saturating_add(idle_ms))
    }
}

/// The record to process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Next {
    /// The position of its input among the heads.
    pub input: usize,
    /// Its time.
    pub time: i64,
    /// Whether another input is empty.
    pub is_enforced: bool,
}

/// Merges the inputs of one task.
#[derive(Clone, Debug, Default)]
pub struct Order {
    turns: u64,
}

impl Order {
    /// An empty input has got records.
    pub fn on_filled(&mut self, head: &mut Head) {
        self.turns += 1;
        (head.turn, head.idle_deadline) = (self.turns, None);
    }

    /// Chooses the next record and clears the time of its head. `None` if the task must wait. With a negative
    /// `idle_ms` it never waits for an empty input.
    #[inline]
    pub fn next<'a>(
        &mut self,
        heads: impl Iterator<Item = &'a mut Head>,
        now_ms: i64,
        idle_ms: i64,
    ) -> Option<Next> {
        let (mut must_wait, mut is_enforced) = (false, false);
        let mut first: Option<(usize, &mut Head)> = None;
        for (input, head) in heads.enumerate() {
            if head.time.is_none() {
                is_enforced = true;
                must_wait |= idle_ms >= 0 && head.is_awaited(now_ms, idle_ms);
            } else if first
                .as_ref()
                .is_none_or(|(_, first)| (head.time, head.turn) < (first.time, first.turn))
            {
                first = Some((input, head));
            }
        }
        let (input, head) = first.filter(|_| !must_wait)?;
        let time = head.time.take()?;
        self.turns += 1;
        (head.turn, head.partition_time) = (self.turns, head.partition_time.max(time));
        Some(Next { input, time, is_enforced })
    }
}
