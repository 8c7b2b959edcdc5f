//! Sends one HTTP request to another server, with the body type of axum.

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use client::Properties;
use futures_util::future::BoxFuture;

/// Sends the request to `url`, and returns the answer while it arrives. `trust` has the `ssl.*` settings for HTTPS.
/// Redirects are not followed, and the caller limits the time for the answer. No error quotes the URL.
pub fn send<'a>(
    url: &'a str,
    trust: &'a Properties,
    request: Request,
) -> BoxFuture<'a, Result<Response, http_client::Error>> {
    Box::pin(async move { Ok(http_client::streaming::send(url, trust, request).await?.map(Body::new)) })
}
