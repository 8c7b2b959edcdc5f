//! The definition of a store.

use std::collections::BTreeMap;

use crate::{Error, Result};

/// The shape of a store's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreKind {
    /// One value, with a timestamp, for each key.
    KeyValue,
    /// The values that each key had over time.
    Versioned {
        /// How far behind the newest write reads and writes may go.
        history_ms: i64,
    },
    /// One value for each key and window start.
    Window {
        /// The length of a window.
        size_ms: i64,
        /// A window disappears when a window that starts this much later is written.
        retention_ms: i64,
        /// Whether a write adds a value to the window instead of replacing it.
        keeps_duplicates: bool,
        /// Whether a second index makes scans over all keys cheap and ordered by time.
        is_indexed_by_time: bool,
    },
    /// One value for each key and session.
    Session {
        /// A session disappears when a session that ends this much later is written.
        retention_ms: i64,
        /// Whether a second index makes scans over all keys cheap and ordered by time.
        is_indexed_by_time: bool,
    },
}

impl StoreKind {
    /// The kind in words, for messages.
    pub fn name(self) -> &'static str {
        match self {
            StoreKind::KeyValue => "key-value",
            StoreKind::Versioned { .. } => "versioned",
            StoreKind::Window { .. } => "window",
            StoreKind::Session { .. } => "session",
        }
    }

    pub(crate) fn keeps_duplicates(self) -> bool {
        matches!(self, StoreKind::Window { keeps_duplicates: true, .. })
    }
}

/// The definition of a store. Each task has its own instance of the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreSpec {
    /// The name, which is a part of the changelog topic's name.
    pub name: String,
    /// The shape of the rows.
    pub kind: StoreKind,
    /// Whether the rows are on disk. A store in memory is restored from its changelog at each start.
    pub is_persistent: bool,
    /// Whether only the last of a key's writes between two flushes goes to the changelog and downstream. Versioned
    /// stores and stores with duplicates need every write, so they are never cached.
    pub is_cached: bool,
    /// Whether the store has a changelog topic.
    pub is_logged: bool,
    /// Whether changelog records carry the headers of the record that is being processed.
    pub logs_headers: bool,
    /// Settings of the changelog topic. They win over the defaults.
    pub topic_configs: BTreeMap<String, String>,
}

impl StoreSpec {
    /// A store on disk, with a changelog and without a cache.
    pub fn new(name: impl Into<String>, kind: StoreKind) -> StoreSpec {
        StoreSpec {
            name: name.into(),
            kind,
            is_persistent: true,
            is_cached: false,
            is_logged: true,
            logs_headers: false,
            topic_configs: BTreeMap::new(),
        }
    }

    /// Refuses an illegal name and times that cannot work.
    pub fn check(&self) -> Result<()> {
        if !is_legal_name(&self.name) {
            return Err(self.refuse("a name consists of 1 to 249 letters, digits, '.', '_' and '-'"));
        }
        match self.kind {
            StoreKind::Versioned { history_ms: ..0 }
            | StoreKind::Session { retention_ms: ..0, .. }
            | StoreKind::Window { size_ms: ..0, .. } => Err(self.refuse(
                "a duration is negative, or the store was made with `named`, which only refers to a store",
            )),
            StoreKind::Window { size_ms, retention_ms, .. } if retention_ms < size_ms => {
                Err(self.refuse(format!(
                    "the retention of {retention_ms} ms must be at least the window size of {size_ms} ms"
                )))
            }
            _ => Ok(()),
        }
    }

    /// An error that names this store.
    pub fn refuse(&self, reason: impl Into<String>) -> Error {
        Error::Refused { store: self.name.clone(), reason: reason.into() }
    }
}

impl AsRef<StoreSpec> for StoreSpec {
    fn as_ref(&self) -> &StoreSpec {
        self
    }
}

/// Whether Kafka accepts the name for a topic. Stores and application ids follow the same rule.
#[doc(hidden)]
pub fn is_legal_name(name: &str) -> bool {
    (1..=249).contains(&name.len())
        && !matches!(name, "." | "..")
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}
