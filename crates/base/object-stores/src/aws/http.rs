//! Blocking HTTP for the S3 sink and the sources of credentials. Redirects are not followed and the environment's proxy is
//! not used, so a signature or a token reaches only the configured addresses.

use std::time::Duration;

use http_client::http::{HeaderMap, Request};
use http_client::{Client, Options, Proxy};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use quick_xml::events::Event;
use url::Url;

use crate::{Error, Result};

const ANSWER_BYTES_MAX: u64 = 32 << 20;
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

pub type Headers = Vec<(&'static str, String)>;

pub struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: String,
}

impl Answer {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// The text of the first XML element with this name.
    pub fn element(&self, name: &str) -> Option<String> {
        element(&self.body, name)
    }

    /// The code of an error. S3 can send one with the status 200.
    pub fn code(&self) -> String {
        self.element("Error").and(self.element("Code")).unwrap_or_default()
    }

    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status) && self.code().is_empty()
    }

    /// Whether the same request may succeed later.
    pub fn is_transient(&self) -> bool {
        const CODES: [&str; 10] = [
            "SlowDown",
            "InternalError",
            "ServiceUnavailable",
            "RequestTimeout",
            "Throttling",
            "OperationAborted",
            "ConditionalRequestConflict",
            "IDPCommunicationError",
            "ExpiredToken",
            "BadDigest",
        ];
        matches!(self.status, 408 | 429 | 500 | 502..) || CODES.contains(&&*self.code())
    }

    /// `what` is the start of the sentence.
    pub fn error(&self, what: &str) -> Error {
        let code = self.code();
        let advice = match (&*code, self.status) {
            ("NoSuchBucket", _) => " Create the bucket, or correct its name.",
            ("InvalidAccessKeyId" | "SignatureDoesNotMatch", _) => " Check the access key and its secret.",
            ("AuthorizationHeaderMalformed", _) | (_, 300..400) => " Check the region and the URL.",
            (_, 403) => " Check the permissions of the credentials, and this machine's clock.",
            _ => "",
        };
        // The message for a wrong signature can repeat the request.
        let said = self.element("Message").filter(|_| code != "SignatureDoesNotMatch").unwrap_or_default();
        let said: String = format!("{code} {said}").chars().filter(|it| !it.is_control()).take(300).collect();
        let said = format!("{} {said}", self.status);
        let message = format!("{what}: {}.{advice}", said.trim_end_matches([' ', '.']));
        if self.is_transient() { Error::Failed(message) } else { Error::Refused(message) }
    }
}

/// The text of the first XML element with this name. `None` also for an element that is cut off.
pub fn element(xml: &str, name: &str) -> Option<String> {
    let mut reader = quick_xml::Reader::from_str(xml);
    reader.config_mut().allow_dangling_amp = true;
    reader.config_mut().expand_empty_elements = true;
    let text = loop {
        match reader.read_event().ok()? {
            Event::Start(tag) if tag.local_name().as_ref() == name => {
                break reader.read_text(tag.name()).ok()?;
            }
            Event::Eof => return None,
            _ => {}
        }
    };
    Some(quick_xml::escape::unescape(&text).as_deref().unwrap_or(&text).trim().to_owned())
}

#[derive(Clone)]
pub struct Http {
    client: Client,
    /// Where the trusted certificates come from, for messages.
    trust: &'static str,
    /// About settings that have no effect.
    pub warnings: Vec<String>,
}

impl Http {
    /// `ssl` has the `ssl.*` settings, if any address may be `https`.
    pub fn new(ssl: Option<&tls::Properties>, trust: &'static str, proxy: Option<Proxy>) -> Result<Http> {
        let loaded =
            ssl.map(tls::ClientTls::load).transpose().map_err(|error| Error::Refused(error.to_string()))?;
        let (tls, warnings) = loaded.map(|tls| (Some(tls.config), tls.warnings)).unwrap_or_default();
        Ok(Http { client: Client::new(Options { tls, proxy, ..Options::default() }), trust, warnings })
    }

    pub fn send(
        &self,
        method: &str,
        url: &Url,
        headers: HeaderMap,
        body: &[u8],
        time: Duration,
    ) -> Result<Answer> {
        let mut request = Request::builder().method(method).uri(url.as_str());
        if let Some(own) = request.headers_mut() {
            *own = headers;
        }
        let sent = match method {
            "PUT" if !body.is_empty() => self.client.upload(request, body, time),
            "PUT" | "POST" => self.client.send(request, Some(body), time),
            _ => self.client.send(request, None, time),
        };
        let failed = |error| explain(url, self.trust, error);
        let (head, body) = sent.map_err(failed)?.into_parts();
        let body = body.read(ANSWER_BYTES_MAX).map_err(failed)?;
        Ok(Answer {
            status: head.status.as_u16(),
            headers: head.headers,
            body: String::from_utf8_lossy(&body).into(),
        })
    }
}

pub(super) fn invalid_request(url: &Url) -> Error {
    let origin = url.origin().ascii_serialization();
    Error::Refused(format!("A setting has a character that a request to {origin} cannot have."))
}

fn explain(url: &Url, trust: &str, error: http_client::Error) -> Error {
    let origin = url.origin().ascii_serialization();
    match error {
        http_client::Error::InvalidRequest(_) | http_client::Error::InvalidUrl(_) => invalid_request(url),
        http_client::Error::Timeout { .. } => Error::Failed(format!("{origin} has not responded in time.")),
        http_client::Error::Tls(reason) => {
            Error::Refused(format!("The TLS handshake with {origin} fails ({trust}): {reason}"))
        }
        other => Error::Failed(format!("{origin} cannot be reached: {other}")),
    }
}

/// `name` is the key or the variable that has the text.
pub fn parse_url(name: &str, text: &str) -> Result<Url> {
    // As in the AWS SDK, an address without a scheme is https.
    let text = if text.contains("://") { text.to_owned() } else { format!("https://{text}") };
    let url = Url::parse(&text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.filter(|url| url.username().is_empty() && url.password().is_none()).ok_or_else(|| {
        Error::Refused(format!(
            "{name} must be a URL such as http://localhost:9000, without a user or a password"
        ))
    })
}

/// `a=1&b=2`
pub fn form(pairs: &[(&str, &str)]) -> String {
    let pair = |(name, value): &(&str, &str)| {
        format!("{}={}", utf8_percent_encode(name, RESERVED), utf8_percent_encode(value, RESERVED))
    };
    pairs.iter().map(pair).collect::<Vec<_>>().join("&")
}
