//! A node whose wall clock is wrong by a month, while the quorum knows the right time from the other nodes.

use actor::event::{ActorId, Event};
use actor::message::Message;
use platform::{ClusterClock, FileSystem, Time};
use protocol::Response;
use protocol::messages::{DescribeProducersRequest, describe_producers_request};
use types::{ProducerEpoch, ProducerId};

use crate::cleaner::{counts, fill, produce};
use crate::groups::{all_committed, commit_of, ready};
use crate::partitions::produce_request;
use crate::support::{Node, batch_of};

pub const MONTH_MS: i64 = 30 * 86_400_000;
/// Every periodic deletion has run by then.
const CHECKS_MS: u64 = 700_000;

/// The quorum's message that the cluster's median is `now`.
pub fn median_is(now: Time) -> Event {
    let median_offset_ms = now.wall_ms - now.monotonic_ms() as i64;
    from_quorum(ClusterClock::Known { median_offset_ms, has_skew: false })
}

fn from_quorum(clock: ClusterClock) -> Event {
    Event::Message { from: ActorId::Quorum, message: Message::ClusterClock(clock) }
}

/// The node's clock jumps after the node has heard the others.
fn jump(node: &mut Node, ms: i64) {
    node.step(0, median_is(node.now));
    node.now.wall_ms += ms;
}

/// `has_data` must hold while only this node's clock is ahead, and end when the others follow.
fn check(node: &mut Node, has_data: impl Fn(&mut Node) -> bool) {
    jump(node, MONTH_MS);
    node.pass(CHECKS_MS);
    assert!(has_data(node), "one clock has deleted it");
    node.step(0, from_quorum(ClusterClock::Awaited));
    node.pass(CHECKS_MS);
    assert!(has_data(node), "it was deleted during the wait for other clocks");
    node.step(0, median_is(node.now));
    node.pass(CHECKS_MS);
    assert!(!has_data(node), "it stays although all clocks agree");
}

fn has_offset(node: &mut Node) -> bool {
    let connection = node.connect(0);
    !all_committed(node, connection, &["g"])[0].1.is_empty()
}

/// Lets the cleaner pass over everything that was produced before.
fn clean(node: &mut Node) {
    for _ in 0..4 {
        produce(node, "z", Some(b"v"));
    }
    node.pass(20_000);
    for _ in 0..100 {
        node.pass(10);
    }
}

fn has_tombstone(node: &Node) -> bool {
    let read = |name: &String| node.files.read(format!("/data/t-0/{name}").as_ref()).unwrap();
    let mut segments = node.files.names("/data/t-0".as_ref());
    segments.retain(|name| name.ends_with(".log"));
    segments.iter().any(|name| read(name).windows(4).any(|bytes| bytes == b"gone"))
}

fn with_tombstone() -> Node {
    let mut node = Node::with_properties(1, &[("log.cleaner.min.cleanable.ratio", "0")]);
    fill(&mut node);
    produce(&mut node, "gone", None);
    node
}

#[test]
fn records_stay() {
    let mut node = Node::new(1);
    node.create_topic("t", 6, &[]);
    produce(&mut node, "a", Some(b"v"));
    check(&mut node, |node| counts(node) == [1; 6]);
}

#[test]
fn offsets_stay() {
    let (mut node, connection) = ready(1);
    assert_eq!(commit_of(&mut node, connection, "t", "g", 8), 0);
    check(&mut node, has_offset);
}

#[test]
fn tombstones_stay() {
    let mut node = with_tombstone();
    clean(&mut node);
    check(&mut node, |node| {
        clean(node);
        has_tombstone(node)
    });
}

#[test]
fn replaced_records_stay_for_the_compaction_lag() {
    let mut node = Node::with_properties(1, &[("log.cleaner.min.compaction.lag.ms", "86400000")]);
    fill(&mut node);
    check(&mut node, |node| counts(node) == [5; 6]);
}

#[test]
fn producers_stay_also_through_a_start_with_the_wrong_clock() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[("retention.ms", "-1")]);
    let connection = node.connect(0);
    let records = batch_of(&["a"], ProducerId(8), ProducerEpoch(2), 0);
    node.call(connection, 9, produce_request("t", 0, records, -1));
    node.stop();
    node.restart_and_then(1, false, |node| jump(node, MONTH_MS));
    node.now.wall_ms -= MONTH_MS;
    let has_producer = |node: &mut Node| {
        let topic = describe_producers_request::TopicRequest { name: "t".into(), partition_indexes: vec![0] };
        let connection = node.connect(0);
        let response = node.call(connection, 0, DescribeProducersRequest { topics: vec![topic] });
        let Response::DescribeProducers(response) = response else { panic!() };
        !response.topics[0].partitions[0].active_producers.is_empty()
    };
    check(&mut node, has_producer);
    node.restart(1, false);
    assert!(!has_producer(&mut node), "the snapshot has brought it back");
}

#[test]
fn what_is_written_while_the_clock_is_behind_survives_its_correction() {
    let while_behind = |node: &mut Node, write: &dyn Fn(&mut Node)| {
        jump(node, -MONTH_MS);
        write(node);
        node.now.wall_ms += MONTH_MS;
        node.pass(CHECKS_MS);
    };
    let mut node = Node::new(1);
    node.create_topic("t", 6, &[("message.timestamp.type", "LogAppendTime")]);
    while_behind(&mut node, &|node| produce(node, "a", Some(b"v")));
    assert_eq!(counts(&node), [1; 6]);

    let (mut node, connection) = ready(1);
    while_behind(&mut node, &|node| assert_eq!(commit_of(node, connection, "t", "g", 8), 0));
    assert!(has_offset(&mut node));

    let mut node = with_tombstone();
    while_behind(&mut node, &clean);
    clean(&mut node);
    assert!(has_tombstone(&node));
}

#[test]
fn producers_are_blamed_only_while_the_nodes_agree() {
    let mut node = Node::new(1);
    node.create_topic("t", 6, &[]);
    produce(&mut node, "a", Some(b"v"));
    let is_blamed = |node: &mut Node| {
        node.pass(CHECKS_MS);
        node.log.iter().any(|line| line.contains("producers' clocks"))
    };
    jump(&mut node, -MONTH_MS);
    assert!(!is_blamed(&mut node));
    node.step(0, median_is(node.now));
    assert!(is_blamed(&mut node));
}
