//! A listener gets new certificates from its file and from dynamic configs, and keeps its connections.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use client::messages::MetadataRequest;
use testkit::{ChildNode, free_port};
use tls::{Authority, Validity};

use super::node::{cluster, launch, until_logged, with};
use crate::nodes::PROGRAM;

const LOADED: &str = "new connections use the new keys";

fn write_store(path: &Path, authority: &Authority, subject: &str, validity: Validity) {
    fs::write(path, authority.issue(subject, &["127.0.0.1"], validity).unwrap().key_store_pem()).unwrap();
}

async fn connect(port: u16, authority: &Authority) -> Result<client::raw::Connection, client::Error> {
    let cluster = cluster(&[port], with(authority.properties(), &[("security.protocol", "SSL")]));
    cluster.connect(&format!("127.0.0.1:{port}")).await
}

/// Names another key store in the node's dynamic configs. Returns the tool's error.
fn set_store(plain_port: u16, store: &Path) -> Result<(), String> {
    let mut command = Command::new(PROGRAM);
    command.args(["kafka-configs", "--alter", "--broker", "1", "--bootstrap-server"]);
    command.arg(format!("127.0.0.1:{plain_port}")).arg("--add-config");
    let output =
        command.arg(format!("listener.name.ssl.ssl.keystore.location={}", store.display())).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    if output.status.success() { Ok(()) } else { Err(text) }
}

fn metrics(port: u16) -> String {
    let mut socket = TcpStream::connect(("127.0.0.1", port)).unwrap();
    socket.write_all(b"GET /metrics HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n").unwrap();
    let mut text = String::new();
    socket.read_to_string(&mut text).unwrap();
    text
}

#[tokio::test]
async fn certificates_change_while_connections_stay() {
    let [first, second, third] = ["first", "second", "third"].map(|name| Authority::new(name).unwrap());
    let [plain, port, controller, http] = [(); 4].map(|()| free_port());
    let mut node = ChildNode::default();
    let store = node.path("node.pem");
    write_store(&store, &first, "node", Validity::expired());
    let properties = format!(
        "controller.quorum.bootstrap.servers=127.0.0.1:{controller}\n\
         listeners=PLAINTEXT://127.0.0.1:{plain},SSL://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}\n\
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT\n\
         barnabas.metrics.listener=127.0.0.1:{http}\nssl.keystore.type=PEM\nssl.keystore.location={}",
        store.display()
    );
    launch(&mut node, &properties);
    until_logged(&node, "is ready", 1).await;
    assert!(node.process().log().contains("expired"), "{}", node.process().log());
    assert!(connect(port, &first).await.is_err());

    let validity = Validity::days(100);
    write_store(&store, &first, "node", validity);
    until_logged(&node, LOADED, 1).await;
    let old = connect(port, &first).await.unwrap();
    let expiry =
        format!("seconds{{listener=\"SSL\",subject=\"CN=node\"}} {}\n", validity.not_after_ms / 1000);
    assert!(metrics(http).contains(&expiry), "{expiry}");

    fs::write(&store, "not a key store").unwrap();
    until_logged(&node, "the new keys are not used", 1).await;
    connect(port, &first).await.unwrap();

    write_store(&store, &second, "node", validity);
    until_logged(&node, LOADED, 2).await;
    connect(port, &second).await.unwrap();
    assert!(connect(port, &first).await.is_err());

    let other = node.path("other.pem");
    assert!(set_store(plain, &other).unwrap_err().contains("other.pem"), "the file is missing");
    write_store(&other, &third, "another name", validity);
    assert!(set_store(plain, &other).unwrap_err().contains("ssl.allow.dn.changes"));
    write_store(&other, &third, "node", validity);
    set_store(plain, &other).unwrap();
    until_logged(&node, LOADED, 3).await;
    connect(port, &third).await.unwrap();

    old.call(&MetadataRequest::default()).await.unwrap();
}
