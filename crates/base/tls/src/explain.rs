//! Says in plain words why a handshake failed, and which setting to look at.

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, PeerIncompatible};

use crate::certificate::date;
use crate::verify::Refusal;

const NOT_TLS: &str = "the peer does not speak TLS. Check that the client's security.protocol and the listener's \
                       protocol are both SSL or both SASL_SSL";
const NO_VERSION: &str = "the two sides have no version of TLS in common. Check ssl.enabled.protocols on both; \
                          Barnabas supports TLSv1.2 and TLSv1.3";

/// One sentence or two, without a full stop at the end. "The peer" is the other end of the connection.
pub fn explain(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(error) => format!("the peer's certificate {}", certificate_problem(error)),
        Error::NoCertificatesPresented => "the client sent no certificate, but ssl.client.auth is required. The \
             client needs ssl.keystore.location with a certificate from a certificate authority in the listener's trust store"
            .into(),
        Error::AlertReceived(alert) => alert_text(*alert),
        Error::InvalidMessage(InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion) => {
            NOT_TLS.into()
        }
        Error::PeerIncompatible(
            PeerIncompatible::ServerDoesNotSupportTls12Or13
            | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig
            | PeerIncompatible::SignatureAlgorithmsExtensionRequired
            | PeerIncompatible::SupportedVersionsExtensionRequired
            | PeerIncompatible::Tls12NotOffered
            | PeerIncompatible::Tls12NotOfferedOrEnabled,
        ) => NO_VERSION.into(),
        Error::PeerIncompatible(PeerIncompatible::NoCipherSuitesInCommon) => "the two sides have no cipher suite in \
             common that suits the server's key. Check ssl.cipher.suites on both"
            .into(),
        Error::PeerIncompatible(PeerIncompatible::NoSignatureSchemesInCommon) => "the client does not support the \
             type of the server's key. Put an RSA or P-256 key into the server's ssl.keystore.location"
            .into(),
        other => other.to_string(),
    }
}

fn certificate_problem(error: &CertificateError) -> String {
    let day = |time: &UnixTime| date(i64::try_from(time.as_secs()).unwrap_or(i64::MAX).saturating_mul(1000));
    match error {
        CertificateError::UnknownIssuer => "is not from a trusted certificate authority. Add the CA certificate to \
             ssl.truststore.location, and check that the peer's key store has the whole chain"
            .into(),
        CertificateError::BadSignature => "has a wrong signature, or a key with fewer than 2048 bits of RSA. If the \
             certificate authority was created again under the same name, put its new certificate into ssl.truststore.location"
            .into(),
        CertificateError::ExpiredContext { not_after, .. } => format!("expired on {}. Renew it", day(not_after)),
        CertificateError::NotValidYetContext { not_before, .. } => {
            format!("is not valid before {}. Check the clocks of both machines", day(not_before))
        }
        CertificateError::NotValidForNameContext { expected, presented } => format!(
            "is for {}, not for {}. Connect with a name that the certificate has, or get a certificate with this \
             name. An empty ssl.endpoint.identification.algorithm turns the check off",
            if presented.is_empty() { "no host".into() } else { presented.join(", ").escape_debug().to_string() },
            expected.to_str()
        ),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => "has a key usage that \
             forbids this use. A server needs serverAuth, a client needs clientAuth, a node needs both, and all \
             need digitalSignature"
            .into(),
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => "is signed with an algorithm \
             that Barnabas does not accept, such as SHA-1 or DSA. Sign it again with SHA-256 and an RSA or EC key"
            .into(),
        CertificateError::BadEncoding => "is damaged".into(),
        CertificateError::UnhandledCriticalExtension => {
            "has a critical extension in its chain that Barnabas does not know or cannot read".into()
        }
        CertificateError::Other(other) if other.0.is::<Refusal>() => other.to_string(),
        other => format!("was refused: {other}"),
    }
}

fn alert_text(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::CertificateRequired => "the server requires a client certificate. Set \
             ssl.keystore.location to a certificate from a certificate authority that the server trusts"
            .into(),
        AlertDescription::UnknownCA => "the peer does not trust the certificate authority of this side's certificate. Add the \
             CA certificate to the peer's ssl.truststore.location"
            .into(),
        AlertDescription::CertificateExpired => {
            "the peer says that this side's certificate has expired. Renew the one in ssl.keystore.location".into()
        }
        AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::DecryptError => "the peer refused this side's certificate, or expected one and got \
             none. Check that ssl.keystore.location has a valid certificate with the right host names, and that the \
             peer's ssl.truststore.location has its certificate authority"
            .into(),
        AlertDescription::ProtocolVersion => NO_VERSION.into(),
        AlertDescription::HandshakeFailure | AlertDescription::InsufficientSecurity => "the peer ended the \
             handshake. Check ssl.cipher.suites and ssl.enabled.protocols on both sides, and whether the server \
             requires a client certificate"
            .into(),
        other => format!("the peer ended the connection with the TLS alert {other:?}"),
    }
}
