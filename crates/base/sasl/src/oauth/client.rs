//! The client's side: where its token comes from, and the exchange that sends it.

use std::sync::Arc;

use super::grant::Grant;
use super::location::Location;
use super::message::{self, SEPARATOR};
use super::refresh::TokenCache;
use super::unsecured::Unsecured;
use super::{TOKEN_URL, now_ms};
use crate::error::printable;
use crate::jaas::Jaas;
use crate::mechanism::{Mechanism, kafka_class};
use crate::properties::{get, read_text};
use crate::{Error, MskTokens, Properties};

const RETRY: [&str; 2] = ["sasl.login.retry.backoff.ms", "sasl.login.retry.backoff.max.ms"];

pub(crate) struct OAuthLogin {
    source: Source,
    extensions: String,
}

enum Source {
    Unsecured(Unsecured),
    /// It is read for each login, because another program replaces it.
    File(String),
    Endpoint(Grant, TokenCache),
    Given(String),
    Supplied(TokenSupplier),
    Msk(MskTokens),
}

type TokenSupplier = Box<dyn Fn() -> Result<String, String> + Send + Sync>;

impl OAuthLogin {
    pub fn new(properties: &Properties, jaas: &Jaas) -> Result<OAuthLogin, Error> {
        let options = jaas.options(Mechanism::OAuthBearer).unwrap_or_default();
        let is_unsecured = match kafka_class(properties, "sasl.login.callback.handler.class") {
            Some(class) => class == "OAuthBearerUnsecuredLoginCallbackHandler",
            None => options.keys().any(|key| key.starts_with("unsecuredLogin")),
        };
        if is_unsecured {
            let extensions = message::extensions(&options, "unsecuredLoginExtension_")?;
            return Ok(OAuthLogin { source: Source::Unsecured(Unsecured::new(&options)?), extensions });
        }
        if get(properties, TOKEN_URL).is_none() {
            return Err(Error::Config(format!(
                "The SASL mechanism OAUTHBEARER needs a token. Set {TOKEN_URL} to the token endpoint of your identity \
                 provider, or to file:/path/of/a/token"
            )));
        }
        let source = match Location::of(TOKEN_URL, RETRY, properties, &options)? {
            Location::File(path) => Source::File(path),
            Location::Http(endpoint) => {
                Source::Endpoint(Grant::new(endpoint, properties, &options)?, TokenCache::new(properties)?)
            }
        };
        Ok(OAuthLogin { source, extensions: message::extensions(&options, "extension_")? })
    }

    pub fn with_token(token: &str) -> Result<OAuthLogin, Error> {
        Ok(OAuthLogin { source: Source::Given(checked(token.to_owned())?), extensions: String::new() })
    }

    pub fn with_supplier(supplier: TokenSupplier) -> OAuthLogin {
        OAuthLogin { source: Source::Supplied(supplier), extensions: String::new() }
    }

    pub fn for_msk(tokens: MskTokens) -> OAuthLogin {
        OAuthLogin { source: Source::Msk(tokens), extensions: String::new() }
    }

    pub fn is_for_msk(&self) -> bool {
        matches!(self.source, Source::Msk(_))
    }

    pub fn token(&self) -> Result<String, Error> {
        Ok(match &self.source {
            Source::Unsecured(unsecured) => unsecured.token(now_ms()),
            Source::Given(token) => token.clone(),
            Source::Supplied(supplier) => checked(supplier().map_err(Error::Refused)?)?,
            Source::Msk(_) => {
                return Err(Error::Config(
                    "The tokens of MSK's IAM authentication go only to brokers".to_owned(),
                ));
            }
            Source::File(path) => read_token(TOKEN_URL, path)?,
            Source::Endpoint(grant, cache) => {
                cache.token(&now_ms, |has_valid_token| match has_valid_token {
                    true => grant.request(now_ms()),
                    false => grant.endpoint.with_retries(|| grant.request(now_ms())),
                })?
            }
        })
    }

    pub fn begin(self: &Arc<Self>, host: &str) -> Result<OAuthExchange, Error> {
        let token = match &self.source {
            Source::Msk(tokens) => tokens(host)?,
            _ => self.token()?,
        };
        Ok(OAuthExchange { login: self.clone(), state: State::New(message::write(&token, &self.extensions)) })
    }
}

fn checked(token: String) -> Result<String, Error> {
    if !message::is_token(&token) {
        return Err(Error::Config("The token has characters that a bearer token cannot have".to_owned()));
    }
    Ok(token)
}

pub(super) fn read_token(key: &str, path: &str) -> Result<String, Error> {
    let text = read_text(key, path)?;
    let token = text::trim(&text);
    if !message::is_token(token) {
        return Err(Error::Config(format!("{key}: {path} must contain a token and nothing else")));
    }
    Ok(token.to_owned())
}

pub(crate) struct OAuthExchange {
    login: Arc<OAuthLogin>,
    state: State,
}

enum State {
    New(Vec<u8>),
    Sent,
    Refused(String),
}

impl OAuthExchange {
    pub fn step(&mut self, from_server: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        match &mut self.state {
            State::New(message) => {
                let message = std::mem::take(message);
                self.state = State::Sent;
                Ok(Some(message))
            }
            State::Sent if from_server.is_empty() => Ok(None),
            // The challenge is an error. The server reports the failure when the client has acknowledged it.
            State::Sent => {
                if let Source::Endpoint(_, cache) = &self.login.source {
                    cache.distrust();
                }
                self.state = State::Refused(printable(&String::from_utf8_lossy(from_server)));
                Ok(Some(vec![SEPARATOR as u8]))
            }
            State::Refused(error) => {
                Err(Error::Refused(format!("The server has refused the token: {error}")))
            }
        }
    }
}
