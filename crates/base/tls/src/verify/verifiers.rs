//! Connects [`Trust`] to rustls, once for each side.

use std::collections::BTreeSet;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use super::{Trust, signature};
use crate::host;
use crate::suites::Side;

/// A listener with a longer list of authorities sends none, and clients then present the certificate that they have.
const AUTHORITY_NAMES_BYTES_MAX: usize = 12 * 1024;

/// Checks the certificates of servers.
#[derive(Debug)]
pub(crate) struct ServerVerifier {
    trust: Trust,
    checks_host: bool,
}

impl ServerVerifier {
    pub fn new(trust: Trust, checks_host: bool) -> ServerVerifier {
        ServerVerifier { trust, checks_host }
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let leaf = self.trust.verify(leaf, intermediates, Side::Server, now)?;
        if self.checks_host && !host::covers(&leaf, name) {
            let (expected, presented) = (name.to_owned(), host::names(&leaf));
            return Err(CertificateError::NotValidForNameContext { expected, presented }.into());
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        signature::of_tls_12(message, leaf, signed, &self.trust.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        signature::of_tls_13(message, leaf, signed, &self.trust.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}

/// Checks the certificates of clients.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    trust: Trust,
    is_required: bool,
    /// Clients choose their certificate by its issuer, so this also has the issuers of pinned certificates.
    authority_names: Vec<DistinguishedName>,
}

impl ClientVerifier {
    pub fn new(trust: Trust, is_required: bool) -> ClientVerifier {
        let mut names: BTreeSet<&Vec<u8>> = trust.authorities().map(|trusted| &trusted.subject_der).collect();
        let pinned = trust.certificates.iter().filter(|trusted| !trusted.may_issue());
        names.extend(pinned.map(|trusted| &trusted.issuer_der));
        if names.iter().map(|name| name.len()).sum::<usize>() > AUTHORITY_NAMES_BYTES_MAX {
            names.clear();
        }
        let authority_names = names.into_iter().map(|name| name.clone().into()).collect();
        ClientVerifier { trust, is_required, authority_names }
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.authority_names
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust.verify(leaf, intermediates, Side::Client, now)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        signature::of_tls_12(message, leaf, signed, &self.trust.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        signature::of_tls_13(message, leaf, signed, &self.trust.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}
