//! The keys that sign bearer tokens. A request fetches them when they are missing or too old, so no timer runs.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sasl::{KeySet, KeySource};
use tokio::time::Instant;

/// The shortest time between two fetches. Any client can cause one, with a token that names an unknown key.
const FETCH_PAUSE: Duration = Duration::from_secs(1);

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

    pub async fn current(&self) -> Option<Arc<KeySet>> {
        let lifetime = Duration::from_millis(self.source.refresh_ms.max(0).unsigned_abs());
        match self.last() {
            Some(last) if !last.has_failed && last.at.elapsed() < lifetime => last.keys,
            _ => self.renewed().await,
        }
    }

    pub async fn renewed(&self) -> Option<Arc<KeySet>> {
        let _fetching = self.fetching.lock().await;
        let last = self.last();
        if let Some(last) = last.as_ref().filter(|last| last.at.elapsed() < FETCH_PAUSE) {
            return last.keys.clone();
        }
        let source = self.source.clone();
        let fetched = tokio::task::spawn_blocking(move || source.fetch()).await.ok()?;
        if let Err(error) = &fetched
            && !last.as_ref().is_some_and(|last| last.has_failed)
        {
            tracing::warn!("HTTP cannot read the keys that sign tokens: {error}");
        }
        let has_failed = fetched.is_err();
        let keys = fetched.ok().map(Arc::new).or(last.and_then(|last| last.keys));
        let fetch = Fetch { at: Instant::now(), keys: keys.clone(), has_failed };
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = Some(fetch);
        keys
    }
}
