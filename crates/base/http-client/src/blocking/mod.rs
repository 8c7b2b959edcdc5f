//! The client that blocks, on ureq.

mod client;
mod https;
mod proxy;

pub use client::{Body, Client, Options};
pub use proxy::Proxy;
