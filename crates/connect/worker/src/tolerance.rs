//! `errors.*`: whether a failed step is repeated, and whether its record is skipped.

use std::fmt::Display;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

use connect_api::{Config, Error, ErrorKind, Result};
use tokio::time::{Instant, sleep};

use crate::FailedRecord;
use crate::health::RetriedStep;
use crate::instance::Instance;
use crate::metrics::now_ms;

const FIRST_DELAY: Duration = Duration::from_millis(300);
/// The most characters of a key, a value or a message in the metrics, the log and the headers of dead letters.
const SHOWN_MAX: usize = 1000;

/// A step in the handling of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    TaskPoll,
    TaskPut,
    Transformation,
    KeyConverter,
    ValueConverter,
    HeaderConverter,
    KafkaProduce,
}

impl Stage {
    /// Kafka's name.
    pub fn name(self) -> &'static str {
        match self {
            Stage::TaskPoll => "TASK_POLL",
            Stage::TaskPut => "TASK_PUT",
            Stage::Transformation => "TRANSFORMATION",
            Stage::KeyConverter => "KEY_CONVERTER",
            Stage::ValueConverter => "VALUE_CONVERTER",
            Stage::HeaderConverter => "HEADER_CONVERTER",
            Stage::KafkaProduce => "KAFKA_PRODUCE",
        }
    }

    /// The failure of a plugin of this class in this stage.
    pub fn failure(self, class: &Arc<str>, error: Error) -> Box<Failure> {
        Box::new(Failure { stage: self, class: Arc::clone(class), error })
    }
}

/// An error with the place where it occurred.
#[derive(Clone, Debug)]
pub struct Failure {
    pub stage: Stage,
    pub class: Arc<str>,
    pub error: Error,
}

impl Failure {
    /// False if a converter has failed for a reason outside the record, such as a registry that is down. Skipping would
    /// then drop every record. A permanent error is never skipped either.
    pub fn is_of_record(&self) -> bool {
        let is_converter =
            matches!(self.stage, Stage::KeyConverter | Stage::ValueConverter | Stage::HeaderConverter);
        !self.error.is_permanent() && (!is_converter || self.error.kind() == ErrorKind::Data)
    }
}

/// The retries of one step so far. The status shows them until this is dropped.
#[derive(Default)]
pub struct Retries {
    count: u32,
    since: Option<Instant>,
    step: Option<RetriedStep>,
}

pub struct Tolerance<'a> {
    instance: &'a Instance,
    /// None retries for ever.
    retry_timeout: Option<Duration>,
    delay_max: Duration,
    /// `errors.tolerance=all`.
    pub skips: bool,
    pub logs: bool,
    has_dead_letters: bool,
    /// `errors.log.include.messages`.
    shows_records: bool,
}

impl Tolerance<'_> {
    pub fn new<'a>(instance: &'a Instance, config: &Config, has_dead_letters: bool) -> Tolerance<'a> {
        let time = |name| u64::try_from(config.integer(name)).ok().map(Duration::from_millis);
        Tolerance {
            instance,
            retry_timeout: time("errors.retry.timeout"),
            delay_max: time("errors.retry.delay.max.ms").unwrap_or_default(),
            skips: config.string("errors.tolerance") == "all",
            logs: config.boolean("errors.log.enable"),
            has_dead_letters,
            shows_records: config.boolean("errors.log.include.messages"),
        }
    }

    /// Waits and returns true if the step of a converter or a transform must be repeated.
    pub async fn wait_to_retry(&self, failure: &Failure, retries: &mut Retries) -> bool {
        let spent = retries.since.get_or_insert_with(Instant::now).elapsed();
        let left = match self.retry_timeout {
            Some(timeout) if self.instance.health.of_run().restart_hazard().is_none() => {
                timeout.saturating_sub(spent)
            }
            _ => Duration::MAX,
        };
        if !failure.error.is_retriable() || left.is_zero() {
            return false;
        }
        sleep(self.note_retry(failure, FailedRecord::default(), retries).min(left)).await;
        true
    }

    /// Counts and logs an error after which the worker tries again. Returns the delay before that.
    pub fn note_retry(&self, failure: &Failure, record: FailedRecord, retries: &mut Retries) -> Duration {
        if retries.count.is_power_of_two() || retries.count == 0 {
            self.instance.warn(format_args!("{} will be retried: {}", failure.stage.name(), failure.error));
        }
        self.instance.health.retrying(&mut retries.step, &failure.error);
        self.note(failure, record);
        self.instance.meter.update(|totals| totals.retries += 1);
        let delay = backoff::exponential(FIRST_DELAY, Duration::MAX, retries.count.min(20));
        retries.count = retries.count.saturating_add(1);
        // The random share keeps tasks that have failed together from retrying together.
        let share = 500 + (RandomState::new().hash_one(()) % 501) as u32;
        if delay <= self.delay_max {
            delay
        } else {
            (self.delay_max / 1000 * share).max(Duration::from_millis(1))
        }
    }

    /// Makes an error the task's last failure. Returns it as users see it.
    pub fn note(&self, failure: &Failure, record: FailedRecord) -> FailedRecord {
        let record = FailedRecord {
            time_ms: now_ms(),
            stage: failure.stage.name().to_owned(),
            class: failure.class.to_string(),
            error: self.text(&failure.error),
            source_partition: record.source_partition.map(|json| self.scrub_json(json)),
            source_offset: record.source_offset.map(|json| self.scrub_json(json)),
            ..record
        };
        let last = Some(record.clone());
        self.instance.meter.update(|totals| (totals.errors, totals.last_failure) = (totals.errors + 1, last));
        record
    }

    fn scrub_json(&self, mut json: serde_json::Value) -> serde_json::Value {
        for member in json.as_object_mut().into_iter().flat_map(|members| members.values_mut()) {
            if let serde_json::Value::String(text) = member {
                *text = self.instance.scrub(&text);
            }
        }
        json
    }

    /// Decides about a record that has failed for good. `Ok` skips it, and the error fails the task.
    pub fn give_up(&self, failure: &Failure, record: FailedRecord, may_skip: bool) -> Result<()> {
        let record = self.note(failure, record);
        let place = match &record {
            FailedRecord { topic: Some(topic), partition: Some(partition), offset: Some(offset), .. } => {
                format!(" for the record at offset {offset} of {topic}-{partition}")
            }
            FailedRecord { source_partition: Some(partition), source_offset: Some(offset), .. } => {
                format!(" for the record at {offset} of {partition}")
            }
            _ => String::new(),
        };
        let text = format!(
            "Executing stage '{}' with class '{}'{place}: {}",
            record.stage, record.class, record.error
        );
        if self.logs {
            let content = [("key", &record.key), ("value", &record.value)];
            let content =
                content.map(|(part, text)| text.as_ref().map(|text| format!(" The {part} is {text:?}.")));
            let content: String = content.into_iter().flatten().collect();
            tracing::error!("Error encountered in {}. {text}{content}", self.instance.subject);
        }
        if !(self.skips && may_skip && failure.is_of_record()) {
            let error = Error::failed(format_args!("Tolerance exceeded in error handler. {text}"));
            return Err(if failure.error.is_permanent() { error.permanent() } else { error });
        }
        self.instance.meter.update(|totals| totals.records_skipped += 1);
        // A record in the dead letter topic is not lost. The error may quote data, so it stays out of the status.
        if !self.has_dead_letters {
            let warning = format_args!(
                "errors.tolerance=all has dropped bad records, the first one in the stage {}. errors.log.enable=true logs each with its cause.",
                record.stage
            );
            self.instance.health.of_run().count_loss("worker.skipped", 1, warning);
        }
        Ok(())
    }

    /// A key or a value as users may see it.
    pub fn content(&self, content: impl FnOnce() -> Option<String>) -> Option<String> {
        self.shows_records.then(content).flatten().map(|text| self.text(text))
    }

    /// The start of a text, without secrets.
    pub fn text(&self, text: impl Display) -> String {
        self.instance.scrub(text).chars().take(SHOWN_MAX).collect()
    }
}
