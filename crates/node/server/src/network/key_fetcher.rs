//! Fetches the keys with which OAuth providers sign their tokens (JWKS), and sends them to the actors. Each URL has its
//! own thread, so that a slow provider delays no other. If a fetch fails, the actors keep the keys that they have.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender, SyncSender};
use std::thread;
use std::time::{Duration, Instant};

use actor::authentication::SaslUpdate;
use backoff::Backoff;
use sasl::KeySource;

use crate::network::mailboxes::Mailboxes;

/// How long a listener waits for the first keys before it opens without them.
const FIRST_FETCH_MAX: Duration = Duration::from_secs(10);
/// The shortest interval between two regular fetches.
const REFRESH_MIN: Duration = Duration::from_millis(500);
/// Tokens with unknown keys cause at most one fetch in this time, because anyone can send them.
const HURRIED_INTERVAL: Duration = Duration::from_secs(10);
/// The backoff after a failed fetch. It doubles with each further failure.
const BACKOFF_MIN: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(60);

/// The threads, by URL. A thread ends when its sender is dropped.
#[derive(Default)]
pub struct KeyFetchers(BTreeMap<String, (KeySource, SyncSender<()>)>);

impl KeyFetchers {
    /// Starts and ends threads so that exactly these sources are followed. Waits for the first fetch of new ones.
    pub fn follow(&mut self, sources: impl Iterator<Item = KeySource>, mailboxes: &Mailboxes) {
        let mut sources: Vec<KeySource> = sources.collect();
        // If listeners share a URL, the shortest interval applies.
        sources.sort_by_key(|source| source.refresh_ms);
        self.0
            .retain(|url, (followed, _)| sources.iter().find(|source| source.url == *url) == Some(followed));
        let (fetching, all_fetched) = mpsc::channel::<()>();
        for source in sources {
            if self.0.contains_key(&source.url) {
                continue;
            }
            let (hurry, hurried) = mpsc::sync_channel(1);
            let (followed, mailboxes, fetching) = (source.clone(), mailboxes.clone(), fetching.clone());
            let run = move || keep_fetching(&source, &mailboxes, fetching, &hurried);
            match thread::Builder::new().name("oauth-keys".to_owned()).spawn(run) {
                Ok(_) => drop(self.0.insert(followed.url.clone(), (followed, hurry))),
                Err(error) => tracing::error!("cannot start a thread that fetches the OAuth keys: {error}"),
            }
        }
        drop(fetching);
        let _ = all_fetched.recv_timeout(FIRST_FETCH_MAX);
    }

    pub fn hurry(&self, url: &str) {
        if let Some((_, hurry)) = self.0.get(url) {
            let _ = hurry.try_send(());
        }
    }
}

/// Fails if the source is a file without valid keys. That is a mistake in the configuration, unlike a provider that is
/// down.
pub fn check_file(source: &KeySource) -> Result<(), sasl::Error> {
    if source.is_file() { source.fetch().map(drop) } else { Ok(()) }
}

/// Drops `fetching` after the first attempt.
fn keep_fetching(source: &KeySource, mailboxes: &Mailboxes, fetching: Sender<()>, hurried: &Receiver<()>) {
    let started = Instant::now();
    let mut schedule = Schedule::new(Duration::from_millis(u64::try_from(source.refresh_ms).unwrap_or(0)));
    let (mut fetching, mut last_error) = (Some(fetching), None);
    loop {
        if schedule.is_due(started.elapsed()) {
            let error = fetch(source, mailboxes).err();
            schedule.on_fetch(started.elapsed(), error.is_none());
            match &error {
                _ if error == last_error => {}
                Some(error) => tracing::warn!("cannot fetch the OAuth keys, and will keep trying: {error}"),
                None => tracing::warn!("the OAuth keys can be fetched again"),
            }
            last_error = error;
            drop(fetching.take());
        }
        match hurried.recv_timeout(schedule.due.saturating_sub(started.elapsed())) {
            Ok(()) => schedule.hurry(started.elapsed()),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}

fn fetch(source: &KeySource, mailboxes: &Mailboxes) -> Result<(), sasl::Error> {
    let keys = Arc::new(source.fetch()?);
    let is_empty = keys.is_empty();
    crate::network::sasl_listeners::send(mailboxes, &SaslUpdate::Keys { url: source.url.clone(), keys });
    if is_empty {
        let text = "the key set has no key for signatures, so all tokens are refused";
        return Err(sasl::Error::Unavailable(format!("sasl.oauthbearer.jwks.endpoint.url: {text}")));
    }
    Ok(())
}

/// When a thread fetches. Times count from the thread's start.
struct Schedule {
    refresh: Duration,
    due: Duration,
    backoff: Backoff,
    /// The earliest time for the next fetch because of an unknown key.
    hurried_from: Duration,
    is_hurried: bool,
}

impl Schedule {
    fn new(refresh: Duration) -> Schedule {
        let (due, hurried_from) = (Duration::ZERO, Duration::ZERO);
        let backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        Schedule { refresh: refresh.max(REFRESH_MIN), due, backoff, hurried_from, is_hurried: false }
    }

    fn is_due(&self, now: Duration) -> bool {
        self.due <= now
    }

    fn hurry(&mut self, now: Duration) {
        self.due = self.due.min(now.max(self.hurried_from));
        self.is_hurried = true;
    }

    fn on_fetch(&mut self, now: Duration, has_succeeded: bool) {
        if std::mem::take(&mut self.is_hurried) {
            self.hurried_from = now + HURRIED_INTERVAL;
        }
        let delay = if has_succeeded {
            self.backoff.reset();
            self.refresh
        } else {
            self.backoff.next_delay().min(self.refresh)
        };
        self.due = now.saturating_add(delay);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which keys are fetched in 100 seconds, with a refresh every 40.
    fn fetches(is_unknown_key: impl Fn(u64) -> bool, is_up: impl Fn(u64) -> bool) -> Vec<u64> {
        let mut schedule = Schedule::new(Duration::from_secs(40));
        let is_fetched = |second: &u64| {
            let now = Duration::from_secs(*second);
            if is_unknown_key(*second) {
                schedule.hurry(now);
            }
            let is_due = schedule.is_due(now);
            if is_due {
                schedule.on_fetch(now, is_up(*second));
            }
            is_due
        };
        (0..100).filter(is_fetched).collect()
    }

    #[test]
    fn keys_are_refreshed_retried_and_hurried_within_a_limit() {
        assert_eq!(fetches(|_| false, |_| true), [0, 40, 80]);
        assert_eq!(fetches(|second| second == 3 || second == 5, |_| true), [0, 3, 13, 53, 93]);
        assert_eq!(fetches(|second| (1..35).contains(&second), |_| true), [0, 1, 11, 21, 31, 41, 81]);
        assert_eq!(fetches(|_| false, |second| second > 10), [0, 1, 3, 7, 15, 55, 95]);
    }
}
