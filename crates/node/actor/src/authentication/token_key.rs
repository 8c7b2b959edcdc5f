//! The secret from which every node derives the HMAC of a delegation token.

use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha512;

/// `delegation.token.secret.key`.
#[derive(Clone)]
pub struct TokenKey(Hmac<Sha512>);

impl TokenKey {
    /// `None` for an empty secret, with which tokens are disabled.
    pub fn new(secret: &str) -> Option<TokenKey> {
        Hmac::new_from_slice(secret.as_bytes()).ok().filter(|_| !secret.is_empty()).map(TokenKey)
    }

    pub fn hmac(&self, token_id: &str) -> Bytes {
        Bytes::copy_from_slice(&self.0.clone().chain_update(token_id.as_bytes()).finalize().into_bytes())
    }

    /// Compares in constant time.
    pub fn is_hmac(&self, token_id: &str, hmac: &[u8]) -> bool {
        self.0.clone().chain_update(token_id.as_bytes()).verify_slice(hmac).is_ok()
    }

    /// The password with which a client logs in as the token.
    pub fn password(&self, token_id: &str) -> String {
        BASE64_STANDARD.encode(self.hmac(token_id))
    }
}

impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenKey")
    }
}
