//! The error of a request, with the body and the codes of Confluent's REST Proxy.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use client::{Error, ErrorCode};
use serde::Serialize;
use utoipa::ToSchema;

/// Why a request has failed.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct ApiError {
    #[serde(skip)]
    pub status: StatusCode,
    /// The HTTP status, or the status followed by two digits that name the cause.
    #[serde(rename = "error_code")]
    pub code: i32,
    pub message: String,
    /// The broker's error, if that is the cause.
    #[serde(skip)]
    pub cause: Option<ErrorCode>,
}

impl ApiError {
    /// The status is the first three digits of the code.
    pub fn new(code: i32, message: impl Into<String>) -> ApiError {
        let status = u16::try_from(if code > 999 { code / 100 } else { code }).ok();
        let status = status.and_then(|status| StatusCode::from_u16(status).ok());
        ApiError {
            status: status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
            code,
            message: message.into(),
            cause: None,
        }
    }

    pub fn bad_request(message: impl Into<String>) -> ApiError {
        ApiError::new(400, message)
    }

    pub fn not_found(message: impl Into<String>) -> ApiError {
        ApiError::new(404, message)
    }

    pub fn unauthorized(message: impl Into<String>) -> ApiError {
        ApiError::new(40101, message)
    }

    pub fn forbidden(message: impl Into<String>) -> ApiError {
        ApiError::new(40301, message)
    }

    /// The error for a broker's error code. An empty message is replaced by the code's own.
    pub fn of_code(code: ErrorCode, message: impl Into<String>) -> ApiError {
        use ErrorCode::*;
        let message = Some(message.into()).filter(|text| !text.is_empty());
        let message = message.unwrap_or_else(|| code.message().to_owned());
        let number = match code {
            SaslAuthenticationFailed => 40101,
            TopicAuthorizationFailed
            | GroupAuthorizationFailed
            | ClusterAuthorizationFailed
            | TransactionalIdAuthorizationFailed
            | DelegationTokenAuthorizationFailed => 40301,
            UnknownTopicOrPartition | UnknownTopicId => 40403,
            GroupIdNotFound => 40405,
            MessageTooLarge | RecordListTooLarge => 413,
            ThrottlingQuotaExceeded => 42901,
            BrokerNotAvailable => 50302,
            UnknownServerError => 50002,
            code if code.is_retriable() => 50003,
            _ => 40002,
        };
        ApiError { cause: Some(code), ..ApiError::new(number, message) }
    }
}

impl From<Error> for ApiError {
    fn from(error: Error) -> ApiError {
        match error {
            Error::Broker(code, text) => ApiError::of_code(code, text.unwrap_or_default()),
            Error::Disconnected(_) | Error::TimedOut(_) => {
                ApiError::new(50302, format!("The cluster does not respond: {error}"))
            }
            Error::Unsupported(_) | Error::Unwritable(_) => ApiError::new(40002, error.to_string()),
            _ => ApiError::new(50002, error.to_string()),
        }
    }
}

impl std::fmt::Display for ApiError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ApiError {}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        // The extension lets a layer that knows the request add to the message.
        (self.status, Extension(self.clone()), Json(self)).into_response()
    }
}
