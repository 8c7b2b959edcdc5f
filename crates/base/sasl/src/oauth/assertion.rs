//! The JWT with which a client proves itself at a token endpoint (RFC 7523). It comes from a file, or the client signs it.
//! All files are read for each request, so they can be replaced while the client runs.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, RSA_PKCS1_SHA256, RsaKeyPair};
use rustls::pki_types::PrivateKeyDer;
use serde_json::Value;

use super::jwt::{self, Object};
use crate::client::random_text;
use crate::jaas::check_allowed;
use crate::properties::{flag, get, number, read_text};
use crate::{Error, Properties};

const ALGORITHM: &str = "sasl.oauthbearer.assertion.algorithm";
const FILE: &str = "sasl.oauthbearer.assertion.file";
const ISSUER: &str = "sasl.oauthbearer.assertion.claim.iss";
const KEY_FILE: &str = "sasl.oauthbearer.assertion.private.key.file";
const PASSPHRASE: &str = "sasl.oauthbearer.assertion.private.key.passphrase";
const TEMPLATE_FILE: &str = "sasl.oauthbearer.assertion.template.file";
const CLAIMS: [(&str, &str); 3] = [
    ("aud", "sasl.oauthbearer.assertion.claim.aud"),
    ("iss", ISSUER),
    ("sub", "sasl.oauthbearer.assertion.claim.sub"),
];

pub(super) enum Assertion {
    File(String),
    Signed(Box<Signer>),
}

pub(super) struct Signer {
    algorithm: String,
    /// The settings of the key's file and its passphrase.
    key: Properties,
    template_file: Option<String>,
    claims: Object,
    expires_seconds: i64,
    not_before_seconds: i64,
    has_id: bool,
}

impl Assertion {
    /// Whether the client credentials are an assertion, and not a secret.
    pub fn is_configured(properties: &Properties) -> bool {
        get(properties, FILE).or(get(properties, ISSUER)).is_some()
    }

    pub fn new(properties: &Properties) -> Result<Assertion, Error> {
        let path = |key: &str| {
            let allowed =
                |path: &str| check_allowed(properties, "files", key, path).map(|()| path.to_owned());
            get(properties, key).map(allowed).transpose()
        };
        if let Some(file) = path(FILE)? {
            return Ok(Assertion::File(file));
        }
        let algorithm = get(properties, ALGORITHM).unwrap_or("RS256").to_ascii_uppercase();
        if algorithm != "RS256" && algorithm != "ES256" {
            return Err(Error::Config(format!("{ALGORITHM} is {algorithm}, but must be RS256 or ES256")));
        }
        path(KEY_FILE)?.ok_or_else(|| Error::Config(format!("An assertion needs {KEY_FILE} or {FILE}")))?;
        let mut key = properties.clone();
        key.retain(|name, _| name == KEY_FILE || name == PASSPHRASE);
        let claims =
            CLAIMS.iter().filter_map(|(name, key)| Some(((*name).to_owned(), get(properties, key)?.into())));
        let signer = Signer {
            algorithm,
            key,
            template_file: path(TEMPLATE_FILE)?,
            claims: claims.collect(),
            expires_seconds: number(
                properties,
                "sasl.oauthbearer.assertion.claim.exp.seconds",
                300,
                0..=86_400,
            )?,
            not_before_seconds: number(
                properties,
                "sasl.oauthbearer.assertion.claim.nbf.seconds",
                60,
                0..=3600,
            )?,
            has_id: flag(properties, "sasl.oauthbearer.assertion.claim.jti.include")?,
        };
        // A wrong key or template shows now, and not at the first connection.
        signer.create(0)?;
        Ok(Assertion::Signed(Box::new(signer)))
    }

    pub fn create(&self, now_ms: i64) -> Result<String, Error> {
        match self {
            Assertion::File(path) => super::client::read_token(FILE, path),
            Assertion::Signed(signer) => signer.create(now_ms / 1000),
        }
    }
}

impl Signer {
    /// The template overrides the configured claims. The algorithm and the times override the template.
    fn create(&self, now_seconds: i64) -> Result<String, Error> {
        let (mut header, payload) = self.template()?;
        header.insert("alg".to_owned(), self.algorithm.as_str().into());
        header.insert("typ".to_owned(), "JWT".into());
        let mut claims = self.claims.clone();
        claims.extend(payload);
        for (name, offset) in [("iat", 0), ("exp", self.expires_seconds), ("nbf", -self.not_before_seconds)] {
            claims.insert(name.to_owned(), (now_seconds + offset).into());
        }
        if self.has_id {
            claims.insert("jti".to_owned(), random_text()?.into());
        }
        let signed = jwt::unsigned(header, claims);
        Ok(format!("{signed}.{}", jwt::encode(&self.sign(signed.as_bytes())?)))
    }

    /// The template's header and payload.
    fn template(&self) -> Result<(Object, Object), Error> {
        let Some(path) = &self.template_file else { return Ok(Default::default()) };
        let wrong = |why: String| Error::Config(format!("{TEMPLATE_FILE}: {path}, {why}"));
        let text = read_text(TEMPLATE_FILE, path)?;
        let template = text::json::parse(text.as_bytes()).map_err(|fault| wrong(fault.to_string()))?;
        let part = |name: &str| match &template[name] {
            Value::Object(part) => Ok(part.clone()),
            Value::Null if template.is_object() => Ok(Object::new()),
            _ => Err(wrong(r#"expected {"header": {...}, "payload": {...}}"#.to_owned())),
        };
        Ok((part("header")?, part("payload")?))
    }

    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let key = tls::private_key(&self.key, KEY_FILE, PASSPHRASE)
            .map_err(|error| Error::Config(error.to_string()))?;
        let signature =
            if self.algorithm == "RS256" { sign_rsa(&key, message) } else { sign_ecdsa(&key, message) };
        signature.ok_or_else(|| {
            Error::Config(format!(
                "{KEY_FILE} does not fit {ALGORITHM}={}. RS256 needs an RSA key of at least 2048 bits, ES256 a P-256 key",
                self.algorithm
            ))
        })
    }
}

fn sign_rsa(key: &PrivateKeyDer, message: &[u8]) -> Option<Vec<u8>> {
    let der = key.secret_der();
    let pair = RsaKeyPair::from_pkcs8(der).or_else(|_| RsaKeyPair::from_der(der)).ok()?;
    let mut signature = vec![0; pair.public_modulus_len()];
    pair.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message, &mut signature).ok()?;
    Some(signature)
}

fn sign_ecdsa(key: &PrivateKeyDer, message: &[u8]) -> Option<Vec<u8>> {
    let pair = EcdsaKeyPair::from_private_key_der(&ECDSA_P256_SHA256_FIXED_SIGNING, key.secret_der()).ok()?;
    Some(pair.sign(&SystemRandom::new(), message).ok()?.as_ref().to_vec())
}
