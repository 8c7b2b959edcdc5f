//! A client for Barnabas and Apache Kafka, on tokio.
//!
//! A [`Cluster`] holds the connections. A [`Producer`] writes records through it, a [`Consumer`] reads them, and an
//! [`Admin`] manages topics. A [`TransactionalProducer`] writes records and offsets atomically.
//! A [`ShareConsumer`] takes records from a queue, and [`DeadLetters`] has those that its group has given up.
//!
//! ```no_run
#![doc = include_str!("../examples/produce.rs")]
//! ```

// This crate only re-exports the `client` package. Cargo finds dependencies by package name, so renaming `client`
// itself would break the projects that depend on it.
#[doc(inline)]
pub use client::*;
