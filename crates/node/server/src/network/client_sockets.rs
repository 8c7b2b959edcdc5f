//! Ends the clients' connections from outside the threads that own them, because those threads hang.
//!
//! The sockets are found among the process's descriptors by their local port. So serving a connection needs no shared
//! list, and those that wait in a mailbox or a handshake are found too.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd, RawFd};

use rustix::net::{Shutdown, SocketFlags, sockopt};

/// Shuts down the connections to these ports, and closes those that wait to be accepted. Returns how many there were.
/// Their owners close the descriptors as usual when they run again.
pub fn shut_down(ports: &BTreeSet<u16>) -> io::Result<usize> {
    let is_of_clients = |fd: BorrowedFd<'_>| {
        let address = rustix::net::getsockname(fd).ok().and_then(|any| SocketAddr::try_from(any).ok());
        address.is_some_and(|address| ports.contains(&address.port()))
    };
    let mut count = 0;
    for entry in std::fs::read_dir("/proc/self/fd")? {
        let Some(number) = entry?.file_name().to_str().and_then(|name| name.parse::<RawFd>().ok()) else {
            continue;
        };
        // SAFETY: the owner may close the descriptor at any time, and its number may be used again. It is only asked for
        // its address and duplicated, which harms no file. The duplicate stays the same socket, and is checked again.
        let listed = unsafe { BorrowedFd::borrow_raw(number) };
        // Other files are not duplicated, because closing a duplicate of a lock file would release its lock.
        if !is_of_clients(listed) {
            continue;
        }
        let Some(socket) = listed.try_clone_to_owned().ok().filter(|own| is_of_clients(own.as_fd())) else {
            continue;
        };
        if sockopt::socket_acceptconn(&socket).unwrap_or(false) {
            let waiting = std::iter::from_fn(|| rustix::net::accept_with(&socket, SocketFlags::CLOEXEC).ok());
            count += waiting.take(10_000).count();
        } else {
            count += usize::from(rustix::net::shutdown(&socket, Shutdown::Both).is_ok());
        }
    }
    Ok(count)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn only_the_connections_to_the_given_ports_end() {
        let [clients, other] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let connect = |listener: &TcpListener| TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let mut accepted = connect(&clients);
        let _served = clients.accept().unwrap();
        let mut waiting = connect(&clients);
        let mut spared = connect(&other);
        clients.set_nonblocking(true).unwrap();
        let ports = BTreeSet::from([clients.local_addr().unwrap().port()]);
        assert!(shut_down(&ports).unwrap() >= 2);
        assert_eq!(accepted.read(&mut [0]).unwrap(), 0);
        assert_eq!(waiting.read(&mut [0]).unwrap(), 0);
        other.accept().unwrap().0.write_all(b"x").unwrap();
        assert_eq!(spared.read(&mut [0]).unwrap(), 1);
        let _later = connect(&clients);
        clients.set_nonblocking(false).unwrap();
        clients.accept().expect("the listener still works");
    }
}
