//! A client that uses each topic as soon as it appears in a Metadata response, by immediately asking for the end
//! offsets of its partitions on the same connection. This checks that once a node has listed a topic, all its shards
//! know that topic.

use std::collections::BTreeMap;

use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{ListOffsetsRequest, ListOffsetsResponse, MetadataRequest, MetadataResponse};
use protocol::{ApiKey, ErrorCode, Response};
use types::Uuid;

use super::Program;
use super::cluster_drills::quotas;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::{Model, Stage};

enum AwaitedReply {
    Topics,
    Ends,
}

/// The name of this client in violation reports.
const NAME: &str = "the new topic client";

#[derive(Default)]
pub struct NewTopicClient {
    exchange: Exchange<AwaitedReply>,
    /// The number of partitions of each topic that this connection has used.
    used: BTreeMap<Uuid, usize>,
}

impl NewTopicClient {
    pub fn new() -> NewTopicClient {
        NewTopicClient::default()
    }

    fn send_metadata(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::Metadata, 10, 13);
        self.exchange.send(
            api,
            version,
            MetadataRequest { topics: None, ..Default::default() },
            AwaitedReply::Topics,
        );
    }

    /// Asks for the topics that are new or have new partitions, and now and then for all topics.
    fn list_end_offsets(&mut self, api: &mut ClientContext<'_>, shown: &MetadataResponse) {
        if api.random.one_in(16) {
            self.used.clear();
        }
        let partition = |partition_index| ListOffsetsPartition {
            partition_index,
            current_leader_epoch: -1,
            timestamp: -1,
        };
        let mut topics = Vec::new();
        for topic in shown.topics.iter().filter(|topic| topic.error_code == 0) {
            let count = topic.partitions.len();
            if self.used.insert(topic.topic_id, count) != Some(count) {
                let partitions = topic.partitions.iter().map(|one| partition(one.partition_index)).collect();
                topics.push(ListOffsetsTopic { name: topic.name.clone().unwrap_or_default(), partitions });
            }
        }
        if topics.is_empty() {
            return poll_later(api);
        }
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        let version = api.version(ApiKey::ListOffsets, 1, 8);
        self.exchange.send(api, version, request, AwaitedReply::Ends);
    }
}

/// Polls frequently, in order to catch topics that were only just created. Few topics are created after the faults.
fn poll_later(api: &mut ClientContext<'_>) {
    api.wake_in_about(if api.model.faults_ended { 300_000 } else { 20_000 });
}

fn check(api: &mut ClientContext<'_>, response: &ListOffsetsResponse) {
    for topic in &response.topics {
        // Skip a topic that may have been deleted meanwhile or whose name may have been reused, because an error for it
        // proves nothing.
        let may_go = |known: &&crate::model::Topic| known.name == topic.name;
        let known = api.model.topics.iter().find(may_go);
        let may_be_gone = known.is_some_and(|known| known.is_reused || known.stage != Stage::Live);
        if may_be_gone || topic.name == quotas::ADMITTED {
            continue;
        }
        for answer in &topic.partitions {
            api.count_error(ApiKey::ListOffsets, answer.error_code);
            let code = ErrorCode::from(answer.error_code);
            if matches!(code, ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId) {
                let (name, partition) = (&topic.name, answer.partition_index);
                let text = format!("{name}-{partition} was shown on this connection, and is now {code}");
                api.model.violation(text);
            }
        }
    }
}

impl Program for NewTopicClient {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            api.connect();
        }
        if !self.exchange.is_waiting() {
            self.send_metadata(api);
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.exchange.answered(api, &reply, NAME) else { return };
        match (pending, &reply.response) {
            (AwaitedReply::Topics, Response::Metadata(shown)) if !shown.topics.is_empty() => {
                return self.list_end_offsets(api, shown);
            }
            (AwaitedReply::Ends, Response::ListOffsets(response)) => check(api, response),
            _ => {}
        }
        poll_later(api);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        self.used.clear();
        api.wake_in_about(20_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        self.exchange.progress(NAME)
    }

    fn name(&self) -> &'static str {
        "new topic client"
    }
}
