//! A client for Barnabas and Apache Kafka, on tokio.
//!
//! A [`Cluster`] holds the connections. A [`Producer`] writes records through it, a [`Consumer`] reads them, and an
//! [`Admin`] manages topics. A [`TransactionalProducer`] writes records and offsets atomically.
//!
//! ```no_run
#![doc = include_str!("../examples/produce.rs")]
//! ```

// The code is in the package `client`. Cargo finds a dependency by the name of its package, so a new name there would
// break the projects that depend on it.
#[doc(inline)]
pub use client::*;
