//! The tenant's requests about topics.

use actor::authorizer::Operation::*;
use actor::authorizer::Resource::{Cluster, Topic};
use metadata::image::ConfigResource;
use protocol::Request;
use protocol::messages::*;
use records::{BatchBuilder, BatchOptions};

use super::{NO_PARTITION, OWN, Probe, SEALED, SEALED_CONFIG, Subject, describe_configs, set_config};
use crate::clients::stray_batches::committed_fetch;
use crate::commands::ClientContext;

pub fn metadata(names: Option<&[&str]>) -> Request {
    let topic = |name: &&str| metadata_request::MetadataRequestTopic {
        name: Some((*name).into()),
        ..Default::default()
    };
    let request = MetadataRequest {
        topics: names.map(|names| names.iter().map(topic).collect()),
        allow_auto_topic_creation: false,
        include_topic_authorized_operations: true,
        ..Default::default()
    };
    request.into()
}

pub fn fetch(topic: &'static str, offset: i64) -> Request {
    committed_fetch(topic, 0, offset, 2000).into()
}

pub(super) fn produce(
    api: &ClientContext<'_>,
    subject: Subject,
    index: i32,
    options: BatchOptions,
) -> ProduceRequest {
    use produce_request::*;
    let mut batch = BatchBuilder::new(options);
    batch.append(api.wall_ms, None, Some(&subject.number.to_be_bytes()), &[]).expect("a small record");
    let partition_data = vec![PartitionProduceData { index, records: batch.build().ok() }];
    let topic = TopicProduceData { name: subject.topic.into(), partition_data, ..Default::default() };
    ProduceRequest { acks: 1, timeout_ms: 1000, topic_data: vec![topic], transactional_id: None }
}

pub(super) fn use_topic(api: &mut ClientContext<'_>, subject: Subject) -> Probe {
    let topic = Topic(subject.topic);
    let name = subject.topic.into();
    match api.random.below(12) {
        0 | 1 => Probe::new(produce(api, subject, 0, BatchOptions::default()), 3..=12, &[(Write, topic)]),
        2 => Probe::new(fetch(subject.topic, 0), 4..=12, &[(Read, topic)]),
        3..6 => Probe::new(metadata(Some(&[subject.topic])), 8..=13, &[(Describe, topic)]),
        6 => Probe::new(metadata(None), 8..=13, &[]),
        7 => {
            use list_offsets_request::*;
            let latest = ListOffsetsPartition { partition_index: 0, current_leader_epoch: -1, timestamp: -1 };
            let topics = vec![ListOffsetsTopic { name, partitions: vec![latest] }];
            Probe::new(
                ListOffsetsRequest { replica_id: -1, topics, ..Default::default() },
                1..=9,
                &[(Describe, topic)],
            )
        }
        8 => {
            use offset_for_leader_epoch_request::*;
            let topics = vec![OffsetForLeaderTopic { topic: name, partitions: vec![Default::default()] }];
            let request = OffsetForLeaderEpochRequest { replica_id: -1, topics };
            Probe::new(request, 3..=4, &[(Describe, topic)]).or((ClusterAction, Cluster))
        }
        9 => {
            let topics = vec![describe_producers_request::TopicRequest { name, partition_indexes: vec![0] }];
            Probe::new(DescribeProducersRequest { topics }, 0..=0, &[(Read, topic)])
        }
        10 => {
            let topics = vec![describe_topic_partitions_request::TopicRequest { name }];
            Probe::new(
                DescribeTopicPartitionsRequest { topics, ..Default::default() },
                0..=0,
                &[(Describe, topic)],
            )
        }
        _ => {
            let request = describe_configs(ConfigResource::TOPIC, subject.topic);
            Probe::new(request, 1..=4, &[(DescribeConfigs, topic)])
        }
    }
}

/// The requests for the sealed topic would take effect if they were allowed.
pub(super) fn change_topic(api: &mut ClientContext<'_>, subject: Subject) -> Probe {
    let text = if api.random.one_in(3) { SEALED } else { subject.topic };
    let topic = Topic(text);
    let name = text.into();
    match api.random.below(6) {
        0 => {
            use create_topics_request::*;
            let wanted =
                CreatableTopic { name, num_partitions: 1, replication_factor: 1, ..Default::default() };
            let request = CreateTopicsRequest { topics: vec![wanted], timeout_ms: 1000, validate_only: true };
            Probe::new(request, 2..=7, &[(Create, topic)]).or((Create, Cluster))
        }
        1 => {
            use create_partitions_request::*;
            let topics = vec![CreatePartitionsTopic { name, count: 2, assignments: None }];
            let request = CreatePartitionsRequest { topics, timeout_ms: 1000, validate_only: text != SEALED };
            Probe::new(request, 0..=3, &[(Alter, topic)])
        }
        // As in Kafka, a client that may describe a name is told that no topic has it.
        2 if text != OWN => {
            let request =
                DeleteTopicsRequest { topic_names: vec![name], timeout_ms: 1000, topics: Vec::new() };
            Probe::new(request, 1..=5, &[(Describe, topic)])
        }
        3 => Probe::new(
            set_config(ConfigResource::TOPIC, text, SEALED_CONFIG),
            0..=1,
            &[(AlterConfigs, topic)],
        ),
        4 => {
            // The topic policy forbids this name, so the topic is never created.
            const NAME: &str = "Vault";
            let wanted =
                metadata_request::MetadataRequestTopic { name: Some(NAME.into()), ..Default::default() };
            let request = MetadataRequest {
                topics: Some(vec![wanted]),
                allow_auto_topic_creation: true,
                ..Default::default()
            };
            Probe::new(request, 1..=13, &[(Describe, Topic(NAME)), (Create, Topic(NAME))])
                .or((Create, Cluster))
        }
        _ => {
            use delete_records_request::*;
            let partitions = vec![DeleteRecordsPartition { partition_index: NO_PARTITION, offset: 0 }];
            let topics = vec![DeleteRecordsTopic { name, partitions }];
            Probe::new(DeleteRecordsRequest { topics, timeout_ms: 1000 }, 0..=2, &[(Delete, topic)])
        }
    }
}
