//! Decrypts with a password: the schemes of PKCS#5, PKCS#12, JKS, JCEKS and old OpenSSL. They differ in how they derive
//! a key from the password.

use std::num::NonZeroU32;

use aws_lc_rs::digest::{self, SHA1_FOR_LEGACY_USE_ONLY as SHA1, SHA1_OUTPUT_LEN};
use aws_lc_rs::pbkdf2;
use md5::{Digest, Md5};

use super::cipher::Cipher;
use super::contents::Fault;
use crate::ber::{SEQUENCE, Value};

/// The iterations of all key derivations of one store. Java allows 5 million for each, and writes at most 200,000.
const ITERATIONS_MAX: u32 = 10_000_000;

/// Limits the time that a file can make its reader spend.
pub(super) struct Budget(u32);

impl Budget {
    pub fn new() -> Budget {
        Budget(ITERATIONS_MAX)
    }

    pub fn spend(&mut self, iterations: u64) -> Result<NonZeroU32, Fault> {
        let Some(iterations) = u32::try_from(iterations).ok().filter(|iterations| *iterations <= self.0)
        else {
            return Err(Fault::Other(format!(
                "the store asks for more than {ITERATIONS_MAX} iterations to derive its keys. Export it with fewer"
            )));
        };
        self.0 -= iterations;
        NonZeroU32::new(iterations).ok_or(Fault::Damaged)
    }
}

/// An AlgorithmIdentifier.
pub(super) struct Algorithm<'a> {
    pub oid: String,
    parameters: Option<Value<'a>>,
}

impl<'a> Algorithm<'a> {
    pub fn read(value: Value<'a>) -> Result<Algorithm<'a>, Fault> {
        let ([oid], parameters) = value.fields()?;
        Ok(Algorithm { oid: oid.oid()?, parameters: parameters.first().copied() })
    }

    fn parameters(&self) -> Result<Value<'a>, Fault> {
        self.parameters.ok_or(Fault::Damaged)
    }

    fn salt_and_iterations(&self, budget: &mut Budget) -> Result<(&'a [u8], NonZeroU32), Fault> {
        let ([salt, iterations], _) = self.parameters()?.fields()?;
        Ok((salt.content, budget.spend(iterations.number()?)?))
    }
}

pub(super) fn unsupported(algorithm: &str) -> Fault {
    Fault::Other(format!(
        "it is protected with an algorithm that Barnabas does not support ({algorithm}). Export it again with the \
         default algorithms of keytool or openssl"
    ))
}

/// Decrypts an EncryptedPrivateKeyInfo.
pub(super) fn decrypt_key(der: &[u8], password: &str, budget: &mut Budget) -> Result<Vec<u8>, Fault> {
    let ([algorithm, data], _) = Value::whole(der)?.fields()?;
    decrypt(&Algorithm::read(algorithm)?, &data.octets()?, password, budget)
}

pub(super) fn decrypt(
    algorithm: &Algorithm<'_>,
    data: &[u8],
    password: &str,
    budget: &mut Budget,
) -> Result<Vec<u8>, Fault> {
    let mut pkcs12 = |cipher: Cipher| {
        let (salt, iterations) = algorithm.salt_and_iterations(budget)?;
        let derivation = Derivation { digest: &SHA1, password, salt, iterations };
        let key = derivation.derive(Output::Key, cipher.key_bytes());
        cipher.decrypt(&key, &derivation.derive(Output::Iv, cipher.iv_bytes()), data)
    };
    checked(match algorithm.oid.as_str() {
        "1.2.840.113549.1.12.1.1" => pkcs12(Cipher::Rc4)?,
        "1.2.840.113549.1.12.1.3" => pkcs12(Cipher::TripleDes)?,
        "1.2.840.113549.1.12.1.5" => pkcs12(Cipher::Rc2 { key_bytes: 16 })?,
        "1.2.840.113549.1.12.1.6" => pkcs12(Cipher::Rc2 { key_bytes: 5 })?,
        "1.2.840.113549.1.5.3" => pbes1(algorithm.salt_and_iterations(budget)?, data, password)?,
        "1.2.840.113549.1.5.13" => pbes2(algorithm.parameters()?, data, password, budget)?,
        "1.3.6.1.4.1.42.2.17.1.1" => jks(data, password),
        "1.3.6.1.4.1.42.2.19.1" => jceks(algorithm.salt_and_iterations(budget)?, data, password)?,
        _ => return Err(unsupported(&algorithm.oid)),
    })
}

/// OpenSSL's `EVP_BytesToKey` with MD5 and one iteration.
pub(super) fn decrypt_traditional(
    cipher: Cipher,
    iv: &[u8],
    data: &[u8],
    password: &str,
) -> Result<Vec<u8>, Fault> {
    let salt = iv.get(..8).unwrap_or_default();
    let first = md5(&[password.as_bytes(), salt]);
    let mut key = [first, md5(&[&first, password.as_bytes(), salt])].concat();
    key.truncate(cipher.key_bytes());
    checked(cipher.decrypt(&key, iv, data)?)
}

/// One wrong password in 256 yields a valid padding, so the result must also be one ASN.1 sequence.
fn checked(plain: Option<Vec<u8>>) -> Result<Vec<u8>, Fault> {
    let is_sequence = |plain: &Vec<u8>| Value::whole(plain).and_then(|whole| whole.items(SEQUENCE)).is_ok();
    plain.filter(is_sequence).ok_or(Fault::WrongPassword)
}

/// PBES1 with MD5 and DES.
fn pbes1(
    (salt, iterations): (&[u8], NonZeroU32),
    data: &[u8],
    password: &str,
) -> Result<Option<Vec<u8>>, Fault> {
    let derived = (1..iterations.get()).fold(md5(&[password.as_bytes(), salt]), |last, _| md5(&[&last]));
    let (key, iv) = derived.split_at(8);
    Cipher::Des.decrypt(key, iv, data)
}

fn pbes2(
    parameters: Value<'_>,
    data: &[u8],
    password: &str,
    budget: &mut Budget,
) -> Result<Option<Vec<u8>>, Fault> {
    let ([derivation, encryption], _) = parameters.fields()?;
    let (derivation, encryption) = (Algorithm::read(derivation)?, Algorithm::read(encryption)?);
    let cipher = match encryption.oid.as_str() {
        "2.16.840.1.101.3.4.1.2" => Cipher::Aes { key_bytes: 16 },
        "2.16.840.1.101.3.4.1.22" => Cipher::Aes { key_bytes: 24 },
        "2.16.840.1.101.3.4.1.42" => Cipher::Aes { key_bytes: 32 },
        "1.2.840.113549.3.7" => Cipher::TripleDes,
        _ => return Err(unsupported(&encryption.oid)),
    };
    let iv = encryption.parameters()?.content;
    cipher.decrypt(&pbkdf2_key(&derivation, cipher.key_bytes(), password, budget)?, iv, data)
}

fn pbkdf2_key(
    derivation: &Algorithm<'_>,
    length: usize,
    password: &str,
    budget: &mut Budget,
) -> Result<Vec<u8>, Fault> {
    if derivation.oid != "1.2.840.113549.1.5.12" {
        return Err(unsupported(&derivation.oid));
    }
    let (salt, iterations) = derivation.salt_and_iterations(budget)?;
    // The optional fields are the key's length, which the cipher tells too, and the function.
    let function = derivation.parameters()?.items(SEQUENCE)?.into_iter().find(|field| field.tag == SEQUENCE);
    let function = match function.map(Algorithm::read).transpose()?.map(|function| function.oid).as_deref() {
        None | Some("1.2.840.113549.2.7") => pbkdf2::PBKDF2_HMAC_SHA1,
        Some("1.2.840.113549.2.9") => pbkdf2::PBKDF2_HMAC_SHA256,
        Some("1.2.840.113549.2.10") => pbkdf2::PBKDF2_HMAC_SHA384,
        Some("1.2.840.113549.2.11") => pbkdf2::PBKDF2_HMAC_SHA512,
        Some(other) => return Err(unsupported(other)),
    };
    let mut key = vec![0; length];
    pbkdf2::derive(function, iterations, salt, password.as_bytes(), &mut key);
    Ok(key)
}

/// JKS stores a salt, the key XORed with a chain of digests, and a digest of the password and the key.
fn jks(data: &[u8], password: &str) -> Option<Vec<u8>> {
    let (salt, rest) = data.split_first_chunk::<SHA1_OUTPUT_LEN>()?;
    let (encrypted, check) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>()?;
    let password = utf_16(password);
    let mut plain = encrypted.to_vec();
    let mut stream = hash(&SHA1, &[&password, salt]);
    for chunk in plain.chunks_mut(SHA1_OUTPUT_LEN) {
        chunk.iter_mut().zip(stream.as_ref()).for_each(|(byte, mask)| *byte ^= mask);
        stream = hash(&SHA1, &[&password, stream.as_ref()]);
    }
    aws_lc_rs::constant_time::verify_slices_are_equal(hash(&SHA1, &[&password, &plain]).as_ref(), check)
        .ok()?;
    Some(plain)
}

/// JCEKS derives 16 bytes from each half of the salt. Together they are the key and the IV of Triple DES.
fn jceks(
    (salt, iterations): (&[u8], NonZeroU32),
    data: &[u8],
    password: &str,
) -> Result<Option<Vec<u8>>, Fault> {
    let password = password.as_bytes();
    let derive = |half| (1..iterations.get()).fold(md5(&[half, password]), |last, _| md5(&[&last, password]));
    let Some((first, second)) = salt.split_at_checked(4) else { return Ok(None) };
    let derived = [derive(first), derive(second)].concat();
    let (key, iv) = derived.split_at(24);
    Cipher::TripleDes.decrypt(key, iv, data)
}

/// What a [`Derivation`] yields. The numbers are those of RFC 7292.
#[derive(Clone, Copy)]
pub(super) enum Output {
    Key = 1,
    Iv = 2,
    MacKey = 3,
}

/// The key derivation of PKCS#12 (RFC 7292, appendix B.2).
pub(super) struct Derivation<'a> {
    pub digest: &'static digest::Algorithm,
    pub password: &'a str,
    pub salt: &'a [u8],
    pub iterations: NonZeroU32,
}

impl Derivation<'_> {
    pub fn derive(&self, output: Output, length: usize) -> Vec<u8> {
        let block = self.digest.block_len();
        let fill = |bytes: &[u8]| -> Vec<u8> {
            bytes.iter().copied().cycle().take(bytes.len().next_multiple_of(block)).collect()
        };
        let mut input = [fill(self.salt), fill(&[utf_16(self.password), vec![0, 0]].concat())].concat();
        let mut derived = Vec::new();
        while derived.len() < length {
            let first = hash(self.digest, &[&vec![output as u8; block], &input]);
            let last =
                (1..self.iterations.get()).fold(first, |last, _| digest::digest(self.digest, last.as_ref()));
            derived.extend_from_slice(last.as_ref());
            let addend: Vec<u8> = last.as_ref().iter().copied().cycle().take(block).collect();
            input.chunks_mut(block).for_each(|number| add_with_one(number, &addend));
        }
        derived.truncate(length);
        derived
    }
}

/// Adds `addend` and 1 to a big-endian number of the same length.
fn add_with_one(number: &mut [u8], addend: &[u8]) {
    let mut carry = 1;
    for (byte, added) in number.iter_mut().zip(addend).rev() {
        let [high, low] = (u16::from(*byte) + u16::from(*added) + carry).to_be_bytes();
        (*byte, carry) = (low, high.into());
    }
}

pub(super) fn utf_16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

pub(super) fn hash(algorithm: &'static digest::Algorithm, parts: &[&[u8]]) -> digest::Digest {
    let mut context = digest::Context::new(algorithm);
    parts.iter().for_each(|part| context.update(part));
    context.finish()
}

fn md5(parts: &[&[u8]]) -> [u8; 16] {
    parts.iter().fold(Md5::new(), Md5::chain_update).finalize().into()
}
