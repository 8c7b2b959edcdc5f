//! Decides who the client of a request is. The rules are those of a Kafka listener with the same settings.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::http::StatusCode;
use axum::http::header::{AUTHORIZATION, HeaderMap, HeaderValue, WWW_AUTHENTICATE};
use axum::response::Response;
use sasl::ScramCredential;
use tokio::time::{Instant, sleep_until};

use crate::request::refusal;
use crate::{Caller, Certificates, Credentials, Mechanisms};

/// The name of the mechanism in a report about a client certificate.
pub const CERTIFICATE: &str = "SSL";

/// The TLS and the logins of a server.
pub struct Security {
    /// With certificates, the server speaks HTTPS only.
    pub certificates: Option<Certificates>,
    /// With mechanisms, a request needs a password or a token.
    pub mechanisms: Option<Mechanisms>,
    /// `connection.failed.authentication.delay.ms`.
    pub failure_delay: Duration,
    pub accounts: Arc<dyn Accounts>,
}

impl Security {
    /// HTTPS without logins, for a service that checks its callers itself.
    pub fn https(certificates: Certificates) -> Security {
        Security {
            certificates: Some(certificates),
            mechanisms: None,
            failure_delay: Duration::ZERO,
            accounts: Arc::new(NoAccounts),
        }
    }
}

struct NoAccounts;

impl Accounts for NoAccounts {
    fn scram(&self, _: &str, _: &str) -> Option<ScramCredential> {
        None
    }

    fn report(&self, attempt: Attempt<'_>) {
        attempt.failure.inspect(|reason| tracing::debug!("HTTPS: {}: {reason}", attempt.address));
    }
}

/// What logins need from the node. No method may block.
pub trait Accounts: Send + Sync {
    fn scram(&self, mechanism: &str, user: &str) -> Option<ScramCredential>;
    /// Called for each failed login or handshake, and once for each user of a connection.
    fn report(&self, attempt: Attempt<'_>);
}

/// A login, for the audit log.
pub struct Attempt<'a> {
    pub address: IpAddr,
    /// A SASL mechanism, `SSL`, or nothing if the request suits no mechanism.
    pub mechanism: &'a str,
    /// After a failure, the principal that the client has claimed, or nothing.
    pub principal: &'a str,
    pub failure: Option<&'a str>,
}

/// The other end of a connection.
pub struct Client {
    pub address: IpAddr,
    /// The principal of the client's certificate.
    pub certificate: Option<String>,
    /// The principal of the last login that was reported.
    pub reported: Mutex<String>,
}

/// Returns the caller, or the response that refuses the request. Each request is checked, so a user who is deleted
/// loses open connections too.
pub async fn check(security: &Security, client: &Client, headers: &HeaderMap) -> Result<Caller, Response> {
    let needs_certificate = security.certificates.as_ref().is_some_and(|it| it.are_required_of_clients);
    let earliest_refusal = Instant::now() + security.failure_delay;
    let address = client.address;
    let fail = async |mechanism: &str, principal: &str, reason: &str| {
        security.accounts.report(Attempt { address, mechanism, principal, failure: Some(reason) });
        // The delay runs from the start of the check, so it also hides how long the check has taken.
        sleep_until(earliest_refusal).await;
    };
    if needs_certificate && client.certificate.is_none() {
        let reason = "this path needs a client certificate";
        fail(CERTIFICATE, "", reason).await;
        return Err(refusal(StatusCode::FORBIDDEN, reason));
    }
    let Some(mechanisms) = &security.mechanisms else {
        let Some(principal) = client.certificate.clone() else { return Ok(Caller::anonymous(address)) };
        return Ok(admitted(security, client, Caller { principal, address, login: None }));
    };
    // A browser sends its first request without credentials, so that is not a failed login.
    let header = headers
        .get(AUTHORIZATION)
        .ok_or_else(|| challenge(mechanisms, "this path requires authentication"))?;
    let credentials = match Credentials::parse(header.as_bytes()) {
        Ok(credentials) => credentials,
        Err(reason) => {
            fail("", "", reason).await;
            return Err(challenge(mechanisms, reason));
        }
    };
    match mechanisms.verify(&credentials, &*security.accounts).await {
        (mechanism, Ok(principal)) => {
            let login = Some((mechanism.to_owned(), credentials));
            Ok(admitted(security, client, Caller { principal, address, login }))
        }
        (mechanism, Err(reason)) => {
            let claimed = credentials.user().map(|user| format!("User:{user}")).unwrap_or_default();
            fail(mechanism, &claimed, &reason).await;
            Err(challenge(mechanisms, "authentication has failed"))
        }
    }
}

fn admitted(security: &Security, client: &Client, caller: Caller) -> Caller {
    let mut reported = client.reported.lock().unwrap_or_else(PoisonError::into_inner);
    if *reported != caller.principal {
        reported.clone_from(&caller.principal);
        let mechanism = caller.login.as_ref().map_or(CERTIFICATE, |(mechanism, _)| mechanism);
        let principal = &caller.principal;
        security.accounts.report(Attempt { address: caller.address, mechanism, principal, failure: None });
    }
    caller
}

fn challenge(mechanisms: &Mechanisms, text: &str) -> Response {
    let mut response = refusal(StatusCode::UNAUTHORIZED, text);
    for (is_offered, scheme) in [
        (mechanisms.takes_passwords(), r#"Basic realm="Barnabas", charset="UTF-8""#),
        (mechanisms.takes_tokens(), r#"Bearer realm="Barnabas""#),
    ] {
        if is_offered {
            response.headers_mut().append(WWW_AUTHENTICATE, HeaderValue::from_static(scheme));
        }
    }
    response
}
