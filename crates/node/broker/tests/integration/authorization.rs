//! A broker with an authorizer: the errors that clients get, what stays hidden, and what a change of the ACLs ends.

use actor::authorizer::{Operation, Resource};
use actor::event::{ConnectionId, Event};
use actor::response_error::first_error;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::find_coordinator_request::FindCoordinatorRequest;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::*;
use protocol::{ErrorCode, Request, Response, Str};
use types::Uuid;

use crate::support::acls::{AUTHORIZER, allow_all_except};
use crate::support::{Node, batch};

type Refused = (Operation, Resource<'static>);
type AboutTopic<'a> = &'a dyn Fn(&str) -> Request;

fn commit() -> Request {
    let partition = OffsetCommitRequestPartition { committed_offset: 7, ..Default::default() };
    let topic = |name: &str| OffsetCommitRequestTopic {
        name: name.into(),
        partitions: vec![partition.clone()],
        ..Default::default()
    };
    OffsetCommitRequest {
        group_id: "g".into(),
        generation_id_or_member_epoch: -1,
        topics: vec![topic("t"), topic("u")],
        ..Default::default()
    }
    .into()
}

fn fetch(topics: Option<&[&str]>) -> Request {
    let topic = |name: &&str| OffsetFetchRequestTopics {
        name: (*name).into(),
        partition_indexes: vec![0],
        ..Default::default()
    };
    let topics = topics.map(|names| names.iter().map(topic).collect());
    let group = OffsetFetchRequestGroup { group_id: "g".into(), topics, ..Default::default() };
    OffsetFetchRequest { groups: vec![group], ..Default::default() }.into()
}

fn delete_offsets() -> Request {
    let partitions = vec![OffsetDeleteRequestPartition { partition_index: 0 }];
    let topics = vec![OffsetDeleteRequestTopic { name: "t".into(), partitions }];
    OffsetDeleteRequest { group_id: "g".into(), topics }.into()
}

fn end_transaction() -> Request {
    let topics = vec![WritableTxnMarkerTopic { name: "t".into(), partition_indexes: vec![0] }];
    WriteTxnMarkersRequest { markers: vec![WritableTxnMarker { topics, ..Default::default() }] }.into()
}

fn find(key_type: i8, key: &str) -> Request {
    FindCoordinatorRequest { key_type, coordinator_keys: vec![key.into()], ..Default::default() }.into()
}

type Client = (Node, ConnectionId);

/// Returns a client connected to a test node. On that node, a group has committed offset 7 for partition 0 of topics t
/// and u.
fn client() -> Client {
    let mut node = Node::with_properties(1, AUTHORIZER);
    allow_all_except(&mut node, &[]);
    node.create_topic("t", 1, &[]);
    node.create_topic("u", 1, &[]);
    let connection = node.connect(0);
    node.call(connection, 4, find(0, "g"));
    assert_eq!(first_error(&node.call(connection, 8, commit())), ErrorCode::None);
    (node, connection)
}

fn error_of(response: &Response) -> ErrorCode {
    match response {
        Response::OffsetDelete(response) if response.error_code == 0 => {
            ErrorCode::from(response.topics[0].partitions[0].error_code)
        }
        Response::WriteTxnMarkers(response) => {
            ErrorCode::from(response.markers[0].topics[0].partitions[0].error_code)
        }
        response => first_error(response),
    }
}

/// Sends a request while the authorizer denies the operations in `refused`, and checks the first error in the response.
fn check(
    client: &mut Client,
    refused: &[Refused],
    version: i16,
    request: impl Into<Request>,
    expected: ErrorCode,
) {
    let (node, connection) = client;
    allow_all_except(node, refused);
    let response = node.call(*connection, version, request);
    assert_eq!(error_of(&response), expected, "{refused:?}: {response:?}");
}

#[test]
fn refused_group_requests_get_the_errors_of_kafka() {
    use ErrorCode::GroupAuthorizationFailed as Failed;
    let (client, id) = (&mut client(), Str::from("g"));
    let [read, describe, delete] =
        [Operation::Read, Operation::Describe, Operation::Delete].map(|one| [(one, Resource::Group("g"))]);
    check(client, &read, 5, JoinGroupRequest { group_id: id.clone(), ..Default::default() }, Failed);
    check(client, &read, 3, SyncGroupRequest { group_id: id.clone(), ..Default::default() }, Failed);
    check(client, &read, 4, HeartbeatRequest { group_id: id.clone(), ..Default::default() }, Failed);
    check(client, &read, 4, LeaveGroupRequest { group_id: id.clone(), ..Default::default() }, Failed);
    check(
        client,
        &describe,
        5,
        DescribeGroupsRequest { groups: vec![id.clone()], ..Default::default() },
        Failed,
    );
    check(client, &delete, 2, DeleteGroupsRequest { groups_names: vec![id] }, Failed);
    check(client, &describe, 4, find(0, "g"), Failed);
    let share_group = find(2, "g:AAAAAAAAAAAAAAAAAAAAAQ:0");
    let cluster_action = [(Operation::ClusterAction, Resource::Cluster)];
    check(client, &cluster_action, 6, share_group, ErrorCode::ClusterAuthorizationFailed);
}

#[test]
fn refused_requests_about_offsets_get_the_errors_of_kafka() {
    use ErrorCode::{GroupAuthorizationFailed, TopicAuthorizationFailed};
    use Operation::{Delete, Describe, Read};
    let client = &mut client();
    let (group, topic) = (Resource::Group("g"), Resource::Topic("t"));
    check(client, &[(Read, group), (Read, topic)], 8, commit(), GroupAuthorizationFailed);
    check(client, &[(Read, topic)], 8, commit(), TopicAuthorizationFailed);
    check(client, &[(Describe, group)], 8, fetch(None), GroupAuthorizationFailed);
    check(client, &[(Delete, group)], 0, delete_offsets(), GroupAuthorizationFailed);
    check(client, &[(Read, topic)], 0, delete_offsets(), TopicAuthorizationFailed);
}

#[test]
fn a_consumer_group_shows_only_topics_that_the_client_may_describe() {
    use ErrorCode::{GroupAuthorizationFailed, TopicAuthorizationFailed};
    use protocol::records::metadata::{FeatureLevelRecord, MetadataRecord};
    let client = &mut client();
    let level = FeatureLevelRecord { name: "group.version".into(), feature_level: 1 };
    client.0.commit(vec![MetadataRecord::FeatureLevel(level)]);
    let join = |names: Vec<Str>| ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 1_000,
        subscribed_topic_names: Some(names),
        subscribed_topic_regex: Some("t|u".into()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let describe = || ConsumerGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
    let [t, u] = ["t", "u"].map(|name| [(Operation::Describe, Resource::Topic(name))]);
    check(client, &[(Operation::Read, Resource::Group("g"))], 1, join(vec![]), GroupAuthorizationFailed);
    check(client, &t, 1, join(vec!["t".into()]), TopicAuthorizationFailed);
    // The first heartbeat finds only the topic u, and the second one assigns it.
    (0..2).for_each(|_| check(client, &t, 1, join(vec![]), ErrorCode::None));
    check(client, &t, 1, describe(), ErrorCode::None);
    check(client, &u, 1, describe(), TopicAuthorizationFailed);
}

#[test]
fn refused_producers_get_the_errors_of_kafka() {
    use ErrorCode::{ClusterAuthorizationFailed, TransactionalIdAuthorizationFailed};
    use Operation::{Alter, ClusterAction, Describe, IdempotentWrite, Write};
    let client = &mut client();
    let (cluster, id) = (Resource::Cluster, Resource::TransactionalId("x"));
    let init = |id: Option<&str>| InitProducerIdRequest {
        transactional_id: id.map(Into::into),
        ..Default::default()
    };
    check(client, &[(IdempotentWrite, cluster)], 4, init(None), ErrorCode::None);
    let write_to_any = (Write, Resource::Topic("*"));
    check(client, &[(IdempotentWrite, cluster), write_to_any], 4, init(None), ClusterAuthorizationFailed);
    check(client, &[(Write, id)], 4, init(Some("x")), TransactionalIdAuthorizationFailed);
    check(client, &[(Describe, id)], 4, find(1, "x"), TransactionalIdAuthorizationFailed);
    check(client, &[(Alter, cluster)], 1, end_transaction(), ErrorCode::None);
    let neither = [(Alter, cluster), (ClusterAction, cluster)];
    check(client, &neither, 1, end_transaction(), ClusterAuthorizationFailed);
}

#[test]
fn unauthorized_topics_and_groups_are_hidden() {
    let (mut node, connection) = client();
    allow_all_except(&mut node, &[(Operation::Describe, Resource::Topic("t"))]);
    let Response::OffsetFetch(response) = node.call(connection, 8, fetch(None)) else { panic!() };
    let topics: Vec<_> = response.groups[0].topics.iter().map(|topic| topic.name.as_str()).collect();
    assert_eq!(topics, ["u"]);
    let named = fetch(Some(&["t", "u"]));
    let Response::OffsetFetch(response) = node.call(connection, 8, named) else { panic!() };
    let partitions = response.groups[0].topics.iter().flat_map(|topic| &topic.partitions);
    let offsets: Vec<_> = partitions.map(|one| (one.error_code, one.committed_offset)).collect();
    assert_eq!(offsets, [(ErrorCode::TopicAuthorizationFailed.code(), -1), (0, 7)]);

    for (refused, expected) in
        [(vec![Resource::Group("g")], 1), (vec![Resource::Group("g"), Resource::Cluster], 0)]
    {
        let refused: Vec<_> = refused.into_iter().map(|resource| (Operation::Describe, resource)).collect();
        allow_all_except(&mut node, &refused);
        let request = ListGroupsRequest::default();
        let Response::ListGroups(response) = node.call(connection, 4, request) else { panic!() };
        assert_eq!(response.groups.len(), expected);
    }
}

#[test]
fn transactions_need_their_id_and_their_group() {
    use ErrorCode::TransactionalIdAuthorizationFailed as Failed;
    let (client, id) = (&mut client(), || Str::from("id"));
    let write = [(Operation::Write, Resource::TransactionalId("id"))];
    let add = AddOffsetsToTxnRequest { transactional_id: id(), group_id: "g".into(), ..Default::default() };
    check(client, &write, 3, add.clone(), Failed);
    check(client, &[(Operation::Read, Resource::Group("g"))], 3, add, ErrorCode::GroupAuthorizationFailed);
    check(client, &write, 5, EndTxnRequest { transactional_id: id(), ..Default::default() }, Failed);
    let from_broker = AddPartitionsToTxnRequest::default();
    check(
        client,
        &[(Operation::ClusterAction, Resource::Cluster)],
        5,
        from_broker,
        ErrorCode::ClusterAuthorizationFailed,
    );
}

/// A heartbeat that joins streams group `s`, with a topology that reads `source` and has the changelog topic `log`.
fn streams_join(source: &str) -> StreamsGroupHeartbeatRequest {
    use protocol::messages::streams_group_heartbeat_request::{Subtopology, TopicInfo, Topology};
    let subtopology = Subtopology {
        source_topics: vec![source.into()],
        state_changelog_topics: vec![TopicInfo { name: "log".into(), ..Default::default() }],
        ..Default::default()
    };
    StreamsGroupHeartbeatRequest {
        group_id: "s".into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 1_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    }
}

#[test]
fn streams_groups_need_their_feature_their_group_and_their_topics() {
    use ErrorCode::{GroupAuthorizationFailed, TopicAuthorizationFailed};
    use Operation::{Create, Describe, Read};
    use protocol::records::metadata::{FeatureLevelRecord, MetadataRecord};
    let (client, group, log) = (&mut client(), Resource::Group("s"), Resource::Topic("log"));
    check(client, &[], 0, streams_join("t"), ErrorCode::UnsupportedVersion);
    let feature = FeatureLevelRecord { name: "streams.version".into(), feature_level: 1 };
    client.0.commit(vec![MetadataRecord::FeatureLevel(feature)]);
    check(client, &[], 0, streams_join("__consumer_offsets"), ErrorCode::StreamsInvalidTopology);
    check(client, &[], 0, streams_join("a b"), ErrorCode::StreamsInvalidTopology);
    check(client, &[(Read, group)], 0, streams_join("t"), GroupAuthorizationFailed);
    check(client, &[(Describe, log)], 0, streams_join("t"), TopicAuthorizationFailed);

    let mut missing_topics = |refused: &[Refused]| {
        allow_all_except(&mut client.0, refused);
        let Response::StreamsGroupHeartbeat(response) = client.0.call(client.1, 0, streams_join("t")) else {
            panic!()
        };
        response
            .status
            .unwrap()
            .into_iter()
            .find(|status| status.status_code == 3)
            .map(|status| status.status_detail)
    };
    let refusal = missing_topics(&[(Create, Resource::Cluster), (Create, log)]).unwrap();
    assert_eq!(refusal, "Internal topics are missing: log; Unauthorized to CREATE on topics log.");
    assert_eq!(missing_topics(&[(Create, Resource::Cluster)]).unwrap(), "Internal topics are missing: log");
    assert_eq!(missing_topics(&[]), None);

    let describe = || StreamsGroupDescribeRequest { group_ids: vec!["s".into()], ..Default::default() };
    check(client, &[(Read, group)], 0, describe(), ErrorCode::None);
    check(client, &[(Describe, group)], 0, describe(), GroupAuthorizationFailed);
    check(client, &[(Describe, log)], 0, describe(), TopicAuthorizationFailed);
}

fn produce(name: &str, topic_id: Uuid, partitions: i32) -> ProduceRequest {
    let data = |index| PartitionProduceData { index, records: Some(batch(&["x"])) };
    let topic =
        TopicProduceData { name: name.into(), topic_id, partition_data: (0..partitions).map(data).collect() };
    ProduceRequest { acks: 1, timeout_ms: 1000, topic_data: vec![topic], ..Default::default() }
}

fn fetch_records(name: &str, topic_id: Uuid, partitions: i32) -> FetchRequest {
    let partition =
        |partition| FetchPartition { partition, partition_max_bytes: 1 << 20, ..Default::default() };
    let topic =
        FetchTopic { topic: name.into(), topic_id, partitions: (0..partitions).map(partition).collect() };
    FetchRequest { session_epoch: -1, max_bytes: 1 << 20, topics: vec![topic], ..Default::default() }
}

/// A client of a node with three shards, and the id of the topic `t`, which has six partitions.
fn client_of_shards() -> (Client, Uuid) {
    let mut node = Node::with_properties(3, AUTHORIZER);
    allow_all_except(&mut node, &[]);
    let (id, connection) = (node.create_topic("t", 6, &[]), node.connect(0));
    ((node, connection), id)
}

#[test]
fn verdicts_end_when_the_acls_change() {
    let (mut client, id) = client_of_shards();
    let [write, read] =
        [Operation::Write, Operation::Read].map(|operation| [(operation, Resource::Topic("t"))]);
    for (refused, version, request) in [
        (write, 9, Request::from(produce("t", id, 6))),
        (write, 13, produce("t", id, 6).into()),
        (read, 12, fetch_records("t", id, 6).into()),
        (read, 17, fetch_records("t", id, 6).into()),
    ] {
        check(&mut client, &[], version, request.clone(), ErrorCode::None);
        check(&mut client, &refused, version, request.clone(), ErrorCode::TopicAuthorizationFailed);
        check(&mut client, &[], version, request, ErrorCode::None);
    }
    let refusals: Vec<_> = client.0.log.iter().filter(|line| line.starts_with("refused")).collect();
    assert_eq!(refusals.len(), 4, "one line for each request, not for each partition: {refusals:?}");
}

#[test]
fn a_hidden_topic_is_answered_like_one_that_does_not_exist() {
    let ((mut node, connection), _) = client_of_shards();
    let hide =
        [Operation::Read, Operation::Write, Operation::Describe].map(|one| (one, Resource::Topic("*")));
    allow_all_except(&mut node, &hide);
    let metadata = |name: &str| {
        let topic = metadata_request::MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
        MetadataRequest { topics: Some(vec![topic]), ..Default::default() }.into()
    };
    let requests: [(i16, AboutTopic); 3] = [
        (12, &|name| produce(name, Uuid::ZERO, 9).into()),
        (12, &|name| fetch_records(name, Uuid::ZERO, 9).into()),
        (13, &metadata),
    ];
    for (version, request) in requests {
        let [hidden, missing] = ["t", "none"].map(|name| node.call(connection, version, request(name)));
        assert_eq!(first_error(&hidden), ErrorCode::TopicAuthorizationFailed);
        assert_eq!(format!("{hidden:?}").replace("\"t\"", "\"none\""), format!("{missing:?}"));
    }
    node.log.clear();
    let all = node.call(connection, 13, MetadataRequest { topics: None, ..Default::default() });
    assert!(matches!(all, Response::Metadata(all) if all.topics.is_empty()));
    assert_eq!(node.log, Vec::<String>::new(), "leaving a topic out is no refusal");
}

#[test]
fn a_waiting_fetch_ends_with_its_permission() {
    let ((mut node, connection), id) = client_of_shards();
    node.call(connection, 13, produce("t", id, 6));
    node.send(
        connection,
        17,
        FetchRequest { min_bytes: 100_000, max_wait_ms: 60_000, ..fetch_records("t", id, 6) },
    );
    allow_all_except(&mut node, &[(Operation::Write, Resource::Topic("t"))]);
    assert!(node.take_reply(connection).is_none());
    allow_all_except(&mut node, &[(Operation::Read, Resource::Topic("t"))]);
    let Some(Response::Fetch(response)) = node.take_reply(connection) else { panic!() };
    let partitions = response.responses[0].partitions.iter();
    let results: Vec<_> = partitions.map(|one| (one.error_code, one.high_watermark)).collect();
    assert_eq!(results, [(ErrorCode::TopicAuthorizationFailed.code(), -1); 6]);
    assert_eq!(node.count_waiting_fetches(), 0);
}

#[test]
fn a_fetch_session_follows_the_acls_and_keeps_to_its_principal() {
    let (mut client, id) = client_of_shards();
    let first = client.0.call(client.1, 12, FetchRequest { session_epoch: 0, ..fetch_records("t", id, 6) });
    let Response::Fetch(FetchResponse { session_id, .. }) = first else { panic!() };
    let next = |session_epoch| FetchRequest { session_id, session_epoch, ..Default::default() };
    let other = client.0.connect(0);
    client.0.step(0, Event::ClientCertificate { connection: other, principal: "User:other".into() });
    assert_eq!(first_error(&client.0.call(other, 12, next(1))), ErrorCode::FetchSessionIdNotFound);
    // This would close a session of the same principal.
    client.0.call(other, 12, next(-1));
    check(&mut client, &[], 12, next(1), ErrorCode::None);
    check(
        &mut client,
        &[(Operation::Read, Resource::Topic("t"))],
        12,
        next(2),
        ErrorCode::TopicAuthorizationFailed,
    );
}

#[test]
fn broker_configs_are_not_validated_for_a_client_that_may_not_change_them() {
    use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
    let config =
        AlterableConfig { name: "log.retention.ms".into(), config_operation: 0, value: Some("x".into()) };
    let resource =
        AlterConfigsResource { resource_type: 4, resource_name: "1".into(), configs: vec![config] };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let (client, refused) = (&mut client(), [(Operation::AlterConfigs, Resource::Cluster)]);
    check(client, &[], 1, request.clone(), ErrorCode::InvalidRequest);
    check(client, &refused, 1, request, ErrorCode::ClusterAuthorizationFailed);
}
