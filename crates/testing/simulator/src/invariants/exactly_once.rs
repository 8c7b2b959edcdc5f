//! Invariant: transactions copy their input exactly once. The input of each job is the sequence 0, 1, 2 and so on. A
//! transaction writes some of these numbers to the partitions of one topic, and commits the next number as the offset
//! of the job's group.
//!
//! A read_committed consumer must get each number once and in order, and only from transactions that the producer asked
//! to commit. The group's stable offset must reflect every transaction whose commit was acknowledged or whose records
//! were read, and must come from a transaction that the producer asked to commit. At the end of the run, the numbers
//! that were read must be exactly the numbers below that offset, which proves that each transaction was atomic.

use std::collections::{BTreeMap, BTreeSet};

use metadata::image::MetadataImage;
use types::Uuid;

use super::counts::{CHANGELOG, INPUTS, OUTPUT};
use crate::model::Model;

pub const TOPIC: &str = "copies";
pub const PARTITIONS: i64 = 3;
pub const JOBS: i64 = 3;

/// The content of one record in the exactly-once workload: an input number, with the job and the transaction that
/// copied it.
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
    /// Whether this run includes transactional clients.
    pub is_used: bool,
    /// Whether the required topics exist, so that the transactional producers can start.
    pub is_ready: bool,
    /// True if no crash in this run can lose acknowledged records of these topics. Otherwise transactions give no
    /// guarantees, and they are not checked.
    pub is_checked: bool,
    /// The id of each topic, by name.
    pub topic_ids: BTreeMap<String, Uuid>,
    /// Topic id and number of partitions of `__transaction_state`.
    pub state_topic: Option<(Uuid, i32)>,
    pub last_transaction: i64,
    pub asked_to_commit: BTreeSet<i64>,
    /// The job and the offset of each transaction in `asked_to_commit`.
    pub asked_offsets: BTreeSet<(i64, i64)>,
    /// The copy jobs that have committed a transaction since fault injection ended.
    pub recovered_jobs: BTreeSet<i64>,
    /// For each job, the number below which all its numbers are known to be committed.
    committed_ends: BTreeMap<i64, i64>,
}

impl ExactlyOnce {
    pub fn update_topics(&mut self, image: &MetadataImage) {
        let names = [TOPIC, CHANGELOG, OUTPUT].into_iter().chain(INPUTS);
        self.topic_ids =
            names.filter_map(|name| Some((name.to_owned(), image.topics.by_name(name)?.id))).collect();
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

/// Reports a violation, unless transactions are not checked in this run (see `is_checked`).
pub fn violation(model: &mut Model, text: String) {
    if model.exactly_once.is_checked {
        model.violation(text);
    }
}

/// Checks a record that a read_committed consumer has received. `expected` is the job's next number in this partition.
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

/// Checks that the stable offset fetched for a job's group is at least `floor`, the job's `committed_end` when the
/// request was sent, and that the job has asked to commit it.
pub fn check_offset(model: &mut Model, job: i64, offset: i64, floor: i64) {
    if offset < floor {
        violation(
            model,
            format!("job {job} has the stable offset {offset}, but it has committed up to {floor}"),
        );
    } else if offset > 0 && !model.exactly_once.asked_offsets.contains(&(job, offset)) {
        violation(model, format!("job {job} has the stable offset {offset}, but has not asked to commit it"));
    }
    model.exactly_once.on_committed(job, offset);
}
