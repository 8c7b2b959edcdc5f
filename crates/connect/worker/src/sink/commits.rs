//! Commits the offsets of a sink.

use client::{Committed, TopicPartition};
use connect_api::{Result, SinkOffsets};
use tokio::time::timeout;

use super::{Sink, after};
use crate::FailedRecord;
use crate::tolerance::{Retries, Stage};

impl Sink<'_> {
    /// Has the sink make its records durable, and commits what it confirms. A commit that Kafka refuses only causes
    /// records to be put again, so it does not fail the task.
    pub(super) async fn commit(&mut self, partitions: &[TopicPartition], is_closing: bool) -> Result<()> {
        self.commit_at = after(self.run.settings.flush_interval);
        self.is_commit_delayed = false;
        let mut positions = self.consumer.positions();
        positions
            .retain(|partition, _| partitions.contains(partition) && !self.gaps.is_incomplete(partition));
        // A commit of the offset from `auto.offset.reset` would hide that the group has lost its own.
        positions.retain(|partition, _| {
            self.progress.start(partition).is_some() || !self.unchecked.contains_key(partition)
        });
        let read: SinkOffsets =
            positions.iter().map(|(partition, at)| (partition.clone(), at.offset)).collect();
        let current = self.progress.current(&read);
        if current.is_empty() {
            return Ok(());
        }
        let mut wanted = match self.task.pre_commit(current).await {
            Ok(wanted) => wanted,
            Err(error) => {
                self.rewind(error.clone(), is_closing);
                return if error.is_permanent() { Err(error) } else { Ok(()) };
            }
        };
        if self.failing_flush.take().is_some() {
            self.run.instance.health.on_progress();
        }
        self.serve_requests().await?;
        if let Some(dead_letters) = &self.dead_letters {
            dead_letters.flush().await?;
        }
        self.tombstones.hold(&mut wanted);
        let offsets = self.progress.to_commit(&wanted, &read);
        let committed = |(partition, offset): (&TopicPartition, &i64)| {
            // The epoch of a later record reveals a truncation too.
            let leader_epoch = positions.get(partition).and_then(|at| at.leader_epoch);
            let metadata = self.gaps.commit_metadata();
            (partition.clone(), Committed { offset: *offset, leader_epoch, metadata })
        };
        // The consumer commits from another thread, so the end of this thread's runtime would not hold the commit back.
        if offsets.is_empty() || self.run.instance.wish().is_abandoned {
            return Ok(());
        }
        let request = offsets.iter().map(committed).collect();
        let late = |_| client::Error::TimedOut("offset.flush.timeout.ms has passed".to_owned());
        let outcome = timeout(self.run.settings.flush_timeout, self.consumer.commit(&request))
            .await
            .map_err(late)
            .flatten();
        self.run.instance.meter.count_commit(outcome.is_ok());
        let health = self.run.instance.health.of_run();
        match outcome {
            Ok(()) => {
                self.progress.on_commit(&offsets);
                self.gaps.on_commit(&offsets);
                health.clear_warning("worker.offsets");
            }
            Err(error) => health.warn("worker.offsets", format_args!("Could not commit offsets: {error}")),
        }
        Ok(())
    }

    /// The sink may have lost its buffer, so it gets everything since the last commit again. That holds for all
    /// partitions, also if the commit was for those that the task gives up.
    fn rewind(&mut self, error: connect_api::Error, is_closing: bool) {
        let next = if is_closing { "The next owner of the partitions" } else { "The task" };
        self.run
            .instance
            .warn(format_args!("The sink could not store its records. {next} reads them again: {error}"));
        let cause = format_args!("The sink could not store its records: {error}");
        self.run.instance.health.retrying(&mut self.failing_flush, cause);
        self.run
            .tolerance
            .note(&Stage::TaskPut.failure(&self.run.connector.plugin.class, error), FailedRecord::default());
        self.run.instance.meter.count_commit(false);
        for (partition, offset) in self.progress.rewind() {
            self.consumer.seek(&partition, offset);
        }
        self.batch.clear();
        self.retry_at = None;
        self.retries = Retries::default();
    }
}
