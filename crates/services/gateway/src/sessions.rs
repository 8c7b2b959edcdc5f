//! The logins of browsers. The credentials stay in this process, and the browser holds a random cookie.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use aws_lc_rs::digest::{SHA256, digest};
use axum::Json;
use axum::extract::{Request, State};
use axum::http::header::{COOKIE, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use barnabas_http::Credentials;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::logins::Proof;
use crate::oidc::Grant;
use crate::{ApiError, Gateway, Routes, lock, read_body, routes};

const LIFETIME: Duration = Duration::from_secs(12 * 3600);
const SESSIONS_MAX: usize = 10_000;
pub const LOGIN_BYTES_MAX: usize = 32 << 10;

/// By the digest of the cookie.
#[derive(Default)]
pub struct Sessions(Mutex<HashMap<Vec<u8>, Session>>);

struct Session {
    began: Instant,
    /// What each cluster has accepted, by the cluster's name.
    proofs: BTreeMap<String, Proof>,
}

impl Session {
    fn grants(&self) -> impl Iterator<Item = &Grant> {
        self.proofs.values().filter_map(|proof| match proof {
            Proof::Grant(grant) => Some(&**grant),
            Proof::Given(_) => None,
        })
    }
}

impl Sessions {
    pub fn proof(&self, gateway: &Gateway, headers: &HeaderMap, cluster: &str) -> Option<Proof> {
        let key = key(gateway, headers)?;
        let sessions = lock(&self.0);
        sessions.get(&key).filter(|it| it.began.elapsed() < LIFETIME)?.proofs.get(cluster).cloned()
    }

    /// Adds what clusters have accepted to the caller's session, which gets a new cookie. Returns its `Set-Cookie`.
    pub fn add(
        &self,
        gateway: &Gateway,
        headers: &HeaderMap,
        accepted: BTreeMap<String, Proof>,
    ) -> Result<String, ApiError> {
        let earlier = self.end(gateway, headers);
        let mut session =
            earlier.unwrap_or_else(|| Session { began: Instant::now(), proofs: BTreeMap::new() });
        session.proofs.extend(accepted);
        let is_behind_https = session.grants().any(Grant::browser_uses_https);
        Ok(cookie(gateway, &self.begin(session)?, is_behind_https))
    }

    fn end(&self, gateway: &Gateway, headers: &HeaderMap) -> Option<Session> {
        lock(&self.0).remove(&key(gateway, headers)?).filter(|session| session.began.elapsed() < LIFETIME)
    }

    /// Returns the cookie's value.
    fn begin(&self, session: Session) -> Result<String, ApiError> {
        let value = random_text()?;
        let mut sessions = lock(&self.0);
        sessions.retain(|_, session| session.began.elapsed() < LIFETIME);
        if sessions.len() >= SESSIONS_MAX {
            let oldest = sessions.iter().min_by_key(|(_, session)| session.began).map(|(key, _)| key.clone());
            sessions.remove(&oldest.unwrap_or_default());
        }
        sessions.insert(digest(&SHA256, value.as_bytes()).as_ref().to_vec(), session);
        Ok(value)
    }
}

/// 256 random bits.
pub fn random_text() -> Result<String, ApiError> {
    let mut bytes = [0; 32];
    aws_lc_rs::rand::fill(&mut bytes)
        .map_err(|_| ApiError::new(500, "The system gives no random numbers."))?;
    Ok(BASE64_URL_SAFE_NO_PAD.encode(bytes))
}

/// A browser sends a host's cookies to all its ports, so the name has the port.
fn cookie_name(gateway: &Gateway) -> String {
    let port = gateway.options.own_url.rsplit(':').next().and_then(|port| port.parse::<u16>().ok());
    format!("barnabas-{}", port.unwrap_or_default())
}

pub fn find_cookie<'a>(headers: &'a HeaderMap, wanted: &str) -> Option<&'a str> {
    let lines = headers.get_all(COOKIE).iter().filter_map(|line| str::from_utf8(line.as_bytes()).ok());
    let mut cookies =
        lines.flat_map(|line| line.split(';')).filter_map(|cookie| cookie.trim().split_once('='));
    cookies.find(|(name, _)| *name == wanted).map(|(_, value)| value)
}

fn key(gateway: &Gateway, headers: &HeaderMap) -> Option<Vec<u8>> {
    let value = find_cookie(headers, &cookie_name(gateway))?;
    Some(digest(&SHA256, value.as_bytes()).as_ref().to_vec())
}

/// `is_behind_https` is for a reverse proxy that ends TLS.
fn cookie(gateway: &Gateway, value: &str, is_behind_https: bool) -> String {
    let secure =
        if is_behind_https || gateway.options.own_url.starts_with("https:") { "; Secure" } else { "" };
    format!("{}={value}; Path=/; HttpOnly; SameSite=Strict{secure}", cookie_name(gateway))
}

pub fn routes() -> Routes {
    Routes::new().routes(routes!(me)).routes(routes!(login)).routes(routes!(logout))
}

#[derive(Serialize, ToSchema)]
struct Me {
    /// Null without a login.
    principal: Option<String>,
    /// Whether no cluster can be used before a login.
    needs_login: bool,
    /// `password`, `token` or both.
    mechanisms: Vec<&'static str>,
    is_read_only: bool,
    clusters: Vec<KnownCluster>,
}

#[derive(Serialize, ToSchema)]
struct KnownCluster {
    cluster_id: Option<String>,
    name: String,
    /// Whether this cluster waits for a login.
    needs_login: bool,
    has_single_sign_on: bool,
    error: Option<String>,
}

/// Where the browser goes next.
#[derive(Serialize, ToSchema)]
pub struct NextPage {
    pub url: String,
}

/// Who the caller is, and the clusters.
#[utoipa::path(get, path = "/api/me", tag = "session", responses((status = 200, body = Me)))]
async fn me(State(gateway): State<Arc<Gateway>>, headers: HeaderMap) -> Json<Me> {
    let targets = gateway.targets();
    let outcomes = join_all(targets.iter().map(|target| gateway.access(target, &headers))).await;
    let logged_in = outcomes.iter().flatten().find(|access| access.target().needs_login());
    let clusters = targets.iter().zip(&outcomes).map(|(target, outcome)| KnownCluster {
        cluster_id: outcome.as_ref().ok().map(|access| access.cluster_id.clone()),
        name: target.name.clone(),
        needs_login: outcome.as_ref().is_err_and(|error| error.status == StatusCode::UNAUTHORIZED),
        has_single_sign_on: target.single_sign_on.is_some(),
        error: outcome.as_ref().err().map(|error| error.message.clone()),
    });
    let clusters: Vec<_> = clusters.collect();
    let passwords = targets.iter().any(|target| target.takes_passwords()).then_some("password");
    let tokens = targets.iter().any(|target| target.takes_tokens()).then_some("token");
    Json(Me {
        principal: logged_in.map(|access| access.principal.clone()),
        needs_login: clusters.iter().any(|it| it.needs_login) && outcomes.iter().all(Result::is_err),
        mechanisms: passwords.into_iter().chain(tokens).collect(),
        is_read_only: gateway.options.is_read_only,
        clusters,
    })
}

#[derive(Deserialize, ToSchema)]
struct LoginRequest {
    username: Option<String>,
    password: Option<String>,
    token: Option<String>,
    /// The name of one cluster. Without it, the credentials go to each cluster that requires authentication.
    cluster: Option<String>,
}

/// Logs in, and sets the session's cookie. Logins at other clusters stay in the session.
#[utoipa::path(post, path = "/api/login", tag = "session", request_body = LoginRequest,
    responses((status = 204), (status = 401, body = ApiError)))]
async fn login(State(gateway): State<Arc<Gateway>>, request: Request) -> Result<impl IntoResponse, ApiError> {
    let (head, body) = request.into_parts();
    // The parser's own error could quote the password.
    let malformed =
        || ApiError::bad_request(r#"A login is {"username": "...", "password": "..."} or {"token": "..."}."#);
    let given: LoginRequest =
        serde_json::from_slice(&read_body(body, LOGIN_BYTES_MAX).await?).map_err(|_| malformed())?;
    let credentials = match (given.username, given.password, given.token) {
        (Some(user), Some(password), None) => Credentials::Password { user, password },
        (None, None, Some(token)) => Credentials::Token(token.trim().to_owned()),
        _ => return Err(malformed()),
    };
    let proof = Proof::Given(credentials);
    let (mut accepted, mut failure) =
        (BTreeMap::new(), ApiError::bad_request("No such cluster requires authentication."));
    for target in gateway.targets().iter().filter(|target| target.needs_login()) {
        if given.cluster.as_ref().is_none_or(|name| *name == target.name) {
            match gateway.logins.verify(target, &proof).await {
                Ok(_) => drop(accepted.insert(target.name.clone(), proof.clone())),
                Err(error) => failure = error,
            }
        }
    }
    if accepted.is_empty() {
        return Err(failure);
    }
    Ok((StatusCode::NO_CONTENT, [(SET_COOKIE, gateway.sessions.add(&gateway, &head.headers, accepted)?)]))
}

/// Ends the session. After a single sign-on, it returns the page that ends the session at the provider too.
#[utoipa::path(post, path = "/api/logout", tag = "session",
    responses((status = 200, body = NextPage), (status = 204)))]
async fn logout(State(gateway): State<Arc<Gateway>>, headers: HeaderMap) -> Response {
    let session = gateway.sessions.end(&gateway, &headers);
    let no_cookie = [(SET_COOKIE, format!("{}; Max-Age=0", cookie(&gateway, "", false)))];
    match session.iter().flat_map(Session::grants).find_map(Grant::end_session_url) {
        Some(url) => (no_cookie, Json(NextPage { url: url.into() })).into_response(),
        None => (StatusCode::NO_CONTENT, no_cookie).into_response(),
    }
}
