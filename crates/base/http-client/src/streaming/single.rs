//! One request on a connection of its own, with bodies that stream in both directions.

use std::time::Duration;

use hyper::body::{Body, Incoming};
use tokio::time::timeout;

use super::connection::{BoxError, connect, connect_error, protocol_error, start_http, start_tls};
use crate::Error;
use crate::http::header::HOST;
use crate::http::{HeaderValue, Request, Response, Uri};

/// The limit for the TCP connection, and again for the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends the request to `url`, and returns the response while it arrives. The caller limits the time for the response.
///
/// `ssl` has the `ssl.*` settings for https. They are loaded for each request, so a renewed certificate needs no restart.
pub async fn send<B>(
    url: &str,
    ssl: &tls::Properties,
    mut request: Request<B>,
) -> Result<Response<Incoming>, Error>
where
    B: Body<Data: Send, Error: Into<BoxError>> + Send + 'static,
{
    let url: Uri = url.parse().map_err(connect_error)?;
    let authority = url.authority().ok_or_else(|| connect_error("the URL has no host"))?;
    let has_tls = url.scheme_str() == Some("https");
    let host = authority.host().trim_matches(['[', ']']);
    let port = authority.port_u16().unwrap_or(if has_tls { 443 } else { 80 });
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    *request.uri_mut() = format!("{}{query}", url.path()).parse().map_err(connect_error)?;
    request.headers_mut().insert(HOST, HeaderValue::from_str(authority.as_str()).map_err(connect_error)?);

    let socket = timeout(CONNECT_TIMEOUT, connect(host, port)).await.map_err(connect_error)??;
    let (mut sender, _) = if has_tls {
        let config = tls::ClientTls::load(ssl).map_err(connect_error)?.config;
        let stream =
            timeout(CONNECT_TIMEOUT, start_tls(socket, host, config)).await.map_err(connect_error)??;
        start_http(stream).await?
    } else {
        start_http(socket).await?
    };
    sender.send_request(request).await.map_err(protocol_error)
}
