//! Single sign-on with OpenID Connect: the authorization code flow with PKCE (RFC 7636).
//!
//! The provider only says who the user is. The access token goes to the brokers by OAUTHBEARER, and their ACLs decide.
//! All tokens stay in this process, except the ID token in the URL that ends the provider's session.

mod flow;
mod grant;
mod provider;
mod settings;
mod tokens;

pub(crate) use flow::routes;
pub(crate) use grant::Grant;
pub use settings::SingleSignOn;

use crate::ApiError;

/// The error code of a provider that cannot be reached, or whose response is unusable.
const PROVIDER_FAILED: i32 = 50305;

/// Runs requests to the provider on a thread. They finish even if the browser leaves, so no refresh token is lost.
async fn on_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let outcome = tokio::task::spawn_blocking(work).await;
    outcome.map_err(|_| ApiError::new(500, barnabas_http::PANIC_MESSAGE))?
}

/// Shortens text from the provider, for a message.
fn excerpt(text: &str) -> String {
    text.chars().take(300).collect()
}
