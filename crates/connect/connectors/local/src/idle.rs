//! How long a source waits for a file to grow. A busy file is read at once, and a quiet one costs two wake-ups a second.

use std::time::Duration;

use backoff::Backoff;

const WAIT_MIN: Duration = Duration::from_millis(5);
const WAIT_MAX: Duration = Duration::from_millis(500);

pub struct Idle(Backoff);

impl Default for Idle {
    fn default() -> Idle {
        Idle(Backoff::new(WAIT_MIN, WAIT_MAX))
    }
}

impl Idle {
    /// Waits after an empty poll, each time twice as long.
    pub async fn after_poll(&mut self, was_empty: bool) {
        if was_empty {
            tokio::time::sleep(self.0.next_delay()).await;
        } else {
            self.0.reset();
        }
    }
}
