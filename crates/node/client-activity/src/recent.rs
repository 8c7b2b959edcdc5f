//! The activity of the last minutes, as one table for each minute.

use std::collections::VecDeque;

use crate::{Activity, Client, Table};

/// The whole minutes that count, besides the one that has begun.
pub const WINDOW_MINUTES: u64 = 5;
const MINUTE_US: u64 = 60_000_000;

#[derive(Default)]
pub struct Recent {
    current: Table,
    /// The minute of the monotonic clock that `current` belongs to.
    minute: u64,
    /// With their minutes, the oldest first.
    past: VecDeque<(u64, Table)>,
}

impl Recent {
    pub fn add(&mut self, client: Client, activity: &Activity) {
        self.current.add_bounded(client, activity);
    }

    pub fn has_minute_ended(&self, now_us: u64) -> bool {
        now_us / MINUTE_US > self.minute
    }

    pub fn begin_minute(&mut self, now_us: u64) {
        self.past.push_back((self.minute, std::mem::take(&mut self.current)));
        self.minute = now_us / MINUTE_US;
        self.past.retain(|(minute, _)| minute + WINDOW_MINUTES >= self.minute);
    }

    pub fn total(&self) -> Table {
        let mut total = self.current.clone();
        for (client, activity) in self.past.iter().flat_map(|(_, table)| table.rows()) {
            total.add_bounded(client.clone(), activity);
        }
        total
    }
}
