//! The TLS of one listener.

use std::sync::Arc;

use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ClientHello, NoClientAuth, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::certificate::{Certificate, now_ms};
use crate::error::refuse;
use crate::provider::Ticketer;
use crate::settings::{is_true, value, without_effect};
use crate::store::{Identity, KeyStore, TrustStore};
use crate::suites::{Side, Suites};
use crate::verify::{ClientVerifier, Trust};
use crate::{CertificateFacts, Error, PrincipalRules, Properties, host, server_name};

#[derive(Clone, Debug)]
pub struct ServerTls {
    pub config: Arc<ServerConfig>,
    /// The chains of the key store, and the trust store if the listener asks for client certificates.
    pub certificates: Vec<CertificateFacts>,
    pub warnings: Vec<String>,
    keys: Arc<KeyStore>,
    rules: PrincipalRules,
}

impl ServerTls {
    /// Reads the `ssl.*` settings and their files.
    pub fn load(properties: &Properties) -> Result<ServerTls, Error> {
        let mut warnings = without_effect(properties)?;
        let suites = Suites::choose(properties, Side::Server, &mut warnings)?;
        let rules = PrincipalRules::parse(
            properties.get("ssl.principal.mapping.rules").map_or("DEFAULT", |rules| rules),
        )?;
        let Some(keys) = KeyStore::load(properties, &mut warnings)?.map(Arc::new) else {
            refuse!(
                "a TLS listener needs a certificate and its key. Set ssl.keystore.location, or ssl.keystore.key and \
                 ssl.keystore.certificate.chain. `barnabas secure` makes them"
            );
        };
        let mut certificates: Vec<CertificateFacts> =
            keys.certificates().map(|own| own.facts(false)).collect();
        let verifier: Arc<dyn ClientCertVerifier> = match client_certificates(properties)? {
            None => Arc::new(NoClientAuth),
            Some(need) => {
                let store = client_trust(properties, &mut warnings)?;
                if !store.is_the_systems {
                    certificates.extend(store.certificates.iter().map(|anchor| anchor.facts(true)));
                }
                Arc::new(ClientVerifier::new(
                    Trust::new(store.certificates, &suites.provider),
                    need == Need::Required,
                ))
            }
        };
        let config = Arc::new(config(&suites, verifier, keys.clone())?);
        Ok(ServerTls { config, certificates, warnings, keys, rules })
    }

    /// `User:` and the name that `ssl.principal.mapping.rules` gives the subject of a client's certificate.
    pub fn principal(&self, leaf: &CertificateDer<'_>) -> Result<String, Error> {
        Ok(format!("User:{}", self.rules.apply(&CertificateFacts::of(leaf)?.subject)?))
    }

    /// A warning if no certificate of the key store covers the host that clients are told to connect to.
    pub fn host_warning(&self, advertised_host: &str) -> Option<String> {
        let name = server_name(advertised_host).ok()?;
        if self.leaves().any(|leaf| host::covers(leaf, &name)) {
            return None;
        }
        let covered: Vec<String> = self.leaves().flat_map(host::names).collect();
        let covered = if covered.is_empty() { "no host".to_owned() } else { covered.join(", ") };
        Some(format!(
            "{}: the certificate is for {covered}, but the listener advertises {advertised_host}, so clients that \
             check host names will refuse it. Get a certificate with that host among its subject alternative names, \
             or change advertised.listeners",
            self.keys.place
        ))
    }

    /// Checks that `new` keeps each subject and each alternative name, unless the settings allow changes. ACLs name
    /// the subject of a node, and clients check the alternative names.
    pub fn check_replacement(&self, new: &ServerTls, properties: &Properties) -> Result<(), Error> {
        let place = &new.keys.place;
        let may_change_subject = is_true(properties, "ssl.allow.dn.changes");
        for old in self.leaves() {
            let is_successor = |leaf: &&Certificate| {
                may_change_subject || leaf.subject.to_lowercase() == old.subject.to_lowercase()
            };
            let successors: Vec<&Certificate> = new.leaves().filter(is_successor).collect();
            if successors.is_empty() {
                let subjects: Vec<&str> = new.leaves().map(|leaf| leaf.subject.as_str()).collect();
                refuse!(
                    "{place}: the subject of the certificate changes from '{}' to '{}'. Keep the subject, or restart \
                     the node. ssl.allow.dn.changes=true allows such changes",
                    old.subject,
                    subjects.join("', '")
                );
            }
            let mut names = old.extensions.names.iter();
            let lost = names.find(|name| !successors.iter().any(|leaf| leaf.extensions.names.contains(name)));
            if let Some(lost) = lost.filter(|_| !is_true(properties, "ssl.allow.san.changes")) {
                refuse!(
                    "{place}: the new certificate lacks the subject alternative name {}. Keep all names, or restart \
                     the node. ssl.allow.san.changes=true allows such changes",
                    host::print(lost)
                );
            }
        }
        Ok(())
    }

    fn leaves(&self) -> impl Iterator<Item = &Certificate> {
        self.keys.identities.iter().map(Identity::leaf)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    Requested,
    Required,
}

fn client_certificates(properties: &Properties) -> Result<Option<Need>, Error> {
    let setting = value(properties, "ssl.client.auth").unwrap_or("none");
    match setting.to_ascii_lowercase().as_str() {
        "none" => Ok(None),
        "requested" => Ok(Some(Need::Requested)),
        "required" => Ok(Some(Need::Required)),
        _ => refuse!("ssl.client.auth is '{setting}'. Set it to required, requested or none"),
    }
}

fn client_trust(properties: &Properties, warnings: &mut Vec<String>) -> Result<TrustStore, Error> {
    let store = TrustStore::load(properties, warnings)?;
    if store.is_the_systems && std::env::var_os("SSL_CERT_FILE").is_none_or(|path| path.is_empty()) {
        refuse!(
            "ssl.client.auth is set without a trust store, so the listener would accept client certificates from every \
             public certificate authority. Set ssl.truststore.location, if need be to the system's bundle"
        );
    }
    Ok(store)
}

fn config(
    suites: &Suites,
    verifier: Arc<dyn ClientCertVerifier>,
    keys: Arc<KeyStore>,
) -> Result<ServerConfig, Error> {
    let failure = |error: rustls::Error| Error(format!("cannot set up TLS: {error}"));
    let may_resume = !verifier.offer_client_auth();
    let mut config = ServerConfig::builder_with_provider(suites.provider.clone())
        .with_protocol_versions(&suites.versions)
        .map_err(failure)?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(keys);
    config.ignore_client_order = true;
    // A resumed session skips the check of the client's certificate, so only listeners without such certificates
    // resume. They keep the session in a ticket that the client stores.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = usize::from(may_resume);
    if may_resume {
        config.ticketer = Ticketer::new().map_err(failure)?;
    }
    Ok(config)
}

impl ResolvesServerCert for KeyStore {
    /// Prefers a key that the client can verify, then one for the host that it names, then one that has not expired.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if let [only] = self.identities.as_slice() {
            return Some(only.key.clone());
        }
        let name = hello.server_name().and_then(|host| server_name(host).ok());
        let now_ms = now_ms();
        let drawbacks = |identity: &&Identity| {
            (
                identity.key.key.choose_scheme(hello.signature_schemes()).is_none(),
                !name.as_ref().is_some_and(|name| host::covers(identity.leaf(), name)),
                !identity.leaf().is_valid_at(now_ms),
            )
        };
        self.identities.iter().min_by_key(drawbacks).map(|identity| identity.key.clone())
    }
}
