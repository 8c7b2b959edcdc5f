//! Handlers that panic, and clients that go away.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener};
use std::sync::mpsc;

use barnabas_http::axum::Router;
use barnabas_http::axum::routing::get;
use barnabas_http::{Hangup, Limits, Service, streamed};

use crate::support::{LONG, LONG_TIMEOUTS, ask, connect};

fn start(router: Router) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let limits = Limits { connections: 1, ..LONG_TIMEOUTS };
    barnabas_http::start(listener, Service { router, is_public: |_| true, limits }, None).unwrap();
    address
}

#[test]
fn a_panic_fails_only_its_request() {
    let router = Router::new()
        .route("/handler", get(async || -> String { panic!("planted") }))
        .route("/writer", get(|| streamed(|_| panic!("planted"))))
        .route("/fine", get(|| streamed(|out| out.write_all(b"fine"))));
    let address = start(router);
    // There are 16 writers and one connection, so a place that a panic kept would be missed.
    for path in ["/handler"; 2].into_iter().chain(["/writer"; 17]) {
        let answer = ask(address, &format!("GET {path}"), &[]);
        let body: serde_json::Value = serde_json::from_str(&answer.body).unwrap();
        assert!(answer.status == 500 && body["error_code"] == 500, "{answer:?}");
    }
    assert_eq!(ask(address, "GET /fine", &[]).body, "fine");
}

#[test]
fn a_handler_notices_that_its_client_has_gone() {
    let (sender, noticed) = mpsc::channel();
    let waiting = async move || {
        Hangup::current().wait().await;
        sender.send(()).unwrap();
    };
    let address = start(Router::new().route("/wait", get(waiting)).route("/quick", get(async || "quick")));
    let mut half_closed = connect(address);
    half_closed.write_all(b"GET /quick HTTP/1.1\r\n\r\n").unwrap();
    half_closed.shutdown(Shutdown::Write).unwrap();
    let mut answer = String::new();
    half_closed.read_to_string(&mut answer).unwrap();
    assert!(answer.ends_with("quick"), "{answer}");

    let mut leaving = connect(address);
    leaving.write_all(b"GET /wait HTTP/1.1\r\n\r\n").unwrap();
    assert!(noticed.recv_timeout(std::time::Duration::from_millis(2500)).is_err());
    drop(leaving);
    noticed.recv_timeout(LONG).unwrap();
}
