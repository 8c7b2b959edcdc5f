//! Tests the server through real sockets on loopback.

mod https;
mod limits;
mod logins;
#[allow(dead_code, reason = "these tests need a part")]
#[path = "../../../sasl/tests/support/provider.rs"]
mod provider;
mod support;
mod tokens;
