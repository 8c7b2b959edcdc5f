//! The server under all HTTP services: HTTPS, login, limits and cross-site protection.
//!
//! A service gives `start` an axum `Router`. Each request passes these steps before a handler sees it:
//! `connection` (TLS, the time for the head) → `cross_site` → `login` → `request` (the size and the time of the body).
//! A handler finds the identity and the credentials of its client in the request's extension `Caller`.
//! A handler that panics fails only its request, with the status 500.

mod caller;
mod certificates;
mod client_auth;
mod connection;
mod credentials;
mod cross_site;
#[cfg(test)]
mod fuzz;
mod hangup;
mod lazy;
mod login;
mod mechanisms;
mod paced_body;
mod panics;
mod request;
mod server;
mod signing_keys;
mod streamed;
mod write_timeout;

pub use axum;
pub use caller::{Caller, KeepAlive};
pub use certificates::Certificates;
pub use client_auth::translate_client_auth;
pub use credentials::Credentials;
pub use cross_site::answer_as_container;
pub use hangup::{DoubtfulResponse, Hangup};
pub use lazy::lazy;
pub use login::{Accounts, Attempt, Security};
pub use mechanisms::Mechanisms;
pub use panics::{PANIC_MESSAGE, catch_panic, panic_text};
pub use server::{Limits, Server, Service, serve, start, start_with_hosts};
pub use streamed::streamed;
