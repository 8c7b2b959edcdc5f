//! What a token endpoint returns, the checks of the ID token, and the reason why brokers refuse an access token.

use std::time::{Duration, UNIX_EPOCH};

use serde_json::Value;

use super::settings::{CLIENT_ID, ISSUER, SCOPE};
use super::{SingleSignOn, excerpt};
use crate::logins::claims;

/// The nonce already proves that an ID token is fresh, so the clocks may differ by much.
const CLOCK_SKEW_SECONDS: f64 = 300.0;
/// The default of the brokers' `sasl.oauthbearer.clock.skew.seconds`.
const BROKER_CLOCK_SKEW_SECONDS: f64 = 30.0;
const UNKNOWN_LIFETIME_SECONDS: f64 = 300.0;
const LIFETIME_SECONDS_MAX: f64 = 86_400.0;

pub(super) struct Tokens {
    pub access: String,
    pub id: Option<String>,
    pub refresh: Option<String>,
    /// That of the access token. It is a duration, so the provider's clock does not matter.
    pub lifetime: Duration,
}

impl Tokens {
    pub fn read(response: &Value) -> Result<Tokens, &'static str> {
        let text = |name: &str| response[name].as_str().filter(|text| !text.is_empty()).map(str::to_owned);
        let access = text("access_token").ok_or("has no access_token")?;
        if text("token_type").is_some_and(|kind| !kind.eq_ignore_ascii_case("bearer")) {
            return Err("has no bearer token. Turn off DPoP for this client");
        }
        let expires_in = response["expires_in"].as_f64().or_else(|| text("expires_in")?.parse().ok());
        let claimed = claims(&access).and_then(|it| Some(it["exp"].as_f64()? - it["iat"].as_f64()?));
        let lifetimes = expires_in.into_iter().chain(claimed).filter(|seconds| *seconds > 0.0);
        let seconds = lifetimes.reduce(f64::min).unwrap_or(UNKNOWN_LIFETIME_SECONDS);
        Ok(Tokens {
            access,
            id: text("id_token"),
            refresh: text("refresh_token"),
            lifetime: Duration::from_secs_f64(seconds.min(LIFETIME_SECONDS_MAX)),
        })
    }
}

fn now_seconds() -> f64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64()
}

fn audiences(claims: &Value) -> Vec<&str> {
    match &claims["aud"] {
        Value::Array(items) => items.iter().filter_map(Value::as_str).collect(),
        one => one.as_str().into_iter().collect(),
    }
}

/// OpenID Connect Core 3.1.3.7, without the signature. The error continues "The provider's ID token".
pub(super) fn check_id_token(settings: &SingleSignOn, claims: &Value, nonce: &str) -> Result<(), String> {
    if claims["iss"] != settings.issuer {
        return Err(format!("has the issuer {}. It must be the same as {ISSUER}", claims["iss"]));
    }
    let audiences = audiences(claims);
    // A token for several audiences must say which of them has asked for it.
    let is_ours = match claims.get("azp") {
        Some(party) => *party == settings.client_id,
        None => audiences.len() == 1,
    };
    if !is_ours || !audiences.contains(&settings.client_id.as_str()) {
        return Err(format!("is for another client: [{}]. Check {CLIENT_ID}", audiences.join(", ")));
    }
    if claims["nonce"] != nonce {
        return Err("belongs to another login, because its nonce differs. Log in again".to_owned());
    }
    let (Some(expires), Some(issued), Some(_)) =
        (claims["exp"].as_f64(), claims["iat"].as_f64(), claims["sub"].as_str())
    else {
        return Err("lacks one of the claims sub, iat and exp".to_owned());
    };
    let now = now_seconds();
    let begins = claims["nbf"].as_f64().unwrap_or(issued);
    if now >= expires + CLOCK_SKEW_SECONDS || now < begins - CLOCK_SKEW_SECONDS {
        return Err(format!(
            "is not valid now. The clocks of the provider and the console differ by {:.0} s: synchronize them",
            (now - issued).abs()
        ));
    }
    Ok(())
}

/// A broker tells its client only `invalid_token`, so the console compares the token with what brokers check.
pub(super) fn explain_refusal(settings: &SingleSignOn, access_token: &str) -> String {
    let [user_key, issuer_key, audience_key] = SingleSignOn::BROKER_KEYS;
    let Some(claims) = claims(access_token) else {
        return format!(
            "It is not a JWT. Make the provider issue JWT access tokens, perhaps with a scope in {SCOPE}."
        );
    };
    let brokers = &settings.brokers;
    let issuer = excerpt(claims["iss"].as_str().unwrap_or_default());
    let audiences = audiences(&claims);
    let listed = excerpt(&audiences.join(", "));
    if let Some(expected) = brokers.issuer.as_ref().filter(|expected| claims["iss"] != **expected) {
        return format!(
            "Its issuer is {issuer}, but the brokers expect {expected}. Correct their {issuer_key}."
        );
    }
    if !brokers.audiences.is_empty() && !brokers.audiences.iter().any(|it| audiences.contains(&it.as_str())) {
        return format!(
            "Its audience is [{listed}], but the brokers' {audience_key} is {}. Make the provider add that audience \
             to the access tokens of the client {}. In Keycloak, add a mapper of the type Audience.",
            brokers.audiences.join(","),
            settings.client_id
        );
    }
    if !claims[&brokers.user_claim].is_string() {
        return format!(
            "It has no claim {} ({user_key}). Add the scope with that claim to {SCOPE}.",
            brokers.user_claim
        );
    }
    let now = now_seconds();
    let late = claims["exp"].as_f64().map(|expires| now - expires);
    let early = claims["nbf"].as_f64().map(|begins| begins - now);
    if let Some(seconds) = late.into_iter().chain(early).find(|it| *it > BROKER_CLOCK_SKEW_SECONDS) {
        return format!(
            "It is {seconds:.0} s outside its validity. Synchronize the clocks of the provider and the brokers, or \
             raise sasl.oauthbearer.clock.skew.seconds."
        );
    }
    format!(
        "The listener needs the mechanism OAUTHBEARER, {issuer_key}={issuer}, one of [{listed}] in {audience_key}, and \
         the provider's keys in sasl.oauthbearer.jwks.endpoint.url. A broker's log has the reason."
    )
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::prelude::BASE64_URL_SAFE_NO_PAD;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_shorter_of_both_lifetimes_counts() {
        let jwt = format!("e30.{}.", BASE64_URL_SAFE_NO_PAD.encode(r#"{"iat":1000,"exp":1060}"#));
        for (token, expires_in, seconds) in [
            (jwt.as_str(), json!(3600), 60),
            (&jwt, json!("20"), 20),
            (&jwt, json!(null), 60),
            ("opaque", json!(-1), 300),
            ("opaque", json!("NaN"), 300),
            ("opaque", json!(1e300), 86_400),
        ] {
            let tokens = Tokens::read(&json!({"access_token": token, "expires_in": expires_in})).unwrap();
            assert_eq!(tokens.lifetime.as_secs(), seconds, "{token} {expires_in}");
        }
    }
}
