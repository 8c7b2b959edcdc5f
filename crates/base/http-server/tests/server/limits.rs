//! Tests the limits, the protection against other sites, and large responses.

use std::io::{Read, Write};
use std::time::Duration;

use barnabas_http::Limits;

use crate::support::{LARGE_LINES, LONG_TIMEOUTS, ask, connect, exchange, is_closed, start};

const SHORT: Duration = Duration::from_millis(50);

#[test]
fn a_head_or_a_body_that_is_too_large_is_refused() {
    let (address, _) = start(LONG_TIMEOUTS, None);
    let post = |rest: &str| exchange(&mut connect(address), &format!("POST /echo HTTP/1.1\r\n{rest}"));
    assert_eq!(post("Content-Length: 10\r\n\r\n0123456789").body, "0123456789");
    assert_eq!(post("Content-Length: 11\r\n\r\n").status, 413);
    assert_eq!(post("Transfer-Encoding: chunked\r\n\r\n6\r\n012345\r\n5\r\n67890\r\n0\r\n\r\n").status, 413);
    assert_eq!(post("Transfer-Encoding: chunked\r\n\r\nxyz\r\n").status, 400);
    let unfinished = format!("{:x<1$}", "GET /who HTTP/1.1\r\nLong: ", LONG_TIMEOUTS.head_bytes);
    assert_eq!(exchange(&mut connect(address), &unfinished).status, 431);
}

#[test]
fn a_slow_head_or_body_ends_the_connection() {
    let (address, _) = start(Limits { head_time: SHORT, ..LONG_TIMEOUTS }, None);
    let mut slow = connect(address);
    let _ = slow.write_all(b"GET /who HT");
    assert!(is_closed(slow));
    let (address, _) = start(Limits { body_time: SHORT, ..LONG_TIMEOUTS }, None);
    assert_eq!(ask(address, "POST /echo", &["Content-Length: 1"]).status, 408);
}

#[test]
fn a_client_that_stops_reading_gives_its_place_to_the_next() {
    let (address, _) = start(Limits { connections: 1, write_time: SHORT, ..LONG_TIMEOUTS }, None);
    let mut deaf = connect(address);
    deaf.write_all(b"GET /endless HTTP/1.1\r\n\r\n").unwrap();
    assert_eq!(ask(address, "GET /who", &[]).status, 200);
    // The second client was served only after the first one was cut off, so the first one's page has an end.
    let _ = std::io::copy(&mut deaf, &mut std::io::sink());
}

#[test]
fn silent_clients_do_not_delay_others() {
    let (address, _) = start(LONG_TIMEOUTS, None);
    let _silent: Vec<_> = (1..LONG_TIMEOUTS.connections).map(|_| connect(address)).collect();
    assert_eq!(ask(address, "GET /who", &[]).status, 200);
}

#[test]
fn a_large_page_arrives_whole() {
    let (address, _) = start(LONG_TIMEOUTS, None);
    let (mut socket, mut answer) = (connect(address), String::new());
    socket.write_all(b"GET /large HTTP/1.0\r\n\r\n").unwrap();
    socket.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    assert!(!head.contains("Content-Length"), "{head}");
    assert!(body.lines().eq((0..LARGE_LINES).map(|number| format!("line {number}"))));
}

#[test]
fn other_sites_are_kept_out() {
    let (address, _) = start(LONG_TIMEOUTS, None);
    for (line, headers, status) in [
        ("POST /echo", &["Host: localhost:1", "Origin: http://localhost:1"][..], 200),
        ("POST /echo", &["Host: localhost:1", "Origin: http://other.example"], 403),
        ("POST /echo", &["Sec-Fetch-Site: cross-site"], 403),
        ("GET /who", &["Host: rebound.example:1"], 421),
        ("GET /public", &["Host: rebound.example:1"], 200),
        ("GET /missing", &[], 404),
    ] {
        let answer = ask(address, line, headers);
        assert_eq!(answer.status, status, "{line} {headers:?}");
        assert!(answer.head.contains("X-Content-Type-Options: nosniff"), "{}", answer.head);
    }
}
