//! The URL of a key set or of a token endpoint: requests with limits of time and size, retries, and errors in plain words.

use std::time::{Duration, Instant};

use http_client::http::{Request, Uri, request};
use http_client::{Client, Error as Failure, Retries};
use serde_json::Value;

use super::trust::trust;
use crate::error::printable;
use crate::jaas::Options;
use crate::properties::{DOCUMENT_BYTES_MAX, number};
use crate::{Error, Properties};

const REDIRECTS_MAX: u32 = 5;
const DAY_MS: i64 = 86_400_000;

pub(super) struct Endpoint {
    key: &'static str,
    uri: Uri,
    /// The URL without user, password and query.
    shown: String,
    client: Client,
    timeout: Duration,
    retries: Retries,
    retry_time: Duration,
}

impl Endpoint {
    /// `retry` names the settings of the initial backoff and of the time for all retries.
    pub fn new(
        key: &'static str,
        (scheme, rest): (&str, &str),
        retry: [&str; 2],
        properties: &Properties,
        options: &Options,
    ) -> Result<Endpoint, Error> {
        let uri = format!("{scheme}:{rest}").parse::<Uri>().ok();
        let uri = uri.filter(|uri| uri.host().is_some_and(|host| !host.is_empty()));
        let uri = uri.filter(|_| scheme == "https" || scheme == "http").ok_or_else(|| {
            Error::Config(format!("{key} is not a valid URL. It must begin with https://, http:// or file:"))
        })?;
        let time = |key: &str, default: i64, least: i64| {
            number(properties, key, default, least..=i64::MAX)
                .map(|ms| Duration::from_millis(ms.min(DAY_MS) as u64))
        };
        let connect_timeout = time("sasl.login.connect.timeout.ms", 10_000, 1)?;
        let timeout = connect_timeout + time("sasl.login.read.timeout.ms", 10_000, 1)?;
        let client = Client::new(http_client::Options {
            tls: (scheme == "https").then(|| trust(key, properties, options)).transpose()?,
            connect_timeout,
            idle_timeout: None,
            redirects_max: REDIRECTS_MAX,
            is_https_only: scheme == "https",
            accept: Some("application/json".to_owned()),
            ..Default::default()
        });
        let initial_backoff = time(retry[0], 100, 0)?.max(Duration::from_millis(1));
        let authority = uri.authority().and_then(|it| it.as_str().rsplit('@').next()).unwrap_or_default();
        Ok(Endpoint {
            key,
            shown: format!("{scheme}://{authority}{}", uri.path()),
            uri,
            client,
            timeout,
            // Only `retry_time` ends the retries.
            retries: Retries::new(u64::MAX, initial_backoff, Duration::MAX),
            retry_time: time(retry[1], 10_000, 0)?,
        })
    }

    pub fn shown(&self) -> &str {
        &self.shown
    }

    /// Repeats `attempt` while its error is retriable, with exponential backoff.
    pub fn with_retries<T>(&self, attempt: impl Fn() -> Result<T, Error>) -> Result<T, Error> {
        let start = Instant::now();
        let mut retries = self.retries;
        loop {
            let outcome = attempt();
            let left = self.retry_time.saturating_sub(start.elapsed());
            let may_retry = !left.is_zero() && outcome.as_ref().is_err_and(Error::is_retriable);
            match retries.next_backoff() {
                Some(backoff) if may_retry => std::thread::sleep(backoff.min(left)),
                _ => return outcome,
            }
        }
    }

    pub fn get(&self) -> Result<Vec<u8>, Error> {
        self.send(Request::get(&self.uri), None)
    }

    /// Sends a form. It holds secrets, so it does not follow a redirect.
    pub fn post(&self, form: &str, authorization: Option<&str>) -> Result<Vec<u8>, Error> {
        let mut head = Request::post(&self.uri);
        if let Some(value) = authorization {
            head = head.header("Authorization", value);
        }
        let head = head
            .header("Cache-Control", "no-cache")
            .header("Content-Type", "application/x-www-form-urlencoded");
        self.send(head, Some(form.as_bytes()))
    }

    fn send(&self, head: request::Builder, body: Option<&[u8]>) -> Result<Vec<u8>, Error> {
        let response = self.client.send(head, body, self.timeout).map_err(|error| self.explain(error))?;
        let status = response.status();
        let body = response.into_body().read(DOCUMENT_BYTES_MAX);
        if !status.is_success() {
            let text =
                self.says(&format!("responds with {status}{}", oauth_error(&body.unwrap_or_default())));
            return Err(match status.as_u16() {
                408 | 429 | 500 | 502..=504 | 506.. => Error::Unavailable(text),
                400 | 401 | 403 => Error::Refused(text),
                _ => Error::Config(text),
            });
        }
        let body = body.map_err(|error| self.explain(error))?;
        if body.trim_ascii().is_empty() {
            return Err(Error::Unavailable(self.says("has sent an empty response")));
        }
        Ok(body)
    }

    fn explain(&self, error: Failure) -> Error {
        let wrong = |what: &str| Error::Config(self.says(what));
        match error {
            Failure::BodyTooLarge(_) => wrong("has sent more than 1 MiB"),
            Failure::HttpsOnly => wrong("redirects from https to http, which is not safe"),
            Failure::TlsRequired => wrong("redirects to https: use that URL"),
            Failure::TooManyRedirects => wrong(&format!("redirects more than {REDIRECTS_MAX} times")),
            Failure::Timeout { .. } => Error::Unavailable(self.says(
                "has not responded in time (sasl.login.connect.timeout.ms, sasl.login.read.timeout.ms)",
            )),
            Failure::Tls(reason) => wrong(&format!(
                "fails the TLS handshake (its ssl.* settings are options in sasl.jaas.config): {reason}"
            )),
            Failure::Io(error) => Error::Unavailable(self.says(&format!("cannot be reached: {error}"))),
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
