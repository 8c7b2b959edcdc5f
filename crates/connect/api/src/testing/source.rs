//! A source connector and its tasks, with offsets in memory.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::{Duration, Instant};

use futures_util::future::LocalBoxFuture;

use super::{NAME, Running, validation_warnings};
use crate::erased::AnySourceTask;
use crate::{
    Acknowledgement, Error, Health, Metrics, OffsetReader, OffsetStore, Plugin, Plugins, Position, Record,
    RecordMetadata, Result, Retry, SourceConnector, SourceContext, SourceOffset, SourcePartition,
    SourceRecord,
};

/// How long [`SourceTest::take`] waits for its records.
pub(super) const TAKE_TIMEOUT: Duration = Duration::from_secs(60);

type Offsets = BTreeMap<SourcePartition, SourceOffset>;

#[derive(Clone, Default)]
struct Committed(Rc<RefCell<Offsets>>);

impl OffsetStore for Committed {
    fn read<'a>(
        &'a self,
        partitions: &'a [SourcePartition],
    ) -> LocalBoxFuture<'a, Result<Vec<Option<SourceOffset>>>> {
        Box::pin(async {
            Ok(partitions.iter().map(|partition| self.0.borrow().get(partition).cloned()).collect())
        })
    }
}

struct Task {
    task: Box<dyn AnySourceTask>,
    health: Health,
    /// The offsets of the records that were acknowledged since the last commit.
    acknowledged: Offsets,
}

/// A source under test.
pub struct SourceTest {
    plugin: Plugin,
    running: Running,
    tasks: Vec<Task>,
    committed: Committed,
    /// Polled records that the test has not taken yet, each with its task.
    waiting: VecDeque<(usize, SourceRecord)>,
    written: i64,
}

impl SourceTest {
    /// Validates the configuration, and starts the connector and its tasks.
    pub async fn start<C: SourceConnector>(config: &[(&str, &str)]) -> Result<SourceTest> {
        let mut plugins = Plugins::default();
        plugins.add_source::<C>();
        let plugin = plugins.connector(C::CLASS)?.clone();
        let committed = Committed::default();
        let running = Running::start(&plugin, config, Some(OffsetReader::new(committed.clone()))).await?;
        let mut test = SourceTest {
            plugin,
            running,
            tasks: Vec::new(),
            committed,
            waiting: VecDeque::new(),
            written: 0,
        };
        test.start_tasks().await?;
        Ok(test)
    }

    /// Polls until there are `count` records, and acknowledges exactly those. It fails after a minute.
    pub async fn take(&mut self, count: usize) -> Result<Vec<Record>> {
        let (deadline, mut records) = (Instant::now() + TAKE_TIMEOUT, Vec::new());
        while records.len() < count {
            match self.waiting.pop_front() {
                Some((task, record)) => records.extend(self.acknowledge(task, record).record),
                None if Instant::now() < deadline => match self.poll_tasks().await {
                    Err(error) if !error.is_retriable() => return Err(error),
                    _ => tokio::task::yield_now().await,
                },
                None => {
                    return Err(Error::failed(format_args!(
                        "the source gave {} of {count} records",
                        records.len()
                    )));
                }
            }
        }
        Ok(records)
    }

    /// Polls each task once. Acknowledges and returns everything that was not taken yet.
    pub async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        self.poll_tasks().await?;
        Ok(std::mem::take(&mut self.waiting)
            .into_iter()
            .map(|(task, record)| self.acknowledge(task, record))
            .collect())
    }

    /// Stores the offsets of the acknowledged records, and tells the tasks.
    pub async fn commit(&mut self) -> Result<()> {
        for Task { task, acknowledged, .. } in &mut self.tasks {
            self.committed.0.borrow_mut().extend(acknowledged.clone());
            let moved = std::mem::take(acknowledged).into_iter();
            task.committed(
                &moved.map(|(partition, offset)| Position { partition, offset }).collect::<Vec<_>>(),
            )
            .await?;
        }
        Ok(())
    }

    /// The warnings that the tasks have in their statuses. A task that starts again has lost its earlier ones.
    pub fn warnings(&self) -> Vec<String> {
        self.tasks.iter().flat_map(|task| task.health.warnings()).collect()
    }

    /// The first retry that a task has announced with [`Health::retrying`] and has not ended.
    pub fn retry(&self) -> Option<Retry> {
        self.tasks.iter().find_map(|task| task.health.retry())
    }

    /// What a validation of the configuration warns of now.
    pub async fn validation_warnings(&self) -> Vec<String> {
        validation_warnings(&self.plugin, &self.running.config).await
    }

    /// The committed offsets.
    pub fn offsets(&self) -> BTreeMap<SourcePartition, SourceOffset> {
        self.committed.0.borrow().clone()
    }

    /// Sets a committed offset, as a user does over REST. Tasks see it after [`SourceTest::crash`].
    pub fn set_offset(&self, partition: SourcePartition, offset: SourceOffset) {
        self.committed.0.borrow_mut().insert(partition, offset);
    }

    /// Sets the number of tasks that the connector may have from the next restart or crash on.
    pub fn set_tasks_max(&mut self, tasks_max: usize) {
        self.running.tasks_max = tasks_max;
    }

    /// Commits, stops the tasks, and starts new ones.
    pub async fn restart(&mut self) -> Result<()> {
        self.stop_tasks().await?;
        self.start_tasks().await
    }

    /// Drops the tasks without a commit or a stop, and starts new ones from the committed offsets.
    pub async fn crash(&mut self) -> Result<()> {
        self.start_tasks().await
    }

    /// Commits, and stops the tasks and the connector.
    pub async fn stop(mut self) -> Result<()> {
        self.stop_tasks().await?;
        self.running.connector.stop().await;
        Ok(())
    }

    async fn start_tasks(&mut self) -> Result<()> {
        self.tasks.clear();
        self.waiting.clear();
        let class = self.plugin.source().expect("the plugin is a source");
        for (task, config) in (0..).zip(self.running.task_configs().await?) {
            let offsets = OffsetReader::new(self.committed.clone());
            let context = SourceContext {
                connector: NAME.into(),
                task,
                offsets,
                defines_transactions: false,
                metrics: Metrics::default(),
            };
            let health = context.health().clone();
            health.accept_losses(crate::AcceptedLosses::of(&config));
            let task = class.start_task(&config, context).await?;
            self.tasks.push(Task { task, health, acknowledged: Offsets::new() });
        }
        Ok(())
    }

    pub(super) async fn stop_tasks(&mut self) -> Result<()> {
        self.commit().await?;
        for Task { mut task, .. } in self.tasks.drain(..) {
            task.stop().await;
        }
        Ok(())
    }

    async fn poll_tasks(&mut self) -> Result<()> {
        if self.running.wants_reconfiguration()? {
            self.restart().await?;
        }
        for (index, Task { task, .. }) in self.tasks.iter_mut().enumerate() {
            self.waiting.extend(task.poll().await?.into_iter().map(|record| (index, record)));
        }
        Ok(())
    }

    fn acknowledge(&mut self, task: usize, polled: SourceRecord) -> SourceRecord {
        let Task { task, acknowledged, .. } = &mut self.tasks[task];
        let metadata = polled.record.as_ref().map(|record| RecordMetadata {
            partition: record.partition.unwrap_or(0),
            offset: self.written,
            timestamp: record.timestamp.unwrap_or(0),
        });
        self.written += i64::from(metadata.is_some());
        if task.wants_acknowledgements() {
            task.acknowledged(Acknowledgement { position: polled.position.as_ref(), metadata });
        }
        acknowledged.extend(polled.position.clone().map(|position| (position.partition, position.offset)));
        polled
    }
}
