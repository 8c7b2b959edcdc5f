//! SASL logins on the listeners of brokers and controllers. Each actor has one `Authenticator`, and every frame of a
//! client passes through it. A connection of a SASL listener reaches the handlers only while it has a valid session.
//! Crate `sasl` has the mechanisms.

mod credentials;
mod exchange;
mod listeners;
mod login;
mod report;
mod revocation;
#[cfg(test)]
mod tests;
mod token_key;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use metadata::image::MetadataImage;
use protocol::Chunk;

use crate::call::NextCall;
use crate::config::{Listener, NodeConfig};
use crate::connection::{ClientConnection, Sequence};
use crate::event::{ConnectionId, ListenerId};
use crate::served_apis::ServedApis;
use crate::turn::Turn;

pub use credentials::scram_credential;
pub use listeners::{Mechanism, SaslListeners, SaslUpdate};
pub(crate) use login::Login;
pub use report::LoginCounts;
pub use token_key::TokenKey;

/// The principal of a client that has neither logged in nor presented a certificate.
pub const ANONYMOUS: &str = "User:ANONYMOUS";

/// The end of a connection whose login has failed. It waits for `connection.failed.authentication.delay.ms`.
struct DelayedFailure {
    due_us: u64,
    connection: ConnectionId,
    sequence: Sequence,
    /// The response that tells the client why, if the protocol has one.
    reply: Option<Vec<Chunk>>,
}

/// The logins of one actor.
pub struct Authenticator {
    node: Arc<NodeConfig>,
    /// Empty until the server sends them. Until then every login fails.
    listeners: Arc<SaslListeners>,
    keys: credentials::KeySets,
    derived: credentials::DerivedCredentials,
    /// Ordered by time, because all failures have the same delay.
    failures: VecDeque<DelayedFailure>,
    revocations: revocation::Revocations,
    counts: BTreeMap<ListenerId, LoginCounts>,
}

impl Authenticator {
    pub fn new(node: Arc<NodeConfig>) -> Authenticator {
        Authenticator {
            node,
            listeners: Arc::default(),
            keys: BTreeMap::new(),
            derived: Default::default(),
            failures: VecDeque::new(),
            revocations: Default::default(),
            counts: BTreeMap::new(),
        }
    }

    /// Applies to the logins that begin from now on. Existing sessions stay valid.
    pub fn update(&mut self, update: SaslUpdate) {
        match update {
            SaslUpdate::Listeners(listeners) => self.listeners = listeners,
            SaslUpdate::Keys { url, keys } => drop(self.keys.insert(url, keys)),
        }
    }

    /// Creates the state of a new connection. If the actor does not know the listener, the client has to log in and
    /// cannot.
    pub fn open(&self, id: ListenerId, listener: Option<&Listener>, peer: SocketAddr) -> ClientConnection {
        let mut connection = ClientConnection::new(id, peer, Arc::from(ANONYMOUS));
        if listener.is_none_or(Listener::requires_login) {
            let name = listener.map_or_else(|| Arc::from(""), |listener| Arc::clone(&listener.name));
            connection.login = Some(Box::new(Login::new(name)));
        }
        connection
    }

    /// Takes the connection's next frame and starts a call for it. Returns `None` if no frame is ready to be handled.
    /// `image` has the credentials of SCRAM users and the delegation tokens.
    #[inline]
    pub fn next_call(
        &mut self,
        turn: &mut Turn<'_>,
        (id, connection): (ConnectionId, &mut ClientConnection),
        served: ServedApis,
        image: &MetadataImage,
    ) -> Option<NextCall> {
        let frame = connection.next_frame()?;
        match connection.login.take_if(|login| !login.lets_pass(&frame, turn.now)) {
            None => Some(connection.start_call(id, frame, served, turn.effects)),
            Some(login) => {
                let sequence = connection.start(false);
                let step = exchange::LoginStep {
                    authenticator: self,
                    turn,
                    id,
                    sequence,
                    connection,
                    login,
                    served,
                    image,
                };
                Some(step.run(frame))
            }
        }
    }

    /// The time at which `end_failed_login` or `take_revoked` has work.
    pub fn next_deadline(&self) -> Option<u64> {
        self.failures.front().map(|failure| failure.due_us).into_iter().chain(self.revocations.check_us).min()
    }

    /// Ends one failed login whose delay is over, and returns its connection. The actor then has to send that
    /// connection's departures.
    pub fn end_failed_login(
        &mut self,
        now_us: u64,
        connections: &mut BTreeMap<ConnectionId, ClientConnection>,
    ) -> Option<ConnectionId> {
        let DelayedFailure { connection: id, sequence, reply, .. } =
            self.failures.pop_front_if(|failure| failure.due_us <= now_us)?;
        if let Some(connection) = connections.get_mut(&id) {
            match reply {
                Some(chunks) => connection.reply_and_close(sequence, chunks),
                None => connection.close(sequence),
            }
        }
        Some(id)
    }

    pub fn counts(&self) -> BTreeMap<ListenerId, LoginCounts> {
        self.counts.clone()
    }
}

impl fmt::Debug for Authenticator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authenticator").field("listeners", &self.listeners).finish_non_exhaustive()
    }
}
