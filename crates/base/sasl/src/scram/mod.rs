//! SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677) as Kafka has them: without SASLprep and channel binding, and with
//! the extension `tokenauth=true` for delegation tokens (KIP-48).

mod client;
mod keys;
mod messages;
mod server;

pub(crate) use client::{ScramExchange, ScramLogin};
pub use keys::{ScramCredential, ScramHash, TokenCredential};
pub(crate) use messages::unescape;
pub(crate) use server::{Challenged, challenge};

/// Kafka's minimum for both hashes.
const ITERATIONS_MIN: u32 = 4096;
