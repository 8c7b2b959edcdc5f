//! These tests install an authorizer that denies selected operations, and check the errors that clients receive.

use std::cell::RefCell;

use actor::authorizer::{Operation, Resource};
use actor::event::ConnectionId;
use actor::response_error::first_error;
use protocol::messages::find_coordinator_request::FindCoordinatorRequest;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::*;
use protocol::{ErrorCode, Request, Response, Str};

#[path = "../../tests/support/mod.rs"]
mod support;

use support::Node;

type Refused = (Operation, Resource<'static>);

thread_local! {
    static REFUSED: RefCell<Vec<Refused>> = const { RefCell::new(Vec::new()) };
}

pub(crate) fn is_configured() -> bool {
    REFUSED.with_borrow(|refused| !refused.is_empty())
}

pub(crate) fn authorize(_principal: &str, operation: Operation, resource: Resource<'_>) -> bool {
    REFUSED.with_borrow(|refused| !refused.contains(&(operation, resource)))
}

pub(super) fn authorize_any_topic(principal: &str, operation: Operation) -> bool {
    authorize(principal, operation, Resource::Topic("t"))
}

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
    let mut node = Node::new(1);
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
    REFUSED.set(refused.to_vec());
    let response = node.call(*connection, version, request);
    REFUSED.take();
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
    let write_to_any = (Write, Resource::Topic("t"));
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
    REFUSED.set(vec![(Operation::Describe, Resource::Topic("t"))]);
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
        REFUSED.set(refused.into_iter().map(|resource| (Operation::Describe, resource)).collect());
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
        REFUSED.set(refused.to_vec());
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
