//! One request to a registry with several URLs: failover, retries, limits of time and size.
//!
//! Redirects are not followed and no proxy is used, so a login reaches only the configured URLs.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use http_client::http::{Request, Uri};
use http_client::{Client, Options, Retries};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::Value;

use crate::login::basic_header;
use crate::settings::Settings;
use crate::{Error, URL_KEY};

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const TOO_LATE: &str = "has not responded in time";
const ANSWER_BYTES_MAX: u64 = 32 << 20;
const MESSAGE_CHARACTERS_MAX: usize = 4000;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

/// Makes a subject or another text fit for one segment of a path, or for a value in a query.
pub fn escape(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

pub(crate) struct Url {
    /// Without user, password and a `/` at the end.
    pub base: String,
    pub authorization: Option<String>,
}

impl Url {
    fn parse(text: &str) -> Option<Url> {
        let (scheme, rest) = text.split_once("://")?;
        let scheme = Some(scheme.to_ascii_lowercase()).filter(|it| it == "http" || it == "https")?;
        let (user_info, rest) = rest.rsplit_once('@').map_or((None, rest), |(info, rest)| (Some(info), rest));
        let base = format!("{scheme}://{}", rest.trim_end_matches('/'));
        let uri: Uri = base.parse().ok().filter(|_| !base.contains(['?', '#']))?;
        let host = uri.host().filter(|host| !host.is_empty())?;
        let has_bad_port = uri.port().is_none() && uri.authority()?.as_str() != host;
        let authorization = user_info.map(|info| basic_header(&percent_decode_str(info).decode_utf8_lossy()));
        (!has_bad_port).then_some(Url { base, authorization })
    }
}

pub(crate) struct Call<'a> {
    pub method: &'a str,
    pub path: &'a str,
    pub body: Option<String>,
    pub authorization: Option<String>,
}

/// Why one URL has given no answer.
struct Failure {
    reason: String,
    may_have_arrived: bool,
}

pub(crate) struct Transport {
    pub urls: Vec<Url>,
    pub has_certificate: bool,
    /// The URL that has answered last.
    current: AtomicUsize,
    client: Client,
    headers: Vec<(&'static str, String)>,
    retries: Retries,
}

impl Transport {
    pub fn new(settings: &mut Settings, warnings: &mut Vec<String>) -> Result<Transport, Error> {
        let list = settings.take("url").unwrap_or_default();
        let urls: Option<Vec<Url>> =
            list.split(',').map(str::trim).filter(|url| !url.is_empty()).map(Url::parse).collect();
        let urls = urls.filter(|urls| !urls.is_empty()).ok_or_else(|| {
            Error::Config(format!(
                "{URL_KEY} must be URLs such as http://localhost:8081, separated by commas"
            ))
        })?;
        let (mut trust, mut has_certificate) = (None, false);
        if urls.iter().any(|url| url.base.starts_with("https:")) {
            let ssl = settings.take_ssl();
            has_certificate =
                ssl.contains_key("ssl.keystore.location") || ssl.contains_key("ssl.keystore.key");
            let loaded = tls::ClientTls::load(&ssl);
            let loaded = loaded.map_err(|error| Error::Config(format!("schema.registry.ssl.*: {error}")))?;
            warnings.extend(loaded.warnings);
            trust = Some(loaded.config);
        }
        let client = Client::new(Options {
            tls: trust,
            connect_timeout: settings.milliseconds("http.connect.timeout.ms", 5000, 1)?,
            accept: Some(format!("{MEDIA_TYPE}, application/json")),
            ..Options::default()
        });
        let headers = [
            ("target-sr-cluster", "bearer.auth.logical.cluster"),
            ("confluent-identity-pool-id", "bearer.auth.identity.pool.id"),
        ];
        Ok(Transport {
            urls,
            has_certificate,
            current: AtomicUsize::new(0),
            client,
            headers: headers
                .into_iter()
                .filter_map(|(name, key)| Some((name, settings.take(key)?)))
                .collect(),
            retries: Retries::new(
                settings.number("max.retries", 3, 0)?.unsigned_abs().into(),
                settings.milliseconds("retries.wait.ms", 250, 0)?,
                Duration::MAX,
            ),
        })
    }

    /// Tries each URL in turn, in up to `1 + retries` rounds. A URL gets its share of the time that is left, so one that
    /// hangs does not hide the others.
    pub fn send(&self, call: &Call, deadline: Instant) -> Result<Value, Error> {
        let left = || deadline.saturating_duration_since(Instant::now());
        let mut retries = self.retries;
        let mut last = self.too_late();
        loop {
            let (first, count) = (self.current.load(Ordering::Relaxed), self.urls.len());
            for step in (0..count).take_while(|_| !left().is_zero()) {
                let index = (first + step) % count;
                let url = &self.urls[index];
                let failure = match self.attempt(url, call, left() / (count - step) as u32) {
                    Ok(answer) => {
                        self.current.store(index, Ordering::Relaxed);
                        return answer;
                    }
                    Err(failure) => failure,
                };
                last = Error::Unavailable(format!("the schema registry at {} {}", url.base, failure.reason));
                // A second DELETE of `latest` would delete another version.
                if failure.may_have_arrived && call.method == "DELETE" {
                    return Err(last);
                }
            }
            match retries.next_backoff() {
                Some(backoff) if backoff < left() => std::thread::sleep(backoff),
                _ => return Err(last),
            }
        }
    }

    pub fn too_late(&self) -> Error {
        Error::Unavailable(format!("the schema registry at {} {TOO_LATE}", self.urls[0].base))
    }

    fn attempt(&self, url: &Url, call: &Call, time: Duration) -> Result<Result<Value, Error>, Failure> {
        let mut request = Request::builder().method(call.method).uri(format!("{}{}", url.base, call.path));
        let authorization = call.authorization.as_ref().or(url.authorization.as_ref());
        let own = self.headers.iter().map(|(name, value)| (*name, value));
        for (name, value) in own.chain(authorization.map(|value| ("authorization", value))) {
            request = request.header(name, value);
        }
        if call.body.is_some() {
            request = request.header("content-type", MEDIA_TYPE);
        }
        let response =
            self.client.send(request, call.body.as_deref().map(str::as_bytes), time).map_err(explain)?;
        let status = response.status().as_u16();
        let bytes = response.into_body().read(ANSWER_BYTES_MAX).map_err(explain)?;
        let json = serde_json::from_slice::<Value>(&bytes);
        let failure = |reason| Err(Failure { reason, may_have_arrived: true });
        match (status, json) {
            (200..300, _) if bytes.is_empty() => Ok(Ok(Value::Null)),
            (200..300, Ok(json)) => Ok(Ok(json)),
            (200..300, Err(_)) => {
                failure("responds with something other than JSON: check the URL".to_owned())
            }
            (300..400, _) => failure("redirects: use the URL to which it leads".to_owned()),
            (408 | 429 | 500.., json) => {
                failure(format!("responds with {status}: {}", message(&json.unwrap_or_default())))
            }
            (_, json) => {
                let json = json.unwrap_or_default();
                let code = json["error_code"].as_i64().and_then(|code| code.try_into().ok());
                Ok(Err(Error::Refused {
                    status,
                    code: code.unwrap_or(status.into()),
                    message: message(&json),
                }))
            }
        }
    }
}

/// The text of an error, short and in one line.
fn message(body: &Value) -> String {
    let text = body["message"].as_str().unwrap_or("no reason is given");
    text.chars().take(MESSAGE_CHARACTERS_MAX).map(|it| if it.is_control() { ' ' } else { it }).collect()
}

fn explain(error: http_client::Error) -> Failure {
    let reason = match &error {
        http_client::Error::BodyTooLarge(_) => format!("has sent more than {ANSWER_BYTES_MAX} bytes"),
        http_client::Error::Timeout { .. } => TOO_LATE.to_owned(),
        http_client::Error::Tls(reason) => {
            format!("fails the TLS handshake (schema.registry.ssl.*): {reason}")
        }
        other => format!("cannot be reached: {other}"),
    };
    Failure { reason, may_have_arrived: error.may_have_arrived() }
}
