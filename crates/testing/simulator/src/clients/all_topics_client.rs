//! A client that commits offsets for all topics, including topics that are deleted and recreated under the same name.
//! It commits without joining its group. Every commit uses a new value, so a fetched offset reveals which topic it was
//! committed for.

use std::collections::BTreeMap;

use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use protocol::messages::*;
use protocol::{ApiKey, ErrorCode, Response, Str};
use types::Uuid;

use super::Program;
use super::coordinator::{self, Coordinator};
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::invariants::topic_offsets::{Fetched, TopicOffsets, place};
use crate::model::Model;

const GROUP: &str = "all-topics";
/// The name of this client in violation reports.
const NAME: &str = "the client of all topics";
/// The first version of OffsetCommit and OffsetFetch that names topics only by id.
const TOPIC_IDS_SINCE: i16 = 10;
/// The client commits offsets for at most this many partitions of each topic, starting at partition 0.
const PARTITIONS_MAX: i32 = 2;

/// One partition's offset, as sent in an OffsetCommit request.
#[derive(Clone, Debug)]
struct Sent {
    name: Str,
    topic: Uuid,
    partition: i32,
    value: i64,
}

/// The request that has no answer yet.
enum AwaitedReply {
    Coordinator,
    Topics,
    Commit(Vec<Sent>),
    /// OffsetFetch, with the group coordinator's epoch at the time the request was sent.
    Offsets(Option<i32>),
}

#[derive(Default)]
pub struct AllTopicsClient {
    coordinator: Coordinator,
    found: bool,
    exchange: Exchange<AwaitedReply>,
    /// The ids of the topics that the node has listed on this connection, by topic name.
    shown: BTreeMap<Str, Uuid>,
    /// For each topic name, the id of the most recent topic that the client has committed offsets for.
    known: BTreeMap<Str, Uuid>,
    offsets: TopicOffsets,
    fetched_after_faults: bool,
}

impl AllTopicsClient {
    pub fn new() -> AllTopicsClient {
        AllTopicsClient::default()
    }

    fn find_coordinator(&mut self, api: &mut ClientContext<'_>) {
        Coordinator::search(api, &mut self.exchange, GROUP, AwaitedReply::Coordinator);
    }

    fn list_topics(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::Metadata, 10, 13);
        let request = MetadataRequest { topics: None, ..Default::default() };
        self.exchange.send(api, version, request, AwaitedReply::Topics);
    }

    /// Commits new offsets for some of the topics that the connected node has listed in Metadata.
    fn commit(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::OffsetCommit, 2, TOPIC_IDS_SINCE);
        let by_id = version >= TOPIC_IDS_SINCE;
        let (mut topics, mut sent) = (Vec::new(), Vec::new());
        for (number, (name, &topic)) in self.shown.iter().enumerate() {
            if api.random.one_in(2) {
                continue;
            }
            // Include the topic's number, so that each topic gets a different value.
            let value = api.now as i64 * 64 + number as i64;
            let count = api.model.topic(topic).map_or(1, |topic| topic.partitions.clamp(1, PARTITIONS_MAX));
            for partition in 0..count {
                api.model.commits.sent(&place(GROUP, topic, partition), value, api.machine, api.now);
                sent.push(Sent { name: name.clone(), topic, partition, value });
            }
            self.known.insert(name.clone(), topic);
            let partition = |partition_index| OffsetCommitRequestPartition {
                partition_index,
                committed_offset: value,
                ..Default::default()
            };
            topics.push(OffsetCommitRequestTopic {
                name: if by_id { Str::default() } else { name.clone() },
                topic_id: if by_id { topic } else { Uuid::ZERO },
                partitions: (0..count).map(partition).collect(),
            });
        }
        let request = OffsetCommitRequest {
            group_id: GROUP.into(),
            generation_id_or_member_epoch: -1,
            retention_time_ms: -1,
            topics,
            ..Default::default()
        };
        self.exchange.send(api, version, request, AwaitedReply::Commit(sent));
    }

    /// Fetches the offsets of all topics that the client has committed for. Depending on the request version, the
    /// topics are identified by name or by id.
    fn fetch_offsets(&mut self, api: &mut ClientContext<'_>) {
        // Version 8 is the first that supports several groups in one request.
        let version = api.version(ApiKey::OffsetFetch, 8, TOPIC_IDS_SINCE);
        let by_id = version >= TOPIC_IDS_SINCE;
        let topic = |(name, topic): (&Str, &Uuid)| OffsetFetchRequestTopics {
            name: if by_id { Str::default() } else { name.clone() },
            topic_id: if by_id { *topic } else { Uuid::ZERO },
            partition_indexes: (0..PARTITIONS_MAX).collect(),
        };
        let topics = Some(self.known.iter().map(topic).collect());
        let group = OffsetFetchRequestGroup { group_id: GROUP.into(), topics, ..Default::default() };
        let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
        let epoch = coordinator::epoch(api, GROUP);
        self.exchange.send(api, version, request, AwaitedReply::Offsets(epoch));
    }

    fn on_topics(&mut self, response: &MetadataResponse) {
        let of_clients = |name: &Str| !name.starts_with("__");
        let topics = response.topics.iter().filter(|topic| topic.error_code == 0);
        let named = topics.filter_map(|topic| Some((topic.name.clone()?, topic.topic_id)));
        self.shown = named.filter(|(name, _)| of_clients(name)).collect();
    }

    fn on_committed(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &OffsetCommitResponse,
        sent: &[Sent],
        (by_id, sent_at): (bool, u64),
    ) {
        for topic in &response.topics {
            for answer in &topic.partitions {
                api.count_error(ApiKey::OffsetCommit, answer.error_code);
                let is_meant = |one: &&Sent| {
                    let is_topic = if by_id { one.topic == topic.topic_id } else { one.name == topic.name };
                    is_topic && one.partition == answer.partition_index
                };
                let Some(Sent { topic, partition, value, .. }) = sent.iter().find(is_meant) else {
                    api.model
                        .violation("the answer to OffsetCommit has a partition that was not in the request");
                    continue;
                };
                let place = place(GROUP, *topic, *partition);
                match ErrorCode::from(answer.error_code) {
                    // If the commit identified the topic by name and the topic is no longer live, the commit may have
                    // applied to a new topic with the same name.
                    ErrorCode::None if by_id || api.model.is_live(*topic) => {
                        self.offsets.committed(*value, *topic);
                        if coordinator::is_lasting(api, GROUP) {
                            api.model.commits.acknowledged(&place, *value, sent_at, api.now);
                        }
                    }
                    ErrorCode::None => {}
                    ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId => {
                        api.model.commits.refused(&place, *value, sent_at);
                    }
                    _ => {
                        api.model.commits.failed(&place, *value, sent_at, api.now);
                        self.found = false;
                    }
                }
            }
        }
    }

    fn on_offsets(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &OffsetFetchResponse,
        asked_in: Option<i32>,
        (by_id, sent_at): (bool, u64),
    ) {
        let is_current = asked_in.is_some() && asked_in == coordinator::epoch(api, GROUP);
        let Some(group) = response.groups.first().filter(|group| group.error_code == 0) else {
            self.found = false;
            return;
        };
        if !by_id {
            self.offsets.begin_answer();
            self.fetched_after_faults |= api.model.faults_ended;
        }
        for topic in &group.topics {
            let id = if by_id { Some(topic.topic_id) } else { self.known.get(&topic.name).copied() };
            let Some(id) = id else { continue };
            for one in &topic.partitions {
                api.count_error(ApiKey::OffsetFetch, one.error_code);
                if one.error_code == 0 {
                    let (partition, offset) = (one.partition_index, one.committed_offset);
                    let fetched = Fetched { group: GROUP, topic: id, partition, offset, by_id };
                    self.offsets.check(api.model, &fetched, (sent_at, api.now), is_current);
                }
            }
        }
    }
}

impl Program for AllTopicsClient {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            self.found = self.coordinator.connect(api);
            self.shown.clear();
        }
        if self.exchange.is_waiting() {
            return;
        }
        match api.random.below(3) {
            _ if !self.found => self.find_coordinator(api),
            _ if self.shown.is_empty() => self.list_topics(api),
            0 => self.list_topics(api),
            1 => self.commit(api),
            _ => self.fetch_offsets(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.exchange.answered(api, &reply, NAME) else { return };
        let request = (reply.version >= TOPIC_IDS_SINCE, reply.sent_at);
        match (&reply.response, pending) {
            (Response::FindCoordinator(response), AwaitedReply::Coordinator) => {
                self.found = self.coordinator.is_connected(api, &mut self.exchange, response);
            }
            (Response::Metadata(response), AwaitedReply::Topics) => self.on_topics(response),
            (Response::OffsetCommit(response), AwaitedReply::Commit(sent)) => {
                self.on_committed(api, response, &sent, request);
            }
            (Response::OffsetFetch(response), AwaitedReply::Offsets(epoch)) => {
                self.on_offsets(api, response, epoch, request);
            }
            _ => api.model.violation(format!("{NAME} got a response to a request that it did not send")),
        }
        api.wake_in_about(60_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(20_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        match self.offsets.left() {
            Some(left) => Progress::Stuck(format!("an offset is still there: {left}")),
            None if self.fetched_after_faults || self.known.is_empty() => Progress::Good,
            None => Progress::Stuck("it has fetched no offsets since the faults ended".into()),
        }
    }

    fn name(&self) -> &'static str {
        NAME
    }
}
