//! A broker with a client that blocks, and the word count that most tests run.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, mpsc};
use std::time::{Duration, Instant};

use barnabas_streams::{Config, Materialized, Status, Streams, StreamsBuilder, TaskId, TaskRole, Topology};
use client::messages::create_topics_request::CreatableTopic;
use client::{Admin, Cluster, Consumer, ConsumerConfig, ConsumerRecord, IsolationLevel, OffsetReset};
use client::{Producer, ProducerConfig, ProducerRecord, TopicPartition};
use tempfile::TempDir;
use testkit::{TestNode, wait_until};
use tokio::runtime::{Builder, Runtime};

pub const TIMEOUT: Duration = Duration::from_secs(120);
pub const PARTITIONS: i32 = 2;
pub const EXACTLY_ONCE: &str = "exactly_once_v2";
pub const QUICK_GROUPS: &[(&str, &str)] = &[
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("group.streams.assignment.interval.ms", "0"),
    ("group.streams.min.heartbeat.interval.ms", "50"),
    ("group.streams.heartbeat.interval.ms", "50"),
    ("group.streams.num.standby.replicas", "1"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
];

pub struct Setup {
    pub cluster: Cluster,
    pub runtime: Runtime,
    folder: TempDir,
    pub node: TestNode,
    /// How often each word was written by `write_words`.
    words: BTreeMap<String, i64>,
}

impl Setup {
    pub fn new() -> Setup {
        Setup::on(TestNode::start_with(QUICK_GROUPS))
    }

    /// Creates the topics `input` and `output`.
    pub fn on(node: TestNode) -> Setup {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let cluster = runtime.block_on(node.cluster());
        let setup = Setup { cluster, runtime, folder: TempDir::new().unwrap(), node, words: BTreeMap::new() };
        ["input", "output"].into_iter().for_each(|name| setup.create(name));
        setup
    }

    pub fn create(&self, name: &str) {
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: PARTITIONS,
            replication_factor: 1,
            ..Default::default()
        };
        self.runtime.block_on(self.admin().create_topics(vec![topic])).unwrap().remove(0).1.unwrap();
    }

    /// Returns the folder of the instances' state, which they still need.
    pub fn stop_node(self) -> TempDir {
        self.folder
    }

    pub fn admin(&self) -> Admin {
        Admin::new(self.cluster.clone())
    }

    /// Without a cache, so that each word gives one output record.
    pub fn config(&self, instance: &str, protocol: &str, guarantee: &str) -> Config {
        let config = Config::from_properties(self.node.properties())
            .set("application.id", "app")
            .set("state.dir", self.folder.path().join(instance).display())
            .set("group.protocol", protocol)
            .set("processing.guarantee", guarantee)
            .set("statestore.cache.max.bytes", 0)
            .set("retry.backoff.ms", 10)
            .set("commit.interval.ms", 20);
        match protocol {
            "classic" => config.set("heartbeat.interval.ms", 50).set("num.standby.replicas", 1),
            _ => config,
        }
    }

    pub fn write(&self, topic: &str, records: &[(&str, &str)]) {
        self.runtime.block_on(async {
            let producer = Producer::new(self.cluster.clone(), ProducerConfig::default());
            let mut deliveries = Vec::new();
            for (key, value) in records {
                let (key, value) = (Some(key.to_string().into()), Some(value.to_string().into()));
                deliveries.push(
                    producer
                        .send(ProducerRecord { topic: topic.into(), key, value, ..Default::default() })
                        .await
                        .unwrap(),
                );
            }
            for delivery in deliveries {
                delivery.wait().await.unwrap();
            }
        });
    }

    /// Writes 20 lines of two words to `input`.
    pub fn write_words(&mut self) {
        let lines = Vec::from_iter(
            (0..20).map(|number| (number.to_string(), format!("a{} b{}", number % 3, number % 7))),
        );
        lines
            .iter()
            .flat_map(|(_, line)| line.split(' '))
            .for_each(|word| *self.words.entry(word.into()).or_default() += 1);
        self.write("input", &Vec::from_iter(lines.iter().map(|(key, line)| (key.as_str(), line.as_str()))));
    }

    /// Reads the committed records of a topic until there are at least `count`.
    pub fn read(&self, topic: &str, count: usize) -> Vec<ConsumerRecord> {
        let (isolation_level, offset_reset) = (IsolationLevel::ReadCommitted, OffsetReset::Earliest);
        let config = ConsumerConfig {
            isolation_level,
            offset_reset,
            auto_commit: false,
            max_poll_records: 100_000,
            ..Default::default()
        };
        self.runtime.block_on(async {
            let mut consumer = Consumer::new(self.cluster.with_own_connections(), config);
            consumer
                .assign((0..PARTITIONS).map(|partition| TopicPartition { topic: topic.into(), partition }));
            let (mut records, start) = (Vec::new(), Instant::now());
            while records.len() < count {
                assert!(start.elapsed() < TIMEOUT, "{topic} has {} of {count} records", records.len());
                records.extend(consumer.poll(Duration::from_millis(100)).await.unwrap());
            }
            records
        })
    }

    /// The application's committed offset of a partition.
    pub fn committed(&self, partition: &TopicPartition) -> Option<i64> {
        let group = client::raw::GroupOffsets::new(self.cluster.clone(), "app");
        let offsets = self.runtime.block_on(group.committed(std::slice::from_ref(partition))).ok()?;
        offsets.get(partition).map(|committed| committed.offset)
    }

    /// The sorted values of a topic.
    pub fn texts(&self, topic: &str, count: usize) -> Vec<String> {
        let text = |record: ConsumerRecord| String::from_utf8(record.value.unwrap().into()).unwrap();
        let mut texts = Vec::from_iter(self.read(topic, count).into_iter().map(text));
        texts.sort();
        texts
    }

    /// Waits for the counts of all words so far. Each word's counts must be 1, 2, 3 and so on.
    pub fn check_counts(&self) {
        let mut counts: BTreeMap<String, i64> = BTreeMap::new();
        for record in self.read("output", self.words.values().sum::<i64>() as usize) {
            let count = counts.entry(String::from_utf8(record.key.unwrap().into()).unwrap()).or_default();
            *count += 1;
            assert_eq!(record.value.unwrap()[..], count.to_be_bytes());
        }
        assert_eq!(counts, self.words);
    }
}

/// `on_word` runs after a word is counted.
pub fn word_count_with(on_word: impl Fn() + Send + Sync + 'static) -> Topology {
    let builder = StreamsBuilder::new();
    let lines = builder.stream::<String, String>("input");
    let words = lines
        .flat_map_values(|line| Vec::from_iter(line.split(' ').map(String::from)))
        .group_by(|_, word| word.clone());
    words.count_with(Materialized::named("counts")).to_stream().peek(move |_, _| on_word()).to("output");
    builder.build().unwrap()
}

pub fn word_count() -> Topology {
    word_count_with(|| ())
}

/// Starts an instance, and waits until it runs.
pub fn start(topology: &Topology, config: &Config) -> Streams {
    let streams = Streams::start(topology, config).unwrap();
    assert_eq!(streams.wait_for(Status::Running, TIMEOUT), Status::Running, "{:?}", streams.close());
    streams
}

/// The partition of a topic that gets the key `k`.
pub fn partition_of_k(topic: &str) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition: client::partition_of_key(b"k", PARTITIONS) }
}

pub fn tasks(streams: &Streams, role: TaskRole) -> Vec<TaskId> {
    let tasks = streams.metrics().threads.into_iter().flat_map(|thread| thread.tasks);
    tasks.filter(|task| task.role == role).map(|task| task.id).collect()
}

#[track_caller]
pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    wait_until(|| holds().then_some(()).ok_or(what));
}

/// Returns a hook that blocks its thread after this many calls, a channel that says so, and one that lets the thread go on.
pub fn trap(calls: usize) -> (impl Fn() + Send + Sync, mpsc::Receiver<()>, mpsc::Sender<()>) {
    let ((arrive, arrived), (release, released)) = (mpsc::channel(), mpsc::channel());
    let (called, released) = (AtomicUsize::new(0), Mutex::new(released));
    let hook = move || {
        if called.fetch_add(1, Ordering::Relaxed) == calls {
            arrive.send(()).unwrap();
            let _ = released.lock().unwrap().recv();
        }
    };
    (hook, arrived, release)
}
