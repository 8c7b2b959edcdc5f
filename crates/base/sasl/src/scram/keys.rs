//! The keys of SCRAM (RFC 5802, section 3), and what a server stores of a password.

use std::fmt;
use std::num::NonZeroU32;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::{digest, hmac, pbkdf2};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScramHash {
    Sha256,
    Sha512,
}

/// What a server stores of a password.
#[derive(Clone)]
pub struct ScramCredential {
    pub salt: Vec<u8>,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
    pub iterations: u32,
}

/// A delegation token. Its password is its HMAC in base64.
#[derive(Clone, Debug)]
pub struct TokenCredential {
    pub credential: ScramCredential,
    /// The principal of the token's owner, such as `User:alice`.
    pub owner: String,
    pub expires_ms: i64,
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential").field("iterations", &self.iterations).finish_non_exhaustive()
    }
}

impl ScramHash {
    pub fn of_mechanism(name: &str) -> Option<ScramHash> {
        [ScramHash::Sha256, ScramHash::Sha512].into_iter().find(|hash| hash.mechanism() == name)
    }

    pub fn mechanism(self) -> &'static str {
        match self {
            ScramHash::Sha256 => "SCRAM-SHA-256",
            ScramHash::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// PBKDF2 of the password. 4,096 iterations take a few milliseconds.
    pub fn salted_password(self, password: &[u8], salt: &[u8], iterations: u32) -> Vec<u8> {
        let algorithm = match self {
            ScramHash::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
            ScramHash::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
        };
        let mut salted = vec![0; self.hmac().digest_algorithm().output_len()];
        let iterations = NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN);
        pbkdf2::derive(algorithm, iterations, salt, password, &mut salted);
        salted
    }

    pub fn stored_key(self, salted_password: &[u8]) -> Vec<u8> {
        self.digest(&self.client_key(salted_password))
    }

    pub fn server_key(self, salted_password: &[u8]) -> Vec<u8> {
        self.sign(salted_password, b"Server Key")
    }

    /// Derives what a server stores. It costs as much as [`ScramHash::salted_password`].
    pub fn credential(self, password: &[u8], salt: &[u8], iterations: u32) -> ScramCredential {
        let salted = self.salted_password(password, salt, iterations);
        let (stored_key, server_key) = (self.stored_key(&salted), self.server_key(&salted));
        ScramCredential { salt: salt.to_vec(), stored_key, server_key, iterations }
    }

    /// Checks a password that was sent in clear. It costs as much as [`ScramHash::salted_password`].
    pub fn is_password(self, credential: &ScramCredential, password: &[u8]) -> bool {
        let salted = self.salted_password(password, &credential.salt, credential.iterations);
        verify_slices_are_equal(&self.stored_key(&salted), &credential.stored_key).is_ok()
    }

    pub(super) fn client_key(self, salted_password: &[u8]) -> Vec<u8> {
        self.sign(salted_password, b"Client Key")
    }

    pub(super) fn sign(self, key: &[u8], message: &[u8]) -> Vec<u8> {
        hmac::sign(&hmac::Key::new(self.hmac(), key), message).as_ref().to_vec()
    }

    pub(super) fn digest(self, bytes: &[u8]) -> Vec<u8> {
        digest::digest(self.hmac().digest_algorithm(), bytes).as_ref().to_vec()
    }

    fn hmac(self) -> hmac::Algorithm {
        match self {
            ScramHash::Sha256 => hmac::HMAC_SHA256,
            ScramHash::Sha512 => hmac::HMAC_SHA512,
        }
    }
}

pub(super) fn xor(left: &[u8], right: &[u8]) -> Vec<u8> {
    left.iter().zip(right).map(|(left, right)| left ^ right).collect()
}
