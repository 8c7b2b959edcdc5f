//! The server's side: decides from the configuration whether tokens must be signed, and checks them.
//!
//! Kafka accepts unsecured tokens unless a handler class is named, even next to a JWKS URL. Here they need a request.

use super::jwt::{Jwt, string};
use super::message::ClientMessage;
use super::{JWKS_URL, KeySource};
use crate::error::printable;
use crate::jaas::{Jaas, Options};
use crate::mechanism::{Mechanism, kafka_class};
use crate::properties::{get, list, number};
use crate::server::{Context, Identity, Refusal};
use crate::{Error, Properties};

const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const HANDLER: &str = "sasl.server.callback.handler.class";

pub(crate) struct Validator {
    subject_claim: String,
    skew_ms: i64,
    trust: Trust,
}

enum Trust {
    Signed { source: KeySource, audiences: Vec<String>, issuer: Option<String> },
    Unsecured { scope_claim: String, required_scopes: Vec<String> },
}

pub(crate) enum Verdict {
    Accepted(Identity),
    /// RFC 7628 sends the error of a token as a challenge, and fails the login after the client's answer.
    BadToken(Refusal),
}

impl Validator {
    pub fn new(properties: &Properties, jaas: &Jaas, warnings: &mut Vec<String>) -> Result<Validator, Error> {
        let options = jaas.options(Mechanism::OAuthBearer).unwrap_or_default();
        let handler = kafka_class(properties, HANDLER);
        let is_provider_meant = handler == Some("OAuthBearerValidatorCallbackHandler")
            || [JWKS_URL, AUDIENCE, ISSUER].iter().any(|key| get(properties, key).is_some());
        let has_unsecured_option = options.keys().any(|key| key.starts_with("unsecured"));
        if handler == Some("OAuthBearerUnsecuredValidatorCallbackHandler")
            || (has_unsecured_option && !is_provider_meant)
        {
            warnings.push(format!(
                "OAUTHBEARER accepts unsecured tokens, so each client chooses its own user name. Outside of \
                 development, set {JWKS_URL}, and do not name the unsecured class in {HANDLER}"
            ));
            return Validator::unsecured(&options);
        }
        let url = get(properties, JWKS_URL).ok_or_else(|| {
            Error::Config(format!(
                "OAUTHBEARER needs {JWKS_URL}, the keys of your identity provider. To accept unsecured tokens for \
                 development, remove the sasl.oauthbearer.expected.* settings and {HANDLER}, and add \
                 unsecuredLoginStringClaim_sub=\"admin\" to the listener's JAAS line"
            ))
        })?;
        let validator = Validator::signed(url, properties, &options)?;
        if has_unsecured_option {
            warnings.push(format!("OAUTHBEARER refuses unsecured tokens, because {JWKS_URL} is set"));
        }
        warnings.extend(provider_warnings(url, properties));
        Ok(validator)
    }

    fn signed(url: &str, properties: &Properties, options: &Options) -> Result<Validator, Error> {
        let skew_seconds =
            number(properties, "sasl.oauthbearer.clock.skew.seconds", 30, 0..=i64::from(i32::MAX))?;
        Ok(Validator {
            subject_claim: get(properties, "sasl.oauthbearer.sub.claim.name").unwrap_or("sub").to_owned(),
            skew_ms: skew_seconds * 1000,
            trust: Trust::Signed {
                source: KeySource::new(url, properties, options)?,
                audiences: list(properties, AUDIENCE).map(str::to_owned).collect(),
                issuer: get(properties, ISSUER).map(str::to_owned),
            },
        })
    }

    fn unsecured(options: &Options) -> Result<Validator, Error> {
        let scopes = get(options, "unsecuredValidatorRequiredScope").unwrap_or_default();
        Ok(Validator {
            subject_claim: get(options, "unsecuredValidatorPrincipalClaimName").unwrap_or("sub").to_owned(),
            skew_ms: number(options, "unsecuredValidatorAllowableClockSkewMs", 0, 0..=i64::MAX)?,
            trust: Trust::Unsecured {
                scope_claim: get(options, "unsecuredValidatorScopeClaimName").unwrap_or("scope").to_owned(),
                required_scopes: scopes.split_whitespace().map(str::to_owned).collect(),
            },
        })
    }

    pub fn key_source(&self) -> Option<KeySource> {
        match &self.trust {
            Trust::Signed { source, .. } => Some(source.clone()),
            Trust::Unsecured { .. } => None,
        }
    }

    pub fn verify(&self, message: &[u8], context: &dyn Context) -> Result<Verdict, Refusal> {
        let message = ClientMessage::parse(message)
            .ok_or_else(|| Refusal::new("the OAUTHBEARER message is malformed"))?;
        let jwt = match Jwt::parse(message.token) {
            Ok(jwt) => jwt,
            Err(reason) => return Ok(Verdict::BadToken(invalid(reason))),
        };
        let Some(user) =
            string(&jwt.claims, &self.subject_claim).map(str::trim).filter(|user| !user.is_empty())
        else {
            return Ok(Verdict::BadToken(invalid(format!("the token has no claim {}", self.subject_claim))));
        };
        let checked = self
            .check_origin(&jwt, context)
            .and_then(|()| self.check_times(&jwt, context.now_ms()).map_err(invalid));
        match (checked, message.authorization_id) {
            (Err(refusal), _) => Ok(Verdict::BadToken(refusal.of(user))),
            (Ok(_), Some(id)) if id != user => Err(Refusal::told(format!(
                "Authentication failed: Client requested an authorization id ({}) that is different from the token's \
                 principal name ({user})",
                printable(&id)
            ))
            .of(user)),
            (Ok(expires_ms), _) => Ok(Verdict::Accepted(Identity::user(user, Some(expires_ms)))),
        }
    }

    /// Checks who has made the token, and for what.
    fn check_origin(&self, jwt: &Jwt, context: &dyn Context) -> Result<(), Refusal> {
        match &self.trust {
            Trust::Signed { source, audiences, issuer } => {
                let keys = context.keys(&source.url);
                let keys = keys.ok_or_else(|| {
                    invalid(format!("no keys have come from {JWKS_URL} yet")).wanting_keys(true)
                })?;
                keys.verify(jwt).map_err(|bad| invalid(bad.reason).wanting_keys(bad.is_key_unknown))?;
                check_parties(jwt, audiences, issuer.as_deref()).map_err(invalid)
            }
            Trust::Unsecured { .. } if jwt.algorithm() != "none" || !jwt.signature.is_empty() => {
                Err(invalid(format!("the token is signed, but {JWKS_URL} is not in use")))
            }
            Trust::Unsecured { scope_claim, required_scopes } => {
                let given: Vec<&str> = jwt.strings(scope_claim).into_iter().map(str::trim).collect();
                let Some(missing) = required_scopes.iter().find(|scope| !given.contains(&scope.as_str()))
                else {
                    return Ok(());
                };
                let error = format!(
                    r#"{{"status":"insufficient_scope", "scope":"[{}]"}}"#,
                    required_scopes.join(", ")
                );
                Err(Refusal::new(&format!("the token does not have the scope {missing}")).telling(&error))
            }
        }
    }

    /// Returns when the login expires.
    fn check_times(&self, jwt: &Jwt, now_ms: i64) -> Result<i64, String> {
        let expires_ms = jwt.time_ms("exp")?.ok_or("the token has no claim exp")?;
        let last_ms = expires_ms.saturating_add(self.skew_ms);
        if now_ms >= last_ms {
            return Err(format!("the token has expired {} s ago", now_ms.saturating_sub(expires_ms) / 1000));
        }
        let issued_ms = jwt.time_ms("iat")?;
        let begins_ms = match self.trust {
            Trust::Signed { .. } if issued_ms.is_none() => {
                return Err("the token has no claim iat".to_owned());
            }
            Trust::Signed { .. } => jwt.time_ms("nbf")?,
            Trust::Unsecured { .. } => issued_ms,
        };
        if let Some(begins_ms) =
            begins_ms.filter(|begins_ms| *begins_ms > now_ms.saturating_add(self.skew_ms))
        {
            return Err(format!("the token is valid only in {} s", begins_ms.saturating_sub(now_ms) / 1000));
        }
        if issued_ms.is_some_and(|issued_ms| issued_ms > expires_ms) {
            return Err("the token expires before it was issued".to_owned());
        }
        // A token that only the skew has let in must not give a session that is over already.
        Ok(if expires_ms > now_ms { expires_ms } else { last_ms })
    }
}

/// As in Kafka, a token that names an audience is refused if the server expects none: it is meant for another service.
fn check_parties(jwt: &Jwt, audiences: &[String], issuer: Option<&str>) -> Result<(), String> {
    let given = jwt.strings("aud");
    let is_for_all = audiences.is_empty() && !jwt.claims.contains_key("aud");
    if !is_for_all && !audiences.iter().any(|expected| given.contains(&expected.as_str())) {
        return Err(format!("{AUDIENCE} has none of the token's audiences [{}]", given.join(", ")));
    }
    let given = string(&jwt.claims, "iss");
    if issuer.is_some() && given != issuer {
        return Err(format!("{ISSUER} is not the token's issuer `{}`", given.unwrap_or_default()));
    }
    Ok(())
}

fn invalid(reason: impl AsRef<str>) -> Refusal {
    Refusal::new(reason.as_ref()).telling(r#"{"status":"invalid_token"}"#)
}

fn provider_warnings(url: &str, properties: &Properties) -> impl Iterator<Item = String> {
    let is_clear = url.get(..5).is_some_and(|scheme| scheme.eq_ignore_ascii_case("http:"));
    let warnings = [
        (
            get(properties, AUDIENCE).is_none(),
            AUDIENCE,
            "is not set, so only tokens without an audience are accepted",
        ),
        (get(properties, ISSUER).is_none(), ISSUER, "is not set, so the issuer of tokens is not checked"),
        (is_clear, JWKS_URL, "uses http, so the network can replace the keys. Use https"),
    ];
    warnings.into_iter().filter(|(applies, ..)| *applies).map(|(_, key, text)| format!("{key} {text}"))
}
