//! Consumers whose fetches leave out the idle partitions of their session. No time passes unless a test says so, because
//! a fetch reads all partitions now and then, which would hide a lost change.

use std::collections::BTreeMap;

use actor::authorizer::{Operation, Resource};
use actor::event::{ConnectionId, ShardId};
use platform::Random;
use protocol::ErrorCode;
use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::ForgottenTopic;
use protocol::messages::fetch_response::FetchResponse;
use types::{TopicIdPartition, Uuid};

use super::{fetch_request, fetched, fetched_values, produce, produce_request};
use crate::support::acls::{AUTHORIZER, allow_all_except};
use crate::support::{Node, batch};

const PARTITIONS: i32 = 6;

struct Consumer {
    connection: ConnectionId,
    topic_id: Uuid,
    session_id: i32,
    epoch: i32,
    min_bytes: i32,
    max_bytes: i32,
    /// The next offset of each partition.
    offsets: Vec<i64>,
    paused: Option<i32>,
    /// What the broker has been told.
    in_session: BTreeMap<i32, i64>,
    is_waiting: bool,
}

impl Consumer {
    /// Returns a consumer whose partitions are all idle.
    fn new(node: &mut Node, connection: ConnectionId, topic_id: Uuid) -> Consumer {
        let mut consumer = Consumer {
            connection,
            topic_id,
            session_id: 0,
            epoch: 0,
            min_bytes: 1,
            max_bytes: 1 << 20,
            offsets: vec![0; PARTITIONS as usize],
            paused: None,
            in_session: BTreeMap::new(),
            is_waiting: false,
        };
        for _ in 0..2 {
            consumer.send(node, 1);
            node.pass(1);
            consumer.receive(node).expect("the time is up");
        }
        consumer
    }

    fn send(&mut self, node: &mut Node, max_wait_ms: i32) {
        let mut changed = Vec::new();
        let mut forgotten = Vec::new();
        for (partition, &offset) in (0..).zip(&self.offsets) {
            if self.paused == Some(partition) {
                forgotten.extend(self.in_session.remove(&partition).map(|_| partition));
            } else if self.in_session.insert(partition, offset) != Some(offset) {
                changed.push((partition, offset));
            }
        }
        let forgotten =
            ForgottenTopic { topic_id: self.topic_id, partitions: forgotten, ..Default::default() };
        let request = FetchRequest {
            session_id: self.session_id,
            session_epoch: self.epoch,
            max_bytes: self.max_bytes,
            forgotten_topics_data: vec![forgotten],
            ..fetch_request("", self.topic_id, &changed, max_wait_ms, self.min_bytes)
        };
        node.send(self.connection, 17, request);
        self.epoch += 1;
        self.is_waiting = true;
    }

    fn receive(&mut self, node: &mut Node) -> Option<FetchResponse> {
        let response = fetched(node.take_reply(self.connection)?);
        assert_eq!(response.error_code, 0);
        self.session_id = response.session_id;
        self.is_waiting = false;
        for (partition, _, records) in fetched_values(&response) {
            assert!(self.in_session.contains_key(&partition), "{partition} was forgotten");
            for (offset, _) in records {
                assert_eq!(offset, self.offsets[partition as usize], "partition {partition}");
                self.offsets[partition as usize] += 1;
            }
        }
        Some(response)
    }

    /// Fetches until a fetch waits although all shards are idle.
    fn catch_up(&mut self, node: &mut Node) {
        loop {
            if !self.is_waiting {
                self.send(node, 60_000);
            }
            node.run();
            if self.receive(node).is_none() {
                return;
            }
        }
    }
}

fn start(mut node: Node) -> (Node, Consumer) {
    let topic_id = node.create_topic("t", PARTITIONS, &[]);
    let connection = node.connect(0);
    let consumer = Consumer::new(&mut node, connection, topic_id);
    (node, consumer)
}

fn count_watches(node: &Node) -> usize {
    node.shards.iter().map(|shard| shard.session_watch_count()).sum()
}

fn errors(response: &FetchResponse) -> Vec<ErrorCode> {
    fetched_values(response).into_iter().map(|(_, error, _)| error.into()).collect()
}

#[test]
fn new_records_on_another_shard_cost_one_wake_up() {
    let (mut node, mut consumer) = start(Node::new(3));
    for partition in (0..PARTITIONS).chain(0..PARTITIONS) {
        let owner = broker::shard_of(&TopicIdPartition { topic_id: consumer.topic_id, partition }, 3);
        let writer = node.connect(usize::from(owner.0));
        node.urgent_messages = 0;
        consumer.send(&mut node, 60_000);
        node.run();
        produce(&mut node, writer, "t", vec![(partition, batch(&["a"]))]);
        let response = consumer.receive(&mut node).expect("woken");
        assert_eq!(fetched_values(&response).len(), 1);
        assert_eq!(node.urgent_messages, usize::from(owner != ShardId(0)), "partition {partition}");
    }
    assert_eq!(consumer.offsets, [2; PARTITIONS as usize]);
    node.count_waiting_fetches();
    assert_eq!(node.partition_bytes_out, 12 * batch(&["a"]).len() as u64);
}

#[test]
fn changes_of_several_shards_in_one_turn_share_a_response() {
    let (mut node, mut consumer) = start(Node::new(3));
    let topic_id = consumer.topic_id;
    let is_elsewhere =
        |&partition: &i32| broker::shard_of(&TopicIdPartition { topic_id, partition }, 3).0 > 0;
    let batches = (0..PARTITIONS).filter(is_elsewhere).map(|partition| (partition, batch(&["a"])));
    let writer = node.connect(0);
    consumer.send(&mut node, 60_000);
    node.run();
    produce(&mut node, writer, "t", batches.collect());
    let response = consumer.receive(&mut node).expect("woken");
    assert_eq!(fetched_values(&response).len(), 4);
}

#[test]
fn a_response_copies_recent_batches_up_to_a_limit() {
    let (mut node, mut consumer) = start(Node::new(1));
    let writer = node.connect(0);
    // A log keeps batches of a size only after a reader has wanted one.
    for (size, file_ranges) in [(10, 6), (10, 0), (15_000, 6), (15_000, 1)] {
        let batches = (0..PARTITIONS).map(|partition| (partition, batch(&[&"a".repeat(size)])));
        produce(&mut node, writer, "t", batches.collect());
        consumer.send(&mut node, 60_000);
        node.run();
        consumer.receive(&mut node).expect("there are records");
        assert_eq!(node.file_ranges, file_ranges, "records of {size} bytes");
    }
    assert_eq!(consumer.offsets, [4; PARTITIONS as usize]);
}

#[test]
fn no_order_of_messages_loses_a_change() {
    for seed in 0..80 {
        let mut random = Random::new(seed);
        let shards = 1 + random.below(3);
        let (mut node, mut consumer) = start(Node::new(shards as u16));
        consumer.max_bytes = [100, 1 << 20][random.below(2) as usize];
        let writers: Vec<ConnectionId> = (0..shards).map(|shard| node.connect(shard as usize)).collect();
        let mut ends = vec![0; PARTITIONS as usize];
        for _ in 0..10 {
            for _ in 0..random.below(120) {
                let partition = random.below(PARTITIONS as u64) as i32;
                match random.below(12) {
                    0 | 1 => {
                        let request = produce_request("t", 1, vec![(partition, batch(&["a"]))]);
                        node.send(writers[random.below(shards) as usize], 9, request);
                        ends[partition as usize] += 1;
                    }
                    2 | 3 if consumer.is_waiting => drop(consumer.receive(&mut node)),
                    2 | 3 => {
                        consumer.paused = random.one_in(8).then_some(partition);
                        consumer.min_bytes = if random.one_in(5) { 200 } else { 1 };
                        consumer.send(&mut node, if random.one_in(10) { 0 } else { 60_000 });
                    }
                    _ => node.advance(random.below(shards) as u16, random.below(shards) as u16),
                }
            }
            // This ends any fetch, whichever partition it lacks and however many bytes it wants.
            if consumer.paused.take().is_some() || consumer.min_bytes > 1 {
                node.run();
                let data = (0..PARTITIONS).map(|partition| (partition, batch(&["a"]))).collect();
                node.send(writers[0], 9, produce_request("t", 1, data));
                ends.iter_mut().for_each(|end| *end += 1);
                consumer.min_bytes = 1;
            }
            consumer.catch_up(&mut node);
            assert_eq!(consumer.offsets, ends, "seed {seed}");
        }
    }
}

#[test]
fn a_response_has_the_records_that_were_acknowledged_before_its_request() {
    for max_wait_ms in [0, 60_000] {
        check_acknowledged_records_are_seen(max_wait_ms);
    }
}

fn check_acknowledged_records_are_seen(max_wait_ms: i32) {
    let (mut node, mut consumer) = start(Node::new(2));
    let is_elsewhere = |&partition: &i32| {
        broker::shard_of(&TopicIdPartition { topic_id: consumer.topic_id, partition }, 2) == ShardId(1)
    };
    let partition = (0..PARTITIONS).find(is_elsewhere).unwrap();
    let writer = node.connect(1);
    for _ in 0..2 {
        node.send(writer, 9, produce_request("t", 1, vec![(partition, batch(&["a"]))]));
        node.advance(1, 1);
        assert!(node.take_reply(writer).is_some());
    }
    // The reports of both changes are still under way.
    node.now.monotonic_us += 1;
    consumer.send(&mut node, max_wait_ms);
    node.run();
    consumer.receive(&mut node).unwrap();
    assert_eq!(consumer.offsets[partition as usize], 2, "{max_wait_ms} ms");
}

/// Not with UNKNOWN_TOPIC_ID, which clients that fetch by name do not know.
#[test]
fn a_waiting_fetch_learns_that_its_idle_topic_is_deleted() {
    for (shards, has_authorizer) in [(1, false), (3, false), (3, true)] {
        let mut node = Node::with_properties(shards, if has_authorizer { AUTHORIZER } else { &[] });
        allow_all_except(&mut node, &[]);
        let (mut node, mut consumer) = start(node);
        consumer.catch_up(&mut node);
        node.delete_topic(consumer.topic_id);
        let mut errors = errors(&consumer.receive(&mut node).expect("woken"));
        errors.dedup();
        assert_eq!(errors, [ErrorCode::UnknownTopicOrPartition]);
    }
}

#[test]
fn records_of_a_forgotten_partition_do_not_delay_those_of_another() {
    let (mut node, mut consumer) = start(Node::new(2));
    let topic_id = consumer.topic_id;
    let mut elsewhere = (0..PARTITIONS)
        .filter(|&partition| broker::shard_of(&TopicIdPartition { topic_id, partition }, 2) == ShardId(1));
    let (forgotten, wanted) = (elsewhere.next().unwrap(), elsewhere.next().unwrap());
    consumer.max_bytes = 1000;
    consumer.send(&mut node, 1);
    node.pass(1);
    consumer.receive(&mut node).unwrap();
    consumer.paused = Some(forgotten);
    consumer.catch_up(&mut node);
    let writer = node.connect(1);
    produce(&mut node, writer, "t", vec![(forgotten, batch(&[&"a".repeat(2000)])), (wanted, batch(&["b"]))]);
    consumer.receive(&mut node).expect("woken");
    assert_eq!(consumer.offsets[wanted as usize], 1);
}

#[test]
fn watches_end_with_their_topic_or_their_session() {
    for deletes_topic in [true, false] {
        let (mut node, mut consumer) = start(Node::new(3));
        assert_eq!(count_watches(&node), PARTITIONS as usize);
        if deletes_topic {
            node.delete_topic(consumer.topic_id);
        } else {
            consumer.epoch = -1;
            consumer.send(&mut node, 0);
        }
        node.run();
        assert_eq!(count_watches(&node), 0, "{deletes_topic}");
    }
}

#[test]
fn idle_partitions_report_a_lost_permission() {
    for is_waiting in [true, false] {
        let mut node = Node::with_properties(3, AUTHORIZER);
        allow_all_except(&mut node, &[]);
        let (mut node, mut consumer) = start(node);
        if is_waiting {
            consumer.catch_up(&mut node);
        }
        allow_all_except(&mut node, &[(Operation::Read, Resource::Topic("t"))]);
        if !is_waiting {
            consumer.send(&mut node, 60_000);
            node.run();
        }
        let response = consumer.receive(&mut node).expect("answered");
        assert_eq!(errors(&response), [ErrorCode::TopicAuthorizationFailed; PARTITIONS as usize]);
    }
}

#[test]
fn a_waiting_fetch_ends_if_its_session_is_closed_or_has_a_newer_fetch() {
    for closes in [true, false] {
        let (mut node, mut consumer) = start(Node::new(3));
        consumer.catch_up(&mut node);
        let old = std::mem::replace(&mut consumer.connection, node.connect(0));
        if closes {
            consumer.epoch = -1;
        }
        consumer.send(&mut node, 60_000);
        node.run();
        assert_eq!(fetched_values(&fetched(node.take_reply(old).expect("answered"))), []);
        if !closes {
            produce(
                &mut node,
                old,
                "t",
                (0..PARTITIONS).map(|partition| (partition, batch(&["a"]))).collect(),
            );
            consumer.catch_up(&mut node);
            assert_eq!(consumer.offsets, [1; PARTITIONS as usize]);
        }
    }
}

#[test]
fn a_consumer_that_is_gone_costs_two_messages_for_each_partition_at_most() {
    let (mut node, consumer) = start(Node::new(2));
    node.disconnect(consumer.connection);
    node.urgent_messages = 0;
    let mut elsewhere = 0;
    for partition in 0..PARTITIONS {
        let owner = broker::shard_of(&TopicIdPartition { topic_id: consumer.topic_id, partition }, 2);
        elsewhere += usize::from(owner.0);
        let writer = node.connect(usize::from(owner.0));
        for _ in 0..10 {
            produce(&mut node, writer, "t", vec![(partition, batch(&["a"]))]);
        }
    }
    assert_eq!(node.urgent_messages, 2 * elsewhere);
}

#[test]
fn a_session_expires_unless_it_fetches_or_waits() {
    let (mut node, mut idle) = start(Node::new(3));
    let [mut busy, mut waiting] = [1, 2].map(|shard| {
        let connection = node.connect(shard);
        Consumer::new(&mut node, connection, idle.topic_id)
    });
    waiting.send(&mut node, 600_000);
    for (pause_ms, sessions) in [(100_000, 3), (30_000, 2)] {
        node.pass(pause_ms);
        busy.send(&mut node, 1);
        node.pass(1);
        busy.receive(&mut node).expect("the time is up");
        assert_eq!(count_watches(&node), sessions * PARTITIONS as usize);
    }
    assert!(waiting.receive(&mut node).is_none());
    idle.send(&mut node, 1);
    node.run();
    let response = fetched(node.take_reply(idle.connection).expect("answered"));
    assert_eq!(ErrorCode::from(response.error_code), ErrorCode::FetchSessionIdNotFound);
    // The time of a wait does not count as idle.
    node.pass(470_000);
    waiting.receive(&mut node).expect("the time is up");
    node.pass(30_000);
    assert_eq!(count_watches(&node), PARTITIONS as usize);
}

#[test]
fn the_shards_share_the_slots_for_sessions() {
    let mut node = Node::new(4);
    let topic = node.create_topic("t", 1, &[]);
    let first = node.connect(0);
    let second = node.connect(1);
    let mut call = |connection, session_id, session_epoch| {
        let request =
            FetchRequest { session_id, session_epoch, ..fetch_request("t", topic, &[(0, 0)], 0, 0) };
        fetched(node.call(connection, 12, request)).session_id
    };
    let sessions: Vec<i32> = (0..1000).map(|_| call(first, 0, 0)).collect();
    assert!(!sessions.contains(&0));
    assert_eq!(call(second, 0, 0), 0);
    call(first, sessions[0], -1);
    assert_ne!(call(second, 0, 0), 0);
}
