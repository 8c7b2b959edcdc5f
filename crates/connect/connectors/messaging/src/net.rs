//! Opens a TCP or TLS connection within a time limit, and decides how long a lost server is retried.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use connect_api::{Config, Error, Properties, Result};
use rustls::ClientConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;

pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A server.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// A name or an address, without brackets.
    pub host: String,
    pub port: u16,
    pub tls: Option<Tls>,
}

#[derive(Clone, Debug)]
pub struct Tls {
    pub config: Arc<ClientConfig>,
    /// About settings that have no effect.
    warnings: Vec<String>,
}

impl Endpoint {
    /// The host and the port of a URL, without TLS.
    pub fn of(url: &url::Url, default_port: u16) -> Option<Endpoint> {
        let host = url.host_str()?.trim_matches(['[', ']']).to_owned();
        (!host.is_empty()).then(|| Endpoint { host, port: url.port().unwrap_or(default_port), tls: None })
    }

    pub fn tls_warnings(&self) -> Vec<String> {
        self.tls.as_ref().map(|tls| tls.warnings.clone()).unwrap_or_default()
    }

    pub async fn connect(&self, limit: Duration) -> Result<Box<dyn Stream>> {
        within(limit, "the connection", async {
            let socket = TcpStream::connect((self.host.as_str(), self.port)).await.map_err(lost)?;
            socket.set_nodelay(true).map_err(lost)?;
            let Some(tls) = &self.tls else { return Ok(Box::new(socket) as Box<dyn Stream>) };
            let name = tls::server_name(&self.host).map_err(Error::config)?;
            Ok(Box::new(
                TlsConnector::from(Arc::clone(&tls.config)).connect(name, socket).await.map_err(lost)?,
            ))
        })
        .await
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// The error for a connection that has failed.
pub fn lost(error: std::io::Error) -> Error {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(error) => Error::retriable(format_args!("TLS has failed: {}", tls::explain(error))),
        None => Error::retriable(error),
    }
}

/// Gives `work` a time limit. `what` names what it waits for.
pub async fn within<T>(limit: Duration, what: &str, work: impl Future<Output = Result<T>>) -> Result<T> {
    let late = |_| Error::retriable(format_args!("waited {} ms for {what}", limit.as_millis()));
    timeout(limit, work).await.map_err(late)?
}

/// Kafka's `ssl.*` settings from a connector's keys. `names` has pairs of the connector's name and Kafka's.
pub fn tls_settings(config: &Config, names: &[(&str, &str)]) -> Properties {
    let set = names.iter().filter(|(own, _)| !config.string(own).is_empty());
    set.map(|(own, kafkas)| ((*kafkas).to_owned(), config.string(own).to_owned())).collect()
}

/// Refuses certificates for a connection without TLS, because the user believes that it is encrypted.
pub fn refuse_unused_tls(config: &Config, names: &[(&str, &str)], advice: &str) -> Result<()> {
    let given = config.originals();
    match names.iter().find(|(own, _)| given.get(*own).is_some_and(|value| !value.is_empty())) {
        Some((own, _)) => Err(Error::config(format_args!("{own} is set, but TLS is off. {advice}."))),
        None => Ok(()),
    }
}

/// Reads the stores. Messages name the connector's keys in place of Kafka's.
pub fn load_tls(settings: &Properties, names: &[(&str, &str)]) -> Result<Tls> {
    let renamed = |text: String| names.iter().fold(text, |text, (own, kafkas)| text.replace(kafkas, own));
    let loaded = tls::ClientTls::load(settings).map_err(|error| Error::config(renamed(error.to_string())))?;
    Ok(Tls { config: loaded.config, warnings: loaded.warnings.into_iter().map(renamed).collect() })
}

/// Fails a task whose server has been away for too long. The status then shows the cause, and the worker restarts the task.
pub struct Outage {
    length_max: Duration,
    since: Option<Instant>,
}

impl Outage {
    pub fn new(length_max: Duration) -> Outage {
        Outage { length_max, since: None }
    }

    /// For a key that only turns reconnecting on or off.
    pub fn tolerated_if(reconnects: bool) -> Outage {
        Outage::new(if reconnects { Duration::MAX } else { Duration::ZERO })
    }

    /// Takes the outcome of each `poll` or `put`.
    pub fn judge<T>(&mut self, outcome: Result<T>) -> Result<T> {
        match outcome {
            Err(error) if error.is_retriable() => {
                let is_over = self.since.get_or_insert_with(Instant::now).elapsed() >= self.length_max;
                Err(if is_over { Error::failed(error) } else { error })
            }
            outcome => {
                self.since = None;
                outcome
            }
        }
    }
}
