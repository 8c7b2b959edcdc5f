//! The steps before a connection carries requests: TCP, the TLS handshake, ApiVersions and the login. If the listener
//! uses another security protocol than the client, the error names the setting to change, and is not retriable.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use protocol::{ApiKey, ErrorCode, Str};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use super::encryption::{self, Connector};
use super::frames::{self, ReadError};
use super::login::{self, RoundTrip};
use crate::cluster::TIMEOUT_MAX;
use crate::keys::SecurityProtocol;
use crate::{ClientConfig, Error, Reason, Security};

/// The start of the text of every error of a TLS handshake. Kafka's client uses the same words.
const TLS_FAILURE: &str = "SSL handshake failed";

/// The largest response before a connection is open.
const FRAME_BYTES_MAX: usize = 1 << 20;

/// A broker, and what is needed to open a connection to it.
#[derive(Debug)]
pub struct Endpoint {
    pub address: String,
    pub client_id: Str,
    pub connect_timeout: Duration,
    pub request_timeout: Duration,
    pub security: Security,
}

pub enum Socket {
    Plain(TcpStream),
    Tls(Box<encryption::Stream>),
}

/// A connection that is ready for requests.
pub struct Opened {
    pub socket: Socket,
    pub versions: ApiVersionsResponse,
    /// When the client must log in again (KIP-368).
    pub next_login: Option<Instant>,
}

impl Endpoint {
    pub fn new(address: &str, config: &ClientConfig) -> Endpoint {
        Endpoint {
            address: address.to_owned(),
            client_id: Str::from(&config.client_id),
            connect_timeout: config.connect_timeout,
            request_timeout: config.request_timeout.min(TIMEOUT_MAX),
            security: config.security.clone(),
        }
    }

    /// The address without its port, and without the brackets of an IPv6 address.
    pub fn host(&self) -> &str {
        self.address.rsplit_once(':').map_or(&*self.address, |(host, _)| host).trim_matches(['[', ']'])
    }

    pub async fn open(&self) -> Result<Opened, Error> {
        let mut opening = Opening { socket: self.connect().await?, endpoint: self };
        let versions = opening.fetch_versions().await?;
        let next_login = login::log_in(&mut opening, self, &versions).await?;
        Ok(Opened { socket: opening.socket, versions, next_login })
    }

    /// Asks on a new connection whether the listener requires a login. Returns the error for a client that has none.
    /// A listener says so only in its response to SaslHandshake. On any other request it closes the connection.
    pub async fn missing_login(&self) -> Option<Error> {
        let ask = async {
            let mut opening = Opening { socket: self.connect().await?, endpoint: self };
            login::handshake(&mut opening, self, "").await
        };
        let response = timeout(self.connect_timeout, ask).await.ok()?.ok()?;
        (response.error_code == ErrorCode::UnsupportedSaslMechanism.code()).then(|| {
            let protocol = SecurityProtocol { has_login: true, ..self.security.protocol() }.name();
            Error::Config(format!(
                "{} requires authentication. Set security.protocol={protocol}, sasl.jaas.config, and sasl.mechanism to one of: {}",
                self.address,
                login::mechanisms(&response)
            ))
        })
    }

    async fn connect(&self) -> Result<Socket, Error> {
        let socket = self.connect_tcp().await?;
        match &self.security.tls {
            None => Ok(Socket::Plain(socket)),
            Some(connector) => Ok(Socket::Tls(Box::new(self.start_tls(connector, socket).await?))),
        }
    }

    async fn connect_tcp(&self) -> Result<TcpStream, Error> {
        let address = &self.address;
        match timeout(self.connect_timeout, TcpStream::connect(address)).await {
            Ok(Ok(socket)) => {
                let _ = socket.set_nodelay(true);
                Ok(socket)
            }
            Ok(Err(error)) => Err(Error::Disconnected(Reason::new(format!("{address}: {error}"), error))),
            Err(_) => Err(Error::TimedOut(format!("{address}: the connection timed out"))),
        }
    }

    async fn start_tls(&self, connector: &Connector, socket: TcpStream) -> Result<encryption::Stream, Error> {
        let address = &self.address;
        let handshake = encryption::connect(connector, self.host(), socket)?;
        let unclear = match timeout(self.connect_timeout, handshake).await {
            Ok(Ok(socket)) => return Ok(socket),
            Ok(Err(error)) => match self.failure(error, "the connection closed during the TLS handshake") {
                refused @ Error::Tls(_) => return Err(refused),
                closed => closed,
            },
            Err(_) => Error::TimedOut(format!("{address}: the TLS handshake timed out")),
        };
        // A listener without TLS gives no reason, and looks like a broker that stops.
        if !self.answers_without_tls().await {
            return Err(unclear);
        }
        let protocol = SecurityProtocol { has_tls: false, ..self.security.protocol() }.name();
        let text = format!(
            "{TLS_FAILURE}: {address} does not use TLS. Use the port of a listener with TLS, or set security.protocol={protocol}."
        );
        Err(Error::Tls(text.into()))
    }

    /// Sends ApiVersions without TLS. The request contains no credentials and no client id, and the connection carries
    /// nothing else.
    async fn answers_without_tls(&self) -> bool {
        let ask = async {
            let mut opening = Opening { socket: Socket::Plain(self.connect_tcp().await?), endpoint: self };
            let request = frames::encode(&Str::default(), &ApiVersionsRequest::default(), 0)?;
            frames::decode::<ApiVersionsRequest>(opening.round_trip(request).await?, 0)
        };
        matches!(timeout(self.connect_timeout, ask).await, Ok(Ok(_)))
    }

    /// Tells a TLS handshake that one side has refused from a failure of the network, which gets the text `closed`.
    fn failure(&self, error: io::Error, closed: &str) -> Error {
        let address = &self.address;
        match encryption::refusal(&error) {
            Some(why) => Error::Tls(Reason::new(format!("{TLS_FAILURE} with {address}: {why}"), error)),
            None => Error::Disconnected(Reason::new(format!("{address}: {closed}"), error)),
        }
    }
}

/// A socket on which one request at a time is in flight.
struct Opening<'a> {
    socket: Socket,
    endpoint: &'a Endpoint,
}

impl Opening<'_> {
    async fn fetch_versions(&mut self) -> Result<ApiVersionsResponse, Error> {
        let request = ApiVersionsRequest {
            client_software_name: Str::from("barnabas"),
            client_software_version: Str::from(env!("CARGO_PKG_VERSION")),
            ..Default::default()
        };
        for version in [4, 0] {
            let frame = self.round_trip(frames::encode(&self.endpoint.client_id, &request, version)?).await?;
            // A broker that does not support ApiVersions v4 answers with UNSUPPORTED_VERSION in the v0 format. Retry
            // with v0 in that case.
            let code = frame.get(4..6).map(|code| i16::from_be_bytes([code[0], code[1]]));
            if code == Some(ErrorCode::UnsupportedVersion.code()) && version > 0 {
                continue;
            }
            let response = frames::decode::<ApiVersionsRequest>(frame, version)?;
            Error::check(response.error_code, None)?;
            return Ok(response);
        }
        Err(Error::Unsupported(ApiKey::ApiVersions))
    }

    fn explain(&self, error: ReadError) -> Error {
        let Endpoint { address, security, .. } = self.endpoint;
        match error {
            // In TLS 1.3 the client's handshake is complete before the broker checks the client's certificate.
            ReadError::Io(error) => self.endpoint.failure(error, "the connection is closed"),
            // Types 21 and 22 of TLS records, and the major version.
            ReadError::Size([21 | 22, 3, ..]) if security.tls.is_none() => {
                let protocol = SecurityProtocol { has_tls: true, ..security.protocol() }.name();
                let hint = if security.login.is_some() {
                    ""
                } else {
                    " (SASL_SSL if it requires authentication too)"
                };
                Error::Config(format!(
                    "{address} uses TLS. Set security.protocol={protocol}{hint}, and ssl.truststore.location if the system does not trust its certificate."
                ))
            }
            ReadError::Size(_) => super::disconnected(address),
        }
    }
}

impl RoundTrip for Opening<'_> {
    async fn round_trip(&mut self, request: Bytes) -> Result<Bytes, Error> {
        let time_limit = self.endpoint.request_timeout;
        let outcome = match &mut self.socket {
            Socket::Plain(socket) => timeout(time_limit, write_and_read(socket, &request)).await,
            Socket::Tls(socket) => timeout(time_limit, write_and_read(socket, &request)).await,
        };
        let outcome = outcome.map_err(|_| super::timed_out(&self.endpoint.address, time_limit))?;
        outcome.map_err(|error| self.explain(error))
    }
}

async fn write_and_read<S: AsyncRead + AsyncWrite + Unpin>(
    socket: &mut S,
    request: &[u8],
) -> Result<Bytes, ReadError> {
    let frame = [&(request.len() as u32).to_be_bytes(), request].concat();
    // Read after a failed write too, because the broker may have sent its reason before it closed the connection.
    if socket.write_all(&frame).await.is_ok() {
        let _ = socket.flush().await;
    }
    frames::read(socket, FRAME_BYTES_MAX).await
}
