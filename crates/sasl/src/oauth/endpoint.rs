//! The URL of a key set or of a token endpoint: requests with limits of time and size, retries, and errors in plain words.

use std::time::{Duration, Instant};

use percent_encoding::percent_decode_str;
use serde_json::Value;
use ureq::http::{Response, Uri};
use ureq::{Agent, Body};

use super::https;
use crate::error::printable;
use crate::jaas::{Options, check_allowed};
use crate::properties::{DOCUMENT_BYTES_MAX, get, number};
use crate::{Error, Properties};

const REDIRECTS_MAX: u32 = 5;
const DAY_MS: i64 = 86_400_000;

pub(super) enum Location {
    File(String),
    Http(Box<Endpoint>),
}

pub(super) struct Endpoint {
    key: &'static str,
    uri: Uri,
    /// The URL without user, password and query.
    shown: String,
    agent: Agent,
    first_pause: Duration,
    retry_time: Duration,
}

impl Endpoint {
    /// Reads the URL in the setting `key`. `retry` names the settings of the first pause and of the time for all retries.
    pub fn locate(
        key: &'static str,
        retry: [&str; 2],
        properties: &Properties,
        options: &Options,
    ) -> Result<Location, Error> {
        let url = get(properties, key).unwrap_or_default();
        check_allowed(properties, "urls", key, url)?;
        let (scheme, rest) = url.split_once(':').unwrap_or_default();
        let scheme = scheme.to_ascii_lowercase();
        if scheme == "file" {
            let path = rest.strip_prefix("//localhost").or(rest.strip_prefix("//")).unwrap_or(rest);
            return Ok(Location::File(percent_decode_str(path).decode_utf8_lossy().into_owned()));
        }
        let uri = format!("{scheme}:{rest}").parse::<Uri>().ok();
        let uri = uri.filter(|uri| uri.host().is_some_and(|host| !host.is_empty()));
        let uri = uri.filter(|_| scheme == "https" || scheme == "http").ok_or_else(|| {
            Error::Config(format!("{key} is not a valid URL. It must begin with https://, http:// or file:"))
        })?;
        let time = |key: &str, default: i64, least: i64| {
            number(properties, key, default, least..=i64::MAX)
                .map(|ms| Duration::from_millis(ms.min(DAY_MS) as u64))
        };
        let connect = time("sasl.login.connect.timeout.ms", 10_000, 1)?;
        let config = Agent::config_builder()
            .timeout_connect(Some(connect))
            .timeout_global(Some(connect + time("sasl.login.read.timeout.ms", 10_000, 1)?))
            .https_only(scheme == "https")
            .max_redirects(REDIRECTS_MAX)
            .http_status_as_error(false)
            .max_idle_connections(0)
            .proxy(None)
            .user_agent("barnabas")
            .accept("application/json")
            .build();
        let trust = (scheme == "https").then(|| https::trust(key, properties, options)).transpose()?;
        let authority = uri.authority().and_then(|it| it.as_str().rsplit('@').next()).unwrap_or_default();
        Ok(Location::Http(Box::new(Endpoint {
            key,
            shown: format!("{scheme}://{authority}{}", uri.path()),
            uri,
            agent: https::agent(config, trust),
            first_pause: time(retry[0], 100, 0)?.max(Duration::from_millis(1)),
            retry_time: time(retry[1], 10_000, 0)?,
        })))
    }

    pub fn shown(&self) -> &str {
        &self.shown
    }

    /// Repeats `attempt` while its error is retriable, with pauses that double.
    pub fn with_retries<T>(&self, attempt: impl Fn() -> Result<T, Error>) -> Result<T, Error> {
        let (start, mut pause) = (Instant::now(), self.first_pause);
        loop {
            let outcome = attempt();
            let left = self.retry_time.saturating_sub(start.elapsed());
            if left.is_zero() || !outcome.as_ref().is_err_and(Error::is_retriable) {
                return outcome;
            }
            std::thread::sleep(pause.min(left));
            pause = pause.saturating_mul(2);
        }
    }

    pub fn get(&self) -> Result<Vec<u8>, Error> {
        self.body(self.agent.get(&self.uri).call())
    }

    /// Sends a form. It holds secrets, so it does not follow a redirect.
    pub fn post(&self, form: &str, authorization: Option<&str>) -> Result<Vec<u8>, Error> {
        let mut request = self.agent.post(&self.uri).config().max_redirects(0).build();
        if let Some(value) = authorization {
            request = request.header("Authorization", value);
        }
        let request = request.header("Cache-Control", "no-cache");
        self.body(request.content_type("application/x-www-form-urlencoded").send(form))
    }

    fn body(&self, outcome: Result<Response<Body>, ureq::Error>) -> Result<Vec<u8>, Error> {
        let mut response = outcome.map_err(|error| self.explain(error))?;
        let status = response.status();
        let body = response.body_mut().with_config().limit(DOCUMENT_BYTES_MAX).read_to_vec();
        if !status.is_success() {
            let text = self.says(&format!("answers {status}{}", oauth_error(&body.unwrap_or_default())));
            return Err(match status.as_u16() {
                408 | 429 | 500 | 502..=504 | 506.. => Error::Unavailable(text),
                400 | 401 | 403 => Error::Refused(text),
                _ => Error::Config(text),
            });
        }
        let body = body.map_err(|error| self.explain(error))?;
        if body.trim_ascii().is_empty() {
            return Err(Error::Unavailable(self.says("has sent an empty answer")));
        }
        Ok(body)
    }

    fn explain(&self, error: ureq::Error) -> Error {
        let wrong = |what: &str| Error::Config(self.says(what));
        match error {
            ureq::Error::BodyExceedsLimit(_) => wrong("has sent more than 1 MiB"),
            ureq::Error::RequireHttpsOnly(_) => wrong("redirects from https to http, which is not safe"),
            ureq::Error::TlsRequired => wrong("redirects to https: use that URL"),
            ureq::Error::TooManyRedirects => wrong(&format!("redirects more than {REDIRECTS_MAX} times")),
            ureq::Error::Timeout(_) => Error::Unavailable(self.says(
                "has not answered in time (sasl.login.connect.timeout.ms, sasl.login.read.timeout.ms)",
            )),
            ureq::Error::Io(error) => match error.get_ref().and_then(|inner| inner.downcast_ref()) {
                Some(failure) => wrong(&format!(
                    "fails the TLS handshake (its ssl.* settings are options in sasl.jaas.config): {}",
                    tls::explain(failure)
                )),
                None => Error::Unavailable(self.says(&format!("cannot be reached: {error}"))),
            },
            other => {
                Error::Unavailable(self.says(&format!("cannot be read: {}", printable(&other.to_string()))))
            }
        }
    }

    pub fn says(&self, what: &str) -> String {
        format!("{}: {} {what}", self.key, self.shown)
    }
}

/// The fields of an error by RFC 6749. The rest of the body stays out of messages, because it may repeat the request.
fn oauth_error(body: &[u8]) -> String {
    let document: Value = serde_json::from_slice(body).unwrap_or_default();
    let fields = ["error", "error_description"].into_iter().filter_map(|name| document[name].as_str());
    fields.map(|text| format!(": {}", printable(text))).collect()
}
