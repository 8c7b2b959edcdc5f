//! The mailboxes of a node's threads, and the messages that they take.

use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use actor::event::{ActorId, ConnectionId, Event, ListenerId};

use crate::network::acceptor::{Acceptor, Arrival};
use crate::network::address_quotas::AddressQuotas;
use crate::network::connection::{Introduction, TcpConnection};
use crate::network::transport::Handshake;
use crate::system::mailbox::Sender;

/// A message to a thread.
pub enum Mail {
    Event(Event),
    /// A connection that another thread has accepted and is handing over to the receiving thread.
    Accepted(TcpStream, Arrival),
    /// A connection whose first request has asked for the receiving thread.
    Moved(Box<TcpConnection>, Box<Introduction>),
    /// The result of the TLS handshake of an accepted connection.
    AcceptSecured(Arrival, Box<Handshake>),
    /// The result of the TLS handshake of an outgoing connection.
    DialSecured(ConnectionId, Box<Handshake>),
    /// A worker has prepared this node's login on an outgoing connection.
    LoginPrepared(ConnectionId, Box<Result<sasl::Exchange, String>>),
    /// Tells the receiving thread to accept connections on these listeners and distribute them among the threads.
    Listen(Vec<Acceptor>),
    /// Closes a listener. Sent to the thread that accepts the listener's connections, which then informs the other
    /// threads.
    StopListening(ListenerId),
    /// Replaces the quotas that limit the rate of new connections.
    AddressQuotas(Box<AddressQuotas>),
    /// A disk thread has loaded the next file range that this connection will send into the page cache.
    Warmed {
        id: ConnectionId,
        has_read_disk: bool,
    },
    /// The watcher asks whether the thread works. The thread answers by storing the time.
    Ping(Arc<AtomicU64>),
    /// The result of resolving the host name for an outgoing connection.
    Resolved(ConnectionId, Result<Vec<SocketAddr>, String>),
}

#[derive(Clone)]
pub struct Mailboxes {
    pub quorum: Sender<Mail>,
    pub shards: Vec<Sender<Mail>>,
}

impl Mailboxes {
    pub fn shard_count(&self) -> usize {
        self.shards.len()
    }

    pub fn of(&self, actor: ActorId) -> Option<&Sender<Mail>> {
        match actor {
            ActorId::Quorum => Some(&self.quorum),
            ActorId::Shard(shard) => self.shards.get(usize::from(shard.0)),
        }
    }

    pub fn post(&self, to: ActorId, mail: Mail) {
        if let Some(sender) = self.of(to) {
            sender.send(mail);
        }
    }

    /// All actors. The quorum comes last, because it stops after the shards.
    pub fn actors(&self) -> impl Iterator<Item = ActorId> + use<> {
        let shards = self.shards.len() as u16;
        (0..shards).map(|n| ActorId::Shard(actor::event::ShardId(n))).chain([ActorId::Quorum])
    }
}
