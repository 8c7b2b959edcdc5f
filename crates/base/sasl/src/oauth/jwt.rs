//! The compact form of a JSON Web Token (RFC 7515, RFC 7519): header, claims and signature, each in base64url.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::{Map, Value};

/// Limits what a client can make a server parse before its login. Tokens with hundreds of groups have about 16 KiB.
const TOKEN_BYTES_MAX: usize = 128 << 10;

pub(super) type Object = Map<String, Value>;

/// A token that has been parsed, but not checked.
pub(super) struct Jwt<'a> {
    pub header: Object,
    pub claims: Object,
    /// The text that the signature covers.
    pub signed: &'a str,
    pub signature: Vec<u8>,
}

impl Jwt<'_> {
    pub fn parse(token: &str) -> Result<Jwt<'_>, &'static str> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err("the token is larger than 128 KiB");
        }
        let object = |part: &str| serde_json::from_slice::<Object>(&decode(part)?).ok();
        let jwt = token.rsplit_once('.').and_then(|(signed, signature)| {
            let (header, claims) = signed.split_once('.')?;
            Some(Jwt {
                header: object(header)?,
                claims: object(claims)?,
                signed,
                signature: decode(signature)?,
            })
        });
        jwt.ok_or("the token is not a JWT")
    }

    pub fn algorithm(&self) -> &str {
        string(&self.header, "alg").unwrap_or_default()
    }

    /// A claim that holds a time, in milliseconds. None if the token does not have it.
    pub fn time_ms(&self, name: &str) -> Result<Option<i64>, String> {
        let Some(claim) = self.claims.get(name) else { return Ok(None) };
        let seconds = claim.as_f64().ok_or_else(|| format!("the claim {name} is not a number"))?;
        Ok(Some((seconds * 1000.0).round() as i64))
    }

    /// A claim that holds a string or a list of strings.
    pub fn strings(&self, name: &str) -> Vec<&str> {
        match self.claims.get(name) {
            Some(Value::Array(items)) => items.iter().filter_map(Value::as_str).collect(),
            other => other.and_then(Value::as_str).into_iter().collect(),
        }
    }
}

pub(super) fn string<'a>(object: &'a Object, name: &str) -> Option<&'a str> {
    object.get(name)?.as_str()
}

/// The first two parts of a token.
pub(super) fn unsigned(header: Object, claims: Object) -> String {
    [header, claims].map(|part| encode(Value::Object(part).to_string().as_bytes())).join(".")
}

pub(super) fn encode(bytes: &[u8]) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

/// Also takes padding and the signs of plain base64. Some providers write them, and Kafka accepts them.
pub(super) fn decode(text: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(text.trim_end_matches('=').replace('+', "-").replace('/', "_")).ok()
}
