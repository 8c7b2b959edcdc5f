//! Tests logins with passwords and tokens.

use std::io::{ErrorKind, Read, Write};
use std::sync::Arc;

use barnabas_http::Security;
use testkit::wait_until;

use crate::support::{LONG, LONG_TIMEOUTS, Users, ask, ask_on, basic, connect, is_closed, logins, start};

const ALL: [&str; 3] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"];

#[test]
fn a_password_is_checked_by_each_mechanism() {
    let users = Arc::new(Users::default());
    let (address, _) = start(LONG_TIMEOUTS, Some(logins(&ALL, &users)));
    for (header, body, report) in [
        (basic("pat", "plain"), r#"User:pat Some(("PLAIN", Password of "pat"))"#, "PLAIN User:pat ok"),
        (
            basic("sam", "salted"),
            r#"User:sam Some(("SCRAM-SHA-512", Password of "sam"))"#,
            "SCRAM-SHA-512 User:sam ok",
        ),
        (basic("pat", "salted"), "authentication has failed\n", "PLAIN User:pat failed"),
        (basic("sam", "plain"), "authentication has failed\n", "SCRAM-SHA-512 User:sam failed"),
        (basic("sam", ""), "authentication has failed\n", "SCRAM-SHA-512 User:sam failed"),
        (basic("nobody", ""), "authentication has failed\n", "PLAIN User:nobody failed"),
        ("Authorization: Bearer a.b.c".to_owned(), "authentication has failed\n", "  failed"),
        ("Authorization: Basic ?".to_owned(), "Basic needs USER:PASSWORD in UTF-8 and base64\n", "  failed"),
    ] {
        let answer = ask(address, "GET /who", &[&header]);
        assert_eq!((answer.status, &*answer.body), (if report.ends_with("ok") { 200 } else { 401 }, body));
        assert_eq!(users.take_reports(), [report]);
    }
}

#[test]
fn only_public_paths_need_no_login() {
    let users = Arc::new(Users::default());
    let (address, _) = start(LONG_TIMEOUTS, Some(logins(&ALL, &users)));
    assert_eq!(ask(address, "GET /public", &[&basic("pat", "wrong")]).body, "User:ANONYMOUS None");
    for line in ["GET /who", "GET /public/../who", "GET /who?/public", "GET /missing", "POST /echo"] {
        let answer = ask(address, line, &[]);
        assert!(answer.status == 401 && answer.head.contains("Authenticate: Basic "), "{line}: {answer:?}");
    }
    assert_eq!(users.take_reports(), [""; 0]);
}

#[test]
fn a_connection_is_reported_once_and_checked_each_time() {
    let users = Arc::new(Users::default());
    let (address, server) = start(LONG_TIMEOUTS, Some(logins(&ALL, &users)));
    let mut socket = connect(address);
    for _ in 0..2 {
        assert_eq!(ask_on(&mut socket, "GET /who", &[&basic("pat", "plain")]).status, 200);
    }
    assert_eq!(users.take_reports(), ["PLAIN User:pat ok"]);
    server.replace_security(logins(&["SCRAM-SHA-512"], &users));
    assert_eq!(ask_on(&mut socket, "GET /who", &[&basic("pat", "plain")]).status, 401);
    assert!(is_closed(socket));
}

#[test]
fn a_failed_login_waits_while_others_are_served() {
    let users = Arc::new(Users::default());
    let (address, _) = start(LONG_TIMEOUTS, Some(Security { failure_delay: LONG, ..logins(&ALL, &users) }));
    let mut wrong = connect(address);
    write!(wrong, "GET /who HTTP/1.1\r\n{}\r\n\r\n", basic("sam", "wrong")).unwrap();
    wait_until(|| !users.take_reports().is_empty());
    assert_eq!(ask(address, "GET /who", &[&basic("sam", "salted")]).status, 200);
    wrong.set_nonblocking(true).unwrap();
    assert_eq!(wrong.read(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);
}
