//! Carries the requests of `object_store` over the shared HTTP client, and records why the last one failed.
//!
//! The library hides a response's status and headers in private types, and its messages can quote a signed request. So
//! errors are explained from the record. The library spawns no tasks, so the record belongs to the caller's task.

use std::cell::RefCell;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http_body_util::BodyExt;
use http_client::http::header::{CONTENT_LENGTH, HOST, USER_AGENT};
use http_client::http::{HeaderValue, Method, Request, Response, Uri};
use http_client::streaming::{Pool, PoolOptions};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};

use crate::location::Bucket;
use crate::{Error, Location, Result};

/// Above the largest segment.
const RESPONSE_BYTES_MAX: usize = u32::MAX as usize;

tokio::task_local! {
    static LAST_FAILURE: RefCell<Option<Failure>>;
}

#[derive(Clone)]
pub struct Failure {
    /// The host and the port.
    pub server: String,
    /// The response, or why there is none.
    pub response: std::result::Result<Response<Bytes>, String>,
}

pub async fn with_failure_record<T>(call: impl Future<Output = T>) -> T {
    LAST_FAILURE.scope(RefCell::new(None), call).await
}

/// `None` if the last request of this call has succeeded.
pub fn last_failure() -> Option<Failure> {
    LAST_FAILURE.try_with(|failure| failure.borrow().clone()).ok().flatten()
}

#[derive(Clone)]
pub struct Transport {
    usual: Arc<Pools>,
    /// For requests that make the store copy data. It can be silent for long, and a retry would start again.
    copying: Arc<Pools>,
}

struct Pools {
    https: Option<Pool>,
    http: Pool,
}

impl Transport {
    pub fn new(location: &Location, bucket: &Bucket) -> Result<Transport> {
        let mut ssl = tls::Properties::new();
        if let Some(path) = &bucket.ca_file {
            ssl.insert("ssl.truststore.type".to_owned(), "PEM".to_owned());
            ssl.insert("ssl.truststore.location".to_owned(), path.clone());
        }
        let has_tls = bucket.endpoint.as_ref().is_none_or(|url| url.scheme() == "https");
        let tls = match tls::ClientTls::load(&ssl) {
            Ok(tls) => Some(tls.config),
            // A machine without certificate authorities can still use a store without TLS.
            Err(_) if !has_tls => None,
            Err(error) => {
                let text = error.to_string().replace("ssl.truststore.location", location.name("ca.file"));
                return Err(Error::Refused(format!("cannot set up TLS for {location}: {text}")));
            }
        };
        let pools = |stall_timeout| {
            let options = PoolOptions {
                proxy: bucket.proxy.clone(),
                idle_connections_max: 64,
                // S3 closes a connection after 20 seconds.
                idle_timeout: Duration::from_secs(15),
                connect_timeout: Duration::from_secs(5),
                stall_timeout,
            };
            // Beside a store with TLS, plain HTTP goes only to the machine's metadata service, which no proxy can reach.
            let plain =
                PoolOptions { proxy: if has_tls { None } else { bucket.proxy.clone() }, ..options.clone() };
            Arc::new(Pools {
                https: tls.clone().map(|tls| Pool::with_options(Some(tls), RESPONSE_BYTES_MAX, options)),
                http: Pool::with_options(None, RESPONSE_BYTES_MAX, plain),
            })
        };
        Ok(Transport { usual: pools(Duration::from_secs(20)), copying: pools(Duration::MAX) })
    }

    async fn send(
        &self,
        url: &Uri,
        mut request: Request<Bytes>,
    ) -> std::result::Result<Response<Bytes>, http_client::Error> {
        let invalid = || http_client::Error::InvalidUrl("the URL is invalid".to_owned());
        let authority = url.authority().ok_or_else(invalid)?;
        let is_completion =
            request.method() == Method::POST && url.query().is_some_and(|it| it.contains("uploadId="));
        let is_copy = request.headers().keys().any(|name| name.as_str().ends_with("-copy-source"));
        let pools = if is_completion || is_copy { &self.copying } else { &self.usual };
        let (pool, default_port) = match url.scheme_str() {
            Some("https") => (pools.https.as_ref().ok_or(http_client::Error::TlsRequired)?, 443),
            _ => (&pools.http, 80),
        };
        *request.uri_mut() = url.path_and_query().ok_or_else(invalid)?.clone().into();
        let has_body = matches!(*request.method(), Method::PUT | Method::POST);
        let size = request.body().len();
        let headers = request.headers_mut();
        headers.entry(HOST).or_insert(HeaderValue::from_str(authority.as_str()).map_err(|_| invalid())?);
        headers.insert(USER_AGENT, HeaderValue::from_static(concat!("barnabas/", env!("CARGO_PKG_VERSION"))));
        if has_body {
            // Stores demand it also for an empty body.
            headers.entry(CONTENT_LENGTH).or_insert(size.into());
        }
        // Each new connection to a hung server takes some bytes, so such a retry must not extend the call.
        if last_failure().is_none_or(|failure| failure.response.is_ok()) {
            request.extensions_mut().insert(crate::timeout::progress());
        }
        let host = authority.host().trim_matches(['[', ']']);
        pool.send(host, authority.port_u16().unwrap_or(default_port), request).await
    }
}

#[async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> std::result::Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let url = head.uri.clone();
        // Our bodies have one piece, so this copies nothing.
        let body = body.collect().await?.to_bytes();
        let mut outcome = self.send(&url, Request::from_parts(head, body)).await;
        // Some servers list only the failures of DeleteObjects. The library ignores the successes, but demands an entry.
        if let Ok(response) = &mut outcome
            && url.query() == Some("delete")
            && crate::aws::element(&String::from_utf8_lossy(response.body()), "DeleteResult").as_deref()
                == Some("")
        {
            *response.body_mut() = "<DeleteResult><Deleted><Key>-</Key></Deleted></DeleteResult>".into();
        }
        let response = match &outcome {
            Ok(response) if response.status().is_success() => None,
            Ok(response) => Some(Ok(response.clone())),
            Err(error) => Some(Err(error.to_string())),
        };
        let server = url.authority().map(ToString::to_string).unwrap_or_default();
        let _ =
            LAST_FAILURE.try_with(|last| last.replace(response.map(|response| Failure { server, response })));
        // The library repeats any request after this kind of error. See `Error::Conflict` for the one consequence.
        outcome
            .map(|response| response.map(Into::into))
            .map_err(|error| HttpError::new(HttpErrorKind::Request, error))
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

impl fmt::Debug for Transport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Transport")
    }
}
