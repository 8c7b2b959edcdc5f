//! A sink connector and its first task, with partitions and committed offsets in memory.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use futures_util::future::LocalBoxFuture;

use super::{NAME, Running, validation_warnings};
use crate::erased::AnySinkTask;
use crate::{
    ClusterView, Error, Metrics, Origin, Plugin, Plugins, Record, Result, Retry, SinkConnector, SinkContext,
    SinkOffsets, SinkRecord, SinkRequest, TimestampType, TopicPartition,
};

/// The records of each partition.
#[derive(Default)]
struct Logs(RefCell<BTreeMap<TopicPartition, Vec<Record>>>);

impl ClusterView for Logs {
    fn partition_count<'a>(&'a self, topic: &'a str) -> LocalBoxFuture<'a, Result<usize>> {
        let count = self.0.borrow().keys().filter(|partition| &*partition.topic == topic).count();
        Box::pin(std::future::ready(Ok(count)))
    }
}

/// A sink under test. Its task gets a partition with the first record of that partition.
pub struct SinkTest {
    plugin: Plugin,
    running: Running,
    /// `None` after a failed restart.
    task: Option<Box<dyn AnySinkTask>>,
    context: SinkContext,
    logs: Rc<Logs>,
    /// The next offset of each open partition.
    positions: SinkOffsets,
    paused: BTreeSet<TopicPartition>,
    committed: SinkOffsets,
    reported: Vec<(SinkRecord, Error)>,
}

impl SinkTest {
    /// Validates the configuration, and starts the connector and one task.
    pub async fn start<C: SinkConnector>(config: &[(&str, &str)]) -> Result<SinkTest> {
        let mut plugins = Plugins::default();
        plugins.add_sink::<C>();
        let plugin = plugins.connector(C::CLASS)?.clone();
        let mut running = Running::start(&plugin, config, None).await?;
        let logs = Rc::default();
        let (task, context) = start_task(&plugin, &mut running, &logs).await?;
        let (positions, paused, committed, reported) = Default::default();
        Ok(SinkTest {
            plugin,
            running,
            task: Some(task),
            context,
            logs,
            positions,
            paused,
            committed,
            reported,
        })
    }

    /// Appends records to their partitions (0 if they name none), and delivers them.
    pub async fn put(&mut self, records: impl IntoIterator<Item = Record>) -> Result<()> {
        for mut record in records {
            let partition =
                TopicPartition { topic: record.topic.clone(), partition: *record.partition.get_or_insert(0) };
            self.logs.0.borrow_mut().entry(partition).or_default().push(record);
        }
        self.deliver().await
    }

    /// Gives the task, in one `put`, the records that it has not had yet. After an error the next call repeats them.
    pub async fn deliver(&mut self) -> Result<()> {
        let new: Vec<_> = self
            .logs
            .0
            .borrow()
            .keys()
            .filter(|partition| !self.positions.contains_key(partition))
            .cloned()
            .collect();
        if !new.is_empty() {
            self.positions
                .extend(new.iter().map(|one| (one.clone(), self.committed.get(one).copied().unwrap_or(0))));
            started(&mut self.task)?.open(&new).await?;
        }
        self.serve_requests().await?;
        let mut records = Vec::new();
        for (partition, log) in
            self.logs.0.borrow().iter().filter(|(partition, _)| !self.paused.contains(partition))
        {
            for (offset, record) in (0..).zip(log).filter(|(offset, _)| *offset >= self.positions[partition])
            {
                let origin = Origin {
                    partition: partition.clone(),
                    offset,
                    timestamp_type: TimestampType::CreateTime,
                };
                records.push(SinkRecord { record: record.clone(), origin, raw: None });
            }
        }
        if !records.is_empty() {
            started(&mut self.task)?.put(&records).await?;
        }
        self.positions
            .extend(records.into_iter().map(|record| (record.origin.partition, record.origin.offset + 1)));
        self.serve_requests().await
    }

    /// Calls the task's `tick`.
    pub async fn tick(&mut self) -> Result<()> {
        started(&mut self.task)?.tick().await?;
        self.serve_requests().await
    }

    /// Commits the offsets that the task's `pre_commit` returns. After an error, delivery resumes at the last commit.
    pub async fn commit(&mut self) -> Result<()> {
        let safe = started(&mut self.task)?.pre_commit(self.positions.clone()).await.inspect_err(|_| {
            self.positions
                .iter_mut()
                .for_each(|(one, next)| *next = self.committed.get(one).copied().unwrap_or(0));
        })?;
        self.committed.extend(safe);
        Ok(())
    }

    /// The committed offset of a partition: that of the next record to read.
    pub fn committed(&self, topic: &str, partition: i32) -> Option<i64> {
        self.committed.get(&TopicPartition { topic: topic.into(), partition }).copied()
    }

    /// The records that the task has reported, with their errors.
    pub fn reported(&self) -> &[(SinkRecord, Error)] {
        &self.reported
    }

    /// The warnings that the task has in its status. A task that starts again has lost its earlier ones.
    pub fn warnings(&self) -> Vec<String> {
        self.context.health().warnings()
    }

    /// The retry that the task has announced with [`Health::retrying`](crate::Health::retrying) and has not ended.
    pub fn retry(&self) -> Option<Retry> {
        self.context.health().retry()
    }

    /// What a validation of the configuration warns of now.
    pub async fn validation_warnings(&self) -> Vec<String> {
        validation_warnings(&self.plugin, &self.running.config).await
    }

    /// Commits, stops the task, and starts a new one.
    pub async fn restart(&mut self) -> Result<()> {
        self.stop_task().await?;
        self.crash().await
    }

    /// Drops the task without a commit or a stop. A new task gets the records from the committed offsets on.
    pub async fn crash(&mut self) -> Result<()> {
        // The old task must release its files and sockets before the new one starts.
        self.task = None;
        let (task, context) = start_task(&self.plugin, &mut self.running, &self.logs).await?;
        (self.task, self.context) = (Some(task), context);
        self.positions.clear();
        self.paused.clear();
        self.deliver().await
    }

    /// Commits, and stops the task and the connector.
    pub async fn stop(mut self) -> Result<()> {
        self.stop_task().await?;
        self.running.connector.stop().await;
        Ok(())
    }

    async fn stop_task(&mut self) -> Result<()> {
        self.commit().await?;
        started(&mut self.task)?.close(&self.positions.keys().cloned().collect::<Vec<_>>()).await?;
        started(&mut self.task)?.stop().await;
        Ok(())
    }

    async fn serve_requests(&mut self) -> Result<()> {
        self.running.wants_reconfiguration()?;
        for request in self.context.take_requests() {
            match request {
                SinkRequest::Seek(partition, offset) => {
                    drop(self.positions.entry(partition).and_modify(|next| *next = offset))
                }
                SinkRequest::Pause(partitions) => self.paused.extend(partitions),
                SinkRequest::Resume(partitions) => self.paused.retain(|paused| !partitions.contains(paused)),
                SinkRequest::RetryAfter(_) => {}
                SinkRequest::Commit => self.commit().await?,
                SinkRequest::Report(_, error) if error.is_permanent() => return Err(error),
                SinkRequest::Report(record, error) => self.reported.push((*record, error)),
            }
        }
        Ok(())
    }
}

async fn start_task(
    plugin: &Plugin,
    running: &mut Running,
    logs: &Rc<Logs>,
) -> Result<(Box<dyn AnySinkTask>, SinkContext)> {
    let configs = running.task_configs().await?;
    let config = configs.first().ok_or_else(|| Error::failed("the connector has no task"))?;
    let context = SinkContext::new(NAME.into(), 0, Metrics::default(), true).with_cluster(logs.clone());
    context.health().accept_losses(crate::AcceptedLosses::of(config));
    Ok((plugin.sink().expect("the plugin is a sink").start_task(config, context.clone()).await?, context))
}

fn started(task: &mut Option<Box<dyn AnySinkTask>>) -> Result<&mut Box<dyn AnySinkTask>> {
    task.as_mut().ok_or_else(|| Error::failed("the task has not started"))
}
