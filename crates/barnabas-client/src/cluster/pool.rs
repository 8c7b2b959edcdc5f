//! The connections of a `Cluster`. They are opened when they are needed, and replaced when they break.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::boxed::SyncFuture;
use crate::keys::SecurityProtocol;
use crate::raw::Connection;
use crate::{ClientConfig, Error};

/// `reconnect.backoff.ms`.
const RECONNECT_BACKOFF: Duration = Duration::from_millis(50);
/// `reconnect.backoff.max.ms`.
const RECONNECT_BACKOFF_MAX: Duration = Duration::from_secs(1);

/// A broker answers the requests of a connection in order, and heartbeats must not wait for a long fetch. So requests
/// to a coordinator get a connection of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    General,
    Coordinator,
    BesideJoin,
    /// For `Cluster::confirm_leaders`.
    Confirmation,
}

#[derive(Debug, Default)]
pub struct Pool {
    /// For each purpose, the slots by address.
    slots: Mutex<[BTreeMap<String, Slot>; 4]>,
}

#[derive(Debug, Default)]
struct Slot {
    connection: Option<Connection>,
    /// The broker may be cut off from its cluster, and have old metadata.
    is_avoided: bool,
    /// Held while a connection is being opened, so that concurrent callers do not open duplicates.
    opening: Arc<tokio::sync::Mutex<Option<Failure>>>,
}

/// The last attempt to connect, which has failed.
#[derive(Debug)]
struct Failure {
    at: Instant,
    /// For this long after `at`, callers get `error` without a new attempt.
    backoff: Duration,
    error: Error,
}

impl Pool {
    fn slots(&self) -> MutexGuard<'_, [BTreeMap<String, Slot>; 4]> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn get(&self, address: &str, purpose: Purpose) -> Option<Connection> {
        self.slots()[purpose as usize].get(address)?.open().cloned()
    }

    /// An open connection for general requests. One that is not waiting for a late response comes first.
    pub fn any(&self) -> Option<Connection> {
        let slots = self.slots();
        let open =
            slots[Purpose::General as usize].values().filter(|slot| !slot.is_avoided).filter_map(Slot::open);
        open.min_by_key(|connection| connection.is_late()).cloned()
    }

    /// Whether a request to this address would wait for a late response or for a connection that is being opened.
    pub fn is_blocked(&self, address: &str) -> bool {
        let slots = self.slots();
        let Some(slot) = slots[Purpose::General as usize].get(address) else { return false };
        slot.open().map_or_else(|| slot.opening.try_lock().is_err(), Connection::is_late)
    }

    /// Lets go of the general connections. Each closes when its last request has ended.
    pub fn release_general(&self) {
        for slot in self.slots()[Purpose::General as usize].values_mut() {
            slot.connection = None;
        }
    }

    /// Makes `any` skip the open connections to all other addresses. They stay open, so requests keep their order.
    pub fn avoid_all_but(&self, addresses: &[String]) {
        for (address, slot) in &mut self.slots()[Purpose::General as usize] {
            slot.is_avoided = !addresses.contains(address);
        }
    }

    pub async fn connect(
        &self,
        address: &str,
        purpose: Purpose,
        config: &ClientConfig,
    ) -> Result<Connection, Error> {
        match self.get(address, purpose) {
            Some(open) => Ok(open),
            None => self.open(address, purpose, config).await,
        }
    }

    fn open<'a>(
        &'a self,
        address: &'a str,
        purpose: Purpose,
        config: &'a ClientConfig,
    ) -> SyncFuture<'a, Result<Connection, Error>> {
        Box::pin(async move {
            let opening =
                Arc::clone(&self.slots()[purpose as usize].entry(address.to_owned()).or_default().opening);
            let mut last_failure = opening.lock().await;
            if let Some(open) = self.get(address, purpose) {
                return Ok(open);
            }
            if let Some(failure) = last_failure.as_ref().filter(|tried| tried.at.elapsed() < tried.backoff) {
                return Err(failure.error.clone());
            }
            match Connection::open(address, config).await {
                Ok(connection) => {
                    *last_failure = None;
                    let mut slots = self.slots();
                    let slot = slots[purpose as usize].entry(address.to_owned()).or_default();
                    slot.connection = Some(connection.clone());
                    slot.is_avoided = false;
                    Ok(connection)
                }
                Err(error) => {
                    let backoff = last_failure.as_ref().map_or(RECONNECT_BACKOFF, |tried| {
                        backoff::exponential(tried.backoff, RECONNECT_BACKOFF_MAX, 1)
                    });
                    *last_failure = Some(Failure { at: Instant::now(), backoff, error: error.clone() });
                    warn_unreachable(address, &error, config);
                    Err(error)
                }
            }
        })
    }
}

impl Slot {
    fn open(&self) -> Option<&Connection> {
        self.connection.as_ref().filter(|connection| !connection.is_closed())
    }
}

fn warn_unreachable(address: &str, error: &Error, config: &ClientConfig) {
    if !matches!(error, Error::Disconnected(_) | Error::TimedOut(_)) {
        return;
    }
    let warn = config.warn;
    warn(&format!("Connection to node at {address} could not be established. Node may not be available."));
    // With TLS or a login, the reason may be something else than a node that is down.
    if config.security.protocol() != SecurityProtocol::PLAINTEXT {
        warn(&error.to_string());
    }
}
