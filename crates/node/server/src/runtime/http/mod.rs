//! Serves `/metrics` for Prometheus, `/healthz` (the process is running) and `/ready` (the node is serving clients).
//! With `barnabas.metrics.security`, `/metrics` needs a login, and the two probes still need none.

mod accounts;
mod security;

use std::io;
use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};

use actor::event::Permissions;
use barnabas_http::axum::http::header::CONTENT_TYPE;
use barnabas_http::axum::http::{Method, StatusCode};
use barnabas_http::axum::response::{IntoResponse, Response};
use barnabas_http::axum::routing::get;
use barnabas_http::axum::{Extension, Router};
use barnabas_http::{Caller, Limits, Security, Server, Service};
use configuration::metrics_security;
use metadata::configs::{Properties, StaticConfig};

use crate::network::sasl_listeners::Logins;
use crate::runtime::reactor::Notice;
use crate::runtime::services::SCRAPE_TIME_MAX;
use accounts::NodeAccounts;
use security::MetricsSecurity;

const PROMETHEUS: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The bound port of `barnabas.metrics.listener`, before it is served.
pub struct MetricsListener {
    socket: TcpListener,
    security: Option<(MetricsSecurity, Security)>,
    is_closed: bool,
}

impl MetricsListener {
    pub fn new(
        socket: TcpListener,
        config: &StaticConfig,
        logins: &Logins,
    ) -> anyhow::Result<MetricsListener> {
        let Some(security) = MetricsSecurity::of(config)? else {
            return Ok(MetricsListener {
                socket,
                security: None,
                is_closed: metrics_security::is_closed(config),
            });
        };
        let loaded = security.load(&config.given, logins)?;
        Ok(MetricsListener { socket, security: Some((security, loaded)), is_closed: false })
    }

    pub fn url(&self) -> Option<String> {
        let has_tls = self.security.as_ref().is_some_and(|(security, _)| security.has_tls());
        Some(format!(
            "{}://{}/metrics",
            if has_tls { "https" } else { "http" },
            self.socket.local_addr().ok()?
        ))
    }
}

/// Fails as the start would if `barnabas.metrics.security` cannot be used.
pub fn try_security(config: &StaticConfig, logins: &Logins) -> anyhow::Result<()> {
    MetricsSecurity::of(config)?.map_or(Ok(()), |security| security.load(&config.given, logins).map(drop))
}

/// The running service.
pub struct MetricsService {
    server: Arc<Server>,
    security: Option<MetricsSecurity>,
}

impl MetricsService {
    pub fn start(
        MetricsListener { socket, security, is_closed }: MetricsListener,
        notices: mpsc::Sender<Notice>,
        ready: Arc<AtomicBool>,
    ) -> io::Result<MetricsService> {
        let (security, loaded) = security.unzip();
        let is_public = match security {
            Some(_) => |path: &str| matches!(path, "/healthz" | "/ready"),
            // Scrapers come through proxies and under any host name.
            None => |_: &str| true,
        };
        let accounts = security.as_ref().map(|security| Arc::clone(&security.accounts));
        let mut limits = Limits::default();
        limits.connections = crate::system::open_files::http_connections_max(limits.connections);
        let service = Service { router: router(notices, ready, accounts, is_closed), is_public, limits };
        let server = barnabas_http::start(socket, service, loaded)?;
        Ok(MetricsService { server, security })
    }

    pub fn set_permissions(&self, permissions: Arc<Permissions>) {
        if let Some(security) = &self.security {
            security.accounts.set(permissions);
        }
    }

    /// Follows the dynamic configs of the listener whose TLS and logins the service has.
    pub fn reconfigure(&mut self, properties: &Properties, logins: &Logins) {
        match self.security.as_mut().and_then(|security| security.load_if_changed(properties, logins)) {
            Some(Ok(security)) => self.server.replace_security(security),
            Some(Err(error)) => tracing::error!("/metrics keeps its certificates and credentials: {error:#}"),
            None => {}
        }
    }
}

fn router(
    notices: mpsc::Sender<Notice>,
    ready: Arc<AtomicBool>,
    accounts: Option<Arc<NodeAccounts>>,
    is_closed: bool,
) -> Router {
    let scrape = match is_closed {
        true => get(async || (StatusCode::UNAUTHORIZED, format!("{}\n", metrics_security::CLOSED))),
        false => get(move |Extension(caller)| metrics(caller, notices, accounts)),
    };
    let readiness = async move || match ready.load(Ordering::Acquire) {
        true => (StatusCode::OK, "ready\n"),
        false => (StatusCode::SERVICE_UNAVAILABLE, "not ready\n"),
    };
    Router::new()
        .route("/metrics", scrape)
        .route("/healthz", get(async || "ok\n"))
        .route("/ready", get(readiness))
        .method_not_allowed_fallback(no_route)
        .fallback(no_route)
}

async fn no_route(method: Method) -> (StatusCode, &'static str) {
    match method {
        Method::GET | Method::HEAD => {
            (StatusCode::NOT_FOUND, "not found. Available paths: /metrics, /healthz, /ready\n")
        }
        _ => (StatusCode::METHOD_NOT_ALLOWED, "only GET and HEAD are supported\n"),
    }
}

async fn metrics(
    caller: Caller,
    notices: mpsc::Sender<Notice>,
    accounts: Option<Arc<NodeAccounts>>,
) -> Response {
    if let Some(Err(text)) = accounts.map(|accounts| accounts.authorize_scrape(&caller)) {
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    let (reply, answer) = mpsc::channel();
    let _ = notices.send(Notice::Scrape(reply));
    let Ok(Ok(scrape)) = tokio::task::spawn_blocking(move || answer.recv_timeout(SCRAPE_TIME_MAX)).await
    else {
        return (StatusCode::SERVICE_UNAVAILABLE, "the node did not respond in time\n").into_response();
    };
    ([(CONTENT_TYPE, PROMETHEUS)], barnabas_http::streamed(move |out| scrape.write(out)).await)
        .into_response()
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{Shutdown, TcpStream};

    use super::*;
    use crate::observability::metrics::Scrape;

    /// Scripts read the answer until the connection closes, and take what follows the head for the body.
    #[test]
    fn the_simplest_clients_get_their_answers() {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = socket.local_addr().unwrap();
        let (notices, asked) = mpsc::channel();
        MetricsService::start(
            MetricsListener { socket, security: None, is_closed: false },
            notices,
            Arc::default(),
        )
        .unwrap();
        std::thread::spawn(move || {
            for notice in asked {
                if let Notice::Scrape(reply) = notice {
                    reply.send(Arc::new(Scrape::default())).unwrap();
                }
            }
        });
        for (request, status, beginning) in [
            ("GET /metrics HTTP/1.1", "200", "# HELP "),
            ("GET /metrics HTTP/1.0\r\nHost: node.example", "200", "# HELP "),
            (
                "GET /metrics HTTP/1.1\r\nHost: a\r\nOrigin: https://b\r\nAuthorization: Other",
                "200",
                "# HELP ",
            ),
            ("HEAD /metrics HTTP/1.1", "200", ""),
            ("GET /healthz HTTP/1.1", "200", "ok\n"),
            ("GET /ready HTTP/1.1", "503", "not ready\n"),
            ("GET /else HTTP/1.1", "404", "not found. Available paths"),
            ("POST /metrics HTTP/1.1", "405", "only GET and HEAD"),
            ("DELETE /else HTTP/1.1", "405", "only GET and HEAD"),
        ] {
            for closes_its_side in [false, true] {
                let mut socket = TcpStream::connect(address).unwrap();
                socket.write_all(format!("{request}\r\n\r\n").as_bytes()).unwrap();
                if closes_its_side {
                    socket.shutdown(Shutdown::Write).unwrap();
                }
                let mut answer = String::new();
                socket.read_to_string(&mut answer).unwrap();
                let (head, body) = answer.split_once("\r\n\r\n").unwrap();
                assert_eq!(head.split(' ').nth(1), Some(status), "{request}: {head}");
                assert!(
                    body.starts_with(beginning) && body.is_empty() == beginning.is_empty(),
                    "{request}: {body}"
                );
                let is_scrape = request.contains("/metrics") && status == "200";
                assert_eq!(head.contains(&format!("Content-Type: {PROMETHEUS}")), is_scrape, "{head}");
            }
        }
    }
}
