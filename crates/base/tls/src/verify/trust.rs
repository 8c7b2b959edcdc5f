//! The trusted certificates, and the choice of the check that a peer's chain gets.

use std::collections::BTreeSet;
use std::time::Duration;

use rustls::CertificateError;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use webpki::{EndEntityCert, KeyUsage};

use super::fallback;
use super::refusal::Refusal;
use crate::certificate::Certificate;
use crate::host;
use crate::suites::Side;

/// The certificates of one side, with its leaf. Java refuses longer chains.
pub(crate) const CHAIN_LENGTH_MAX: usize = 10;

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
        let is_cut = presented.len() >= CHAIN_LENGTH_MAX;
        let presented = presented.iter().take(CHAIN_LENGTH_MAX - 1).filter_map(|der| Certificate::parse(der));
        let intermediates: Vec<Certificate> = presented.filter(Certificate::may_issue).collect();
        if self.suits_webpki(&leaf, &intermediates)
            && self.verify_with_webpki(&leaf, &intermediates, peer, now).is_ok()
        {
            return Ok(leaf);
        }
        match fallback::verify(self, &leaf, &intermediates, peer, now) {
            Ok(()) => Ok(leaf),
            Err(CertificateError::UnknownIssuer) if is_cut => Err(Refusal::TooLong.into()),
            Err(error) => Err(error),
        }
    }

    /// Whether webpki answers quickly, and accepts the chain only if it is valid.
    fn suits_webpki(&self, leaf: &Certificate, intermediates: &[Certificate]) -> bool {
        let has_constraints = |issuer: &Certificate| issuer.extensions.constraints.is_some();
        // webpki does not apply name constraints to a common name that serves as the host name.
        let has_constrained_common_name =
            !host::has_dns_alternative(leaf) && self.authorities().chain(intermediates).any(has_constraints);
        // It ignores policy extensions that are not critical. Only these two can make a path invalid.
        let needs_policies = intermediates.iter().chain([leaf]).any(|certificate| {
            let policies = &certificate.extensions.policies;
            policies.require_explicit_policy.is_some() || !policies.mappings.is_empty()
        });
        // It tries all orders of the authorities that have one name before it checks a signature.
        let subjects: BTreeSet<&Vec<u8>> = intermediates.iter().map(|issuer| &issuer.subject_der).collect();
        !has_constrained_common_name && !needs_policies && subjects.len() == intermediates.len()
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

#[cfg(test)]
mod tests {
    use rustls::pki_types::pem::PemObject;

    use super::*;

    /// The fallback would hide it if webpki never accepted a chain.
    #[test]
    fn an_ordinary_chain_needs_only_webpki() {
        let parse = |pem: &[u8]| Certificate::parse(&CertificateDer::from_pem_slice(pem).unwrap()).unwrap();
        let authority = crate::Authority::new("root").unwrap();
        let issued = authority.issue("node", &["localhost"], crate::Validity::days(1)).unwrap();
        let leaf = parse(issued.chain_pem.as_bytes());
        let root = parse(authority.certificate_pem().as_bytes());
        let trust = Trust::new(vec![root.clone()], &rustls::crypto::aws_lc_rs::default_provider());
        let presented = [root];
        assert!(trust.suits_webpki(&leaf, &presented));
        trust.verify_with_webpki(&leaf, &presented, Side::Client, UnixTime::now()).unwrap();
    }
}
