//! Names from another service, kept for the search. A slow service must not hold up the search for other things.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch::Sender;
use tokio::time::{Instant, timeout};

const AGE_MAX: Duration = Duration::from_secs(2);
const WAIT: Duration = Duration::from_millis(120);

#[derive(Default)]
pub struct RecentNames(Sender<Kept>);

#[derive(Default)]
struct Kept {
    names: Arc<Vec<String>>,
    read_at: Option<Instant>,
    is_reading: bool,
}

impl RecentNames {
    /// The last names. If they are old, `reading` runs in the background and gets a moment to replace them.
    pub async fn get(&self, reading: impl Future<Output = Vec<String>> + Send + 'static) -> Arc<Vec<String>> {
        let is_due = self.0.send_if_modified(|kept| {
            let is_old = kept.read_at.is_none_or(|at| at.elapsed() > AGE_MAX);
            is_old && !std::mem::replace(&mut kept.is_reading, true)
        });
        if is_due {
            let kept = self.0.clone();
            let reading = tokio::spawn(async move {
                let names = Arc::new(reading.await);
                kept.send_replace(Kept { names, read_at: Some(Instant::now()), is_reading: false });
            });
            drop(timeout(WAIT, reading).await);
        }
        Arc::clone(&self.0.borrow().names)
    }
}
