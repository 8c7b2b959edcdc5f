//! The requests about the client's topic.

use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::elect_leaders_request::TopicPartitions;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{ElectLeadersRequest, FetchRequest, ProduceRequest};
use protocol::{ApiKey, Request};
use records::{BatchBuilder, BatchOptions};
use types::{ProducerEpoch, ProducerId, TopicIdPartition};

use super::TOPIC;
use crate::clients::cluster_drills::requests::{create, topic};
use crate::commands::ClientContext;
use crate::invariants::elections::Kind;
use crate::tiered::setup::tier;
use crate::world::MachineIndex;

const TIMEOUT_MS: i32 = 1000;

pub fn version(request: &Request) -> i16 {
    match request.api_key() {
        // The last version that names the topic.
        ApiKey::Produce => 12,
        api_key => api_key.previous_stable_versions().max,
    }
}

/// A segment has about three batches. In half of the topics, retention can pass the offset at which the histories part.
pub fn create_topic(api: &mut ClientContext<'_>, leader: MachineIndex) -> Request {
    let mut configs = vec![("min.insync.replicas", "1".to_owned())];
    match api.random.below(4) {
        0 => configs.push(("retention.bytes", (4000 + api.random.below(6000)).to_string())),
        1 => configs.push(("retention.ms", (2500 + api.random.below(4000)).to_string())),
        _ => {}
    }
    tier(&mut configs, 1024 + api.random.below(1000), api.random);
    let config =
        |(name, value): (&str, String)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) };
    let configs = configs.into_iter().map(config).collect();
    let replicas = [leader, (leader + 1) % api.model.nodes];
    create(vec![CreatableTopic { configs, ..topic(TOPIC, &replicas) }]).into()
}

pub fn produce(api: &mut ClientContext<'_>, producer_id: i64, base_sequence: i32) -> Request {
    let mut batch = BatchBuilder::new(BatchOptions {
        producer_id: ProducerId(producer_id),
        producer_epoch: ProducerEpoch(0),
        base_sequence,
        ..Default::default()
    });
    let value = vec![0; 200 + api.random.below(400) as usize];
    batch.append(api.wall_ms, None, Some(&value), &[]).expect("a small record");
    let records = Some(batch.build().expect("a batch with a record"));
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic_data = vec![TopicProduceData { name: TOPIC.into(), partition_data, ..Default::default() }];
    ProduceRequest { acks: -1, timeout_ms: TIMEOUT_MS, topic_data, transactional_id: None }.into()
}

pub fn fetch(id: TopicIdPartition, current_leader_epoch: i32, fetch_offset: i64) -> Request {
    let partition = FetchPartition {
        current_leader_epoch,
        fetch_offset,
        partition_max_bytes: 1 << 20,
        ..Default::default()
    };
    let topics =
        vec![FetchTopic { topic_id: id.topic_id, partitions: vec![partition], ..Default::default() }];
    FetchRequest {
        replica_id: -1,
        max_wait_ms: 50,
        min_bytes: 1,
        session_epoch: -1,
        topics,
        ..Default::default()
    }
    .into()
}

pub fn elect(kind: Kind) -> Request {
    let topic_partitions = Some(vec![TopicPartitions { topic: TOPIC.into(), partitions: vec![0] }]);
    ElectLeadersRequest { election_type: kind as i8, topic_partitions, timeout_ms: TIMEOUT_MS }.into()
}
