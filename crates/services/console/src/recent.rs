//! The last answer of another service, such as its names for the search. A slow service must not hold up a page that
//! is about other things.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch::Sender;
use tokio::time::{Instant, timeout};

const AGE_MAX: Duration = Duration::from_secs(2);
const WAIT: Duration = Duration::from_millis(120);

#[derive(Default)]
pub struct Recent<T>(Sender<Kept<T>>);

#[derive(Default)]
struct Kept<T> {
    answer: Arc<T>,
    read_at: Option<Instant>,
    is_reading: bool,
}

impl<T: Send + Sync + 'static> Recent<T> {
    /// The last answer. If it is old, `reading` runs in the background and gets a moment to replace it.
    pub async fn get(&self, reading: impl Future<Output = T> + Send + 'static) -> Arc<T> {
        let is_due = self.0.send_if_modified(|kept| {
            let is_old = kept.read_at.is_none_or(|at| at.elapsed() > AGE_MAX);
            is_old && !std::mem::replace(&mut kept.is_reading, true)
        });
        if is_due {
            let kept = self.0.clone();
            let reading = tokio::spawn(async move {
                let answer = Arc::new(reading.await);
                kept.send_replace(Kept { answer, read_at: Some(Instant::now()), is_reading: false });
            });
            drop(timeout(WAIT, reading).await);
        }
        Arc::clone(&self.0.borrow().answer)
    }
}
