//! A client that queries leaders about their logs. It asks for the first record at or after a given time (like a
//! consumer that starts from a timestamp), for the record with the largest timestamp, and for the partition's producers
//! (like a monitoring tool).

use std::collections::BTreeMap;

use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{
    DescribeProducersRequest, DescribeProducersResponse, ListOffsetsRequest, ListOffsetsResponse,
};
use protocol::{ApiKey, Response, Str};
use types::TopicIdPartition;

use super::Program;
use super::exchange::Exchange;
use super::fetch_checks::{self, FetchContext};
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::invariants::producers::{self, LastBatch};
use crate::invariants::timestamps;
use crate::model::Model;

/// The special ListOffsets timestamp that asks for the record with the largest timestamp.
const MAX_TIMESTAMP: i64 = -3;

enum Question {
    Offsets {
        timestamp: i64,
        context: BTreeMap<TopicIdPartition, FetchContext>,
    },
    /// A DescribeProducers request. For each partition, `context` holds the last batch of each producer that was known
    /// when the request was sent.
    Producers {
        context: BTreeMap<TopicIdPartition, (FetchContext, BTreeMap<i64, LastBatch>)>,
    },
}

#[derive(Default)]
pub struct LogInspector {
    exchange: Exchange<Question>,
}

impl LogInspector {
    pub fn new() -> LogInspector {
        LogInspector::default()
    }

    /// The partitions that the connected node leads, with their topic names. Topics with a reused name are left out,
    /// because the request identifies a topic only by name and might apply to a different topic.
    fn partitions(api: &ClientContext<'_>) -> Vec<(Str, TopicIdPartition)> {
        let live = api.model.live_topics().into_iter().map(|at| &api.model.topics[at]);
        let all = live.filter(|topic| !topic.is_reused).flat_map(|topic| {
            let id = |partition| TopicIdPartition { topic_id: topic.id, partition };
            (0..topic.partitions).map(move |partition| (topic.name.clone(), id(partition)))
        });
        all.filter(|(_, id)| api.model.is_led_by(id, api.machine)).collect()
    }

    fn ask_for_offsets(&mut self, api: &mut ClientContext<'_>) {
        let timestamp = match api.random.below(3) {
            0 => MAX_TIMESTAMP,
            _ => api.wall_ms - api.random.below(api.now / 1000) as i64,
        };
        let least = if timestamp == MAX_TIMESTAMP { 7 } else { 1 };
        let version = api.version(ApiKey::ListOffsets, least, i16::MAX);
        let mut topics: BTreeMap<Str, Vec<ListOffsetsPartition>> = BTreeMap::new();
        let mut context = BTreeMap::new();
        for (name, id) in LogInspector::partitions(api) {
            let partition =
                ListOffsetsPartition { partition_index: id.partition, current_leader_epoch: -1, timestamp };
            topics.entry(name).or_default().push(partition);
            context.insert(id, fetch_checks::context(api, id));
        }
        let topics = topics.into_iter().map(|(name, partitions)| ListOffsetsTopic { name, partitions });
        let request = ListOffsetsRequest { replica_id: -1, topics: topics.collect(), ..Default::default() };
        self.exchange.send(api, version, request, Question::Offsets { timestamp, context });
    }

    fn ask_for_producers(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::DescribeProducers, 0, i16::MAX);
        let mut topics: BTreeMap<Str, Vec<i32>> = BTreeMap::new();
        let mut context = BTreeMap::new();
        for (name, id) in LogInspector::partitions(api) {
            topics.entry(name).or_default().push(id.partition);
            let known = producers::last_batches(api.model, &id);
            context.insert(id, (fetch_checks::context(api, id), known));
        }
        let topics =
            topics.into_iter().map(|(name, partition_indexes)| TopicRequest { name, partition_indexes });
        let request = DescribeProducersRequest { topics: topics.collect() };
        self.exchange.send(api, version, request, Question::Producers { context });
    }

    fn on_producers(
        api: &mut ClientContext<'_>,
        response: &DescribeProducersResponse,
        context: &BTreeMap<TopicIdPartition, (FetchContext, BTreeMap<i64, LastBatch>)>,
    ) {
        for (id, (context, known)) in context {
            let Some(topic) = api.model.topic(id.topic_id) else { continue };
            // Skip the check if records may have been deleted, because a new replica does not learn of producers whose
            // records are gone.
            let forgets = topic.settings.deletes_old_records || !api.model.is_live(id.topic_id);
            let named = response.topics.iter().find(|other| other.name == topic.name);
            let answers = named.into_iter().flat_map(|topic| &topic.partitions);
            let answer = answers.into_iter().find(|answer| answer.partition_index == id.partition);
            let Some(answer) = answer.filter(|answer| answer.error_code == 0 && !forgets) else { continue };
            if fetch_checks::is_current(api, *id, context)
                && let Err(text) = producers::check_described(known, &answer.active_producers)
            {
                api.model.violation(format!("{id}: {text}"));
            }
        }
    }

    fn on_offsets(
        api: &mut ClientContext<'_>,
        response: &ListOffsetsResponse,
        timestamp: i64,
        context: &BTreeMap<TopicIdPartition, FetchContext>,
    ) {
        for (id, context) in context {
            let Some(name) = api.model.topic(id.topic_id).map(|topic| topic.name.clone()) else { continue };
            let topic = response.topics.iter().find(|topic| topic.name == name);
            let answers = topic.into_iter().flat_map(|topic| &topic.partitions);
            let Some(answer) = answers.into_iter().find(|answer| answer.partition_index == id.partition)
            else {
                api.model.violation(format!("the answer to ListOffsets lacks {id}"));
                continue;
            };
            api.count_error(ApiKey::ListOffsets, answer.error_code);
            if answer.error_code != 0 || !api.model.is_live(id.topic_id) {
                continue;
            }
            let floor = if fetch_checks::is_current(api, *id, context) { context.floor } else { 0 };
            let found = (answer.offset >= 0).then_some((answer.timestamp, answer.offset));
            let checked = match timestamp {
                MAX_TIMESTAMP => timestamps::check_largest(api.model, id, found, floor),
                wanted => timestamps::check_first(api.model, id, wanted, found, floor),
            };
            api.model.violations.extend(checked.err());
        }
    }
}

impl Program for LogInspector {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            api.connect();
            return api.wake_in_about(20_000);
        }
        if self.exchange.is_waiting() {
            return;
        }
        if api.model.is_cluster && api.random.one_in(5) {
            // Reconnect, to reach a node that leads other partitions.
            api.close();
            return self.on_closed(api);
        }
        match api.random.one_in(4) {
            true => self.ask_for_producers(api),
            false => self.ask_for_offsets(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(question) = self.exchange.answered(api, &reply, "the log inspector") else { return };
        match (&reply.response, question) {
            (Response::ListOffsets(response), Question::Offsets { timestamp, context }) => {
                LogInspector::on_offsets(api, response, timestamp, &context)
            }
            (Response::DescribeProducers(response), Question::Producers { context }) => {
                LogInspector::on_producers(api, response, &context)
            }
            _ => api.model.violation("the log inspector got a response to a request that it did not send"),
        }
        api.wake_in_about(100_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(20_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        self.exchange.progress("the log inspector")
    }

    fn name(&self) -> &'static str {
        "log inspector"
    }
}
