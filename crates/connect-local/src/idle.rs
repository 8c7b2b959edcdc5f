//! How long a source waits for a file to grow. A busy file is read at once, and a quiet one costs two wake-ups a second.

use std::time::Duration;

const WAIT_MIN: Duration = Duration::from_millis(5);
const WAIT_MAX: Duration = Duration::from_millis(500);

#[derive(Default)]
pub struct Idle(Duration);

impl Idle {
    /// Waits after an empty poll, each time twice as long.
    pub async fn after_poll(&mut self, was_empty: bool) {
        if was_empty {
            self.0 = (self.0 * 2).clamp(WAIT_MIN, WAIT_MAX);
            tokio::time::sleep(self.0).await;
        } else {
            self.0 = Duration::ZERO;
        }
    }
}
