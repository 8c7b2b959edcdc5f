//! One node for all tests, and a worker whose events are recorded.

use std::ops::Deref;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use client::*;
use connect_worker::{Event, Mode, State, Status, TargetState, TaskId, TaskMetrics, Worker, WorkerSettings};
use serde_json::Value;
use testkit::{TestNode, Wait};

use crate::plugins;

/// The node of the tests, or the brokers in `CONNECT_TEST_BOOTSTRAP`, such as those of Apache Kafka.
pub fn bootstrap() -> String {
    static NODE: LazyLock<TestNode> = LazyLock::new(|| {
        TestNode::start_with(&[
            ("group.initial.rebalance.delay.ms", "0"),
            ("transaction.state.log.num.partitions", "1"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.min.isr", "1"),
        ])
    });
    std::env::var("CONNECT_TEST_BOOTSTRAP").unwrap_or_else(|_| NODE.bootstrap())
}

pub fn properties(text: &str) -> Properties {
    parse_properties(text.as_bytes()).unwrap()
}

pub fn task(connector: &str) -> TaskId {
    TaskId { connector: connector.to_owned(), task: 0 }
}

pub fn texts(numbers: impl IntoIterator<Item = i64>) -> Vec<String> {
    numbers.into_iter().map(|number| number.to_string()).collect()
}

#[track_caller]
pub fn until(holds: impl AsyncFnMut() -> bool) -> impl Future<Output = ()> {
    Wait::MINUTE.until_async(holds)
}

pub struct TestWorker {
    worker: Worker,
    pub events: Arc<Mutex<Vec<Event>>>,
}

impl Deref for TestWorker {
    type Target = Worker;

    fn deref(&self) -> &Worker {
        &self.worker
    }
}

impl TestWorker {
    /// A distributed worker of the group, or a standalone one if `more` names a file. It lets every task write.
    /// The worker of a group that ends with `in-node` prefers transactions.
    pub fn start(group: &str, more: &str) -> TestWorker {
        let mode = if more.contains("file.filename") { Mode::Standalone } else { Mode::Distributed };
        let text = format!(
            "bootstrap.servers={}
             key.converter=StringConverter
             value.converter=StringConverter
             group.id={group}
             offset.storage.topic={group}-offsets
             offset.storage.partitions=2
             offset.storage.replication.factor=1
             offset.flush.interval.ms=30
             offset.flush.timeout.ms=60000
             task.shutdown.graceful.timeout.ms=60000
             auto.restart.delay.ms=10
             {more}",
            bootstrap()
        );
        let mut settings = WorkerSettings::read(&properties(&text), mode, &|_| false).unwrap();
        settings.prefers_transactions = group.ends_with("in-node");
        let (worker, mut received) = Worker::new(settings, plugins::all()).unwrap();
        let events: Arc<Mutex<Vec<Event>>> = Arc::default();
        let recorded = Arc::clone(&events);
        tokio::spawn(async move {
            while let Some(event) = received.recv().await {
                match event {
                    Event::MayWrite { answer, .. } => drop(answer.send(Ok(()))),
                    event => recorded.lock().unwrap().push(event),
                }
            }
        });
        TestWorker { worker, events }
    }

    /// Starts the only task of a connector, and returns the connector's config.
    pub fn run(&self, name: &str, config: &str) -> Properties {
        let config = properties(&format!("name={name}\n{config}"));
        self.start_task(&task(name), &config, &config, TargetState::Started, Default::default());
        config
    }

    /// The states of a connector's tasks so far.
    pub fn statuses(&self, connector: &str) -> Vec<Status> {
        let status = |event: &Event| match event {
            Event::Task { id, status } if id.connector == connector => Some(status.clone()),
            _ => None,
        };
        self.events.lock().unwrap().iter().filter_map(status).collect()
    }

    pub async fn until_state(&self, connector: &str, state: State) {
        until(async || self.statuses(connector).last().is_some_and(|status| status.state == state)).await;
    }

    /// Waits for this many failures, and returns the first trace.
    pub async fn until_failed(&self, connector: &str, times: usize) -> String {
        let traces =
            || Vec::from_iter(self.statuses(connector).into_iter().filter_map(|status| status.trace));
        until(async || traces().len() >= times).await;
        traces().remove(0)
    }

    pub fn metrics_of(&self, connector: &str) -> TaskMetrics {
        self.metrics().into_iter().find(|metrics| metrics.connector == connector).unwrap()
    }

    /// The one number of each of the connector's offsets.
    pub async fn numbers(&self, config: &Properties) -> Vec<i64> {
        let offsets = self.offsets(&config["name"], config).await.unwrap();
        offsets
            .iter()
            .flat_map(|one| one.offset.as_ref().unwrap().values().filter_map(Value::as_i64))
            .collect()
    }

    pub async fn until_offset(&self, config: &Properties, offset: i64) {
        until(async || self.numbers(config).await == [offset]).await;
    }
}

pub fn cluster() -> Cluster {
    Cluster::new(ClientConfig { bootstrap_servers: vec![bootstrap()], ..Default::default() })
}

pub async fn write(topic: &str, values: &[String]) {
    let producer = Producer::new(cluster(), ProducerConfig::default());
    for value in values {
        let record =
            ProducerRecord { topic: topic.into(), value: Some(value.clone().into()), ..Default::default() };
        producer.send(record).await.unwrap();
    }
    _ = producer.try_close().await;
}

/// The committed records of all partitions, once no transaction is open.
pub async fn read(topic: &str) -> Vec<ConsumerRecord> {
    let (cluster, mut records) = (cluster(), Vec::new());
    for partition in 0..cluster.topic(topic).await.unwrap().partitions.len() as i32 {
        let at = TopicPartition { topic: topic.into(), partition };
        let ends = Admin::new(cluster.clone()).offsets(&[(at.clone(), LATEST)]).await.unwrap();
        let config = ConsumerConfig { isolation_level: IsolationLevel::ReadCommitted, ..Default::default() };
        let mut consumer = Consumer::new(cluster.with_own_connections(), config);
        consumer.assign([at.clone()]);
        consumer.seek(&at, 0);
        until(async || {
            records.extend(consumer.poll(Duration::from_millis(20)).await.unwrap());
            consumer.position(&at) >= ends[&at].clone().ok()
        })
        .await;
    }
    records
}

pub async fn values(topic: &str) -> Vec<String> {
    read(topic)
        .await
        .into_iter()
        .map(|record| String::from_utf8(record.value.unwrap().to_vec()).unwrap())
        .collect()
}
