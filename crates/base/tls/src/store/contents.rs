//! What a store contains, whatever its format, and why a store cannot be read.

use std::ops::Range;

use rustls::pki_types::PrivateKeyDer;

use super::cipher::Cipher;
use crate::ber::Malformed;
use crate::certificate::Certificate;

#[derive(Default)]
pub(super) struct Contents {
    pub certificates: Vec<Certificate>,
    /// The positions in `certificates` of those that count when the store is a trust store.
    pub trusted: Vec<usize>,
    pub keys: Vec<StoredKey>,
}

pub(super) struct StoredKey {
    pub secret: Secret,
    /// The position of the key's certificate, if the store tells it.
    pub leaf: Option<usize>,
    /// The positions of the certificates that may belong to the key's chain.
    pub candidates: Range<usize>,
}

/// A private key as it is stored. A trust store's keys are never decrypted.
pub(super) enum Secret {
    Plain(PrivateKeyDer<'static>),
    /// The EncryptedPrivateKeyInfo of PKCS#8.
    Encrypted(Vec<u8>),
    /// OpenSSL's old form, with `DEK-Info` in the PEM text.
    Traditional {
        cipher: Cipher,
        iv: Vec<u8>,
        data: Vec<u8>,
    },
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Damaged,
    WrongPassword,
    /// The whole explanation.
    Other(String),
}

impl From<Malformed> for Fault {
    fn from(_: Malformed) -> Fault {
        Fault::Damaged
    }
}

impl Contents {
    /// Returns the position of the new certificate.
    pub fn add_certificate(&mut self, der: &[u8]) -> Result<usize, Fault> {
        let position = self.certificates.len();
        let damaged =
            || Fault::Other(format!("certificate number {} is damaged. Export it again", position + 1));
        self.certificates.push(Certificate::parse(der).ok_or_else(damaged)?);
        Ok(position)
    }
}
