//! Creates the copiers' topics, and then alternates between reading their committed records and fetching their stable
//! offsets. Sometimes it rereads a partition from the beginning, in order to check the log after recovery and
//! compaction as well.

use std::collections::BTreeSet;

use protocol::messages::fetch_response::PartitionData;
use protocol::{ApiKey, Response};
use records::Batches;
use records::control::ControlType;

use super::requests::{self, OffsetQuestion};
use super::router::{REQUEST_TIMEOUT, Router, Target};
use crate::clients::stray_batches::committed_fetch;
use crate::clients::{Program, fetch_checks};
use crate::commands::{ClientContext, Reply};
use crate::invariants::exactly_once::{self, CopiedNumber, JOBS, PARTITIONS, TOPIC};
use crate::invariants::liveness::Progress;
use crate::model::Model;

/// The reader's progress in one output partition.
#[derive(Clone, Copy, Default)]
struct Position {
    offset: i64,
    /// For each copy job, how many of its records have been read from this partition.
    counts: [i64; JOBS as usize],
    last_stable_offset: i64,
    high_watermark: i64,
    /// The leader epoch and the value of `Model::restarts` at the time the last fetch was served. `None` unless both
    /// are known for certain.
    leadership: Option<(i32, u64)>,
}

#[derive(Default)]
pub struct CommittedReader {
    router: Router,
    asked: Option<Target>,
    /// The leader epoch and `Model::restarts` at the time the in-flight request was sent, as in `Position::leadership`.
    leadership: Option<(i32, u64)>,
    turns: i64,
    offset_question: OffsetQuestion,
    positions: [Position; PARTITIONS as usize],
    /// For each copy job, the stable offset that OffsetFetch last returned for its group.
    offsets: [Option<i64>; JOBS as usize],
}

/// The leader epoch of the connected node for `target`, and `Model::restarts`. `None` if a newer leader exists.
pub(super) fn leadership(api: &ClientContext<'_>, target: Target) -> Option<(i32, u64)> {
    let epoch =
        if api.model.is_cluster { fetch_checks::epoch_of(api, target.partition(api.model)?)? } else { 0 };
    Some((epoch, api.model.restarts))
}

impl CommittedReader {
    fn send(&mut self, api: &mut ClientContext<'_>) {
        self.turns += 1;
        let (round, index) = (self.turns / (PARTITIONS + 1), self.turns % (PARTITIONS + 1));
        let target = match index {
            _ if !api.model.exactly_once.is_ready => Target::AnyNode,
            PARTITIONS => Target::Group(round % JOBS),
            _ => Target::Leader(index),
        };
        self.router.connect(api, target);
        (self.asked, self.leadership) = (Some(target), leadership(api, target));
        match target {
            Target::Group(job) => self.offset_question = OffsetQuestion::send(api, job),
            Target::Leader(_) => {
                let position = &mut self.positions[index as usize];
                let is_hurried = api.model.producing_ended;
                if !api.model.faults_ended && api.random.one_in(30) {
                    (position.offset, position.counts) = Default::default();
                }
                let max_bytes = if !is_hurried && api.random.one_in(3) { 300 } else { 1 << 20 };
                api.send(12, committed_fetch(TOPIC, index as i32, position.offset, max_bytes));
            }
            _ => requests::create_topics(api, &[TOPIC], 1024),
        }
        api.wake_in(REQUEST_TIMEOUT);
    }

    fn on_fetched(&mut self, api: &mut ClientContext<'_>, partition: i64, data: &PartitionData) {
        let position = &mut self.positions[partition as usize];
        let current = leadership(api, Target::Leader(partition)).filter(|now| Some(*now) == self.leadership);
        let (before, now) = (position.last_stable_offset, data.last_stable_offset);
        if current.is_some() && current == position.leadership && now < before {
            let text =
                format!("the last stable offset of {TOPIC}-{partition} went back from {before} to {now}");
            exactly_once::violation(api.model, text);
        }
        (position.leadership, position.last_stable_offset, position.high_watermark) =
            (current, now, data.high_watermark);
        for (_, value) in committed_records(data, &mut position.offset) {
            if value == requests::PLAIN_RECORD {
                continue;
            }
            let copy = CopiedNumber::decode(&value).expect("a copier wrote the record");
            let count = &mut position.counts[copy.job as usize];
            exactly_once::check_read(api.model, copy, partition + *count * PARTITIONS);
            *count += 1;
        }
    }
}

/// Returns the offsets and values that a read_committed consumer would deliver, and advances `offset` past the batches.
pub fn committed_records(data: &PartitionData, offset: &mut i64) -> Vec<(i64, Vec<u8>)> {
    let mut listed: Vec<_> = data.aborted_transactions.iter().flatten().collect();
    let (mut aborting, mut values) = (BTreeSet::new(), Vec::new());
    let bytes = data.records.bytes().unwrap_or_default();
    for batch in Batches::new(&bytes).map_while(Result::ok).take_while(|batch| batch.verify_crc().is_ok()) {
        let begun = listed.extract_if(.., |aborted| aborted.first_offset <= batch.last_offset().0);
        aborting.extend(begun.map(|aborted| aborted.producer_id));
        for record in batch.records(batch.payload()).flatten() {
            if batch.is_control() {
                if record.key.is_some_and(|key| matches!(ControlType::from_key(key), Ok(ControlType::Abort)))
                {
                    aborting.remove(&batch.producer_id().0);
                }
            } else if record.offset.0 >= *offset && !aborting.contains(&batch.producer_id().0) {
                values.push((record.offset.0, record.value.unwrap_or_default().to_vec()));
            }
        }
        *offset = batch.next_offset().0;
    }
    values
}

impl Program for CommittedReader {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if let Some(unanswered) = self.asked {
            self.router.close(api);
            self.router.forget(unanswered);
        }
        self.send(api);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let target = self.asked.take().expect("a request was sent");
        self.router.forget(target);
        match (target, &reply.response) {
            (Target::Group(job), Response::OffsetFetch(response)) => {
                self.offsets[job as usize] =
                    self.offset_question.check(api, response).or(self.offsets[job as usize]);
            }
            (Target::Leader(partition), Response::Fetch(response)) => {
                for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
                    api.count_error(ApiKey::Fetch, data.error_code);
                    if data.error_code == 0 {
                        self.on_fetched(api, partition, data);
                    }
                }
            }
            (_, Response::CreateTopics(response)) => requests::on_created(api, response),
            _ => api.model.violation("the reader of copies got an answer to a request that it did not send"),
        }
        api.wake_in_about(if api.model.exactly_once.is_ready { 40_000 } else { 3_000 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.router.on_closed();
        if let Some(unanswered) = self.asked.take() {
            self.router.forget(unanswered);
        }
        api.wake_in_about(10_000);
    }

    fn progress(&self, model: &Model) -> Progress {
        if !model.exactly_once.is_checked {
            return Progress::Good;
        }
        for (index, Position { last_stable_offset, high_watermark, .. }) in self.positions.iter().enumerate()
        {
            if last_stable_offset != high_watermark {
                return Progress::Stuck(format!(
                    "a transaction holds {TOPIC}-{index} at {last_stable_offset} of {high_watermark}"
                ));
            }
        }
        for (job, offset) in self.offsets.iter().enumerate() {
            let read: i64 = self.positions.iter().map(|position| position.counts[job]).sum();
            if *offset != Some(read) || read != model.exactly_once.committed_end(job as i64) {
                return Progress::Stuck(format!(
                    "job {job} has {read} committed records and the offset {offset:?}"
                ));
            }
        }
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "reader of copies"
    }
}
