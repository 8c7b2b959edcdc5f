//! Takes the records of one poll through converters and transforms to the sink, and handles those that fail.

use std::sync::Arc;

use client::{ConsumerRecord, TopicPartition};
use connect_api::{Error, Loss, Origin, Outcome, Record, Result, SinkRecord};

use super::{Sink, after};
use crate::FailedRecord;
use crate::error::worse;
use crate::tolerance::{Failure, Retries, Stage};

fn partition_of(raw: &ConsumerRecord) -> TopicPartition {
    TopicPartition { topic: Arc::clone(&raw.topic), partition: raw.partition }
}

impl Sink<'_> {
    pub(super) async fn deliver(&mut self, records: Vec<ConsumerRecord>) -> Result<()> {
        if records.is_empty() {
            return Ok(());
        }
        self.hold(&records);
        let bytes = records
            .iter()
            .flat_map(|raw| [&raw.key, &raw.value])
            .flatten()
            .map(|bytes| bytes.len() as u64)
            .sum::<u64>();
        let count = records.len() as u64;
        self.run.instance.meter.update(|totals| {
            (totals.records_in, totals.bytes) = (totals.records_in + count, totals.bytes + bytes)
        });
        for (index, raw) in records.iter().enumerate() {
            let origin = Origin {
                partition: partition_of(raw),
                offset: raw.offset,
                timestamp_type: raw.timestamp_type,
            };
            match self.convert(raw, &origin).await {
                Ok(Some(record)) => {
                    let raw = self.dead_letters.is_some().then(|| Arc::new(raw.clone()));
                    self.batch.push(SinkRecord { record, origin, raw });
                }
                Ok(None) => {}
                Err(error) => {
                    // The earlier records are put and committed, so that a restart begins at the bad record.
                    let put = self.put_converted().await;
                    self.hold(&records[index..]);
                    self.on_started(&records[..index]);
                    return worse(Err(error), put);
                }
            }
        }
        self.on_started(&records);
        self.put_converted().await
    }

    async fn put_converted(&mut self) -> Result<()> {
        let dropped = self.tombstones.drop_redundant(&mut self.batch);
        self.run.instance.meter.update(|totals| totals.records_filtered += dropped as u64);
        self.put().await
    }

    fn on_started(&mut self, records: &[ConsumerRecord]) {
        // A tombstone does not show whether its topic has change events.
        self.gaps.on_started(|partition| {
            records.iter().any(|raw| {
                raw.value.is_some() && raw.partition == partition.partition && raw.topic == partition.topic
            })
        });
    }

    /// Keeps commits before these records.
    fn hold(&mut self, records: &[ConsumerRecord]) {
        let is_same = |a: &ConsumerRecord, b: &ConsumerRecord| {
            a.partition == b.partition && Arc::ptr_eq(&a.topic, &b.topic)
        };
        for chunk in records.chunk_by(is_same) {
            let partition = partition_of(&chunk[0]);
            self.progress.hold(&partition, chunk[0].offset);
            self.run.track(&partition.topic);
        }
    }

    /// None if the record is filtered or skipped.
    #[inline]
    async fn convert(&mut self, raw: &ConsumerRecord, origin: &Origin) -> Result<Option<Record>> {
        let (tolerance, mut retries, mut next) = (&self.run.tolerance, Retries::default(), 0);
        let mut record = loop {
            match self.pipeline.decode(raw).await {
                Ok(record) => break record,
                Err(failure) if tolerance.wait_to_retry(&failure, &mut retries).await => {}
                Err(failure) => {
                    return Box::pin(self.give_up(&failure, origin, Some(raw))).await.map(|()| None);
                }
            }
        };
        self.gaps.check_start(&origin.partition, &record)?;
        self.gaps.on_decoded(&record);
        loop {
            match self.pipeline.transform(&mut record, Some(origin), &mut next) {
                Ok(Outcome::Keep)
                    if !self.context.handles_placeholders() && self.placeholders.is_refused(&record) =>
                {
                    return Box::pin(self.on_placeholder(record, raw, origin)).await;
                }
                Ok(Outcome::Keep) => return Ok(Some(record)),
                Ok(Outcome::Drop) => {
                    self.run.instance.meter.update(|totals| totals.records_filtered += 1);
                    return Ok(None);
                }
                Err(failure) if tolerance.wait_to_retry(&failure, &mut retries).await => {}
                Err(failure) => {
                    return Box::pin(self.give_up(&failure, origin, Some(raw))).await.map(|()| None);
                }
            }
        }
    }

    /// A source cannot read the value of a row that is already deleted, and no copy will keep that row.
    async fn on_placeholder(
        &mut self,
        record: Record,
        raw: &ConsumerRecord,
        origin: &Origin,
    ) -> Result<Option<Record>> {
        let search =
            self.placeholders.is_deleted_later(raw, &origin.partition, &self.cluster, &mut self.pipeline);
        let stopped = || Error::failed("The task was stopped while it looked for the delete of a record.");
        if self.run.instance.until_stop(search).await.ok_or_else(stopped)?? {
            return Ok(Some(record));
        }
        let error = Loss::UnavailableValue.refusal(
            "The record has a placeholder instead of a large value that PostgreSQL did not log, and the sink would write it as data",
            "give the source's table REPLICA IDENTITY FULL, or remove the source's unavailable.value.placeholder. Then send the \
             row again, and skip this record",
        );
        let failure = Stage::TaskPut.failure(&self.run.connector.plugin.class, error);
        self.give_up(&failure, origin, Some(raw)).await.map(|()| None)
    }

    /// Gives the batch to the sink. After a retriable error the batch stays, and `retry_at` is set.
    pub(super) async fn put(&mut self) -> Result<()> {
        let outcome = if self.batch.is_empty() { Ok(()) } else { self.task.put(&self.batch).await };
        let Err(error) = outcome else {
            self.run.instance.meter.update(|totals| totals.records_out += self.batch.len() as u64);
            self.retry_at = None;
            self.retries = Retries::default();
            // A sink that cannot flush only fills its buffer with the same records again.
            if !self.batch.is_empty() && self.failing_flush.is_none() {
                self.run.instance.health.on_progress();
            }
            self.batch.clear();
            self.progress.release();
            return self.serve_requests().await;
        };
        let first = self.batch.first().map(|first| self.describe(&first.origin, None)).unwrap_or_default();
        let failure = Stage::TaskPut.failure(&self.run.connector.plugin.class, error);
        if !failure.error.is_retriable() {
            self.run.tolerance.note(&failure, first);
            return Err(failure.error);
        }
        let delay = self.run.tolerance.note_retry(&failure, first, &mut self.retries);
        self.serve_requests().await?;
        self.retry_at = Some(after(self.retry_delay.take().unwrap_or(delay)));
        Ok(())
    }

    /// Handles a record that the sink has accepted and then found bad.
    pub(super) async fn on_report(&mut self, record: &SinkRecord, error: Error) -> Result<()> {
        let failure = Stage::TaskPut.failure(&self.run.connector.plugin.class, error);
        let outcome = self.give_up(&failure, &record.origin, record.raw.as_deref()).await;
        outcome.inspect_err(|_| self.progress.hold(&record.origin.partition, record.origin.offset))
    }

    /// `Ok` skips the record. As in Kafka, a record that fails the task goes to the dead letter topic too.
    async fn give_up(&self, failure: &Failure, origin: &Origin, raw: Option<&ConsumerRecord>) -> Result<()> {
        let record = self.describe(origin, raw);
        let is_same = |last: &FailedRecord| {
            (&last.topic, last.partition, last.offset) == (&record.topic, record.partition, record.offset)
        };
        // Each automatic restart meets such a record again.
        let is_repeated = !self.run.tolerance.skips
            && self.run.instance.meter.update(|totals| totals.last_failure.as_ref().is_some_and(is_same));
        let outcome = self.run.tolerance.give_up(failure, record, true);
        if let (Some(dead_letters), Some(raw), false) =
            (&self.dead_letters, raw, is_repeated || !failure.is_of_record())
        {
            dead_letters.send(raw, failure).await?;
        }
        outcome
    }

    fn describe(&self, origin: &Origin, raw: Option<&ConsumerRecord>) -> FailedRecord {
        let tolerance = &self.run.tolerance;
        let content = |bytes: Option<&client::Bytes>| {
            tolerance.content(|| Some(String::from_utf8_lossy(bytes?).into_owned()))
        };
        FailedRecord {
            topic: Some(tolerance.text(&origin.partition.topic)),
            partition: Some(origin.partition.partition),
            offset: Some(origin.offset),
            key: content(raw.and_then(|raw| raw.key.as_ref())),
            value: content(raw.and_then(|raw| raw.value.as_ref())),
            ..Default::default()
        }
    }
}
