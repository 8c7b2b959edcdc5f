//! The live view.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use client::Codec;
use serde_json::{Value, json};

use super::{Site, record, value};

/// The events of a live reader. HTTP/1.0 has no chunks, so each line of the body is an event.
pub fn follow(site: &Site, query: &str) -> impl Iterator<Item = Value> + use<> {
    let mut socket = TcpStream::connect(site.web.url.trim_start_matches("http://")).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
    let path = site.url(&format!("/topics/t/messages?from=live&{query}"));
    write!(socket, "GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").unwrap();
    let body = BufReader::new(socket).lines().map(Result::unwrap).skip_while(|line| !line.is_empty()).skip(1);
    let mut events = body.map(|line| serde_json::from_str::<Value>(&line).unwrap());
    assert_eq!(events.next().unwrap()["type"], "start");
    events.take(5000)
}

#[test]
fn a_new_message_arrives_and_a_deleted_topic_ends_the_view() {
    let site = Site::start();
    site.create("t", 2);
    site.produce(Codec::None, [record("t", 0, "hello before")]);
    let mut events = follow(&site, "search=hello").filter(|event| event["type"] != "progress");
    site.send("POST", "/topics/t/messages", json!({ "value": "other\nhello", "each_line": true }));
    assert_eq!(value(&events.next().unwrap()), "hello");
    site.runtime.block_on(site.admin.delete_topics(&["t".to_owned()])).unwrap();
    assert_eq!(events.next().unwrap()["message"], "The topic t does not exist.");
    assert_eq!(events.next(), None);
}

#[test]
fn a_flood_is_sampled_and_the_skipped_messages_are_counted() {
    let site = Site::start();
    site.create("t", 2);
    site.produce(Codec::Lz4, (0..10_000).map(|n| record("t", n % 2, n.to_string())));
    let mut shown = Vec::new();
    for event in follow(&site, "cursor=0:0,1:0") {
        if event["type"] == "message" {
            shown.push(value(&event));
        } else if event["cursor"] == "0:5000,1:5000" {
            assert_eq!(event["skipped"], 10_000 - shown.len());
            assert!(
                shown.len() < 2000 && ["9998", "9999"].iter().all(|last| shown.iter().any(|one| one == last))
            );
            return;
        }
    }
    panic!("the reader never came to the end");
}
