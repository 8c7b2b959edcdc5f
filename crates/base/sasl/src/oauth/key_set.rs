//! The public keys of an identity provider (JWKS, RFC 7517), and the check of a token's signature (RFC 7518).
//!
//! Only these keys count. The token's header chooses among them, but cannot bring a key or a URL of its own.

use aws_lc_rs::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde_json::Value;

use super::jwt::{Jwt, Object, decode, string};

const KEYS_MAX: usize = 1000;
/// Limits the work for a token that names no key.
const ATTEMPTS_MAX: usize = 8;

#[derive(Debug, PartialEq, Eq)]
pub struct KeySet {
    keys: Vec<Key>,
}

#[derive(Debug, PartialEq, Eq)]
struct Key {
    id: Option<String>,
    /// The only algorithm that the key is for, if the set names one.
    algorithm: Option<String>,
    material: Material,
}

#[derive(Debug, PartialEq, Eq)]
enum Material {
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    Point { curve: String, bytes: Vec<u8> },
}

#[derive(Clone, Copy)]
enum Algorithm {
    Rsa(&'static signature::RsaParameters),
    Curve(&'static str, &'static dyn VerificationAlgorithm),
}

/// Why a signature is not accepted.
pub(super) struct BadSignature {
    pub reason: String,
    /// A newer key set might accept it.
    pub is_key_unknown: bool,
}

impl KeySet {
    /// Reads a JWKS. Keys that cannot check signatures are left out: secret keys, keys for encryption, unknown types.
    pub fn parse(json: &[u8]) -> Result<KeySet, String> {
        let document: Value = serde_json::from_slice(json)
            .map_err(|error| format!("it is not JSON (line {}, column {})", error.line(), error.column()))?;
        let listed = document["keys"].as_array().ok_or(match document.get("jwks_uri") {
            Some(_) => "it is the provider's discovery document. Use the URL in its field jwks_uri",
            None => "it has no list `keys`",
        })?;
        if listed.len() > KEYS_MAX {
            return Err(format!("it has more than {KEYS_MAX} keys"));
        }
        Ok(KeySet { keys: listed.iter().filter_map(|key| Key::parse(key.as_object()?)).collect() })
    }

    /// An empty set is valid, and refuses every token: a provider must be able to withdraw its last key.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Checks that one of the keys has signed this JWT. The caller checks its claims.
    pub fn check_signature(&self, token: &str) -> Result<(), String> {
        self.verify(&Jwt::parse(token)?).map_err(|bad| bad.reason)
    }

    pub(super) fn verify(&self, jwt: &Jwt) -> Result<(), BadSignature> {
        let bad = |reason: String, is_key_unknown| Err(BadSignature { reason, is_key_unknown });
        let name = jwt.algorithm();
        let Some(algorithm) = Algorithm::named(name) else {
            return bad(
                format!("only tokens with an RS, PS, ES or EdDSA signature are accepted, not `{name}`"),
                false,
            );
        };
        if jwt.header.contains_key("crit") {
            return bad("the token's header demands extensions (crit)".to_owned(), false);
        }
        let id = string(&jwt.header, "kid");
        let named = self.keys.iter().filter(|key| id.is_none() || key.id.as_deref() == id);
        let outcomes = named.filter_map(|key| key.verify(name, algorithm, jwt));
        let mut outcomes = outcomes.take(ATTEMPTS_MAX).peekable();
        if outcomes.peek().is_none() {
            return bad(
                format!("the key set has no {name} key with the id `{}`", id.unwrap_or_default()),
                true,
            );
        }
        match outcomes.any(|is_right| is_right) {
            true => Ok(()),
            false => bad("the token's signature is wrong".to_owned(), id.is_none()),
        }
    }
}

impl Algorithm {
    fn named(name: &str) -> Option<Algorithm> {
        Some(match name {
            "RS256" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Algorithm::Curve("P-256", &signature::ECDSA_P256_SHA256_FIXED),
            "ES384" => Algorithm::Curve("P-384", &signature::ECDSA_P384_SHA384_FIXED),
            "ES512" => Algorithm::Curve("P-521", &signature::ECDSA_P521_SHA512_FIXED),
            "EdDSA" => Algorithm::Curve("Ed25519", &signature::ED25519),
            _ => return None,
        })
    }
}

impl Key {
    fn parse(key: &Object) -> Option<Key> {
        let operations = key.get("key_ops").and_then(Value::as_array);
        if string(key, "use").is_some_and(|purpose| purpose != "sig")
            || operations.is_some_and(|operations| !operations.iter().any(|operation| operation == "verify"))
        {
            return None;
        }
        let bytes = |name: &str| decode(string(key, name)?);
        // Java writes a zero byte before a number whose highest bit is set, and none before a small coordinate.
        let number =
            |name: &str| Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<u8>>());
        let padded = |name: &str, size: usize| {
            let number = number(name)?;
            Some([vec![0; size.checked_sub(number.len())?], number].concat())
        };
        let curve = string(key, "crv").unwrap_or_default().to_owned();
        let material = match string(key, "kty")? {
            "RSA" => Material::Rsa { modulus: number("n")?, exponent: number("e")? },
            "OKP" if curve == "Ed25519" => Material::Point { curve, bytes: bytes("x")? },
            "EC" => {
                let (_, size) =
                    [("P-256", 32), ("P-384", 48), ("P-521", 66)].into_iter().find(|it| it.0 == curve)?;
                Material::Point { curve, bytes: [vec![4], padded("x", size)?, padded("y", size)?].concat() }
            }
            _ => return None,
        };
        let owned = |name: &str| string(key, name).map(str::to_owned);
        Some(Key { id: owned("kid"), algorithm: owned("alg"), material })
    }

    /// None if the key is not for this algorithm.
    fn verify(&self, name: &str, algorithm: Algorithm, jwt: &Jwt) -> Option<bool> {
        if self.algorithm.as_ref().is_some_and(|only| only != name) {
            return None;
        }
        let signed = jwt.signed.as_bytes();
        match (&self.material, algorithm) {
            (Material::Rsa { modulus, exponent }, Algorithm::Rsa(parameters)) => {
                let key = RsaPublicKeyComponents { n: modulus, e: exponent };
                Some(key.verify(parameters, signed, &jwt.signature).is_ok())
            }
            (Material::Point { curve, bytes }, Algorithm::Curve(wanted, algorithm)) if curve == wanted => {
                Some(UnparsedPublicKey::new(algorithm, bytes).verify(signed, &jwt.signature).is_ok())
            }
            _ => None,
        }
    }
}
