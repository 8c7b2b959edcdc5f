//! The TLS of a client, and of a node's connections to other nodes.

use std::cell::LazyCell;
use std::sync::Arc;

use rustls::client::{ResolvesClientCert, Resumption};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, SignatureScheme};

use crate::certificate::now_ms;
use crate::error::refuse;
use crate::settings::without_effect;
use crate::store::{Identity, KeyStore, TrustStore};
use crate::suites::{Side, Suites};
use crate::verify::{ServerVerifier, Trust};
use crate::{Error, Properties, subject};

#[derive(Clone, Debug)]
pub struct ClientTls {
    pub config: Arc<ClientConfig>,
    pub warnings: Vec<String>,
}

impl ClientTls {
    /// Reads the `ssl.*` settings and their files. Without a trust store the client trusts the system's authorities.
    pub fn load(properties: &Properties) -> Result<ClientTls, Error> {
        let mut warnings = without_effect(properties)?;
        let suites = Suites::choose(properties, Side::Client, &mut warnings)?;
        let checks_host = checks_host(properties)?;
        let keys = KeyStore::load(properties, &mut warnings)?;
        let store = TrustStore::load(properties, &mut warnings)?;
        let verifier = ServerVerifier::new(Trust::new(store.certificates, &suites.provider), checks_host);
        let builder = ClientConfig::builder_with_provider(suites.provider)
            .with_protocol_versions(&suites.versions)
            .map_err(|error| Error(format!("cannot set up TLS: {error}")))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match keys {
            Some(keys) => builder.with_client_cert_resolver(Arc::new(keys)),
            None => builder.with_no_client_auth(),
        };
        // A resumed session would skip the check of the server's certificate.
        config.resumption = Resumption::disabled();
        Ok(ClientTls { config: Arc::new(config), warnings })
    }
}

fn checks_host(properties: &Properties) -> Result<bool, Error> {
    const KEY: &str = "ssl.endpoint.identification.algorithm";
    match properties.get(KEY).map_or("https", |value| text::trim(value)) {
        "" => Ok(false),
        name if name.eq_ignore_ascii_case("https") => Ok(true),
        name => refuse!(
            "{KEY} is '{name}'. Set it to https, or to nothing at all to skip the check of host names"
        ),
    }
}

impl ResolvesClientCert for KeyStore {
    /// Like Java, presents only a certificate from an authority that the server lists. A listener with
    /// `ssl.client.auth=requested` would refuse any other certificate, but accepts a client without one.
    fn resolve(&self, authorities: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let is_listed = |name: &[u8]| authorities.is_empty() || authorities.contains(&name);
        // Only an unusual chain spells its issuer differently from the list.
        let canonical: LazyCell<Vec<subject::Canonical>, _> =
            LazyCell::new(|| authorities.iter().filter_map(|name| subject::canonical(name).ok()).collect());
        let fits = |identity: &&Identity| {
            let chain = &identity.chain;
            identity.key.key.choose_scheme(schemes).is_some()
                && (chain.iter().any(|own| is_listed(&own.issuer_der) || is_listed(&own.subject_der))
                    || chain.iter().any(|own| canonical.iter().any(|name| own.has_name(name))))
        };
        let now_ms = now_ms();
        let best =
            self.identities.iter().filter(fits).min_by_key(|identity| !identity.leaf().is_valid_at(now_ms));
        best.map(|identity| identity.key.clone())
    }

    fn has_certs(&self) -> bool {
        true
    }
}
