//! A mock OpenID provider that signs in `carl` at once. It checks what a real one checks: the client, its secret, the
//! redirect URL, the PKCE verifier, and that each code and refresh token is used only once.

use std::collections::HashMap;
use std::net::TcpListener;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::UNIX_EPOCH;

use aws_lc_rs::digest::{SHA256, digest};
use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use testkit::identity_provider::{Key, encode};

/// It has characters that HTTP Basic needs escaped.
pub const SECRET: &str = "a+b:c";
pub const REDIRECT_URL: &str = "https://console.test/ui/sso";

type Fields = HashMap<String, String>;

#[derive(Clone)]
pub struct Provider {
    pub issuer: String,
    realm: Arc<Mutex<Realm>>,
}

pub struct Realm {
    /// Members that replace those of the ID token, of the access token, and of the token response.
    pub id_claims: Value,
    pub access_claims: Value,
    pub response: Value,
    pub is_down: bool,
    /// Signs ID tokens in place of the published key.
    pub forger: Option<Key>,
    pub refresh_tokens: Vec<String>,
    pub refreshes: usize,
    /// The authorization request of each code.
    codes: HashMap<String, Fields>,
    key: Key,
    serial: usize,
}

pub fn now() -> i64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs() as i64
}

impl Provider {
    pub fn start() -> Provider {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let realm = Realm {
            id_claims: json!({}),
            access_claims: json!({}),
            response: json!({}),
            is_down: false,
            forger: None,
            key: Key::new("P-256"),
            refresh_tokens: Vec::new(),
            refreshes: 0,
            codes: HashMap::new(),
            serial: 0,
        };
        let issuer = format!("http://{}", socket.local_addr().unwrap());
        let provider = Provider { issuer, realm: Arc::new(Mutex::new(realm)) };
        let router = Router::new()
            .route("/.well-known/openid-configuration", get(discovery))
            .route("/keys", get(keys))
            .route("/authorize", get(authorize))
            .route("/token", post(token))
            .with_state(provider.clone());
        let service = barnabas_http::Service { router, is_public: |_| true, limits: Default::default() };
        barnabas_http::start(socket, service, None).unwrap();
        provider
    }

    pub fn realm(&self) -> MutexGuard<'_, Realm> {
        self.realm.lock().unwrap()
    }
}

async fn discovery(State(Provider { issuer, .. }): State<Provider>) -> Json<Value> {
    Json(json!({
        "issuer": issuer,
        "authorization_endpoint": format!("{issuer}/authorize?tenant=1"),
        "token_endpoint": format!("{issuer}/token"),
        "jwks_uri": format!("{issuer}/keys"),
        "end_session_endpoint": format!("{issuer}/logout"),
        "authorization_response_iss_parameter_supported": true,
    }))
}

async fn keys(State(provider): State<Provider>) -> Json<Value> {
    Json(json!({"keys": [provider.realm().key.jwk("1")]}))
}

async fn authorize(State(provider): State<Provider>, Query(request): Query<Fields>) -> Response {
    let expected = [
        ("tenant", "1"),
        ("client_id", "console"),
        ("redirect_uri", REDIRECT_URL),
        ("response_type", "code"),
        ("scope", "openid profile"),
        ("code_challenge_method", "S256"),
    ];
    if expected.iter().any(|(name, value)| request[*name] != *value) {
        return StatusCode::BAD_REQUEST.into_response();
    }
    let mut realm = provider.realm();
    realm.serial += 1;
    let code = format!("code {}", realm.serial);
    let response = [("code", &code), ("state", &request["state"]), ("iss", &provider.issuer)];
    let url = url::Url::parse_with_params(REDIRECT_URL, response).unwrap();
    realm.codes.insert(code, request);
    Redirect::to(url.as_str()).into_response()
}

async fn token(State(provider): State<Provider>, headers: HeaderMap, body: String) -> Response {
    let form: Fields = url::form_urlencoded::parse(body.as_bytes()).into_owned().collect();
    let refusal = |status: StatusCode, error: &str| (status, Json(json!({"error": error}))).into_response();
    let mut realm = provider.realm();
    if realm.is_down {
        return StatusCode::BAD_GATEWAY.into_response();
    }
    let basic = format!("Basic {}", BASE64_STANDARD.encode("console:a%2Bb%3Ac"));
    if headers.get("authorization").is_none_or(|given| *given != basic) {
        return refusal(StatusCode::UNAUTHORIZED, "invalid_client");
    }
    let mut nonce = None;
    if form["grant_type"] == "refresh_token" {
        if realm.refresh_tokens.extract_if(.., |it| *it == form["refresh_token"]).count() == 0 {
            return refusal(StatusCode::BAD_REQUEST, "invalid_grant");
        }
        realm.refreshes += 1;
    } else {
        let challenge = encode(digest(&SHA256, form["code_verifier"].as_bytes()));
        let is_right =
            |it: &Fields| it["code_challenge"] == challenge && it["redirect_uri"] == form["redirect_uri"];
        let Some(mut request) = realm.codes.remove(&form["code"]).filter(is_right) else {
            return refusal(StatusCode::BAD_REQUEST, "invalid_grant");
        };
        nonce = request.remove("nonce");
    }
    Json(realm.issue(&provider.issuer, nonce)).into_response()
}

impl Realm {
    fn issue(&mut self, issuer: &str, nonce: Option<String>) -> Value {
        self.serial += 1;
        let refresh_token = format!("refresh {}", self.serial);
        self.refresh_tokens.push(refresh_token.clone());
        let header = json!({"alg": "ES256", "kid": "1"});
        let key = &self.key;
        let claims = json!({"iss": issuer, "sub": "7", "name": "carl", "iat": now(), "exp": now() + 3600});
        let access = merged(&[&claims, &json!({"aud": "kafka"}), &self.access_claims]);
        let id = merged(&[&claims, &json!({"aud": "console", "nonce": nonce}), &self.id_claims]);
        let response = json!({
            "token_type": "Bearer",
            "access_token": key.token(header.clone(), &access),
            "id_token": self.forger.as_ref().unwrap_or(key).token(header, &id),
            "refresh_token": refresh_token,
        });
        merged(&[&response, &self.response])
    }
}

fn merged(objects: &[&Value]) -> Value {
    Value::Object(objects.iter().flat_map(|object| object.as_object().unwrap().clone()).collect())
}
