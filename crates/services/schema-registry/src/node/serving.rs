//! Answers HTTP requests. Reads come from this node's state. A change goes to the leader.

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, WWW_AUTHENTICATE};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use barnabas_http::{Accounts, Attempt, Certificates, KeepAlive, Limits, Security, Service};
use gateway::{Access, ApiError};
use serde_json::json;
use tokio::time::timeout;

use super::election::Leader;
use super::workers::Kind;
use super::{Node, RETRY_BACKOFF};
use crate::Settings;
use crate::api::{self, Answer, Outcome, Request};
use crate::settings::Listener;
use crate::state::State;

const NO_COORDINATOR: &str = "The change has timed out, because the cluster has no coordinator of transactions. With fewer \
    than three brokers, lower transaction.state.log.replication.factor and transaction.state.log.min.isr on each.";
const MEDIA_TYPES: [&str; 3] =
    ["application/vnd.schemaregistry.v1+json", "application/vnd.schemaregistry+json", "application/json"];
/// Marks a request that another node has passed on. It is not passed on again.
const FORWARDED: &str = "x-forward";
/// Some answers look through the parameters once for each version.
const PARAMETERS_MAX: usize = 200;
/// Only for a larger body is the limit of the topic looked up. Parsing a smaller one costs little.
const UNCHECKED_BODY_BYTES_MAX: usize = 1 << 20;

pub fn security(settings: &Settings, listener: &Listener) -> Result<Option<Security>, String> {
    let certificates = listener
        .has_tls
        .then(|| Certificates::load(settings.ssl.clone()))
        .transpose()
        .map_err(|error| error.to_string())?;
    let accounts = Arc::new(NoAccounts);
    Ok(certificates.map(|loaded| Security {
        certificates: Some(loaded),
        mechanisms: None,
        failure_delay: Duration::ZERO,
        accounts,
    }))
}

/// Passwords are checked by the cluster, not by the listener.
struct NoAccounts;

impl Accounts for NoAccounts {
    fn scram(&self, _: &str, _: &str) -> Option<sasl::ScramCredential> {
        None
    }

    fn report(&self, attempt: Attempt<'_>) {
        attempt.failure.inspect(|reason| tracing::debug!("schema registry: {}: {reason}", attempt.address));
    }
}

pub fn start(node: &Arc<Node>, socket: TcpListener, security: Option<Security>) -> io::Result<()> {
    let limits = Limits {
        connections: 4096,
        write_time: Duration::from_secs(30),
        streams_bodies: true,
        keeps_all_connections: node.logins.is_none(),
        ..Limits::default()
    };
    let hosts = socket.local_addr()?.ip().is_loopback().then(|| vec![node.own.host().to_owned()]);
    let node = Arc::clone(node);
    let router =
        Router::new().fallback(async move |request: axum::extract::Request| node.respond(request).await);
    barnabas_http::start_with_hosts(socket, Service { router, is_public: |_| false, limits }, security, hosts)
        .map(drop)
}

fn response(outcome: Outcome) -> Response {
    if outcome.body.is_empty() {
        StatusCode::NO_CONTENT.into_response()
    } else {
        Response::new(outcome.body.into())
    }
}

impl Node {
    async fn respond(self: &Arc<Node>, request: axum::extract::Request) -> Response {
        let (head, body) = request.into_parts();
        let mut response = self.handle(&head, body).await.unwrap_or_else(IntoResponse::into_response);
        let accepted = head.headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let media_type =
            MEDIA_TYPES.into_iter().find(|name| accepted.contains(name)).unwrap_or(MEDIA_TYPES[0]);
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
        if response.status() == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(
                WWW_AUTHENTICATE,
                HeaderValue::from_static(r#"Basic realm="Barnabas", charset="UTF-8""#),
            );
        }
        response
    }

    async fn handle(self: &Arc<Node>, head: &Parts, body: Body) -> Result<Response, ApiError> {
        if *self.leader.borrow() == Leader::Stopped {
            return Err(ApiError::new(503, "The registry has stopped."));
        }
        let mut access = None;
        if let Some(logins) = &self.logins {
            access = Some(Box::pin(logins.check(&head.headers)).await?);
            head.extensions.get::<KeepAlive>().inspect(|connection| connection.grant());
        }
        let body = if head.method.is_safe() {
            Default::default()
        } else {
            gateway::read_body(body, schemas::TEXT_BYTES_MAX).await?
        };
        if head.uri.query().is_some_and(|query| query.split('&').count() > PARAMETERS_MAX) {
            return Err(ApiError::bad_request(format!(
                "A request may have {PARAMETERS_MAX} parameters at most."
            )));
        }
        let mut request = Request::new(head.method.clone(), &head.uri, body);
        if request.body.len() > UNCHECKED_BODY_BYTES_MAX {
            request.record_bytes_max = Box::pin(self.record_bytes_max()).await;
        }
        let request = Arc::new(request);
        if request.may_change() {
            // The future of a change is large, and each look-up would copy it.
            Box::pin(self.handle_change(head, access, &request)).await
        } else if request.method == Method::GET && request.path() == ["v1", "metadata", "id"] {
            Ok(self.identity())
        } else {
            self.read(&request).await.map(response)
        }
    }

    async fn handle_change(
        self: &Arc<Node>,
        head: &Parts,
        access: Option<Access>,
        request: &Arc<Request>,
    ) -> Result<Response, ApiError> {
        if let Some(outcome) = self.registered_before(request).await? {
            return Ok(response(outcome));
        }
        if let Some(access) = &access {
            self.authorize(access, request).await?;
        }
        if !self.settings.modes_may_change && request.path().first() == Some(&"mode") {
            return Err(ApiError::new(42205, "Modes cannot change, because of mode.mutability=false"));
        }
        timeout(self.settings.write_time, self.at_leader(head, request)).await.unwrap_or_else(
            |_| match &*self.leader.borrow() {
                Leader::Unknown => Err(ApiError::new(50004, "No leader was elected in time.")),
                Leader::Missing(reason) => Err(ApiError::new(50004, format!("There is no leader: {reason}"))),
                Leader::Own(_) if self.lacks_coordinator.load(Ordering::Relaxed) => {
                    tracing::warn!("schema registry: {NO_COORDINATOR}");
                    Err(ApiError::new(50002, NO_COORDINATOR))
                }
                _ => Err(ApiError::new(50002, "The change has timed out. It may still take effect.")),
            },
        )
    }

    fn identity(&self) -> Response {
        let clusters =
            json!({"kafka-cluster": self.cluster_id.get(), "schema-registry-cluster": self.settings.group});
        Response::new(json!({"scope": {"path": [], "clusters": clusters}, "id": ""}).to_string().into())
    }

    /// What another node has just registered is found here too: a miss is answered only from the end of the topic.
    async fn read(self: &Arc<Node>, request: &Arc<Request>) -> Answer {
        let applied = *self.applied.borrow();
        let answer = self.read_now(request).await;
        let is_miss = match &answer {
            Ok(outcome) => outcome.is_from_other_context,
            Err(error) => (40401..40500).contains(&error.code),
        };
        if is_miss && self.has_news_after(applied).await { self.read_now(request).await } else { answer }
    }

    /// Another node may just have deleted the version that a request repeats, so this too is answered from the end of the topic.
    async fn registered_before(
        self: &Arc<Node>,
        request: &Arc<Request>,
    ) -> Result<Option<Outcome>, ApiError> {
        let applied = *self.applied.borrow();
        match self.work(Kind::LookUp, request, api::answer_without_change).await? {
            Some(_) if self.has_news_after(applied).await => {
                self.work(Kind::LookUp, request, api::answer_without_change).await
            }
            outcome => Ok(outcome),
        }
    }

    async fn read_now(self: &Arc<Node>, request: &Arc<Request>) -> Answer {
        if request.is_quick() {
            api::answer(&self.state.read(), request)
        } else {
            self.work(Kind::of_read(request), request, api::answer).await?
        }
    }

    /// Runs `work` with the current state on another thread, so that a large schema does not hold up the look-ups.
    pub async fn work<T: Send + 'static>(
        self: &Arc<Node>,
        kind: Kind,
        request: &Arc<Request>,
        work: fn(&State, &Request) -> T,
    ) -> Result<T, ApiError> {
        let node = Arc::clone(self);
        let request = Arc::clone(request);
        self.workers.run(kind, request.body.len(), move || work(&node.state.snapshot(), &request)).await
    }

    async fn at_leader(self: &Arc<Node>, head: &Parts, request: &Arc<Request>) -> Result<Response, ApiError> {
        let mut changes = self.leader.subscribe();
        loop {
            let leader = changes
                .wait_for(|leader| !matches!(leader, Leader::Unknown | Leader::Missing(_)))
                .await
                .map_or(Leader::Stopped, |leader| leader.clone());
            let url = match leader {
                Leader::Own(generation) => match self.change(request, generation).await {
                    Some(answer) => return answer.map(response),
                    None => continue,
                },
                Leader::Other(url) if !head.headers.contains_key(FORWARDED) => url,
                _ => return Err(ApiError::new(50004, "This node is not the leader.")),
            };
            let may_repeat = request.may_repeat();
            let forwarded = tokio::select! {
                forwarded = self.forward(&url, head, request) => forwarded,
                _ = changes.changed(), if may_repeat => continue,
            };
            let has_failed = forwarded.as_ref().map_or(true, |response| response.status().is_server_error());
            let election_time = self.settings.session_time + self.settings.heartbeat_time + RETRY_BACKOFF;
            if !has_failed || !may_repeat || timeout(election_time, changes.changed()).await.is_err() {
                return forwarded;
            }
        }
    }

    async fn forward(&self, url: &str, head: &Parts, request: &Request) -> Result<Response, ApiError> {
        // Any member of the group can claim to lead, but only a node with a trusted certificate may get a caller's password.
        if self.own.url().starts_with("https:") && !url.starts_with("https:") {
            let text =
                format!("The leader at {url} has no TLS. Give all nodes the same inter.instance.protocol.");
            return Err(ApiError::new(50003, text));
        }
        let mut outgoing = axum::extract::Request::new(Body::from(request.body.clone()));
        *outgoing.method_mut() = head.method.clone();
        let headers = outgoing.headers_mut();
        headers.extend(head.headers.get(AUTHORIZATION).map(|login| (AUTHORIZATION, login.clone())));
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPES[0]));
        headers.insert(FORWARDED, HeaderValue::from_static("true"));
        let target = format!("{url}{}", head.uri.path_and_query().map_or("/", |path| path.as_str()));
        let failed =
            |reason: String| ApiError::new(50003, format!("The leader at {url} does not respond: {reason}"));
        let answer = gateway::send(&target, &self.settings.ssl, outgoing)
            .await
            .map_err(|error| failed(error.to_string()))?;
        let status = answer.status();
        let body = gateway::read_body(answer.into_body(), 4 * schemas::TEXT_BYTES_MAX)
            .await
            .map_err(|error| failed(error.message))?;
        if status.is_success() {
            self.try_to_catch_up().await;
        }
        Ok((status, body).into_response())
    }
}
