//! A simulated consumer that reads several partitions. It fetches with or without a fetch session, with a long wait
//! time or none, and starts at the beginning, the end or an offset in between. It checks every record and every high
//! watermark against the model.

use std::collections::BTreeMap;

use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{FetchRequest, FetchResponse, ListOffsetsRequest, ListOffsetsResponse};
use protocol::{ApiKey, ErrorCode, Response, Str};
use types::{TopicIdPartition, Uuid};

use super::Program;
use super::exchange::Exchange;
use super::fetch_checks::{self, FetchContext};
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::{Model, Stage};

const PARTITIONS_MAX: usize = 8;

/// The position of the reader in one partition.
#[derive(Clone, Copy, Debug, Default)]
struct Position {
    /// The offset of the next fetch, or `None` if it must first be looked up with ListOffsets.
    offset: Option<i64>,
    /// The fetch offset that the broker has cached for this partition in the fetch session.
    session_offset: Option<i64>,
    /// The last high watermark received on this connection.
    high_watermark: i64,
    /// The number of power losses that had occurred when the offset was last known to exist.
    power_losses: u64,
    /// When the last fetch that included the partition was sent.
    fetched_at: u64,
}

enum AwaitedReply {
    Fetch { context: BTreeMap<TopicIdPartition, FetchContext> },
    Offsets { sentinel: i64, context: BTreeMap<TopicIdPartition, FetchContext> },
}

#[derive(Default)]
pub struct Fetcher {
    uses_session: bool,
    session: i32,
    epoch: i32,
    version: i16,
    positions: BTreeMap<TopicIdPartition, Position>,
    exchange: Exchange<AwaitedReply>,
}

impl Fetcher {
    pub fn new() -> Fetcher {
        Fetcher::default()
    }

    /// Updates the set of partitions to read: drops those of deleted topics and adds another one.
    fn choose(&mut self, api: &mut ClientContext<'_>) {
        let by_name = api.model.is_cluster && self.version < 13;
        let may_be_asked = |model: &Model, id: Uuid| {
            let is_there = model.is_live(id) || model.is_damaged(id);
            is_there && !(by_name && model.topic(id).is_some_and(|topic| topic.is_reused))
        };
        self.positions.retain(|id, _| may_be_asked(api.model, id.topic_id));
        let live = api.model.live_topics();
        if live.is_empty() || self.positions.len() >= PARTITIONS_MAX {
            return;
        }
        let topic = &api.model.topics[live[api.random.below(live.len() as u64) as usize]];
        // Avoid topics with a reused name if the request identifies topics by name. A node that has not yet learned of
        // a deletion would return records of the old topic.
        if by_name && topic.is_reused {
            return;
        }
        let partition = api.random.below(topic.partitions.max(1) as u64) as i32;
        self.positions.entry(TopicIdPartition { topic_id: topic.id, partition }).or_default();
    }

    /// The partitions that are known to have unread records. If there are none at the end of a run, the one that was
    /// fetched least recently: the model does not know of records sent without `acks=all` until a client reads them.
    fn next_to_read(&self, model: &Model) -> Vec<TopicIdPartition> {
        let end = |id| model.logs.get(id).map(|log| log.shown_end);
        let behind = self.positions.iter().filter(|(id, at)| at.offset < end(id));
        let mut ids: Vec<TopicIdPartition> = behind.map(|(id, _)| *id).collect();
        if ids.is_empty() && model.producing_ended {
            ids.extend(self.positions.iter().min_by_key(|(_, at)| at.fetched_at).map(|(id, _)| *id));
        }
        ids
    }

    /// Captures a partition's state when a fetch is sent, for checking the response. Like `fetch_checks::context`, but
    /// with this reader's own values.
    fn context(
        &self,
        api: &mut ClientContext<'_>,
        id: TopicIdPartition,
        offset: i64,
        min_bytes: i32,
    ) -> FetchContext {
        FetchContext {
            offset,
            high_watermark_before: self.positions.get(&id).map_or(0, |position| position.high_watermark),
            min_bytes_is_one: min_bytes == 1,
            power_losses: self.positions.get(&id).map_or(0, |position| position.power_losses),
            ..fetch_checks::context(api, id)
        }
    }

    fn list_offsets(&mut self, api: &mut ClientContext<'_>, ids: Vec<TopicIdPartition>) {
        let version = api.version(ApiKey::ListOffsets, 1, 9);
        let sentinel = match api.random.below(8) {
            0 | 1 => -1,
            2 => api.wall_ms - api.random.below(20_000) as i64,
            3 if version >= 7 => -3,
            _ => -2,
        };
        let mut topics: BTreeMap<Str, Vec<ListOffsetsPartition>> = BTreeMap::new();
        let mut context = BTreeMap::new();
        for id in ids {
            let Some(name) = api.model.topic(id.topic_id).map(|topic| topic.name.clone()) else { continue };
            let partition = ListOffsetsPartition {
                partition_index: id.partition,
                current_leader_epoch: -1,
                timestamp: sentinel,
            };
            topics.entry(name).or_default().push(partition);
            context.insert(id, self.context(api, id, 0, 1));
        }
        let topics =
            topics.into_iter().map(|(name, partitions)| ListOffsetsTopic { name, partitions }).collect();
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        self.exchange.send(api, version, request, AwaitedReply::Offsets { sentinel, context });
    }

    fn fetch(&mut self, api: &mut ClientContext<'_>) {
        let full = !self.uses_session || self.session == 0;
        let longest = if api.model.is_cluster { 2 } else { 4 };
        let max_wait_ms = [0, 100, 500, 3000][api.random.below(longest) as usize];
        // Do not use a large `min_bytes` at the end of the run. Three long waits in a row would keep the reader from
        // finishing in time.
        let waits_for_much = api.random.one_in(6) && !api.model.producing_ended;
        let min_bytes = if waits_for_much { 5000 } else { 1 };
        let (mut topics, mut context) = (BTreeMap::<Uuid, Vec<FetchPartition>>::new(), BTreeMap::new());
        let most = if api.random.one_in(4) { 200 } else { 1 << 20 };
        let led = |id: &&TopicIdPartition| api.model.is_led_by(id, api.machine);
        let ids: Vec<TopicIdPartition> = self.positions.keys().filter(led).copied().collect();
        if ids.is_empty() {
            return api.wake_in_about(50_000);
        }
        for id in ids {
            let Some(position) = self.positions.get_mut(&id) else { continue };
            let Some(offset) = position.offset else { continue };
            position.fetched_at = api.now;
            let session_offset = position.session_offset;
            context.insert(id, self.context(api, id, offset, min_bytes));
            if full || session_offset != Some(offset) {
                let partition = FetchPartition {
                    partition: id.partition,
                    fetch_offset: offset,
                    current_leader_epoch: -1,
                    last_fetched_epoch: -1,
                    log_start_offset: -1,
                    partition_max_bytes: most,
                    ..Default::default()
                };
                topics.entry(id.topic_id).or_default().push(partition);
                if let Some(position) = self.positions.get_mut(&id) {
                    position.session_offset = Some(offset);
                }
            }
        }
        let version = self.version;
        let topics = topics
            .into_iter()
            .map(|(id, partitions)| {
                let (topic, topic_id) = name_or_id(api.model, id, version);
                FetchTopic { topic, topic_id, partitions }
            })
            .collect();
        let request = FetchRequest {
            replica_id: -1,
            max_wait_ms,
            min_bytes,
            max_bytes: 1 << 22,
            isolation_level: api.random.below(2) as i8,
            session_id: if self.uses_session { self.session } else { 0 },
            session_epoch: if self.uses_session { self.epoch } else { -1 },
            topics,
            forgotten_topics_data: Vec::<ForgottenTopic>::new(),
            ..Default::default()
        };
        self.exchange.send(api, version, request, AwaitedReply::Fetch { context });
    }

    fn on_fetched(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &FetchResponse,
        context: &BTreeMap<TopicIdPartition, FetchContext>,
    ) {
        api.count_error(ApiKey::Fetch, response.error_code);
        if response.error_code != 0 {
            return self.forget_session();
        }
        if self.uses_session {
            self.session = response.session_id;
            self.epoch = if self.session == 0 { 0 } else { self.epoch + 1 };
            if self.session == 0 {
                self.positions.values_mut().for_each(|position| position.session_offset = None);
            }
        }
        for topic in &response.responses {
            for data in &topic.partitions {
                let found = context.iter().find(|(id, _)| {
                    id.partition == data.partition_index
                        && api.model.topic(id.topic_id).is_some_and(|known| match self.version {
                            13.. => known.id == topic.topic_id,
                            _ => known.name == topic.topic,
                        })
                });
                // Skip partitions that this reader has dropped. They can still appear in the response, because a fetch
                // session keeps the partitions of deleted topics until it ends.
                let Some((id, context)) = found else { continue };
                self.on_partition(api, *id, context, data);
            }
        }
    }

    fn on_partition(
        &mut self,
        api: &mut ClientContext<'_>,
        id: TopicIdPartition,
        context: &FetchContext,
        data: &protocol::messages::fetch_response::PartitionData,
    ) {
        api.count_error(ApiKey::Fetch, data.error_code);
        api.log_line(|| {
            let code = ErrorCode::from(data.error_code);
            let bytes = data.records.bytes().unwrap_or_default().len();
            format!(
                "fetched {id} from {}: {code}, {bytes} bytes, end {}",
                context.offset, data.high_watermark
            )
        });
        let Some(position) = self.positions.get_mut(&id) else { return };
        if api.model.is_damaged(id.topic_id) && data.error_code == 0 {
            position.offset = Some(fetch_checks::check_damaged(api, id, context, data));
            return;
        }
        if !api.model.is_live(id.topic_id) {
            if data.error_code != 0 {
                (position.offset, position.session_offset) = (None, None);
            }
            return;
        }
        match ErrorCode::from(data.error_code) {
            ErrorCode::None => {
                let next = fetch_checks::check(api, id, context, data);
                position.offset = Some(next);
                position.power_losses = api.model.power_losses;
                position.high_watermark = data.high_watermark;
                let log = api.model.log(id);
                log.start = log.start.max(data.log_start_offset);
            }
            ErrorCode::OffsetOutOfRange => {
                fetch_checks::out_of_range(api, id, context);
                position.offset = None;
                position.session_offset = None;
            }
            code @ (ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId) => {
                position.session_offset = None;
                fetch_checks::unknown_topic(api, id, code);
            }
            _ => position.session_offset = None,
        }
    }

    fn on_offsets(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &ListOffsetsResponse,
        sentinel: i64,
        context: &BTreeMap<TopicIdPartition, FetchContext>,
    ) {
        for topic in &response.topics {
            for answer in &topic.partitions {
                api.count_error(ApiKey::ListOffsets, answer.error_code);
                let named = |id: &&TopicIdPartition| {
                    id.partition == answer.partition_index
                        && api.model.topic(id.topic_id).is_some_and(|known| known.name == topic.name)
                };
                let Some(id) = context.keys().find(named).copied() else { continue };
                if let Some(position) = self.positions.get_mut(&id)
                    && api.model.is_damaged(id.topic_id)
                {
                    position.offset = Some(answer.offset.max(0));
                }
                if answer.error_code != 0 || !api.model.is_live(id.topic_id) {
                    continue;
                }
                let (offset, floor) = (answer.offset, context[&id].floor);
                let bound = api.model.log(id).end_bound;
                // The request identifies the topic only by name. If that name is reused, a node that has not yet
                // learned of a deletion returns the offsets of the old topic.
                let is_reused = api.model.topic(id.topic_id).is_some_and(|topic| topic.is_reused);
                if api.model.is_cluster && is_reused && offset > bound {
                    continue;
                }
                let floor = if fetch_checks::is_current(api, id, &context[&id]) { floor } else { 0 };
                if sentinel == -1 && (offset < floor || offset > bound) {
                    api.model.violation(format!(
                        "ListOffsets says that {id} ends at {offset}; {floor} was shown before, \
                         and {bound} records were sent"
                    ));
                }
                if offset > bound {
                    let text = format!(
                        "ListOffsets {sentinel} of {id} returns {offset}; only {bound} records were sent"
                    );
                    api.model.violation(text);
                }
                if let Some(position) = self.positions.get_mut(&id)
                    && position.offset.is_none()
                {
                    position.offset = Some(offset).filter(|offset| *offset >= 0);
                    position.power_losses = api.model.power_losses;
                }
            }
        }
    }

    fn forget_session(&mut self) {
        (self.session, self.epoch) = (0, 0);
        self.positions.values_mut().for_each(|position| position.session_offset = None);
    }
}

fn name_or_id(model: &Model, id: Uuid, version: i16) -> (Str, Uuid) {
    let name = model.topic(id).map(|topic| topic.name.clone()).unwrap_or_default();
    if version >= 13 { (Str::default(), id) } else { (name, Uuid::ZERO) }
}

impl Program for Fetcher {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let mut is_new = false;
        if self.exchange.begin_connection() {
            api.connect_to_leader(&self.next_to_read(api.model));
            self.uses_session = api.random.one_in(2);
            let any_reused = api.model.topics.iter().any(|topic| topic.is_reused);
            let least = if api.model.is_cluster && any_reused { 13 } else { 4 };
            self.version = api.version(ApiKey::Fetch, least, i16::MAX);
            // Version 7 is the first with fetch sessions.
            self.uses_session &= self.version >= 7;
            self.forget_session();
            self.positions.values_mut().for_each(|position| position.high_watermark = 0);
            is_new = api.model.is_cluster && api.random.one_in(2);
        }
        if self.exchange.is_waiting() {
            return;
        }
        let before = self.positions.len();
        self.choose(api);
        if self.positions.len() < before && self.uses_session {
            self.forget_session();
        }
        if api.model.is_cluster && api.random.one_in(5) {
            // Reconnect, to reach a node that leads other partitions.
            api.close();
            return self.on_closed(api);
        }
        let lost = self
            .positions
            .iter()
            .filter(|(id, at)| at.offset.is_none() && api.model.is_led_by(id, api.machine));
        let lost: Vec<_> = lost.map(|(id, _)| *id).collect();
        if !lost.is_empty() {
            self.list_offsets(api, lost);
        } else if (is_new || api.random.one_in(20)) && !self.positions.is_empty() {
            let all = self.positions.keys().filter(|id| api.model.is_led_by(id, api.machine)).copied();
            let all = all.collect();
            self.list_offsets(api, all);
        } else if !self.positions.is_empty() {
            if api.random.one_in(60) && !api.model.faults_ended {
                // Occasionally forget the position in one partition, so that reading resumes from another offset.
                let at = api.random.below(self.positions.len() as u64) as usize;
                if let Some(position) = self.positions.values_mut().nth(at) {
                    position.offset = None;
                }
            }
            self.fetch(api);
        } else {
            api.wake_in_about(50_000);
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.exchange.answered(api, &reply, "a reader") else { return };
        match (&reply.response, pending) {
            (Response::Fetch(response), AwaitedReply::Fetch { context }) => {
                self.on_fetched(api, response, &context)
            }
            (Response::ListOffsets(response), AwaitedReply::Offsets { sentinel, context }) => {
                self.on_offsets(api, response, sentinel, &context);
            }
            _ => api.model.violation("a reader got a response to a request that it did not send"),
        }
        api.wake_in_about(5_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(20_000);
    }

    fn progress(&self, model: &Model) -> Progress {
        for (id, position) in &self.positions {
            let live = model.topic(id.topic_id).is_some_and(|topic| topic.stage == Stage::Live);
            let end = model.logs.get(id).map_or(0, |log| log.shown_end);
            let reads = position.offset >= Some(end)
                || (!model.is_lossless && model.is_cluster && position.offset.is_some());
            if live && !reads {
                let text = format!("{id} ends at {end}, the reader has reached {:?}", position.offset);
                return Progress::Stuck(text);
            }
        }
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "fetcher"
    }
}
