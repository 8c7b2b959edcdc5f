//! The header `Authorization`: a fixed one, one from the URL, or a token from OAuth's client credentials grant.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine};
use connect_api::{ConfigError, Error, Result};
use http_client::http::{HeaderValue, Method};
use percent_encoding::percent_decode_str;
use serde_json::Value as Json;
use url::Url;

use super::client::Wire;
use super::{Request, encode, excerpt, shown};

const AUTHORIZATION: &str = "authorization";
const TOKEN_SECONDS_MAX: u64 = 86_400;

pub enum Login {
    /// The user and the password in the URL, if it has them.
    OfUrl,
    Header(String),
    OAuth(Box<Provider>),
}

/// How to ask for a token.
pub struct OAuth<'a> {
    pub url: Url,
    /// The id and the secret, each with its name in a form.
    pub client: [(&'a str, &'a str); 2],
    /// Whether the id and the secret are in the form, and not in a header.
    pub is_client_in_form: bool,
    /// The grant type and the scope. Empty values are left out.
    pub form: Vec<(&'a str, &'a str)>,
    pub headers: Vec<(String, String)>,
    pub token_property: &'a str,
}

pub struct Provider {
    request: Request,
    token_property: String,
    /// The header, and the time to renew it.
    token: Mutex<Option<(String, Instant)>>,
}

impl Login {
    pub fn basic(user: &str, password: &str) -> Login {
        Login::Header(basic(user, password))
    }

    /// A whole header from the key `key`.
    pub fn header(key: &str, value: String) -> Result<Login, ConfigError> {
        match HeaderValue::try_from(&value) {
            Ok(_) => Ok(Login::Header(value)),
            Err(_) => Err(ConfigError::about(key, format!("{key} must be one line of text."))),
        }
    }

    pub fn oauth(
        OAuth { url, client, is_client_in_form, mut form, mut headers, token_property }: OAuth,
    ) -> Login {
        if is_client_in_form {
            form.extend(client);
        } else {
            headers.push((AUTHORIZATION.to_owned(), basic(client[0].1, client[1].1)));
        }
        if !headers.iter().any(|(name, _)| name == "content-type") {
            headers.push(("content-type".to_owned(), "application/x-www-form-urlencoded".to_owned()));
        }
        form.retain(|(_, value)| !value.is_empty());
        let form: Vec<_> =
            form.iter().map(|(name, value)| format!("{}={}", encode(name), encode(value))).collect();
        let request = Request { method: Method::POST, url, headers, body: Some(form.join("&").into()) };
        Login::OAuth(Box::new(Provider {
            request,
            token_property: token_property.to_owned(),
            token: Mutex::default(),
        }))
    }

    /// May wait for the identity provider.
    pub(super) fn sign(&self, mut request: Request, wire: &Wire) -> Result<Request> {
        let decoded = |text| percent_decode_str(text).decode_utf8_lossy();
        let header = match self {
            Login::OfUrl if request.url.username().is_empty() && request.url.password().is_none() => {
                return Ok(request);
            }
            Login::OfUrl => {
                basic(&decoded(request.url.username()), &decoded(request.url.password().unwrap_or_default()))
            }
            Login::Header(header) => header.clone(),
            Login::OAuth(provider) => provider.header(wire)?,
        };
        request.headers.retain(|(name, _)| name != AUTHORIZATION);
        request.headers.push((AUTHORIZATION.to_owned(), header));
        Ok(request)
    }

    /// Returns whether the next request gets a new token.
    pub(super) fn forget_token(&self) -> bool {
        matches!(self, Login::OAuth(provider) if provider.token().take().is_some())
    }
}

fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}")))
}

impl Provider {
    fn token(&self) -> MutexGuard<'_, Option<(String, Instant)>> {
        self.token.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn header(&self, wire: &Wire) -> Result<String> {
        let mut token = self.token();
        match &*token {
            Some((header, renew_at)) if Instant::now() < *renew_at => Ok(header.clone()),
            _ => Ok(token.insert(self.ask(wire)?).0.clone()),
        }
    }

    fn ask(&self, wire: &Wire) -> Result<(String, Instant)> {
        let response = wire.exchange(&self.request)?;
        let answer: Json = serde_json::from_slice(&response.body).unwrap_or_default();
        let provider = format!("The identity provider {}", shown(&self.request.url));
        if !response.is_success() {
            // The rest of the body may repeat the secret.
            let code = excerpt(answer["error"].as_str().unwrap_or("no reason is given"));
            let text = format!("{provider} responds with {}: {code}", response.status);
            return Err(match response.status {
                408 | 429 | 500.. => Error::retriable(text),
                _ => Error::failed(format_args!("{text}. Check the oauth2.* keys.")),
            });
        }
        let token = answer[&self.token_property].as_str();
        let token =
            token.filter(|token| !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic()));
        let missing =
            || Error::failed(format_args!("{provider} has sent no token in '{}'.", self.token_property));
        // Some providers send the number as text.
        let seconds = answer["expires_in"].as_u64().or_else(|| answer["expires_in"].as_str()?.parse().ok());
        let lifetime = Duration::from_secs(seconds.unwrap_or(u64::MAX).min(TOKEN_SECONDS_MAX));
        Ok((format!("Bearer {}", token.ok_or_else(missing)?), Instant::now() + lifetime * 4 / 5))
    }
}
