//! Opens a connection: TLS as the mode says, the login, and the settings of the session.

use std::time::Duration;

use base64::Engine;
use connect_api::{Error, Properties, Result};
use mysql_async::prelude::Queryable;
use mysql_async::{ClientIdentity, Conn, DriverError, OptsBuilder, SslOpts};
use rustls::CertificateError;
use rustls::crypto::aws_lc_rs::default_provider;

use super::errors::{has_no_common_tls, tls_fault, within};
use super::{Options, SslMode};

pub(super) const KEY_STORE: &str = "ssl.keystore.location";

/// The protocol's limit.
pub(super) const PACKET_BYTES_MAX: usize = 1 << 30;

impl Options {
    /// Connects and logs in. The session speaks utf8mb4, runs in UTC, and counts matched rows as affected.
    pub async fn connect(&self) -> Result<Conn> {
        let tls = self.ssl_options()?;
        let login = async {
            let mut connection = self.negotiate(tls).await?;
            for statement in self.session_statements() {
                connection.query_drop(statement).await?;
            }
            Ok(connection)
        };
        let connection = within(self.connect_timeout, login).await;
        connection.map_err(|error| error.context(format!("cannot connect to {}", self.address())))
    }

    /// The statements that follow each login.
    pub(super) fn session_statements(&self) -> Vec<String> {
        let mut statements = vec!["SET NAMES utf8mb4, time_zone = '+00:00'".to_owned()];
        statements.extend(self.session_variables.iter().map(|variables| format!("SET {variables}")));
        statements
    }

    /// The mode `preferred` treats a server whose TLS is too old like one without TLS. A password that is sent as it is
    /// must not lose its protection in this way.
    pub(super) fn may_drop_tls_after(&self, error: &mysql_async::Error) -> bool {
        self.ssl_mode == SslMode::Preferred && !self.allows_cleartext && has_no_common_tls(error)
    }

    async fn negotiate(&self, tls: Option<SslOpts>) -> mysql_async::Result<Conn> {
        match self.open(tls.clone()).await {
            Err(mysql_async::Error::Driver(DriverError::NoClientSslFlagFromServer))
                if self.ssl_mode == SslMode::Preferred =>
            {
                self.open(None).await
            }
            Err(error) if self.may_drop_tls_after(&error) => {
                tracing::warn!(
                    "the connection to {} is not encrypted, since the server's TLS is too old",
                    self.address()
                );
                self.open(None).await
            }
            // The library's switch that skips the check of the name does not work with this rustls. A second
            // handshake asks for the certificate's own name, and so checks all but the name.
            Err(error) if self.ssl_mode == SslMode::VerifyCa => match presented_name(&error) {
                Some(name) => {
                    self.open(tls.map(|tls| tls.with_danger_tls_hostname_override(Some(name)))).await
                }
                None => Err(error),
            },
            outcome => outcome,
        }
    }

    async fn open(&self, tls: Option<SslOpts>) -> mysql_async::Result<Conn> {
        let options = OptsBuilder::default()
            .ip_or_hostname(&self.host)
            .tcp_port(self.port)
            .user(Some(&self.user))
            .pass(Some(&self.password))
            .db_name(self.database.as_ref())
            // Otherwise the library moves to the Unix socket that the server names.
            .prefer_socket(false)
            .tcp_keepalive(Some(Duration::from_secs(60)))
            .max_allowed_packet(Some(PACKET_BYTES_MAX))
            .client_found_rows(true)
            .enable_cleartext_plugin(self.allows_cleartext)
            .ssl_opts(tls);
        Conn::new(options).await
    }

    fn ssl_options(&self) -> Result<Option<SslOpts>> {
        if self.ssl_mode == SslMode::Disabled {
            return Ok(None);
        }
        // The library takes the provider of the process. An error means that one is installed already.
        let _ = default_provider().install_default();
        let options = SslOpts::default().with_client_identity(identity(&self.tls)?);
        if self.ssl_mode < SslMode::VerifyCa {
            return Ok(Some(options.with_danger_accept_invalid_certs(true)));
        }
        let roots = tls::trusted_certificates(&self.tls).map_err(Error::config)?;
        let roots = roots.iter().map(|root| pem("CERTIFICATE", root).into()).collect();
        Ok(Some(options.with_disable_built_in_roots(true).with_root_certs(roots)))
    }
}

/// The first name in a certificate that is good but for its names.
fn presented_name(error: &mysql_async::Error) -> Option<String> {
    let rustls::Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. }) =
        tls_fault(error)?
    else {
        return None;
    };
    // The names have the form DnsName("db") or IpAddress(10.0.0.1).
    let name = presented.first()?.split(['(', ')']).nth(1)?;
    Some(name.trim_matches('"').replace('*', "any"))
}

fn identity(stores: &Properties) -> Result<Option<ClientIdentity>> {
    if !stores.contains_key(KEY_STORE) {
        return Ok(None);
    }
    let loaded = tls::ClientTls::load(stores).map_err(Error::config)?;
    let schemes = default_provider().signature_verification_algorithms.supported_schemes();
    let Some(own) = loaded.config.client_auth_cert_resolver.resolve(&[], &schemes) else {
        return Err(Error::config("the key store has no key that TLS can use"));
    };
    let key = tls::private_key(stores, KEY_STORE, "ssl.keystore.password").map_err(Error::config)?;
    let label = match &key {
        rustls::pki_types::PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        rustls::pki_types::PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    };
    let chain: Vec<u8> = own.cert.iter().flat_map(|certificate| pem("CERTIFICATE", certificate)).collect();
    Ok(Some(ClientIdentity::new(chain.into(), pem(label, key.secret_der()).into())))
}

fn pem(label: &str, der: &[u8]) -> Vec<u8> {
    let text = base64::engine::general_purpose::STANDARD.encode(der);
    format!("-----BEGIN {label}-----\n{text}\n-----END {label}-----\n").into_bytes()
}
