//! Checks signatures with the bare public key of a certificate. The functions of rustls parse the whole certificate
//! with webpki first, which fails for version 1.

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer};
use rustls::{CertificateError, DigitallySignedStruct, Error, PeerMisbehaved};
use webpki::{EndEntityCert, RawPublicKeyEntity};

use super::pss;
use crate::ber::{SEQUENCE, Value};
use crate::certificate::Certificate;

/// Checks that the key of `issuer` has signed `certificate`.
pub(super) fn of_certificate(
    certificate: &Certificate,
    issuer: &Certificate,
    supported: &WebPkiSupportedAlgorithms,
) -> Result<(), CertificateError> {
    let parts =
        Value::whole(&certificate.der).and_then(Value::fields).map_err(|_| CertificateError::BadEncoding)?;
    let ([signed, algorithm, bits], extra) = parts;
    // The first byte of a bit string counts its unused bits.
    let signature =
        bits.content.strip_prefix(&[0]).filter(|_| extra.is_empty()).ok_or(CertificateError::BadEncoding)?;
    // The signed part repeats the algorithm. That is its first sequence, after the version and the serial number.
    let signed_fields = signed.items(SEQUENCE).map_err(|_| CertificateError::BadEncoding)?;
    let repeated = signed_fields.iter().find(|field| field.tag == SEQUENCE);
    if repeated.is_none_or(|repeated| repeated.encoded != algorithm.encoded) {
        return Err(CertificateError::BadEncoding);
    }
    if pss::is_pss(algorithm) {
        return pss::verify(&issuer.public_key, algorithm, signed.encoded, signature);
    }
    let mut algorithms = supported.all.to_vec();
    algorithms.retain(|known| known.signature_alg_id().as_ref() == algorithm.content);
    if algorithms.is_empty() {
        return Err(CertificateError::UnsupportedSignatureAlgorithmContext {
            signature_algorithm_id: algorithm.content.to_vec(),
            supported_algorithms: supported.all.iter().map(|known| known.signature_alg_id()).collect(),
        });
    }
    verify(&issuer.public_key, &algorithms, signed.encoded, signature)
}

pub(super) fn of_tls_12(
    message: &[u8],
    leaf: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    supported: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    if EndEntityCert::try_from(leaf).is_ok() {
        return verify_tls12_signature(message, leaf, signed, supported);
    }
    let scheme = supported.mapping.iter().find(|(scheme, _)| *scheme == signed.scheme);
    let (_, algorithms) = scheme.ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?;
    verify(&public_key(leaf)?, algorithms, message, signed.signature())?;
    Ok(HandshakeSignatureValid::assertion())
}

pub(super) fn of_tls_13(
    message: &[u8],
    leaf: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    supported: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let key = match EndEntityCert::try_from(leaf) {
        Ok(parsed) => parsed.subject_public_key_info(),
        Err(_) => public_key(leaf)?.into(),
    };
    verify_tls13_signature_with_raw_key(message, &key, signed, supported)
}

fn public_key(leaf: &CertificateDer<'_>) -> Result<Vec<u8>, CertificateError> {
    Certificate::parse(leaf).map(|leaf| leaf.public_key).ok_or(CertificateError::BadEncoding)
}

/// The algorithms differ in the type of key that they take, and webpki skips those that do not suit the key.
fn verify(
    public_key: &[u8],
    algorithms: &[&dyn SignatureVerificationAlgorithm],
    message: &[u8],
    signature: &[u8],
) -> Result<(), CertificateError> {
    let public_key = SubjectPublicKeyInfoDer::from(public_key);
    let key = RawPublicKeyEntity::try_from(&public_key).map_err(|_| CertificateError::BadEncoding)?;
    let is_valid =
        algorithms.iter().any(|algorithm| key.verify_signature(*algorithm, message, signature).is_ok());
    if is_valid { Ok(()) } else { Err(CertificateError::BadSignature) }
}
