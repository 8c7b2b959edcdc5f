//! The key with which workers sign their requests to the leader (KIP-507). The leader writes it to the config topic.

use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::{Error, Signature};

/// Java's names of the algorithms.
pub const ALGORITHMS: &[&str] = &["HmacSHA1", "HmacSHA224", "HmacSHA256", "HmacSHA384", "HmacSHA512"];

fn algorithm(name: &str) -> Option<hmac::Algorithm> {
    let known = [
        hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        hmac::HMAC_SHA224,
        hmac::HMAC_SHA256,
        hmac::HMAC_SHA384,
        hmac::HMAC_SHA512,
    ];
    ALGORITHMS.iter().zip(known).find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, found)| found)
}

/// The size of the keys that Java generates for the algorithm.
pub fn default_key_bytes(name: &str) -> usize {
    match algorithm(name).map(|found| found.digest_algorithm().output_len()) {
        Some(20) | None => 64,
        Some(bytes) => bytes,
    }
}

#[derive(Clone, PartialEq, Eq)]
pub struct SessionKey {
    pub key: Vec<u8>,
    pub algorithm: String,
    pub created_ms: i64,
}

/// The `inter.worker.*` settings.
#[derive(Clone, Debug)]
pub struct KeyRules {
    pub key_algorithm: String,
    pub key_bytes: usize,
    /// 0 means that a key never expires.
    pub ttl_ms: i64,
    pub signature_algorithm: String,
    pub verification_algorithms: Vec<String>,
}

impl KeyRules {
    /// When the leader must replace the key. `None` means never.
    pub fn replace_at_ms(&self, key: Option<&SessionKey>) -> Option<i64> {
        let fits = |key: &&SessionKey| {
            key.algorithm.eq_ignore_ascii_case(&self.key_algorithm) && key.key.len() == self.key_bytes
        };
        match key.filter(fits) {
            Some(key) => (self.ttl_ms > 0).then(|| key.created_ms.saturating_add(self.ttl_ms)),
            None => Some(0),
        }
    }

    pub fn sign(&self, key: &SessionKey, body: &[u8]) -> Option<Signature> {
        let tag = hmac::sign(&hmac::Key::new(algorithm(&self.signature_algorithm)?, &key.key), body);
        Some(Signature { algorithm: self.signature_algorithm.clone(), value: STANDARD.encode(tag) })
    }

    pub fn verify(
        &self,
        key: Option<&SessionKey>,
        body: &[u8],
        signature: Option<&Signature>,
    ) -> Result<(), Error> {
        let signature =
            signature.ok_or_else(|| Error::new(400, "Internal request missing required signature"))?;
        let name = &signature.algorithm;
        let used =
            algorithm(name).ok_or_else(|| Error::new(400, format!("Algorithm {name} not available")))?;
        let tag = STANDARD
            .decode(&signature.value)
            .map_err(|_| Error::new(400, "The signature of the internal request is not valid base64"))?;
        if !self.verification_algorithms.iter().any(|allowed| allowed.eq_ignore_ascii_case(name)) {
            let message = format!(
                "This worker does not support the '{name}' key signing algorithm used by other workers. This worker \
                 is currently configured to use: [{}]. Check that all workers' configuration files permit the same \
                 set of signature algorithms, and correct any misconfigured worker and restart it.",
                self.verification_algorithms.join(", ")
            );
            return Err(Error::new(400, message));
        }
        let no_key = "This worker is still starting up and has not been able to read a session key from the config topic yet";
        let key = key.ok_or_else(|| Error::new(503, no_key))?;
        hmac::verify(&hmac::Key::new(used, &key.key), body, &tag)
            .map_err(|_| Error::new(403, "Internal request contained invalid signature."))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules() -> KeyRules {
        KeyRules {
            key_algorithm: "HmacSHA256".into(),
            key_bytes: 4,
            ttl_ms: 100,
            signature_algorithm: "HmacSHA256".into(),
            verification_algorithms: vec!["HmacSHA256".into()],
        }
    }

    fn key() -> SessionKey {
        SessionKey { key: b"Jefe".to_vec(), algorithm: "HmacSHA256".into(), created_ms: 1000 }
    }

    #[test]
    fn only_the_right_signature_passes() {
        // Test case 2 of RFC 4231.
        let (body, right) = (b"what do ya want for nothing?", "W9zBRr9gdU5qBCQmCJV1x1oAPwidJzmDnexYuWTsOEM=");
        assert_eq!(rules().sign(&key(), body).unwrap().value, right);
        let status = |key: Option<SessionKey>, algorithm: &str, value: &str| {
            let signature = Signature { algorithm: algorithm.into(), value: value.into() };
            rules().verify(key.as_ref(), body, Some(&signature)).map_or_else(|error| error.status(), |()| 204)
        };
        assert_eq!(status(Some(key()), "HmacSHA256", right), 204);
        assert_eq!(status(Some(key()), "HmacSHA256", ""), 403);
        assert_eq!(status(Some(SessionKey { key: b"Jeff".to_vec(), ..key() }), "HmacSHA256", right), 403);
        assert_eq!(status(Some(key()), "HmacSHA256", "?"), 400);
        assert_eq!(status(Some(key()), "HmacSHA1", right), 400);
        assert_eq!(status(Some(key()), "none", right), 400);
        assert_eq!(status(None, "HmacSHA256", right), 503);
        assert_eq!(rules().verify(Some(&key()), body, None).unwrap_err().status(), 400);
    }

    #[test]
    fn a_key_is_replaced_when_it_is_old_or_does_not_fit() {
        assert_eq!(rules().replace_at_ms(Some(&key())), Some(1100));
        assert_eq!(rules().replace_at_ms(None), Some(0));
        assert_eq!(KeyRules { key_bytes: 5, ..rules() }.replace_at_ms(Some(&key())), Some(0));
        assert_eq!(KeyRules { ttl_ms: 0, ..rules() }.replace_at_ms(Some(&key())), None);
    }
}
