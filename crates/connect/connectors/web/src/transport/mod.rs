//! What all connectors of this crate add to the HTTP client: addresses, logins, requests and retries.

mod address;
mod client;
mod login;
mod retry;

pub use address::{encode, parse_headers, parse_url, shown};
pub use client::{Client, Options, Request, Response, excerpt, proxy};
pub use login::{Login, OAuth};
pub use retry::{Backoff, Retry, Statuses, retry_after};
