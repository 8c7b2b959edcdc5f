//! Limits the number of records per second, approximately.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

pub struct Throttle {
    per_second: f64,
    start: Instant,
}

impl Throttle {
    /// A negative rate means no limit.
    pub fn new(per_second: f64) -> Throttle {
        Throttle { per_second, start: Instant::now() }
    }

    /// Waits until the record with this number, counted from 0, may be sent. A wait of up to 2 ms is skipped, because
    /// timers are not precise enough for it. The next record makes up for this by waiting longer.
    pub async fn wait(&self, number: u64) {
        if self.per_second < 0.0 {
            return;
        }
        if self.per_second == 0.0 {
            return std::future::pending().await;
        }
        let due = Duration::try_from_secs_f64(number as f64 / self.per_second).unwrap_or(Duration::MAX);
        let due = self.start.checked_add(due);
        if let Some(due) = due.filter(|due| *due > Instant::now() + Duration::from_millis(2)) {
            sleep_until(due).await;
        }
    }
}
