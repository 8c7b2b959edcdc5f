//! Sets the queue up. Then it takes turns: it produces jobs, reads the dead letters, sends the heartbeats of a member
//! so that the group gets its state, and asks for the group's lag.

use protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use protocol::{ApiKey, ErrorCode, Response};
use records::{BatchBuilder, BatchOptions, Batches, RecordHeader};

use super::{Line, jobs_partition, report, setup};
use crate::clients::Program;
use crate::clients::stray_batches::committed_fetch;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::invariants::queues::{DEAD_LETTER_TOPIC, GROUP, PARTITIONS, TOPIC, check_letter_texts};
use crate::model::Model;

#[derive(Clone, Copy, Debug)]
enum Step {
    CreateInternalTopics,
    Configure,
    CreateTopics,
    Beat,
    Produce(i32),
    ReadLetters,
    Describe,
}

const SETUP: [Step; 3] = [Step::CreateInternalTopics, Step::Configure, Step::CreateTopics];
const ROUND: [Step; 5] = [Step::Beat, Step::Produce(0), Step::Produce(1), Step::ReadLetters, Step::Describe];
/// The number of batches after the faults. The last jobs need several seconds to become dead letters.
const LAST_BATCHES: u64 = 6;
/// The number of keys in use at a time.
const KEYS: u64 = 6;

#[derive(Default)]
pub struct Owner {
    line: Line,
    steps_set_up: usize,
    turns: usize,
    member_epoch: i32,
    assigned: usize,
    /// For each record of the batch in flight, its key and whether it has a delivery time.
    batch: Vec<(Option<u64>, bool)>,
    batches_after_faults: u64,
    /// A partition without any job has no known lag, so it still gets a batch after the last ones.
    has_jobs: [bool; PARTITIONS as usize],
    next_letter: i64,
    lag: Option<i64>,
}

impl Owner {
    fn next_step(&mut self, model: &Model) -> Step {
        if let Some(step) = SETUP.get(self.steps_set_up) {
            return *step;
        }
        self.turns += 1;
        let has_enough =
            |partition: i32| self.batches_after_faults >= LAST_BATCHES && self.has_jobs[partition as usize];
        match ROUND[self.turns % ROUND.len()] {
            Step::Produce(partition) if has_enough(partition) || model.producing_ended => Step::ReadLetters,
            step => step,
        }
    }

    fn send(&mut self, api: &mut ClientContext<'_>, step: Step) {
        let partition = match step {
            Step::Produce(partition) => jobs_partition(api, partition),
            Step::ReadLetters => api.model.queues.dead_letter_partition,
            _ => api.model.partition_of_group(GROUP),
        };
        self.line.open(api, partition);
        match step {
            Step::CreateInternalTopics => setup::create_topics(api, true),
            Step::Configure => setup::configure_group(api),
            Step::CreateTopics => setup::create_topics(api, false),
            Step::Beat => self.beat(api),
            Step::Produce(partition) => self.produce(api, partition),
            Step::ReadLetters => {
                _ = api.send(12, committed_fetch(DEAD_LETTER_TOPIC, 0, self.next_letter, 1 << 20))
            }
            Step::Describe => {
                let group = DescribeShareGroupOffsetsRequestGroup { group_id: GROUP.into(), topics: None };
                api.send(1, DescribeShareGroupOffsetsRequest { groups: vec![group] });
            }
        }
    }

    fn beat(&mut self, api: &mut ClientContext<'_>) {
        let leaves = self.member_epoch > 0 && !api.model.faults_ended && api.random.one_in(20);
        let request = ShareGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: "owner".into(),
            member_epoch: if leaves { -1 } else { self.member_epoch },
            subscribed_topic_names: Some(vec![TOPIC.into()]),
            rack_id: None,
        };
        api.send(1, request);
    }

    /// The value of a job is its delivery time, or 0.
    fn produce(&mut self, api: &mut ClientContext<'_>, index: i32) {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        // A key lasts for two batches, so that its slow jobs end within the run.
        let first_key = ((self.turns / (2 * ROUND.len())) as u64 * PARTITIONS as u64 + index as u64) * KEYS;
        self.batch.clear();
        for _ in 0..1 + api.random.below(12) {
            let has_key = api.model.queues.orders_keys && !api.random.one_in(4);
            self.batch.push((has_key.then(|| first_key + api.random.below(KEYS)), api.random.one_in(8)));
        }
        for &(key, is_delayed) in &self.batch {
            let key = key.map(u64::to_be_bytes);
            let longest_ms = if api.model.faults_ended { 500 } else { 3000 };
            let due_ms = if is_delayed { api.wall_ms + api.random.below(longest_ms) as i64 } else { 0 };
            let text = due_ms.to_string();
            let header = is_delayed
                .then_some(RecordHeader { key: b"barnabas.deliver.at", value: Some(text.as_bytes()) });
            batch
                .append(
                    api.wall_ms,
                    key.as_ref().map(|key| key.as_slice()),
                    Some(&due_ms.to_be_bytes()),
                    header.as_slice(),
                )
                .expect("a small record");
        }
        let partition_data = vec![PartitionProduceData { index, records: batch.build().ok() }];
        let topic_data = vec![TopicProduceData { name: TOPIC.into(), partition_data, ..Default::default() }];
        api.send(12, ProduceRequest { acks: -1, timeout_ms: 800, topic_data, transactional_id: None });
    }

    fn on_produced(&mut self, api: &mut ClientContext<'_>, response: &ProduceResponse) {
        for one in response.responses.iter().flat_map(|topic| &topic.partition_responses) {
            if one.error_code == 0 {
                self.batches_after_faults += u64::from(api.model.faults_ended);
                self.has_jobs[one.index as usize] = true;
                for (offset, (key, is_delayed)) in (one.base_offset..).zip(&self.batch) {
                    api.model.queues.on_produced((one.index, offset), *key, *is_delayed);
                }
            }
        }
    }

    fn on_beat(&mut self, api: &mut ClientContext<'_>, response: &ShareGroupHeartbeatResponse) {
        api.count_error(ApiKey::ShareGroupHeartbeat, response.error_code);
        self.member_epoch = if response.error_code == 0 { response.member_epoch.max(0) } else { 0 };
        if let Some(assignment) = &response.assignment {
            self.assigned = assignment.topic_partitions.iter().map(|topic| topic.partitions.len()).sum();
        }
        if self.assigned == PARTITIONS as usize {
            api.model.queues.assigned_at.get_or_insert(api.now);
        }
    }

    fn on_letters(&mut self, api: &mut ClientContext<'_>, response: &FetchResponse) {
        let data = response.responses.iter().flat_map(|topic| &topic.partitions).next();
        let bytes = data.and_then(|data| data.records.bytes()).unwrap_or_default();
        for batch in Batches::new(&bytes).map_while(Result::ok).take_while(|batch| batch.verify_crc().is_ok())
        {
            for record in batch.records(batch.payload()).flatten() {
                let text = |name: &str| {
                    let header = record.headers.iter().find(|header| header.key == name.as_bytes());
                    header.and_then(|header| std::str::from_utf8(header.value?).ok()).unwrap_or_default()
                };
                let number =
                    |name: &str| -> i64 { text(name).parse().expect("a dead letter has this header") };
                let job = (number("__dlq.errors.partition") as i32, number("__dlq.errors.offset"));
                let count = number("__dlq.errors.delivery.count") as i16;
                api.log_line(|| format!("job {job:?}: dead letter after delivery {count}"));
                api.coverage.count("transition", "dead letter is read");
                let texts = ["__dlq.errors.topic", "__dlq.errors.group", "__dlq.errors.message"].map(text);
                report(api, check_letter_texts(job, count, texts));
                let result = api.model.queues.on_letter(record.offset.0, job, count);
                report(api, result.and(record.value.map(drop).ok_or(format!("job {job:?} was not copied"))));
            }
            self.next_letter = batch.next_offset().0;
        }
    }
}

impl Program for Owner {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let step = self.next_step(api.model);
        self.send(api, step);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.line.is_waiting = false;
        let exists = |code| matches!(ErrorCode::from(code), ErrorCode::None | ErrorCode::TopicAlreadyExists);
        match &reply.response {
            Response::CreateTopics(response) => {
                self.steps_set_up +=
                    usize::from(response.topics.iter().all(|topic| exists(topic.error_code)));
            }
            Response::IncrementalAlterConfigs(response) => {
                self.steps_set_up += usize::from(response.responses.iter().all(|one| one.error_code == 0));
            }
            Response::ShareGroupHeartbeat(response) => self.on_beat(api, response),
            Response::Produce(response) => self.on_produced(api, response),
            Response::Fetch(response) => self.on_letters(api, response),
            Response::DescribeShareGroupOffsets(response) => {
                let topics = response.groups.iter().flat_map(|group| &group.topics);
                let known = topics.flat_map(|topic| &topic.partitions).filter(|one| one.lag >= 0);
                let lags = Vec::from_iter(known.map(|one| one.lag));
                self.lag = (lags.len() == PARTITIONS as usize).then(|| lags.iter().sum()).or(self.lag);
            }
            _ => {
                api.model.violation("the owner of the queue got an answer to a request that it did not send")
            }
        }
        api.wake_in_about(if self.steps_set_up < SETUP.len() { 3_000 } else { 15_000 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.line = Line::default();
        api.wake_in_about(10_000);
    }

    fn progress(&self, model: &Model) -> Progress {
        let why = match model.queues.unfinished() {
            _ if self.steps_set_up < SETUP.len() => format!("it is at {:?}", SETUP[self.steps_set_up]),
            _ if !model.queues.is_checked => return Progress::Good,
            _ if self.assigned != PARTITIONS as usize => format!("it has {} partitions", self.assigned),
            Some(why) => why,
            None if self.lag != Some(0) && !model.queues.may_be_late() => {
                format!("the lag is {:?}", self.lag)
            }
            None => return Progress::Good,
        };
        Progress::Stuck(why)
    }

    fn name(&self) -> &'static str {
        "owner of the queue"
    }
}
