//! A few places for connections beyond the limits. A newcomer can displace a connection, so that a client which never
//! sends a request cannot hold them all.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, Shutdown, TcpStream};

use super::LimitReached;

/// The time for a handshake and a login, before a newcomer with no better claim may displace a connection.
const PROTECTED_US: u64 = 500_000;

#[derive(Debug)]
pub(super) struct Entry {
    /// A duplicate of the socket, with which any thread can end the connection.
    pub socket: TcpStream,
    pub ip: IpAddr,
    pub is_node_address: bool,
    pub reached: LimitReached,
    pub since_us: u64,
}

impl Entry {
    /// The owner of the connection reads the end of the stream, and closes it.
    pub fn disconnect(&self) {
        let _ = self.socket.shutdown(Shutdown::Both);
    }
}

/// The entries by their tickets.
pub(super) type Overflow = BTreeMap<u64, Entry>;

/// Chooses the connection that makes way for `newcomer`: the oldest of the address that has the most. The addresses of
/// nodes come last.
pub(super) fn displaced_by(overflow: &Overflow, newcomer: &Entry) -> Option<u64> {
    let mut counts = BTreeMap::from([(newcomer.ip, 1usize)]);
    for entry in overflow.values() {
        *counts.entry(entry.ip).or_default() += 1;
    }
    let burden = |entry: &Entry| (!entry.is_node_address, counts.get(&entry.ip).copied());
    let (ticket, entry) = overflow.iter().max_by_key(|(ticket, entry)| (burden(entry), Reverse(**ticket)))?;
    let is_protected = newcomer.since_us < entry.since_us.saturating_add(PROTECTED_US);
    (!is_protected || burden(entry) > burden(newcomer)).then_some(*ticket)
}
