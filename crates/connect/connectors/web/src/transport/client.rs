//! One request with limits of time and size. The HTTP client blocks, so it runs on another thread and a task can always stop.
//!
//! A redirect is followed only within the same scheme, host and port, so no login reaches another server.

use std::sync::Arc;
use std::time::Duration;

use connect_api::{Bytes, ConfigError, Error, Properties, Result};
use http_client::Proxy;
use http_client::http::Method;
use url::{Position, Url};

use super::{Login, retry_after, shown};
use crate::json_size::has_too_many_values;

const REDIRECTS_MAX: usize = 5;
const EXCERPT_CHARACTERS_MAX: usize = 500;

#[derive(Clone)]
pub struct Request {
    pub method: Method,
    pub url: Url,
    /// The names are in lower case.
    pub headers: Vec<(String, String)>,
    pub body: Option<Bytes>,
}

pub struct Response {
    pub status: u16,
    pub retry_after: Option<Duration>,
    pub body: Vec<u8>,
    /// The body has more than `Options::answer_bytes_max`, or too many values for that size. The rest is dropped.
    pub is_cut: bool,
    location: Option<String>,
}

impl Response {
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// The status and the start of the body, for an error.
    pub fn describe(&self, url: &Url) -> String {
        let (server, status) = (shown(url), self.status);
        match status {
            300..400 => format!("{server} redirects with {status}. Configure the URL to which it leads"),
            _ => {
                format!("{server} responds with {status}: {}", excerpt(&String::from_utf8_lossy(&self.body)))
            }
        }
    }
}

/// The start of a server's text, in one line.
pub fn excerpt(text: &str) -> String {
    text.chars().take(EXCERPT_CHARACTERS_MAX).map(|one| if one.is_control() { ' ' } else { one }).collect()
}

pub struct Options {
    pub connect_time: Duration,
    /// The longest silence of the server.
    pub read_time: Duration,
    pub request_time: Duration,
    pub idle_time: Duration,
    pub answer_bytes_max: u64,
    /// The key that errors about TLS name, and the `ssl.*` settings. `None` if no URL is https.
    pub tls: Option<(&'static str, Properties)>,
    pub proxy: Option<Proxy>,
    pub login: Login,
}

/// The proxy in the key `key`. An empty host means none.
pub fn proxy(
    key: &str,
    host: &str,
    port: i64,
    user: &str,
    password: &str,
) -> Result<Option<Proxy>, ConfigError> {
    if host.is_empty() {
        return Ok(None);
    }
    let proxy = u16::try_from(port).ok().and_then(|port| Proxy::new(host, port, user, password));
    proxy.map(Some).ok_or_else(|| {
        ConfigError::about(key, format!("{key} must be a host name, and needs a port from 1 to 65535."))
    })
}

#[derive(Clone)]
pub struct Client {
    shared: Arc<(Wire, Login)>,
    /// About TLS settings that have no effect.
    pub warnings: Vec<String>,
}

impl Client {
    pub fn new(options: Options) -> Result<Client, ConfigError> {
        let mut trust = None;
        let mut warnings = Vec::new();
        if let Some((key, settings)) = &options.tls {
            let loaded =
                tls::ClientTls::load(settings).map_err(|error| ConfigError::about(key, error.to_string()))?;
            warnings = loaded.warnings;
            trust = Some(loaded.config);
        }
        let client = http_client::Client::new(http_client::Options {
            tls: trust,
            proxy: options.proxy,
            connect_timeout: options.connect_time,
            read_timeout: Some(options.read_time),
            idle_timeout: Some(options.idle_time),
            ..Default::default()
        });
        let wire = Wire { client, timeout: options.request_time, answer_bytes_max: options.answer_bytes_max };
        Ok(Client { shared: Arc::new((wire, options.login)), warnings })
    }

    /// Every status is a response. An error is retriable if the server or the identity provider has not answered.
    pub async fn send(&self, request: Request) -> Result<Response> {
        let shared = Arc::clone(&self.shared);
        let sending = tokio::task::spawn_blocking(move || {
            let (wire, login) = &*shared;
            let response = wire.follow(login.sign(request.clone(), wire)?)?;
            if response.status == 401 && login.forget_token() {
                return wire.follow(login.sign(request, wire)?);
            }
            Ok(response)
        });
        sending.await.map_err(Error::failed)?
    }
}

/// Sends requests as they are, and blocks.
pub(super) struct Wire {
    client: http_client::Client,
    timeout: Duration,
    answer_bytes_max: u64,
}

impl Wire {
    fn follow(&self, mut request: Request) -> Result<Response> {
        for _ in 0..REDIRECTS_MAX {
            let response = self.exchange(&request)?;
            // The other redirects turn a request into a GET, which would drop its records.
            let keeps_request =
                matches!((response.status, &request.method), (307 | 308, _) | (301..=303, &Method::GET));
            let target = response.location.as_ref().and_then(|location| request.url.join(location).ok());
            match target.filter(|target| keeps_request && target.origin() == request.url.origin()) {
                Some(target) => request.url = target,
                None => return Ok(response),
            }
        }
        self.exchange(&request)
    }

    pub(super) fn exchange(&self, request: &Request) -> Result<Response> {
        let url = &request.url;
        let uri = format!("{}://{}", url.scheme(), &url[Position::BeforeHost..Position::AfterQuery]);
        let mut head = http_client::http::Request::builder().method(request.method.clone()).uri(uri);
        for (name, value) in &request.headers {
            head = head.header(name, value);
        }
        let sent = self.client.send(head, request.body.as_deref(), self.timeout);
        let (head, body) = sent.map_err(|error| explain(url, error))?.into_parts();
        let mut body = body.read_prefix(self.answer_bytes_max + 1).map_err(|error| explain(url, error))?;
        let is_dense = has_too_many_values(&body, self.answer_bytes_max as usize);
        if is_dense {
            // What remains is enough for an error message, and no caller parses it into a large tree.
            body.truncate(4 * EXCERPT_CHARACTERS_MAX);
        }
        let header = |name| head.headers.get(name).and_then(|value| value.to_str().ok());
        Ok(Response {
            status: head.status.as_u16(),
            retry_after: header("retry-after").and_then(|text| retry_after(text, jiff::Timestamp::now())),
            location: header("location").map(str::to_owned),
            is_cut: is_dense || body.len() as u64 > self.answer_bytes_max,
            body,
        })
    }
}

fn explain(url: &Url, error: http_client::Error) -> Error {
    let reason = match error {
        http_client::Error::InvalidRequest(error) => {
            return Error::data(format_args!("The request is not valid HTTP: {error}"));
        }
        http_client::Error::Timeout { .. } => "has not responded in time".to_owned(),
        http_client::Error::InvalidUrl(_) => "cannot be asked for this URL".to_owned(),
        http_client::Error::Tls(reason) => format!("fails the TLS handshake: {reason}"),
        other => format!("cannot be reached: {other}"),
    };
    Error::retriable(format_args!("{} {reason}", shown(url)))
}
