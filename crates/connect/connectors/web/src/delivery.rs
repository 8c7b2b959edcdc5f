//! What both sinks do about failures. A sink does not sleep: it returns a retriable error, and the worker repeats the
//! `put` later. The sink then leaves out the records that are done.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use connect_api::{Config, Error, Result, SinkContext, SinkRecord, TopicPartition};

use crate::transport::Retry;

/// What becomes of a record that cannot be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behavior {
    /// As `errors.tolerance` says.
    Fail,
    Warn,
    Ignore,
}

impl Behavior {
    pub fn of(word: &str) -> Behavior {
        match word {
            "ignore" => Behavior::Ignore,
            "warn" | "log" => Behavior::Warn,
            _ => Behavior::Fail,
        }
    }
}

pub struct Delivery {
    pub context: SinkContext,
    /// `errors.tolerance=all`
    tolerates: bool,
    retry: Retry,
    /// The offsets in the current `put` that are written or skipped.
    done: BTreeMap<TopicPartition, BTreeSet<i64>>,
}

impl Delivery {
    pub fn new(config: &Config, context: SinkContext, retry: Retry) -> Delivery {
        let tolerance = config.originals().get("errors.tolerance");
        let tolerates = tolerance.is_some_and(|word| word.trim().eq_ignore_ascii_case("all"));
        Delivery { context, tolerates, retry, done: BTreeMap::new() }
    }

    pub fn is_done(&self, record: &SinkRecord) -> bool {
        self.done.get(&record.origin.partition).is_some_and(|offsets| offsets.contains(&record.origin.offset))
    }

    pub fn finish(&mut self, record: &SinkRecord) {
        self.done.entry(record.origin.partition.clone()).or_default().insert(record.origin.offset);
    }

    /// The server has taken records, so the count of retries begins again.
    pub fn note_success(&mut self) {
        self.retry.reset();
    }

    pub fn end_put(&mut self) {
        self.done.clear();
    }

    /// Another task may write these partitions before they come back.
    pub fn forget(&mut self, partitions: &[TopicPartition]) {
        self.done.retain(|partition, _| !partitions.contains(partition));
    }

    /// The error that makes the worker repeat the `put`. `None` if the retries are used up.
    pub fn again(&mut self, error: &Error, asked: Option<Duration>) -> Option<Error> {
        self.context.retry_after(self.retry.after_failure(asked)?);
        Some(Error::retriable(error))
    }

    /// Skips a record, or returns the error that fails the task. A skipped record goes to the dead letter topic if
    /// `errors.tolerance=all`. With `none` the worker would fail the task for a report.
    pub fn give_up(&mut self, record: &SinkRecord, behavior: Behavior, error: &Error) -> Result<()> {
        let error = Error::data(format_args!("{}: {error}", place_of(record)));
        if behavior == Behavior::Fail && !self.tolerates {
            return Err(error);
        }
        if behavior == Behavior::Warn {
            tracing::warn!("The connector {} skips a record. {error}", self.context.connector);
        }
        if self.tolerates {
            let reported = self.context.report(record, error);
            if behavior == Behavior::Fail {
                reported?;
            }
        }
        self.finish(record);
        Ok(())
    }
}

pub fn place_of(record: &SinkRecord) -> String {
    format!("The record at offset {} of {}", record.origin.offset, record.origin.partition)
}
