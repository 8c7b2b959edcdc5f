//! Joins the routes of all areas to one service, with what applies to each request.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::header::{CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use axum::http::{Method, StatusCode, Uri};
use axum::middleware::{Next, from_fn_with_state, map_request};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Router, body::Bytes};
use barnabas_http::Limits;
use utoipa::openapi::{Info, OpenApi};

use crate::parsed_json::ParsedBody;
use crate::{ApiError, BODY_BYTES_MAX, Gateway, Routes, oidc, sessions};

/// Requests to these paths change nothing in a cluster, whatever their method.
const READING_PATHS: [&str; 4] = ["/api/login", "/api/logout", "/api/sso/start", "/api/sso/finish"];

/// The limits of the server. A body is read only by its handler, and so only after the login.
pub fn limits(gateway: &Gateway) -> Limits {
    Limits {
        connections: 1024,
        write_time: Duration::from_secs(30),
        streams_bodies: true,
        keeps_all_connections: !gateway.targets().iter().any(|target| target.needs_login()),
        ..Limits::default()
    }
}

/// Serves the routes, the logins of browsers, and their OpenAPI document at `/openapi.json`.
pub fn router(gateway: Arc<Gateway>, routes: Routes) -> Router {
    let (router, document) = routes.merge(sessions::routes()).merge(oidc::routes()).split_for_parts();
    let document = json(document);
    let router = router
        .route("/openapi.json", get(async move || ([(CONTENT_TYPE, "application/json")], document)))
        .method_not_allowed_fallback(async || {
            ApiError::new(405, "HTTP 405 Method Not Allowed. /openapi.json lists the methods of each path.")
        })
        .fallback(async || {
            ApiError::not_found(
                "HTTP 404 Not Found. Begin at /v3/clusters or /topics; /openapi.json lists all paths.",
            )
        })
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .layer(from_fn_with_state(Arc::clone(&gateway), around))
        .with_state(gateway);
    // A layer runs after its own router has chosen the route, so a change of the path needs an outer router.
    Router::new().fallback_service(router).layer(map_request(drop_trailing_slash))
}

/// Confluent's proxy and Karapace ignore a slash at the end of a path. The console's own paths stay exact: there, such a
/// slash is an empty name, and a DELETE without it would remove more than the caller meant.
async fn drop_trailing_slash(mut request: Request) -> Request {
    let uri = request.uri();
    let is_of_console = uri.path().starts_with("/api/") || uri.path().starts_with("/ui/");
    if let Some(path) = uri.path().strip_suffix('/')
        && !path.is_empty()
        && !is_of_console
    {
        let target = uri.query().map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
        let mut parts = uri.clone().into_parts();
        parts.path_and_query = target.parse().ok();
        if let Ok(trimmed) = Uri::from_parts(parts) {
            *request.uri_mut() = trimmed;
        }
    }
    request
}

fn json(mut document: OpenApi) -> Bytes {
    document.info = Info::new("Barnabas", env!("CARGO_PKG_VERSION"));
    document.to_json().unwrap_or_default().into()
}

async fn around(State(gateway): State<Arc<Gateway>>, mut request: Request, next: Next) -> Response {
    if gateway.options.is_read_only && !only_reads(request.method(), request.uri().path()) {
        return ApiError::forbidden("This console is read-only.").into_response();
    }
    // The pages have a login form. A challenge would make the browser show its own.
    let is_page = request.headers().contains_key("x-requested-with")
        || request.headers().contains_key("sec-fetch-site");
    let parsed = ParsedBody::default();
    request.extensions_mut().insert(parsed.clone());
    let mut response = next.run(request).await;
    if response.status() == StatusCode::UNAUTHORIZED && !is_page {
        let targets = gateway.targets();
        for (is_offered, scheme) in [
            (targets.iter().any(|it| it.takes_passwords()), r#"Basic realm="Barnabas", charset="UTF-8""#),
            (targets.iter().any(|it| it.takes_tokens()), r#"Bearer realm="Barnabas""#),
        ] {
            if is_offered {
                response.headers_mut().append(WWW_AUTHENTICATE, HeaderValue::from_static(scheme));
            }
        }
    }
    response
}

/// Our own calls that only compute something from their body end with `/preview` or `/plan`.
fn only_reads(method: &Method, path: &str) -> bool {
    let computes = path.starts_with("/api/") && (path.ends_with("/preview") || path.ends_with("/plan"));
    method.is_safe() || *method == Method::POST && (READING_PATHS.contains(&path) || computes)
}
