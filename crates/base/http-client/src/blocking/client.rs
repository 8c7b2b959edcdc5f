//! One request with a timeout, and its response body with a size limit.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use ureq::{Agent, AsSendBody, Timeout};

use super::{Proxy, https};
use crate::Error;
use crate::http::{Method, Request, Response, request};

/// What all requests of one [`Client`] share.
pub struct Options {
    /// From `tls::ClientTls`. Without it, the client speaks only http.
    pub tls: Option<Arc<ClientConfig>>,
    /// Without it, the client connects directly, whatever the environment says.
    pub proxy: Option<Proxy>,
    /// The limit for opening a connection, with its TLS handshake.
    pub connect_timeout: Duration,
    /// The longest silence of the server.
    pub read_timeout: Option<Duration>,
    /// How long a connection is kept for another request. `None` keeps no connection.
    pub idle_timeout: Option<Duration>,
    /// How many redirects a GET follows. Other methods follow none, because their bodies may hold secrets.
    pub redirects_max: u32,
    /// Whether http is refused, also as the target of a redirect.
    pub is_https_only: bool,
    /// The header `Accept` of requests that have none.
    pub accept: Option<String>,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            tls: None,
            proxy: None,
            connect_timeout: Duration::from_secs(10),
            read_timeout: None,
            idle_timeout: Some(Duration::from_secs(15)),
            redirects_max: 0,
            is_https_only: false,
            accept: None,
        }
    }
}

/// An HTTP/1.1 client that blocks. Its clones share their idle connections.
#[derive(Clone)]
pub struct Client(Agent);

impl Client {
    /// Opens no connection.
    pub fn new(options: Options) -> Client {
        let mut config = Agent::config_builder()
            .proxy(options.proxy.map(|proxy| proxy.0))
            .timeout_connect(Some(options.connect_timeout))
            .timeout_per_read(options.read_timeout)
            .max_redirects(options.redirects_max)
            .https_only(options.is_https_only)
            .http_status_as_error(false)
            .user_agent("barnabas");
        config = match options.idle_timeout {
            Some(timeout) => config.max_idle_age(timeout),
            None => config.max_idle_connections(0),
        };
        if let Some(accept) = options.accept {
            config = config.accept(accept);
        }
        Client(https::agent(config.build(), options.tls))
    }

    /// Sends one request. `timeout` covers everything from the lookup of the host to the end of the response body.
    pub fn send(
        &self,
        head: request::Builder,
        body: Option<&[u8]>,
        timeout: Duration,
    ) -> Result<Response<Body>, Error> {
        match body {
            Some(body) => self.run(head.body(body).map_err(Error::InvalidRequest)?, timeout),
            None => self.run(head.body(()).map_err(Error::InvalidRequest)?, timeout),
        }
    }

    /// Like `send`, but `timeout` applies to each step and to each write, so a body takes as long as the link needs.
    pub fn upload(
        &self,
        head: request::Builder,
        body: &[u8],
        timeout: Duration,
    ) -> Result<Response<Body>, Error> {
        let request = self
            .0
            .configure_request(head.body(body).map_err(Error::InvalidRequest)?)
            .timeout_resolve(Some(timeout))
            .timeout_per_write(Some(timeout))
            .timeout_recv_response(Some(timeout))
            .timeout_recv_body(Some(timeout))
            .max_redirects(0);
        Ok(self.0.run(request.build()).map_err(classify)?.map(Body))
    }

    fn run(&self, request: Request<impl AsSendBody>, timeout: Duration) -> Result<Response<Body>, Error> {
        let follows_redirects = request.method() == Method::GET;
        let mut request = self.0.configure_request(request).timeout_global(Some(timeout));
        if !follows_redirects {
            request = request.max_redirects(0);
        }
        Ok(self.0.run(request.build()).map_err(classify)?.map(Body))
    }
}

/// A response body that has not been read yet.
pub struct Body(ureq::Body);

impl Body {
    /// Reads the whole body. One with more than `bytes_max` is [`Error::BodyTooLarge`].
    pub fn read(self, bytes_max: u64) -> Result<Vec<u8>, Error> {
        self.0.into_with_config().limit(bytes_max).read_to_vec().map_err(classify)
    }

    /// Reads the first `bytes_max` of the body, and drops the rest.
    pub fn read_prefix(self, bytes_max: u64) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        let read = self.0.into_reader().take(bytes_max).read_to_end(&mut bytes);
        read.map_err(|error| classify(error.into()))?;
        Ok(bytes)
    }
}

fn classify(error: ureq::Error) -> Error {
    match error {
        ureq::Error::Http(_) | ureq::Error::BadUri(_) => Error::InvalidUrl(error.to_string()),
        ureq::Error::HostNotFound | ureq::Error::ConnectionFailed => Error::Connect(error.to_string()),
        ureq::Error::Timeout(step) => {
            Error::Timeout { was_connected: !matches!(step, Timeout::Resolve | Timeout::Connect) }
        }
        ureq::Error::Io(error) => match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            Some(failure) => Error::Tls(tls::explain(failure)),
            None => Error::Io(error),
        },
        ureq::Error::TlsRequired => Error::TlsRequired,
        ureq::Error::RequireHttpsOnly(_) => Error::HttpsOnly,
        ureq::Error::TooManyRedirects => Error::TooManyRedirects,
        ureq::Error::BodyExceedsLimit(bytes_max) => Error::BodyTooLarge(bytes_max),
        other => Error::Protocol(other.to_string()),
    }
}
