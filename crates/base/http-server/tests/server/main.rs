//! Tests the server through real sockets on loopback.

mod failures;
mod https;
mod limits;
mod logins;
mod support;
mod tokens;
