//! Listeners and connections: their limits, TLS, logins and frames, and the mail that takes them to a thread.

pub mod acceptor;
pub mod address_quotas;
pub mod client_sockets;
pub mod connection;
pub mod connections;
pub mod dial;
pub mod dynamic_listeners;
pub mod frames;
mod key_fetcher;
pub mod limits;
pub mod listeners;
pub mod mailboxes;
pub mod output;
pub mod parts;
pub mod peer_check;
mod receive_threshold;
pub mod request_memory;
pub mod retransmissions;
pub mod roles;
pub mod sasl_listeners;
mod slab;
pub mod transport;
