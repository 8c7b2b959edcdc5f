//! A simulated admin client. It creates, changes and deletes topics, deletes records, and sends many other requests
//! whose responses are not checked. It checks Metadata responses against the changes that were acknowledged.

use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::*;
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use types::Uuid;

use super::Program;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::invariants::topics::{self, Settled};
use crate::model::{Model, Stage, Topic, TopicSettings};

const TOPICS_MAX: usize = 7;
/// Limits the attempts to create lasting (never deleted) topics. While there are too few of them, the client keeps
/// requesting more, until the model has this many topics. An attempt can fail if too few nodes have started to host the
/// replicas.
const LASTING_ATTEMPTS_MAX: usize = 30;
/// Number of topics that are never deleted, so that groups and readers can rely on them.
pub(super) const LASTING_TOPICS: usize = 2;

/// The request that is in flight. Topics are identified by their index in `Model::topics`.
enum AwaitedReply {
    /// CreateTopics, with the topic and its replication factor.
    Create(usize, i16),
    Delete(usize),
    /// CreatePartitions, with the topic and its new number of partitions.
    Partitions(usize, i32),
    Metadata(Settled),
    DeleteRecords(types::TopicIdPartition),
    Other,
}

/// The name of this client in violation reports.
const NAME: &str = "the administrator";

#[derive(Default)]
pub struct Admin {
    exchange: Exchange<AwaitedReply>,
    /// True if the client has just deleted a topic with a reusable name. It then creates the next topic at once,
    /// because that topic may get the same name.
    deleted_just_now: bool,
}

/// Picks a name for a new topic: either a fresh one, or one from a small pool of names that are reused. Also returns
/// whether it came from the pool.
fn name_for(api: &mut ClientContext<'_>, number: usize, lasts: bool) -> (Str, bool) {
    let again = format!("again-{}", api.random.below(3));
    let is_reused = !lasts && api.random.one_in(2) && !api.model.is_taken(&again);
    (Str::from(if is_reused { again } else { format!("topic-{number}") }), is_reused)
}

impl Admin {
    pub fn new() -> Admin {
        Admin::default()
    }

    fn send(
        &mut self,
        api: &mut ClientContext<'_>,
        version: i16,
        request: impl Into<Request>,
        pending: AwaitedReply,
    ) {
        self.exchange.send(api, version, request, pending);
    }

    fn create(&mut self, api: &mut ClientContext<'_>) {
        let number = api.model.topics.len();
        let lasts = number < LASTING_TOPICS || lacks_lasting_topics(api.model);
        let mut settings = TopicSettings {
            flushed: api.random.one_in(3),
            deletes_old_records: !lasts && api.random.one_in(if api.model.tiered.is_used { 2 } else { 3 }),
            append_time: api.random.one_in(8),
            recompressed: api.random.one_in(8),
            min_in_sync: if api.model.is_cluster { 1 + number % 2 } else { 1 },
            retention_ms: None,
        };
        let (name, is_reused) = name_for(api, number, lasts);
        let comes_again = api.model.topics.iter().any(|topic| topic.name == name);
        let partitions = 1 + api.random.below(4) as i32;
        let mut configs = vec![("file.delete.delay.ms", "1000".to_owned())];
        if settings.flushed {
            configs.push(("flush.messages", "1".into()));
        } else if api.random.one_in(4) {
            configs.push(("flush.ms", (50 + api.random.below(1000)).to_string()));
        } else {
            settings.flushed = api.model.has_safe_defaults;
        }
        if settings.deletes_old_records {
            let retention_ms = 3000 + api.random.below(20_000);
            settings.retention_ms = Some(retention_ms as i64);
            configs.push(("retention.ms", retention_ms.to_string()));
        }
        if settings.append_time {
            configs.push(("message.timestamp.type", "LogAppendTime".into()));
        }
        if settings.recompressed {
            configs.push(("compression.type", ["lz4", "gzip", "zstd"][api.random.below(3) as usize].into()));
        }
        if settings.min_in_sync > 1 {
            configs.push(("min.insync.replicas", settings.min_in_sync.to_string()));
        }
        if api.random.one_in(2) {
            configs.push(("internal.segment.bytes", (1500 + api.random.below(30_000)).to_string()));
        }
        if api.random.one_in(4) {
            configs.push(("segment.ms", (1000 + api.random.below(5000)).to_string()));
        }
        if api.random.one_in(4) {
            configs.push(("index.interval.bytes", "300".into()));
        }
        if api.model.tiered.is_used {
            crate::tiered::setup::configure_topic(&mut configs, &settings, api.random);
        }
        let config = |(name, value)| CreatableTopicConfig {
            name: Str::from_static(name),
            value: Some(Str::from(value)),
        };
        // A broker that has stopped must still count, so that such a topic can be created during a restart.
        let replication_factor = if has_stopped_broker(api.model) { 3 } else { api.replication_factor() };
        let topic = CreatableTopic {
            name: name.clone(),
            num_partitions: partitions,
            replication_factor,
            configs: configs.into_iter().map(config).collect(),
            ..Default::default()
        };
        api.model.topics.push(Topic {
            name,
            lasts,
            is_reused,
            id: Uuid::ZERO,
            settings,
            stage: Stage::Creating,
            partitions: 0,
            partitions_wanted: partitions,
        });
        let version = api.version(ApiKey::CreateTopics, 7, 7);
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
        self.send(api, version, request, AwaitedReply::Create(number, replication_factor));
        if comes_again {
            api.coverage.count("transition", "topic name reused");
            self.maybe_crash_node(api);
        }
    }

    /// Occasionally crashes a random node while a topic is being created or deleted.
    fn maybe_crash_node(&mut self, api: &mut ClientContext<'_>) {
        if !api.model.faults_ended && api.random.one_in(8) {
            api.crash_soon(None);
        }
    }

    fn delete(&mut self, api: &mut ClientContext<'_>, number: usize) {
        // If the name is reused, delete the topic by id. A request by name might delete a later topic with the same
        // name.
        let is_reused = api.model.topics[number].is_reused;
        let version = api.version(ApiKey::DeleteTopics, if is_reused { 6 } else { 1 }, 6);
        let topic = &mut api.model.topics[number];
        topic.stage = Stage::Deleting;
        let mut request = DeleteTopicsRequest { timeout_ms: 10_000, ..Default::default() };
        if version >= 6 {
            request.topics = vec![DeleteTopicState { name: None, topic_id: topic.id }];
        } else {
            request.topic_names = vec![topic.name.clone()];
        }
        self.send(api, version, request, AwaitedReply::Delete(number));
        if is_reused {
            self.maybe_crash_node(api);
        }
    }

    fn add_partitions(&mut self, api: &mut ClientContext<'_>, number: usize) {
        let version = api.version(ApiKey::CreatePartitions, 0, 3);
        let topic = &mut api.model.topics[number];
        let count = topic.partitions_wanted + 1;
        topic.partitions_wanted = count;
        let wanted = CreatePartitionsTopic { name: topic.name.clone(), count, assignments: None };
        let request =
            CreatePartitionsRequest { topics: vec![wanted], timeout_ms: 10_000, validate_only: false };
        self.send(api, version, request, AwaitedReply::Partitions(number, count));
    }

    fn alter(&mut self, api: &mut ClientContext<'_>, number: usize) {
        let (name, value) = match api.random.below(3) {
            0 if api.model.tiered.is_used => ("internal.segment.bytes", 1500 + api.random.below(8000)),
            0 => ("internal.segment.bytes", 1500 + api.random.below(60_000)),
            1 => ("segment.ms", 500 + api.random.below(10_000)),
            _ => ("index.interval.bytes", 200 + api.random.below(5000)),
        };
        let config = AlterableConfig {
            name: Str::from_static(name),
            config_operation: 0,
            value: Some(Str::from(value.to_string())),
        };
        let resource = AlterConfigsResource {
            resource_type: 2,
            resource_name: api.model.topics[number].name.clone(),
            configs: vec![config],
        };
        let version = api.version(ApiKey::IncrementalAlterConfigs, 0, 1);
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        self.send(api, version, request, AwaitedReply::Other);
    }

    /// Deletes records of any partition that the connected node leads, if its topic allows that.
    fn delete_records_of_any(&mut self, api: &mut ClientContext<'_>) {
        let allows = |topic: &&Topic| {
            topic.stage == Stage::Live && topic.settings.deletes_old_records && !topic.is_reused
        };
        let topics = api.model.topics.iter().filter(allows);
        let partitions = topics.flat_map(|topic| {
            (0..topic.partitions).map(|partition| types::TopicIdPartition { topic_id: topic.id, partition })
        });
        let led: Vec<_> = partitions.filter(|id| api.model.is_led_by(id, api.machine)).collect();
        match led.get(api.random.below(led.len().max(1) as u64) as usize) {
            Some(id) => self.delete_records(api, *id),
            None => self.send_metadata(api),
        }
    }

    fn delete_records(&mut self, api: &mut ClientContext<'_>, partition: types::TopicIdPartition) {
        let Some(name) = api.model.topic(partition.topic_id).map(|topic| topic.name.clone()) else { return };
        let partition_index = partition.partition;
        let log = api.model.log(partition);
        // In runs where disks may lose records, the end of the log is unknown, so it is estimated from the number of
        // records that were sent.
        let end = if log.visible_end > 0 { log.visible_end } else { log.end_bound / 2 };
        let offset = if api.random.one_in(4) { -1 } else { api.random.below(end.max(0) as u64 + 1) as i64 };
        api.model.tiered.expire(partition, if offset < 0 { i64::MAX } else { offset });
        let partitions = vec![DeleteRecordsPartition { partition_index, offset }];
        let version = api.version(ApiKey::DeleteRecords, 0, 2);
        let topics = vec![DeleteRecordsTopic { name, partitions }];
        let request = DeleteRecordsRequest { topics, timeout_ms: 10_000 };
        self.send(api, version, request, AwaitedReply::DeleteRecords(partition));
    }

    fn send_metadata(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::Metadata, 10, 13);
        let settled = topics::settled(api.model);
        let request = MetadataRequest { topics: None, ..Default::default() };
        self.send(api, version, request, AwaitedReply::Metadata(settled));
    }

    /// Sends a random request whose response is not checked. The request must not disturb the rest of the simulation.
    fn send_unchecked_request(&mut self, api: &mut ClientContext<'_>) {
        let name = api.model.topics.first().map(|topic| topic.name.clone()).unwrap_or_default();
        let request: Request = match api.random.below(9) {
            0 => DescribeClusterRequest::default().into(),
            1 => ListGroupsRequest::default().into(),
            2 => DescribeGroupsRequest { groups: vec!["group-0".into()], ..Default::default() }.into(),
            3 => DescribeLogDirsRequest { topics: None }.into(),
            4 => DescribeConfigsRequest {
                resources: vec![DescribeConfigsResource {
                    resource_type: 2,
                    resource_name: name,
                    configuration_keys: None,
                }],
                ..Default::default()
            }
            .into(),
            5 => DescribeQuorumRequest {
                topics: vec![describe_quorum_request::TopicData {
                    topic_name: "__cluster_metadata".into(),
                    partitions: vec![Default::default()],
                }],
            }
            .into(),
            6 => ApiVersionsRequest {
                client_software_name: "simulator".into(),
                client_software_version: "1".into(),
                ..Default::default()
            }
            .into(),
            7 => DescribeProducersRequest {
                topics: vec![describe_producers_request::TopicRequest { name, partition_indexes: vec![0] }],
            }
            .into(),
            _ => OffsetForLeaderEpochRequest {
                replica_id: -1,
                topics: vec![offset_for_leader_epoch_request::OffsetForLeaderTopic {
                    topic: name,
                    partitions: vec![offset_for_leader_epoch_request::OffsetForLeaderPartition {
                        partition: 0,
                        current_leader_epoch: -1,
                        leader_epoch: 0,
                    }],
                }],
            }
            .into(),
        };
        let version = request.api_key().previous_stable_versions().max;
        self.send(api, version, request, AwaitedReply::Other);
    }

    fn on_answer(&mut self, api: &mut ClientContext<'_>, pending: AwaitedReply, reply: &Reply) {
        match (pending, &reply.response) {
            (AwaitedReply::Create(number, replication_factor), Response::CreateTopics(response)) => {
                let Some(answer) = response.topics.first() else { return };
                api.count_error(ApiKey::CreateTopics, answer.error_code);
                if answer.error_code != 0 {
                    replace_lasting_topic(api.model, number);
                }
                let topic = &mut api.model.topics[number];
                if answer.error_code == 0 {
                    topic.id = answer.topic_id;
                    topic.stage = Stage::Live;
                    topic.partitions = topic.partitions_wanted;
                    api.model.confirmed_topics.confirm(api.machine, topic, reply.sent_at, api.now);
                } else if ErrorCode::from(answer.error_code) == ErrorCode::InvalidReplicationFactor {
                    topic.stage = Stage::Deleted;
                    let found = api.model.placement.refused(reply.sent_at, replication_factor);
                    api.model.violations.extend(found.err());
                }
            }
            (AwaitedReply::Delete(number), Response::DeleteTopics(response)) => {
                let Some(answer) = response.responses.first() else { return };
                api.count_error(ApiKey::DeleteTopics, answer.error_code);
                let gone = [ErrorCode::UnknownTopicOrPartition.code(), ErrorCode::UnknownTopicId.code(), 0];
                if gone.contains(&answer.error_code) {
                    api.model.topics[number].stage = Stage::Deleted;
                    self.deleted_just_now = api.model.topics[number].is_reused && !api.model.faults_ended;
                }
            }
            (AwaitedReply::Partitions(number, count), Response::CreatePartitions(response)) => {
                let code = response.results.first().map_or(0, |result| result.error_code);
                api.count_error(ApiKey::CreatePartitions, code);
                if code == 0 {
                    let topic = &mut api.model.topics[number];
                    topic.partitions = count;
                    api.model.confirmed_topics.confirm(api.machine, topic, reply.sent_at, api.now);
                }
            }
            (AwaitedReply::Metadata(settled), Response::Metadata(response)) => {
                topics::check(api.model, &settled, response, api.machine, reply.sent_at);
                mark_created_topics(api.model, response);
            }
            (AwaitedReply::DeleteRecords(id), Response::DeleteRecords(response)) => {
                for answer in response.topics.iter().flat_map(|topic| &topic.partitions) {
                    api.count_error(ApiKey::DeleteRecords, answer.error_code);
                    if answer.error_code == 0 && api.model.has_safe_defaults {
                        api.model.log_starts.on_deleted(id, answer.low_watermark);
                    }
                }
            }
            _ => {}
        }
    }

    fn change(&mut self, api: &mut ClientContext<'_>) {
        let live = api.model.live_topics();
        let any = live[api.random.below(live.len() as u64) as usize];
        let deleting = api.model.topics.iter().position(|topic| topic.stage == Stage::Deleting);
        match (api.random.below(12), deleting) {
            (0..4, Some(number)) => self.delete(api, number),
            (0..8, _) if self.deleted_just_now => {
                self.deleted_just_now = false;
                self.create(api);
            }
            (0..3, _) if live.len() < TOPICS_MAX => self.create(api),
            (3, _) if !api.model.topics[any].lasts && live.len() > 3 => self.delete(api, any),
            (8, _) if api.model.topics[any].is_reused => self.delete(api, any),
            (4, _) if api.model.topics[any].partitions < 6 => self.add_partitions(api, any),
            (5 | 6, _) => self.alter(api, any),
            (7, _)
                if api.model.topics[any].settings.deletes_old_records && !api.model.topics[any].is_reused =>
            {
                let topic = &api.model.topics[any];
                let partition = api.random.below(topic.partitions.max(1) as u64) as i32;
                let id = types::TopicIdPartition { topic_id: topic.id, partition };
                self.delete_records(api, id);
            }
            (7 | 10, _) if api.model.is_cluster => self.delete_records_of_any(api),
            (8 | 9, _) => self.send_unchecked_request(api),
            _ => self.send_metadata(api),
        }
    }
}

/// Called when a request to create a topic failed or got no response. The topic is no longer counted among the lasting
/// (never deleted) topics, so the client will create a replacement.
fn replace_lasting_topic(model: &mut Model, number: usize) {
    model.topics[number].lasts = false;
}

/// Whether a broker of a cluster has finished its controlled shutdown.
fn has_stopped_broker(model: &Model) -> bool {
    let Some((_, image)) = &model.newest_image else { return false };
    image.cluster.brokers.values().any(|broker| broker.fenced && broker.in_controlled_shutdown)
}

/// Whether there are fewer than `LASTING_TOPICS` permanent topics. This happens if creating one failed while nodes were
/// down.
fn lacks_lasting_topics(model: &Model) -> bool {
    let may_be_there = |topic: &&Topic| topic.lasts && topic.stage != Stage::Deleted;
    model.topics.iter().filter(may_be_there).count() < LASTING_TOPICS
}

/// Marks topics as live if their CreateTopics request got no response but they appear in this Metadata response.
fn mark_created_topics(model: &mut Model, response: &MetadataResponse) {
    for shown in &response.topics {
        let named =
            |topic: &&mut Topic| topic.stage == Stage::Creating && shown.name.as_ref() == Some(&topic.name);
        if let Some(topic) = model.topics.iter_mut().find(named) {
            topic.id = shown.topic_id;
            topic.partitions = topic.partitions_wanted;
            topic.stage = Stage::Live;
        }
    }
}

impl Program for Admin {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            api.connect();
        }
        if self.exchange.is_waiting() {
            return;
        }
        if api.model.live_topics().len() < LASTING_TOPICS && api.model.topics.len() < LASTING_TOPICS {
            return self.create(api);
        }
        if lacks_lasting_topics(api.model)
            && api.model.topics.len() < LASTING_ATTEMPTS_MAX
            && !api.model.faults_ended
        {
            return self.create(api);
        }
        let none = api.model.live_topics().is_empty();
        // Create another topic, because producers need a topic to write to and it is unknown whether the earlier
        // requests succeeded.
        if none && !api.model.images.is_single_node && api.random.one_in(2) {
            return self.create(api);
        }
        if api.model.faults_ended || none {
            return self.send_metadata(api);
        }
        self.change(api);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.exchange.answered(api, &reply, NAME) else { return };
        self.on_answer(api, pending, &reply);
        let hurries = api.model.topics.len() < LASTING_TOPICS || self.deleted_just_now;
        let delay = if hurries { 1000 } else { 150_000 };
        api.wake_in_about(delay);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if let Some(AwaitedReply::Create(number, _)) = self.exchange.on_closed() {
            replace_lasting_topic(api.model, number);
        }
        api.wake_in_about(20_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        self.exchange.progress(NAME)
    }

    fn name(&self) -> &'static str {
        "admin"
    }
}
