//! The leader's side of a follower's fetch session. The test plays the follower.

use actor::event::ConnectionId;
use protocol::Response;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::messages::fetch_response::FetchableTopicResponse;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{DeleteRecordsRequest, FetchRequest, FetchResponse, ProduceRequest};
use types::Uuid;

use crate::cluster::Cluster;
use crate::support::batch;

fn produce(cluster: &mut Cluster, client: ConnectionId, topic: &str) {
    produce_bytes(cluster, client, topic, 1);
}

fn produce_bytes(cluster: &mut Cluster, client: ConnectionId, topic: &str, bytes: usize) {
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch(&[&"a".repeat(bytes)])) }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    cluster.call(client, 10, ProduceRequest { acks: 1, timeout_ms: 1000, topic_data, ..Default::default() });
}

/// A fetch of node 2.
fn request((session_id, session_epoch): (i32, i32), offsets: &[(Uuid, i64)]) -> FetchRequest {
    let topic = |&(topic_id, fetch_offset): &(Uuid, i64)| {
        let partition = FetchPartition { fetch_offset, partition_max_bytes: 1000, ..Default::default() };
        FetchTopic { topic_id, partitions: vec![partition], ..Default::default() }
    };
    FetchRequest {
        replica_state: ReplicaState { replica_id: 2, replica_epoch: -1 },
        max_wait_ms: 100,
        min_bytes: 1,
        max_bytes: 1000,
        session_id,
        session_epoch,
        topics: offsets.iter().map(topic).collect(),
        ..Default::default()
    }
}

fn fetch(
    cluster: &mut Cluster,
    follower: ConnectionId,
    session: (i32, i32),
    offsets: &[(Uuid, i64)],
) -> FetchResponse {
    cluster.send(follower, 16, request(session, offsets));
    cluster.pass(200);
    let Some(Response::Fetch(response)) = cluster.take_reply(follower) else { panic!("no response") };
    response
}

#[test]
fn a_change_between_two_fetches_is_reported() {
    let mut cluster = Cluster::new(2, 1);
    let idle = cluster.create_topic("idle", &[1, 2], &[]);
    let busy = cluster.create_topic("busy", &[1, 2], &[]);
    cluster.kill(2, false);
    let client = cluster.connect(1, 0);
    let follower = cluster.connect(1, 0);
    produce(&mut cluster, client, "idle");
    let session = fetch(&mut cluster, follower, (0, 0), &[(idle, 1), (busy, 0)]).session_id;

    // This fetch finds a record, so it never waits.
    produce(&mut cluster, client, "busy");
    fetch(&mut cluster, follower, (session, 1), &[]);
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 1 }];
    let topics = vec![DeleteRecordsTopic { name: "idle".into(), partitions }];
    cluster.send(client, 2, DeleteRecordsRequest { topics, timeout_ms: 1000 });
    cluster.run();

    let response = fetch(&mut cluster, follower, (session, 2), &[(busy, 1)]);
    let reported = response.responses.iter().find(|topic| topic.topic_id == idle);
    assert_eq!(reported.map(|topic| topic.partitions[0].log_start_offset), Some(1));
}

#[test]
fn a_delayed_fetch_does_not_keep_a_follower_of_an_idle_partition_out_of_sync() {
    for (shards, is_waiting) in [(1, false), (1, true), (3, false), (3, true)] {
        let mut cluster = Cluster::new(2, shards);
        let topic = cluster.create_topic("t", &[1, 2], &[]);
        cluster.kill(2, false);
        cluster.elect(topic, 1, &[1]);
        cluster.fence(2, true);
        let [client, old, new] = [(); 3].map(|()| cluster.connect(1, 0));
        produce(&mut cluster, client, "t");
        let session = fetch(&mut cluster, new, (0, 0), &[(topic, 1)]).session_id;
        cluster.send(new, 16, request((session, 1), &[]));
        cluster.pass(if is_waiting { 10 } else { 200 });

        fetch(&mut cluster, old, (0, 0), &[(topic, 0)]);
        cluster.take_reply(new).unwrap();
        cluster.fence(2, false);
        assert_eq!(cluster.in_sync(topic), [1]);
        fetch(&mut cluster, new, (session, 2), &[]);
        assert_eq!(cluster.in_sync(topic), [1, 2], "{shards} shards, waiting: {is_waiting}");
    }
}

#[test]
fn idle_shards_leave_the_response_to_a_busy_partition() {
    let mut cluster = Cluster::new(2, 16);
    let topics: Vec<_> = (0..32).map(|n| (cluster.create_topic(&format!("t{n}"), &[1, 2], &[]), 0)).collect();
    cluster.kill(2, false);
    let client = cluster.connect(1, 0);
    let follower = cluster.connect(1, 0);
    let session = fetch(&mut cluster, follower, (0, 0), &topics).session_id;
    for _ in 0..30 {
        produce(&mut cluster, client, "t0");
    }
    let response = fetch(&mut cluster, follower, (session, 1), &[(topics[0].0, 1)]);
    let size = response.responses[0].partitions[0].records.bytes().unwrap().len();
    assert!(size > 900, "{size} of 1000 bytes");
}

#[test]
fn large_batches_on_many_shards_fit_into_the_responses_of_a_follower() {
    let mut cluster = Cluster::new(2, 16);
    let configs = [("max.message.bytes", "20000000")];
    let names: Vec<_> = (0..10).map(|n| format!("t{n}")).collect();
    let topics: Vec<_> =
        names.iter().map(|name| (cluster.create_topic(name, &[1, 2], &configs), 0)).collect();
    cluster.kill(2, false);
    let client = cluster.connect(1, 0);
    let large = batch(&[&"x".repeat(14 << 20)]);
    for name in names {
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(large.clone()) }];
        let topic_data = vec![TopicProduceData { name: name.into(), partition_data, ..Default::default() }];
        cluster.call(client, 10, ProduceRequest { acks: 1, topic_data, ..Default::default() });
    }
    let follower = cluster.connect(1, 0);
    let mut response = fetch(&mut cluster, follower, (0, 0), &topics);
    let mut copied = 0;
    for epoch in 1..10 {
        let has_batch = |topic: &&FetchableTopicResponse| {
            topic.partitions[0].records.bytes().is_some_and(|bytes| bytes.len() == large.len())
        };
        let next: Vec<_> =
            response.responses.iter().filter(has_batch).map(|topic| (topic.topic_id, 1)).collect();
        assert!(next.len() <= 4, "{} batches of 14 MiB in one response", next.len());
        copied += next.len();
        response = fetch(&mut cluster, follower, (response.session_id, epoch), &next);
    }
    assert_eq!(copied, topics.len());
}

/// Node 2, which is in sync for the topic `new`, and lacks all records of the topics `copy-N`.
struct Copier {
    cluster: Cluster,
    client: ConnectionId,
    follower: ConnectionId,
    session: (i32, i32),
    /// The fetch offset of each topic, `new` first.
    offsets: Vec<(Uuid, i64)>,
}

impl Copier {
    fn new(copies: usize, batches: usize, batch_bytes: usize) -> Copier {
        let mut cluster = Cluster::new(2, 1);
        let mut offsets = vec![(cluster.create_topic("new", &[1, 2], &[]), 0)];
        offsets.extend((0..copies).map(|n| (cluster.create_topic(&format!("copy-{n}"), &[1, 2], &[]), 0)));
        cluster.kill(2, false);
        offsets[1..].iter().for_each(|(topic, _)| cluster.elect(*topic, 1, &[1]));
        let [client, follower] = [(); 2].map(|()| cluster.connect(1, 0));
        for n in (0..copies).cycle().take(copies * batches) {
            produce_bytes(&mut cluster, client, &format!("copy-{n}"), batch_bytes);
        }
        Copier { cluster, client, follower, session: (0, 0), offsets }
    }

    /// Returns how many batches of `new` the response has, and how many of the copies.
    fn fetch(&mut self) -> (usize, usize) {
        let mut request = FetchRequest { max_bytes: 10 << 20, ..request(self.session, &self.offsets) };
        request.topics.iter_mut().for_each(|topic| topic.partitions[0].partition_max_bytes = 1 << 20);
        self.cluster.send(self.follower, 16, request);
        self.cluster.pass(1);
        let Some(Response::Fetch(response)) = self.cluster.take_reply(self.follower) else { return (0, 0) };
        self.session = (response.session_id, self.session.1 + 1);
        let mut counts = [0, 0];
        for topic in &response.responses {
            let records = topic.partitions[0].records.bytes().unwrap_or_default();
            let count = records::Batches::new(&records).flatten().count();
            let index = self.offsets.iter().position(|(id, _)| *id == topic.topic_id).unwrap();
            self.offsets[index].1 += count as i64;
            counts[index.min(1)] += count;
        }
        counts.into()
    }
}

#[test]
fn copies_get_little_of_a_response_while_it_carries_new_records() {
    let mut copier = Copier::new(4, 30, 50_000);
    for _ in 0..4 {
        produce(&mut copier.cluster, copier.client, "new");
        assert_eq!(copier.fetch(), (1, 5));
        copier.cluster.pass(400);
    }
    assert!(copier.offsets[1..].iter().all(|(_, offset)| *offset == 5), "the copies take turns");
    copier.cluster.pass(1000);
    assert_eq!(copier.fetch(), (0, 80));
}

#[test]
fn the_limit_of_copies_grows_with_the_round_trip_of_small_responses() {
    let mut copier = Copier::new(1, 120, 50_000);
    let mut fetch = |_| {
        copier.cluster.pass(9);
        copier.fetch().1
    };
    assert_eq!(Vec::from_iter((0..17).map(&mut fetch))[15..], [5, 20]);
}

#[test]
fn a_copy_joins_the_isr_although_it_grows_faster_than_its_limit() {
    let mut copier = Copier::new(1, 30, 100_000);
    let copy = copier.offsets[1].0;
    let has_joined = (0..60).any(|_| {
        produce(&mut copier.cluster, copier.client, "new");
        (0..4).for_each(|_| produce_bytes(&mut copier.cluster, copier.client, "copy-0", 100_000));
        copier.fetch();
        copier.cluster.in_sync(copy) == [1, 2]
    });
    assert!(has_joined, "{:?}", copier.offsets);
}
