//! The media types of v2, such as `application/vnd.kafka.json.v2+json`. They name the format of keys and values.

use axum::extract::Request;
use axum::http::header::{ACCEPT, CONTENT_TYPE, HeaderMap, HeaderValue};
use axum::middleware::Next;
use axum::response::Response;
use gateway::ApiError;

use crate::errors::UNKNOWN_MEDIA_TYPE;
use crate::formats::Format;

pub const JSON: &str = "application/json";
const V1: &str = "application/vnd.kafka.v1+json";
const V2: &str = "application/vnd.kafka.v2+json";

/// Gives a JSON response the first media type that the caller accepts, or that of v2.
pub async fn negotiate(request: Request, next: Next) -> Response {
    let known = |name| [V2, V1, JSON].into_iter().find(|known| known.eq_ignore_ascii_case(name));
    let media_type = accepted(request.headers()).find_map(known).unwrap_or(V2);
    let mut response = next.run(request).await;
    if let Some(given) = response.headers_mut().get_mut(CONTENT_TYPE).filter(|given| **given == JSON) {
        *given = HeaderValue::from_static(media_type);
    }
    response
}

/// The media type of records in this format.
pub fn of_records(format: Format) -> &'static str {
    match format {
        Format::Binary => "application/vnd.kafka.binary.v2+json",
        Format::Json => "application/vnd.kafka.json.v2+json",
        Format::String => "application/vnd.kafka.string.v2+json",
        Format::Avro => "application/vnd.kafka.avro.v2+json",
        Format::Protobuf => "application/vnd.kafka.protobuf.v2+json",
        Format::JsonSchema => "application/vnd.kafka.jsonschema.v2+json",
    }
}

/// The format of the records in a request. Media types that name none stand for base64.
pub fn format_of_body(headers: &HeaderMap) -> Result<Format, ApiError> {
    let given =
        headers.get(CONTENT_TYPE).map_or(JSON, |value| without_parameters(value.to_str().unwrap_or("")));
    let is_general = |general: &&str| general.eq_ignore_ascii_case(given);
    if [JSON, V1, V2, "application/vnd.kafka+json", "application/octet-stream"].iter().any(is_general) {
        return Ok(Format::Binary);
    }
    match embedded(given).map(Format::named) {
        Some(Ok(format)) => Ok(format),
        _ => {
            let text = "Set Content-Type to application/vnd.kafka.json.v2+json, or put binary, string, avro, protobuf \
                        or jsonschema in the place of its first json.";
            Err(ApiError::new(UNKNOWN_MEDIA_TYPE, text))
        }
    }
}

/// Whether the caller takes records in this format: it names the format, or no format at all.
pub fn accepts(headers: &HeaderMap, format: Format) -> bool {
    let mut named = accepted(headers).filter_map(embedded).peekable();
    named.peek().is_none() || named.any(|name| name.eq_ignore_ascii_case(format.name()))
}

fn accepted(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(without_parameters)
}

fn without_parameters(media_type: &str) -> &str {
    media_type.split(';').next().unwrap_or_default().trim()
}

/// The name of the format in a media type.
fn embedded(media_type: &str) -> Option<&str> {
    let mut parts = media_type.split('.');
    let mut next_is = |names: &[&str]| {
        parts.next().is_some_and(|part| names.iter().any(|name| name.eq_ignore_ascii_case(part)))
    };
    let is_of_kafka = next_is(&["application/vnd"]) && next_is(&["kafka"]);
    let (format, version) = (parts.next()?, parts.next()?);
    let is_known = ["v1+json", "v2+json"].iter().any(|known| known.eq_ignore_ascii_case(version));
    (is_of_kafka && is_known && parts.next().is_none()).then_some(format)
}
