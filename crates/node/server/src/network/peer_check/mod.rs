//! Proves that a new connection to each other node would work (decision 0041). Open connections survive a changed
//! password, an expired certificate and a firewall rule, so these would otherwise show only at the next restart.
//! The result is a finding and nothing else: neither the quorum nor the shards learn of it.

mod attempt;
mod finding;
mod schedule;
mod thread;

pub use finding::NEW_CONNECTIONS_FAIL;
pub use thread::PeerCheck;
