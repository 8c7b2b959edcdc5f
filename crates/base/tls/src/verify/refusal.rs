//! The reasons to refuse a chain for which rustls has no error. Each text continues "the peer's certificate".

use std::sync::Arc;

use rustls::{CertificateError, OtherError};

use super::CHAIN_LENGTH_MAX;

/// `authority` is a subject. It and `name` come from the peer, so they are printed with escapes.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("has the name {name:?} in its chain, which the name constraints of {authority:?} do not allow")]
    NameNotAllowed { name: String, authority: String },
    #[error(
        "has the name {name:?} in its chain, which cannot be compared with the name constraints of {authority:?}. \
         Barnabas compares well-formed DNS names, IP addresses, e-mail addresses, directory names, and URIs with a \
         DNS name as their host"
    )]
    NameNotComparable { name: String, authority: String },
    #[error("is below the certificate authority {authority:?}, whose name constraints are malformed")]
    MalformedConstraints { authority: String },
    #[error(
        "is below the certificate authority {authority:?}, whose extended key usage lacks {purpose}. Add {purpose} or \
         anyExtendedKeyUsage to the CA certificate, or put that certificate into ssl.truststore.location"
    )]
    AuthorityPurpose { authority: String, purpose: &'static str },
    #[error("has more certificate authorities below {authority:?} than its path length allows")]
    PathLength { authority: String },
    #[error(
        "has no certificate policy that is valid for its whole chain, but a policy constraint requires one"
    )]
    NoPolicy,
    #[error(
        "is below the certificate authority {authority:?}, which has a policy mapping from or to anyPolicy"
    )]
    MapsAnyPolicy { authority: String },
    #[error(
        "has an RSA-PSS signature in its chain with parameters that Barnabas does not accept. Sign it again with \
         SHA-256, SHA-384 or SHA-512, and with the same hash for MGF1"
    )]
    PssParameters,
    #[error(
        "has a chain of more than {CHAIN_LENGTH_MAX} certificates, and the first {CHAIN_LENGTH_MAX} do not lead to a \
         trusted certificate authority. Add one of their issuers to ssl.truststore.location"
    )]
    TooLong,
    #[error(
        "has a chain that needs too many signature checks. Remove unused CA certificates from the peer's key store"
    )]
    TooManySignatures,
    #[error("has a chain with too many names and name constraints to compare")]
    TooManyComparisons,
}

impl From<Refusal> for CertificateError {
    fn from(refusal: Refusal) -> CertificateError {
        CertificateError::Other(OtherError(Arc::new(refusal)))
    }
}
