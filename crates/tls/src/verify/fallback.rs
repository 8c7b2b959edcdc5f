//! Builds and checks the path of a leaf that webpki cannot judge. Only the leaf may be unusual: each certificate between
//! it and the trust store must be a proper authority of version 3.

use rustls::CertificateError;
use rustls::pki_types::UnixTime;

use super::trust::{Trust, check_dates, from_webpki};
use super::{constraints, signature};
use crate::certificate::Certificate;
use crate::suites::Side;

/// Limits the work that a peer can cause with authorities that sign each other, and with it the length of a path.
const SIGNATURES_MAX: u32 = 20;

/// All `intermediates` may issue certificates.
pub(super) fn verify(
    trust: &Trust,
    leaf: &Certificate,
    intermediates: &[Certificate],
    peer: Side,
    now: UnixTime,
) -> Result<(), CertificateError> {
    Search { trust, intermediates, peer, now, signatures_left: SIGNATURES_MAX }.extend(&[], leaf)
}

struct Search<'a> {
    trust: &'a Trust,
    intermediates: &'a [Certificate],
    peer: Side,
    now: UnixTime,
    signatures_left: u32,
}

impl Search<'_> {
    /// Looks for a way from `last` to the trust store. `below` is the path that leads to `last`, leaf first.
    fn extend(&mut self, below: &[&Certificate], last: &Certificate) -> Result<(), CertificateError> {
        self.check_alone(last)?;
        let path = [below, &[last]].concat();
        let trusted = self.trust.authorities().map(|issuer| (issuer, true));
        let unused =
            self.intermediates.iter().filter(|issuer| path.iter().all(|used| used.der != issuer.der));
        let mut error = CertificateError::UnknownIssuer;
        for (issuer, is_trusted) in trusted.chain(unused.map(|issuer| (issuer, false))) {
            if issuer.subject_der != last.issuer_der {
                continue;
            }
            let link = self.check_link(&path, last, issuer, is_trusted);
            match link.and_then(|()| if is_trusted { Ok(()) } else { self.extend(&path, issuer) }) {
                Ok(()) => return Ok(()),
                Err(first) if error == CertificateError::UnknownIssuer => error = first,
                Err(_) => {}
            }
        }
        Err(error)
    }

    fn check_alone(&self, certificate: &Certificate) -> Result<(), CertificateError> {
        check_dates(certificate, self.now)?;
        if certificate.extensions.has_unknown_critical {
            return Err(CertificateError::UnhandledCriticalExtension);
        }
        let is_allowed = certificate.extensions.purposes.is_none_or(|purposes| {
            purposes.any || if self.peer == Side::Server { purposes.server } else { purposes.client }
        });
        if is_allowed { Ok(()) } else { Err(CertificateError::InvalidPurpose) }
    }

    /// Checks that `issuer` has signed `last`, the end of `path`, and that it allows that path.
    fn check_link(
        &mut self,
        path: &[&Certificate],
        last: &Certificate,
        issuer: &Certificate,
        is_trusted: bool,
    ) -> Result<(), CertificateError> {
        let exhausted = || from_webpki(webpki::Error::MaximumSignatureChecksExceeded);
        self.signatures_left = self.signatures_left.checked_sub(1).ok_or_else(exhausted)?;
        signature::of_certificate(last, issuer, &self.trust.algorithms)?;
        // Neither Java nor webpki applies the path length of a trusted certificate.
        let authorities_below = path.len() - 1;
        if !is_trusted
            && issuer.extensions.path_length_max.is_some_and(|max| authorities_below > max as usize)
        {
            return Err(from_webpki(webpki::Error::PathLenConstraintViolated));
        }
        match &issuer.extensions.constraints {
            Some(limits) if !constraints::allow(limits, path) => {
                Err(from_webpki(webpki::Error::NameConstraintViolation))
            }
            _ => Ok(()),
        }
    }
}
