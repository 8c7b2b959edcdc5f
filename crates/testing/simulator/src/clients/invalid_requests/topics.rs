//! Invalid requests that create, change, describe and delete topics.

use protocol::ErrorCode::{
    InvalidConfig, InvalidPartitions, InvalidReplicaAssignment, InvalidReplicationFactor, InvalidRequest,
    InvalidTopicException, LogDirNotFound, PolicyViolation, UnknownTopicId, UnknownTopicOrPartition,
};
use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use protocol::messages::create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic};
use protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use protocol::messages::elect_leaders_request::TopicPartitions;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::*;
use types::Uuid;

use super::records::BATCH_BYTES_MAX;
use super::row::{Call, Row, Target, call, changed, some};
use super::{ABSENT, TOPIC, UNKNOWN_ID, UNKNOWN_NODE};

/// Creates `TOPIC` and asks for its id.
pub fn setup() -> Call {
    let configs = vec![
        config("cleanup.policy", Some("compact")),
        config("compression.type", Some("uncompressed")),
        config("max.message.bytes", Some(&BATCH_BYTES_MAX.to_string())),
    ];
    let topic = CreatableTopic { name: TOPIC.into(), configs, ..assigned(&[(0, &[1])]) };
    let creation = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, validate_only: false };
    metadata(Some(TOPIC), Uuid::ZERO).to(Target::FirstBroker).after(creation)
}

pub fn rows() -> Vec<Row> {
    [creations(), changes(), descriptions()].concat()
}

pub fn probes() -> Vec<Row> {
    let topic = describe_producers_request::TopicRequest { name: TOPIC.into(), partition_indexes: vec![1] };
    let second_partition = call(DescribeProducersRequest { topics: vec![topic] });
    vec![
        ("no topic was created", UnknownTopicOrPartition, metadata(Some(ABSENT), Uuid::ZERO)),
        ("no partition was added", UnknownTopicOrPartition, second_partition),
    ]
}

fn creations() -> Vec<Row> {
    let manual = |partitions: &[(i32, &[i32])]| create_all(vec![assigned(partitions)]);
    let manual_with = |change| create_all(vec![changed(assigned(&[(0, &[1])]), change)]);
    vec![
        ("empty name", InvalidTopicException, create(|t| t.name = "".into())),
        ("name ..", InvalidTopicException, create(|t| t.name = "..".into())),
        ("name with a slash", InvalidTopicException, create(|t| t.name = "a/b".into())),
        ("name of 250 letters", InvalidTopicException, create(|t| t.name = "x".repeat(250).into())),
        ("colliding name", InvalidTopicException, create(|t| t.name = TOPIC.replace('.', "_").into())),
        ("name of the metadata log", InvalidRequest, create(|t| t.name = "__cluster_metadata".into())),
        ("name twice", InvalidRequest, create_all(vec![valid(), valid()])),
        ("no partitions", InvalidPartitions, create(|t| t.num_partitions = 0)),
        ("too many partitions", PolicyViolation, create(|t| t.num_partitions = 10_001)),
        ("no replicas", InvalidReplicationFactor, create(|t| t.replication_factor = 0)),
        ("too many replicas", InvalidReplicationFactor, create(|t| t.replication_factor = 99)),
        ("null config", InvalidConfig, create(|t| t.configs = vec![config("retention.ms", None)])),
        ("unknown config", InvalidConfig, create(|t| t.configs = vec![config("no.such", Some("1"))])),
        ("assignment and factor", InvalidRequest, manual_with(|t| t.replication_factor = 1)),
        ("assignment and count", InvalidRequest, manual_with(|t| t.num_partitions = 1)),
        ("partition twice", InvalidReplicaAssignment, manual(&[(0, &[1]), (0, &[1])])),
        ("no partition 0", InvalidReplicaAssignment, manual(&[(1, &[1])])),
        ("empty replica list", InvalidReplicaAssignment, manual(&[(0, &[])])),
        ("broker twice", InvalidReplicaAssignment, manual(&[(0, &[1, 1])])),
        ("unknown broker", InvalidReplicaAssignment, manual(&[(0, &[1, UNKNOWN_NODE])])),
        ("unequal replica lists", InvalidReplicaAssignment, manual(&[(0, &[1]), (1, &[1, 2])])),
    ]
}

fn changes() -> Vec<Row> {
    vec![
        ("same count", InvalidPartitions, add_partitions(&[TOPIC], 1, None)),
        ("negative count", InvalidPartitions, add_partitions(&[TOPIC], -1, None)),
        ("too many partitions", PolicyViolation, add_partitions(&[TOPIC], 20_000, None)),
        ("name twice", InvalidRequest, add_partitions(&[TOPIC, TOPIC], 2, None)),
        ("unknown topic", UnknownTopicOrPartition, add_partitions(&[ABSENT], 2, None)),
        ("too few assignments", InvalidReplicaAssignment, add_partitions(&[TOPIC], 3, Some(1))),
        ("unknown broker", InvalidReplicaAssignment, add_partitions(&[TOPIC], 2, Some(UNKNOWN_NODE))),
        ("neither name nor id", InvalidRequest, delete(&[(None, Uuid::ZERO)])),
        ("name and id", InvalidRequest, delete(&[(Some(TOPIC), UNKNOWN_ID)])),
        ("name twice", InvalidRequest, delete(&[(Some(TOPIC), Uuid::ZERO); 2])),
        ("id twice", InvalidRequest, delete(&[(None, UNKNOWN_ID); 2])),
        ("unknown topic", UnknownTopicOrPartition, delete(&[(Some(ABSENT), Uuid::ZERO)])),
        ("unknown topic id", UnknownTopicId, delete(&[(None, UNKNOWN_ID)])),
        ("no replicas", InvalidReplicaAssignment, reassign(TOPIC, 0, &[])),
        ("broker twice", InvalidReplicaAssignment, reassign(TOPIC, 0, &[1, 1])),
        ("unknown topic", UnknownTopicOrPartition, reassign(ABSENT, 0, &[1])),
        ("partition -1", UnknownTopicOrPartition, reassign(TOPIC, -1, &[1])),
        ("unknown type", InvalidRequest, elect(2, TOPIC, 0)),
        ("unknown topic", UnknownTopicOrPartition, elect(0, ABSENT, 0)),
        ("partition -1", UnknownTopicOrPartition, elect(1, TOPIC, -1)),
        ("unknown directory", LogDirNotFound, move_to("/no/such/directory")),
    ]
}

fn descriptions() -> Vec<Row> {
    vec![
        ("invalid name", InvalidTopicException, metadata(Some("a b"), Uuid::ZERO)),
        ("id before version 12", InvalidRequest, metadata(None, UNKNOWN_ID).versions(10, 11)),
        ("unknown topic id", UnknownTopicId, metadata(None, UNKNOWN_ID)),
        ("cursor in another topic", InvalidRequest, describe_partitions(TOPIC, ABSENT, 0)),
        ("negative cursor", InvalidRequest, describe_partitions(TOPIC, TOPIC, -1)),
        ("invalid name", InvalidTopicException, describe_partitions("a b", "a b", 0)),
    ]
}

pub fn config(name: &str, value: Option<&str>) -> CreatableTopicConfig {
    CreatableTopicConfig { name: name.into(), value: value.and_then(some) }
}

fn valid() -> CreatableTopic {
    CreatableTopic { name: ABSENT.into(), num_partitions: 1, replication_factor: 1, ..Default::default() }
}

/// A topic with these partition indexes and their brokers.
fn assigned(partitions: &[(i32, &[i32])]) -> CreatableTopic {
    let assignment = |&(partition_index, brokers): &(i32, &[i32])| CreatableReplicaAssignment {
        partition_index,
        broker_ids: brokers.to_vec(),
    };
    let assignments = partitions.iter().map(assignment).collect();
    CreatableTopic { num_partitions: -1, replication_factor: -1, assignments, ..valid() }
}

fn create_all(topics: Vec<CreatableTopic>) -> Call {
    call(CreateTopicsRequest { topics, timeout_ms: 1000, validate_only: false }).versions(4, 7)
}

pub fn create(change: fn(&mut CreatableTopic)) -> Call {
    create_all(vec![changed(valid(), change)])
}

/// With a `broker`, the request assigns one new partition to it.
pub fn add_partitions(names: &[&str], count: i32, broker: Option<i32>) -> Call {
    let assignments = broker.map(|id| vec![CreatePartitionsAssignment { broker_ids: vec![id] }]);
    let topic =
        |&name: &&str| CreatePartitionsTopic { name: name.into(), count, assignments: assignments.clone() };
    let topics = names.iter().map(topic).collect();
    call(CreatePartitionsRequest { topics, timeout_ms: 1000, validate_only: false }).to(Target::FirstBroker)
}

fn delete(topics: &[(Option<&str>, Uuid)]) -> Call {
    let topic =
        |&(name, topic_id): &(Option<&str>, Uuid)| DeleteTopicState { name: name.and_then(some), topic_id };
    call(DeleteTopicsRequest { topics: topics.iter().map(topic).collect(), ..Default::default() })
}

fn reassign(name: &str, partition_index: i32, replicas: &[i32]) -> Call {
    let partitions = vec![ReassignablePartition { partition_index, replicas: Some(replicas.to_vec()) }];
    let topics = vec![ReassignableTopic { name: name.into(), partitions }];
    call(AlterPartitionReassignmentsRequest { topics, ..Default::default() }).to(Target::FirstBroker)
}

fn elect(election_type: i8, topic: &str, partition: i32) -> Call {
    let topics = vec![TopicPartitions { topic: topic.into(), partitions: vec![partition] }];
    call(ElectLeadersRequest { election_type, topic_partitions: Some(topics), timeout_ms: 1000 })
}

fn move_to(path: &str) -> Call {
    let topics = vec![AlterReplicaLogDirTopic { name: TOPIC.into(), partitions: vec![0] }];
    call(AlterReplicaLogDirsRequest { dirs: vec![AlterReplicaLogDir { path: path.into(), topics }] })
}

fn metadata(name: Option<&str>, topic_id: Uuid) -> Call {
    let topics = Some(vec![MetadataRequestTopic { topic_id, name: name.and_then(some) }]);
    call(MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() })
}

fn describe_partitions(name: &str, cursor_topic: &str, partition_index: i32) -> Call {
    let topics = vec![TopicRequest { name: name.into() }];
    let cursor = Some(Cursor { topic_name: cursor_topic.into(), partition_index });
    call(DescribeTopicPartitionsRequest { topics, cursor, ..Default::default() })
}
