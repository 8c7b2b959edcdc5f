//! Client telemetry (KIP-714). Subscriptions say which metrics a client pushes (`subscription`). The `Receiver` answers
//! the clients, decodes their pushes (`otlp`), and keeps the last values (`series`). This crate does no I/O.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod otlp;
mod protobuf;
mod receiver;
mod series;
mod subscription;

pub use receiver::{Counts, Receiver, Snapshot};
pub use series::{Labels, Pushed, Series};
pub use subscription::{Client, Subscription};
