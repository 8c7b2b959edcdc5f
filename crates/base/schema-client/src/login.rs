//! The header `Authorization`, from Confluent's `basic.auth.*` and `bearer.auth.*` keys.

use base64::prelude::{BASE64_STANDARD, Engine};

use crate::settings::Settings;
use crate::{Error, Properties};

const BASIC_SOURCE: &str = "basic.auth.credentials.source";
const BEARER_SOURCE: &str = "bearer.auth.credentials.source";

pub(crate) enum Login {
    /// The user and the password in the URL, if it has them.
    OfUrl,
    Header(String),
    /// Asks an identity provider, and keeps the token until it expires.
    Provider(sasl::Login),
}

impl Login {
    /// `USER:PASSWORD`.
    pub fn basic(user_info: &str) -> Login {
        Login::Header(basic_header(user_info))
    }

    pub fn bearer(token: &str) -> Login {
        Login::Header(format!("Bearer {token}"))
    }

    /// A source that is not named follows from the other keys. `all` has the Kafka client's `sasl.*` keys.
    pub fn read(settings: &mut Settings, all: &Properties) -> Result<Login, Error> {
        let mut source = |key| settings.take(key).map(|name| name.to_ascii_uppercase());
        let (basic, bearer) = (source(BASIC_SOURCE), source(BEARER_SOURCE));
        let basic = match basic.as_deref() {
            None => settings.take("basic.auth.user.info").map(|info| user_info(&info)).transpose()?,
            Some("URL") => None,
            Some("USER_INFO") => Some(user_info(&needed(settings, "basic.auth.user.info")?)?),
            Some("SASL_INHERIT") => Some(Login::basic(&sasl::user_info(all)?)),
            Some(other) => return Err(unknown(BASIC_SOURCE, other, "URL, USER_INFO or SASL_INHERIT")),
        };
        let bearer = match bearer.as_deref() {
            None => settings.take("bearer.auth.token").map(|token| static_token(&token)).transpose()?,
            Some("STATIC_TOKEN") => Some(static_token(&needed(settings, "bearer.auth.token")?)?),
            Some("OAUTHBEARER") => Some(provider(provider_keys(settings, all)?)?),
            Some("SASL_OAUTHBEARER_INHERIT") => Some(provider(all.clone())?),
            Some(other) => {
                return Err(unknown(
                    BEARER_SOURCE,
                    other,
                    "STATIC_TOKEN, OAUTHBEARER or SASL_OAUTHBEARER_INHERIT",
                ));
            }
        };
        if basic.is_some() && bearer.is_some() {
            return Err(Error::Config("set either basic.auth.* or bearer.auth.*, not both".to_owned()));
        }
        Ok(basic.or(bearer).unwrap_or(Login::OfUrl))
    }

    /// May wait for an identity provider.
    pub fn header(&self) -> Result<Option<String>, Error> {
        Ok(match self {
            Login::OfUrl => None,
            Login::Header(header) => Some(header.clone()),
            Login::Provider(login) => login.token()?.map(|token| format!("Bearer {token}")),
        })
    }
}

pub(crate) fn basic_header(user_info: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(user_info))
}

fn user_info(text: &str) -> Result<Login, Error> {
    match text.contains(':') {
        true => Ok(Login::basic(text)),
        false => Err(Error::Config("basic.auth.user.info must be USER:PASSWORD".to_owned())),
    }
}

fn static_token(token: &str) -> Result<Login, Error> {
    match token.bytes().all(|byte| byte.is_ascii_graphic()) {
        true => Ok(Login::bearer(token)),
        false => {
            Err(Error::Config("bearer.auth.token must be one token, without the word Bearer".to_owned()))
        }
    }
}

fn provider(mut properties: Properties) -> Result<Login, Error> {
    properties.insert("sasl.mechanism".to_owned(), "OAUTHBEARER".to_owned());
    Ok(Login::Provider(sasl::Login::new(&properties)?))
}

/// The keys of a Kafka client that asks the same provider. Java's system properties, such as its trust store, stay.
fn provider_keys(settings: &mut Settings, all: &Properties) -> Result<Properties, Error> {
    let mut keys = all.clone();
    keys.retain(|key, _| key.starts_with("javax.") || key.starts_with("org.apache.kafka."));
    for (own, of_kafka) in [
        ("bearer.auth.issuer.endpoint.url", "token.endpoint.url"),
        ("bearer.auth.client.id", "client.credentials.client.id"),
        ("bearer.auth.client.secret", "client.credentials.client.secret"),
    ] {
        keys.insert(format!("sasl.oauthbearer.{of_kafka}"), needed(settings, own)?);
    }
    keys.extend(settings.take("bearer.auth.scope").map(|scope| ("sasl.oauthbearer.scope".to_owned(), scope)));
    Ok(keys)
}

fn needed(settings: &mut Settings, key: &str) -> Result<String, Error> {
    settings
        .take(key)
        .ok_or_else(|| Error::Config(format!("authentication to the schema registry needs {key}")))
}

fn unknown(key: &str, given: &str, known: &str) -> Error {
    Error::Config(format!("{key} must be {known}, not '{given}'"))
}
