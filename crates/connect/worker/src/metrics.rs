//! What a task has done, for the console and for Prometheus. The totals outlive automatic restarts.

use std::sync::Mutex;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use crate::lock;

/// Rates cover between one and two of these.
const WINDOW: Duration = Duration::from_secs(10);

/// The numbers of one task since it came to this worker. Times are milliseconds since 1970.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TaskMetrics {
    /// The name of the connector.
    pub connector: String,
    /// The number of the task.
    pub task: u32,
    /// `source` or `sink`, or empty if the connector's class is unknown.
    pub r#type: String,
    /// The state, as in the REST API.
    pub state: String,
    /// Records that were polled from the source, or read from Kafka.
    pub records_in: u64,
    /// Records that Kafka has acknowledged, or that the sink has accepted.
    pub records_out: u64,
    /// The bytes of keys and values on Kafka's side.
    pub bytes: u64,
    /// `records_in` per second, over the last 10 to 20 seconds.
    pub records_in_rate: f64,
    /// `records_out` per second.
    pub records_out_rate: f64,
    /// `bytes` per second.
    pub bytes_rate: f64,
    /// Records that a transform has dropped.
    pub records_filtered: u64,
    /// Records that `errors.tolerance=all` has skipped.
    pub records_skipped: u64,
    /// Failed operations, also those that were repeated.
    pub errors: u64,
    /// Operations that were repeated.
    pub retries: u64,
    /// Records that the dead letter topic has acknowledged.
    pub dead_letters: u64,
    /// A sink's dead letter topic.
    pub dead_letter_topic: Option<String>,
    /// A sink's consumer group. Its lag is the lag of the sink.
    pub consumer_group: Option<String>,
    /// Commits of offsets or transactions.
    pub commits: u64,
    /// Commits that have failed.
    pub failed_commits: u64,
    /// The time of the last commit.
    pub last_commit_ms: Option<i64>,
    /// Automatic restarts.
    pub restarts: u64,
    /// The time of the next automatic restart, while the task is failed.
    pub next_restart_ms: Option<i64>,
    /// Whether the task has failed, and only the operator may restart it.
    #[serde(default)]
    pub permanent: bool,
    /// Since when the task's attempts fail.
    pub retrying_since_ms: Option<i64>,
    /// When Kafka last acknowledged a source's record, or the sink last accepted one.
    pub last_progress_ms: Option<i64>,
    /// The number of warnings. The herder leaves out the acknowledged ones.
    #[serde(default)]
    pub warnings: u64,
    /// The last error, with its record.
    pub last_failure: Option<FailedRecord>,
    /// The numbers that the connector's own code publishes.
    #[serde(default)]
    pub gauges: Vec<TaskGauge>,
}

/// A number that a task publishes itself.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TaskGauge {
    /// The name, in Prometheus' style.
    pub name: String,
    /// Labels with their values.
    pub labels: Vec<(String, String)>,
    /// The number.
    pub value: f64,
}

/// An error in a task, and what is known of its record.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FailedRecord {
    /// When the error occurred.
    pub time_ms: i64,
    /// Kafka's name of the step, such as `VALUE_CONVERTER`.
    pub stage: String,
    /// The class of the plugin in that step.
    pub class: String,
    /// The message.
    pub error: String,
    /// The topic that a sink has read, or that a source would write.
    pub topic: Option<String>,
    /// The partition of that topic.
    pub partition: Option<i32>,
    /// The offset at which a sink has read the record.
    pub offset: Option<i64>,
    /// A source's partition.
    pub source_partition: Option<serde_json::Value>,
    /// A source's offset.
    pub source_offset: Option<serde_json::Value>,
    /// The start of the key, only with `errors.log.include.messages=true`.
    pub key: Option<String>,
    /// The start of the value, under the same condition.
    pub value: Option<String>,
}

/// The metrics of a running task. A task updates them once for each batch.
pub struct Meter(Mutex<Counted>);

struct Counted {
    totals: TaskMetrics,
    of_plugin: connect_api::Metrics,
    /// The older and the newer point from which rates are measured.
    samples: [(Instant, [u64; 3]); 2],
}

impl Meter {
    pub fn new(totals: TaskMetrics) -> Meter {
        let samples = [(Instant::now(), [0; 3]); 2];
        Meter(Mutex::new(Counted { totals, of_plugin: Default::default(), samples }))
    }

    pub fn update<T>(&self, change: impl FnOnce(&mut TaskMetrics) -> T) -> T {
        let mut counted = lock(&self.0);
        counted.advance(Instant::now());
        change(&mut counted.totals)
    }

    pub fn count_commit(&self, has_succeeded: bool) {
        self.update(|totals| match has_succeeded {
            true => (totals.commits, totals.last_commit_ms) = (totals.commits + 1, Some(now_ms())),
            false => totals.failed_commits += 1,
        });
    }

    /// Empty gauges for a task that starts.
    pub fn new_gauges(&self, health: connect_api::Health) -> connect_api::Metrics {
        let gauges = connect_api::Metrics::with_health(health);
        lock(&self.0).of_plugin = gauges.clone();
        gauges
    }

    pub fn read(&self) -> TaskMetrics {
        lock(&self.0).read(Instant::now())
    }
}

impl Counted {
    fn counts(&self) -> [u64; 3] {
        [self.totals.records_in, self.totals.records_out, self.totals.bytes]
    }

    /// Runs before each change, so the counts have been constant since the newer sample became a window old.
    fn advance(&mut self, now: Instant) {
        let newer = self.samples[1];
        match now.saturating_duration_since(newer.0) {
            age if age >= 2 * WINDOW => self.samples = [(now - WINDOW, self.counts()), (now, self.counts())],
            age if age >= WINDOW => self.samples = [newer, (newer.0 + WINDOW, self.counts())],
            _ => {}
        }
    }

    fn read(&mut self, now: Instant) -> TaskMetrics {
        self.advance(now);
        let (since, before) = self.samples[0];
        let seconds = now.saturating_duration_since(since).as_secs_f64().max(1.0);
        let rate = |index: usize| (self.counts()[index] - before[index]) as f64 / seconds;
        let gauge = |sample: connect_api::Sample| TaskGauge {
            name: sample.name.to_owned(),
            labels: sample.labels.into_iter().map(|(label, value)| (label.to_owned(), value)).collect(),
            value: sample.value,
        };
        TaskMetrics {
            records_in_rate: rate(0),
            records_out_rate: rate(1),
            bytes_rate: rate(2),
            gauges: self.of_plugin.samples().into_iter().map(gauge).collect(),
            ..self.totals.clone()
        }
    }
}

/// Milliseconds since 1970.
pub fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as i64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_follows_the_load_and_falls_to_zero() {
        let mut counted = Meter::new(TaskMetrics::default()).0.into_inner().unwrap();
        let start = counted.samples[0].0;
        let at = |seconds| start + Duration::from_secs(seconds);
        for second in 0..45 {
            counted.advance(at(second));
            counted.totals.records_in += if second < 20 { 1000 } else { 50 };
        }
        assert_eq!(counted.read(at(45)).records_in_rate, 50.0);
        assert_eq!(counted.read(at(500)).records_in_rate, 0.0);
        counted.totals.records_in += 110;
        assert_eq!(counted.read(at(501)).records_in_rate, 10.0);
    }
}
