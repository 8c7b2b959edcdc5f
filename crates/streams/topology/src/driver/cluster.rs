//! What stands in for Kafka in the test driver: topics with one partition, and a commit after each record.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::task::{Wake, Waker};
use std::time::Duration;

use client::TimestampType;

use crate::{
    ConsumerRecord, Error, Input, Outlet, Output, Partitions, Plan, ProducerRecord, Result, State, Task,
    TaskConfig, TaskId, TopicPartition,
};

/// One input record may cause this many. More are taken for a topology that feeds itself without end.
const RECORDS_MAX: usize = 1_000_000;
const CALL_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Cluster {
    pub plan: Arc<Plan>,
    /// The task of all ordinary subtopologies, and then those of the global stores.
    pub tasks: Vec<Task>,
    pub now: i64,
    /// The records that the topology has written and the test has not read.
    pub produced: BTreeMap<String, VecDeque<ProducerRecord>>,
    next_offsets: BTreeMap<Arc<str>, i64>,
    signal: Arc<Signal>,
}

impl Cluster {
    pub fn start(plan: Arc<Plan>, config: Arc<TaskConfig>, state: &State, now: i64) -> Result<Cluster> {
        let global = |id| Task::new(&plan, TaskId::global(id), &config, state);
        let mut tasks =
            plan.global_subtopologies().iter().map(|part| global(part.id)).collect::<Result<Vec<_>>>()?;
        let nodes =
            (0..plan.topology.nodes.len()).filter(|node| !plan.topology.nodes[*node].is_global).collect();
        tasks.insert(
            0,
            Task::of_nodes(&plan, TaskId { subtopology: 0, partition: 0 }, nodes, &config, state)?,
        );

        let (produced, next_offsets, signal) = Default::default();
        let mut cluster = Cluster { plan: plan.clone(), tasks, now, produced, next_offsets, signal };
        for task in cluster.tasks.iter_mut().rev() {
            task.set_waker(Waker::from(cluster.signal.clone()));
            task.start(Vec::new(), now)?;
        }
        for topic in
            plan.topology.nodes.iter().filter_map(|node| node.source()).flat_map(|source| source.names())
        {
            cluster.subscribe(&plan.full_name(topic).into())?;
        }
        cluster.commit(0)?;
        cluster.settle()?;
        Ok(cluster)
    }

    /// Finds the task that reads a topic, and makes the topic one of its inputs.
    fn subscribe(&mut self, topic: &Arc<str>) -> Result<Option<(usize, TopicPartition)>> {
        let Some(subtopology) = self.plan.subtopology_of_topic(topic) else { return Ok(None) };
        let index =
            self.tasks.iter().position(|task| task.id() == TaskId::global(subtopology.id)).unwrap_or(0);
        let partition = TopicPartition { topic: topic.clone(), partition: 0 };
        self.tasks[index].add_input(Input { partition: partition.clone(), committed: None })?;
        self.tasks[index].set_position(
            &partition,
            self.next_offsets.get(topic).copied().unwrap_or(0),
            Some(0),
        );
        Ok(Some((index, partition)))
    }

    /// Appends a record to its topic. Returns whether a task reads that topic.
    pub fn append(&mut self, record: ProducerRecord) -> Result<bool> {
        let reader = self.subscribe(&record.topic)?;
        let next_offset = self.next_offsets.entry(record.topic.clone()).or_default();
        *next_offset += 1;
        let Some((task, partition)) = reader else { return Ok(false) };
        let record = ConsumerRecord {
            topic: record.topic,
            partition: 0,
            offset: *next_offset - 1,
            timestamp: record.timestamp.unwrap_or(self.now),
            timestamp_type: TimestampType::CreateTime,
            leader_epoch: None,
            key: record.key,
            value: record.value,
            headers: record.headers,
        };
        self.tasks[task].add_records(&partition, [record]);
        Ok(true)
    }

    /// Processes records, those of global stores first, until no task can go on.
    pub fn settle(&mut self) -> Result<()> {
        'records: for _ in 0..RECORDS_MAX {
            for task in (0..self.tasks.len()).rev() {
                if self.step(task, |task, now| task.process(now, 1))? > 0 {
                    self.commit(task)?;
                    continue 'records;
                }
            }
            return Ok(());
        }
        Err(Error::Usage(format!(
            "one record has caused {RECORDS_MAX} more: does the topology feed itself without end?"
        )))
    }

    /// Runs a call of a task and takes its output, also after an error.
    pub fn step<T>(&mut self, task: usize, call: impl FnOnce(&mut Task, i64) -> Result<T>) -> Result<T> {
        let (_, result) = self.tasks[task].with_outlet(Box::new(OnePartition), |task| call(task, self.now));
        let mut records = Vec::new();
        self.tasks[task].drain_output(|output| {
            match output.partitions(1)? {
                Partitions::Any => records.push(output.to_record()),
                Partitions::One(partition) => {
                    records.push(ProducerRecord { partition: Some(partition), ..output.to_record() })
                }
                Partitions::Several(_) => {}
            }
            Ok::<_, Error>(())
        })?;
        for record in records {
            self.produced.entry(record.topic.to_string()).or_default().push_back(record.clone());
            self.append(record)?;
        }
        result
    }

    pub fn commit(&mut self, task: usize) -> Result<()> {
        while self.step(task, Task::prepare_commit)?.is_none() {
            self.signal.wait()?;
        }
        self.tasks[task].committed(|changelog| self.next_offsets.get(&changelog.topic).copied())
    }
}

/// The driver keeps all output in memory anyway, so its outlet only counts partitions.
struct OnePartition;

impl Outlet for OnePartition {
    fn held_bytes_max(&self) -> usize {
        usize::MAX
    }

    fn write_blocking(&mut self, _: Output<'_>) -> bool {
        false
    }

    fn partitions_of(&mut self, _: &Arc<str>) -> Option<i32> {
        Some(1)
    }
}

/// Wakes the test's thread when an asynchronous call can go on.
#[derive(Default)]
struct Signal {
    is_set: Mutex<bool>,
    changed: Condvar,
}

impl Signal {
    fn wait(&self) -> Result<()> {
        let is_set = self.is_set.lock().unwrap_or_else(PoisonError::into_inner);
        let waited = self.changed.wait_timeout_while(is_set, CALL_TIMEOUT, |is_set| !*is_set);
        if std::mem::take(&mut *waited.unwrap_or_else(PoisonError::into_inner).0) {
            return Ok(());
        }
        Err(Error::Usage(format!(
            "an asynchronous call has made no progress for {CALL_TIMEOUT:?}: \
             the driver blocks this thread, so calls that need tokio need a multi-threaded runtime"
        )))
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        *self.is_set.lock().unwrap_or_else(PoisonError::into_inner) = true;
        self.changed.notify_one();
    }
}
