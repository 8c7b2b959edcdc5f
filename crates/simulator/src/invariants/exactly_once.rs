//! Transactions copy exactly once. The input of each job is the numbers from 0 on. A transaction writes some numbers
//! to the partitions of one topic, and commits the next number as the offset of the job's group.
//!
//! A reader of committed records gets each number once and in order, and only from transactions that their producer
//! asked to commit. A stable offset covers every commit that was acknowledged or read. At the end the numbers that were
//! read are exactly those below the offset, so each transaction was all or nothing.

use std::collections::{BTreeMap, BTreeSet};

use metadata::image::MetadataImage;
use types::Uuid;

use crate::model::Model;

pub const TOPIC: &str = "copies";
pub const PARTITIONS: i64 = 3;
pub const JOBS: i64 = 3;

/// The content of one record.
#[derive(Clone, Copy, Debug)]
pub struct CopiedNumber {
    pub job: i64,
    pub number: i64,
    pub transaction: i64,
}

impl CopiedNumber {
    pub fn encode(self) -> Vec<u8> {
        [self.job, self.number, self.transaction].map(i64::to_be_bytes).concat()
    }

    pub fn decode(bytes: &[u8]) -> Option<CopiedNumber> {
        let fields: [[u8; 8]; 3] = bytes.as_chunks().0.try_into().ok()?;
        let [job, number, transaction] = fields.map(i64::from_be_bytes);
        Some(CopiedNumber { job, number, transaction })
    }
}

#[derive(Default)]
pub struct ExactlyOnce {
    /// The run has clients with transactions.
    pub is_used: bool,
    /// The topics exist, so the copiers can begin.
    pub is_ready: bool,
    /// No crash loses acknowledged records of the topics. Otherwise transactions promise nothing.
    pub is_checked: bool,
    pub topic_id: Option<Uuid>,
    /// Topic id and number of partitions of `__transaction_state`.
    pub state_topic: Option<(Uuid, i32)>,
    pub last_transaction: i64,
    pub asked_to_commit: BTreeSet<i64>,
    /// The jobs with a commit after the end of the faults.
    pub recovered_jobs: BTreeSet<i64>,
    /// The numbers of each job below this one are known to be committed.
    committed_ends: BTreeMap<i64, i64>,
}

impl ExactlyOnce {
    pub fn update_topics(&mut self, image: &MetadataImage) {
        self.topic_id = image.topics.by_name(TOPIC).map(|topic| topic.id);
        let state = image.topics.by_name("__transaction_state");
        self.state_topic = state.map(|topic| (topic.id, topic.partitions.len() as i32));
    }

    pub fn committed_end(&self, job: i64) -> i64 {
        self.committed_ends.get(&job).copied().unwrap_or(0)
    }

    pub fn on_committed(&mut self, job: i64, end: i64) {
        self.committed_ends.insert(job, end.max(self.committed_end(job)));
    }
}

/// Reports a violation, if the run promises anything about transactions.
pub fn violation(model: &mut Model, text: String) {
    if model.exactly_once.is_checked {
        model.violation(text);
    }
}

/// Checks a record that a reader of committed records has got. `expected` is the job's next number in the partition.
pub fn check_read(model: &mut Model, copy: CopiedNumber, expected: i64) {
    if !model.exactly_once.asked_to_commit.contains(&copy.transaction) {
        violation(
            model,
            format!("{copy:?} was read as committed, but its producer has not asked for a commit"),
        );
    } else if copy.number != expected {
        violation(model, format!("{copy:?} was read as committed, but the next number is {expected}"));
    }
    model.exactly_once.on_committed(copy.job, copy.number + 1);
}

/// Checks a stable offset. `floor` is the job's `committed_end` when the request was sent.
pub fn check_offset(model: &mut Model, job: i64, offset: i64, floor: i64) {
    if offset < floor {
        violation(
            model,
            format!("job {job} has the stable offset {offset}, but it has committed up to {floor}"),
        );
    }
    model.exactly_once.on_committed(job, offset);
}
