//! GSSAPI (RFC 4752) with the system's Kerberos library, and without a security layer: Kafka uses TLS for that. Only a
//! build with the feature `gssapi` links the library. Other builds have the types of `absent`.

#[cfg(not(feature = "gssapi"))]
mod absent;
#[cfg(feature = "gssapi")]
mod client;
#[cfg(feature = "gssapi")]
mod credentials;
mod rules;
#[cfg(feature = "gssapi")]
mod server;

#[cfg(not(feature = "gssapi"))]
pub(crate) use absent::{Accepting, Acceptor, Initiating, Initiator};
#[cfg(feature = "gssapi")]
pub(crate) use client::{Initiating, Initiator};
pub use rules::KerberosRules;
#[cfg(feature = "gssapi")]
pub(crate) use server::{Accepting, Acceptor};

/// What both sides say in the last round: no security layer, and so no size for its messages.
#[cfg(feature = "gssapi")]
const NO_SECURITY_LAYER: [u8; 4] = [1, 0, 0, 0];
