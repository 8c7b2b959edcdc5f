//! Reads Java's own formats, JKS and JCEKS: a header, entries, and a SHA-1 digest of the password and all of that.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};

use super::contents::{Contents, Fault, Secret, StoredKey};
use super::encryption::{hash, utf_16};

const MAGICS: [[u8; 4]; 2] = [[0xfe, 0xed, 0xfe, 0xed], [0xce; 4]];
const PRIVATE_KEY: u32 = 1;
const TRUSTED_CERTIFICATE: u32 = 2;
const SECRET_KEY: u32 = 3;

pub(super) fn has_magic(bytes: &[u8]) -> bool {
    MAGICS.iter().any(|magic| bytes.starts_with(magic))
}

/// Without a password the digest is not checked, as in Java.
pub(super) fn read(bytes: &[u8], password: Option<&str>) -> Result<Contents, Fault> {
    let mut reader = Reader { rest: bytes, has_certificate_types: false };
    reader.take(4)?;
    reader.has_certificate_types = reader.number()? >= 2;
    let mut contents = Contents::default();
    for _ in 0..reader.number()? {
        reader.entry(&mut contents)?;
    }
    let covered = bytes.get(..bytes.len() - reader.rest.len()).unwrap_or_default();
    let stored = reader.take(SHA1_OUTPUT_LEN)?;
    if let Some(password) = password {
        let digest = hash(&SHA1_FOR_LEGACY_USE_ONLY, &[&utf_16(password), b"Mighty Aphrodite", covered]);
        verify_slices_are_equal(digest.as_ref(), stored).map_err(|_| Fault::WrongPassword)?;
    }
    Ok(contents)
}

struct Reader<'a> {
    rest: &'a [u8],
    has_certificate_types: bool,
}

impl<'a> Reader<'a> {
    fn entry(&mut self, contents: &mut Contents) -> Result<(), Fault> {
        let kind = self.number()?;
        let _alias = self.string()?;
        let _created_ms = self.take(8)?;
        match kind {
            PRIVATE_KEY => {
                let secret = Secret::Encrypted(self.bytes()?.to_vec());
                let first = contents.certificates.len();
                for _ in 0..self.number()? {
                    contents.add_certificate(self.certificate()?)?;
                }
                let candidates = first..contents.certificates.len();
                contents.keys.push(StoredKey { secret, leaf: candidates.clone().next(), candidates });
            }
            TRUSTED_CERTIFICATE => {
                let position = contents.add_certificate(self.certificate()?)?;
                contents.trusted.push(position);
            }
            SECRET_KEY => {
                let reason = "the store has a secret key, which only Java can read. Convert the store with keytool \
                              -importkeystore -deststoretype PKCS12";
                return Err(Fault::Other(reason.into()));
            }
            _ => return Err(Fault::Damaged),
        }
        Ok(())
    }

    fn certificate(&mut self) -> Result<&'a [u8], Fault> {
        if self.has_certificate_types {
            self.string()?;
        }
        self.bytes()
    }

    fn string(&mut self) -> Result<&'a [u8], Fault> {
        let length = u16::from_be_bytes(self.array()?);
        self.take(length.into())
    }

    fn bytes(&mut self) -> Result<&'a [u8], Fault> {
        let length = self.number()?;
        self.take(length as usize)
    }

    fn number(&mut self) -> Result<u32, Fault> {
        self.array().map(u32::from_be_bytes)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Fault> {
        self.take(N)?.try_into().map_err(|_| Fault::Damaged)
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], Fault> {
        self.rest.split_off(..length).ok_or(Fault::Damaged)
    }
}
