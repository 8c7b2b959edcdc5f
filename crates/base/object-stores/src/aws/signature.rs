//! Signature Version 4, by the crate `object_store`.

use std::sync::Arc;

use http_client::http::{HeaderMap, Request};
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::HttpRequestBody;
use url::Url;

use super::Headers;
use crate::Result;

/// An access key with its secret, and the token of a session.
#[derive(Clone)]
pub struct Keys(pub(super) Arc<AwsCredential>);

pub struct UnsignedRequest<'a> {
    pub method: &'a str,
    pub url: &'a Url,
    pub headers: &'a Headers,
    /// `None` leaves the body out of the signature, which only S3 allows.
    pub body: Option<&'a str>,
}

impl Keys {
    pub fn new(id: &str, secret: &str, token: Option<&str>) -> Keys {
        let token = token.map(str::to_owned);
        Keys(Arc::new(AwsCredential { key_id: id.to_owned(), secret_key: secret.to_owned(), token }))
    }

    /// The request's headers with those of the signature.
    pub fn sign(&self, service: &str, region: &str, unsigned: &UnsignedRequest) -> Result<HeaderMap> {
        let invalid = || super::http::invalid_request(unsigned.url);
        let body = unsigned.body.map_or_else(HttpRequestBody::empty, |body| body.to_owned().into());
        let request = Request::builder().method(unsigned.method).uri(unsigned.url.as_str());
        let mut request = request.body(body).map_err(|_| invalid())?;
        *request.headers_mut() = header_map(unsigned.url, unsigned.headers)?;
        let authorizer =
            AwsAuthorizer::new(&self.0, service, region).with_sign_payload(unsigned.body.is_some());
        authorizer.try_authorize(&mut request, None).map_err(|_| invalid())?;
        Ok(request.into_parts().0.headers)
    }
}

pub(super) fn header_map(url: &Url, headers: &Headers) -> Result<HeaderMap> {
    let mut map = HeaderMap::new();
    for (name, value) in headers {
        map.append(*name, value.parse().map_err(|_| super::http::invalid_request(url))?);
    }
    Ok(map)
}
