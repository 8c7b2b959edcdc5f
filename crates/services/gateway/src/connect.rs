//! The Connect workers of a cluster, and the rights that a caller needs to use them.
//!
//! A connector reads the worker's files and acts with the worker's login, and Connect has no rights of its own. So the
//! cluster's ACLs decide, whichever login reaches Connect. Redirects are not followed, so a login reaches only the
//! configured URLs.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::Request;
use axum::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use axum::http::{HeaderValue, Method, StatusCode, Uri};
use barnabas_http::Credentials;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use client::{AclOperation, Properties};
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use crate::{Access, ApiError, BODY_BYTES_MAX, read_body, send};

/// The prefixes of the keys of the cluster's Connect, and of the Java workers beside it.
const PREFIX: &str = "connect.";
const JAVA_PREFIX: &str = "connect.java.";
const URL_KEY: &str = "url";
const USER_INFO_KEY: &str = "basic.auth.user.info";
const CALLER_LOGIN_KEY: &str = "connect.caller.login";
const ANONYMOUS_KEY: &str = "connect.allow.anonymous";
const READING_TIME: Duration = Duration::from_secs(10);
/// A change waits for a rebalance, and a check for the system that the connector talks to.
const CHANGING_TIME: Duration = Duration::from_secs(60);
const REBALANCE_BACKOFF: Duration = Duration::from_millis(250);
/// The words with which a worker refuses a request during a rebalance, before it has changed anything.
const REBALANCE_REFUSALS: [&str; 3] = [
    "Request cannot be completed because a rebalance is expected",
    "Cannot complete request because of a conflicting operation",
    "Cannot complete request momentarily due to",
];
const MESSAGE_CHARACTERS_MAX: usize = 4000;
/// The error code of a Connect that does not answer, or whose answer is unusable.
const NO_CONNECT: i32 = 50304;

/// A client of the workers of a [`Target`](crate::Target).
#[derive(Clone)]
pub struct TargetConnect {
    /// The start of its keys.
    prefix: &'static str,
    urls: Arc<[String]>,
    /// The URL that is asked first.
    current: Arc<AtomicUsize>,
    trust: Arc<Properties>,
    authorization: Option<HeaderValue>,
    gets_caller_login: bool,
    java: Option<Arc<TargetConnect>>,
    /// Whether the operator lets visitors without a login control Connect from other machines.
    pub allows_anonymous: bool,
    /// Whether callers see only the states of connectors, whatever the ACLs allow.
    pub shows_only_states: bool,
}

/// What a caller wants of Connect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ConnectUse {
    /// Names, states and figures.
    States,
    /// Configs and traces without their secrets, and offsets.
    Configs,
    /// Any change, the check of a config, and the content of a failed record.
    Control,
}

/// Why one URL has given no answer.
struct Failure {
    reason: String,
    may_have_arrived: bool,
}

impl TargetConnect {
    /// Removes the keys of Connect from `properties`. Without `connect.url` it changes nothing.
    pub fn take(properties: &mut Properties) -> Result<Option<TargetConnect>, String> {
        let java = TargetConnect::take_group(properties, JAVA_PREFIX)?;
        let Some(first) = TargetConnect::take_group(properties, PREFIX)? else {
            let alone = "connect.java.url names workers beside another Connect. Without one, name them in connect.url";
            return if java.is_some() { Err(alone.to_owned()) } else { Ok(None) };
        };
        Ok(Some(TargetConnect {
            gets_caller_login: flag(properties, CALLER_LOGIN_KEY)?,
            allows_anonymous: flag(properties, ANONYMOUS_KEY)?,
            java: java.map(Arc::new),
            ..first
        }))
    }

    fn take_group(
        properties: &mut Properties,
        prefix: &'static str,
    ) -> Result<Option<TargetConnect>, String> {
        let url_key = format!("{prefix}{URL_KEY}");
        if properties.get(&url_key).is_none_or(|urls| urls.split(',').all(|url| url.trim().is_empty())) {
            return Ok(None);
        }
        let urls = properties.remove(&url_key).unwrap_or_default();
        let urls = urls.split(',').map(str::trim).filter(|url| !url.is_empty());
        let trust_prefix = format!("{prefix}ssl.");
        let trust = properties.extract_if(.., |key, _| key.starts_with(&trust_prefix));
        let trust: Properties = trust.map(|(key, it)| (key[prefix.len()..].to_owned(), it)).collect();
        if !trust.is_empty() {
            tls::ClientTls::load(&trust).map_err(|error| format!("{trust_prefix}*: {error}"))?;
        }
        let login_key = format!("{prefix}{USER_INFO_KEY}");
        let credentials = properties.remove(&login_key).map(|text| password(&text));
        let credentials =
            credentials.map(|it| it.ok_or(format!("{login_key} must be USER:PASSWORD"))).transpose()?;
        Ok(Some(TargetConnect {
            prefix,
            urls: urls.map(|url| checked_url(prefix, url)).collect::<Result<_, _>>()?,
            current: Arc::default(),
            trust: Arc::new(trust),
            authorization: credentials.as_ref().and_then(header),
            gets_caller_login: false,
            java: None,
            allows_anonymous: false,
            shows_only_states: false,
        }))
    }

    /// The Java workers beside these, which are a group of their own. They never get the login of a caller.
    pub fn java(&self) -> Option<&TargetConnect> {
        self.java.as_deref()
    }

    /// Whether the settings have a login or a client certificate.
    pub(crate) fn has_login(&self) -> bool {
        self.authorization.is_some()
            || self.trust.keys().any(|key| key.starts_with("ssl.keystore."))
            || self.java().is_some_and(TargetConnect::has_login)
    }

    pub(crate) fn of_caller(&self, credentials: Option<&Credentials>) -> TargetConnect {
        match credentials.filter(|_| self.gets_caller_login) {
            Some(credentials) => TargetConnect { authorization: header(credentials), ..self.clone() },
            None => self.clone(),
        }
    }

    /// The client for the process itself. Without a configured login, a Connect that gets the logins of callers gets
    /// `own_login`, which is `USER:PASSWORD`.
    pub fn of_process(&self, own_login: Option<&str>) -> TargetConnect {
        self.of_caller(own_login.filter(|_| self.authorization.is_none()).and_then(password).as_ref())
    }

    /// Reads a path of Connect's REST API.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiError> {
        self.call(Method::GET, path, None).await
    }

    /// An empty answer counts as `null`. The next URL gets a change only if the last one has surely not got it. A
    /// request that meets a rebalance is repeated.
    pub async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<T, ApiError> {
        let (status, answer) = self.ask_until_stable(method, path, body).await?;
        outcome(self.prefix, status, &answer)
    }

    fn ask_until_stable<'a>(
        &'a self,
        method: Method,
        path: &'a str,
        body: Option<&'a Value>,
    ) -> BoxFuture<'a, Result<(StatusCode, Bytes), ApiError>> {
        Box::pin(async move {
            let deadline = Instant::now() + time_for(&method);
            loop {
                let (status, answer) = self.ask_any(&method, path, body).await?;
                if !is_rebalancing(status, &answer) || Instant::now() >= deadline {
                    return Ok((status, answer));
                }
                sleep(REBALANCE_BACKOFF).await;
            }
        })
    }

    async fn ask_any(
        &self,
        method: &Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<(StatusCode, Bytes), ApiError> {
        let (first, mut reasons) = (self.current.load(Ordering::Relaxed), Vec::new());
        for at in (first..first + self.urls.len()).map(|at| at % self.urls.len()) {
            let failure = match self.ask(&self.urls[at], method, path, body).await {
                Ok(response) => return Ok(response),
                Err(failure) => failure,
            };
            self.current.store(at + 1, Ordering::Relaxed);
            reasons.push(format!("Connect at {} does not respond: {}.", self.urls[at], failure.reason));
            if failure.may_have_arrived && method != Method::GET {
                reasons.push("It may still carry out the request.".to_owned());
                break;
            }
        }
        Err(ApiError::new(NO_CONNECT, reasons.join(" ")))
    }

    async fn ask(
        &self,
        url: &str,
        method: &Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<(StatusCode, Bytes), Failure> {
        let mut request = Request::new(body.map_or(Body::empty(), |body| body.to_string().into()));
        *request.method_mut() = method.clone();
        let json = HeaderValue::from_static("application/json");
        request.headers_mut().extend([(ACCEPT, json.clone()), (CONTENT_TYPE, json)]);
        request.headers_mut().extend(self.authorization.clone().map(|value| (AUTHORIZATION, value)));
        let arrived = |reason: String| Failure { reason, may_have_arrived: true };
        let exchange = async {
            let response = send(&format!("{url}{path}"), &self.trust, request).await.map_err(|error| {
                Failure { reason: error.to_string(), may_have_arrived: error.may_have_arrived() }
            })?;
            let status = response.status();
            let answer = read_body(response.into_body(), BODY_BYTES_MAX).await;
            Ok((status, answer.map_err(|error| arrived(error.message.trim_end_matches('.').to_owned()))?))
        };
        let time = time_for(method);
        let late = |_| Err(arrived(format!("{} s have passed", time.as_secs())));
        timeout(time, exchange).await.unwrap_or_else(late)
    }
}

fn time_for(method: &Method) -> Duration {
    if method == Method::GET { READING_TIME } else { CHANGING_TIME }
}

/// The status alone does not tell: 409 also means that a name is taken, and Kafka's worker gives 500 for some requests.
fn is_rebalancing(status: StatusCode, answer: &[u8]) -> bool {
    if !matches!(status, StatusCode::CONFLICT | StatusCode::INTERNAL_SERVER_ERROR) {
        return false;
    }
    let refusal: Value = serde_json::from_slice(answer).unwrap_or_default();
    let message = refusal["message"].as_str().unwrap_or_default();
    REBALANCE_REFUSALS.iter().any(|words| message.contains(words))
}

/// A refusal keeps Connect's status. Only its 401 becomes 403, because the caller's login at the cluster is valid.
fn outcome<T: DeserializeOwned>(prefix: &str, status: StatusCode, answer: &[u8]) -> Result<T, ApiError> {
    let answer = if answer.trim_ascii().is_empty() { b"null" } else { answer };
    // The parser's own message could quote a secret.
    let unusable = || {
        let text = format!(
            "The response ({status}) is not that of Kafka Connect's REST API. Check {prefix}{URL_KEY}."
        );
        ApiError::new(NO_CONNECT, text)
    };
    if status.is_success() {
        return serde_json::from_slice(answer).map_err(|_| unusable());
    }
    if status == StatusCode::UNAUTHORIZED {
        let other = if prefix == PREFIX { format!(" or {CALLER_LOGIN_KEY}") } else { String::new() };
        let text = format!("Connect does not accept the credentials. Set {prefix}{USER_INFO_KEY}{other}.");
        return Err(ApiError::forbidden(text));
    }
    let refusal: Value = serde_json::from_slice(answer).unwrap_or_default();
    let message = refusal["message"].as_str().filter(|_| status.as_u16() >= 400).ok_or_else(unusable)?;
    let code = if status.is_server_error() { 502 } else { status.as_u16().into() };
    Err(ApiError::new(code, String::from_iter(message.chars().take(MESSAGE_CHARACTERS_MAX))))
}

fn checked_url(prefix: &str, url: &str) -> Result<String, String> {
    if url.contains('@') {
        return Err(format!(
            "{prefix}{URL_KEY} must not have credentials. Put them into {prefix}{USER_INFO_KEY}"
        ));
    }
    let is_usable = |parsed: Uri| {
        let host = parsed.host().unwrap_or_default();
        let has_bad_port =
            parsed.port().is_none() && parsed.authority().is_some_and(|it| it.as_str() != host);
        matches!(parsed.scheme_str(), Some("http" | "https")) && !host.is_empty() && !has_bad_port
    };
    match url.parse().is_ok_and(is_usable) && !url.contains(['?', '#']) {
        true => Ok(url.trim_end_matches('/').to_owned()),
        false => Err(format!(
            "{prefix}{URL_KEY} must be URLs such as http://connect-1:8083, with commas between them"
        )),
    }
}

fn flag(properties: &mut Properties, key: &str) -> Result<bool, String> {
    let given = properties.remove(key).map(|text| text.trim().to_ascii_lowercase().parse());
    given.unwrap_or(Ok(false)).map_err(|_| format!("{key} must be true or false"))
}

fn password(user_info: &str) -> Option<Credentials> {
    let (user, password) = user_info.split_once(':')?;
    Some(Credentials::Password { user: user.to_owned(), password: password.to_owned() })
}

fn header(credentials: &Credentials) -> Option<HeaderValue> {
    let text = match credentials {
        Credentials::Password { user, password } => {
            format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}")))
        }
        Credentials::Token(token) => format!("Bearer {token}"),
    };
    let mut value = HeaderValue::try_from(text).ok()?;
    value.set_sensitive(true);
    Some(value)
}

impl Access {
    /// The cluster's Connect, if the caller has the right for this use of it.
    pub async fn connect(&self, wanted: ConnectUse) -> Result<&TargetConnect, ApiError> {
        let none = "This cluster has no Connect. The console's page Connectors says how to add it.";
        let connect = self.unguarded_connect().ok_or_else(|| ApiError::not_found(none))?;
        if connect.shows_only_states && wanted != ConnectUse::States {
            return Err(ApiError::forbidden(format!(
                "Other machines can use this console without authentication, and a connector can read the worker's files. So \
                 the console shows only the states of connectors. Enable authentication in the cluster, or set {ANONYMOUS_KEY}=true."
            )));
        }
        self.check_connect_right(wanted).await?;
        Ok(connect)
    }

    /// The one rule for the console and for Connect's own port. A caller without the right gets 403.
    pub async fn check_connect_right(&self, wanted: ConnectUse) -> Result<(), ApiError> {
        let needed = match wanted {
            ConnectUse::States => AclOperation::Describe,
            ConnectUse::Configs => AclOperation::DescribeConfigs,
            ConnectUse::Control => AclOperation::Alter,
        };
        if self.may(needed).await? || wanted == ConnectUse::Configs && self.may(AclOperation::Alter).await? {
            return Ok(());
        }
        let text =
            format!("{} needs the right {needed} on the cluster for this use of Connect.", self.principal);
        Err(ApiError::forbidden(text))
    }
}

#[cfg(test)]
mod tests {
    use testkit::manual;

    use super::*;

    /// The table of the manual.
    const SETTINGS: &[manual::Setting] = &[
        [
            "connect.url",
            "",
            "The URLs of the Connect workers, separated by commas. A node has \
             `barnabas.console.connect.url` for them.",
        ],
        ["connect.basic.auth.user.info", "", "`USER:PASSWORD` for Connect."],
        [
            "connect.caller.login",
            "false",
            "Passes on each user's credentials. Alerts then use the key above, or the console's own \
             password.",
        ],
        ["connect.ssl.*", "", "A trust store, and a client certificate in `connect.ssl.keystore.*`."],
        [
            "connect.allow.anonymous",
            "false",
            "Gives full access to Connect through a console that has no login and that other machines can \
             reach. Without it, such a console shows only names, states and metrics.",
        ],
        [
            "connect.java.*",
            "",
            "A second group of [Java workers](../connect/java-connectors.md#show-it-in-the-console).",
        ],
    ];

    #[test]
    fn the_manual_lists_each_setting() {
        manual::assert_settings("reference/console-settings.md", "Connect", SETTINGS);
        manual::assert_mentions_keys(SETTINGS, include_str!("connect.rs"));
        let flags = |mut properties: Properties| {
            properties.insert("connect.url".to_owned(), "http://a".to_owned());
            let connect = TargetConnect::take(&mut properties).unwrap().unwrap();
            (connect.gets_caller_login, connect.allows_anonymous, properties)
        };
        assert_eq!(flags(manual::defaults(SETTINGS)), flags(Properties::new()));
    }
}
