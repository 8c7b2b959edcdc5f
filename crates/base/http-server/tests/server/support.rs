//! A server with a few handlers, and a client that sends requests as they are written.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use barnabas_http::axum::body::Bytes;
use barnabas_http::axum::routing::{get, post};
use barnabas_http::axum::{Extension, Router};
use barnabas_http::{Accounts, Attempt, Caller, Limits, Mechanisms, Security, Server, Service, streamed};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sasl::{Properties, ScramCredential, ScramHash, Verifier};

/// A time that no test waits for, even on an overloaded machine.
pub const LONG: Duration = Duration::from_secs(120);
pub const LONG_TIMEOUTS: Limits = Limits {
    connections: 64,
    head_bytes: 8 << 10,
    body_bytes: 10,
    handshake_time: LONG,
    head_time: LONG,
    idle_time: LONG,
    body_time: LONG,
    write_time: LONG,
    streams_bodies: false,
    keeps_all_connections: false,
};
pub const LARGE_LINES: usize = 200_000;

/// `sam` has the SCRAM-SHA-512 password `salted`. Keeps each report as `mechanism principal outcome`.
#[derive(Default)]
pub struct Users(pub Mutex<Vec<String>>);

impl Accounts for Users {
    fn scram(&self, mechanism: &str, user: &str) -> Option<ScramCredential> {
        let is_known = (mechanism, user) == ("SCRAM-SHA-512", "sam");
        is_known.then(|| ScramHash::Sha512.credential(b"salted", b"salt", 2))
    }

    fn report(&self, attempt: Attempt<'_>) {
        let outcome = if attempt.failure.is_some() { "failed" } else { "ok" };
        self.0.lock().unwrap().push(format!("{} {} {outcome}", attempt.mechanism, attempt.principal));
    }
}

impl Users {
    pub fn take_reports(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock().unwrap())
    }
}

pub fn properties(entries: &[(&str, &str)]) -> Properties {
    entries.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect()
}

/// Logins without TLS. With PLAIN, `pat` has the password `plain`.
pub fn logins(mechanisms: &[&str], users: &Arc<Users>) -> Security {
    let verifier = |mechanism: &&str| {
        let jaas = match *mechanism {
            "PLAIN" => {
                r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_pat="plain";"#
            }
            _ => "org.apache.kafka.common.security.scram.ScramLoginModule required;",
        };
        Verifier::new(&properties(&[("sasl.mechanism", mechanism), ("sasl.jaas.config", jaas)])).unwrap()
    };
    let mechanisms = Mechanisms::new(&mechanisms.iter().map(verifier).collect::<Vec<_>>());
    Security { certificates: None, mechanisms, failure_delay: Duration::ZERO, accounts: users.clone() }
}

pub fn basic(user: &str, password: &str) -> String {
    format!("Authorization: Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

pub fn start(limits: Limits, security: Option<Security>) -> (SocketAddr, Arc<Server>) {
    let who = async |Extension(caller): Extension<Caller>| format!("{} {:?}", caller.principal, caller.login);
    let lines = |count: usize| {
        move || streamed(move |out| (0..count).try_for_each(|number| writeln!(out, "line {number}")))
    };
    let router = Router::new()
        .route("/public", get(who))
        .route("/who", get(who))
        .route("/echo", post(async |body: Bytes| body))
        .route("/large", get(lines(LARGE_LINES)))
        .route("/endless", get(lines(usize::MAX)));
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let service = Service { router, is_public: |path| path == "/public", limits };
    (address, barnabas_http::start(listener, service, security).unwrap())
}

pub fn connect(address: SocketAddr) -> TcpStream {
    let socket = TcpStream::connect(address).unwrap();
    socket.set_read_timeout(Some(LONG / 2)).unwrap();
    socket
}

#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub head: String,
    pub body: String,
}

/// Sends a request without a body, such as `GET /who`, on a new connection.
pub fn ask(address: SocketAddr, line: &str, headers: &[&str]) -> Answer {
    ask_on(&mut connect(address), line, headers)
}

pub fn ask_on(stream: &mut (impl Read + Write), line: &str, headers: &[&str]) -> Answer {
    let headers: String = headers.iter().map(|header| format!("{header}\r\n")).collect();
    exchange(stream, &format!("{line} HTTP/1.1\r\n{headers}\r\n"))
}

/// Sends the text, and reads an answer that has a `Content-Length`.
pub fn exchange(stream: &mut (impl Read + Write), request: &str) -> Answer {
    stream.write_all(request.as_bytes()).unwrap();
    let (mut reader, mut head) = (BufReader::new(stream), String::new());
    while !head.ends_with("\r\n\r\n") {
        assert_ne!(reader.read_line(&mut head).unwrap(), 0, "closed after: {head}");
    }
    let length = head.lines().find_map(|line| line.strip_prefix("Content-Length: ")).unwrap();
    let mut body = vec![0; length.parse().unwrap()];
    reader.read_exact(&mut body).unwrap();
    Answer { status: head[9..12].parse().unwrap(), body: String::from_utf8(body).unwrap(), head }
}

pub fn is_closed(mut socket: TcpStream) -> bool {
    matches!(
        socket.read(&mut [0]).map_err(|error| error.kind()),
        Ok(0) | Err(std::io::ErrorKind::ConnectionReset)
    )
}
