//! Tests HTTPS: client certificates, and key stores that change.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use barnabas_http::{Certificates, Limits, Security};
use rustls::{ClientConnection, StreamOwned};
use sasl::Properties;
use testkit::wait_until;
use tls::{Authority, ClientTls, Issued, Validity};

use crate::support::{
    LONG_TIMEOUTS, Users, ask, ask_on, basic, connect, is_closed, logins, properties, start,
};

fn issue_for_server(authority: &Authority) -> Issued {
    authority.issue("CN=node", &["localhost"], Validity::days(90)).unwrap()
}

fn https(authority: &Authority, client_auth: &str, security: Security) -> Option<Security> {
    let mut settings = properties(&[("ssl.client.auth", client_auth)]);
    settings.extend(authority.properties().into_iter().chain(issue_for_server(authority).properties()));
    Some(Security { certificates: Some(Certificates::load(settings).unwrap()), ..security })
}

fn open(
    address: SocketAddr,
    trust: &Authority,
    own: Option<&Issued>,
) -> StreamOwned<ClientConnection, TcpStream> {
    let settings: Properties =
        trust.properties().into_iter().chain(own.into_iter().flat_map(Issued::properties)).collect();
    let config = ClientTls::load(&settings).unwrap().config;
    StreamOwned::new(
        ClientConnection::new(config, tls::server_name("localhost").unwrap()).unwrap(),
        connect(address),
    )
}

#[test]
fn a_required_certificate_is_the_login_and_public_paths_need_none() {
    let (authority, users) = (Authority::new("CA").unwrap(), Arc::new(Users::default()));
    let (address, _) = start(LONG_TIMEOUTS, https(&authority, "required", logins(&[], &users)));
    let valid = authority.issue("CN=ann", &[], Validity::days(90)).unwrap();
    let get = |own, line| ask_on(&mut open(address, &authority, own), line, &["Host: any.example"]);
    assert_eq!(get(Some(&valid), "GET /who").body, "User:CN=ann None");
    assert_eq!((get(None, "GET /public").status, get(None, "GET /who").status), (200, 403));
    assert_eq!(users.take_reports(), ["SSL User:CN=ann ok", "SSL  failed"]);

    let expired = authority.issue("CN=ann", &[], Validity::expired()).unwrap();
    let mut stream = open(address, &authority, Some(&expired));
    assert!(
        stream.write_all(b"GET /who HTTP/1.1\r\n\r\n").and_then(|()| stream.read_exact(&mut [0])).is_err()
    );
    wait_until(|| users.take_reports() == ["SSL  failed"]);
}

#[test]
fn a_certificate_does_not_replace_the_password() {
    let (authority, users) = (Authority::new("CA").unwrap(), Arc::new(Users::default()));
    let (address, _) = start(LONG_TIMEOUTS, https(&authority, "required", logins(&["PLAIN"], &users)));
    let valid = authority.issue("CN=ann", &[], Validity::days(90)).unwrap();
    let status =
        |own, headers: &[&str]| ask_on(&mut open(address, &authority, own), "GET /who", headers).status;
    let password = [&*basic("pat", "plain")];
    assert_eq!(
        [status(Some(&valid), &password), status(Some(&valid), &[]), status(None, &password)],
        [200, 401, 403]
    );
}

#[test]
fn plain_http_is_told_to_use_https_and_a_slow_handshake_ends() {
    let (authority, users) = (Authority::new("CA").unwrap(), Arc::new(Users::default()));
    let (address, _) = start(LONG_TIMEOUTS, https(&authority, "none", logins(&[], &users)));
    let answer = ask(address, "GET /public", &[]);
    assert_eq!((answer.status, &*answer.body), (400, "this port needs https://...\n"));
    let limits = Limits { handshake_time: Duration::from_millis(50), ..LONG_TIMEOUTS };
    let (address, _) = start(limits, https(&authority, "none", logins(&[], &users)));
    let mut slow = connect(address);
    let _ = slow.write_all(&[22, 3]);
    assert!(is_closed(slow));
}

#[test]
fn a_new_key_store_is_used_without_a_restart() {
    let (old, new) = (Authority::new("Old").unwrap(), Authority::new("New").unwrap());
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("node.pem");
    std::fs::write(&path, issue_for_server(&old).key_store_pem()).unwrap();
    let settings =
        properties(&[("ssl.keystore.type", "PEM"), ("ssl.keystore.location", path.to_str().unwrap())]);
    let certificates = Some(Certificates::load(settings).unwrap());
    std::fs::write(&path, "half written").unwrap();
    let (address, _) =
        start(LONG_TIMEOUTS, Some(Security { certificates, ..logins(&["PLAIN"], &Arc::default()) }));
    let mut earlier = open(address, &old, None);
    assert_eq!(ask_on(&mut earlier, "GET /who", &[&basic("pat", "plain")]).status, 200);
    std::fs::write(&path, issue_for_server(&new).key_store_pem()).unwrap();
    wait_until(|| open(address, &new, None).write_all(b"G").is_ok());
    assert_eq!(ask_on(&mut earlier, "GET /who", &[&basic("pat", "plain")]).status, 200);
}
