//! TCP ports for servers that must know their address before they start, or keep it over a restart.
//!
//! A process claims a block of ports by listening on the block's first port until it exits, and gives out each of the
//! other ports once. So no two threads or processes that use this module get the same port.

use std::net::{Ipv4Addr, SocketAddrV4, TcpListener};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, socket_with, sockopt};

/// All blocks lie below the ephemeral range, so no outgoing connection takes a port while its server is down.
const FIRST_PORT: u16 = 11_000;
const BLOCK_SIZE: u16 = 32;
const BLOCKS: u16 = 250;

/// The ports of this process's newest block that have not been given out.
static UNUSED: Mutex<Range<u16>> = Mutex::new(0..0);

/// A port on which nothing listens, and which no other caller gets while this process lives.
pub fn free_port() -> u16 {
    free_ports(1)
}

/// The first of `count` consecutive ports, each like the result of [`free_port`]. `count` is at most 31.
pub fn free_ports(count: u16) -> u16 {
    assert!((1..BLOCK_SIZE).contains(&count), "{count} ports do not fit into a block");
    let mut unused = UNUSED.lock().unwrap_or_else(PoisonError::into_inner);
    loop {
        if unused.len() < usize::from(count) {
            *unused = claim_block();
        }
        let first = unused.start;
        unused.start += count;
        if (first..first + count).all(is_free) {
            return first;
        }
    }
}

fn claim_block() -> Range<u16> {
    // Processes begin at different blocks, so a block is rarely reused right after its owner has exited.
    let start = (std::process::id() % u32::from(BLOCKS)) as u16;
    for step in 0..BLOCKS {
        let first = FIRST_PORT + (start + step) % BLOCKS * BLOCK_SIZE;
        if let Ok(claim) = TcpListener::bind((Ipv4Addr::LOCALHOST, first)) {
            std::mem::forget(claim);
            return first + 1..first + BLOCK_SIZE;
        }
    }
    panic!("all {BLOCKS} blocks of ports from {FIRST_PORT} are in use");
}

/// Binds without listening. A child that another thread is spawning holds a copy of the socket until its `exec`, and a
/// listening copy would keep the caller's server from binding.
fn is_free(port: u16) -> bool {
    let socket = socket_with(AddressFamily::INET, SocketType::STREAM, SocketFlags::CLOEXEC, None).unwrap();
    sockopt::set_socket_reuseaddr(&socket, true).unwrap();
    bind(&socket, &SocketAddrV4::new(Ipv4Addr::LOCALHOST, port)).is_ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn threads_never_get_the_same_port() {
        let threads = [(); 4].map(|()| std::thread::spawn(|| [(); 10].map(|()| free_ports(3))));
        let firsts = threads.into_iter().flat_map(|thread| thread.join().unwrap());
        let ports: BTreeSet<u16> = firsts.flat_map(|first| first..first + 3).collect();
        assert_eq!(ports.len(), 4 * 10 * 3);
    }

    #[test]
    fn a_port_is_free_until_a_server_listens_on_it() {
        let port = free_port();
        assert!(is_free(port));
        let _server = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
        assert!(!is_free(port));
    }
}
