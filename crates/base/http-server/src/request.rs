//! The way of one request to its handler, and the answers to requests that do not get there.

use std::pin::{Pin, pin};

use axum::body::{Body, HttpBody};
use axum::http::header::{CONNECTION, CONTENT_TYPE, HeaderValue};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::service::Service;
use hyper_util::service::TowerToHyperService;
use tokio::time::timeout;

use crate::login::{self, Client};
use crate::paced_body::PacedBody;
use crate::{Caller, KeepAlive, Limits, PANIC_MESSAGE, Server, catch_panic, cross_site};

pub async fn answer(server: &Server, client: &Client, request: Request<Incoming>) -> Response {
    let method = request.method().clone();
    let uri = request.uri().clone();
    let outcome = catch_panic(pin!(handle(server, client, request))).await;
    let (mut response, keeps_connection) = outcome.unwrap_or_else(|panic| {
        tracing::error!("http: {method} {:.200} has failed with a panic: {panic}", uri.path());
        // All services write their errors in this form.
        let body = format!(r#"{{"error_code":500,"message":"{PANIC_MESSAGE}"}}"#);
        let response = (StatusCode::INTERNAL_SERVER_ERROR, [(CONTENT_TYPE, "application/json")], body);
        (response.into_response(), false)
    });
    if !keeps_connection {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    cross_site::add_security_headers(response.headers_mut());
    response
}

/// Returns the response, and whether the client may keep its connection.
async fn handle(server: &Server, client: &Client, request: Request<Incoming>) -> (Response, bool) {
    let (mut request, caller) = match admit(server, client, request).await {
        Ok(admitted) => admitted,
        Err(refusal) => return (refusal, false),
    };
    // A client without a login gets one answer for each connection, so it cannot hold one of the places.
    let has_login = caller.principal != Caller::ANONYMOUS;
    let keep_alive = KeepAlive::default();
    request.extensions_mut().insert(caller);
    request.extensions_mut().insert(keep_alive.clone());
    let Ok(response) = TowerToHyperService::new(server.service.router.clone()).call(request).await;
    (response, has_login || keep_alive.is_granted() || server.service.limits.keeps_all_connections)
}

/// Checks the request, and reads its body.
async fn admit(
    server: &Server,
    client: &Client,
    request: Request<Incoming>,
) -> Result<(Request<Body>, Caller), Response> {
    let (head, body) = request.into_parts();
    let is_allowed = || server.cross_site.get().is_some_and(|is_allowed| is_allowed(&head));
    if cross_site::is_forged(&head.method, &head.headers) && !is_allowed() {
        return Err(refusal(StatusCode::FORBIDDEN, "a page of another site may not change anything here"));
    }
    let mut caller = Caller::anonymous(client.address);
    if !(server.service.is_public)(head.uri.path()) {
        let security = server.security();
        // With TLS, the browser itself refuses a name that the certificate does not have.
        let has_tls = security.as_ref().is_some_and(|security| security.certificates.is_some());
        let is_foreign = |hosts: &Vec<String>| cross_site::has_foreign_host(&head.headers, hosts);
        if !has_tls && server.hosts.as_ref().is_some_and(is_foreign) {
            let text = "this server does not know that host name: name it localhost, or by its address, or add the \
                        name to its hosts (barnabas.console.hosts, rest.advertised.host.name for Connect, or \
                        BARNABAS_HTTP_HOSTS for a service in its own container)";
            return Err(refusal(StatusCode::MISDIRECTED_REQUEST, text));
        }
        if let Some(security) = security {
            caller = login::check(&security, client, &head.headers).await?;
        }
    }
    let limits = &server.service.limits;
    if limits.streams_bodies {
        let body = Body::new(PacedBody::new(body, limits.idle_time));
        return Ok((Request::from_parts(head, body), caller));
    }
    let body = timeout(limits.body_time, read_body(body, limits)).await;
    let body =
        body.map_err(|_| refusal(StatusCode::REQUEST_TIMEOUT, "the body did not arrive in time"))??;
    Ok((Request::from_parts(head, body), caller))
}

async fn read_body(mut body: Incoming, limits: &Limits) -> Result<Body, Response> {
    let mut bytes = Vec::new();
    loop {
        // The hint has the rest of `Content-Length`, so a body that is announced as too large is not read at all.
        if body.size_hint().lower().saturating_add(bytes.len() as u64) > limits.body_bytes as u64 {
            let text = format!("the body may have {} bytes at most", limits.body_bytes);
            return Err(refusal(StatusCode::PAYLOAD_TOO_LARGE, &text));
        }
        match std::future::poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
            Some(Ok(frame)) => bytes.extend_from_slice(frame.data_ref().map_or(&[], |data| data)),
            Some(Err(_)) => {
                return Err(refusal(StatusCode::BAD_REQUEST, "the body is incomplete or malformed"));
            }
            None => return Ok(bytes.into()),
        }
    }
}

pub fn refusal(status: StatusCode, text: &str) -> Response {
    (status, format!("{text}\n")).into_response()
}
