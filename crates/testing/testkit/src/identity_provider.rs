//! The signing keys of an identity provider, and its tokens.

use aws_lc_rs::encoding::AsDer;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::KeySize;
use aws_lc_rs::signature::{self as s, EcdsaKeyPair, Ed25519KeyPair, KeyPair, RsaKeyPair};
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use serde_json::{Value, json};

pub enum Key {
    Rsa(RsaKeyPair),
    Ec(&'static str, EcdsaKeyPair),
    Ed(Ed25519KeyPair),
}

pub fn encode(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

/// The header (0) or the claims (1) of a token.
pub fn part(token: &str, index: usize) -> Value {
    serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(index).unwrap()).unwrap())
        .unwrap()
}

impl Key {
    pub fn new(kind: &'static str) -> Key {
        let ec = |algorithm| Key::Ec(kind, EcdsaKeyPair::generate(algorithm).unwrap());
        match kind {
            "RSA" => Key::Rsa(RsaKeyPair::generate(KeySize::Rsa2048).unwrap()),
            "P-256" => ec(&s::ECDSA_P256_SHA256_FIXED_SIGNING),
            "P-384" => ec(&s::ECDSA_P384_SHA384_FIXED_SIGNING),
            "P-521" => ec(&s::ECDSA_P521_SHA512_FIXED_SIGNING),
            _ => Key::Ed(Ed25519KeyPair::generate().unwrap()),
        }
    }

    pub fn jwk(&self, id: &str) -> Value {
        match self {
            Key::Rsa(pair) => {
                // The modulus in the key's DER form, with the leading zero that Java writes too.
                let modulus = &pair.public_key().as_ref()[8..265];
                json!({"kid": id, "kty": "RSA", "n": encode(modulus), "e": "AQAB"})
            }
            Key::Ec(curve, pair) => {
                let point = &pair.public_key().as_ref()[1..];
                let (x, y) = point.split_at(point.len() / 2);
                json!({"kid": id, "kty": "EC", "crv": curve, "x": encode(x), "y": encode(y)})
            }
            Key::Ed(pair) => {
                json!({"kid": id, "kty": "OKP", "crv": "Ed25519", "x": encode(pair.public_key())})
            }
        }
    }

    pub fn pem(&self) -> String {
        let der = match self {
            Key::Rsa(pair) => BASE64_STANDARD.encode(pair.as_der().unwrap().as_ref()),
            Key::Ec(_, pair) => BASE64_STANDARD.encode(pair.to_pkcs8v1().unwrap()),
            Key::Ed(pair) => BASE64_STANDARD.encode(pair.to_pkcs8v1().unwrap()),
        };
        format!("-----BEGIN PRIVATE KEY-----\r\n{der}\r\n-----END PRIVATE KEY-----\r\n")
    }

    pub fn token(&self, header: Value, claims: &Value) -> String {
        let signed = format!("{}.{}", encode(header.to_string()), encode(claims.to_string()));
        let (message, random) = (signed.as_bytes(), SystemRandom::new());
        let signature = match self {
            Key::Rsa(pair) => {
                let padding: &'static dyn s::RsaEncoding = match header["alg"].as_str().unwrap() {
                    "RS384" => &s::RSA_PKCS1_SHA384,
                    "RS512" => &s::RSA_PKCS1_SHA512,
                    "PS256" => &s::RSA_PSS_SHA256,
                    "PS384" => &s::RSA_PSS_SHA384,
                    "PS512" => &s::RSA_PSS_SHA512,
                    _ => &s::RSA_PKCS1_SHA256,
                };
                let mut signature = vec![0; pair.public_modulus_len()];
                pair.sign(padding, &random, message, &mut signature).unwrap();
                encode(signature)
            }
            Key::Ec(_, pair) => encode(pair.sign(&random, message).unwrap()),
            Key::Ed(pair) => encode(pair.sign(message)),
        };
        format!("{signed}.{signature}")
    }
}
