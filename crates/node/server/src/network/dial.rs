//! Opens connections for an actor. Host names are resolved on a separate thread. The addresses of a host are tried
//! one after the other, without blocking. The actor decides when to give up.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{IpAddr, SocketAddr, TcpStream, ToSocketAddrs};
use std::thread;

use actor::event::{Address, ConnectionId};
use rustix::event::epoll::{self, EventData, EventFlags};
use rustix::io::Errno;
use rustix::net::{AddressFamily, SocketFlags, SocketType, sockopt};

use crate::network::mailboxes::Mail;
use crate::system::mailbox::Sender;

/// The connections that are being opened.
#[derive(Debug, Default)]
pub struct Dials {
    attempts: BTreeMap<ConnectionId, Attempt>,
}

#[derive(Debug)]
struct Attempt {
    /// The socket that is connecting, or `None` while the host name is still being resolved.
    socket: Option<TcpStream>,
    left: VecDeque<SocketAddr>,
}

/// The state of an outgoing connection attempt.
#[derive(Debug)]
pub enum DialStatus {
    Waiting,
    Connected(TcpStream),
    Failed(String),
}

impl Dials {
    /// Starts opening a connection. If the host name needs resolving, its addresses arrive later in a `Mail::Resolved`
    /// message.
    pub fn begin(
        &mut self,
        id: ConnectionId,
        address: &Address,
        epoll: &impl std::os::fd::AsFd,
        own: &Sender<Mail>,
    ) -> DialStatus {
        let host = address.host.trim_start_matches('[').trim_end_matches(']');
        self.attempts.insert(id, Attempt { socket: None, left: VecDeque::new() });
        if let Ok(ip) = host.parse::<IpAddr>() {
            return self.on_resolved(id, Ok(vec![SocketAddr::new(ip, address.port)]), epoll);
        }
        let (host, port, to) = (host.to_owned(), address.port, own.clone());
        let spawned = thread::Builder::new().name("resolve".into()).spawn(move || {
            let found = (host.as_str(), port).to_socket_addrs().map(|all| all.collect());
            to.send(Mail::Resolved(id, found.map_err(|error| format!("{host}: {error}"))));
        });
        match spawned {
            Ok(_) => DialStatus::Waiting,
            Err(error) => self.fail(id, error),
        }
    }

    pub fn on_resolved(
        &mut self,
        id: ConnectionId,
        found: Result<Vec<SocketAddr>, String>,
        epoll: &impl std::os::fd::AsFd,
    ) -> DialStatus {
        let Some(attempt) = self.attempts.get_mut(&id) else { return DialStatus::Waiting };
        match found {
            Ok(addresses) => attempt.left = addresses.into(),
            Err(why) => return self.fail(id, why),
        }
        self.try_next(id, "the host has no address".to_owned(), epoll)
    }

    /// Handles an epoll event for a socket that is still connecting.
    pub fn on_socket(&mut self, id: ConnectionId, epoll: &impl std::os::fd::AsFd) -> DialStatus {
        let Some(attempt) = self.attempts.get_mut(&id) else { return DialStatus::Waiting };
        let Some(socket) = attempt.socket.take() else { return DialStatus::Waiting };
        let ended = match sockopt::socket_error(&socket) {
            Ok(Ok(())) if socket.peer_addr().is_ok() => None,
            Ok(Ok(())) => {
                attempt.socket = Some(socket);
                return DialStatus::Waiting;
            }
            Ok(Err(error)) | Err(error) => Some(error),
        };
        match ended {
            None => {
                self.attempts.remove(&id);
                DialStatus::Connected(socket)
            }
            Some(error) => self.try_next(id, io::Error::from(error).to_string(), epoll),
        }
    }

    pub fn cancel(&mut self, id: ConnectionId) {
        self.attempts.remove(&id);
    }

    pub fn has(&self, id: ConnectionId) -> bool {
        self.attempts.contains_key(&id)
    }

    fn try_next(&mut self, id: ConnectionId, mut why: String, epoll: &impl std::os::fd::AsFd) -> DialStatus {
        let Some(attempt) = self.attempts.get_mut(&id) else { return DialStatus::Waiting };
        while let Some(address) = attempt.left.pop_front() {
            match connect(address, id, epoll) {
                Ok(socket) => {
                    attempt.socket = Some(socket);
                    return DialStatus::Waiting;
                }
                Err(error) => why = error.to_string(),
            }
        }
        self.fail(id, why)
    }

    fn fail(&mut self, id: ConnectionId, why: impl ToString) -> DialStatus {
        self.attempts.remove(&id);
        DialStatus::Failed(why.to_string())
    }
}

/// Starts to connect a socket. epoll reports the result under the id of the connection.
fn connect(address: SocketAddr, id: ConnectionId, epoll: &impl std::os::fd::AsFd) -> io::Result<TcpStream> {
    let family = if address.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
    let socket = rustix::net::socket_with(family, SocketType::STREAM, flags, None)?;
    sockopt::set_tcp_nodelay(&socket, true)?;
    match rustix::net::connect(&socket, &address) {
        Ok(()) | Err(Errno::INPROGRESS) => {}
        Err(error) => return Err(error.into()),
    }
    epoll::add(epoll, &socket, EventData::new_u64(id.0), EventFlags::OUT)?;
    Ok(TcpStream::from(socket))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use rustix::event::epoll::CreateFlags;

    use super::*;
    use crate::system::mailbox::mailbox;

    /// Connects to `host:port` and blocks until the attempt succeeds or fails.
    fn dial(host: &str, port: u16) -> Result<SocketAddr, String> {
        let epoll = epoll::create(CreateFlags::CLOEXEC).unwrap();
        let (own, mail) = mailbox().unwrap();
        mail.register(&epoll, 0).unwrap();
        let id = ConnectionId::dialed(0, 1);
        let mut dials = Dials::default();
        let mut progress = dials.begin(id, &Address::new(host, port), &epoll, &own);
        loop {
            match progress {
                DialStatus::Connected(socket) => return Ok(socket.peer_addr().unwrap()),
                DialStatus::Failed(why) => {
                    assert!(!dials.has(id));
                    return Err(why);
                }
                DialStatus::Waiting => {}
            }
            let mut events = Vec::with_capacity(4);
            if mail.prepare_to_sleep() {
                epoll::wait(&epoll, rustix::buffer::spare_capacity(&mut events), None).unwrap();
            }
            mail.on_awake();
            progress = match mail.take() {
                Some(Mail::Resolved(id, found)) => dials.on_resolved(id, found, &epoll),
                _ => dials.on_socket(id, &epoll),
            };
        }
    }

    #[test]
    fn all_addresses_of_a_name_are_tried() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        for host in ["127.0.0.1", "localhost"] {
            assert_eq!(dial(host, address.port()), Ok(address), "{host}");
        }
        drop(listener);
        for host in ["127.0.0.1", "localhost"] {
            assert!(dial(host, address.port()).unwrap_err().contains("refused"), "{host}");
        }
        assert!(dial("no.such.host.invalid", 1).is_err());
    }
}
