//! The requests of a drill's administrator: it configures, describes and deletes the group.

use protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::*;
use protocol::{ErrorCode, Response, Str};

use super::drill::{Answer, Drill, Input, Outcome, require};
use super::members::{LONG_MS, Protocol};

/// The resource type of a group's configs.
const OF_GROUP: i8 = 32;
/// The kinds of change in UpdateFeatures.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
/// How often a drill asks for something that is on its way, before it gives up.
pub const POLLS_MAX: usize = 10;
pub const POLL_US: u64 = 30_000;

/// The times in the group's configs. They are set for consumer groups and for streams groups alike.
#[derive(Clone, Copy)]
pub struct Times {
    pub session_ms: i32,
    pub assignment_interval_ms: i32,
    pub initial_delay_ms: i32,
}

impl Times {
    /// No member times out, and every change is assigned at once.
    pub const IMMEDIATE: Times =
        Times { session_ms: LONG_MS, assignment_interval_ms: 0, initial_delay_ms: 0 };
}

pub struct Description {
    pub state: Str,
    pub member_count: usize,
}

impl Drill {
    /// The inputs with the numbers of partitions that the node knows now. Gives up if it does not know both topics.
    pub async fn shown_inputs(&self) -> [Input; 2] {
        let topic = |name| MetadataRequestTopic { name: Some(name), ..Default::default() };
        let topics = Some(self.inputs.iter().map(|input| topic(input.name.clone())).collect());
        let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
        let Response::Metadata(response) = self.ask(12, request).await.response else {
            unreachable!("it answers a Metadata request")
        };
        let mut inputs = self.inputs.clone();
        for input in &mut inputs {
            match response.topics.iter().find(|topic| topic.topic_id == input.id && topic.error_code == 0) {
                Some(shown) => input.partition_count = shown.partitions.len() as i32,
                None => self.give_up().await,
            }
        }
        inputs
    }

    /// Sets the group's configs, and waits until the coordinator's node has them.
    pub async fn configure(&mut self, times: Times) {
        // Each change has another heartbeat interval, which shows that it has arrived.
        let interval_ms = self.heartbeat_interval_ms.unwrap_or(500) + 1;
        self.heartbeat_interval_ms = Some(interval_ms);
        let configs = [
            ("consumer.heartbeat.interval.ms", interval_ms),
            ("consumer.session.timeout.ms", times.session_ms),
            ("consumer.assignment.interval.ms", times.assignment_interval_ms),
            ("streams.heartbeat.interval.ms", interval_ms),
            ("streams.session.timeout.ms", times.session_ms),
            ("streams.assignment.interval.ms", times.assignment_interval_ms),
            ("streams.initial.rebalance.delay.ms", times.initial_delay_ms),
        ];
        let configs = configs.map(|(name, value)| AlterableConfig {
            name: name.into(),
            config_operation: 0,
            value: Some(value.to_string().into()),
        });
        let resource = AlterConfigsResource {
            resource_type: OF_GROUP,
            resource_name: self.group.clone(),
            configs: configs.into(),
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        if self.ask(1, request).await.code == ErrorCode::None {
            for _ in 0..POLLS_MAX {
                if self.shown_heartbeat_interval_ms().await == Some(interval_ms) {
                    return;
                }
                self.sleep(POLL_US).await;
            }
        }
        self.give_up().await;
    }

    async fn shown_heartbeat_interval_ms(&self) -> Option<i32> {
        let resource = DescribeConfigsResource {
            resource_type: OF_GROUP,
            resource_name: self.group.clone(),
            configuration_keys: Some(vec!["consumer.heartbeat.interval.ms".into()]),
        };
        let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
        let Response::DescribeConfigs(response) = self.ask(4, request).await.response else { return None };
        response.results.first()?.configs.first()?.value.as_ref()?.parse().ok()
    }

    /// Creates a topic with one partition, or gives up. Its replica is on the first broker, which is never removed.
    pub async fn create_topic(&self, name: Str) -> Input {
        let topic = CreatableTopic {
            name: name.clone(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![1] }],
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 5000, validate_only: false };
        let Response::CreateTopics(response) = self.ask(7, request).await.response else {
            unreachable!("it answers a CreateTopics request")
        };
        if response.topics[0].error_code != 0 {
            self.give_up().await;
        }
        Input { name, id: response.topics[0].topic_id, partition_count: 1 }
    }

    /// Raises a feature to level 1 or lowers it to 0, or gives up.
    pub async fn switch_feature(&self, feature: &str, is_on: bool) {
        let update = FeatureUpdateKey {
            feature: feature.into(),
            max_version_level: is_on.into(),
            upgrade_type: if is_on { UPGRADE } else { SAFE_DOWNGRADE },
            ..Default::default()
        };
        let request =
            UpdateFeaturesRequest { timeout_ms: 5000, feature_updates: vec![update], validate_only: false };
        let Response::UpdateFeatures(response) = self.ask(2, request).await.response else {
            unreachable!("it answers an UpdateFeatures request")
        };
        if response.error_code != 0 {
            self.give_up().await;
        }
    }

    pub async fn send_describe(&self, group: Str, protocol: Protocol) -> Answer {
        let group_ids = vec![group];
        match protocol {
            Protocol::Classic => {
                self.ask(6, DescribeGroupsRequest { groups: group_ids, ..Default::default() }).await
            }
            Protocol::Consumer => {
                self.ask(0, ConsumerGroupDescribeRequest { group_ids, ..Default::default() }).await
            }
            Protocol::Streams => {
                self.ask(0, StreamsGroupDescribeRequest { group_ids, ..Default::default() }).await
            }
        }
    }

    /// `None` if there is no group of this protocol.
    pub async fn describe(&self, protocol: Protocol) -> Outcome<Option<Description>> {
        let answer = self.send_describe(self.group.clone(), protocol).await;
        if answer.code == ErrorCode::GroupIdNotFound {
            return Ok(None);
        }
        answer.accepted("of an administrator")?;
        let of = |state: &Str, member_count| Description { state: state.clone(), member_count };
        Ok(match &answer.response {
            Response::DescribeGroups(all) => {
                all.groups.first().map(|one| of(&one.group_state, one.members.len()))
            }
            Response::ConsumerGroupDescribe(all) => {
                all.groups.first().map(|one| of(&one.group_state, one.members.len()))
            }
            Response::StreamsGroupDescribe(all) => {
                all.groups.first().map(|one| of(&one.group_state, one.members.len()))
            }
            _ => None,
        })
    }

    pub async fn require_state(&self, protocol: Protocol, expected: &str) -> Outcome {
        let state = self.describe(protocol).await?.map(|description| description.state);
        require(state.as_deref() == Some(expected), || {
            format!("the {protocol:?} group is {state:?}, not {expected}")
        })
    }

    pub async fn delete_group(&mut self) -> Answer {
        let answer = self.ask(2, DeleteGroupsRequest { groups_names: vec![self.group.clone()] }).await;
        if answer.code == ErrorCode::None {
            self.offsets.clear();
        }
        answer
    }
}
