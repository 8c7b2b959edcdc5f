//! The unsigned tokens that a client makes for development, from the `unsecuredLogin*` options of its JAAS line.

use serde_json::{Number, Value};

use super::jwt::{self, Object};
use crate::Error;
use crate::jaas::{CONFIG, Options};
use crate::properties::{get, number};

pub(super) struct Unsecured {
    claims: Object,
    lifetime_seconds: i64,
}

impl Unsecured {
    pub fn new(options: &Options) -> Result<Unsecured, Error> {
        let mut claims = Object::new();
        for (key, text) in options {
            let Some((kind, name)) =
                key.strip_prefix("unsecuredLogin").and_then(|it| it.split_once("Claim_"))
            else {
                continue;
            };
            let wrong = |why: &str| Error::Config(format!("{CONFIG}: {key} {why}"));
            if name == "iat" || name == "exp" {
                return Err(wrong("cannot be set. Use unsecuredLoginLifetimeSeconds"));
            }
            let value = match kind {
                "String" => Value::from(text.as_str()),
                "Number" => Value::from(text.trim().parse::<Number>().map_err(|_| wrong("is not a number"))?),
                "List" => list(text),
                _ => return Err(wrong("is not known. A claim is a String, a Number or a List")),
            };
            claims.insert(name.to_owned(), value);
        }
        let subject = get(options, "unsecuredLoginPrincipalClaimName").unwrap_or("sub");
        if jwt::string(&claims, subject).is_none_or(|name| name.trim().is_empty()) {
            return Err(Error::Config(format!(
                "{CONFIG}: an unsecured token needs a user. Add unsecuredLoginStringClaim_{subject}=\"NAME\""
            )));
        }
        let lifetime_seconds = number(options, "unsecuredLoginLifetimeSeconds", 3600, 1..=i64::MAX)?;
        Ok(Unsecured { claims, lifetime_seconds })
    }

    /// The times keep their milliseconds, because the lifetime may be a few seconds.
    pub fn token(&self, now_ms: i64) -> String {
        let now = now_ms as f64 / 1000.0;
        let mut claims = self.claims.clone();
        claims.insert("iat".to_owned(), now.into());
        claims.insert("exp".to_owned(), (now + self.lifetime_seconds as f64).into());
        jwt::unsigned(Object::from_iter([("alg".to_owned(), "none".into())]), claims) + "."
    }
}

/// The first character separates the items, as in `|a|b`.
fn list(text: &str) -> Value {
    let mut rest = text.chars();
    match rest.next() {
        Some(separator) if !rest.as_str().is_empty() => rest.as_str().split(separator).collect(),
        _ => Value::Array(Vec::new()),
    }
}
