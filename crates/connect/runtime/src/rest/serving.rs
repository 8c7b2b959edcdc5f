//! Serves one listener: the way of a request to its handler, and the headers of the answer.

use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::http::header::{CONTENT_TYPE, LOCATION, WWW_AUTHENTICATE};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use barnabas_http::{Certificates, KeepAlive, Limits, Security, Service};
use client::Properties;
use connect_api::KAFKA_VERSION;
use connect_cluster::{Error, Health, Herder};
use serde_json::json;
use tokio::time::timeout;

use super::call::{Answer, Call, Outcome, answer, escape, segments};
use super::routes::{Route, needed_right};
use super::{Api, BODY_BYTES_MAX, REQUEST_TIME, connectors, metrics, not_found, plugins};
use crate::settings::Listener;

/// How long `GET /` waits for the id of a cluster that has not answered yet.
const CLUSTER_ID_TIME: Duration = Duration::from_secs(2);

/// Loads the certificates of an HTTPS listener. `Logins` checks the passwords, so that workers pass without one.
pub fn security(tls: &Properties) -> Result<Security, String> {
    Certificates::load(tls.clone()).map(Security::https).map_err(|error| error.to_string())
}

struct Port {
    api: Arc<Api>,
    listener: Listener,
    has_admin_paths: bool,
}

/// Serves the socket on a thread of its own, until the process ends.
pub fn serve(
    api: &Arc<Api>,
    (listener, socket): (Listener, TcpListener),
    security: Option<Security>,
    has_admin_paths: bool,
) -> std::io::Result<()> {
    let limits = Limits {
        connections: 1024,
        write_time: Duration::from_secs(30),
        streams_bodies: true,
        keeps_all_connections: !api.logins.are_needed(),
        ..Limits::default()
    };
    let own_names =
        api.peers.advertised.as_ref().map(|advertised| vec![advertised.host.clone(), listener.host.clone()]);
    let hosts = own_names.filter(|_| socket.local_addr().is_ok_and(|address| address.ip().is_loopback()));
    let port = Arc::new(Port {
        api: Arc::clone(api),
        has_admin_paths: has_admin_paths || listener.is_admin,
        listener,
    });
    let router = Router::new().fallback(async move |request: Request| port.respond(request).await);
    let service = Service { router, is_public: |_| false, limits };
    let api = Arc::clone(api);
    barnabas_http::start_with_hosts(socket, service, security, hosts)?
        .allow_cross_site(move |it| api.headers.allows(it));
    Ok(())
}

impl Port {
    async fn respond(&self, request: Request) -> Response {
        let (head, body) = request.into_parts();
        let outcome = timeout(REQUEST_TIME, Box::pin(self.handle(&head, body))).await;
        let late = || {
            Error::new(
                500,
                "Request timed out. It may still take effect: see GET /health and the worker's log",
            )
        };
        let mut response = outcome.unwrap_or_else(|_| Err(late())).unwrap_or_else(|error| {
            let body = json!({"error_code": error.status(), "message": error.to_string()});
            response(Answer { status: error.status(), body })
        });
        if response.status() == StatusCode::UNAUTHORIZED {
            let challenge = HeaderValue::from_static(r#"Basic realm="Kafka Connect", charset="UTF-8""#);
            response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
        }
        self.api.headers.add(&head, response.headers_mut());
        tracing::debug!("{} {} {}", head.method, head.uri.path(), response.status().as_u16());
        response
    }

    async fn handle(&self, head: &Parts, body: Body) -> Result<Response, Error> {
        if self.api.headers.is_preflight(head) {
            return Ok(StatusCode::OK.into_response());
        }
        let segments = segments(head.uri.path());
        let path: Vec<&str> = segments.iter().map(String::as_str).collect();
        let (herder, route) = self.route(head, &path)?;
        let is_signed = route == Route::TaskMetrics && metrics::is_from_worker(&self.api, &herder, head);
        if !route.is_internal() && !is_signed {
            self.check_login(head, route).await?;
        }
        let body = gateway::read_body(body, BODY_BYTES_MAX).await;
        let call =
            Call { head: head.clone(), body: body.map_err(|it| Error::new(it.status.as_u16(), it.message))? };
        let _parsed = call.reserve_json()?;
        let api = &*self.api;
        let outcome = match route {
            Route::About => about(api).await,
            Route::Health => health(&herder),
            Route::Prometheus => {
                let kind = [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
                return Ok((kind, metrics::prometheus(api, &herder).await).into_response());
            }
            Route::TaskMetrics => metrics::of_tasks(api, &herder, &call).await,
            Route::List => connectors::list(api, &herder, &call).await,
            Route::Create => connectors::create(api, &herder, &call).await,
            Route::Connector(name, action) => connectors::act(api, &herder, &call, name, action).await,
            Route::Plugins => plugins::list(&herder, &call),
            Route::PluginConfig(name) => plugins::config(&herder, &call, name),
            Route::Validate(name) => plugins::validate(&herder, &call, name).await,
            Route::Loggers => api.loggers.list(),
            Route::Logger(name) => api.loggers.get(name),
            Route::SetLogger(name) => api.loggers.put(&herder, &call, name).await,
        };
        let answer = outcome?;
        let location = self.location(&call, &answer);
        let mut response = response(answer);
        response.headers_mut().extend(location.map(|url| (LOCATION, url)));
        Ok(response)
    }

    fn route<'a>(&self, head: &Parts, path: &[&'a str]) -> Result<(Herder, Route<'a>), Error> {
        if let Some(herder) = self.api.herder("") {
            let route = Route::of(&head.method, path)?;
            let is_served =
                if route.is_for_admins() { self.has_admin_paths } else { !self.listener.is_admin };
            return is_served.then_some((herder, route)).ok_or_else(not_found);
        }
        let [source, target, rest @ ..] = path else { return Err(not_found()) };
        let herder = self.api.herder(&format!("{}/{}/", escape(source), escape(target)));
        let route = Route::of(&head.method, rest).ok().filter(|route| route.is_internal());
        herder.zip(route).ok_or_else(not_found)
    }

    async fn check_login(&self, head: &Parts, route: Route<'_>) -> Result<(), Error> {
        self.api.check(head, needed_right(&head.method, route)).await?;
        head.extensions.get::<KeepAlive>().inspect(|connection| connection.grant());
        Ok(())
    }

    /// The URL of a connector that the request has created.
    fn location(&self, call: &Call, answer: &Answer) -> Option<HeaderValue> {
        let name = answer.body["name"].as_str().filter(|_| answer.status == 201)?;
        let scheme = if self.listener.has_tls { "https" } else { "http" };
        format!("{scheme}://{}/connectors/{}", call.host().unwrap_or(&self.api.worker_id()), escape(name))
            .parse()
            .ok()
    }
}

fn response(Answer { status, body }: Answer) -> Response {
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    if body.is_null() { status.into_response() } else { (status, Json(body)).into_response() }
}

async fn about(api: &Api) -> Outcome {
    let mut id = api.cluster_id.subscribe();
    let _ = timeout(CLUSTER_ID_TIME, id.wait_for(Option::is_some)).await.is_ok();
    let commit = concat!("barnabas-", env!("CARGO_PKG_VERSION"));
    answer(200, json!({"version": KAFKA_VERSION, "commit": commit, "kafka_cluster_id": *id.borrow()}))
}

fn health(herder: &Herder) -> Outcome {
    let (code, status, message) = match herder.health() {
        Health::Healthy => {
            (200, "healthy", "Worker has completed startup and is ready to handle requests.".to_owned())
        }
        Health::Starting => (503, "starting", "Worker is still starting up.".to_owned()),
        Health::Unhealthy(reason) => {
            let text = "Worker was unable to handle this request and may be unable to handle other requests.";
            (500, "unhealthy", format!("{text} {reason}"))
        }
    };
    answer(code, json!({"status": status, "message": message}))
}
