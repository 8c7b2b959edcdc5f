//! Checks the token or the signature of a request, in a time that tells nothing about the secret.

use aws_lc_rs::hmac;
use axum::http::{HeaderMap, HeaderName};
use base64::prelude::{BASE64_STANDARD, Engine};
use connect_api::{Config, ConfigError};
use data_encoding::HEXLOWER_PERMISSIVE;

use crate::keys::{given, needed, word};

const SECRET: &str = "webhook.secret";

pub struct Check {
    pub header: HeaderName,
    key: hmac::Key,
    /// The token's own HMAC. Comparing HMACs hides the token's length too.
    token: Option<hmac::Tag>,
}

impl Check {
    /// `None` if every request is accepted.
    pub fn new(config: &Config) -> Result<Option<Check>, ConfigError> {
        let kind = word(config, "webhook.auth.type");
        if kind == "none" {
            let unused =
                || Err(ConfigError::about(SECRET, "webhook.auth.type=none does not check webhook.secret."));
            return if given(config, SECRET).is_some() { unused() } else { Ok(None) };
        }
        let secret = needed(config, SECRET, &format!("webhook.auth.type={kind}"))?.as_bytes();
        let algorithm = match &*word(config, "webhook.hmac.algorithm") {
            "sha1" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            "sha512" => hmac::HMAC_SHA512,
            _ => hmac::HMAC_SHA256,
        };
        let key = hmac::Key::new(algorithm, secret);
        let token = (kind == "token").then(|| hmac::sign(&key, secret));
        let usual = if token.is_some() { "authorization" } else { "x-hub-signature-256" };
        let header =
            header_name("webhook.auth.header", given(config, "webhook.auth.header").unwrap_or(usual))?;
        Ok(Some(Check { header, key, token }))
    }

    pub fn accepts(&self, headers: &HeaderMap, body: &[u8]) -> bool {
        let Some(proof) = headers.get(&self.header).and_then(|proof| proof.to_str().ok()) else {
            return false;
        };
        if let Some(token) = &self.token {
            let bearer = proof.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
            return hmac::verify(
                &self.key,
                bearer.map_or(proof, |(_, token)| token).as_bytes(),
                token.as_ref(),
            )
            .is_ok();
        }
        let proof =
            ["sha256=", "sha1=", "sha512="].iter().find_map(|name| proof.strip_prefix(name)).unwrap_or(proof);
        let signature =
            HEXLOWER_PERMISSIVE.decode(proof.as_bytes()).or_else(|_| BASE64_STANDARD.decode(proof));
        signature.is_ok_and(|signature| hmac::verify(&self.key, body, &signature).is_ok())
    }
}

pub fn header_name(key: &str, name: &str) -> Result<HeaderName, ConfigError> {
    name.parse().map_err(|_| ConfigError::invalid(key, name, "that is not the name of a header"))
}
