//! Listening sockets. `localhost` binds both 127.0.0.1 and ::1. An empty host binds all addresses, for both IPv4 and
//! IPv6 if the machine supports them.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use actor::event::{ActorId, ListenerId, ShardId};
use rustix::net::{AddressFamily, SocketFlags, SocketType, sockopt};

use crate::network::limits::{ConnectionLimits, LimitReached, Slot};
use crate::network::transport::ListenerSecurity;

/// Which threads serve the connections that a listener accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionOwner {
    /// Connections are distributed over the shards round-robin.
    Shards,
    Quorum,
}

/// What is known of an accepted connection before a thread serves it.
pub struct Arrival {
    pub peer: SocketAddr,
    pub listener: ListenerId,
    pub security: Arc<ListenerSecurity>,
    pub slot: Slot,
}

/// The address of a listener, and how it treats its connections.
#[derive(Clone, Copy, Debug)]
pub struct ListenerOptions<'a> {
    pub id: ListenerId,
    pub host: &'a str,
    pub port: u16,
    pub backlog: i32,
    pub owner: ConnectionOwner,
    /// Whether clients have another listener. As in Kafka, `max.connection.creation.rate` then does not apply.
    pub is_for_nodes: bool,
    pub limits: &'a Arc<ConnectionLimits>,
    pub security: &'a Arc<ListenerSecurity>,
}

#[derive(Debug)]
pub struct Acceptor {
    socket: TcpListener,
    listener: ListenerId,
    pub security: Arc<ListenerSecurity>,
    limits: Arc<ConnectionLimits>,
    owner: ConnectionOwner,
    is_for_nodes: bool,
    backlog: i32,
    next_shard: usize,
    /// True while no connections are accepted, because the last accept failed or because connections arrive too
    /// fast.
    pub is_paused: bool,
}

/// The result of an `accept`.
#[derive(Debug)]
pub enum Accepted {
    Connection(TcpStream, SocketAddr, Slot),
    NonePending,
    /// A connection limit has been reached and the overflow has no place, so the new connection is closed.
    Refused(SocketAddr, LimitReached),
    /// The process or the system has no resources for another connection.
    Failed(io::Error),
}

impl Acceptor {
    /// Binds all sockets of one listener. With port 0 the system chooses a port, which is the same for all
    /// addresses.
    pub fn bind(options: ListenerOptions<'_>) -> io::Result<Vec<Acceptor>> {
        let ListenerOptions { id, host, mut port, backlog, owner, is_for_nodes, limits, security } = options;
        let mut acceptors = Vec::new();
        let (addresses, needs_all) = addresses(host, port)?;
        let mut last_error = None;
        for mut address in addresses {
            address.set_port(port);
            match bind(address) {
                Ok(socket) => {
                    port = socket.local_addr()?.port();
                    let limits = Arc::clone(limits);
                    acceptors.push(Acceptor {
                        socket,
                        listener: id,
                        security: Arc::clone(security),
                        limits,
                        owner,
                        is_for_nodes,
                        backlog,
                        next_shard: 0,
                        is_paused: false,
                    });
                }
                // Skip an address family that the machine lacks, so that a machine without IPv6 still serves IPv4.
                Err(error) if !needs_all && is_family_missing(&error) => last_error = Some(error),
                Err(error) => return Err(io::Error::new(error.kind(), format!("{address}: {error}"))),
            }
        }
        match (acceptors.is_empty(), last_error) {
            (true, Some(error)) => Err(error),
            _ => Ok(acceptors),
        }
    }

    /// Binds a listener whose connections go to the shards.
    #[cfg(test)]
    pub fn bind_for_shards(
        id: ListenerId,
        host: &str,
        port: u16,
        limits: &Arc<ConnectionLimits>,
    ) -> io::Result<Vec<Acceptor>> {
        let owner = ConnectionOwner::Shards;
        let security = &ListenerSecurity::new("PLAINTEXT", metadata::configs::SecurityProtocol::Plaintext);
        Acceptor::bind(ListenerOptions {
            id,
            host,
            port,
            backlog: 50,
            owner,
            is_for_nodes: false,
            limits,
            security,
        })
    }

    /// Sets `socket.send.buffer.bytes` and `socket.receive.buffer.bytes` for future connections. `None` leaves the
    /// size to the system.
    pub fn set_buffers(&self, send: Option<usize>, receive: Option<usize>) -> io::Result<()> {
        if let Some(send) = send {
            sockopt::set_socket_send_buffer_size(&self.socket, send)?;
        }
        if let Some(receive) = receive {
            sockopt::set_socket_recv_buffer_size(&self.socket, receive)?;
        }
        Ok(())
    }

    /// Starts listening: clients can connect from now on.
    pub fn listen(&self) -> io::Result<()> {
        rustix::net::listen(&self.socket, self.backlog).map_err(|error| {
            let address = self.socket.local_addr().map_or_else(|_| "listener".to_owned(), |a| a.to_string());
            io::Error::new(io::Error::from(error).kind(), format!("{address}: {error}"))
        })
    }

    pub fn socket(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }

    pub fn address(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    pub fn listener(&self) -> ListenerId {
        self.listener
    }

    pub fn accept(&mut self, now_us: u64) -> Accepted {
        loop {
            let (socket, peer) = match self.socket.accept() {
                Ok(accepted) => accepted,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Accepted::NonePending,
                Err(error) => return Accepted::Failed(error),
            };
            let overflow =
                |reached| self.limits.take_overflow(&socket, peer.ip(), reached, now_us).ok_or(reached);
            let slot = match self.limits.take(peer.ip()).or_else(overflow) {
                Ok(slot) => slot,
                Err(reached) => return Accepted::Refused(peer, reached),
            };
            if socket.set_nonblocking(true).is_err() || socket.set_nodelay(true).is_err() {
                continue;
            }
            return Accepted::Connection(socket, peer, slot);
        }
    }

    /// Counts an accepted connection. Returns how long to wait before the next one is accepted, if connections arrive
    /// faster than the rate limit allows.
    pub fn throttle_us(&self, now_us: u64) -> Option<u64> {
        if self.is_for_nodes { None } else { self.limits.throttle_us(now_us) }
    }

    pub fn next_owner(&mut self, shards: usize) -> ActorId {
        match self.owner {
            ConnectionOwner::Quorum => ActorId::Quorum,
            ConnectionOwner::Shards => {
                let shard = self.next_shard % shards.max(1);
                self.next_shard = self.next_shard.wrapping_add(1);
                ActorId::Shard(ShardId(shard as u16))
            }
        }
    }
}

fn is_family_missing(error: &io::Error) -> bool {
    matches!(
        rustix::io::Errno::from_io_error(error),
        Some(rustix::io::Errno::AFNOSUPPORT | rustix::io::Errno::ADDRNOTAVAIL)
    )
}

/// Returns the addresses of a host, and whether all of them must be bound. For an empty host and for `localhost`,
/// either IPv4 or IPv6 is enough.
fn addresses(host: &str, port: u16) -> io::Result<(Vec<SocketAddr>, bool)> {
    match host {
        "" => Ok((vec![(Ipv4Addr::UNSPECIFIED, port).into(), (Ipv6Addr::UNSPECIFIED, port).into()], false)),
        "localhost" => {
            Ok((vec![(Ipv4Addr::LOCALHOST, port).into(), (Ipv6Addr::LOCALHOST, port).into()], false))
        }
        _ => {
            let host = host.trim_start_matches('[').trim_end_matches(']');
            let found: Vec<SocketAddr> = (host, port).to_socket_addrs()?.collect();
            Ok((found, true))
        }
    }
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let family = if address.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = rustix::net::socket_with(family, SocketType::STREAM, flags, None)?;
    sockopt::set_socket_reuseaddr(&socket, true)?;
    if address.is_ipv6() {
        sockopt::set_ipv6_v6only(&socket, true)?;
    }
    rustix::net::bind(&socket, &address)?;
    Ok(TcpListener::from(socket))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn localhost_has_one_port_on_both_families() {
        let limits = ConnectionLimits::new(10, 10, Default::default());
        let acceptors = Acceptor::bind_for_shards(ListenerId(0), "localhost", 0, &limits).unwrap();
        let ports: Vec<u16> = acceptors.iter().map(|a| a.address().unwrap().port()).collect();
        assert!(ports.iter().all(|p| *p == ports[0] && *p != 0), "{ports:?}");
        assert!(acceptors[0].address().unwrap().ip().is_loopback());
    }

    #[test]
    fn connections_inherit_the_buffers() {
        let limits = ConnectionLimits::new(10, 10, Default::default());
        let mut acceptors = Acceptor::bind_for_shards(ListenerId(0), "127.0.0.1", 0, &limits).unwrap();
        let acceptor = &mut acceptors[0];
        acceptor.set_buffers(Some(50_000), Some(60_000)).unwrap();
        acceptor.listen().unwrap();
        let _client = std::net::TcpStream::connect(acceptor.address().unwrap()).unwrap();
        let Accepted::Connection(socket, ..) = acceptor.accept(0) else { panic!("no connection") };
        // Linux doubles the requested buffer sizes to leave space for its own bookkeeping.
        assert_eq!(sockopt::socket_send_buffer_size(&socket).unwrap(), 100_000);
        assert_eq!(sockopt::socket_recv_buffer_size(&socket).unwrap(), 120_000);
    }

    #[test]
    fn shards_take_turns_with_new_connections() {
        let limits = ConnectionLimits::new(10, 10, Default::default());
        let mut acceptors = Acceptor::bind_for_shards(ListenerId(0), "127.0.0.1", 0, &limits).unwrap();
        let owner: Vec<ActorId> = (0..4).map(|_| acceptors[0].next_owner(3)).collect();
        let shard = |n| ActorId::Shard(ShardId(n));
        assert_eq!(owner, [shard(0), shard(1), shard(2), shard(0)]);
    }

    #[test]
    fn an_error_names_the_port_that_is_in_use() {
        let limits = ConnectionLimits::new(10, 10, Default::default());
        let held = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = held.local_addr().unwrap().port();
        let error = Acceptor::bind_for_shards(ListenerId(0), "127.0.0.1", port, &limits).unwrap_err();
        assert!(error.to_string().contains(&format!("127.0.0.1:{port}")), "{error}");
    }
}
