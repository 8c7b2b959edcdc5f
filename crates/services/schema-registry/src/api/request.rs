//! A request with its path and query decoded.

use axum::body::Bytes;
use axum::http::{Method, Uri};
use gateway::ApiError;
use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;

use crate::subject::DEFAULT_CONTEXT;

/// The most JSON values in a body. The schema in it is one string.
const VALUES_MAX: usize = 300_000;

#[derive(Debug)]
pub struct Request {
    pub method: Method,
    /// The context that a path below `/contexts/{context}/` names.
    pub context: String,
    /// Whether the path names a context, which may be the default one. No other context answers such a request.
    pub names_context: bool,
    segments: Vec<String>,
    query: Vec<(String, String)>,
    pub body: Bytes,
    /// The `max.message.bytes` of the topic. It is known only for a large body.
    pub record_bytes_max: Option<usize>,
}

/// A context's name with its point, however it is written: `a`, `.a` or `:.a:`.
pub fn context_name(text: &str) -> String {
    format!(".{}", text.trim_matches(':').strip_prefix('.').unwrap_or(text.trim_matches(':')))
}

impl Request {
    pub fn new(method: Method, uri: &Uri, body: Bytes) -> Request {
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let mut segments: Vec<String> =
            uri.path().trim_matches('/').split_terminator('/').map(decode).collect();
        let mut context = DEFAULT_CONTEXT.to_owned();
        let names_context = segments.len() > 2 && segments[0] == "contexts";
        if names_context {
            context = context_name(&segments[1]);
            segments.drain(..2);
        }
        let pairs = uri
            .query()
            .unwrap_or_default()
            .split_terminator('&')
            .map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let query = pairs.map(|(name, value)| (decode(name), decode(&value.replace('+', " ")))).collect();
        Request { method, context, names_context, segments, query, body, record_bytes_max: None }
    }

    pub fn path(&self) -> Vec<&str> {
        self.segments.iter().map(String::as_str).collect()
    }

    /// Whether only the leader can answer.
    pub fn may_change(&self) -> bool {
        match self.method {
            Method::POST => matches!(self.path().as_slice(), ["subjects", _, "versions", ..]),
            Method::PUT | Method::DELETE => true,
            _ => false,
        }
    }

    /// Whether a change is harmless twice. A second deletion of the latest version would take another one.
    pub fn may_repeat(&self) -> bool {
        self.method != Method::DELETE
    }

    /// Whether the answer needs neither a parser nor a long list.
    pub fn is_quick(&self) -> bool {
        let is_one_thing = matches!(self.segments.as_slice(), [_, _, _, ..] | []) && self.segments.len() < 6;
        self.method == Method::GET && is_one_thing && self.text("format").is_none()
    }

    pub fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.query.iter().filter(move |pair| pair.0 == name).map(|pair| pair.1.as_str())
    }

    /// An empty parameter counts as missing.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.all(name).next().filter(|value| !value.is_empty())
    }

    pub fn flag(&self, name: &str) -> bool {
        self.text(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The items that `offset` and `limit` select. A negative limit means `limit_max`.
    pub fn page<T>(&self, items: impl IntoIterator<Item = T>, limit_max: usize) -> Result<Vec<T>, ApiError> {
        let number = |name| match self.text(name).map(str::parse::<i64>) {
            Some(Err(_)) => Err(ApiError::bad_request(format!("The parameter {name} must be a number."))),
            given => Ok(given.and_then(|number| usize::try_from(number.ok()?).ok())),
        };
        let limit =
            number("limit")?.filter(|limit| *limit > 0).map_or(limit_max, |limit| limit.min(limit_max));
        Ok(items.into_iter().skip(number("offset")?.unwrap_or(0)).take(limit).collect())
    }

    /// The body, also if an editor has saved it with a byte order mark or as UTF-16.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, ApiError> {
        let text = text::decode(&self.body)
            .map_err(|fault| ApiError::bad_request(format!("The body is no text: {fault}")))?;
        if text.trim().is_empty() {
            return Err(ApiError::new(422, "The request needs a body."));
        }
        gateway::check_json(text.as_bytes(), VALUES_MAX)?;
        axum::Json::from_bytes(text.as_bytes())
            .map(|json| json.0)
            .map_err(|error| ApiError::bad_request(error.body_text()))
    }
}
