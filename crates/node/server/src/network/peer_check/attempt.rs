//! Opens one connection to another node, with this node's current keys and login, and sends one request. It blocks.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use actor::event::{ActorId, Address, PeerListener};
use actor::peers::{decode_response, encode_request};
use bytes::Bytes;
use protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use protocol::messages::{ApiVersionsRequest, OffsetForLeaderEpochRequest};
use protocol::{ApiKey, Chunk, ErrorCode, Request, Response};

use crate::network::transport::{HandshakeError, LOGIN_CLIENT_ID, NodeLogin, Route};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_BYTES_MAX: u32 = 1 << 20;
/// Every Kafka since 2.8 has this version of OffsetForLeaderEpoch.
const EPOCH_VERSION: i16 = 4;

/// The step at which an attempt has failed. The first three are answers of a running node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    Tls,
    Login,
    Authorization,
    Network,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub step: Step,
    pub reason: String,
}

impl Step {
    pub fn failure(self, reason: impl ToString) -> Failure {
        Failure { step: self, reason: reason.to_string() }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        if error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()) {
            return Step::Tls.failure(HandshakeError::from(error));
        }
        match error.kind() {
            io::ErrorKind::WouldBlock => Step::Network.failure("no response in time"),
            io::ErrorKind::UnexpectedEof => Step::Network.failure("the node closed the connection"),
            _ => Step::Network.failure(error),
        }
    }
}

trait Stream: Read + Write {}

impl<T: Read + Write> Stream for T {}

/// Returns the address that has answered. With `checks_permission`, a broker must also let this node replicate.
pub fn run(peer: &PeerListener, route: Route, checks_permission: bool) -> Result<SocketAddr, Failure> {
    let socket = connect(&peer.address)?;
    let address = socket.peer_addr()?;
    let has_identity = route.tls.is_some() || route.login.is_some();
    let mut stream: Box<dyn Stream> = match route.tls {
        None => Box::new(socket),
        Some(keys) => {
            let name = tls::server_name(&peer.address.host).map_err(|error| Step::Tls.failure(error))?;
            let session = rustls::ClientConnection::new(Arc::clone(&keys.config), name);
            Box::new(rustls::StreamOwned::new(session.map_err(|error| Step::Tls.failure(error))?, socket))
        }
    };
    let checks_permission = checks_permission && has_identity && !peer.is_controller;
    let (request, version) = match checks_permission {
        true => (permission_request(), EPOCH_VERSION),
        false => (ApiVersionsRequest::default().into(), 0),
    };
    let request = encode_request(request, version, 0, LOGIN_CLIENT_ID).expect("a constant request is valid");
    let response = match route.login {
        None => round_trip(&mut *stream, request)?,
        Some(login) => log_in_and_send(&mut *stream, login, &peer.address, request)?,
    };
    if checks_permission && is_denied(response) {
        return Err(Step::Authorization.failure("this node's principal lacks ClusterAction on the cluster"));
    }
    Ok(address)
}

fn connect(address: &Address) -> io::Result<TcpStream> {
    let host = address.host.trim_start_matches('[').trim_end_matches(']');
    let mut failure = io::Error::other("the host has no address");
    for resolved in (host, address.port).to_socket_addrs()? {
        match TcpStream::connect_timeout(&resolved, CONNECT_TIMEOUT) {
            Ok(socket) => {
                socket.set_nodelay(true)?;
                socket.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
                socket.set_write_timeout(Some(RESPONSE_TIMEOUT))?;
                return Ok(socket);
            }
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn log_in_and_send(
    stream: &mut dyn Stream,
    login: Arc<sasl::Login>,
    address: &Address,
    request: Vec<Chunk>,
) -> Result<Bytes, Failure> {
    let exchange = login.begin(&address.host).map_err(|error| Step::Login.failure(error))?;
    let mut login = NodeLogin::new(login, Arc::clone(&address.host), ActorId::Quorum, 1);
    // The login holds the request back until it has succeeded.
    login.on_request(0, request);
    let mut next = login.on_prepared(exchange);
    loop {
        let frame = round_trip(stream, next.map_err(|reason| Step::Login.failure(reason))?)?;
        if login.is_for_actor() {
            return Ok(frame);
        }
        next = login.on_response(0, frame);
    }
}

fn round_trip(stream: &mut dyn Stream, request: Vec<Chunk>) -> io::Result<Bytes> {
    for chunk in request {
        if let Chunk::Bytes(bytes) = chunk {
            stream.write_all(&bytes)?;
        }
    }
    let mut size = [0; 4];
    stream.read_exact(&mut size)?;
    let size = u32::from_be_bytes(size);
    if size > RESPONSE_BYTES_MAX {
        return Err(io::Error::other("the response is not Kafka's protocol, or it uses TLS"));
    }
    let mut frame = vec![0; size as usize];
    stream.read_exact(&mut frame)?;
    Ok(frame.into())
}

/// A broker tells another broker that this topic does not exist, and a principal without rights that it may not ask.
fn permission_request() -> Request {
    let partitions = vec![OffsetForLeaderPartition::default()];
    let topics = vec![OffsetForLeaderTopic { topic: "__barnabas_connection_check".into(), partitions }];
    OffsetForLeaderEpochRequest { topics, ..Default::default() }.into()
}

fn is_denied(frame: Bytes) -> bool {
    let decoded = decode_response(frame, ApiKey::OffsetForLeaderEpoch, EPOCH_VERSION, 0);
    let Ok(Response::OffsetForLeaderEpoch(response)) = decoded else { return false };
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.any(|partition| partition.error_code == ErrorCode::TopicAuthorizationFailed.code())
}
