//! A request as the handlers see it, and their answer.

use axum::body::Bytes;
use axum::http::header::{CONTENT_TYPE, HOST};
use axum::http::request::Parts;
use connect_cluster::Error;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde::Serialize;
use serde_json::Value;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// The parameter with which a worker of Barnabas says that it passes on any field of the answer.
pub const EXTENDED: &str = "extended";

pub struct Call {
    pub head: Parts,
    pub body: Bytes,
}

pub struct Answer {
    pub status: u16,
    /// Null means no body.
    pub body: Value,
}

pub type Outcome = Result<Answer, Error>;

/// An answer with a JSON body, or without a body for `()`.
pub fn answer(status: u16, body: impl Serialize) -> Outcome {
    Ok(Answer {
        status,
        body: serde_json::to_value(body).map_err(|error| Error::new(500, error.to_string()))?,
    })
}

/// Makes a name fit for one segment of a path.
pub fn escape(name: &str) -> String {
    utf8_percent_encode(name, ESCAPED).to_string()
}

fn unescape(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// The segments of a path, each decoded once. Slashes at its ends do not count.
pub fn segments(path: &str) -> Vec<String> {
    Some(path.trim_matches('/'))
        .filter(|path| !path.is_empty())
        .into_iter()
        .flat_map(|path| path.split('/'))
        .map(unescape)
        .collect()
}

impl Call {
    /// All values of a parameter of the query.
    pub fn parameters(&self, name: &str) -> Vec<String> {
        let pairs = self
            .head
            .uri
            .query()
            .unwrap_or_default()
            .split('&')
            .map(|it| it.split_once('=').unwrap_or((it, "")));
        pairs.filter(|(key, _)| *key == name).map(|(_, value)| unescape(value)).collect()
    }

    pub fn parameter(&self, name: &str) -> Option<String> {
        self.parameters(name).into_iter().next()
    }

    /// As in Java, every value but `true` is false.
    pub fn flag(&self, name: &str) -> Option<bool> {
        self.parameter(name).map(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Whether a worker of Kafka may have forwarded the request. It refuses an answer with a field that it does not know.
    pub fn needs_kafkas_fields(&self) -> bool {
        self.flag("forward").is_some() && self.flag(EXTENDED) != Some(true)
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }

    pub fn host(&self) -> Option<&str> {
        self.header(HOST.as_str())
    }

    /// Refuses a body that would take too much memory as JSON, and holds that memory until the result is dropped.
    pub fn reserve_json(&self) -> Result<gateway::BodyMemory, Error> {
        // `json` reports a body that is no text.
        let text = text::decode(&self.body).unwrap_or_default();
        gateway::reserve_json(text.as_bytes())
            .map_err(|error| Error::new(error.status.as_u16(), error.message))
    }

    pub fn json(&self) -> Result<Value, Error> {
        let is_json = |kind: &str| {
            kind.split(';').next().is_some_and(|it| it.trim().eq_ignore_ascii_case("application/json"))
        };
        if !self.header(CONTENT_TYPE.as_str()).is_none_or(is_json) {
            return Err(Error::new(415, "HTTP 415 Unsupported Media Type"));
        }
        text::json::parse(&self.body)
            .map_err(|fault| Error::new(400, format!("The body is not valid JSON: {fault}")))
    }
}
