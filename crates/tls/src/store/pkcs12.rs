//! Reads PKCS#12 (RFC 7292): a list of safes, plain or encrypted, and a MAC. Each safe has bags with a key or a
//! certificate.

use aws_lc_rs::hmac;
use rustls::pki_types::PrivatePkcs8KeyDer;
use yasna::models::ObjectIdentifier;
use yasna::{ASN1Result, BERReader, BERReaderSeq, Tag};

use super::contents::{Contents, Fault, Secret, StoredKey};
use super::encryption::{self, Algorithm, Budget, Derivation, Output};

const DATA: &[u64] = &[1, 2, 840, 113549, 1, 7, 1];
const ENCRYPTED_DATA: &[u64] = &[1, 2, 840, 113549, 1, 7, 6];
const KEY_BAG: &[u64] = &[1, 2, 840, 113549, 1, 12, 10, 1, 1];
const ENCRYPTED_KEY_BAG: &[u64] = &[1, 2, 840, 113549, 1, 12, 10, 1, 2];
const CERTIFICATE_BAG: &[u64] = &[1, 2, 840, 113549, 1, 12, 10, 1, 3];
const LOCAL_KEY_ID: &[u64] = &[1, 2, 840, 113549, 1, 9, 21];
/// Java marks the certificates that `keytool -importcert` has added with this attribute.
const TRUSTED_BY_JAVA: &[u64] = &[2, 16, 840, 1, 113894, 746875, 1, 1];

/// A typed value: a ContentInfo, or the start of a SafeBag.
struct Typed {
    kind: ObjectIdentifier,
    value: Vec<u8>,
}

struct Bag {
    content: Typed,
    /// Links a key and its certificate.
    key_id: Option<Vec<u8>>,
    is_trusted: bool,
}

struct Mac {
    algorithm: Algorithm,
    value: Vec<u8>,
    salt: Vec<u8>,
    iterations: u64,
}

/// Without a password the MAC is not checked, as in Java, and encrypted safes are tried with the empty password.
pub(super) fn read(bytes: &[u8], password: Option<&str>, budget: &mut Budget) -> Result<Contents, Fault> {
    let (outer, mac) = yasna::parse_ber(bytes, |file| {
        file.read_sequence(|fields| {
            let _version = fields.next().read_u8()?;
            Ok((fields.next().read_sequence(typed)?, fields.read_optional(mac)?))
        })
    })?;
    let safes = octets(&outer.value)?;
    if let (Some(mac), Some(password)) = (mac, password) {
        check_mac(&mac, &safes, password, budget)?;
    }
    let mut bags = Vec::new();
    for safe in yasna::parse_ber(&safes, |list| list.collect_sequence_of(|safe| safe.read_sequence(typed)))? {
        let plain = match safe.kind.components().as_slice() {
            DATA => octets(&safe.value)?,
            ENCRYPTED_DATA => decrypt_safe(&safe.value, password.unwrap_or_default(), budget)?,
            _ => return Err(encryption::unsupported(&safe.kind.to_string())),
        };
        bags.extend(yasna::parse_ber(&plain, |list| list.collect_sequence_of(bag))?);
    }
    contents(bags)
}

fn contents(bags: Vec<Bag>) -> Result<Contents, Fault> {
    let mut contents = Contents::default();
    let mut leaves = std::collections::BTreeMap::new();
    let mut keys = Vec::new();
    for Bag { content, key_id, is_trusted } in bags {
        match content.kind.components().as_slice() {
            KEY_BAG => keys.push((Secret::Plain(PrivatePkcs8KeyDer::from(content.value).into()), key_id)),
            ENCRYPTED_KEY_BAG => keys.push((Secret::Encrypted(content.value), key_id)),
            CERTIFICATE_BAG => {
                let certificate = yasna::parse_ber(&content.value, |bag| bag.read_sequence(typed))?;
                let position = contents.add_certificate(&octets(&certificate.value)?)?;
                contents.trusted.extend(is_trusted.then_some(position));
                leaves.extend(key_id.map(|id| (id, position)));
            }
            _ => {}
        }
    }
    let all = 0..contents.certificates.len();
    // OpenSSL does not mark certificates as trusted. A store with nothing but such certificates has no other use.
    if keys.is_empty() && contents.trusted.is_empty() {
        contents.trusted = all.clone().collect();
    }
    for (secret, key_id) in keys {
        let leaf = key_id.and_then(|id| leaves.get(&id).copied());
        contents.keys.push(StoredKey { secret, leaf, candidates: all.clone() });
    }
    Ok(contents)
}

fn typed(fields: &mut BERReaderSeq<'_, '_>) -> ASN1Result<Typed> {
    let kind = fields.next().read_oid()?;
    Ok(Typed { kind, value: fields.next().read_tagged(Tag::context(0), |value| value.read_der())? })
}

fn octets(ber: &[u8]) -> ASN1Result<Vec<u8>> {
    yasna::parse_ber(ber, |octets| octets.read_bytes())
}

fn bag(reader: BERReader<'_, '_>) -> ASN1Result<Bag> {
    reader.read_sequence(|fields| {
        let mut bag = Bag { content: typed(fields)?, key_id: None, is_trusted: false };
        let attribute = |attribute: BERReader<'_, '_>| {
            attribute.read_sequence(|fields| Ok((fields.next().read_oid()?, fields.next().read_der()?)))
        };
        for (kind, values) in fields.read_optional(|set| set.collect_set_of(attribute))?.unwrap_or_default() {
            match kind.components().as_slice() {
                LOCAL_KEY_ID => bag.key_id = Some(values),
                TRUSTED_BY_JAVA => bag.is_trusted = true,
                _ => {}
            }
        }
        Ok(bag)
    })
}

fn mac(reader: BERReader<'_, '_>) -> ASN1Result<Mac> {
    reader.read_sequence(|fields| {
        let (algorithm, value) = fields.next().read_sequence(encryption::algorithm_and_bytes)?;
        let salt = fields.next().read_bytes()?;
        let iterations = fields.read_optional(|count| count.read_u64())?.unwrap_or(1);
        Ok(Mac { algorithm, value, salt, iterations })
    })
}

fn check_mac(mac: &Mac, safes: &[u8], password: &str, budget: &mut Budget) -> Result<(), Fault> {
    let algorithm = match mac.algorithm.oid.components().as_slice() {
        [1, 3, 14, 3, 2, 26] => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        [2, 16, 840, 1, 101, 3, 4, 2, 1] => hmac::HMAC_SHA256,
        [2, 16, 840, 1, 101, 3, 4, 2, 2] => hmac::HMAC_SHA384,
        [2, 16, 840, 1, 101, 3, 4, 2, 3] => hmac::HMAC_SHA512,
        [2, 16, 840, 1, 101, 3, 4, 2, 4] => hmac::HMAC_SHA224,
        _ => return Err(encryption::unsupported(&mac.algorithm.oid.to_string())),
    };
    let digest = algorithm.digest_algorithm();
    let derivation =
        Derivation { digest, password, salt: &mac.salt, iterations: budget.spend(mac.iterations)? };
    let key = hmac::Key::new(algorithm, &derivation.derive(Output::MacKey, digest.output_len()));
    hmac::verify(&key, safes, &mac.value).map_err(|_| Fault::WrongPassword)
}

fn decrypt_safe(ber: &[u8], password: &str, budget: &mut Budget) -> Result<Vec<u8>, Fault> {
    let (algorithm, data) = yasna::parse_ber(ber, |safe| {
        safe.read_sequence(|fields| {
            let _version = fields.next().read_u8()?;
            fields.next().read_sequence(|fields| {
                let _kind = fields.next().read_oid()?;
                let algorithm = Algorithm::read(fields.next())?;
                Ok((
                    algorithm,
                    fields.next().read_tagged_implicit(Tag::context(0), |data| data.read_bytes())?,
                ))
            })
        })
    })?;
    encryption::decrypt(&algorithm, &data, password, budget)
}
