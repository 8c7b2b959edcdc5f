//! The clients against mock servers on loopback.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustls::{ServerConfig, ServerConnection, StreamOwned};
use tls::{Authority, ClientTls, ServerTls, Validity};

use crate::http::{Request, Response};
use crate::{Body, Client, Error, Options, Proxy, Retries};

const TIMEOUT: Duration = Duration::from_secs(60);
const HELLO: &str = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello";
const BUSY: &str = "HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n";
const REDIRECT: &str = "HTTP/1.1 302 Found\r\nLocation: /new\r\nContent-Length: 0\r\n\r\n";

/// Answers requests without a body with the given texts, one each. After the last one it stays silent.
struct Mock {
    port: u16,
    request_lines: Arc<Mutex<Vec<String>>>,
}

impl Mock {
    fn start(responses: &[&'static str]) -> Mock {
        Mock::start_with(None, responses)
    }

    fn start_with(tls: Option<Arc<ServerConfig>>, responses: &[&'static str]) -> Mock {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mock = Mock { port: listener.local_addr().unwrap().port(), request_lines: Arc::default() };
        let lines = Arc::clone(&mock.request_lines);
        let responses = responses.to_vec();
        std::thread::spawn(move || {
            let mut responses = responses.into_iter();
            for mut socket in listener.incoming().flatten() {
                match &tls {
                    Some(config) => {
                        let connection = ServerConnection::new(Arc::clone(config)).unwrap();
                        serve(&mut StreamOwned::new(connection, socket), &mut responses, &lines);
                    }
                    None => serve(&mut socket, &mut responses, &lines),
                }
            }
        });
        mock
    }

    fn url(&self, scheme: &str) -> String {
        format!("{scheme}://127.0.0.1:{}/", self.port)
    }

    fn request_lines(&self) -> Vec<String> {
        self.request_lines.lock().unwrap().clone()
    }
}

fn serve(
    stream: &mut (impl Read + Write),
    responses: &mut impl Iterator<Item = &'static str>,
    request_lines: &Mutex<Vec<String>>,
) {
    let mut head = String::new();
    let mut byte = [0];
    while stream.read_exact(&mut byte).is_ok() {
        head.push(char::from(byte[0]));
        if head.ends_with("\r\n\r\n") {
            request_lines.lock().unwrap().extend(head.lines().next().map(str::to_owned));
            head.clear();
            let _ = stream.write_all(responses.next().unwrap_or_default().as_bytes());
        }
    }
}

/// The client closes its connection at the end, so the mock is free for the next one.
fn get(options: Options, url: &str) -> Result<Response<Body>, Error> {
    Client::new(Options { idle_timeout: None, ..options }).send(Request::get(url), None, TIMEOUT)
}

#[test]
fn the_timeout_ends_the_wait_for_a_response() {
    let mock = Mock::start(&[]);
    let client = Client::new(Options::default());
    let outcome = client.send(Request::get(mock.url("http")), None, Duration::from_millis(50));
    assert!(matches!(outcome, Err(Error::Timeout { .. })));
}

#[test]
fn the_timeout_covers_the_response_body() {
    let mock = Mock::start(&["HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhe"]);
    let client = Client::new(Options::default());
    let response = client.send(Request::get(mock.url("http")), None, Duration::from_millis(300));
    assert!(matches!(response.and_then(|response| response.into_body().read(5)), Err(Error::Timeout { .. })));
}

#[test]
fn a_body_is_refused_or_cut_above_its_limit() {
    let mock = Mock::start(&[HELLO; 3]);
    let body = || get(Options::default(), &mock.url("http")).unwrap().into_body();
    assert_eq!(body().read(5).unwrap(), b"hello");
    assert!(matches!(body().read(4), Err(Error::BodyTooLarge(4))));
    assert_eq!(body().read_prefix(4).unwrap(), b"hell");
}

#[test]
fn only_a_get_follows_redirects_and_only_if_asked() {
    let mock = Mock::start(&[REDIRECT, REDIRECT]);
    assert_eq!(get(Options::default(), &mock.url("http")).unwrap().status(), 302);
    let following = || Options { redirects_max: 1, idle_timeout: None, ..Options::default() };
    let response = Client::new(following()).send(Request::post(mock.url("http")), Some(b""), TIMEOUT);
    assert_eq!(response.unwrap().status(), 302);

    let mock = Mock::start(&[REDIRECT, HELLO]);
    assert_eq!(get(following(), &mock.url("http")).unwrap().status(), 200);
    assert_eq!(mock.request_lines(), ["GET / HTTP/1.1", "GET /new HTTP/1.1"]);
}

#[test]
fn a_configured_proxy_gets_the_request() {
    let server = Mock::start(&[]);
    let proxy = Mock::start(&["HTTP/1.1 200 OK\r\n\r\n", HELLO]);
    let options = Options { proxy: Proxy::new("127.0.0.1", proxy.port, "", ""), ..Options::default() };
    assert_eq!(get(options, &server.url("http")).unwrap().status(), 200);
    let tunnel = format!("CONNECT 127.0.0.1:{} HTTP/1.1", server.port);
    assert_eq!(proxy.request_lines(), [tunnel.as_str(), "GET / HTTP/1.1"]);
    assert!(server.request_lines().is_empty());
}

/// Runs another test in a child process, because a test cannot safely change its own environment.
#[test]
fn a_proxy_in_the_environment_is_ignored() {
    let proxy = Mock::start(&[BUSY]);
    let child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "tests::a_body_is_refused_or_cut_above_its_limit"])
        .envs(["ALL_PROXY", "HTTP_PROXY", "all_proxy", "http_proxy"].map(|name| (name, proxy.url("http"))))
        .env_remove("NO_PROXY")
        .env_remove("no_proxy")
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&child.stdout);
    assert!(output.contains("1 passed"), "{output}");
    assert!(proxy.request_lines().is_empty());
}

#[test]
fn https_needs_a_trusted_certificate() {
    let authority = Authority::new("trusted").unwrap();
    let issued = authority.issue("server", &["127.0.0.1"], Validity::days(1)).unwrap();
    let mock = Mock::start_with(Some(ServerTls::load(&issued.properties()).unwrap().config), &[HELLO]);
    let trusting = |authority: &Authority| Options {
        tls: Some(ClientTls::load(&authority.properties()).unwrap().config),
        ..Options::default()
    };
    let url = mock.url("https");
    assert!(matches!(get(Options::default(), &url), Err(Error::TlsRequired)));
    let refusal = get(trusting(&Authority::new("other").unwrap()), &url);
    assert!(
        matches!(refusal, Err(Error::Tls(reason)) if reason.contains("not from a trusted certificate authority"))
    );
    assert!(mock.request_lines().is_empty());
    assert_eq!(get(trusting(&authority), &url).unwrap().into_body().read(5).unwrap(), b"hello");
}

#[test]
fn the_client_does_not_retry_by_itself() {
    let mock = Mock::start(&[BUSY, HELLO]);
    assert_eq!(get(Options::default(), &mock.url("http")).unwrap().status(), 503);
    assert_eq!(mock.request_lines().len(), 1);
}

#[test]
fn the_backoff_doubles_up_to_its_limit_and_the_retries_end() {
    let millis = Duration::from_millis;
    let mut retries = Retries::new(3, millis(100), millis(300));
    let expected = [Some(millis(100)), Some(millis(200)), Some(millis(300)), None];
    assert_eq!([(); 4].map(|()| retries.next_backoff()), expected);
    retries.reset();
    for _ in 0..100 {
        assert!((millis(50)..=millis(100)).contains(&retries.with_jitter().next_backoff().unwrap()));
    }
}

#[cfg(feature = "streaming")]
mod streaming {
    use http_body_util::{BodyExt, Empty};
    use hyper::body::Bytes;

    use super::*;
    use crate::streaming::{Pool, PoolOptions, send};

    #[tokio::test]
    async fn a_response_is_returned_before_its_body_has_ended() {
        let mock = Mock::start(&["HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nh"]);
        let url = format!("{}path?query", mock.url("http"));
        let response =
            send(&url, &tls::Properties::new(), Request::new(Empty::<Bytes>::new())).await.unwrap();
        let frame = response.into_body().frame().await.unwrap().unwrap();
        assert_eq!(frame.into_data().unwrap(), "h");
        assert_eq!(mock.request_lines(), ["GET /path?query HTTP/1.1"]);
    }

    /// The mock serves one connection at a time, so it would not answer on a second one.
    #[tokio::test]
    async fn a_pool_reuses_its_connection() {
        let mock = Mock::start(&[HELLO; 2]);
        let pool = Pool::new(None, 5);
        for _ in 0..2 {
            let sending = pool.send("127.0.0.1", mock.port, Request::new(Bytes::new()));
            assert_eq!(tokio::time::timeout(TIMEOUT, sending).await.unwrap().unwrap().into_body(), "hello");
        }
    }

    #[tokio::test]
    async fn a_pool_tunnels_through_its_proxy() {
        let server = Mock::start(&[]);
        let proxy = Mock::start(&["HTTP/1.1 200 OK\r\n\r\n", HELLO]);
        let options =
            PoolOptions { proxy: Proxy::new("127.0.0.1", proxy.port, "", ""), ..PoolOptions::default() };
        let pool = Pool::with_options(None, 5, options);
        let response = pool.send("127.0.0.1", server.port, Request::new(Bytes::new())).await;
        assert_eq!(response.unwrap().into_body(), "hello");
        assert_eq!(proxy.request_lines()[0], format!("CONNECT 127.0.0.1:{} HTTP/1.1", server.port));
        assert!(server.request_lines().is_empty());
    }

    #[tokio::test]
    async fn a_pool_gives_up_a_stalled_exchange() {
        for response in ["", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhe"] {
            let mock = Mock::start(&[response]);
            let options = PoolOptions { stall_timeout: Duration::from_millis(50), ..PoolOptions::default() };
            let pool = Pool::with_options(None, 5, options);
            let outcome = pool.send("127.0.0.1", mock.port, Request::new(Bytes::new())).await;
            assert!(matches!(outcome, Err(Error::Timeout { .. })));
        }
    }

    #[tokio::test]
    async fn a_pool_refuses_a_body_above_its_limit() {
        let mock = Mock::start(&[HELLO]);
        let outcome = Pool::new(None, 4).send("127.0.0.1", mock.port, Request::new(Bytes::new())).await;
        assert_eq!(outcome.unwrap_err().to_string(), "length limit exceeded");
    }
}
