//! The HTTP client of all services and connectors.
//!
//! - [`Client`] blocks. Every request has a timeout, and every response body is read with a size limit.
//! - `streaming`, behind the feature of that name, runs on Tokio. A caller's deadline cancels a request by dropping it.
//! - Both take their TLS from crate `tls`, and fail with one [`Error`]. Every status is a response, not an error.
//! - Nothing happens unasked: no proxy from the environment, no redirect, and no retry without [`Retries`].
//!
//! There are two transports because neither can do the other's work. Logins and the schema client run on threads without
//! a runtime, and programs that use only crate `client` should not build hyper, so they use ureq. The services forward
//! bodies while they arrive and cannot spend a thread on each request, so they use hyper, which their servers need anyway.

#![deny(missing_docs)]

mod blocking;
mod error;
mod retries;
#[cfg(feature = "streaming")]
pub mod streaming;
#[cfg(test)]
mod tests;

pub use blocking::{Body, Client, Options, Proxy};
pub use error::Error;
pub use retries::Retries;
pub use ureq::http;
