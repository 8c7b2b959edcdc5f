//! Decides whether a peer's certificate is trusted. The aim is Java's answer, because the certificates of Kafka
//! clusters were made to satisfy Java. webpki checks ordinary certificates, and `fallback` the forms that it refuses.

mod any_certificate;
mod constraints;
mod fallback;
mod signature;
mod trust;
mod verifiers;

pub use any_certificate::AnyCertificate;
pub(crate) use trust::Trust;
pub(crate) use verifiers::{ClientVerifier, ServerVerifier};
