//! TLS for the modes that encrypt, but accept any server. A signature by an unchecked key would prove nothing.

use std::sync::Arc;

use rustls::ClientConfig;
use rustls::crypto::aws_lc_rs::default_provider;

/// The client has no certificate.
pub fn config() -> Result<ClientConfig, rustls::Error> {
    let provider = default_provider();
    let verifier = tls::AnyCertificate::new(&provider);
    let builder = ClientConfig::builder_with_provider(Arc::new(provider));
    let builder = builder.with_safe_default_protocol_versions()?;
    Ok(builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)).with_no_client_auth())
}
