//! The kinds of windows. A window closes when stream time, the highest timestamp seen, has passed its end and its
//! grace. The grace is zero unless it is set, and records for a closed window are dropped.

use std::time::Duration;

pub(crate) fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// Windows of a fixed size that start at multiples of their advance, counted from 1970. A window includes its start,
/// but not its end.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let windows = TimeWindows::hopping(Duration::from_secs(300), Duration::from_secs(60)).grace(Duration::from_secs(10));
/// builder.stream::<String, String>("clicks").group_by_key().windowed_by(windows).count();
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeWindows {
    pub(crate) size_ms: i64,
    advance_ms: i64,
    pub(crate) grace_ms: i64,
    /// The start of the only window, which has no end.
    pub(crate) unlimited_from: Option<i64>,
}

impl TimeWindows {
    /// Windows that follow each other, so that a record is in one of them.
    pub fn tumbling(size: Duration) -> TimeWindows {
        TimeWindows::hopping(size, size)
    }

    /// Windows that overlap: a new one starts after each `advance`.
    pub fn hopping(size: Duration, advance: Duration) -> TimeWindows {
        TimeWindows { size_ms: millis(size), advance_ms: millis(advance), grace_ms: 0, unlimited_from: None }
    }

    /// One window without an end, from a time in milliseconds since 1970.
    pub fn unlimited(start_ms: i64) -> TimeWindows {
        TimeWindows { unlimited_from: Some(start_ms), ..TimeWindows::tumbling(Duration::MAX) }
    }

    /// Sets how long after its end a window takes records.
    pub fn grace(self, grace: Duration) -> TimeWindows {
        TimeWindows { grace_ms: millis(grace), ..self }
    }

    /// The starts of the windows that contain `timestamp`, in rising order.
    pub(crate) fn starts(&self, timestamp: i64) -> impl Iterator<Item = i64> + use<> {
        let advance = self.advance_ms;
        let earliest = timestamp.saturating_sub(self.size_ms - advance).max(0);
        let first = self.unlimited_from.unwrap_or(earliest / advance * advance);
        let next = move |start: &i64| start.checked_add(advance).filter(|_| advance < i64::MAX);
        std::iter::successors(Some(first), next).take_while(move |start| *start <= timestamp)
    }

    /// The start of the last window that starts at or before `timestamp`.
    pub(crate) fn last_start(&self, timestamp: i64) -> i64 {
        timestamp - timestamp % self.advance_ms
    }

    pub(crate) fn mistake(&self) -> Option<String> {
        if self.unlimited_from.is_some_and(|start| start < 0) {
            return Some("an unlimited window cannot start before 1970".into());
        }
        let TimeWindows { size_ms, advance_ms, .. } = *self;
        (!(1..=size_ms).contains(&advance_ms)).then(|| {
            format!(
                "windows of {size_ms} ms cannot advance by {advance_ms} ms: both must be at least 1 ms, and the advance \
                 at most the size"
            )
        })
    }
}

/// A window for each set of records of a key whose timestamps differ by at most a given time. A window includes both
/// its ends.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let windows = SlidingWindows::of_time_difference(Duration::from_secs(10));
/// builder.stream::<String, String>("logins").group_by_key().windowed_by(windows).count();
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlidingWindows {
    pub(crate) difference_ms: i64,
    pub(crate) grace_ms: i64,
}

impl SlidingWindows {
    /// Windows whose first and last record are at most `difference` apart.
    pub fn of_time_difference(difference: Duration) -> SlidingWindows {
        SlidingWindows { difference_ms: millis(difference), grace_ms: 0 }
    }

    /// Sets how long after its end a window takes records.
    pub fn grace(self, grace: Duration) -> SlidingWindows {
        SlidingWindows { grace_ms: millis(grace), ..self }
    }
}

/// Sessions: runs of records of a key without a long pause. A session includes both its ends.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let sessions = SessionWindows::of_inactivity_gap(Duration::from_secs(300)).grace(Duration::from_secs(60));
/// let counts = builder.stream::<String, String>("clicks").group_by_key().windowed_by(sessions).count();
/// counts.suppress(Suppressed::until_window_closes()).to_stream().to("visits");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionWindows {
    pub(crate) gap_ms: i64,
    pub(crate) grace_ms: i64,
}

impl SessionWindows {
    /// Sessions that end when the next record is more than `gap` later.
    pub fn of_inactivity_gap(gap: Duration) -> SessionWindows {
        SessionWindows { gap_ms: millis(gap), grace_ms: 0 }
    }

    /// Sets how long after its gap a session takes records.
    pub fn grace(self, grace: Duration) -> SessionWindows {
        SessionWindows { grace_ms: millis(grace), ..self }
    }
}

/// How far apart in time two records of a join of two streams may be.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let orders = builder.stream::<String, i64>("orders");
/// let payments = builder.stream::<String, i64>("payments");
/// let hour = JoinWindows::of_time_difference(Duration::from_secs(3600));
/// orders.left_join(&payments, |due, paid| due - paid.unwrap_or(&0), hour).to("open-amounts");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JoinWindows {
    pub(crate) before_ms: i64,
    pub(crate) after_ms: i64,
    pub(crate) grace_ms: i64,
}

impl JoinWindows {
    /// Joins records that are at most `difference` apart.
    pub fn of_time_difference(difference: Duration) -> JoinWindows {
        JoinWindows { before_ms: millis(difference), after_ms: millis(difference), grace_ms: 0 }
    }

    /// Sets how much earlier than the left record the right one may be.
    pub fn before(self, difference: Duration) -> JoinWindows {
        JoinWindows { before_ms: millis(difference), ..self }
    }

    /// Sets how much later than the left record the right one may be.
    pub fn after(self, difference: Duration) -> JoinWindows {
        JoinWindows { after_ms: millis(difference), ..self }
    }

    /// Sets how long a record waits for a partner that arrives late.
    pub fn grace(self, grace: Duration) -> JoinWindows {
        JoinWindows { grace_ms: millis(grace), ..self }
    }

    pub(crate) fn size_ms(&self) -> i64 {
        self.before_ms.saturating_add(self.after_ms)
    }

    pub(crate) fn retention_ms(&self) -> i64 {
        self.size_ms().saturating_add(self.grace_ms)
    }

    /// The windows as the right stream sees them.
    pub(crate) fn mirrored(self) -> JoinWindows {
        JoinWindows { before_ms: self.after_ms, after_ms: self.before_ms, ..self }
    }

    /// The first and the last timestamp of the partners of a record.
    pub(crate) fn around(&self, timestamp: i64) -> (i64, i64) {
        (timestamp.saturating_sub(self.before_ms).max(0), timestamp.saturating_add(self.after_ms))
    }
}

/// Windows that all have the same size: [`TimeWindows`] and [`SlidingWindows`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FixedWindows {
    /// Tumbling, hopping or unlimited windows.
    Time(TimeWindows),
    /// Sliding windows.
    Sliding(SlidingWindows),
}

impl From<TimeWindows> for FixedWindows {
    fn from(windows: TimeWindows) -> FixedWindows {
        FixedWindows::Time(windows)
    }
}

impl From<SlidingWindows> for FixedWindows {
    fn from(windows: SlidingWindows) -> FixedWindows {
        FixedWindows::Sliding(windows)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_record_is_in_exactly_the_windows_that_contain_it(size in 1..40_u64, advance in 1..40_u64, time in 0..200_i64) {
            let advance = advance.min(size);
            let windows = TimeWindows::hopping(Duration::from_millis(size), Duration::from_millis(advance));
            let expected = (0..=time).step_by(advance as usize).filter(|start| time < start + size as i64);
            prop_assert_eq!(windows.starts(time).collect::<Vec<_>>(), expected.collect::<Vec<_>>());
        }
    }

    #[test]
    fn the_last_timestamp_does_not_overflow() {
        assert_eq!(TimeWindows::tumbling(Duration::from_millis(10)).starts(i64::MAX).count(), 1);
        assert_eq!(TimeWindows::unlimited(0).starts(i64::MAX).collect::<Vec<_>>(), [0]);
    }
}
