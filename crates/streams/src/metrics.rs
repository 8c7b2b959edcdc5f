//! The figures of an instance, as values and in the text format of Prometheus.

use std::collections::BTreeMap;
use std::fmt::{Display, Write};

use client::TopicPartition;
use streams_state::StoreSize;
use streams_topology::TaskMetrics;

use crate::{Health, Status, TaskId};

/// The figures of an instance. Each thread updates its own every 100 ms.
///
/// ```
/// # fn report(streams: &barnabas_streams::Streams) {
/// let metrics = streams.metrics();
/// let processed: u64 = metrics.threads.iter().map(|thread| thread.processed).sum();
/// let page = metrics.to_prometheus();
/// # }
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Metrics {
    /// The status of the instance.
    pub status: Status,
    /// Whether it reaches a broker.
    pub health: Health,
    /// The threads that are alive.
    pub threads: Vec<ThreadMetrics>,
    /// The number of threads that have ended with an error.
    pub failed_threads: u64,
    /// The sizes of the open stores.
    pub stores: Vec<StoreSize>,
}

/// The figures of a stream thread since its start.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ThreadMetrics {
    /// `<client.id>-StreamThread-<number>`.
    pub name: String,
    /// Whether the thread has its assignment, and all its active tasks run.
    pub is_running: bool,
    /// Records that its tasks have taken from their inputs.
    pub processed: u64,
    /// Records that its tasks have taken from changelogs.
    pub restored: u64,
    /// Records written, also to internal topics.
    pub records_produced: u64,
    /// Their size before compression.
    pub bytes_produced: u64,
    /// Commits that have succeeded.
    pub commits: u64,
    /// Commits and writes that have failed.
    pub failed_commits: u64,
    /// The time spent in successful commits.
    pub commit_ms: u64,
    /// The time spent waiting for work.
    pub idle_ms: u64,
    /// Its tasks.
    pub tasks: Vec<TaskStatus>,
}

/// What a task does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskRole {
    /// It is active and fills its stores.
    Restoring,
    /// It is active and processes records.
    Running,
    /// It keeps a copy of another instance's stores.
    Standby,
}

/// The figures of a task.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TaskStatus {
    /// The task.
    pub id: TaskId,
    /// What it does.
    pub role: TaskRole,
    /// For each input, about how many records wait. `None` before the first fetch.
    pub input_lags: Vec<(TopicPartition, Option<i64>)>,
    /// For each store that reads its changelog, how many offsets are left.
    pub store_lags: Vec<(String, i64)>,
    /// Its counts since it was opened.
    pub counts: TaskMetrics,
}

/// The lines of each metric, by name.
#[derive(Default)]
struct Families(BTreeMap<&'static str, String>);

impl Families {
    fn add(&mut self, name: &'static str, labels: &[(&str, &str)], value: impl Display) {
        let escaped = |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        let labels = Vec::from_iter(labels.iter().map(|(key, text)| format!("{key}=\"{}\"", escaped(text))));
        let _ =
            writeln!(self.0.entry(name).or_default(), "kafka_streams_{name}{{{}}} {value}", labels.join(","));
    }

    fn add_thread(&mut self, thread: &ThreadMetrics) {
        let labels = [("thread", thread.name.as_str())];
        self.add("thread_process_total", &labels, thread.processed);
        self.add("thread_restore_total", &labels, thread.restored);
        self.add("thread_records_produced_total", &labels, thread.records_produced);
        self.add("thread_bytes_produced_total", &labels, thread.bytes_produced);
        self.add("thread_commit_total", &labels, thread.commits);
        self.add("thread_commit_failures_total", &labels, thread.failed_commits);
        self.add("thread_commit_seconds_total", &labels, thread.commit_ms as f64 / 1000.0);
        self.add("thread_idle_seconds_total", &labels, thread.idle_ms as f64 / 1000.0);
        thread.tasks.iter().for_each(|task| self.add_task(labels[0], task));
    }

    fn add_task(&mut self, thread: (&str, &str), task: &TaskStatus) {
        let id = task.id.to_string();
        let (id, role) = (("task", id.as_str()), format!("{:?}", task.role).to_lowercase());
        self.add("task_role", &[thread, id, ("role", &role)], 1);
        self.add("task_process_total", &[thread, id], task.counts.processed);
        self.add("task_dropped_records_total", &[thread, id], task.counts.dropped);
        self.add("task_unseen_nulls_total", &[thread, id], task.counts.unseen_nulls);
        self.add("task_punctuate_total", &[thread, id], task.counts.punctuations);
        self.add("task_enforced_processing_total", &[thread, id], task.counts.enforced);
        for (input, lag) in &task.input_lags {
            lag.iter()
                .for_each(|lag| self.add("task_records_lag", &[thread, id, ("topic", &input.topic)], lag));
        }
        for (store, lag) in &task.store_lags {
            self.add("task_restore_remaining_records", &[thread, id, ("store", store)], lag);
        }
    }
}

impl Metrics {
    /// The figures in the text format of Prometheus. All names begin with `kafka_streams_`.
    pub fn to_prometheus(&self) -> String {
        let mut families = Families::default();
        families.add("client_state", &[("state", &format!("{:?}", self.status).to_lowercase())], 1);
        families.add("broker_reachable", &[], u8::from(self.health.reaches_a_broker()));
        families.add("alive_stream_threads", &[], self.threads.len());
        families.add("failed_stream_threads_total", &[], self.failed_threads);
        self.threads.iter().for_each(|thread| families.add_thread(thread));
        for size in &self.stores {
            let task = size.task.to_string();
            let labels = [("task", task.as_str()), ("store", size.store.as_str())];
            families.add("store_disk_bytes", &labels, size.disk_bytes);
            families.add("store_rows_in_memory", &labels, size.rows_in_memory);
            families.add("store_cache_bytes", &labels, size.cached_bytes);
            families.add("store_reads_total", &labels, size.reads);
            families.add("store_disk_reads_total", &labels, size.disk_reads);
            families.add("store_writes_total", &labels, size.writes);
        }
        let family = |(name, lines): (&str, String)| {
            let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
            format!("# TYPE kafka_streams_{name} {kind}\n{lines}")
        };
        families.0.into_iter().map(family).collect()
    }
}
