//! The test driver: runs a topology without a broker, in simulated time.

mod cluster;
mod topics;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cluster::Cluster;
pub use topics::{TestInputTopic, TestOutputTopic};

use crate::stores::Parts;
use crate::{
    Data, Error, Item, ProducerRecord, Queries, Query, Result, SerdeOf, State, StateOptions, Stores, Task,
    TaskConfig, TaskContext, TaskMetrics, Topology,
};

/// Runs a topology in the test's thread, as Kafka's `TopologyTestDriver` does.
///
/// Each topic has one partition, and all stores are in memory. The driver processes each record to the end, through
/// internal topics too, and commits after it, so each update of a cached store is visible. Its clock starts at 0 and moves
/// only when the test moves it. Read stores through it: `counts.get(&driver, &key)`.
///
/// ```
/// # use std::time::Duration;
/// # use barnabas_streams_topology::*;
/// # let mut topology = Topology::new();
/// # topology.add_source("read", Source::new::<String, i64>("in"))?;
/// # topology.add_sink("write", Sink::<String, i64>::new("out"), &["read"])?;
/// let driver = TestDriver::new(&topology)?;
/// driver.input_topic::<String, i64>("in").pipe("k", 7)?;
/// assert_eq!(driver.output_topic::<String, i64>("out").read_values()?, [7]);
/// # Ok::<(), BoxError>(())
/// ```
pub struct TestDriver {
    cluster: Rc<RefCell<Cluster>>,
    query: Query,
}

impl TestDriver {
    /// Starts the topology with the application id `app` and the default settings.
    pub fn new(topology: &Topology) -> Result<TestDriver> {
        TestDriver::with_config(topology, "app", TaskConfig::default(), 0)
    }

    /// Starts the topology with these settings, and with the clock at `start_ms`.
    pub fn with_config(
        topology: &Topology,
        application_id: &str,
        config: TaskConfig,
        start_ms: i64,
    ) -> Result<TestDriver> {
        TestDriver::with_options(topology, application_id, config, start_ms, StateOptions::default())
    }

    /// Like [`TestDriver::with_config`], with another size of the caches.
    pub fn with_options(
        topology: &Topology,
        application_id: &str,
        mut config: TaskConfig,
        start_ms: i64,
        options: StateOptions,
    ) -> Result<TestDriver> {
        // As in Kafka's driver, closed windows and outer joins come out at once, without a move of the clock.
        for operator in ["windowed.aggregation", "outer.join.spurious.results.fix"] {
            config.settings.entry(format!("__emit.interval.ms.kstreams.{operator}__")).or_insert("0".into());
        }
        let state = State::in_memory(options);
        let cluster = Cluster::start(topology.plan(application_id)?, Arc::new(config), &state, start_ms)?;
        Ok(TestDriver { cluster: Rc::new(RefCell::new(cluster)), query: state.query() })
    }

    /// Writes to a topic with the default serdes of the types.
    pub fn input_topic<K: Data, V: Data>(&self, topic: &str) -> TestInputTopic<K, V> {
        self.input_topic_with(topic, K::serde(), V::serde())
    }

    /// Writes to a topic with these serdes.
    pub fn input_topic_with<K: Item, V: Item>(
        &self,
        topic: &str,
        keys: SerdeOf<K>,
        values: SerdeOf<V>,
    ) -> TestInputTopic<K, V> {
        TestInputTopic::new(self.share(), topic, keys, values)
    }

    /// Reads a topic with the default serdes of the types. An internal topic has the application id in its name.
    pub fn output_topic<K: Data, V: Data>(&self, topic: &str) -> TestOutputTopic<K, V> {
        self.output_topic_with(topic, K::serde(), V::serde())
    }

    /// Reads a topic with these serdes.
    pub fn output_topic_with<K: Item, V: Item>(
        &self,
        topic: &str,
        keys: SerdeOf<K>,
        values: SerdeOf<V>,
    ) -> TestOutputTopic<K, V> {
        TestOutputTopic::new(self.share(), topic, keys, values)
    }

    /// Processes a record that is given as bytes.
    pub fn pipe_raw(&self, record: ProducerRecord) -> Result<()> {
        let (cluster, topic) = (&mut self.cluster.borrow_mut(), record.topic.clone());
        if !cluster.append(record)? {
            return Err(Error::Usage(format!("no source of the topology reads {topic}")));
        }
        cluster.settle()
    }

    /// Takes the unread records of a topic as bytes.
    pub fn read_raw(&self, topic: &str) -> Vec<ProducerRecord> {
        self.cluster.borrow_mut().produced.get_mut(topic).map(std::mem::take).unwrap_or_default().into()
    }

    /// The topics to which the topology has written, with changelogs and repartition topics, sorted.
    pub fn produced_topic_names(&self) -> Vec<String> {
        self.cluster.borrow().produced.keys().cloned().collect()
    }

    /// The simulated clock, in milliseconds since 1970.
    pub fn wall_clock_time(&self) -> i64 {
        self.cluster.borrow().now
    }

    /// Moves the clock. Each punctuator by the clock that is then due runs once.
    pub fn advance_wall_clock_time(&self, duration: Duration) -> Result<()> {
        let cluster = &mut self.cluster.borrow_mut();
        cluster.now = cluster.now.saturating_add(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX));
        for task in (0..cluster.tasks.len()).rev() {
            cluster.step(task, Task::punctuate)?;
            cluster.commit(task)?;
        }
        cluster.settle()
    }

    /// Lets the test write to stores: `driver.with_context(|cx| counts.put(cx, &key, &7))`. Global stores are filled
    /// through their topics.
    pub fn with_context<T>(&self, write: impl FnOnce(&mut TaskContext) -> Result<T>) -> Result<T> {
        let cluster = &mut self.cluster.borrow_mut();
        let result = cluster.step(0, |task, now| write(task.context(now)))?;
        cluster.commit(0)?;
        cluster.settle()?;
        Ok(result)
    }

    /// The counters of the task, such as the number of dropped records.
    pub fn metrics(&self) -> TaskMetrics {
        self.cluster.borrow().tasks[0].metrics()
    }

    fn share(&self) -> TestDriver {
        TestDriver { cluster: self.cluster.clone(), query: self.query.clone() }
    }
}

impl Stores for TestDriver {
    fn find(&self, name: &str) -> Result<Parts<'_>> {
        let missing = |_| Error::Usage(format!("no processor of the topology has a store named {name}"));
        self.query.find(name).map_err(missing)
    }
}
