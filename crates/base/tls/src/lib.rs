//! TLS from Kafka's `ssl.*` settings: key stores, trust, and the principals of certificates.
//!
//! The crate reads files and the clock when it loads settings, and yields configurations of rustls. It has no sockets.

mod authority;
mod ber;
mod certificate;
mod client;
mod error;
mod explain;
mod file_versions;
mod host;
mod name;
mod pattern;
mod replace;
mod rules;
mod server;
mod settings;
mod store;
mod subject;
mod suites;
mod trial;
mod verify;

#[cfg(feature = "aws-lc")]
use rustls::crypto::aws_lc_rs as provider;
#[cfg(all(feature = "ring", not(feature = "aws-lc")))]
use rustls::crypto::ring as provider;
#[cfg(not(any(feature = "aws-lc", feature = "ring")))]
compile_error!("TLS and SASL need a provider of rustls. Enable the client's Cargo feature aws-lc or ring.");

pub use authority::{Authority, Issued, Validity};
pub use certificate::CertificateFacts;
pub use client::ClientTls;
pub use error::Error;
pub use explain::explain;
pub use file_versions::FileVersions;
pub use host::server_name;
pub use replace::{Pattern, Replacement};
pub use rules::PrincipalRules;
pub use server::ServerTls;
pub use settings::Properties;
pub use store::{private_key, trusted_certificates};
pub use trial::trial_handshake;
pub use verify::AnyCertificate;
