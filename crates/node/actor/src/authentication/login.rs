//! The login state of one connection of a SASL listener.
//!
//! ```text
//! Start ─ApiVersions→ VersionsAnswered ─SaslHandshake→ Exchange ─last token→ LoggedIn
//!   └────────────────SaslHandshake──────────────────────↗   ↖──SaslHandshake───┘ (KIP-368)
//! ```
//! Any other frame, a wrong credential, and a request after the end of the session lead to `Ended`.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use platform::Time;
use protocol::ApiKey;

use super::Mechanism;
use crate::connection::api_key;

/// A connection may begin a re-authentication once in this time, as in Kafka.
const REAUTHENTICATION_INTERVAL_US: u64 = 1_000_000;

pub(super) enum State {
    Start,
    VersionsAnswered,
    Exchange(Exchange),
    /// The client wants to re-authenticate with another mechanism. As in Kafka, the handshake succeeds and the next
    /// frame fails.
    MechanismChanged(Arc<Mechanism>),
    LoggedIn,
    /// The connection is about to be closed.
    Ended,
}

/// The exchange of tokens that follows the handshake.
pub(super) struct Exchange {
    pub mechanism: Arc<Mechanism>,
    pub session: sasl::Session,
    /// After SaslHandshake version 0, frames are bare tokens without a header.
    pub is_raw: bool,
}

pub(crate) struct Login {
    pub(super) listener: Arc<str>,
    pub(super) state: State,
    /// The mechanism of the last successful login.
    pub(super) mechanism: Option<Arc<Mechanism>>,
    /// The monotonic time at which the session ends. Only a session that ends can be renewed.
    pub(super) expires_us: Option<u64>,
    /// When the last re-authentication began.
    pub(super) reauthenticated_us: Option<u64>,
    pub(super) is_failure_reported: bool,
    pub(super) token_id: Option<String>,
    /// The last check has found the credential of this login deleted.
    pub(super) is_revoked: bool,
}

impl Login {
    pub(super) fn new(listener: Arc<str>) -> Login {
        Login {
            listener,
            state: State::Start,
            mechanism: None,
            expires_us: None,
            reauthenticated_us: None,
            is_failure_reported: false,
            token_id: None,
            is_revoked: false,
        }
    }

    pub(crate) fn is_complete(&self) -> bool {
        matches!(self.state, State::LoggedIn)
    }

    /// Whether this frame is a request for the handlers.
    pub(super) fn lets_pass(&self, frame: &Bytes, now: Time) -> bool {
        self.is_complete()
            && self.expires_us.is_none_or(|expires_us| {
                now.monotonic_us <= expires_us && !self.begins_reauthentication(frame, now)
            })
    }

    /// Whether the frame is a handshake that may renew the session. That is also possible after the session has ended.
    pub(super) fn begins_reauthentication(&self, frame: &Bytes, now: Time) -> bool {
        let is_long_ago = |then_us| now.monotonic_us.saturating_sub(then_us) >= REAUTHENTICATION_INTERVAL_US;
        api_key(frame) == ApiKey::SaslHandshake.code() && self.reauthenticated_us.is_none_or(is_long_ago)
    }

    /// Whether the client has logged in before, so that the current exchange renews its session.
    pub(crate) fn is_renewal(&self) -> bool {
        self.mechanism.is_some()
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").field("is_complete", &self.is_complete()).finish_non_exhaustive()
    }
}
