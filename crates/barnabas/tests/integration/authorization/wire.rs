//! A connection that sends any request in any version, also without a login, which the crate `client` never does.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;

use client::ErrorCode;
use client::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use client::protocol::{Reader, Request, RequestHeader, Response, ResponseHeader, Writer};
use tls::{Authority, ClientTls, Validity};

use super::node::TIMEOUT;

trait Stream: Read + Write {}

impl<S: Read + Write> Stream for S {}

pub struct Connection(Box<dyn Stream>);

impl Connection {
    pub fn open(port: u16) -> Connection {
        Connection(Box::new(socket(port)))
    }

    /// Logs in with PLAIN. If that fails, returns the error and the connection.
    pub fn log_in(port: u16, user: &str, password: &str) -> Result<Connection, (ErrorCode, Connection)> {
        let mut connection = Connection::open(port);
        connection.call(1, &SaslHandshakeRequest { mechanism: "PLAIN".into() }.into()).expect("a handshake");
        let auth_bytes = format!("\0{user}\0{password}").into_bytes().into();
        let response = connection.call(2, &SaslAuthenticateRequest { auth_bytes }.into()).expect("an answer");
        match errors(&response).first() {
            None => Ok(connection),
            Some(code) => Err((ErrorCode::from(*code), connection)),
        }
    }

    /// Connects over TLS with a new certificate. The handshake takes place in the first call.
    pub fn with_certificate(port: u16, authority: &Authority, user: &str, validity: Validity) -> Connection {
        let mut properties = authority.properties();
        properties.extend(authority.issue(user, &[], validity).unwrap().properties());
        let (config, name) =
            (ClientTls::load(&properties).unwrap().config, tls::server_name("127.0.0.1").unwrap());
        let session = rustls::ClientConnection::new(config, name).unwrap();
        Connection(Box::new(rustls::StreamOwned::new(session, socket(port))))
    }

    /// Returns `None` if the node ends the connection instead of answering.
    pub fn call(&mut self, api_version: i16, request: &Request) -> Option<Response> {
        let (frame, api_key) = (encode(api_version, request), request.api_key());
        let answer = match self.exchange(&[&(frame.len() as u32).to_be_bytes(), &frame[..]].concat()) {
            Ok(answer) => answer,
            Err(error) if error.kind() == ErrorKind::WouldBlock => panic!("no answer to {request:?}"),
            Err(_) => return None,
        };
        let mut reader = Reader::new(answer.into());
        ResponseHeader::decode(&mut reader, api_key, api_version).unwrap();
        Some(Response::decode(api_key, api_version, &mut reader).unwrap())
    }

    fn exchange(&mut self, frame: &[u8]) -> std::io::Result<Vec<u8>> {
        self.0.write_all(frame)?;
        let mut size = [0; 4];
        self.0.read_exact(&mut size)?;
        let mut answer = vec![0; u32::from_be_bytes(size) as usize];
        self.0.read_exact(&mut answer).map(|()| answer)
    }
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Connection")
    }
}

fn socket(port: u16) -> TcpStream {
    let socket = TcpStream::connect(("127.0.0.1", port)).unwrap();
    socket.set_nodelay(true).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket
}

/// The frame of a request, without its size.
pub fn encode(api_version: i16, request: &Request) -> client::Bytes {
    let mut writer = Writer::new();
    let api_key = request.api_key().code();
    RequestHeader { api_key, api_version, correlation_id: 1, client_id: Some("test".into()) }
        .encode(&mut writer)
        .unwrap();
    request.encode(api_version, &mut writer).unwrap_or_else(|error| panic!("{request:?}: {error}"));
    writer.into_bytes().unwrap()
}

/// The values of all fields of a response, at any depth, whose name ends with `name`.
pub fn numbers<T: Ord + std::str::FromStr>(response: &Response, name: &str) -> BTreeSet<T> {
    let text = format!("{response:?}");
    let values = text.split(&format!("{name}: ")).skip(1).map(str::to_owned).collect::<Vec<_>>();
    values.iter().filter_map(|rest| rest.split([',', ' ']).next()?.parse().ok()).collect()
}

/// All error codes in a response, except NONE.
pub fn errors(response: &Response) -> BTreeSet<i16> {
    numbers(response, "error_code").into_iter().filter(|code| *code != 0).collect()
}
