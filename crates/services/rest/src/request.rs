//! What handlers read from a request: the names in its path, the address that the caller has used, and JSON.

use std::fmt;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{FromRequestParts, RawPathParams};
use axum::http::HeaderMap;
use axum::http::request::Parts;
use bytes::Bytes;
use gateway::{ApiError, Gateway};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::errors::{BAD_REQUEST, NOT_FOUND, UNPROCESSABLE};
use crate::limits::{ITEMS_MAX, REQUEST_BYTES_MAX};

/// The values of the placeholders in the path.
pub struct Names(RawPathParams);

impl FromRequestParts<Arc<Gateway>> for Names {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> Result<Names, ApiError> {
        let names = RawPathParams::from_request_parts(parts, gateway).await;
        names.map(Names).map_err(|rejection| ApiError::new(BAD_REQUEST, rejection.body_text()))
    }
}

impl Names {
    pub fn find(&self, placeholder: &str) -> Option<&str> {
        self.0.iter().find(|(name, _)| *name == placeholder).map(|(_, value)| value)
    }

    /// The value of a placeholder that the route has.
    pub fn text(&self, placeholder: &str) -> &str {
        self.find(placeholder).unwrap_or_default()
    }

    /// Like `text`. As in Confluent's proxy, a path with something else than a number names nothing.
    pub fn number(&self, placeholder: &str) -> Result<i32, ApiError> {
        let text = self.text(placeholder);
        text.parse()
            .map_err(|_| ApiError::new(NOT_FOUND, format!("{placeholder} must be a number, not {text:?}.")))
    }
}

/// The scheme and the host at which the caller has reached this server or the proxy before it. It only goes into the
/// links of responses.
pub fn origin(headers: &HeaderMap, gateway: &Gateway) -> String {
    let first = |name| Some(headers.get(name)?.to_str().ok()?.split(',').next()?.trim());
    let own_url = &gateway.options().own_url;
    let (own_scheme, own_host) = own_url.split_once("://").unwrap_or(("http", "localhost"));
    let scheme = first("x-forwarded-proto").filter(|scheme| matches!(*scheme, "http" | "https"));
    let host = first("x-forwarded-host").or_else(|| first("host"));
    // A list repeats the host in every link.
    let host = host.filter(|host| host.len() <= HOST_BYTES_MAX);
    format!("{}://{}", scheme.unwrap_or(own_scheme), host.unwrap_or(own_host))
}

/// The longest DNS name, with a port.
const HOST_BYTES_MAX: usize = 260;

/// A name as one part of a URL.
pub fn escaped(name: &str) -> PercentEncode<'_> {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'*');
    utf8_percent_encode(name, RESERVED)
}

/// Reads a whole body, and converts it to plain UTF-8.
pub async fn read_body(body: Body) -> Result<Bytes, ApiError> {
    to_utf_8(gateway::read_body(body, REQUEST_BYTES_MAX).await?)
}

/// Whether JSON that starts with these bytes is UTF-16, as Windows programs save it.
pub fn is_utf_16(start: &[u8]) -> bool {
    matches!(start, [0xfe | 0xff | 0, ..] | [_, 0, ..])
}

fn to_utf_8(bytes: Bytes) -> Result<Bytes, ApiError> {
    if !is_utf_16(&bytes) && !bytes.starts_with("\u{feff}".as_bytes()) {
        return Ok(bytes);
    }
    text::decode(&bytes)
        .map(Bytes::from)
        .map_err(|fault| ApiError::new(BAD_REQUEST, format!("The body: {fault}")))
}

/// Parses a body. Broken JSON gets the code 400, and JSON with the wrong fields gets 422.
pub fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, ApiError> {
    if body.trim_ascii().is_empty() {
        return Err(ApiError::new(UNPROCESSABLE, "This request needs a JSON object as its body."));
    }
    // Checking all bytes at once is faster than the parser's check of each string.
    let text = std::str::from_utf8(body).map_err(|_| ApiError::new(BAD_REQUEST, "The body is not UTF-8."))?;
    serde_json::from_str(text).map_err(|cause| match cause.is_data() {
        true => ApiError::new(UNPROCESSABLE, format!("The JSON does not fit this request: {cause}")),
        false => ApiError::new(BAD_REQUEST, format!("The body is not valid JSON: {cause}")),
    })
}

/// A list of at most `ITEMS_MAX` items. A short item takes far more memory than its JSON, so the size of the body is no
/// sufficient limit.
#[derive(Serialize)]
pub struct Few<T>(pub Vec<T>);

impl<'a, T: Deserialize<'a>> Deserialize<'a> for Few<T> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Few<T>, D::Error> {
        deserializer.deserialize_seq(Few(Vec::new()))
    }
}

impl<'a, T: Deserialize<'a>> Visitor<'a> for Few<T> {
    type Value = Few<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'a>>(mut self, mut items: A) -> Result<Few<T>, A::Error> {
        while let Some(item) = items.next_element()? {
            if self.0.len() == ITEMS_MAX {
                return Err(A::Error::custom(format_args!("a list may have {ITEMS_MAX} items at most")));
            }
            self.0.push(item);
        }
        Ok(self)
    }
}
