//! Builds and validates a path (RFC 5280, 6.1) for a chain that webpki has refused or cannot judge. Each certificate
//! between the leaf and the trust store must be a proper authority of version 3.
//!
//! Names and policies are compared only when the signatures lead to the trust store, so a stranger cannot cause that work.

use rustls::CertificateError;
use rustls::pki_types::UnixTime;

use super::refusal::Refusal;
use super::trust::{Trust, check_dates};
use super::{constraints, policies, signature};
use crate::certificate::Certificate;
use crate::suites::Side;

/// Limits the work that a peer can cause with authorities that sign each other. Each step of the search checks a
/// signature, and the longest chain needs 10.
const SIGNATURES_MAX: u32 = 30;

/// All `intermediates` may issue certificates.
pub(super) fn verify(
    trust: &Trust,
    leaf: &Certificate,
    intermediates: &[Certificate],
    peer: Side,
    now: UnixTime,
) -> Result<(), CertificateError> {
    if !leaf.allows_purpose(peer) {
        return Err(CertificateError::InvalidPurpose);
    }
    let mut search = Search {
        trust,
        intermediates,
        peer,
        now,
        signatures_left: SIGNATURES_MAX,
        comparisons_left: constraints::COMPARISONS_MAX,
        is_exhausted: false,
    };
    let outcome = search.extend(&[], leaf);
    if search.is_exhausted { Err(Refusal::TooManySignatures.into()) } else { outcome }
}

struct Search<'a> {
    trust: &'a Trust,
    intermediates: &'a [Certificate],
    peer: Side,
    now: UnixTime,
    signatures_left: u32,
    comparisons_left: usize,
    /// The search has left out an issuer, so the error of another one could mislead.
    is_exhausted: bool,
}

impl Search<'_> {
    /// Looks for a way from `last` to the trust store. `below` is the path that leads to `last`, leaf first.
    fn extend(&mut self, below: &[&Certificate], last: &Certificate) -> Result<(), CertificateError> {
        check_dates(last, self.now)?;
        if last.extensions.has_unknown_critical {
            return Err(CertificateError::UnhandledCriticalExtension);
        }
        let path = [below, &[last]].concat();
        let trusted = self.trust.authorities().map(|issuer| (issuer, true));
        let unused = self.intermediates.iter().filter(|issuer| !is_in_path(issuer, &path));
        let mut error = CertificateError::UnknownIssuer;
        for (issuer, is_trusted) in trusted.chain(unused.map(|issuer| (issuer, false))) {
            if !last.has_issuer_name_of(issuer) {
                continue;
            }
            if self.signatures_left == 0 {
                self.is_exhausted = true;
                break;
            }
            self.signatures_left -= 1;
            let outcome = match signature::of_certificate(last, issuer, &self.trust.algorithms) {
                Ok(()) if is_trusted => self.validate(&path, issuer).map_err(CertificateError::from),
                Ok(()) => self.extend(&path, issuer),
                Err(wrong) => Err(wrong),
            };
            match outcome {
                Ok(()) => return Ok(()),
                Err(next) if rank(&next) > rank(&error) => error = next,
                Err(_) => {}
            }
        }
        Err(error)
    }

    /// Checks what the authorities of a complete path demand. As in Java and webpki, the path length, purposes and
    /// policies of `anchor` do not count.
    fn validate(&mut self, path: &[&Certificate], anchor: &Certificate) -> Result<(), Refusal> {
        let mut authorities_below = 0;
        for issuer in path.iter().skip(1) {
            if issuer.extensions.path_length_max.is_some_and(|max| authorities_below > max) {
                return Err(Refusal::PathLength { authority: issuer.subject.clone() });
            }
            if !issuer.is_self_issued() {
                authorities_below += 1;
            }
            // Java ignores this. But an authority that is limited to e-mail, say, must not vouch for clients.
            if !issuer.allows_purpose(self.peer) {
                let purpose = if self.peer == Side::Server { "serverAuth" } else { "clientAuth" };
                return Err(Refusal::AuthorityPurpose { authority: issuer.subject.clone(), purpose });
            }
        }
        constraints::check(path, anchor, &mut self.comparisons_left)?;
        policies::check(path)
    }
}

/// A second authority with the same name and key would only close a loop.
fn is_in_path(issuer: &Certificate, path: &[&Certificate]) -> bool {
    let mut authorities = path.iter().skip(1);
    authorities.any(|used| used.subject_der == issuer.subject_der && used.public_key == issuer.public_key)
}

/// Among issuers of one name, the one whose key has signed gives the most useful error.
fn rank(error: &CertificateError) -> u8 {
    match error {
        CertificateError::UnknownIssuer => 0,
        CertificateError::BadSignature => 1,
        _ => 2,
    }
}
