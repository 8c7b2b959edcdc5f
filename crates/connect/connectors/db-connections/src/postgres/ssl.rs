//! TLS as pgJDBC's `sslmode`, `sslrootcert`, `sslcert`, `sslkey` and `sslpassword` describe it.

use std::io::Read;
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::ClientConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::wire::Socket;
use super::{Error, Result};

const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Each mode protects more than the one before it. Only the last two check the server's certificate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum SslMode {
    Disable,
    Allow,
    #[default]
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

impl FromStr for SslMode {
    type Err = Error;

    fn from_str(text: &str) -> Result<SslMode> {
        Ok(match text.to_ascii_lowercase().as_str() {
            "disable" => SslMode::Disable,
            "allow" => SslMode::Allow,
            "prefer" => SslMode::Prefer,
            "require" => SslMode::Require,
            "verify-ca" => SslMode::VerifyCa,
            "verify-full" => SslMode::VerifyFull,
            _ => {
                return Err(Error::config(
                    "sslmode must be disable, allow, prefer, require, verify-ca or verify-full",
                ));
            }
        })
    }
}

/// The files are read for each connection, so a renewed certificate needs no restart.
#[derive(Clone, Default)]
pub struct Ssl {
    pub mode: SslMode,
    /// The path of the trusted authorities. The default is `~/.postgresql/root.crt`, or else the system's list.
    pub root_certificate: Option<String>,
    /// The path of the client's certificate.
    pub certificate: Option<String>,
    /// The path of the client's key in PEM or PKCS8, or of a PKCS12 store with key and certificate.
    pub key: Option<String>,
    pub password: Option<String>,
}

impl Ssl {
    /// Asks the server for TLS. Returns the plain socket if the server has none and the mode permits that.
    pub(super) async fn negotiate(&self, mut stream: TcpStream, host: &str) -> Result<Box<dyn Socket>> {
        stream.write_all(&SSL_REQUEST).await.map_err(Error::lost)?;
        // Exactly one byte is read, so no unencrypted byte can pass for an encrypted one.
        match stream.read_u8().await.map_err(Error::lost)? {
            b'S' => {}
            b'N' if self.mode < SslMode::Require => return Ok(Box::new(stream)),
            b'N' => {
                return Err(Error::config(
                    "the server has no TLS, but sslmode requires it. Set ssl=on there",
                ));
            }
            b'E' => return Err(Error::lost("the server cannot accept a connection now")),
            _ => return Err(Error::protocol("an unknown response to the request for TLS")),
        }
        let name = tls::server_name(host).map_err(Error::config)?;
        match tokio_rustls::TlsConnector::from(Arc::new(self.config()?)).connect(name, stream).await {
            Ok(stream) => Ok(Box::new(stream)),
            Err(error) => Err(match error.get_ref().and_then(|inner| inner.downcast_ref()) {
                Some(error) => Error::failed(format_args!("TLS has failed: {}", tls::explain(error))),
                None => Error::lost(error),
            }),
        }
    }

    fn config(&self) -> Result<ClientConfig> {
        let mut properties = self.identity()?;
        if self.mode >= SslMode::VerifyCa {
            let default = std::env::home_dir().map(|home| home.join(".postgresql/root.crt"));
            let default = default.filter(|path| path.exists()).map(|path| path.display().to_string());
            let root = self.root_certificate.clone().or(default).filter(|root| root != "system");
            properties.extend(root.map(|root| ("ssl.truststore.location".to_owned(), root)));
            if self.mode == SslMode::VerifyCa {
                properties.insert("ssl.endpoint.identification.algorithm".into(), String::new());
            }
            return load(&properties);
        }
        let mut config = crate::unchecked_tls::config().map_err(Error::failed)?;
        if !properties.is_empty() {
            config.client_auth_cert_resolver = load(&properties)?.client_auth_cert_resolver;
        }
        Ok(config)
    }

    /// The client's key and certificate, under Kafka's names.
    fn identity(&self) -> Result<tls::Properties> {
        let is_store = |key: &str| {
            Path::new(key)
                .extension()
                .is_some_and(|end| ["p12", "pfx", "jks"].iter().any(|store| end == *store))
        };
        let (mut properties, password_key) = match (&self.key, &self.certificate) {
            (None, None) => return Ok(tls::Properties::new()),
            (Some(key), Some(certificate)) if !is_store(key) => {
                let chain = read_pem("sslcert", certificate, |_| "CERTIFICATE")?;
                let key = read_pem("sslkey", key, |der| match PrivateKeyDer::try_from(der) {
                    Ok(_) => "PRIVATE KEY",
                    Err(_) => "ENCRYPTED PRIVATE KEY",
                })?;
                (
                    vec![("ssl.keystore.key", key), ("ssl.keystore.certificate.chain", chain)],
                    "ssl.key.password",
                )
            }
            (Some(store), _) => (vec![("ssl.keystore.location", store.clone())], "ssl.keystore.password"),
            (None, Some(_)) => {
                return Err(Error::config("sslcert is set without its private key. Set sslkey"));
            }
        };
        properties.extend(self.password.clone().map(|password| (password_key, password)));
        Ok(properties.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
    }
}

fn load(properties: &tls::Properties) -> Result<ClientConfig> {
    let names = [
        ("ssl.truststore.location", "sslrootcert"),
        ("ssl.keystore.certificate.chain", "sslcert"),
        ("ssl.keystore.location", "sslkey"),
        ("ssl.keystore.key", "sslkey"),
        ("ssl.keystore.password", "sslpassword"),
        ("ssl.key.password", "sslpassword"),
    ];
    let loaded = tls::ClientTls::load(properties).map_err(|error| {
        Error::config(names.iter().fold(error.to_string(), |text, (kafka, own)| text.replace(kafka, own)))
    })?;
    Ok(Arc::unwrap_or_clone(loaded.config))
}

/// Reads a file in PEM or DER as PEM. The error omits the path, because people paste keys in its place.
fn read_pem(setting: &str, path: &str, label: fn(&[u8]) -> &'static str) -> Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut bytes))
        .map_err(|error| Error::config(format_args!("cannot read the file of {setting}: {error}")))?;
    let text = String::from_utf8_lossy(&bytes);
    if text.contains("-BEGIN") {
        return Ok(text.into_owned());
    }
    let label = label(&bytes);
    Ok(format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(&bytes)))
}
