//! OAUTHBEARER (RFC 7628, KIP-255, KIP-768, KIP-1139). A client gets a token from its identity provider and sends it. A
//! server checks the token's signature with the provider's public keys, and then its claims.

mod assertion;
mod client;
#[cfg_attr(not(feature = "oauth"), path = "no_endpoint.rs")]
mod endpoint;
mod grant;
mod jwt;
mod key_set;
mod key_source;
mod location;
mod message;
mod refresh;
mod server;
#[cfg(feature = "oauth")]
mod trust;
mod unsecured;

pub(crate) use client::{OAuthExchange, OAuthLogin};
pub use key_set::KeySet;
pub use key_source::KeySource;
pub(crate) use server::{Validator, Verdict};

const JWKS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
pub(crate) const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";

/// The clock of the client's side.
fn now_ms() -> i64 {
    let since_1970 = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    i64::try_from(since_1970.as_millis()).unwrap_or(i64::MAX)
}
