//! Requests to the provider: discovery, keys and tokens. All of them block, and none follows a redirect.
//!
//! Nothing is cached. Sign-ins are rare, and so a new key or endpoint of the provider works at once.

use std::sync::Arc;
use std::time::Duration;

use axum::http::header::{AUTHORIZATION, CONTENT_TYPE};
use axum::http::{Request, StatusCode, request};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http_client::{Client, Options};
use sasl::KeySet;
use serde_json::Value;
use url::Url;
use url::form_urlencoded::{Serializer, byte_serialize};

use super::settings::{CLIENT_ID, CLIENT_SECRET, DISCOVERY_PATH, ISSUER, REDIRECT_URL};
use super::tokens::Tokens;
use super::{PROVIDER_FAILED, SingleSignOn, excerpt};
use crate::ApiError;

const TIMEOUT: Duration = Duration::from_secs(10);
/// The authorization endpoint is meant for browsers, and a firewall may drop the console's packets to it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const RESPONSE_BYTES_MAX: u64 = 1 << 20;

/// A provider, as its discovery document describes it.
pub(super) struct Provider {
    pub settings: Arc<SingleSignOn>,
    pub authorization_endpoint: Url,
    pub end_session_endpoint: Option<Url>,
    /// Whether each authorization response has the parameter `iss` (RFC 9207).
    pub names_itself: bool,
    token_endpoint: Url,
    jwks_uri: Url,
    wants_secret_in_form: bool,
}

impl Provider {
    pub fn discover(settings: Arc<SingleSignOn>) -> Result<Provider, ApiError> {
        let document = discovery_document(&settings)?;
        let needs_https = settings.issuer.starts_with("https:");
        // A browser is sent to some of these URLs, so other schemes, such as `javascript:`, must not pass.
        let is_safe = |url: &Url| url.scheme() == "https" || url.scheme() == "http" && !needs_https;
        let endpoint = |name: &str| {
            let url = document[name].as_str().and_then(|text| Url::parse(text).ok()).filter(is_safe);
            url.ok_or_else(|| {
                failed(format!(
                    "The provider's discovery document has no https URL in {name}. If the provider is behind a reverse \
                     proxy, tell it its public URL."
                ))
            })
        };
        let methods = document["token_endpoint_auth_methods_supported"].as_array();
        let offers = |method: &str| methods.is_some_and(|methods| methods.iter().any(|it| it == method));
        Ok(Provider {
            authorization_endpoint: endpoint("authorization_endpoint")?,
            end_session_endpoint: endpoint("end_session_endpoint").ok(),
            names_itself: document["authorization_response_iss_parameter_supported"] == true,
            token_endpoint: endpoint("token_endpoint")?,
            jwks_uri: endpoint("jwks_uri")?,
            wants_secret_in_form: offers("client_secret_post") && !offers("client_secret_basic"),
            settings,
        })
    }

    /// A provider never sends a browser back with the error of a wrong client or redirect URL (RFC 6749, 4.1.2.1). So
    /// the console tries the URL first, and names its own settings. Any outcome but 400 is left to the browser.
    pub fn probe(&self, authorization_url: &Url) -> Result<(), ApiError> {
        let head = Request::get(authorization_url.as_str()).header("accept", "text/html");
        let response = client(&self.settings, authorization_url.as_str())?.send(head, None, PROBE_TIMEOUT);
        if !response.is_ok_and(|response| response.status() == StatusCode::BAD_REQUEST) {
            return Ok(());
        }
        let SingleSignOn { client_id, redirect_url, .. } = &*self.settings;
        Err(failed(format!(
            "The provider refuses the client or its redirect URL. At the provider, check that the client {client_id} \
             ({CLIENT_ID}) exists, and add {redirect_url} ({REDIRECT_URL}) to its redirect URIs."
        )))
    }

    pub fn keys(&self) -> Result<KeySet, ApiError> {
        let url = self.jwks_uri.as_str();
        let (status, body) = send(&self.settings, url, Request::get(url), None)?;
        KeySet::parse(&body)
            .map_err(|why| failed(format!("The provider's {url} ({status}) is not a key set: {why}.")))
    }

    /// Exchanges a code or a refresh token. The error is 401 only if the provider no longer accepts that grant.
    pub fn request_tokens(&self, grant: &[(&str, &str)]) -> Result<Tokens, ApiError> {
        let SingleSignOn { client_id, client_secret, .. } = &*self.settings;
        let url = self.token_endpoint.as_str();
        let mut head = Request::post(url).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut form = Serializer::new(String::new());
        form.extend_pairs(grant);
        match client_secret {
            Some(secret) if !self.wants_secret_in_form => {
                // RFC 6749, 2.3.1 escapes both parts before Base64.
                let pair = [client_id, secret].map(|part| String::from_iter(byte_serialize(part.as_bytes())));
                head =
                    head.header(AUTHORIZATION, format!("Basic {}", BASE64_STANDARD.encode(pair.join(":"))));
            }
            _ => {
                form.append_pair("client_id", client_id);
                form.extend_pairs(client_secret.iter().map(|secret| ("client_secret", secret)));
            }
        }
        let (status, body) = send(&self.settings, url, head, Some(form.finish().as_bytes()))?;
        let response: Value = serde_json::from_slice(&body).unwrap_or_default();
        if status.is_success() {
            return Tokens::read(&response).map_err(|why| failed(format!("The response of {url} {why}.")));
        }
        // The rest of the body stays out of the message, because it may repeat the request.
        let fields = ["error", "error_description"].into_iter().filter_map(|name| response[name].as_str());
        let reason = excerpt(&fields.fold(status.to_string(), |text, field| format!("{text}: {field}")));
        Err(match (response["error"].as_str(), status) {
            (Some("invalid_grant"), _) => {
                ApiError::unauthorized(format!("The provider has ended the login ({reason}). Log in again."))
            }
            (Some("invalid_client" | "unauthorized_client"), _) | (_, StatusCode::UNAUTHORIZED) => {
                failed(format!(
                    "The provider refuses the credentials of the client {client_id} ({reason}). Set {CLIENT_SECRET} to \
                 the secret that the provider shows for this client."
                ))
            }
            _ => failed(format!("The provider's {url} has failed ({reason}).")),
        })
    }
}

fn discovery_document(settings: &SingleSignOn) -> Result<Value, ApiError> {
    let url = format!("{}{DISCOVERY_PATH}", settings.issuer.trim_end_matches('/'));
    let (status, body) = send(settings, &url, Request::get(&url), None)?;
    let document: Value = serde_json::from_slice(&body).unwrap_or_default();
    match document["issuer"].as_str().filter(|_| status.is_success()) {
        Some(issuer) if issuer == settings.issuer => Ok(document),
        // OpenID Connect Discovery 4.3 wants the same text, and so do the brokers.
        Some(issuer) => Err(failed(format!(
            "The provider calls itself {}, but {ISSUER} is {}. Set {ISSUER} to exactly the provider's name, or \
             correct the provider's public URL.",
            excerpt(issuer),
            settings.issuer
        ))),
        None if status.is_server_error() => {
            Err(failed(format!("The provider's {url} has failed ({status}).")))
        }
        None => Err(failed(format!(
            "There is no discovery document at {url} ({status}). Check {ISSUER}. For Keycloak it is \
             https://HOST/realms/REALM."
        ))),
    }
}

/// Reads the trust store each time, so that a renewed certificate needs no restart.
fn client(settings: &SingleSignOn, url: &str) -> Result<Client, ApiError> {
    let tls = url.starts_with("https:").then(|| tls::ClientTls::load(&settings.trust)).transpose();
    let tls = tls.map_err(|error| failed(format!("oidc.ssl.*: {error}")))?;
    Ok(Client::new(Options {
        tls: tls.map(|tls| tls.config),
        idle_timeout: None,
        accept: Some("application/json".to_owned()),
        ..Options::default()
    }))
}

fn send(
    settings: &SingleSignOn,
    url: &str,
    head: request::Builder,
    body: Option<&[u8]>,
) -> Result<(StatusCode, Vec<u8>), ApiError> {
    let explain = |error| match error {
        http_client::Error::Tls(reason) => failed(format!(
            "TLS to the provider's {url} has failed: {}. The ssl.* settings for the provider begin with oidc.ssl.",
            reason.replace(" ssl.", " oidc.ssl.")
        )),
        error => failed(format!("The console cannot reach {url}: {error}. Check the provider and {ISSUER}.")),
    };
    let response = client(settings, url)?.send(head, body, TIMEOUT).map_err(explain)?;
    Ok((response.status(), response.into_body().read(RESPONSE_BYTES_MAX).map_err(explain)?))
}

pub(super) fn failed(message: String) -> ApiError {
    ApiError::new(PROVIDER_FAILED, message)
}
