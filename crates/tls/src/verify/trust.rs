//! The trusted certificates, and the choice of the check that a peer's chain gets.

use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use rustls::{CertificateError, OtherError};
use webpki::{EndEntityCert, KeyUsage};

use super::fallback;
use crate::certificate::Certificate;
use crate::host;
use crate::suites::Side;

/// Java has the same limit.
const CHAIN_LENGTH_MAX: usize = 10;

#[derive(Debug)]
pub(crate) struct Trust {
    pub(super) certificates: Vec<Certificate>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
    /// The authorities among `certificates`, in webpki's form.
    anchors: Vec<TrustAnchor<'static>>,
}

impl Trust {
    pub fn new(certificates: Vec<Certificate>, provider: &CryptoProvider) -> Trust {
        let algorithms = provider.signature_verification_algorithms;
        let mut trust = Trust { certificates, algorithms, anchors: Vec::new() };
        let anchor =
            |authority: &Certificate| Some(webpki::anchor_from_trusted_cert(&authority.der).ok()?.to_owned());
        trust.anchors = trust.authorities().filter_map(anchor).collect();
        trust
    }

    /// The trusted certificates that may sign others. webpki would let every trusted certificate do that, also the
    /// pinned certificate of one client. Version 1 cannot say what it is, and Java lets it sign.
    pub(super) fn authorities(&self) -> impl Iterator<Item = &Certificate> {
        self.certificates.iter().filter(|trusted| trusted.may_issue() || !trusted.is_version_3)
    }

    /// Checks everything but the host name. `peer` is the side that has presented the chain.
    pub(super) fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        presented: &[CertificateDer<'_>],
        peer: Side,
        now: UnixTime,
    ) -> Result<Certificate, CertificateError> {
        let parsed = Certificate::parse(leaf).filter(|parsed| parsed.der == *leaf);
        let leaf = parsed.ok_or(CertificateError::BadEncoding)?;
        if self.certificates.iter().any(|trusted| trusted.der == leaf.der) {
            return check_dates(&leaf, now).map(|()| leaf);
        }
        if leaf.extensions.forbids_signatures {
            return Err(CertificateError::InvalidPurpose);
        }
        let presented = presented.iter().take(CHAIN_LENGTH_MAX).filter_map(|der| Certificate::parse(der));
        let intermediates: Vec<Certificate> = presented.filter(Certificate::may_issue).collect();
        if self.is_ordinary(&leaf, &intermediates) {
            self.verify_with_webpki(&leaf, &intermediates, peer, now).map_err(from_webpki)?;
        } else {
            fallback::verify(self, &leaf, &intermediates, peer, now)?;
        }
        Ok(leaf)
    }

    /// webpki refuses version 1, a leaf with `CA:TRUE` and the purpose "any". It does not apply name constraints to a
    /// common name that serves as the host name.
    fn is_ordinary(&self, leaf: &Certificate, intermediates: &[Certificate]) -> bool {
        let has_constraints =
            || self.authorities().chain(intermediates).any(|issuer| issuer.extensions.constraints.is_some());
        leaf.is_version_3
            && !leaf.extensions.is_authority
            && !leaf.extensions.purposes.is_some_and(|purposes| purposes.any)
            && (host::has_dns_alternative(leaf) || !has_constraints())
    }

    fn verify_with_webpki(
        &self,
        leaf: &Certificate,
        intermediates: &[Certificate],
        peer: Side,
        now: UnixTime,
    ) -> Result<(), webpki::Error> {
        let intermediates: Vec<CertificateDer<'_>> =
            intermediates.iter().map(|issuer| issuer.der.as_ref().into()).collect();
        let usage = if peer == Side::Server { KeyUsage::server_auth() } else { KeyUsage::client_auth() };
        let leaf = EndEntityCert::try_from(&leaf.der)?;
        leaf.verify_for_usage(self.algorithms.all, &self.anchors, &intermediates, now, usage, None, None)
            .map(drop)
    }
}

pub(super) fn check_dates(certificate: &Certificate, now: UnixTime) -> Result<(), CertificateError> {
    let time = |ms: i64| UnixTime::since_unix_epoch(Duration::from_millis(ms.max(0).unsigned_abs()));
    let (not_before, not_after) = (time(certificate.not_before_ms), time(certificate.not_after_ms));
    if now < not_before {
        Err(CertificateError::NotValidYetContext { time: now, not_before })
    } else if now > not_after {
        Err(CertificateError::ExpiredContext { time: now, not_after })
    } else {
        Ok(())
    }
}

/// The kind of error selects the alert that the peer gets.
pub(super) fn from_webpki(error: webpki::Error) -> CertificateError {
    use webpki::Error as Webpki;
    match error {
        Webpki::BadDer | Webpki::BadDerTime | Webpki::TrailingData(_) => CertificateError::BadEncoding,
        Webpki::CertExpired { time, not_after } => CertificateError::ExpiredContext { time, not_after },
        Webpki::CertNotValidYet { time, not_before } => {
            CertificateError::NotValidYetContext { time, not_before }
        }
        Webpki::UnknownIssuer => CertificateError::UnknownIssuer,
        Webpki::InvalidSignatureForPublicKey => CertificateError::BadSignature,
        Webpki::RequiredEkuNotFoundContext(_) => CertificateError::InvalidPurpose,
        Webpki::UnsupportedCriticalExtension => CertificateError::UnhandledCriticalExtension,
        Webpki::UnsupportedSignatureAlgorithmContext(context) => {
            CertificateError::UnsupportedSignatureAlgorithmContext {
                signature_algorithm_id: context.signature_algorithm_id,
                supported_algorithms: context.supported_algorithms,
            }
        }
        // The authority in the trust store has the right name, but another type of key.
        Webpki::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => CertificateError::BadSignature,
        other => CertificateError::Other(OtherError(Arc::new(other))),
    }
}
