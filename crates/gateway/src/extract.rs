//! Reads the JSON body and the query string of a request. Their errors are `ApiError`s that name the field.

use std::time::Duration;

use axum::Json;
use axum::body::{Bytes, HttpBody};
use axum::extract::{FromRequest, FromRequestParts, Query, Request};
use axum::http::request::Parts;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use serde::de::DeserializeOwned;

use crate::ApiError;

/// The largest body that is read whole.
pub const BODY_BYTES_MAX: usize = 16 << 20;
const BODY_TIME: Duration = Duration::from_secs(60);
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// A JSON body. Its content type is not checked, because `curl -d` sends that of a form.
pub struct Body<T>(pub T);

/// The query string.
pub struct Params<T>(pub T);

/// Reads a whole body of at most `limit` bytes. A body that is announced as larger is not read.
pub async fn read_body(body: axum::body::Body, limit: usize) -> Result<Bytes, ApiError> {
    let too_large = || ApiError::new(413, format!("The body may have {limit} bytes at most."));
    if body.size_hint().lower() > limit as u64 {
        return Err(too_large());
    }
    match tokio::time::timeout(BODY_TIME, Limited::new(body, limit).collect()).await {
        Ok(Ok(collected)) => Ok(collected.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => Err(too_large()),
        Ok(Err(_)) => Err(ApiError::bad_request("The body is incomplete or malformed.")),
        Err(_) => Err(ApiError::new(408, "The body did not arrive in time.")),
    }
}

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Body<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> Result<Body<T>, ApiError> {
        let bytes = read_body(request.into_body(), BODY_BYTES_MAX).await?;
        if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
            return Err(ApiError::bad_request("The body is UTF-16. Send it as UTF-8."));
        }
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
