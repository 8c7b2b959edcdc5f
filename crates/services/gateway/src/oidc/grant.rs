//! The tokens of one sign-in. The session owns them, and connections hold only a `Weak`, so they end with the session.
//!
//! There is no timer: the first request or re-authentication after three quarters of a token's lifetime refreshes it.
//! Only one refresh runs at a time, because a provider may accept each refresh token only once.

use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use url::Url;

use super::on_thread;
use super::provider::Provider;
use super::tokens::{Tokens, explain_refusal};
use crate::logins::claims;
use crate::sessions::random_text;
use crate::{ApiError, lock};

const REFRESH_BACKOFF: Duration = Duration::from_secs(2);
/// Proxies and providers refuse long URLs, and an ID token with hundreds of groups is long.
const ID_TOKEN_HINT_BYTES_MAX: usize = 4000;

pub struct Grant {
    /// Stays the same when the tokens change, so the user keeps connections and caches.
    pub id: String,
    /// For display only.
    pub user: String,
    provider: Provider,
    id_token: String,
    state: Mutex<State>,
    /// Locked during a refresh.
    refresh_token: Mutex<Option<String>>,
}

struct State {
    access_token: String,
    refresh_at: Instant,
    expires_at: Instant,
    /// That of the last refresh.
    failure: Option<ApiError>,
}

impl State {
    fn new(tokens: &Tokens) -> State {
        let now = Instant::now();
        State {
            access_token: tokens.access.clone(),
            refresh_at: now + tokens.lifetime * 3 / 4,
            expires_at: now + tokens.lifetime,
            failure: None,
        }
    }

    /// `None` if a refresh is due. While the provider is down, the token serves until it expires.
    fn current(&self) -> Option<Result<String, ApiError>> {
        let now = Instant::now();
        if now >= self.refresh_at {
            None
        } else if now < self.expires_at {
            Some(Ok(self.access_token.clone()))
        } else {
            self.failure.clone().map(Err)
        }
    }
}

impl Grant {
    /// `id_token` has passed its checks.
    pub(super) fn new(provider: Provider, id_token: String, tokens: Tokens) -> Result<Grant, ApiError> {
        let claims = claims(&tokens.access).unwrap_or_default();
        Ok(Grant {
            id: random_text()?,
            user: claims[&provider.settings.brokers.user_claim].as_str().unwrap_or("?").to_owned(),
            provider,
            id_token,
            state: Mutex::new(State::new(&tokens)),
            refresh_token: Mutex::new(tokens.refresh),
        })
    }

    /// Fails after the session has ended.
    pub fn of_session(grant: &Weak<Grant>) -> Result<Arc<Grant>, ApiError> {
        grant.upgrade().ok_or_else(|| ApiError::unauthorized("The session has ended. Log in again."))
    }

    pub async fn access_token(self: &Arc<Self>) -> Result<String, ApiError> {
        if let Some(outcome) = lock(&self.state).current() {
            return outcome;
        }
        let grant = Arc::clone(self);
        on_thread(move || grant.access_token_blocking()).await
    }

    /// The access token for clients, which call this on a thread that may block.
    pub fn supplier(self: &Arc<Self>) -> impl Fn() -> Result<String, String> + Send + Sync + use<> {
        let grant = Arc::downgrade(self);
        move || {
            Grant::of_session(&grant).and_then(|it| it.access_token_blocking()).map_err(|error| error.message)
        }
    }

    fn access_token_blocking(&self) -> Result<String, ApiError> {
        if let Some(outcome) = lock(&self.state).current() {
            return outcome;
        }
        let mut refresh_token = lock(&self.refresh_token);
        {
            let mut state = lock(&self.state);
            // Another thread may have refreshed while this one waited.
            if let Some(outcome) = state.current() {
                return outcome;
            }
            // Other requests keep using the old token meanwhile.
            state.refresh_at = state.expires_at;
        }
        let outcome = self.refresh(&mut refresh_token);
        let mut state = lock(&self.state);
        let error = match outcome {
            Ok(tokens) => {
                *state = State::new(&tokens);
                return Ok(tokens.access);
            }
            Err(error) => error,
        };
        let now = Instant::now();
        if error.status == StatusCode::UNAUTHORIZED && refresh_token.take().is_some() {
            // The user has signed out elsewhere, or was disabled.
            state.expires_at = now;
        }
        state.refresh_at = now + REFRESH_BACKOFF;
        state.failure = Some(error.clone());
        state.current().unwrap_or(Err(error))
    }

    fn refresh(&self, refresh_token: &mut Option<String>) -> Result<Tokens, ApiError> {
        let expired = || ApiError::unauthorized("The login has expired. Log in again.");
        let form = [
            ("grant_type", "refresh_token"),
            ("refresh_token", refresh_token.as_deref().ok_or_else(expired)?),
        ];
        let tokens = self.provider.request_tokens(&form)?;
        // OpenID Connect Core 12.2. Nothing else is read from a later ID token, so its signature does not matter.
        let identity = |token: &str| claims(token).map(|it| (it["iss"].clone(), it["sub"].clone()));
        if tokens.id.as_deref().is_some_and(|token| identity(token) != identity(&self.id_token)) {
            return Err(ApiError::unauthorized(
                "The provider has sent the tokens of another user. Log in again.",
            ));
        }
        if tokens.refresh.is_some() {
            refresh_token.clone_from(&tokens.refresh);
        }
        Ok(tokens)
    }

    /// The error for a cluster that does not accept the access token.
    pub fn refusal(&self) -> ApiError {
        let reason = explain_refusal(&self.provider.settings, &lock(&self.state).access_token);
        ApiError::unauthorized(format!("The cluster has refused the provider's access token. {reason}"))
    }

    pub fn browser_uses_https(&self) -> bool {
        self.provider.settings.browsers_use_https()
    }

    /// Where a browser ends its session at the provider (OpenID Connect RP-Initiated Logout).
    pub fn end_session_url(&self) -> Option<Url> {
        let settings = &self.provider.settings;
        let mut url = self.provider.end_session_endpoint.clone()?;
        url.query_pairs_mut()
            .append_pair("client_id", &settings.client_id)
            .append_pair("post_logout_redirect_uri", settings.redirect_url.as_str());
        // Without the hint, the provider asks the user to confirm.
        if self.id_token.len() <= ID_TOKEN_HINT_BYTES_MAX {
            url.query_pairs_mut().append_pair("id_token_hint", &self.id_token);
        }
        Some(url)
    }
}
