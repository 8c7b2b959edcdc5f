//! Tests the server through real sockets on loopback.

mod https;
mod limits;
mod logins;
mod support;
mod tokens;
