//! Share groups through a whole broker: sessions, locks, stored state, offsets, dead letters and delays. With three
//! shards, the connections, the partitions and both coordinators are on different ones.

use actor::authorizer::{Operation, Resource};
use actor::event::ConnectionId;
use actor::response_error::first_error;
use bytes::Bytes;
use protocol::messages::*;
use protocol::records::metadata::client_quota_record::EntityData;
use protocol::records::metadata::{ClientQuotaRecord, ConfigRecord, FeatureLevelRecord, MetadataRecord};
use protocol::{ErrorCode, Response};
use records::{BatchBuilder, BatchOptions, RecordHeader};
use types::Uuid;

use crate::support::acls::{AUTHORIZER, allow_all_except};
use crate::support::{Node, batch, values};

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const STATE_TOPIC: &str = "__share_group_state";

/// A partition, a first offset, a last offset, and a delivery count or an acknowledge type.
type Range<T> = (i32, i64, i64, T);

/// A node with the topic `t` and the share group `g`, which starts at the earliest offset.
struct Case {
    node: Node,
    topic: Uuid,
    partitions: i32,
}

struct Consumer {
    connection: ConnectionId,
    id: &'static str,
    epoch: i32,
}

impl Case {
    fn new(partitions: i32, properties: &[(&str, &str)]) -> Case {
        let properties = [properties, &[("share.coordinator.state.topic.num.partitions", "2")]].concat();
        let mut node = Node::with_properties(3, &properties);
        allow_all_except(&mut node, &[]);
        let topic = node.create_topic("t", partitions, &[]);
        node.create_topic("__consumer_offsets", 1, &[]);
        let mut case = Case { node, topic, partitions };
        case.set_level(2);
        case.configure("share.auto.offset.reset", "earliest");
        assert_eq!(case.join("a"), (0..partitions).collect::<Vec<_>>());
        case
    }

    fn set_level(&mut self, feature_level: i16) {
        let name = "share.version".into();
        self.node.commit(vec![MetadataRecord::FeatureLevel(FeatureLevelRecord { name, feature_level })]);
    }

    fn configure(&mut self, name: &str, value: &str) {
        let (resource_name, name, value) = ("g".into(), name.into(), Some(value.into()));
        self.node.commit(vec![MetadataRecord::Config(ConfigRecord {
            resource_type: 32,
            resource_name,
            name,
            value,
        })]);
    }

    fn call(&mut self, version: i16, request: impl Into<protocol::Request>) -> Response {
        let connection = self.node.connect(1);
        self.node.call(connection, version, request)
    }

    fn beat(&mut self, member: &str, member_epoch: i32) -> ShareGroupHeartbeatResponse {
        let (group_id, member_id, subscribed_topic_names) =
            ("g".into(), member.into(), Some(vec!["t".into()]));
        let request = ShareGroupHeartbeatRequest {
            group_id,
            member_id,
            member_epoch,
            subscribed_topic_names,
            rack_id: None,
        };
        let Response::ShareGroupHeartbeat(response) = self.call(1, request) else { panic!() };
        response
    }

    fn join(&mut self, member: &str) -> Vec<i32> {
        let epoch = self.beat(member, 0).member_epoch;
        self.node.pass(1_000);
        let topics = self.beat(member, epoch).assignment.expect("an assignment").topic_partitions;
        topics.into_iter().flat_map(|topic| topic.partitions).collect()
    }

    fn produce(&mut self, index: i32, records: Bytes) {
        let partition_data = vec![produce_request::PartitionProduceData { index, records: records.into() }];
        let topic_data = vec![produce_request::TopicProduceData {
            name: "t".into(),
            partition_data,
            ..Default::default()
        }];
        self.call(9, ProduceRequest { acks: -1, timeout_ms: 1_000, topic_data, ..Default::default() });
    }

    /// A consumer on this shard, without a session yet.
    fn consumer(&mut self, id: &'static str, shard: usize) -> Consumer {
        Consumer { connection: self.node.connect(shard), id, epoch: 0 }
    }

    fn send(&mut self, consumer: &mut Consumer, max_records: i32, acknowledged: &[Range<i8>]) {
        let partition = |partition_index| {
            let own = acknowledged.iter().filter(|range| range.0 == partition_index);
            let batches =
                own.map(|&(_, first_offset, last_offset, kind)| share_fetch_request::AcknowledgementBatch {
                    first_offset,
                    last_offset,
                    acknowledge_types: vec![kind],
                });
            share_fetch_request::FetchPartition {
                partition_index,
                acknowledgement_batches: batches.collect(),
            }
        };
        let partitions = (0..self.partitions).map(partition).collect();
        let request = ShareFetchRequest {
            group_id: Some("g".into()),
            member_id: Some(consumer.id.into()),
            share_session_epoch: consumer.epoch,
            max_wait_ms: 500,
            max_records,
            batch_size: 500,
            share_acquire_mode: 1,
            topics: vec![share_fetch_request::FetchTopic { topic_id: self.topic, partitions }],
            ..Default::default()
        };
        consumer.epoch += 1;
        self.node.send(consumer.connection, 2, request);
        self.node.run();
    }

    fn reply(&mut self, consumer: &Consumer) -> Option<ShareFetchResponse> {
        let Response::ShareFetch(response) = self.node.take_reply(consumer.connection)? else { panic!() };
        Some(response)
    }

    /// Sends a fetch, and lets its time pass if it waits.
    fn ask(
        &mut self,
        consumer: &mut Consumer,
        max_records: i32,
        acknowledged: &[Range<i8>],
    ) -> ShareFetchResponse {
        self.send(consumer, max_records, acknowledged);
        self.reply(consumer).unwrap_or_else(|| {
            self.node.pass(500);
            self.reply(consumer).expect("an answer")
        })
    }

    fn fetch(
        &mut self,
        consumer: &mut Consumer,
        max_records: i32,
        acknowledged: &[Range<i8>],
    ) -> Vec<Range<i16>> {
        acquired(&self.ask(consumer, max_records, acknowledged))
    }

    /// The start offset and the lag of each partition that has a state.
    fn offsets(&mut self) -> Vec<(i64, i64)> {
        let group = describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup {
            group_id: "g".into(),
            topics: None,
        };
        let request = DescribeShareGroupOffsetsRequest { groups: vec![group] };
        let Response::DescribeShareGroupOffsets(response) = self.call(1, request) else { panic!() };
        let partitions = response.groups[0].topics.iter().flat_map(|topic| &topic.partitions);
        partitions.map(|one| (one.start_offset, one.lag)).collect()
    }

    fn alter(&mut self, start_offset: i64) -> i16 {
        use alter_share_group_offsets_request::*;
        let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset }];
        let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: "t".into(), partitions }];
        let request = AlterShareGroupOffsetsRequest { group_id: "g".into(), topics };
        let Response::AlterShareGroupOffsets(response) = self.call(0, request) else { panic!() };
        response.error_code
    }

    fn read(&mut self, topic: &str, partition: i32, fetch_offset: i64) -> fetch_response::PartitionData {
        let one = fetch_request::FetchPartition {
            partition,
            fetch_offset,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        };
        let topics = vec![fetch_request::FetchTopic {
            topic: topic.into(),
            partitions: vec![one],
            ..Default::default()
        }];
        let Response::Fetch(mut response) = self.call(12, FetchRequest { topics, ..Default::default() })
        else {
            panic!()
        };
        response.responses.remove(0).partitions.remove(0)
    }
}

/// The acquired ranges of a response without errors. Each of their offsets must have its record.
fn acquired(response: &ShareFetchResponse) -> Vec<Range<i16>> {
    assert_eq!(response.error_code, 0);
    let mut ranges = Vec::new();
    for one in response.responses.iter().flat_map(|topic| &topic.partitions) {
        assert_eq!((one.error_code, one.acknowledge_error_code), (0, 0));
        let offsets: Vec<i64> =
            values(&one.records.bytes().unwrap()).into_iter().map(|(offset, _)| offset).collect();
        for range in &one.acquired_records {
            assert!((range.first_offset..=range.last_offset).all(|offset| offsets.contains(&offset)));
            ranges.push((one.partition_index, range.first_offset, range.last_offset, range.delivery_count));
        }
    }
    ranges
}

#[test]
fn records_are_shared_and_come_back_until_they_are_accepted() {
    let mut case = Case::new(1, &[]);
    assert_eq!(case.join("b"), [0]);
    (0..3).for_each(|_| case.produce(0, batch(&["x", "y"])));
    let (mut a, mut b) = (case.consumer("a", 0), case.consumer("b", 1));
    assert_eq!(case.fetch(&mut a, 3, &[]), [(0, 0, 2, 1)]);
    assert_eq!(case.fetch(&mut b, 2, &[]), [(0, 3, 4, 1)]);
    let stolen = case.ask(&mut b, 0, &[(0, 0, 0, ACCEPT)]);
    assert_eq!(
        stolen.responses[0].partitions[0].acknowledge_error_code,
        ErrorCode::InvalidRecordState.code()
    );
    assert_eq!(case.fetch(&mut a, 9, &[(0, 0, 0, RELEASE), (0, 1, 2, ACCEPT)]), [(0, 0, 0, 2), (0, 5, 5, 1)]);
    assert_eq!(case.offsets(), [(0, 4)]);
    case.node.disconnect(b.connection);
    assert_eq!(case.fetch(&mut a, 9, &[(0, 5, 5, REJECT)]), [(0, 3, 4, 2)]);
    case.node.pass(30_000);
    assert_eq!(case.fetch(&mut a, 1, &[]), [(0, 0, 0, 3)]);
    case.node.restart(2, false);
    let mut c = case.consumer("c", 1);
    assert_eq!(case.fetch(&mut c, 9, &[]), [(0, 0, 0, 3), (0, 3, 4, 3)]);
    assert_eq!(case.fetch(&mut c, 9, &[(0, 0, 0, ACCEPT), (0, 3, 4, ACCEPT)]), []);
    assert_eq!(case.offsets(), [(6, 0)]);
}

#[test]
fn one_record_wakes_one_fetch_and_a_limit_holds_across_shards() {
    for partitions in [1, 3] {
        let mut case = Case::new(partitions, &[]);
        let mut all = [case.consumer("a", 0), case.consumer("b", 1), case.consumer("c", 2)];
        all.iter_mut().for_each(|consumer| case.send(consumer, 3, &[]));
        case.produce(partitions - 1, batch(&["x"]));
        let woken: Vec<_> = all.iter().filter_map(|consumer| case.reply(consumer)).collect();
        assert_eq!(woken.iter().map(acquired).collect::<Vec<_>>(), [[(partitions - 1, 0, 0, 1)]]);
        case.node.pass(500);
        assert_eq!(all.iter().filter_map(|consumer| case.reply(consumer)).count(), 2);
        (0..3).for_each(|index| case.produce(index % partitions, batch(&["x", "y"])));
        let ranges = case.fetch(&mut all[0], 3, &[]);
        assert_eq!(ranges.iter().map(|(_, first, last, _)| last - first + 1).sum::<i64>(), 3);
    }
}

#[test]
fn sessions_are_numbered_and_limited_for_the_whole_node() {
    let mut case = Case::new(1, &[("group.share.max.share.sessions", "2")]);
    let [mut a, mut b, mut c] = [("a", 0), ("b", 1), ("c", 2)].map(|(id, shard)| case.consumer(id, shard));
    let mut error = |consumer: &mut Consumer, epoch| {
        consumer.epoch = epoch;
        ErrorCode::from(case.ask(consumer, 1, &[]).error_code)
    };
    assert_eq!(error(&mut a, 1), ErrorCode::ShareSessionNotFound);
    assert_eq!([error(&mut a, 0), error(&mut b, 0), error(&mut a, 1)], [ErrorCode::None; 3]);
    assert_eq!(error(&mut a, 1), ErrorCode::InvalidShareSessionEpoch);
    assert_eq!(error(&mut c, 0), ErrorCode::ShareSessionLimitReached);
    assert_eq!([error(&mut b, -1), error(&mut c, 0)], [ErrorCode::None; 2]);
    case.set_level(0);
    assert_eq!(case.ask(&mut c, 1, &[]).error_code, ErrorCode::UnsupportedVersion.code());
}

#[test]
fn the_latest_offset_is_kept_although_nothing_is_acknowledged() {
    let mut case = Case::new(1, &[]);
    case.configure("share.auto.offset.reset", "latest");
    case.produce(0, batch(&["old"]));
    let mut a = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut a, 9, &[]), []);
    case.produce(0, batch(&["new"]));
    case.node.restart(3, false);
    let mut a = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 1, 1, 1)]);
}

#[test]
fn a_consumer_that_has_left_an_empty_partition_gets_its_first_record() {
    let mut case = Case::new(1, &[]);
    case.configure("share.auto.offset.reset", "latest");
    let [mut a, mut again] = ["a", "a"].map(|id| case.consumer(id, 0));
    assert_eq!(case.fetch(&mut a, 9, &[]), []);
    case.node.disconnect(a.connection);
    case.produce(0, batch(&["x"]));
    assert_eq!(case.fetch(&mut again, 9, &[]), [(0, 0, 0, 1)]);
}

#[test]
fn the_next_leader_of_an_empty_partition_delivers_its_first_record() {
    let mut case = Case::new(1, &[]);
    case.configure("share.auto.offset.reset", "latest");
    let mut a = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut a, 9, &[]), []);
    assert_eq!(case.offsets(), [(-1, -1)], "Kafka's tools show no offset yet");
    case.node.restart(3, false);
    case.produce(0, batch(&["x"]));
    assert_eq!(case.offsets(), [(0, 1)]);
    let mut a = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 0, 0, 1)]);
}

#[test]
fn a_topic_that_is_created_again_is_read_from_its_first_record() {
    let mut case = Case::new(1, &[]);
    case.configure("share.auto.offset.reset", "latest");
    case.node.delete_topic(case.topic);
    case.topic = case.node.create_topic("t", 1, &[]);
    case.produce(0, batch(&["x"]));
    assert_eq!(case.join("a"), [0]);
    assert_eq!(case.offsets(), [(0, 1)]);
    let mut a = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 0, 0, 1)]);
}

#[test]
fn an_empty_group_is_reset_and_deleted() {
    let mut case = Case::new(1, &[]);
    // This keeps the queue in memory after its session, so it has to notice the reset.
    case.configure("barnabas.share.retry.delay.ms", "60000");
    case.produce(0, batch(&["x", "y", "z"]));
    let mut a = case.consumer("a", 0);
    case.fetch(&mut a, 9, &[]);
    case.fetch(&mut a, 0, &[(0, 0, 1, ACCEPT)]);
    case.node.disconnect(a.connection);
    assert_eq!(case.alter(1), ErrorCode::NonEmptyGroup.code());
    case.beat("a", -1);
    assert_eq!((case.alter(1), case.offsets()), (0, vec![(1, 2)]));
    let mut a = case.consumer("a", 0);
    assert_eq!(
        case.ask(&mut a, 9, &[]).responses[0].partitions[0].error_code,
        ErrorCode::NotLeaderOrFollower.code()
    );
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 1, 2, 1)]);
    case.node.disconnect(a.connection);

    let topics = vec![delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic {
        topic_name: "t".into(),
    }];
    case.call(0, DeleteShareGroupOffsetsRequest { group_id: "g".into(), topics });
    assert_eq!((case.offsets(), case.alter(2)), (vec![], 0));
    let Response::DeleteGroups(deleted) =
        case.call(2, DeleteGroupsRequest { groups_names: vec!["g".into()] })
    else {
        panic!()
    };
    assert_eq!(deleted.results[0].error_code, 0);
    let expected = [" joined", " left", ": t-0 to 1", "in 1 topic: t", ": t-0 to 2", r#"deleted group "g""#];
    let mut lines = case.node.activity.iter();
    assert!(expected.iter().all(|end| lines.any(|line| line.ends_with(end))), "{:#?}", case.node.activity);
    case.node.restart(3, false);
    assert_eq!(case.beat("a", 5).error_code, ErrorCode::GroupIdNotFound.code());
    assert_eq!((case.join("a"), case.offsets()), (vec![0], vec![(-1, -1)]));
}

#[test]
fn a_group_that_is_ahead_of_the_log_is_reported() {
    for (offset, is_reported) in [(1, false), (2, true)] {
        let mut case = Case::new(1, &[]);
        case.produce(0, batch(&["x"]));
        case.beat("a", -1);
        assert_eq!(case.alter(offset), 0);
        let mut a = case.consumer("a", 0);
        case.send(&mut a, 9, &[]);
        case.node.pass(1_000);
        let warning = format!("t-0: share group g is at offset {offset}, but the log ends at 1");
        assert_eq!(case.node.log.iter().any(|line| line.contains(&warning)), is_reported);
    }
}

#[test]
fn a_reset_takes_effect_although_an_old_session_is_open() {
    let mut case = Case::new(1, &[]);
    case.produce(0, batch(&["x"]));
    let [mut hanging, mut b] = ["a", "b"].map(|id| case.consumer(id, 0));
    case.fetch(&mut hanging, 9, &[]);
    case.fetch(&mut hanging, 0, &[(0, 0, 0, ACCEPT)]);
    case.beat("a", -1);
    assert_eq!(case.alter(0), 0);
    case.ask(&mut b, 9, &[]);
    assert_eq!(case.fetch(&mut b, 9, &[]), [(0, 0, 0, 1)]);
}

#[test]
fn the_state_log_is_pruned_up_to_its_last_snapshot() {
    let mut case = Case::new(1, &[("share.coordinator.snapshot.update.records.per.snapshot", "3")]);
    case.produce(0, batch(&["x"; 20]));
    let mut a = case.consumer("a", 0);
    case.fetch(&mut a, 20, &[]);
    (1..10).for_each(|half| _ = case.fetch(&mut a, 0, &[(0, 2 * half, 2 * half, ACCEPT)]));
    case.node.disconnect(a.connection);
    (0..4).for_each(|_| case.node.pass(300_000));
    let errors = [0, 1].map(|partition| case.read(STATE_TOPIC, partition, 0).error_code);
    assert!(errors.contains(&ErrorCode::OffsetOutOfRange.code()), "{errors:?}");
    case.node.stop();
    case.node.restart(3, false);
    assert_eq!(case.offsets(), [(0, 11)]);
    let mut a = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut a, 4, &[]), [(0, 0, 1, 2), (0, 3, 3, 2), (0, 5, 5, 2)]);
}

#[test]
fn a_record_is_archived_only_after_its_dead_letter() {
    let mut case = Case::new(1, &[]);
    case.configure("errors.deadletterqueue.topic.name", "dlq.g");
    case.configure("errors.deadletterqueue.copy.record.enable", "true");
    case.configure("share.delivery.count.limit", "2");
    case.produce(0, batch(&["rejected", "accepted", "failing"]));
    let mut a = case.consumer("a", 0);
    case.fetch(&mut a, 9, &[]);
    assert_eq!(
        case.fetch(&mut a, 9, &[(0, 0, 0, REJECT), (0, 1, 1, ACCEPT), (0, 2, 2, RELEASE)]),
        [(0, 2, 2, 2)]
    );
    assert_eq!((case.fetch(&mut a, 9, &[(0, 2, 2, RELEASE)]), case.offsets()), (vec![], vec![(0, 2)]));
    assert!(
        matches!(&case.node.log[..], [line] if line.contains("dlq.g: it does not exist")),
        "{:?}",
        case.node.log
    );
    case.node.restart(3, false);
    case.node.create_topic("dlq.g", 1, &[("errors.deadletterqueue.group.enable", "true")]);
    // No consumer fetches from the new leader.
    (0..3).for_each(|_| case.node.pass(1_000));
    assert_eq!(case.offsets(), [(3, 0)]);
    let letters = case.read("dlq.g", 0, 0).records.bytes().unwrap();
    assert_eq!(values(&letters), [(0, "rejected".to_owned()), (1, "failing".to_owned())]);
    let text = String::from_utf8_lossy(&letters);
    assert!(
        ["__dlq.errors.offset", "rejected by client", "exceeded the threshold"]
            .iter()
            .all(|part| text.contains(part))
    );
}

#[test]
fn a_header_delays_its_record_also_over_a_restart() {
    let mut case = Case::new(1, &[]);
    case.configure("barnabas.share.delivery.times.enable", "true");
    let (now_ms, mut records) = (case.node.now.wall_ms, BatchBuilder::new(BatchOptions::default()));
    let at = (now_ms + 20_000).to_string();
    for (key, text) in
        [("barnabas.deliver.at", &*at), ("barnabas.deliver.after", "10000"), ("barnabas.deliver.at", "soon")]
    {
        let header = RecordHeader { key: key.as_bytes(), value: Some(text.as_bytes()) };
        records.append(now_ms, None, Some(b"x"), &[header]).unwrap();
    }
    case.produce(0, records.build().unwrap());
    let mut a = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 2, 2, 1)]);
    assert_eq!(case.fetch(&mut a, 9, &[(0, 2, 2, ACCEPT)]), []);
    case.node.restart(3, false);
    let mut a = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut a, 9, &[]), []);
    case.node.pass(8_600);
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 1, 1, 1)]);
    case.node.pass(10_000);
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 0, 0, 1)]);
}

#[test]
fn a_hundred_thousand_delayed_records_do_not_hold_up_one_that_is_due() {
    let mut case = Case::new(1, &[]);
    case.configure("barnabas.share.delivery.times.enable", "true");
    let now_ms = case.node.now.wall_ms;
    for first in (0..100_000).step_by(10_000) {
        let mut records = BatchBuilder::new(BatchOptions::default());
        for number in first..first + 10_000 {
            let text = (3_600_000 + number / 10).to_string();
            let header = RecordHeader { key: b"barnabas.deliver.after", value: Some(text.as_bytes()) };
            records.append(now_ms, None, Some(b"x"), &[header]).unwrap();
        }
        case.produce(0, records.build().unwrap());
    }
    case.produce(0, batch(&["due"]));
    let mut a = case.consumer("a", 0);
    // No time passes before the answer.
    case.send(&mut a, 9, &[]);
    assert_eq!(case.reply(&a).as_ref().map(acquired), Some(vec![(0, 100_000, 100_000, 1)]));
    case.produce(0, batch(&["next"]));
    assert_eq!(case.fetch(&mut a, 9, &[(0, 100_000, 100_000, ACCEPT)]), [(0, 100_001, 100_001, 1)]);
    case.configure("barnabas.share.delivery.times.enable", "false");
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 0, 8, 1)]);
}

#[test]
fn the_activity_of_a_group_names_the_holders_of_its_records() {
    let activity = |case: &mut Case| -> Vec<String> {
        let resource = describe_configs_request::DescribeConfigsResource {
            resource_type: 32,
            resource_name: "g".into(),
            configuration_keys: Some(vec!["barnabas.share.activity".into()]),
        };
        let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
        let Response::DescribeConfigs(response) = case.call(4, request) else { panic!() };
        response.results[0].configs.iter().map(|config| config.value.clone().unwrap().into()).collect()
    };
    let mut case = Case::new(3, AUTHORIZER);
    assert_eq!(activity(&mut case), ["{}"]);
    case.produce(2, batch(&["x", "y", "z"]));
    let mut a = case.consumer("a\"", 0);
    case.fetch(&mut a, 2, &[]);
    case.fetch(&mut a, 2, &[(2, 0, 0, RELEASE)]);
    let busy = r#"{"topic":"t","partition":2,"acquired":3,"delayed":0,"redelivered":1,"holders":[{"member":"a\u0022","acquired":3,"redelivered":1}]}"#;
    let all = activity(&mut case);
    assert!(all.len() == 3 && all.iter().any(|one| one == busy), "{all:?}");
    allow_all_except(&mut case.node, &[(Operation::Describe, Resource::Topic("t"))]);
    assert_eq!(activity(&mut case), ["{}"]);
}

#[test]
fn the_fetch_quota_throttles_a_share_consumer() {
    let mut case = Case::new(1, &[]);
    let entity = vec![EntityData { entity_type: "client-id".into(), entity_name: None }];
    let quota = ClientQuotaRecord { entity, key: "consumer_byte_rate".into(), value: 1_000.0, remove: false };
    case.node.commit(vec![MetadataRecord::ClientQuota(quota)]);
    let large = "x".repeat(100_000);
    (0..3).for_each(|_| case.produce(0, batch(&[&large])));
    let mut a = case.consumer("a", 0);
    let first = case.ask(&mut a, 9, &[]);
    assert_eq!(acquired(&first), [(0, 0, 0, 1)]);
    assert!(first.throttle_time_ms > 50_000, "{}", first.throttle_time_ms);
    // Another connection of the client gets no records. It can still acknowledge.
    let mut again = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut again, 9, &[]), []);
    assert_eq!((case.fetch(&mut again, 9, &[(0, 0, 0, ACCEPT)]), case.offsets()), (vec![], vec![(1, 2)]));
}

#[test]
fn the_level_of_dead_letters_brings_the_apis_of_kafka_4_4() {
    let mut case = Case::new(1, &[]);
    let ask = |case: &mut Case, version, cluster_id: Option<&str>, node_id| {
        let (client_software_name, client_software_version) = ("a".into(), "1".into());
        let cluster_id = cluster_id.map(Into::into);
        let request =
            ApiVersionsRequest { client_software_name, client_software_version, cluster_id, node_id };
        let Response::ApiVersions(listed) = case.call(version, request) else { panic!() };
        listed
    };
    assert_eq!(ask(&mut case, 5, Some("other"), 1).error_code, ErrorCode::RebootstrapRequired.code());
    assert_eq!(ask(&mut case, 5, None, 1).error_code, ErrorCode::InvalidRequest.code());
    for (level, expected) in [(2, ((94, 5), [33, 2])), (1, ((92, 4), [30, 1]))] {
        case.set_level(level);
        let listed = ask(&mut case, 4, None, -1);
        let own = listed.api_keys.iter().find(|api| api.api_key == 18).unwrap().max_version;
        let highest = ["metadata.version", "share.version"]
            .map(|name| listed.supported_features.iter().find(|one| one.name == name).unwrap().max_version);
        assert_eq!(((listed.api_keys.last().unwrap().api_key, own), highest), expected);
    }
}

#[test]
fn a_waiting_share_fetch_ends_with_its_permission() {
    // One partition lets the fetch wait on its shard, and three let it wait with probes.
    for partitions in [1, 3] {
        for resource in [Resource::Topic("t"), Resource::Group("g")] {
            let mut case = Case::new(partitions, AUTHORIZER);
            let mut a = case.consumer("a", 0);
            case.send(&mut a, 9, &[]);
            allow_all_except(&mut case.node, &[(Operation::Write, Resource::Topic("other"))]);
            assert!(case.reply(&a).is_none());

            allow_all_except(&mut case.node, &[(Operation::Read, resource)]);
            let response = case.reply(&a).expect("the fetch has ended");
            assert_eq!(first_error(&Response::ShareFetch(response)), resource.refusal());

            // The fetch that has ended locks no record.
            case.produce(0, batch(&["job"]));
            allow_all_except(&mut case.node, &[]);
            let mut b = case.consumer("b", 1);
            let response = case.ask(&mut b, 9, &[]);
            assert_eq!(response.responses[0].partitions[0].acquired_records[0].delivery_count, 1);
        }
    }
}

#[test]
fn records_need_the_permission_for_the_group_and_the_topic() {
    use ErrorCode::{GroupAuthorizationFailed, TopicAuthorizationFailed};
    let mut case = Case::new(1, AUTHORIZER);
    let mut a = case.consumer("a", 0);
    case.send(&mut a, 9, &[]);
    // The waiting fetch was allowed when it arrived.
    allow_all_except(&mut case.node, &[(Operation::Read, Resource::Topic("t"))]);
    case.produce(0, batch(&["secret"]));
    for response in [case.reply(&a).unwrap(), case.ask(&mut a, 9, &[])] {
        let one = &response.responses[0].partitions[0];
        assert_eq!((one.error_code, one.records.size()), (TopicAuthorizationFailed.code(), 0));
    }
    let refused = case.ask(&mut a, 0, &[(0, 0, 0, ACCEPT)]);
    assert_eq!(refused.responses[0].partitions[0].acknowledge_error_code, TopicAuthorizationFailed.code());

    allow_all_except(&mut case.node, &[(Operation::Read, Resource::Group("g"))]);
    let codes = [case.ask(&mut a, 9, &[]).error_code, case.beat("a", 0).error_code, case.alter(0)];
    assert_eq!(codes, [GroupAuthorizationFailed.code(); 3]);
    allow_all_except(&mut case.node, &[(Operation::Describe, Resource::Topic("t"))]);
    assert_eq!((case.beat("a", 0).error_code, case.offsets()), (TopicAuthorizationFailed.code(), vec![]));
}

#[test]
fn requests_about_a_group_and_its_state_need_their_permissions() {
    use ErrorCode::{ClusterAuthorizationFailed, GroupAuthorizationFailed};
    let mut case = Case::new(1, AUTHORIZER);
    let describe = ShareGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
    let delete = DeleteShareGroupOffsetsRequest { group_id: "g".into(), topics: Vec::new() };
    let id = types::TopicIdPartition { topic_id: case.topic, partition: 0 };
    let operations = vec![(id, coordinator::share::Operation::Delete)];
    let state = coordinator::share::Command {
        api_key: protocol::ApiKey::DeleteShareGroupState,
        group: "g".into(),
        operations,
    };
    for (refused, version, request, expected) in [
        ((Operation::Describe, Resource::Group("g")), 1, describe.into(), GroupAuthorizationFailed),
        ((Operation::Delete, Resource::Group("g")), 0, delete.into(), GroupAuthorizationFailed),
        ((Operation::ClusterAction, Resource::Cluster), 0, state.to_request(), ClusterAuthorizationFailed),
    ] {
        allow_all_except(&mut case.node, &[refused]);
        assert_eq!(first_error(&case.call(version, request)), expected, "{refused:?}");
    }
}

#[test]
fn by_default_a_queue_starts_where_it_subscribed_and_drops_no_job() {
    let properties = [("barnabas.defaults", "safe"), ("share.coordinator.state.topic.num.partitions", "2")];
    let mut node = Node::with_properties(3, &properties);
    let topic = node.create_topic("t", 1, &[]);
    node.create_topic("__consumer_offsets", 1, &[]);
    node.create_topic(STATE_TOPIC, 2, &[]);
    let mut case = Case { node, topic, partitions: 1 };
    case.set_level(1);
    case.produce(0, batch(&["before"]));
    assert_eq!(case.join("a"), [0]);
    case.produce(0, batch(&["after"]));
    let mut consumer = case.consumer("a", 0);
    for delivery in 1..=10 {
        assert_eq!(case.fetch(&mut consumer, 10, &[]), [(0, 1, 1, delivery)]);
        case.fetch(&mut consumer, 0, &[(0, 1, 1, RELEASE)]);
        case.node.pass(if delivery < 5 { 0 } else { 1000 << (delivery - 5) });
    }
    let findings = case.node.findings.all();
    assert_eq!(Vec::from_iter(findings.iter().map(|found| &*found.kind)), ["queue_jobs_failing"]);
}

fn keyed_batch(keys: &[Option<&str>]) -> Bytes {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    for key in keys {
        batch.append(0, key.map(str::as_bytes), Some(b"job"), &[]).unwrap();
    }
    batch.build().unwrap()
}

#[test]
fn a_key_waits_for_its_retry_and_its_dead_letter_while_others_go_on() {
    let mut case = Case::new(1, &[]);
    case.configure("barnabas.share.key.order.enable", "true");
    case.configure("barnabas.share.retry.delay.ms", "2000");
    case.configure("errors.deadletterqueue.topic.name", "dlq.g");
    case.produce(0, keyed_batch(&[Some("x"), Some("x"), None]));
    case.produce(0, keyed_batch(&[Some("y"), None, Some("y")]));
    let mut a = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 0, 0, 1), (0, 2, 4, 1)]);
    assert_eq!(case.fetch(&mut a, 9, &[(0, 0, 0, RELEASE), (0, 2, 4, ACCEPT)]), [(0, 5, 5, 1)]);
    assert_eq!(case.fetch(&mut a, 9, &[(0, 5, 5, ACCEPT)]), []);
    case.node.pass(2_000);
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 0, 0, 2)]);
    assert_eq!(case.fetch(&mut a, 9, &[(0, 0, 0, REJECT)]), []);
    for _ in 0..20 {
        case.node.pass(1_000);
    }
    let findings = case.node.findings.all();
    assert_eq!(Vec::from_iter(findings.iter().map(|found| &*found.kind)), ["queue_dead_letters_waiting"]);
    case.node.create_topic("dlq.g", 1, &[("errors.deadletterqueue.group.enable", "true")]);
    case.node.pass(1_000);
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 1, 1, 1)]);
}

#[test]
fn a_key_that_uses_up_the_look_ahead_is_a_finding() {
    let mut case = Case::new(1, &[]);
    case.configure("barnabas.share.key.order.enable", "true");
    case.configure("barnabas.share.retry.delay.ms", "600000");
    case.produce(0, keyed_batch(&vec![Some("x"); share_partition::LOOK_AHEAD]));
    case.produce(0, keyed_batch(&[Some("y")]));
    let mut a = case.consumer("a", 0);
    assert_eq!(case.fetch(&mut a, 9, &[]), [(0, 0, 0, 1)]);
    assert_eq!(case.fetch(&mut a, 9, &[(0, 0, 0, RELEASE)]), []);
    for _ in 0..60 {
        case.node.pass(1_000);
    }
    let findings = case.node.findings.all();
    assert_eq!(Vec::from_iter(findings.iter().map(|found| &*found.kind)), ["queue_keys_blocked"]);
}
