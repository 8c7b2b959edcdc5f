//! Measures how long a shard works on one small request, with files in memory: `cargo run --release -p broker --example
//! cost -- [CASE [ACLS]]`. It prints figures and checks none of them. `CASE` selects the requests whose name begins with
//! it. `ACLS` gives the node an authorizer with this many ACLs. To count the instructions of 200,000 requests, run it
//! under `valgrind --tool=callgrind --toggle-collect='cost::repeat*'`.

#[allow(dead_code, reason = "the tests use the rest")]
#[path = "../tests/integration/support/mod.rs"]
mod support;

use std::time::Instant;

use actor::event::{ConnectionId, Effect, Event};
use bytes::Bytes;
use metadata::acl;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use protocol::records::metadata::AccessControlEntryRecord;
use protocol::{Request, RequestHeader, Writer};
use support::{Node, acls, batch};

const REQUESTS: u32 = 200_000;

fn frame(version: i16, request: impl Into<Request>) -> Bytes {
    let request = request.into();
    let header = RequestHeader {
        api_key: request.api_key().code(),
        api_version: version,
        correlation_id: 1,
        client_id: Some("cost".into()),
    };
    let mut writer = Writer::new();
    header.encode(&mut writer).unwrap();
    request.encode(version, &mut writer).unwrap();
    writer.into_bytes().unwrap()
}

/// A node with an authorizer and `count` ACLs: literal and prefixed ones on other topics, those of other users on the
/// measured topic, and those that allow the requests.
fn node_with_acls(count: usize) -> Node {
    let mut node = Node::with_properties(1, acls::AUTHORIZER);
    let allow = |resource_type, name: &str| acls::entry(acl::ALLOW, acl::ALL, resource_type, name);
    let others = (2..count).map(|n| AccessControlEntryRecord {
        principal: format!("User:user-{n}").into(),
        pattern_type: if n % 2 == 0 { acl::LITERAL } else { acl::PREFIXED },
        ..allow(acl::TOPIC, &if n % 10 == 0 { "topic".to_owned() } else { format!("team-{n}") })
    });
    acls::set(&mut node, others.chain([allow(acl::TOPIC, "topic"), allow(acl::GROUP, "g")]));
    node
}

#[inline(never)]
fn repeat(node: &mut Node, connection: ConnectionId, frame: &Bytes) {
    let mut effects = Vec::new();
    for _ in 0..REQUESTS {
        node.shards[0].step(node.now, Event::Frame { connection, bytes: frame.clone() }, &mut effects);
        node.shards[0].end_of_turn(node.now, &mut effects);
        assert_eq!(effects.iter().filter(|effect| matches!(effect, Effect::Reply { .. })).count(), 1);
        assert!(!effects.iter().any(|effect| matches!(effect, Effect::LogRefusal { .. })));
        effects.clear();
    }
}

fn main() {
    let case = std::env::args().nth(1).unwrap_or_default();
    let count = std::env::args().nth(2).map(|count| count.parse().expect("ACLS is a number"));
    let mut node = count.map_or_else(|| Node::new(1), node_with_acls);
    let id = node.create_topic("topic", 6, &[]);
    let connection = node.connect(0);
    let value = "x".repeat(100);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch(&[&value])) }];
    let topic_data = vec![TopicProduceData { name: "topic".into(), topic_id: id, partition_data }];
    let produce = |acks| ProduceRequest {
        acks,
        timeout_ms: 1000,
        topic_data: topic_data.clone(),
        ..Default::default()
    };
    let fetch = |fetch_offset| FetchRequest {
        session_epoch: -1,
        max_bytes: 1 << 20,
        min_bytes: 1,
        topics: vec![FetchTopic {
            topic: "topic".into(),
            topic_id: id,
            partitions: vec![FetchPartition {
                fetch_offset,
                partition_max_bytes: 1 << 20,
                ..Default::default()
            }],
        }],
        ..Default::default()
    };
    for (name, frame) in [
        ("produce v9 acks=1", frame(9, produce(1))),
        ("produce v13 acks=all", frame(13, produce(-1))),
        ("fetch v17 of records", frame(17, fetch(0))),
        ("fetch v17 of nothing", frame(17, fetch(2 * i64::from(REQUESTS)))),
        ("heartbeat of nobody", frame(4, HeartbeatRequest { group_id: "g".into(), ..Default::default() })),
    ] {
        if !name.starts_with(&case) {
            continue;
        }
        let start = Instant::now();
        repeat(&mut node, connection, &frame);
        println!("{name}: {:?} a request", start.elapsed() / REQUESTS);
    }
}
