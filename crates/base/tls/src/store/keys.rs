//! The key store that the settings describe: private keys, each with its chain of certificates.

use std::path::Path;
use std::sync::Arc;

use rustls::pki_types::PrivateKeyDer;
use rustls::sign::{CertifiedKey, SigningKey};

use super::contents::{Contents, Fault, Secret, StoredKey};
use super::encryption::{self, Budget};
use super::{pem, source};
use crate::certificate::{Certificate, now_ms};
use crate::error::refuse;
use crate::provider::sign::any_supported_type;
use crate::settings::value;
use crate::verify::CHAIN_LENGTH_MAX;
use crate::{Error, Properties};

const LOCATION: &str = "ssl.keystore.location";
const PASSWORD: &str = "ssl.keystore.password";
const KEY: &str = "ssl.keystore.key";
const KEY_PASSWORD: &str = "ssl.key.password";
const CHAIN: &str = "ssl.keystore.certificate.chain";

const KEYS_MAX: usize = 256;

/// The encoded OID 1.2.840.10040.4.1.
const DSA: &[u8] = &[0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x38, 0x04, 0x01];

#[derive(Debug)]
pub(crate) struct KeyStore {
    /// Never empty.
    pub identities: Vec<Identity>,
    /// The setting and the file, for messages.
    pub place: String,
}

pub(crate) struct Identity {
    pub key: Arc<CertifiedKey>,
    /// Never empty, leaf first.
    pub chain: Vec<Certificate>,
}

impl Identity {
    pub fn leaf(&self) -> &Certificate {
        &self.chain[0]
    }
}

impl std::fmt::Debug for Identity {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.leaf().subject)
    }
}

impl KeyStore {
    /// Returns `None` if the settings name no key store.
    pub fn load(properties: &Properties, warnings: &mut Vec<String>) -> Result<Option<KeyStore>, Error> {
        let mut budget = Budget::new();
        let Some((place, contents)) = read(properties, &mut budget)? else { return Ok(None) };
        if contents.keys.len() > KEYS_MAX {
            refuse!("{place}: there are more than {KEYS_MAX} private keys. Remove those that are not used");
        }
        let password = value(properties, KEY_PASSWORD).or(value(properties, PASSWORD)).unwrap_or_default();
        let (mut identities, mut unusable) = (Vec::new(), Vec::new());
        for stored in &contents.keys {
            let der = decrypt(&stored.secret, password, &mut budget)
                .map_err(|fault| source::describe(fault, &place, properties, KEY_PASSWORD))?;
            match signing_key(&der).and_then(|key| identity(key, stored, &contents.certificates)) {
                Ok(identity) => identities.push(identity),
                Err(reason) => unusable.push(format!("{place}: {reason}")),
            }
        }
        if identities.is_empty() {
            let missing =
                || format!("{place}: there is no private key. A key store needs a key and its certificate");
            return Err(Error(unusable.into_iter().next().unwrap_or_else(missing)));
        }
        warnings.extend(unusable);
        let store = KeyStore { identities, place };
        warnings.extend(store.certificates().filter_map(|own| own.validity_warning(&store.place, now_ms())));
        Ok(Some(store))
    }

    /// The certificates of all chains, each once.
    pub fn certificates(&self) -> impl Iterator<Item = &Certificate> {
        let mut seen = std::collections::BTreeSet::new();
        let all = self.identities.iter().flat_map(|identity| &identity.chain);
        all.filter(move |certificate| seen.insert(certificate.der.as_ref()))
    }
}

fn read(properties: &Properties, budget: &mut Budget) -> Result<Option<(String, Contents)>, Error> {
    source::check_type(properties, "ssl.keystore")?;
    let password = value(properties, PASSWORD);
    let (place, contents) = match [LOCATION, KEY, CHAIN].map(|key| value(properties, key)) {
        [None, None, None] if password.is_some() => {
            refuse!("{PASSWORD} is set, but no key store. Set {LOCATION}")
        }
        [None, None, None] => return Ok(None),
        [Some(path), None, None] => {
            (source::place(LOCATION, path)?, source::read_file(Path::new(path), password, budget))
        }
        [None, Some(key), Some(chain)] => {
            if let Some((name, _)) =
                [(KEY, key), (CHAIN, chain)].iter().find(|(_, text)| !text.contains("-BEGIN"))
            {
                refuse!(
                    "{name} must be PEM text, which starts with -----BEGIN. The path of a file belongs in {LOCATION}"
                );
            }
            (format!("{KEY} and {CHAIN}"), pem::read_pair(key, chain))
        }
        [None, Some(_), None] => refuse!("{KEY} is set without the key's certificate. Set {CHAIN}"),
        [None, None, Some(_)] => refuse!("{CHAIN} is set without its private key. Set {KEY}"),
        [Some(_), _, _] => {
            refuse!("{LOCATION} is set together with {KEY} or {CHAIN}. Use the file or the text")
        }
    };
    let contents = contents.map_err(|fault| source::describe(fault, &place, properties, PASSWORD))?;
    Ok(Some((place, contents)))
}

/// Reads a private key that has no certificate, from the file that the setting `key` names.
pub fn private_key(
    properties: &Properties,
    key: &str,
    password_key: &str,
) -> Result<PrivateKeyDer<'static>, Error> {
    let location = value(properties, key).unwrap_or_default();
    let place = source::place(key, location)?;
    let (password, mut budget) = (value(properties, password_key), Budget::new());
    let first = source::read_file(Path::new(location), password, &mut budget).and_then(|contents| {
        let stored = contents.keys.first().ok_or_else(|| Fault::Other("there is no private key".into()))?;
        decrypt(&stored.secret, password.unwrap_or_default(), &mut budget)
    });
    first.map_err(|fault| source::describe(fault, &place, properties, password_key))
}

fn decrypt(secret: &Secret, password: &str, budget: &mut Budget) -> Result<PrivateKeyDer<'static>, Fault> {
    let plain = match secret {
        Secret::Plain(der) => return Ok(der.clone_key()),
        Secret::Encrypted(der) => encryption::decrypt_key(der, password, budget)?,
        Secret::Traditional { cipher, iv, data } => {
            encryption::decrypt_traditional(*cipher, iv, data, password)?
        }
    };
    PrivateKeyDer::try_from(plain).map_err(|_| Fault::WrongPassword)
}

fn signing_key(der: &PrivateKeyDer<'_>) -> Result<Arc<dyn SigningKey>, String> {
    any_supported_type(der).map_err(|_| {
        if der.secret_der().windows(DSA.len()).take(16).any(|window| window == DSA) {
            pem::DSA_REFUSAL.into()
        } else {
            "a private key is damaged or of an unsupported type. Use RSA with 2048 to 8192 bits, EC with P-256, P-384 \
             or P-521, or Ed25519"
                .into()
        }
    })
}

fn identity(key: Arc<dyn SigningKey>, stored: &StoredKey, all: &[Certificate]) -> Result<Identity, String> {
    let candidates = all.get(stored.candidates.clone()).unwrap_or_default();
    if candidates.is_empty() {
        return Err(
            "a private key has no certificate. Add the certificate, and then those of its certificate authorities".into(),
        );
    }
    let public_key = key.public_key();
    let has_key =
        |certificate: &&Certificate| public_key.as_deref() == Some(certificate.public_key.as_slice());
    let Some(leaf) =
        stored.leaf.and_then(|position| all.get(position)).into_iter().chain(candidates).find(has_key)
    else {
        return Err(
            "a private key does not match any certificate. Use the key that the certificate was made for"
                .into(),
        );
    };
    let chain = chain(leaf, candidates);
    let key = CertifiedKey::new(chain.iter().map(|certificate| certificate.der.clone()).collect(), key);
    Ok(Identity { key: Arc::new(key), chain })
}

/// The leaf, its issuers, their issuers, and so on.
fn chain(leaf: &Certificate, candidates: &[Certificate]) -> Vec<Certificate> {
    let mut chain = vec![leaf];
    let mut next = 0;
    while let Some(child) = chain.get(next).copied() {
        for issuer in candidates.iter().filter(|issuer| child.has_issuer_name_of(issuer)) {
            if chain.len() < CHAIN_LENGTH_MAX && chain.iter().all(|known| known.der != issuer.der) {
                chain.push(issuer);
            }
        }
        next += 1;
    }
    chain.into_iter().cloned().collect()
}
