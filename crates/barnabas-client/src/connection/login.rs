//! A SASL login: SaslHandshake, then SaslAuthenticate until the mechanism is done. The first login of a connection and
//! the later ones (KIP-368) take the same steps.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::messages::{
    ApiVersionsResponse, SaslAuthenticateRequest, SaslHandshakeRequest, SaslHandshakeResponse,
};
use protocol::{ApiKey, ErrorCode, Str};
use tokio::task::spawn_blocking;
use tokio::time::Instant;

use super::opening::Endpoint;
use super::{common_version, frames};
#[cfg(not(feature = "sasl"))]
use crate::absent::sasl;
use crate::keys::SecurityProtocol;
use crate::random::SHARED;
use crate::{Error, Reason};

/// With version 0, the messages of the mechanism would follow without headers, and a refusal would have no text.
const HANDSHAKE_VERSION: i16 = 1;
/// No mechanism needs as many messages.
const ROUNDS_MAX: usize = 16;

/// A way to send a request and to wait for its response.
pub trait RoundTrip {
    fn round_trip(&mut self, request: Bytes) -> impl Future<Output = Result<Bytes, Error>> + Send;
}

/// Logs in, if the client has credentials. Returns when to log in again, or None if the session does not expire.
pub async fn log_in(
    connection: &mut impl RoundTrip,
    endpoint: &Endpoint,
    versions: &ApiVersionsResponse,
) -> Result<Option<Instant>, Error> {
    let Some(login) = &endpoint.security.login else { return Ok(None) };
    let version = common_version(versions, ApiKey::SaslAuthenticate).map_err(|_| no_logins(endpoint))?;
    let mechanism = login.mechanism();
    let advice = advice(login);
    let (login, host) = (Arc::clone(login), endpoint.host().to_owned());
    let mut exchange = on_thread(endpoint, move || login.begin(&host)).await?;
    check_handshake(endpoint, mechanism, &handshake(connection, endpoint, mechanism).await?)?;
    let (mut from_broker, mut next_login) = (Bytes::new(), None);
    for _ in 0..ROUNDS_MAX {
        let step = move || exchange.step(&from_broker).map(|message| (exchange, message));
        let (returned, Some(message)) = on_thread(endpoint, step).await? else { return Ok(next_login) };
        let request = SaslAuthenticateRequest { auth_bytes: message.into() };
        let sent = Instant::now();
        let frame = connection.round_trip(frames::encode(&endpoint.client_id, &request, version)?).await?;
        let response = frames::decode::<SaslAuthenticateRequest>(frame, version)?;
        Error::check(response.error_code, response.error_message.as_ref()).map_err(|error| {
            let code = error.code().unwrap_or(ErrorCode::SaslAuthenticationFailed);
            let text = error.to_string();
            let (text, address) = (text.trim_end_matches('.'), &endpoint.address);
            Error::Broker(code, Some(format!("{text}. {address} refused authentication: {advice}.")))
        })?;
        next_login = renewal_time(sent, response.session_lifetime_ms);
        (exchange, from_broker) = (returned, response.auth_bytes);
    }
    Err(Error::Malformed(format!(
        "{}: authentication does not end after {ROUNDS_MAX} messages",
        endpoint.address
    )))
}

pub async fn handshake(
    connection: &mut impl RoundTrip,
    endpoint: &Endpoint,
    mechanism: &str,
) -> Result<SaslHandshakeResponse, Error> {
    let request = SaslHandshakeRequest { mechanism: Str::from(mechanism) };
    let frame =
        connection.round_trip(frames::encode(&endpoint.client_id, &request, HANDSHAKE_VERSION)?).await?;
    frames::decode::<SaslHandshakeRequest>(frame, HANDSHAKE_VERSION)
}

/// The listener's mechanisms, for a message.
pub fn mechanisms(response: &SaslHandshakeResponse) -> String {
    response.mechanisms.iter().map(Str::as_str).collect::<Vec<_>>().join(", ")
}

fn check_handshake(
    endpoint: &Endpoint,
    mechanism: &str,
    response: &SaslHandshakeResponse,
) -> Result<(), Error> {
    match ErrorCode::from(response.error_code) {
        ErrorCode::IllegalSaslState => Err(no_logins(endpoint)),
        code @ ErrorCode::UnsupportedSaslMechanism => {
            let (address, enabled) = (&endpoint.address, mechanisms(response));
            let text =
                format!("{address} does not accept {mechanism}. Set sasl.mechanism to one of: {enabled}");
            Err(Error::Broker(code, Some(text)))
        }
        code => Error::check(code.code(), None),
    }
}

fn no_logins(endpoint: &Endpoint) -> Error {
    let protocol = SecurityProtocol { has_login: false, ..endpoint.security.protocol() }.name();
    let text = format!(
        "{} does not accept SASL authentication. Use the port of a listener with SASL, or set security.protocol={protocol}.",
        endpoint.address
    );
    Error::Broker(ErrorCode::IllegalSaslState, Some(text))
}

fn advice(login: &sasl::Login) -> &'static str {
    match login.mechanism() {
        _ if login.is_for_msk() => {
            "check that the AWS identity has kafka-cluster:Connect, the region, and this machine's clock"
        }
        "OAUTHBEARER" => {
            "check the token's issuer, audience and expiry against the listener's sasl.oauthbearer.* settings"
        }
        "GSSAPI" => "check the principal in sasl.jaas.config, and sasl.kerberos.service.name",
        "PLAIN" => "check the username and the password in sasl.jaas.config",
        _ => {
            "check the username and the password in sasl.jaas.config, and that the user has a password for this sasl.mechanism"
        }
    }
}

/// Runs a step of the mechanism on a thread of its own. It may hash a password, or wait for a token endpoint or a KDC.
async fn on_thread<T: Send + 'static>(
    endpoint: &Endpoint,
    step: impl FnOnce() -> Result<T, sasl::Error> + Send + 'static,
) -> Result<T, Error> {
    let address = &endpoint.address;
    let outcome = spawn_blocking(step).await.map_err(|_| super::disconnected(address))?;
    outcome.map_err(|error| {
        let text = format!("Authentication failed at {address}: {error}");
        match error.is_retriable() {
            true => Error::Disconnected(Reason::new(text, error)),
            false => Error::Broker(ErrorCode::SaslAuthenticationFailed, Some(text)),
        }
    })
}

/// A time between 85% and 95% of the session's lifetime, as in Kafka's client. It is random so that connections that
/// were opened together do not log in together.
fn renewal_time(start: Instant, lifetime_ms: i64) -> Option<Instant> {
    let lifetime = Duration::from_millis(u64::try_from(lifetime_ms).ok().filter(|ms| *ms > 0)?);
    start.checked_add(lifetime / 1000 * (850 + SHARED.below(101) as u32))
}
