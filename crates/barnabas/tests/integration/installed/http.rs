//! Sends HTTP requests as `curl` does, so that the tests need no other program. It shares no code with the HTTP clients
//! of the product.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use flate2::read::GzDecoder;
use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};
use tls::{ClientTls, Properties};

/// The content type that `curl -d` sends.
pub const FORM: &str = "application/x-www-form-urlencoded";

/// A client. Its methods return the body of the response, whatever the status is.
#[derive(Clone, Default)]
pub struct Http {
    tls_settings: Properties,
    /// Lines that each end with CRLF.
    headers: String,
}

struct Response {
    head: String,
    body: Vec<u8>,
}

impl Http {
    /// A client that trusts the certificate authority in this PEM file.
    pub fn trusting(authority: &Path) -> Http {
        let location = ("ssl.truststore.location".to_owned(), authority.display().to_string());
        Http { tls_settings: Properties::from([location]), headers: String::new() }
    }

    /// The same client with Basic authentication. `login` is `USER:PASSWORD`.
    pub fn login(&self, login: &str) -> Http {
        self.header("Authorization", &format!("Basic {}", BASE64_STANDARD.encode(login)))
    }

    fn header(&self, name: &str, value: &str) -> Http {
        Http { headers: format!("{}{name}: {value}\r\n", self.headers), ..self.clone() }
    }

    pub fn get(&self, url: &str) -> String {
        self.request("GET", url)
    }

    /// Sends a request without a body.
    pub fn request(&self, method: &str, url: &str) -> String {
        self.exchange(method, url, "").text()
    }

    pub fn send(&self, method: &str, url: &str, content_type: &str, body: &str) -> String {
        let http =
            self.header("Content-Type", content_type).header("Content-Length", &body.len().to_string());
        http.exchange(method, url, body).text()
    }

    /// Gets the start page as a browser does: it accepts gzip, and follows redirects on the same server.
    pub fn browse(&self, origin: &str) -> String {
        let http = self.header("Accept-Encoding", "gzip");
        let mut response = http.exchange("GET", origin, "");
        for _ in 0..5 {
            let Some(path) = response.header("location") else { break };
            let url = format!("{origin}{path}");
            response = http.exchange("GET", &url, "");
        }
        response.text()
    }

    fn exchange(&self, method: &str, url: &str, body: &str) -> Response {
        let (scheme, rest) = url.split_once("://").expect(url);
        let (address, path) = rest.split_once('/').unwrap_or((rest, ""));
        let request = format!(
            "{method} /{path} HTTP/1.1\r\nHost: {address}\r\nAccept: */*\r\nConnection: close\r\n{}\r\n{body}",
            self.headers
        );
        let socket = TcpStream::connect(address).expect(url);
        socket.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
        if scheme == "http" {
            return Response::of(socket, &request);
        }
        let host = ServerName::try_from(address.rsplit_once(':').expect(url).0.to_owned()).unwrap();
        let config = ClientTls::load(&self.tls_settings).unwrap().config;
        Response::of(StreamOwned::new(ClientConnection::new(config, host).unwrap(), socket), &request)
    }
}

impl Response {
    fn of(mut stream: impl Read + Write, request: &str) -> Response {
        stream.write_all(request.as_bytes()).unwrap();
        stream.flush().unwrap();
        let mut bytes = Vec::new();
        if let Err(error) = stream.read_to_end(&mut bytes) {
            // A server may close without TLS's close_notify.
            assert_eq!(error.kind(), ErrorKind::UnexpectedEof, "{error}");
        }
        let (head, body) = split_at(&bytes, b"\r\n\r\n");
        let mut response = Response { head: head.to_owned(), body: body.to_vec() };
        if response.header("transfer-encoding") == Some("chunked") {
            response.body = join_chunks(body);
        }
        response
    }

    fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.head.lines().filter_map(|line| line.split_once(": "));
        headers.find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }

    fn text(self) -> String {
        if self.header("content-encoding") == Some("gzip") {
            return std::io::read_to_string(GzDecoder::new(&self.body[..])).unwrap();
        }
        String::from_utf8(self.body).unwrap()
    }
}

/// The text before the first `separator`, and the bytes after it.
fn split_at<'a>(bytes: &'a [u8], separator: &[u8]) -> (&'a str, &'a [u8]) {
    let at = bytes.windows(separator.len()).position(|window| window == separator).expect("a whole response");
    (str::from_utf8(&bytes[..at]).unwrap(), &bytes[at + separator.len()..])
}

fn join_chunks(mut bytes: &[u8]) -> Vec<u8> {
    let mut body = Vec::new();
    loop {
        let (size, rest) = split_at(bytes, b"\r\n");
        let size = usize::from_str_radix(size, 16).unwrap();
        if size == 0 {
            return body;
        }
        body.extend_from_slice(&rest[..size]);
        bytes = &rest[size + 2..];
    }
}

#[track_caller]
pub fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "expected '{part}' in: {text}");
}
