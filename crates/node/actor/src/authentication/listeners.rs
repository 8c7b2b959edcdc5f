//! The mechanisms of a node's SASL listeners. The server builds them from the configuration, because that may read
//! files, and sends them to the actors.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use sasl::{KeySet, Verifier};

/// One mechanism of one listener.
pub struct Mechanism {
    pub verifier: Verifier,
    /// `connections.max.reauth.ms`: the longest lifetime of a session. `None` if there is no limit.
    pub session_ms_max: Option<i64>,
}

impl fmt::Debug for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.verifier.mechanism())
    }
}

/// The enabled mechanisms, by the name of the listener.
pub type SaslListeners = BTreeMap<String, Vec<Arc<Mechanism>>>;

/// What the server tells the actors about logins.
#[derive(Clone)]
pub enum SaslUpdate {
    /// Replaces the mechanisms of all listeners.
    Listeners(Arc<SaslListeners>),
    /// Replaces the keys with which the OAuth provider at this JWKS URL signs its tokens.
    Keys { url: String, keys: Arc<KeySet> },
}

impl fmt::Debug for SaslUpdate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SaslUpdate::Listeners(listeners) => f.debug_tuple("Listeners").field(listeners).finish(),
            SaslUpdate::Keys { .. } => f.write_str("Keys"),
        }
    }
}
