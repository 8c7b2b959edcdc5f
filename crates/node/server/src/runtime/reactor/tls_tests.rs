//! Tests TLS connections and the limits before a login with real sockets, in particular that no request stays behind in
//! a TLS session, where epoll cannot see it.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use metadata::configs::SecurityProtocol;
use rustls::{ClientConnection, StreamOwned};
use tls::{Authority, ClientTls, ServerTls, Validity};

use super::memory_tests::{ANSWERED, HEARTBEAT, MIB, PRODUCE, frame};
use super::tests::{SHARD, Seen, TestReactor, arrive, settings, start_with, stop};
use super::{Mail, Settings};
use crate::network::request_memory::RequestMemory;
use crate::network::transport::{HandshakeOptions, Handshakes, Transport};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Opens a TLS connection to the reactor. The handshake runs with the client's first write.
fn connect(reactor: &TestReactor) -> StreamOwned<ClientConnection, TcpStream> {
    let authority = Authority::new("authority").unwrap();
    let issued = authority.issue("node", &["localhost"], Validity::days(100)).unwrap();
    let keys = Arc::new(ServerTls::load(&issued.properties()).unwrap());
    let (client, socket, arrival) = arrive(SecurityProtocol::Ssl);
    let mail = reactor.mail.clone();
    let done = move |handshake| mail.send(Mail::AcceptSecured(arrival, Box::new(handshake)));
    let options = HandshakeOptions { wants_principal: true, may_be_node: false };
    Handshakes::default().accept(socket, keys, options, TIMEOUT, done);
    let config = ClientTls::load(&authority.properties()).unwrap().config;
    StreamOwned::new(ClientConnection::new(config, tls::server_name("localhost").unwrap()).unwrap(), client)
}

fn next(reactor: &TestReactor) -> Seen {
    reactor.seen.recv_timeout(TIMEOUT).unwrap()
}

#[test]
fn every_request_arrives_once_and_in_order_whatever_limits_the_reading() {
    let sizes = [5, 5, 100, 16_380, 16_384, 5, 40_000, 3 * MIB, 5, 5, 200_000, 5];
    for (name, settings) in [
        ("no limit", settings()),
        ("a connection's limit", Settings { held_max: 1, ..settings() }),
        ("the node's memory", Settings { request_memory: RequestMemory::new(1), ..settings() }),
    ] {
        let reactor = start_with(SHARD, settings);
        let mut client = connect(&reactor);
        let frames = (0..).zip(sizes).flat_map(|(number, size)| frame(PRODUCE, ANSWERED, number, size));
        let frames: Vec<u8> = frames.collect();
        let writer =
            thread::spawn(move || client.write_all(&frames).and_then(|()| client.flush()).map(|()| client));
        for number in 0..sizes.len() as u8 {
            assert_eq!(next(&reactor), Seen::Frame(number), "{name}");
        }
        drop(writer.join().unwrap().unwrap());
        assert_eq!(next(&reactor), Seen::Closed, "{name}");
        stop(reactor);
    }
}

#[test]
fn requests_before_the_clients_close_notify_are_answered() {
    let reactor = start_with(SHARD, Settings { held_max: 1, ..settings() });
    let mut client = connect(&reactor);
    client.write_all(&frame(HEARTBEAT, ANSWERED, 0, 5).repeat(9)).unwrap();
    client.conn.send_close_notify();
    let mut answers = String::new();
    // This fails unless the reactor ends with a close_notify too.
    client.read_to_string(&mut answers).unwrap();
    assert_eq!(answers, "answer".repeat(9));
    stop(reactor);
}

#[test]
fn a_damaged_record_closes_the_connection() {
    let reactor = start_with(SHARD, settings());
    let mut client = connect(&reactor);
    client.write_all(&frame(PRODUCE, ANSWERED, 1, 5)).unwrap();
    assert_eq!(next(&reactor), Seen::Frame(1));
    client.sock.write_all(&[&[23, 3, 3, 0, 40][..], &[0; 40]].concat()).unwrap();
    assert_eq!(next(&reactor), Seen::Closed);
    stop(reactor);
}

#[test]
fn a_client_that_has_not_logged_in_gets_little_memory_and_time() {
    for (setting, bytes) in [
        (("sasl.server.max.receive.size", "1000"), &frame(HEARTBEAT, ANSWERED, 2, 1001)[..4]),
        (("barnabas.login.timeout.ms", "1000"), &[][..]),
    ] {
        let reactor = start_with(SHARD, Settings { transport: Transport::with(&[setting]), ..settings() });
        let (mut client, socket, arrival) = arrive(SecurityProtocol::SaslPlaintext);
        client.write_all(&frame(HEARTBEAT, ANSWERED, 1, 1000)).unwrap();
        reactor.mail.send(Mail::Accepted(socket, arrival));
        assert_eq!(next(&reactor), Seen::Frame(1), "{setting:?}");
        client.write_all(bytes).unwrap();
        // The default time limit is longer than this.
        assert_eq!(reactor.seen.recv_timeout(Duration::from_secs(20)), Ok(Seen::Closed), "{setting:?}");
        stop(reactor);
    }
}

#[test]
fn clients_that_have_not_logged_in_take_no_memory_from_producers() {
    let memory = RequestMemory::new(MIB);
    // The clients of other shards have half of the node's memory for logins.
    memory.change_login_bytes(0, 4 * MIB);
    let reactor = start_with(SHARD, Settings { request_memory: memory, ..settings() });
    let connect = |protocol, bytes: &[u8]| {
        let (mut client, socket, arrival) = arrive(protocol);
        reactor.mail.send(Mail::Accepted(socket, arrival));
        // The reactor may close the connection meanwhile.
        let _ = client.write_all(bytes);
        client
    };
    // Only 8 of these fit into the rest.
    let incomplete = &frame(PRODUCE, ANSWERED, 0, 510_000)[..500_000];
    let strangers: Vec<_> = (0..9).map(|_| connect(SecurityProtocol::SaslPlaintext, incomplete)).collect();
    assert_eq!(next(&reactor), Seen::Closed);
    let producer = connect(SecurityProtocol::Plaintext, &frame(PRODUCE, ANSWERED, 1, 100_000));
    assert_eq!(next(&reactor), Seen::Frame(1));
    let newcomer = connect(SecurityProtocol::SaslPlaintext, &frame(HEARTBEAT, ANSWERED, 2, 1000));
    assert_eq!(next(&reactor), Seen::Frame(2));
    drop((strangers, producer, newcomer));
    stop(reactor);
}
