//! The keys that sign bearer tokens. A request fetches them when they are missing or too old, so no timer runs.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sasl::{KeySet, KeySource};
use tokio::time::{Instant, timeout};

/// The shortest time between two fetches. Any client can cause one, with a token that names an unknown key.
const FETCH_INTERVAL_MIN: Duration = Duration::from_secs(1);
/// How long a request waits for a fetch.
const WAIT_MAX: Duration = Duration::from_secs(5);

pub struct SigningKeys {
    source: KeySource,
    last: Mutex<Option<Fetch>>,
    /// Held during a fetch. A request whose key is known and fresh does not wait for it.
    fetching: tokio::sync::Mutex<()>,
}

#[derive(Clone)]
struct Fetch {
    at: Instant,
    /// After a failure, the keys of the fetch before it.
    keys: Option<Arc<KeySet>>,
    has_failed: bool,
}

impl SigningKeys {
    pub fn new(source: KeySource) -> SigningKeys {
        SigningKeys { source, last: Mutex::default(), fetching: tokio::sync::Mutex::default() }
    }

    fn last(&self) -> Option<Fetch> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub async fn current(self: &Arc<Self>) -> Option<Arc<KeySet>> {
        let lifetime = Duration::from_millis(self.source.refresh_ms.max(0).unsigned_abs());
        match self.last() {
            Some(Fetch { keys: Some(keys), has_failed: true, .. }) => {
                // The provider is down, so the request does not wait for it.
                tokio::spawn(Arc::clone(self).fetch());
                Some(keys)
            }
            Some(last) if !last.has_failed && last.at.elapsed() < lifetime => last.keys,
            _ => self.renewed().await,
        }
    }

    /// The keys after a new fetch, or the old ones if it takes too long.
    pub async fn renewed(self: &Arc<Self>) -> Option<Arc<KeySet>> {
        let _ = timeout(WAIT_MAX, tokio::spawn(Arc::clone(self).fetch())).await;
        self.last()?.keys
    }

    async fn fetch(self: Arc<Self>) {
        let _fetching = self.fetching.lock().await;
        let last = self.last();
        if last.as_ref().is_some_and(|last| last.at.elapsed() < FETCH_INTERVAL_MIN) {
            return;
        }
        let source = self.source.clone();
        let Ok(fetched) = tokio::task::spawn_blocking(move || source.fetch()).await else { return };
        if let Err(error) = &fetched
            && !last.as_ref().is_some_and(|last| last.has_failed)
        {
            tracing::warn!("HTTP cannot read the keys that sign tokens: {error}");
        }
        let has_failed = fetched.is_err();
        let keys = fetched.ok().map(Arc::new).or(last.and_then(|last| last.keys));
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(Fetch { at: Instant::now(), keys, has_failed });
    }
}
