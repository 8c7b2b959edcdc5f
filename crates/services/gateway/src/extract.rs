//! Reads the JSON body and the query string of a request. Their errors are `ApiError`s that name the field.

use std::time::Duration;

use axum::Json;
use axum::body::{Bytes, HttpBody};
use axum::extract::{FromRequest, FromRequestParts, Query, Request};
use axum::http::request::Parts;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt;
use serde::de::DeserializeOwned;

use crate::parsed_json::ParsedBody;
use crate::{ApiError, BodyMemory, reserve_json};

/// The largest body that is read whole.
pub const BODY_BYTES_MAX: usize = 16 << 20;
const BODY_TIME: Duration = Duration::from_secs(60);
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// A JSON body. Its content type is not checked, because `curl -d` sends that of a form.
pub struct Body<T>(pub T);

/// The query string.
pub struct Params<T>(pub T);

/// Reads a whole body of at most `limit` bytes. A body that is announced as larger is not read.
pub fn read_body(mut body: axum::body::Body, limit: usize) -> BoxFuture<'static, Result<Bytes, ApiError>> {
    Box::pin(async move {
        let too_large = || ApiError::new(413, format!("The body may have {limit} bytes at most."));
        if body.size_hint().lower() > limit as u64 {
            return Err(too_large());
        }
        let reading = async {
            let mut held = Held { bytes: Vec::new(), memory: BodyMemory::default() };
            while let Some(frame) = body.frame().await {
                let frame =
                    frame.map_err(|_| ApiError::bad_request("The body is incomplete or malformed."))?;
                let piece = frame.data_ref().map_or(&[][..], |data| data);
                if held.bytes.len() + piece.len() > limit {
                    return Err(too_large());
                }
                held.memory.hold(held.bytes.len() + piece.len())?;
                held.bytes.extend_from_slice(piece);
            }
            Ok(Bytes::from_owner(held))
        };
        let late = |_| Err(ApiError::new(408, "The body did not arrive in time."));
        tokio::time::timeout(BODY_TIME, reading).await.unwrap_or_else(late)
    })
}

/// A body counts until its last slice is dropped.
struct Held {
    bytes: Vec<u8>,
    memory: BodyMemory,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Reads a body, and reserves the memory for parsing it.
async fn read_json(request: Request) -> Result<Bytes, ApiError> {
    let parsed = request.extensions().get::<ParsedBody>().cloned().unwrap_or_default();
    let bytes = read_body(request.into_body(), BODY_BYTES_MAX).await?;
    if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
        return Err(ApiError::bad_request("The body is UTF-16. Send it as UTF-8."));
    }
    parsed.keep(reserve_json(&bytes)?);
    Ok(bytes)
}

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Body<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> Result<Body<T>, ApiError> {
        let bytes = read_json(request).await?;
        match Json::from_bytes(bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&bytes)) {
            Ok(Json(value)) => Ok(Body(value)),
            Err(rejection) => Err(ApiError::bad_request(rejection.body_text())),
        }
    }
}

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for Params<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Params<T>, ApiError> {
        match Query::try_from_uri(&parts.uri) {
            Ok(Query(value)) => Ok(Params(value)),
            Err(rejection) => Err(ApiError::bad_request(rejection.body_text())),
        }
    }
}
