//! The requests of the table that a broker answers without a coordinator or the controller.

use client::Uuid;
use client::messages::*;
use records::{BatchBuilder, BatchOptions};

use super::table::{Case, Facts, TOPIC, TRANSACTIONAL_ID, case};

/// Builds a message from the given fields and the defaults of all others.
#[macro_export]
macro_rules! message {
    ($($type:ident)::+ { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        #[allow(clippy::needless_update)]
        $($type)::+ { $($field $(: $value)?,)* ..Default::default() }
    }};
}

pub const UNKNOWN_ID: Uuid = Uuid([7; 16]);

pub fn cases(facts: &Facts) -> Vec<Case> {
    [of_records(facts), of_metadata(facts), of_partitions(), of_the_broker(facts)]
        .into_iter()
        .flatten()
        .collect()
}

fn produce(name: &str, topic_id: Uuid, transactional_id: Option<&str>) -> ProduceRequest {
    let options = match transactional_id {
        Some(_) => BatchOptions {
            transactional: true,
            producer_id: types::ProducerId(9999),
            producer_epoch: types::ProducerEpoch(0),
            base_sequence: 0,
            ..Default::default()
        },
        None => BatchOptions::default(),
    };
    let mut batch = BatchBuilder::new(options);
    batch.append(1_700_000_000_000, None, Some(b"value"), &[]).unwrap();
    let partition_data =
        vec![produce_request::PartitionProduceData { index: 0, records: batch.build().ok() }];
    let topic_data = vec![produce_request::TopicProduceData { name: name.into(), topic_id, partition_data }];
    ProduceRequest {
        transactional_id: transactional_id.map(Into::into),
        acks: -1,
        timeout_ms: 60_000,
        topic_data,
    }
}

fn fetch(name: &str, topic_id: Uuid, replica_id: i32) -> FetchRequest {
    let partitions = vec![message!(fetch_request::FetchPartition { partition_max_bytes: 1000 })];
    let topics = vec![fetch_request::FetchTopic { topic: name.into(), topic_id, partitions }];
    message!(FetchRequest { replica_id, topics, session_epoch: -1 })
}

fn of_records(&Facts { topic_id, .. }: &Facts) -> Vec<Case> {
    let in_transaction = produce(TOPIC, Uuid::ZERO, Some(TRANSACTIONAL_ID));
    vec![
        case("Write Topic:orders", produce(TOPIC, Uuid::ZERO, None)).version(12),
        case("Write Topic:missing", produce("missing", Uuid::ZERO, None)).version(12).note("missing topic"),
        case("Write Topic:orders", produce("", topic_id, None)),
        case("Write Topic:*", produce("", UNKNOWN_ID, None)).note("missing topic"),
        case("Write TransactionalId:payments, Write Topic:orders", in_transaction)
            .version(12)
            .note("transactional"),
        case("Read Topic:orders", fetch(TOPIC, Uuid::ZERO, -1)).version(12),
        case("Read Topic:missing", fetch("missing", Uuid::ZERO, -1)).version(12).note("missing topic"),
        case("Read Topic:orders", fetch("", topic_id, -1)),
        case("Read Topic:*", fetch("", UNKNOWN_ID, -1)).note("missing topic"),
        case("ClusterAction Cluster", fetch("missing", Uuid::ZERO, 2)).version(12).note("follower"),
        case("ClusterAction Cluster", fetch("", UNKNOWN_ID, 2)).version(14).note("follower"),
    ]
}

fn of_metadata(facts: &Facts) -> Vec<Case> {
    let metadata = |name: Option<&str>, topic_id, allow_auto_topic_creation| {
        let topic = metadata_request::MetadataRequestTopic { name: name.map(Into::into), topic_id };
        let topics = (name.is_some() || !topic_id.is_zero()).then(|| vec![topic]);
        message!(MetadataRequest {
            topics,
            allow_auto_topic_creation,
            include_topic_authorized_operations: true
        })
    };
    let of_cluster =
        message!(MetadataRequest { topics: Some(Vec::new()), include_cluster_authorized_operations: true });
    let partitions = |names: &[&str]| {
        let topics =
            names.iter().map(|name| describe_topic_partitions_request::TopicRequest { name: (*name).into() });
        message!(DescribeTopicPartitionsRequest { topics: topics.collect() })
    };
    let cluster =
        message!(DescribeClusterRequest { include_cluster_authorized_operations: true, endpoint_type: 1 });
    vec![
        case("Describe Topic:orders", metadata(Some(TOPIC), Uuid::ZERO, false)),
        case("Write Topic:orders", metadata(Some(TOPIC), Uuid::ZERO, false)).note("implied"),
        case("Describe Topic:missing", metadata(Some("missing"), Uuid::ZERO, false)).note("missing topic"),
        case("Describe Topic:orders", metadata(None, facts.topic_id, false)).note("by id"),
        case("Describe Topic:*", metadata(None, UNKNOWN_ID, false)).note("missing id"),
        case("Describe Topic:orders", metadata(None, Uuid::ZERO, false)).note("all topics"),
        case("Describe Topic:new, Create Topic:new", metadata(Some("new"), Uuid::ZERO, true))
            .note("creating"),
        case("Describe Topic:next, Create Cluster", metadata(Some("next"), Uuid::ZERO, true))
            .note("creating"),
        case("Describe Cluster", of_cluster).version(10).note("cluster"),
        case("Describe Topic:orders", partitions(&[TOPIC])),
        case("Describe Topic:missing", partitions(&["missing"])).note("missing topic"),
        case("Describe Topic:orders", partitions(&[])).note("all topics"),
        case("Describe Cluster", cluster),
    ]
}

fn of_partitions() -> Vec<Case> {
    let offsets = |name: &str| {
        let partitions = vec![message!(list_offsets_request::ListOffsetsPartition { timestamp: -1 })];
        let topics = vec![list_offsets_request::ListOffsetsTopic { name: name.into(), partitions }];
        message!(ListOffsetsRequest { replica_id: -1, topics })
    };
    let epoch_end = |name: &str| {
        let partitions = vec![Default::default()];
        let topics =
            vec![offset_for_leader_epoch_request::OffsetForLeaderTopic { topic: name.into(), partitions }];
        OffsetForLeaderEpochRequest { replica_id: -1, topics }
    };
    let deletion = |name: &str| {
        let partitions = vec![Default::default()];
        let topics = vec![delete_records_request::DeleteRecordsTopic { name: name.into(), partitions }];
        DeleteRecordsRequest { topics, timeout_ms: 60_000 }
    };
    let producers = |name: &str| DescribeProducersRequest {
        topics: vec![describe_producers_request::TopicRequest {
            name: name.into(),
            partition_indexes: vec![0],
        }],
    };
    let topic = write_txn_markers_request::WritableTxnMarkerTopic {
        name: "missing".into(),
        partition_indexes: vec![0],
    };
    let markers = WriteTxnMarkersRequest {
        markers: vec![message!(write_txn_markers_request::WritableTxnMarker { topics: vec![topic] })],
    };
    vec![
        case("Describe Topic:orders", offsets(TOPIC)),
        case("Describe Topic:missing", offsets("missing")).note("missing topic"),
        case("Describe Topic:orders", epoch_end(TOPIC)),
        case("ClusterAction Cluster", epoch_end("missing")).note("missing topic"),
        case("Delete Topic:orders", deletion(TOPIC)),
        case("Delete Topic:missing", deletion("missing")).note("missing topic"),
        case("Read Topic:orders", producers(TOPIC)),
        case("Read Topic:missing", producers("missing")).note("missing topic"),
        case("ClusterAction Cluster", markers.clone()),
        case("Alter Cluster", markers),
    ]
}

fn of_the_broker(facts: &Facts) -> Vec<Case> {
    let topics = vec![alter_replica_log_dirs_request::AlterReplicaLogDirTopic {
        name: TOPIC.into(),
        partitions: vec![0],
    }];
    let dirs = vec![alter_replica_log_dirs_request::AlterReplicaLogDir {
        path: (&facts.log_directory).into(),
        topics,
    }];
    vec![
        case("Alter Cluster", AlterReplicaLogDirsRequest { dirs }),
        case("Describe Cluster", DescribeLogDirsRequest { topics: None }),
        case("DescribeConfigs Cluster", DescribeClientQuotasRequest::default()),
        case("DescribeConfigs Cluster", ListConfigResourcesRequest { resource_types: vec![2] }),
        case("AlterConfigs Cluster", super::of_controllers::alteration(8, "1", "root", "INFO"))
            .note("logger"),
        case("", GetTelemetrySubscriptionsRequest::default()),
        case("", message!(PushTelemetryRequest { client_instance_id: Uuid::ZERO })),
    ]
}
