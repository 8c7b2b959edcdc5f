//! The requests of the table about groups and transactions.

use client::Uuid;
use client::messages::*;

use super::of_brokers::UNKNOWN_ID;
use super::table::{Case, Facts, GROUP, TOPIC, TRANSACTIONAL_ID, case};
use crate::message;

pub fn cases(facts: &Facts) -> Vec<Case> {
    [of_offsets(facts), of_classic_groups(), of_newer_groups(), of_transactions()]
        .into_iter()
        .flatten()
        .collect()
}

pub fn commit(group: &str, topic_id: Uuid) -> OffsetCommitRequest {
    commit_by(group, "", topic_id)
}

fn commit_by(group: &str, name: &str, topic_id: Uuid) -> OffsetCommitRequest {
    let partitions = vec![Default::default()];
    let topics =
        vec![offset_commit_request::OffsetCommitRequestTopic { name: name.into(), topic_id, partitions }];
    message!(OffsetCommitRequest { group_id: group.into(), topics })
}

pub fn init_producer(id: Option<&str>) -> InitProducerIdRequest {
    message!(InitProducerIdRequest { transactional_id: id.map(Into::into), transaction_timeout_ms: 600_000 })
}

fn of_offsets(&Facts { topic_id, .. }: &Facts) -> Vec<Case> {
    let fetch = |topic: Option<(&str, Uuid)>| {
        let topics = topic.map(|(name, topic_id)| {
            vec![offset_fetch_request::OffsetFetchRequestTopics {
                name: name.into(),
                topic_id,
                partition_indexes: vec![0],
            }]
        });
        let group =
            message!(offset_fetch_request::OffsetFetchRequestGroup { group_id: GROUP.into(), topics });
        message!(OffsetFetchRequest { groups: vec![group] })
    };
    let topic =
        offset_fetch_request::OffsetFetchRequestTopic { name: TOPIC.into(), partition_indexes: vec![0] };
    let old_fetch = message!(OffsetFetchRequest { group_id: GROUP.into(), topics: Some(vec![topic]) });
    let deletion = |name: &str| {
        let partitions = vec![Default::default()];
        let topics = vec![offset_delete_request::OffsetDeleteRequestTopic { name: name.into(), partitions }];
        OffsetDeleteRequest { group_id: GROUP.into(), topics }
    };
    let (reading, describing) =
        ("Read Group:readers, Read Topic:orders", "Describe Group:readers, Describe Topic:orders");
    vec![
        case("Delete Group:readers, Read Topic:missing", deletion("missing")).note("missing topic"),
        case(reading, commit_by(GROUP, TOPIC, Uuid::ZERO)).version(9),
        case("Read Group:readers, Read Topic:missing", commit_by(GROUP, "missing", Uuid::ZERO))
            .version(9)
            .note("missing topic"),
        case(reading, commit(GROUP, topic_id)),
        case("Read Group:readers, Read Topic:*", commit(GROUP, UNKNOWN_ID)).note("missing topic"),
        case(describing, old_fetch.clone()).version(1),
        case(describing, old_fetch).version(7),
        case(describing, fetch(Some((TOPIC, Uuid::ZERO)))).version(9),
        case(describing, fetch(None)).version(9).note("all topics"),
        case(describing, fetch(Some(("", topic_id)))),
        case(describing, fetch(None)).note("all topics"),
        case("Delete Group:readers, Read Topic:orders", deletion(TOPIC)),
    ]
}

fn of_classic_groups() -> Vec<Case> {
    let find = |key_type, key: &str| {
        message!(FindCoordinatorRequest { key_type, coordinator_keys: vec![key.into()] })
    };
    let join = message!(JoinGroupRequest {
        group_id: "joined".into(),
        session_timeout_ms: 600_000,
        protocol_type: "consumer".into(),
        protocols: vec![message!(join_group_request::JoinGroupRequestProtocol { name: "range".into() })],
    });
    let (group_id, member_id) = (|| GROUP.into(), || "unknown".into());
    let members = vec![message!(leave_group_request::MemberIdentity { member_id: member_id() })];
    vec![
        case("Describe Group:readers", find(0, GROUP)),
        case("Describe TransactionalId:payments", find(1, TRANSACTIONAL_ID)).note("transaction"),
        case("Read Group:joined", join),
        case(
            "Read Group:readers",
            message!(SyncGroupRequest { group_id: group_id(), member_id: member_id() }),
        )
        .version(4),
        case(
            "Read Group:readers",
            message!(HeartbeatRequest { group_id: group_id(), member_id: member_id() }),
        ),
        case("Read Group:readers", message!(LeaveGroupRequest { group_id: group_id(), members })),
        case(
            "Describe Group:readers",
            DescribeGroupsRequest { groups: vec![group_id()], include_authorized_operations: true },
        ),
        case("Describe Group:readers", ListGroupsRequest::default()),
        case("Describe Cluster", ListGroupsRequest::default()),
        case("Delete Group:missing", DeleteGroupsRequest { groups_names: vec!["missing".into()] }),
    ]
}

fn of_newer_groups() -> Vec<Case> {
    let consumer = message!(ConsumerGroupHeartbeatRequest {
        group_id: "consumers".into(),
        member_id: "member".into(),
        rebalance_timeout_ms: 600_000,
        subscribed_topic_names: Some(vec![TOPIC.into()]),
        topic_partitions: Some(Vec::new()),
    });
    let subtopology = message!(streams_group_heartbeat_request::Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec![TOPIC.into()]
    });
    let streams = message!(StreamsGroupHeartbeatRequest {
        group_id: "streams".into(),
        member_id: "member".into(),
        process_id: Some("process".into()),
        rebalance_timeout_ms: 600_000,
        topology: Some(streams_group_heartbeat_request::Topology {
            epoch: 0,
            subtopologies: vec![subtopology]
        }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
    });
    let include_authorized_operations = true;
    let of_consumers =
        ConsumerGroupDescribeRequest { group_ids: vec!["consumers".into()], include_authorized_operations };
    let of_streams = message!(StreamsGroupDescribeRequest {
        group_ids: vec!["streams".into()],
        include_authorized_operations
    });
    vec![
        case("Read Group:consumers, Describe Topic:orders", consumer),
        case("Describe Group:consumers, Describe Topic:orders", of_consumers),
        case("Read Group:streams, Describe Topic:orders", streams),
        case("Describe Group:streams, Describe Topic:orders", of_streams),
    ]
}

fn of_transactions() -> Vec<Case> {
    let (id, producer_id) = (|| TRANSACTIONAL_ID.into(), 9999);
    let topics = |name: &str| {
        vec![add_partitions_to_txn_request::AddPartitionsToTxnTopic {
            name: name.into(),
            partitions: vec![0],
        }]
    };
    let add = |name| {
        message!(AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: id(),
            v3_and_below_producer_id: producer_id,
            v3_and_below_topics: topics(name),
        })
    };
    let transaction = message!(add_partitions_to_txn_request::AddPartitionsToTxnTransaction {
        transactional_id: id(),
        producer_id,
        topics: topics(TOPIC),
    });
    let add_offsets =
        message!(AddOffsetsToTxnRequest { transactional_id: id(), producer_id, group_id: GROUP.into() });
    let topic = message!(txn_offset_commit_request::TxnOffsetCommitRequestTopic {
        name: "missing".into(),
        partitions: vec![Default::default()]
    });
    let commit = message!(TxnOffsetCommitRequest {
        transactional_id: id(),
        producer_id,
        group_id: GROUP.into(),
        topics: vec![topic]
    });
    vec![
        case("IdempotentWrite Cluster", init_producer(None)),
        case("Write Topic:missing", init_producer(None)),
        case("Write TransactionalId:payments", init_producer(Some(TRANSACTIONAL_ID))).note("transactional"),
        case("Write TransactionalId:payments, Write Topic:orders", add(TOPIC)).version(3),
        case("Write TransactionalId:payments, Write Topic:missing", add("missing"))
            .version(3)
            .note("missing topic"),
        case(
            "ClusterAction Cluster",
            message!(AddPartitionsToTxnRequest { transactions: vec![transaction] }),
        ),
        case("Write TransactionalId:payments, Read Group:readers", add_offsets),
        case("Write TransactionalId:payments, Read Group:readers, Read Topic:missing", commit),
        case(
            "Write TransactionalId:payments",
            message!(EndTxnRequest { transactional_id: id(), producer_id }),
        ),
        case(
            "Describe TransactionalId:payments",
            DescribeTransactionsRequest { transactional_ids: vec![id()] },
        ),
        case("Describe TransactionalId:payments", ListTransactionsRequest::default()),
    ]
}
