//! Ports for the nodes of tests that run at the same time in one process.

use std::net::TcpListener;
use std::sync::atomic::{AtomicU16, Ordering};

/// A free port below the range of outgoing connections, so that it stays free while its node restarts. No port is given out twice.
pub fn free_port() -> u16 {
    static TAKEN: AtomicU16 = AtomicU16::new(0);
    let next = || 25_000 + (std::process::id() % 50) as u16 * 100 + TAKEN.fetch_add(1, Ordering::Relaxed);
    std::iter::repeat_with(next).find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok()).unwrap()
}
