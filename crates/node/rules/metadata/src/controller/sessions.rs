//! Broker sessions, which are kept alive by heartbeats. Sessions are not stored in the log, so a newly active
//! controller gives every unfenced broker a fresh session with the full timeout.

use std::collections::BTreeMap;

/// The id and epoch of a broker, as in its heartbeats.
type Key = (i32, i64);

#[derive(Clone, Copy, Debug, Default)]
struct Session {
    last_contact_ms: i64,
    /// The last metadata offset that the broker has reported; -1 before the first report.
    metadata_offset: i64,
    /// The metadata offset that all other brokers must reach before this broker may stop. `None` unless it is shutting
    /// down.
    shutdown_offset: Option<i64>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Sessions {
    by_broker: BTreeMap<Key, Session>,
    timeout_ms: i64,
}

impl Sessions {
    pub fn new(timeout_ms: i64) -> Sessions {
        Sessions { by_broker: BTreeMap::new(), timeout_ms }
    }

    pub fn timeout_ms(&self) -> i64 {
        self.timeout_ms
    }

    pub fn clear(&mut self) {
        self.by_broker.clear();
    }

    pub fn on_heartbeat(&mut self, key: Key, now_ms: i64) {
        let session =
            self.by_broker.entry(key).or_insert(Session { metadata_offset: -1, ..Session::default() });
        session.last_contact_ms = now_ms;
    }

    /// Extends all sessions by `ms`, the time for which the controller was unable to read heartbeats. No session is
    /// extended beyond one full timeout from now.
    pub fn extend(&mut self, ms: i64, now_ms: i64) {
        for session in self.by_broker.values_mut() {
            session.last_contact_ms = session.last_contact_ms.saturating_add(ms).min(now_ms);
        }
    }

    pub fn is_valid(&self, key: Key, now_ms: i64) -> bool {
        self.by_broker
            .get(&key)
            .is_some_and(|session| now_ms.saturating_sub(session.last_contact_ms) < self.timeout_ms)
    }

    pub fn on_metadata_offset(&mut self, key: Key, offset: i64) {
        if let Some(session) = self.by_broker.get_mut(&key) {
            session.metadata_offset = session.metadata_offset.max(offset);
        }
    }

    /// Records the metadata offset that the other brokers must reach before this broker may stop, unless one is already
    /// recorded.
    pub fn begin_shutdown(&mut self, key: Key, offset: i64) {
        if let Some(session) = self.by_broker.get_mut(&key) {
            session.shutdown_offset.get_or_insert(offset);
        }
    }

    pub fn shutdown_offset(&self, key: Key) -> Option<i64> {
        self.by_broker.get(&key)?.shutdown_offset
    }

    pub fn metadata_offset(&self, key: Key) -> i64 {
        self.by_broker.get(&key).map_or(-1, |session| session.metadata_offset)
    }

    /// The brokers whose sessions have expired.
    pub fn expired(&self, now_ms: i64) -> Vec<Key> {
        let is_expired =
            |session: &Session| now_ms.saturating_sub(session.last_contact_ms) >= self.timeout_ms;
        self.by_broker.iter().filter(|(_, session)| is_expired(session)).map(|(key, _)| *key).collect()
    }

    pub fn remove(&mut self, key: Key) {
        self.by_broker.remove(&key);
    }
}
