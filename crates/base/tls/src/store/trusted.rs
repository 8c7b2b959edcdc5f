//! The trust store that the settings describe, or else the system's.

use std::path::{Path, PathBuf};

use super::contents::Contents;
use super::encryption::Budget;
use super::{pem, source};
use crate::certificate::{Certificate, now_ms};
use crate::error::refuse;
use crate::settings::value;
use crate::{Error, Properties};

const LOCATION: &str = "ssl.truststore.location";
const INLINE: &str = "ssl.truststore.certificates";
const PASSWORD: &str = "ssl.truststore.password";

/// Debian and Alpine, Red Hat (new and old), SUSE, and others.
const SYSTEM_BUNDLES: &[&str] = &[
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// A larger store is a copy of a public list, in which some certificates have always expired.
const CERTIFICATES_WITH_WARNINGS_MAX: usize = 20;

/// The certificates that the `ssl.truststore.*` settings name, in DER, for a library that sets up TLS by itself.
pub fn trusted_certificates(properties: &Properties) -> Result<Vec<Vec<u8>>, Error> {
    let store = TrustStore::load(properties, &mut Vec::new())?;
    Ok(store.certificates.iter().map(|certificate| certificate.der.to_vec()).collect())
}

pub(crate) struct TrustStore {
    /// Never empty.
    pub certificates: Vec<Certificate>,
    pub is_the_systems: bool,
}

impl TrustStore {
    pub fn load(properties: &Properties, warnings: &mut Vec<String>) -> Result<TrustStore, Error> {
        source::check_type(properties, "ssl.truststore")?;
        let (location, password) = (value(properties, LOCATION), value(properties, PASSWORD));
        let (place, contents) = match (location, value(properties, INLINE)) {
            (Some(_), Some(_)) => refuse!("both {LOCATION} and {INLINE} are set. Remove one of them"),
            (Some(path), None) => (
                source::place(LOCATION, path)?,
                source::read_file(Path::new(path), password, &mut Budget::new()),
            ),
            (None, Some(text)) => (INLINE.to_owned(), pem::read(text)),
            (None, None) if password.is_some() => {
                refuse!("{PASSWORD} is set, but no trust store. Set {LOCATION}")
            }
            (None, None) => return TrustStore::of_the_system(),
        };
        let certificates =
            trusted(contents.map_err(|fault| source::describe(fault, &place, properties, PASSWORD))?);
        if certificates.is_empty() {
            refuse!(
                "{place}: there is no certificate. Add the certificate of a certificate authority (CA) to trust"
            );
        }
        if certificates.len() <= CERTIFICATES_WITH_WARNINGS_MAX {
            warnings
                .extend(certificates.iter().filter_map(|trusted| trusted.validity_warning(&place, now_ms())));
        }
        Ok(TrustStore { certificates, is_the_systems: false })
    }

    /// OpenSSL's variable `SSL_CERT_FILE` overrides the usual places.
    fn of_the_system() -> Result<TrustStore, Error> {
        let chosen = std::env::var_os("SSL_CERT_FILE").filter(|path| !path.is_empty()).map(PathBuf::from);
        let Some(path) =
            chosen.or_else(|| SYSTEM_BUNDLES.iter().map(PathBuf::from).find(|path| path.exists()))
        else {
            refuse!(
                "no trust store is set, and this system has no list of trusted certificate authorities. Set {LOCATION}"
            );
        };
        let place = format!("the system's trusted certificates ({})", path.display());
        let contents = source::read_file(&path, None, &mut Budget::new());
        let certificates =
            trusted(contents.map_err(|fault| source::describe(fault, &place, &Properties::new(), LOCATION))?);
        if certificates.is_empty() {
            refuse!("{place}: there is no certificate. Set {LOCATION}");
        }
        Ok(TrustStore { certificates, is_the_systems: true })
    }
}

/// Like Java, trusts the certificate of each key too, but not the rest of its chain.
fn trusted(contents: Contents) -> Vec<Certificate> {
    let positions = contents.trusted.iter().copied().chain(contents.keys.iter().filter_map(|key| key.leaf));
    let mut certificates: Vec<Certificate> =
        positions.filter_map(|position| contents.certificates.get(position).cloned()).collect();
    certificates.sort_by(|a, b| (&a.subject, a.der.as_ref()).cmp(&(&b.subject, b.der.as_ref())));
    certificates.dedup_by(|a, b| a.der == b.der);
    certificates
}
