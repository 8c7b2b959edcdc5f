//! The two requests of a sign-in. The page calls `start`, goes to the provider, comes back to `/ui/sso` and calls `finish`.
//!
//! Both come from the console's own page, so `SameSite=Strict` cookies and the cross-site check apply to them.
//! Between them the process keeps nothing: a cookie holds a secret, and the state, the nonce and the PKCE verifier are
//! derived from it. So only the browser that began a sign-in can finish it, and strangers cannot fill any memory.

use std::sync::Arc;

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::hmac;
use axum::Json;
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::http::header::SET_COOKIE;
use axum::response::{AppendHeaders, IntoResponse};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use url::Url;
use utoipa::ToSchema;

use super::provider::{Provider, failed};
use super::settings::{ISSUER, REDIRECT_URL, SCOPE};
use super::tokens::check_id_token;
use super::{Grant, SingleSignOn, excerpt, on_thread};
use crate::logins::{Proof, claims};
use crate::sessions::{LOGIN_BYTES_MAX, NextPage, find_cookie, random_text};
use crate::{ApiError, Gateway, Routes, Target, read_body, routes};

/// The time for the provider's pages, with a second factor or a new password.
const ATTEMPT_SECONDS: u32 = 900;
/// A cookie may have 4 KiB, and a browser sends those of all its unfinished attempts.
const PAGE_BYTES_MAX: usize = 1500;

pub fn routes() -> Routes {
    Routes::new().routes(routes!(start)).routes(routes!(finish))
}

/// The content of the cookie of one sign-in.
#[derive(Clone, Serialize, Deserialize)]
struct Attempt {
    secret: String,
    cluster: String,
    page: String,
}

impl Attempt {
    /// The cluster is part of each value, so a code is never sent to the provider of another cluster.
    fn derive(&self, purpose: &str) -> String {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.secret.as_bytes());
        BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&key, format!("{purpose} {}", self.cluster).as_bytes()))
    }

    /// Each attempt has its own cookie, so several tabs can sign in at the same time.
    fn cookie_name(state: &str) -> String {
        format!("barnabas-sso-{state}")
    }

    fn cookie(&self, settings: &SingleSignOn, seconds: u32) -> String {
        let name = Attempt::cookie_name(&self.derive("state"));
        let value = BASE64_URL_SAFE_NO_PAD.encode(serde_json::to_vec(self).unwrap_or_default());
        let secure = if settings.browsers_use_https() { "; Secure" } else { "" };
        format!("{name}={value}; Path=/api/sso/finish; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}")
    }

    fn find(headers: &HeaderMap, state: &str) -> Option<Attempt> {
        let json = BASE64_URL_SAFE_NO_PAD.decode(find_cookie(headers, &Attempt::cookie_name(state))?).ok()?;
        serde_json::from_slice(&json).ok().filter(|attempt: &Attempt| attempt.derive("state") == state)
    }

    fn authorization_url(&self, provider: &Provider) -> Url {
        let settings = &provider.settings;
        let challenge = BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, self.derive("verifier").as_bytes()));
        let mut url = provider.authorization_endpoint.clone();
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &settings.client_id),
            ("redirect_uri", settings.redirect_url.as_str()),
            ("scope", &settings.scope),
            ("state", &self.derive("state")),
            ("nonce", &self.derive("nonce")),
            ("code_challenge", &challenge),
            ("code_challenge_method", "S256"),
        ]);
        url
    }
}

#[derive(Deserialize, ToSchema)]
struct StartSignIn {
    /// The name of the cluster.
    cluster: String,
    /// The URL that the browser shows. It returns there after the sign-in.
    page: String,
}

/// Begins a single sign-on, and returns the provider's page.
#[utoipa::path(post, path = "/api/sso/start", tag = "session", request_body = StartSignIn,
    responses((status = 200, body = NextPage), (status = 503, body = ApiError)))]
async fn start(State(gateway): State<Arc<Gateway>>, request: Request) -> Result<impl IntoResponse, ApiError> {
    let given: StartSignIn = read(request.into_body(), "cluster and page").await?;
    let (_, settings) = find_cluster(&gateway, &given.cluster)?;
    let page = Url::parse(&given.page).map_err(|_| ApiError::bad_request("page must be a URL."))?;
    // The browser would come back to another origin, without the cookie.
    if page.origin() != settings.redirect_url.origin() {
        let [opened, expected] =
            [&page, &settings.redirect_url].map(|url| url.origin().ascii_serialization());
        return Err(ApiError::bad_request(format!(
            "You have opened the console at {opened}, but single sign-on returns to {expected}. Open {expected}, or \
             correct {REDIRECT_URL}."
        )));
    }
    let attempt = Attempt {
        secret: random_text()?,
        cluster: given.cluster,
        page: own_page(&page[url::Position::BeforePath..]),
    };
    let cookie = attempt.cookie(settings, ATTEMPT_SECONDS);
    let url = with_provider(settings, move |provider| {
        let url = attempt.authorization_url(&provider);
        provider.probe(&url).map(|()| url)
    });
    Ok(([(SET_COOKIE, cookie)], Json(NextPage { url: url.await?.into() })))
}

/// The parameters with which the provider has sent the browser back.
#[derive(Deserialize, ToSchema)]
struct FinishSignIn {
    state: String,
    code: Option<String>,
    iss: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

/// Finishes a single sign-on, sets the session's cookie, and returns the page at which it began.
#[utoipa::path(post, path = "/api/sso/finish", tag = "session", request_body = FinishSignIn,
    responses((status = 200, body = NextPage), (status = 401, body = ApiError), (status = 503, body = ApiError)))]
async fn finish(
    State(gateway): State<Arc<Gateway>>,
    request: Request,
) -> Result<impl IntoResponse, ApiError> {
    let (head, body) = request.into_parts();
    let given: FinishSignIn = read(body, "state and code").await?;
    let attempt = Attempt::find(&head.headers, &given.state).ok_or_else(|| {
        ApiError::unauthorized(
            "This login has expired, or began in another browser. Allow cookies, and log in again.",
        )
    })?;
    let (target, settings) = find_cluster(&gateway, &attempt.cluster)?;
    let used_cookie = attempt.cookie(settings, 0);
    let url = own_page(&attempt.page);
    let grant = with_provider(settings, move |provider| redeem(provider, &attempt, given)).await?;
    let proof = Proof::Grant(Arc::new(grant));
    gateway.logins.get(target, Some(&proof)).await?;
    let session_cookie =
        gateway.sessions.add(&gateway, &head.headers, [(target.name.clone(), proof)].into())?;
    Ok((AppendHeaders([(SET_COOKIE, session_cookie), (SET_COOKIE, used_cookie)]), Json(NextPage { url })))
}

/// Exchanges the code for tokens, and checks the ID token.
fn redeem(provider: Provider, attempt: &Attempt, response: FinishSignIn) -> Result<Grant, ApiError> {
    let settings = &provider.settings;
    if response.iss.map_or(provider.names_itself, |issuer| issuer != settings.issuer) {
        return Err(ApiError::unauthorized(format!(
            "The response does not come from {} ({ISSUER}). Log in again.",
            settings.issuer
        )));
    }
    let Some(code) = response.code.filter(|_| response.error.is_none()) else {
        let error = response.error.unwrap_or_else(|| "no code".to_owned());
        let advice = if error == "invalid_scope" { format!(" Check {SCOPE}.") } else { String::new() };
        let reason =
            excerpt(&response.error_description.map_or(error.clone(), |text| format!("{error}: {text}")));
        return Err(ApiError::unauthorized(format!(
            "The provider has refused the login ({reason}).{advice}"
        )));
    };
    let mut tokens = provider.request_tokens(&[
        ("grant_type", "authorization_code"),
        ("code", &code),
        ("redirect_uri", settings.redirect_url.as_str()),
        ("code_verifier", &attempt.derive("verifier")),
    ])?;
    let id_token = tokens.id.take();
    let id_token = id_token.ok_or_else(|| {
        failed("The provider has sent no ID token. Allow the scope openid for this client.".to_owned())
    })?;
    let refused = |why: String| ApiError::unauthorized(format!("The provider's ID token {}.", excerpt(&why)));
    provider.keys()?.check_signature(&id_token).map_err(|why| refused(format!("is not trusted: {why}")))?;
    check_id_token(settings, &claims(&id_token).unwrap_or_default(), &attempt.derive("nonce"))
        .map_err(refused)?;
    Grant::new(provider, id_token, tokens)
}

/// Runs `work` after discovery, on a thread.
async fn with_provider<T: Send + 'static>(
    settings: &Arc<SingleSignOn>,
    work: impl FnOnce(Provider) -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    // The thread keeps the permit, because it goes on when the browser leaves.
    let permit = Arc::clone(&settings.sign_ins).acquire_owned().await;
    let settings = Arc::clone(settings);
    on_thread(move || {
        let _permit = permit;
        work(Provider::discover(settings)?)
    })
    .await
}

fn find_cluster<'a>(
    gateway: &'a Gateway,
    name: &str,
) -> Result<(&'a Arc<Target>, &'a Arc<SingleSignOn>), ApiError> {
    let target = gateway.targets().iter().find(|target| target.name == name);
    let found = target.and_then(|target| Some((target, target.single_sign_on.as_ref()?)));
    found
        .ok_or_else(|| ApiError::not_found(format!("No such cluster has single sign-on. It needs {ISSUER}.")))
}

/// A path of the console, so that a sign-in cannot lead to another site.
fn own_page(path: &str) -> String {
    let is_usable = path.starts_with("/ui/") && path.len() <= PAGE_BYTES_MAX;
    if is_usable { path } else { "/ui/" }.to_owned()
}

/// The parser's own error could quote the code.
async fn read<T: DeserializeOwned>(body: axum::body::Body, fields: &str) -> Result<T, ApiError> {
    let parsed = serde_json::from_slice(&read_body(body, LOGIN_BYTES_MAX).await?);
    parsed.map_err(|_| ApiError::bad_request(format!("The body must be a JSON object with {fields}.")))
}
