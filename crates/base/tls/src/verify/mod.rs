//! Decides whether a peer's certificate is trusted. The aim is Java's answer, because the certificates of Kafka
//! clusters were made to satisfy Java. webpki checks ordinary certificates, and `fallback` has the last word on
//! all others.

mod any_certificate;
mod constraints;
mod fallback;
mod policies;
mod pss;
mod refusal;
mod signature;
mod subtree;
mod trust;
mod verifiers;

pub use any_certificate::AnyCertificate;
pub(crate) use refusal::Refusal;
pub(crate) use trust::{CHAIN_LENGTH_MAX, Trust};
pub(crate) use verifiers::{ClientVerifier, ServerVerifier};
