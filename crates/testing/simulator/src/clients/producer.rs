//! A producer with several requests in flight, each with batches for several partitions. An idempotent producer retries
//! its batches in order, reconnecting if necessary, until they are acknowledged. Sometimes it instead abandons batches
//! whose response was lost, and continues with the next producer epoch. A non-idempotent producer always abandons a
//! batch that gets no response.

mod epochs;
mod lane;
pub mod over_quota;

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::{InitProducerIdRequest, ProduceRequest};
use protocol::{ApiKey, ErrorCode, Response};
use types::TopicIdPartition;

use lane::{Lane, Queued};

use super::Program;
use crate::commands::{ClientContext, Reply};
use crate::content::{self, ProducerSequence};
use crate::invariants::liveness::Progress;
use crate::invariants::{contents, response_times, timestamps};
use crate::model::{Model, Sent};

/// The maximum number of in-flight batches per partition, as in Kafka's Java client.
const IN_FLIGHT_MAX: usize = 5;

pub struct Producer {
    idempotent: bool,
    acks: i16,
    /// How much the producer's clock differs from the clocks of the other clients.
    clock_error_ms: Option<i64>,
    identity: Option<(i64, i16)>,
    connected: bool,
    asking: bool,
    /// The producer id and epoch that this producer most recently abandoned.
    dropped_identity: Option<(i64, i16)>,
    lanes: BTreeMap<TopicIdPartition, Lane>,
    /// Batches from earlier producer epochs that the producer has stopped retrying.
    given_up: Vec<(TopicIdPartition, u32)>,
    /// Batches from earlier producer epochs that were deliberately sent again, to imitate a request delayed in the
    /// network.
    late: BTreeSet<u32>,
    /// Until this time the producer does not connect.
    silent_until: u64,
    requests: BTreeMap<i32, Vec<(TopicIdPartition, u32)>>,
    /// Batches sent with acks=0 on this connection.
    unacknowledged: Vec<u32>,
    /// Whether the node might reject one of the acks=0 batches in `unacknowledged`. If it does, it closes the
    /// connection and drops all later requests.
    may_be_refused: bool,
    power_losses: u64,
    saw_storage_error: bool,
    faults_ended: bool,
    acknowledged_after_faults: u64,
}

impl Producer {
    pub fn new(idempotent: bool, acks: i16) -> Producer {
        Producer {
            idempotent,
            acks,
            clock_error_ms: None,
            identity: None,
            connected: false,
            asking: false,
            dropped_identity: None,
            lanes: BTreeMap::new(),
            given_up: Vec::new(),
            late: BTreeSet::new(),
            silent_until: 0,
            requests: BTreeMap::new(),
            unacknowledged: Vec::new(),
            may_be_refused: false,
            power_losses: 0,
            saw_storage_error: false,
            faults_ended: false,
            acknowledged_after_faults: 0,
        }
    }

    fn make_batches(&mut self, api: &mut ClientContext<'_>) {
        let live = api.model.live_topics();
        // A cluster may need nearly all the time for producing to recover, so the first success is awaited beyond it.
        let has_recovered = self.acks == 0 || self.acknowledged_after_faults > 0;
        if live.is_empty() || api.model.producing_ended && has_recovered {
            return;
        }
        let clock_error_ms =
            *self.clock_error_ms.get_or_insert_with(|| api.random.clone().below(6000) as i64 - 3000);
        for _ in 0..1 + api.random.below(4) {
            let topic = &api.model.topics[live[api.random.below(live.len() as u64) as usize]];
            let partition = api.random.below(topic.partitions.max(1) as u64) as i32;
            let id = TopicIdPartition { topic_id: topic.id, partition };
            let settings = topic.settings;
            let lane = self.lanes.entry(id).or_default();
            if lane.is_full() {
                continue;
            }
            let most = if api.random.one_in(10) { 100 } else { 6 };
            let count = 1 + api.random.below(most) as u32;
            let number = api.model.sent.len() as u32;
            let sequence = match (self.idempotent, self.identity) {
                (true, Some((id, epoch))) => {
                    if lane.epoch != epoch && lane.queue.is_empty() {
                        lane.begin_epoch(epoch);
                    }
                    ProducerSequence { id, epoch: lane.epoch, base_sequence: lane.next_sequence }
                }
                _ => ProducerSequence::NOT_IDEMPOTENT,
            };
            let bytes = content::batch(number, count, sequence, api.wall_ms + clock_error_ms, api.random);
            let producer = self.idempotent.then_some((sequence.id as usize, lane.next_place));
            lane.next_sequence += count as i32;
            lane.next_place += 1;
            let restarts = api.model.restarts;
            lane.queue.push_back(Queued { number, in_flight: false, retry_at: None, restarts, sent: 0 });
            api.model.sent.push(Sent {
                partition: id,
                settings,
                bytes,
                count,
                producer,
                offset: None,
                acknowledged_at: None,
                append_time: None,
            });
        }
    }

    fn send(&mut self, api: &mut ClientContext<'_>) {
        while self.requests.len() < IN_FLIGHT_MAX {
            let led = |id: &TopicIdPartition| api.model.is_led_by(id, api.machine);
            let ready = self.lanes.iter().filter(|(id, _)| led(id));
            let ready = ready.filter_map(|(id, lane)| Some((*id, lane.sendable()?)));
            let mut chosen: Vec<(TopicIdPartition, usize)> = ready.collect();
            let most = 1 + api.random.below(4) as usize;
            chosen.truncate(most);
            if chosen.is_empty() {
                return;
            }
            let mut batches = Vec::new();
            for (id, at) in chosen {
                let Some(queued) = self.lanes.get_mut(&id).and_then(|lane| lane.queue.get_mut(at)) else {
                    continue;
                };
                queued.in_flight = true;
                queued.sent += 1;
                batches.push((id, queued.number));
            }
            self.send_request(api, batches);
        }
    }

    fn send_request(&mut self, api: &mut ClientContext<'_>, batches: Vec<(TopicIdPartition, u32)>) {
        let is_reused = |(id, _): &(TopicIdPartition, u32)| {
            api.model.topic(id.topic_id).is_some_and(|topic| topic.is_reused)
        };
        // A reused topic name is ambiguous, so it needs topic ids (version 13). Idempotent producers use at least
        // version 7, the first with zstd.
        let least = match self.idempotent {
            _ if batches.iter().any(is_reused) => 13,
            true => 7,
            false => 3,
        };
        let version = api.version(ApiKey::Produce, least, i16::MAX);
        let mut topics: Vec<TopicProduceData> = Vec::new();
        for (id, number) in &batches {
            let sent = &api.model.sent[*number as usize];
            let (records, place) = (sent.count, sent.producer);
            api.log_line(|| format!("sends {id} batch {number}, {records} records, {place:?}, v{version}"));
            let sent = &api.model.sent[*number as usize];
            let data = PartitionProduceData { index: id.partition, records: Some(sent.bytes.clone()) };
            let count = i64::from(sent.count);
            api.model.log(*id).end_bound += count;
            let Some(topic) = api.model.topic(id.topic_id) else { continue };
            let (name, topic_id) = match version {
                13.. => (Default::default(), topic.id),
                _ => (topic.name.clone(), Default::default()),
            };
            match topics.iter_mut().find(|other| other.name == name && other.topic_id == topic_id) {
                Some(topic) => topic.partition_data.push(data),
                None => topics.push(TopicProduceData { name, topic_id, partition_data: vec![data] }),
            }
        }
        let acks = self.acks;
        // Followers cannot replicate a damaged log, so a produce to such a log waits until it times out. Use a short
        // timeout in a cluster, so that this does not delay other requests for long.
        let timeout_ms = if api.model.is_cluster { 5_000 } else { 20_000 };
        let request = ProduceRequest { transactional_id: None, acks, timeout_ms, topic_data: topics };
        let correlation = api.send(version, request);
        if acks == 0 {
            for (id, number) in batches {
                self.forget(&id, number);
                // Note whether the node might reject this batch, for its size or for a codec that this Produce version
                // does not support.
                let sent = &api.model.sent[number as usize];
                self.may_be_refused |= version < 7 || sent.bytes.len() >= 1000;
                if api.is_connected && !sent.settings.deletes_old_records {
                    self.unacknowledged.push(number);
                }
            }
            return;
        }
        self.requests.insert(correlation, batches);
    }

    /// Sometimes closes the connection, or only its sending side, right after the requests were sent. Returns true if
    /// the whole connection is closed.
    fn maybe_close(&mut self, api: &mut ClientContext<'_>) -> bool {
        let closes = !self.idempotent && self.acks == 0 && api.random.one_in(10);
        if closes && api.is_connected {
            if self.faults_ended && !self.may_be_refused {
                let restarts = api.model.restarts;
                api.model
                    .sent_without_acks
                    .extend(self.unacknowledged.drain(..).map(|number| (number, restarts)));
            }
            api.close();
            self.on_closed(api);
            return true;
        }
        if self.acks != 0 && api.random.one_in(60) {
            api.close_sending();
        }
        // Occasionally close the connection without waiting for the in-flight requests.
        let gives_up = self.idempotent && !self.faults_ended;
        if gives_up && !self.requests.is_empty() && api.random.one_in(60) {
            api.close();
            self.on_closed(api);
            return true;
        }
        // If batches are queued for partitions that the connected node does not lead, occasionally close the connection
        // to try another node.
        let led = |id: &TopicIdPartition| api.model.is_led_by(id, api.machine);
        let waits = self.lanes.iter().any(|(id, lane)| !lane.queue.is_empty() && !led(id));
        if api.model.is_cluster && waits && api.random.one_in(4) && self.requests.is_empty() {
            api.close();
            self.on_closed(api);
            return true;
        }
        false
    }

    /// Removes a batch from its partition's queue. Returns false if it was not queued.
    fn forget(&mut self, id: &TopicIdPartition, number: u32) -> bool {
        let Some(lane) = self.lanes.get_mut(id) else { return false };
        let before = lane.queue.len();
        lane.queue.retain(|queued| queued.number != number);
        lane.queue.len() < before
    }

    fn on_produced(&mut self, api: &mut ClientContext<'_>, reply: &Reply) {
        let Response::Produce(response) = &reply.response else { return };
        let errors = response.responses.iter().flat_map(|topic| &topic.partition_responses);
        if api.model.is_cluster && errors.into_iter().all(|answer| answer.error_code == 0) {
            response_times::check_produce(api.model, reply.sent_at, api.now);
        }
        let mut batches = self.requests.remove(&reply.correlation).unwrap_or_default();
        for topic in &response.responses {
            for answer in &topic.partition_responses {
                let found = batches.iter().position(|(id, _)| {
                    let known = api.model.topic(id.topic_id);
                    let same = known.is_some_and(|known| match reply.version {
                        13.. => known.id == topic.topic_id,
                        _ => known.name == topic.name,
                    });
                    same && id.partition == answer.index
                });
                match found {
                    Some(at) => {
                        let (id, number) = batches.swap_remove(at);
                        self.on_answer(api, id, number, answer, reply.sent_at);
                    }
                    None => {
                        let text = "the answer to Produce has a partition that was not in the request";
                        api.model.violation(text);
                    }
                }
            }
        }
        if !batches.is_empty() {
            api.model.violation(format!("the answer to Produce lacks the partitions of {batches:?}"));
        }
    }

    fn on_answer(
        &mut self,
        api: &mut ClientContext<'_>,
        id: TopicIdPartition,
        number: u32,
        answer: &PartitionProduceResponse,
        sent_at: u64,
    ) {
        api.count_error(ApiKey::Produce, answer.error_code);
        let (code, base) = (ErrorCode::from(answer.error_code), answer.base_offset);
        api.log_line(|| format!("gets for {id} batch {number}: {code} at {base}"));
        self.saw_storage_error |= answer.error_code == ErrorCode::KafkaStorageError.code();
        if self.late.remove(&number) {
            self.check_late(api, id, number, code);
        }
        if answer.error_code == 0 {
            if self.forget(&id, number)
                && let Some(lane) = self.lanes.get_mut(&id)
            {
                lane.is_known = true;
            }
            self.acknowledged(api, id, (answer.base_offset, number), sent_at);
            return self.check_append_time(api, id, number, answer.log_append_time_ms);
        }
        // The batch may already have been discarded, together with a producer id that the producer has abandoned.
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        let Some(at) = lane.queue.iter().position(|queued| queued.number == number) else { return };
        if !self.idempotent || !api.model.is_live(id.topic_id) {
            lane.queue.remove(at);
            return;
        }
        if code == ErrorCode::OutOfOrderSequenceNumber {
            let first_sequence = content::base_sequence(&api.model.sent[number as usize].bytes);
            if first_sequence == 0 && lane.queue[at].sent == 1 {
                let epoch = lane.epoch;
                api.model.violation(format!(
                    "{id}: the first batch of producer epoch {epoch}, {number}, is refused"
                ));
            }
            lane.queue[at].sent -= 1;
        }
        match code {
            ErrorCode::OutOfOrderSequenceNumber if at > 0 => lane.queue[at].in_flight = false,
            // An earlier attempt has already appended the batch, at an offset that the producer does not know.
            ErrorCode::DuplicateSequenceNumber => {
                lane.queue.remove(at);
                self.on_duplicate(api, id, number, sent_at);
            }
            ErrorCode::OutOfOrderSequenceNumber => {
                let sent = &api.model.sent[number as usize];
                let (loses, place) =
                    (sent.settings.deletes_old_records, sent.producer.map_or(0, |(_, place)| place));
                // There are two legitimate reasons for the node to refuse a sequence number. First, a full disk may
                // have rejected this batch but accepted a smaller, later one, and the response with the disk error may
                // have been lost. Second, the node may have restarted, after which its log remembers only the last
                // batch of each producer, as in Kafka.
                let was_restarted =
                    api.model.restarts != lane.queue[at].restarts && lane.next_place > place + 1;
                // in a cluster, a leader change loses batches that only one replica has acknowledged
                let forgets = loses || was_restarted || !lane.is_known;
                let excused = forgets || self.saw_storage_error || api.model.is_cluster;
                if api.model.power_losses == self.power_losses && !excused {
                    let text = format!(
                        "{id}: the sequence number of batch {number} is refused although nothing was lost"
                    );
                    api.model.violation(text);
                }
                self.continue_after_refusal(api, id);
            }
            // These errors are expected if a clock has jumped, or if the segment size is now smaller than the batch.
            // Drop the batch.
            ErrorCode::InvalidTimestamp | ErrorCode::RecordListTooLarge => {
                lane.queue.remove(at);
                self.continue_after_refusal(api, id);
            }
            code if code.is_retriable() || code == ErrorCode::UnknownTopicId => {
                lane.queue[at].in_flight = false
            }
            code => {
                let message = &answer.error_message;
                let text = format!("{id}: batch {number} is refused with {code}: {message:?}");
                api.model.violation(text);
            }
        }
    }

    fn acknowledged(
        &mut self,
        api: &mut ClientContext<'_>,
        id: TopicIdPartition,
        (base, number): (i64, u32),
        sent_at: u64,
    ) {
        if !api.model.is_live(id.topic_id) {
            return;
        }
        let sent = &mut api.model.sent[number as usize];
        if !api.model.is_cluster || self.acks == -1 {
            sent.acknowledged_at.get_or_insert(api.now);
        }
        let (count, flushed) = (i64::from(sent.count), sent.settings.flushed);
        api.coverage.acknowledged_records += count as u64;
        if !api.model.is_cluster || self.acks == -1 {
            contents::place(api.model, id, base, number, "acknowledgement");
        } else {
            let found = api.model.planned_elections.on_acknowledged(id, api.machine, sent_at, base + count);
            api.model.violations.extend(found.err());
            if flushed && api.model.has_safe_defaults {
                let found = api.model.replica_progress.check_acks_1(id, base + count);
                api.model.violations.extend(found.err());
            }
        }
        if let Some(promise) = self.promise(api.model, number) {
            api.model.survival.acknowledged(id, (base, number), promise, sent_at);
        }
        if flushed {
            let log = api.model.log(id);
            log.synced_end = log.synced_end.max(base + count);
        }
        self.acknowledged_after_faults += u64::from(self.faults_ended);
    }

    fn check_append_time(&self, api: &mut ClientContext<'_>, id: TopicIdPartition, number: u32, told: i64) {
        // in a cluster, a leader change loses batches that only one replica has acknowledged
        let is_stable = !api.model.is_cluster || api.model.is_lossless && self.acks == -1;
        if is_stable && api.model.is_live(id.topic_id) {
            timestamps::acknowledged(api.model, number, told);
        }
    }

    /// Handles DUPLICATE_SEQUENCE_NUMBER by recording that the batch is in the log at an unknown offset.
    fn on_duplicate(&mut self, api: &mut ClientContext<'_>, id: TopicIdPartition, number: u32, sent_at: u64) {
        if let Some(promise) = self.promise(api.model, number) {
            api.model.survival.acknowledged_duplicate(id, number, promise, sent_at);
            api.model.log(id).duplicates.insert(number);
        }
        self.acknowledged_after_faults += u64::from(self.faults_ended);
    }

    /// The guarantee that an acks=all acknowledgement gives for this batch: whether the batch is flushed to disk, and
    /// how many replicas must be in sync. `None` if the acknowledgement only guarantees that the batch is in the
    /// leader's log.
    fn promise(&self, model: &Model, number: u32) -> Option<(bool, usize)> {
        let settings = model.sent[number as usize].settings;
        (model.is_cluster && self.acks == -1).then_some((settings.flushed, settings.min_in_sync))
    }
}

impl Program for Producer {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        self.lanes.retain(|id, _| api.model.is_live(id.topic_id));
        self.lanes.values_mut().for_each(|lane| lane.retry_lost(api.now));
        if api.now < self.silent_until {
            return api.wake_in(self.silent_until - api.now);
        }
        if !self.connected {
            self.connected = true;
            let waiting = self.lanes.iter().filter(|(_, lane)| !lane.queue.is_empty());
            let mut waiting: Vec<TopicIdPartition> = waiting.map(|(id, _)| *id).collect();
            // Even if no batch is queued, connect to the leader of one of the producer's partitions. A single node may
            // lead all of them, in which case a connection to any other node would be useless.
            if waiting.is_empty() && self.faults_ended {
                waiting.extend(self.lanes.keys());
            }
            api.connect_to_leader(&waiting);
        }
        if self.idempotent && self.identity.is_none() {
            if !self.asking {
                self.asking = true;
                // From version 3 on, a producer may include its previous id and epoch. Without a transactional id, it
                // gets a new id regardless.
                let (producer_id, producer_epoch) = self.dropped_identity.take().unwrap_or((-1, -1));
                let least = if producer_id >= 0 { 3 } else { 0 };
                let version = api.version(ApiKey::InitProducerId, least, 5);
                let request = InitProducerIdRequest {
                    transactional_id: None,
                    producer_id,
                    producer_epoch,
                    transaction_timeout_ms: 1000,
                    ..Default::default()
                };
                api.send(version, request);
            }
            return api.wake_in_about(100_000);
        }
        self.make_batches(api);
        self.send(api);
        self.maybe_send_late(api);
        if self.maybe_close(api) {
            return;
        }
        let delay = if api.random.one_in(8) { 200_000 } else { 15_000 };
        api.wake_in_about(delay);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        match &reply.response {
            Response::Produce(_) => {
                self.on_produced(api, &reply);
                if self.identity.is_some() || !self.idempotent {
                    self.send(api);
                }
            }
            Response::InitProducerId(granted) => {
                self.asking = false;
                api.count_error(ApiKey::InitProducerId, granted.error_code);
                if granted.error_code == 0 {
                    self.identity = Some((granted.producer_id, granted.producer_epoch));
                    self.power_losses = api.model.power_losses;
                    self.saw_storage_error = false;
                    self.lanes.clear();
                    super::fetch_checks::unique_producer(api, granted.producer_id);
                }
            }
            _ => api.model.violation("a producer got a response to a request that it did not send"),
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.connected = false;
        self.asking = false;
        self.unacknowledged.clear();
        self.may_be_refused = false;
        self.requests.clear();
        self.late.clear();
        let continues = api.model.is_cluster && !self.faults_ended && api.random.one_in(3);
        let until = api.now + 100_000 + api.random.below(3_000_000);
        for lane in self.lanes.values_mut() {
            match self.idempotent {
                true if continues => {
                    let under_way = lane.queue.iter_mut().filter(|queued| queued.in_flight);
                    under_way.for_each(|queued| queued.retry_at = queued.retry_at.or(Some(until)));
                }
                true => lane.queue.iter_mut().for_each(|queued| {
                    (queued.retry_at, queued.in_flight) = (None, false);
                }),
                false => lane.queue.clear(),
            }
        }
        self.maybe_give_up(api);
        // Sometimes the producer pauses for long enough that the node may have restarted by the time the batches are
        // retried.
        if self.idempotent && !self.faults_ended && api.random.one_in(6) {
            self.silent_until = api.now + 300_000 + api.random.below(4_000_000);
        }
        api.wake_in_about(20_000);
    }

    fn on_faults_ended(&mut self) {
        (self.faults_ended, self.silent_until) = (true, 0);
    }

    fn progress(&self, model: &Model) -> Progress {
        if self.acks != 0 && self.acknowledged_after_faults == 0 {
            return Progress::Stuck("no batch was acknowledged since the faults ended".into());
        }
        let waiting =
            self.lanes.iter().find(|(id, lane)| !lane.queue.is_empty() && model.is_live(id.topic_id));
        match waiting {
            Some((id, lane)) if self.acks != 0 => {
                Progress::Stuck(format!("{} batches for {id} have no answer", lane.queue.len()))
            }
            _ => Progress::Good,
        }
    }

    fn name(&self) -> &'static str {
        "producer"
    }
}
