//! What secures a connection below the actors: TLS on listeners, and TLS and a SASL login on connections to other nodes.
//! A connection reaches an actor's thread only after its TLS handshake. The actors themselves check the logins of
//! clients.
//!
//! A client's connection takes these steps:
//!
//! 1. `runtime/reactor/accepting` gives the socket to a thread of `handshakes`, with the listener's current
//!    `keys`.
//! 2. The connection goes to its actor's thread, which decrypts and encrypts in `session`. The actor sees
//!    plain frames, and `Event::ClientCertificate` if the client has a certificate.
//! 3. On a SASL listener, `actor/authentication` takes all frames until the client is authenticated. Only
//!    then does the server allow large frames.
//! 4. Each handler asks `actor/authorizer`. Logins, refusals and changes leave the actors as `Effect::Audit`.
//!
//! A node's own connections take the same steps from the other side, in `runtime/reactor/dialing` and
//! `node_login` (decision 0015).

mod handshakes;
mod keys;
mod node_login;
mod reload;
mod session;
mod settings;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use actor::event::ListenerId;
use metadata::configs::{SecurityProtocol, StaticConfig};

pub use handshakes::{Handshake, HandshakeError, HandshakeOptions, Handshakes};
pub use keys::{Certificate, KeyRing, Route, check_change};
pub use node_login::{LOGIN_CLIENT_ID, NodeLogin, RequestStep};
pub use session::{TlsSession, with_buffer};
pub use settings::{dialed_listeners, security_settings};

use crate::network::limits::ConnectionLimits;
use crate::network::parts::Sizes;
use crate::network::roles::Roles;

/// The keys, limits and handshake threads that all threads of a node share.
pub struct Transport {
    pub keys: KeyRing,
    pub handshakes: Handshakes,
    pub limits: Arc<ConnectionLimits>,
    pub roles: Roles,
    pub node_id: i32,
    /// The largest frame that a client may send before it has logged in.
    pub login_frame_max: usize,
    /// The time for a TLS handshake, and again for a SASL login.
    pub login_timeout: Duration,
    is_watching_files: AtomicBool,
}

impl Transport {
    /// Loads the key stores of all listeners. Returns the transport and warnings for the operator.
    pub fn open(config: &StaticConfig) -> anyhow::Result<(Transport, Vec<String>)> {
        let (keys, warnings) = KeyRing::load(config)?;
        let login_frame_max = config.i32("sasl.server.max.receive.size").max(0) as usize;
        let mut client_listeners = Vec::new();
        for (index, listener) in (0..).zip(&config.listeners) {
            if listener.name != config.inter_broker_listener
                && !config.controller_listener_names.contains(&listener.name)
            {
                client_listeners.push(ListenerId(index));
            }
        }
        let transport = Transport {
            keys,
            handshakes: Handshakes::default(),
            limits: Arc::default(),
            roles: Roles::new(&config.given, client_listeners),
            node_id: config.node_id,
            // A larger frame could be split into parts before its sender is known.
            login_frame_max: login_frame_max.min(Sizes::USUAL.frame_min),
            login_timeout: Duration::from_millis(config.i64("barnabas.login.timeout.ms") as u64),
            is_watching_files: AtomicBool::new(false),
        };
        Ok((transport, warnings))
    }

    pub fn login_timeout_us(&self) -> u64 {
        u64::try_from(self.login_timeout.as_micros()).unwrap_or(u64::MAX)
    }

    /// The transport of a node that has only plain listeners, and these settings.
    #[cfg(test)]
    pub fn with(settings: &[(&str, &str)]) -> Arc<Transport> {
        let properties =
            crate::network::dynamic_listeners::tests::properties("PLAINTEXT://127.0.0.1:9092", settings);
        Arc::new(Transport::open(&StaticConfig::parse(&properties).unwrap()).unwrap().0)
    }
}

impl std::fmt::Debug for Transport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Transport").finish_non_exhaustive()
    }
}

/// What a listener demands of its connections.
#[derive(Debug)]
pub struct ListenerSecurity {
    pub name: String,
    pub protocol: SecurityProtocol,
    /// Lets a thread drop a connection whose listener was closed during its handshake.
    is_closed: AtomicBool,
}

impl ListenerSecurity {
    pub fn new(name: &str, protocol: SecurityProtocol) -> Arc<ListenerSecurity> {
        Arc::new(ListenerSecurity { name: name.to_owned(), protocol, is_closed: AtomicBool::new(false) })
    }

    pub fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }
}
