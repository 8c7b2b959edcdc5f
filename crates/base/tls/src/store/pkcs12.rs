//! Reads PKCS#12 (RFC 7292): a list of safes, plain or encrypted, and a MAC. Each safe has bags with a key or a
//! certificate.

use std::collections::BTreeMap;

use aws_lc_rs::hmac;
use rustls::pki_types::PrivatePkcs8KeyDer;

use super::contents::{Contents, Fault, Secret, StoredKey};
use super::encryption::{self, Algorithm, Budget, Derivation, Output};
use crate::ber::{SEQUENCE, SET, Value};

const DATA: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
/// Links a key and its certificate.
const LOCAL_KEY_ID: &str = "1.2.840.113549.1.9.21";
/// Java marks the certificates that `keytool -importcert` has added with this attribute.
const TRUSTED_BY_JAVA: &str = "2.16.840.1.113894.746875.1.1";

/// Without a password the MAC is not checked, as in Java, and encrypted safes are tried with the empty password.
pub(super) fn read(bytes: &[u8], password: Option<&str>, budget: &mut Budget) -> Result<Contents, Fault> {
    let ([_version, outer], mac) = Value::first(bytes)?.fields()?;
    let safes = typed(outer)?.1.octets()?;
    if let (Some(mac), Some(password)) = (mac.first(), password) {
        check_mac(*mac, &safes, password, budget)?;
    }
    let mut bags = Bags::default();
    for safe in Value::whole(&safes)?.items(SEQUENCE)? {
        let (kind, content) = typed(safe)?;
        let plain = match kind.as_str() {
            DATA => content.octets()?,
            ENCRYPTED_DATA => decrypt_safe(content, password.unwrap_or_default(), budget)?,
            other => return Err(encryption::unsupported(other)),
        };
        for bag in Value::whole(&plain)?.items(SEQUENCE)? {
            bags.add(bag)?;
        }
    }
    Ok(bags.into_contents())
}

#[derive(Default)]
struct Bags {
    /// Without the keys.
    contents: Contents,
    /// Each key with its id.
    keys: Vec<(Secret, Option<Vec<u8>>)>,
    /// The position of the certificate for each key id.
    leaves: BTreeMap<Vec<u8>, usize>,
}

impl Bags {
    fn add(&mut self, bag: Value<'_>) -> Result<(), Fault> {
        let (kind, content) = typed(bag)?;
        let key_id = attribute(bag, LOCAL_KEY_ID)?;
        match kind.as_str() {
            KEY_BAG => self
                .keys
                .push((Secret::Plain(PrivatePkcs8KeyDer::from(content.encoded.to_vec()).into()), key_id)),
            ENCRYPTED_KEY_BAG => self.keys.push((Secret::Encrypted(content.encoded.to_vec()), key_id)),
            CERTIFICATE_BAG => {
                let position = self.contents.add_certificate(&typed(content)?.1.octets()?)?;
                self.contents.trusted.extend(attribute(bag, TRUSTED_BY_JAVA)?.map(|_| position));
                self.leaves.extend(key_id.map(|id| (id, position)));
            }
            _ => {}
        }
        Ok(())
    }

    fn into_contents(self) -> Contents {
        let Bags { mut contents, keys, leaves } = self;
        let all = 0..contents.certificates.len();
        // OpenSSL does not mark certificates as trusted. A store with nothing but such certificates has no other use.
        if keys.is_empty() && contents.trusted.is_empty() {
            contents.trusted = all.clone().collect();
        }
        for (secret, key_id) in keys {
            let leaf = key_id.and_then(|id| leaves.get(&id).copied());
            contents.keys.push(StoredKey { secret, leaf, candidates: all.clone() });
        }
        contents
    }
}

/// Safes and bags start with their kind and their content.
fn typed(value: Value<'_>) -> Result<(String, Value<'_>), Fault> {
    let ([kind, content], _) = value.fields()?;
    Ok((kind.oid()?, content.unwrapped()?))
}

fn attribute(bag: Value<'_>, wanted: &str) -> Result<Option<Vec<u8>>, Fault> {
    let ([_kind, _content], attributes) = bag.fields()?;
    let Some(attributes) = attributes.first() else { return Ok(None) };
    for attribute in attributes.items(SET)? {
        let ([kind, values], _) = attribute.fields()?;
        if kind.oid()? == wanted {
            return Ok(Some(values.content.to_vec()));
        }
    }
    Ok(None)
}

fn check_mac(mac: Value<'_>, safes: &[u8], password: &str, budget: &mut Budget) -> Result<(), Fault> {
    let ([result, salt], iterations) = mac.fields()?;
    let ([algorithm, stored], _) = result.fields()?;
    let algorithm = match Algorithm::read(algorithm)?.oid.as_str() {
        "1.3.14.3.2.26" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        "2.16.840.1.101.3.4.2.1" => hmac::HMAC_SHA256,
        "2.16.840.1.101.3.4.2.2" => hmac::HMAC_SHA384,
        "2.16.840.1.101.3.4.2.3" => hmac::HMAC_SHA512,
        "2.16.840.1.101.3.4.2.4" => hmac::HMAC_SHA224,
        other => return Err(encryption::unsupported(other)),
    };
    let iterations = budget.spend(iterations.first().map_or(Ok(1), |count| count.number())?)?;
    let digest = algorithm.digest_algorithm();
    let derivation = Derivation { digest, password, salt: salt.content, iterations };
    let key = hmac::Key::new(algorithm, &derivation.derive(Output::MacKey, digest.output_len()));
    hmac::verify(&key, safes, stored.content).map_err(|_| Fault::WrongPassword)
}

fn decrypt_safe(safe: Value<'_>, password: &str, budget: &mut Budget) -> Result<Vec<u8>, Fault> {
    let ([_version, encrypted], _) = safe.fields()?;
    let ([_kind, algorithm, data], _) = encrypted.fields()?;
    encryption::decrypt(&Algorithm::read(algorithm)?, &data.octets()?, password, budget)
}
