//! A source task: poll, transform, convert, send. `at_least_once` and `exactly_once` decide when offsets are stored.

mod at_least_once;
mod compaction;
mod exactly_once;
mod output;
mod submitted;
mod topic;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use client::{ClientKind, Cluster, ProducerConfig, Properties};
use connect_api::erased::AnySourceTask;
use connect_api::{
    Acknowledgement, Data, Error, OffsetReader, Outcome, Position, Record, Result, SourceContext,
    SourceOffset, SourcePartition, SourceRecord, TransactionEnd,
};
use tokio::time::{Instant, sleep, sleep_until};

pub use exactly_once::{fence, transaction_error, transactional_producer};
use output::{Output, Target};

use crate::config::ConnectorConfig;
use crate::metrics::now_ms;
use crate::offsets::{Reader, SourceOffsets};
use crate::pipeline::{Encoded, Pipeline};
use crate::task::TaskRun;
use crate::tolerance::{Failure, Retries, Stage};
use crate::{ConnectorOffset, ExactlyOnce, FailedRecord, State, TargetState, clients};

/// The least time for a poll without records, so that a source that does not wait cannot keep a core busy.
const EMPTY_POLL_MIN: Duration = Duration::from_millis(10);
/// The shares of the time for a stop, in percent, at which the task stops sending, and stops waiting for outcomes. The
/// rest is for the offsets and for the plugin's `stop`.
const SENDING_ENDS: u32 = 40;
const WAITING_ENDS: u32 = 70;

pub async fn run(run: &TaskRun<'_>) -> Result<()> {
    let is_preferred = run.instance.until_stop(exactly_once::is_preferred(run)).await;
    let Some(is_preferred) = is_preferred.transpose()? else { return Ok(()) };
    if is_preferred || run.settings.exactly_once == ExactlyOnce::Enabled {
        exactly_once::run(run).await
    } else {
        at_least_once::run(run).await
    }
}

fn producer_properties(config: &ConnectorConfig, task: u32) -> Result<Properties, crate::Error> {
    let id = format!("connector-producer-{}-{task}", config.name);
    config.client(ClientKind::Producer, &id).map(clients::with_producer_defaults)
}

struct Source<'a> {
    run: &'a TaskRun<'a>,
    task: Box<dyn AnySourceTask>,
    pipeline: Pipeline,
    output: Output<'a>,
    offsets: Rc<SourceOffsets>,
    /// What is left of the last poll.
    polled: std::vec::IntoIter<SourceRecord>,
    poll_retries: Retries,
    defines_transactions: bool,
}

impl<'a> Source<'a> {
    /// Returns None if the task is stopped before it has started.
    async fn start(
        run: &'a TaskRun<'a>,
        cluster: Cluster,
        config: ProducerConfig,
        defines_transactions: bool,
    ) -> Result<Option<Source<'a>>> {
        let class =
            run.connector.plugin.source().ok_or_else(|| Error::config("The connector is not a source."))?;
        let (pipeline, mut output) = (Pipeline::new(run)?, Output::new(run, cluster, config)?);
        let offsets = Rc::new(SourceOffsets::new(run.connector)?);
        let context = SourceContext {
            connector: run.id.connector.as_str().into(),
            task: run.id.task,
            offsets: OffsetReader::new(Reader(Rc::clone(&offsets))),
            defines_transactions,
            metrics: run.instance.meter.new_gauges(run.instance.health.of_run()),
        };
        let starting = async {
            offsets.stores().await?;
            class.start_task(&run.config, context).await
        };
        let Some(task) = run.instance.until_stop(starting).await.transpose()? else { return Ok(None) };
        output.acknowledgements = task.wants_acknowledgements().then(Vec::new);
        run.instance.report(State::Running);
        let (polled, poll_retries) = (Vec::new().into_iter(), Retries::default());
        Ok(Some(Source { run, task, pipeline, output, offsets, polled, poll_retries, defines_transactions }))
    }

    /// Whether the task must pause or stop.
    fn must_rest(&self) -> bool {
        let wish = self.run.instance.wish();
        wish.stop.is_some() || wish.target != TargetState::Started
    }

    /// Waits while the task is paused. Returns false if it must stop.
    async fn rest(&self) -> bool {
        let goes_on = self.run.instance.wait_while_paused().await;
        if goes_on {
            self.run.instance.report(State::Running);
        }
        goes_on
    }

    /// Fills `polled`, and meanwhile sends the batches that have lingered. A stop ends it early.
    async fn poll(&mut self, target: &mut Target<'_, '_>) -> Result<()> {
        // The clients send and receive on this thread, and a source with records at hand never yields it.
        tokio::task::yield_now().await;
        let (instance, started) = (self.run.instance, Instant::now());
        let mut poll = self.task.poll();
        let outcome = loop {
            if self.output.must_send() {
                self.output.send_open(target).await?;
            }
            let due = self.output.due;
            tokio::select! {
                biased;
                () = instance.stopping() => return Ok(()),
                outcome = &mut poll => break outcome,
                () = async { sleep_until(due.unwrap_or(started)).await }, if due.is_some() => {}
            }
        };
        drop(poll);
        let delay = match outcome {
            Ok(records) => {
                (self.polled, self.poll_retries) = (records.into_iter(), Retries::default());
                if self.polled.len() > 0 {
                    Duration::ZERO
                } else {
                    EMPTY_POLL_MIN.saturating_sub(started.elapsed())
                }
            }
            Err(error) => {
                let failure = Stage::TaskPoll.failure(&self.run.connector.plugin.class, error);
                if !failure.error.is_retriable() {
                    self.run.tolerance.note(&failure, FailedRecord::default());
                    return Err(failure.error);
                }
                self.run.tolerance.note_retry(&failure, FailedRecord::default(), &mut self.poll_retries)
            }
        };
        if !delay.is_zero() {
            self.output.send_open(target).await?;
            instance.until_stop(sleep(delay)).await;
        }
        Ok(())
    }

    /// Sends the polled records, up to the end of the connector's transaction.
    async fn dispatch(&mut self, target: &mut Target<'_, '_>) -> Result<Option<TransactionEnd>> {
        let mut counts = Counts::default();
        let outcome = self.dispatch_counting(target, &mut counts).await;
        self.run.instance.meter.update(|totals| {
            totals.records_in += counts.records;
            totals.records_filtered += counts.filtered;
            totals.bytes += counts.bytes;
        });
        outcome
    }

    async fn dispatch_counting(
        &mut self,
        target: &mut Target<'_, '_>,
        counts: &mut Counts,
    ) -> Result<Option<TransactionEnd>> {
        let (now, is_transactional) = (now_ms(), matches!(target, Target::Transaction(_)));
        while let Some(SourceRecord { mut record, mut position, transaction_end }) = self.polled.next() {
            let row_hash = record.as_ref().and_then(|record| self.task.row_hash(record));
            let encoded = match &mut record {
                Some(record) => self.encode(record, position.as_ref(), counts).await?,
                None => None,
            };
            if let (Some(record), Some((encoded, size))) = (&record, &encoded) {
                let timestamp = record.timestamp.unwrap_or(now);
                loop {
                    match self.output.place(record, encoded, row_hash) {
                        None => Box::pin(self.output.prepare(record, target)).await?,
                        Some(_)
                            if encoded.key.is_none() && self.output.compaction.must_check(&record.topic) =>
                        {
                            Box::pin(self.output.compaction.check_keyless(record)).await?
                        }
                        Some(place)
                            if self.output.append(
                                place,
                                (encoded, *size),
                                timestamp,
                                &mut position,
                                is_transactional,
                            )? =>
                        {
                            break;
                        }
                        Some(full) => self.output.send(full, target).await?,
                    }
                }
                counts.bytes += [&encoded.key, &encoded.value]
                    .into_iter()
                    .flatten()
                    .map(|bytes| bytes.len() as u64)
                    .sum::<u64>();
            } else if record.is_some() || position.is_some() {
                self.output.skip(position);
            }
            if transaction_end.is_some() && self.defines_transactions {
                return Ok(transaction_end);
            }
        }
        // The next poll can then use the memory of this one.
        self.polled = Default::default();
        Ok(None)
    }

    /// The record's bytes and its size in a batch. None if it is filtered or skipped.
    #[inline]
    async fn encode(
        &mut self,
        record: &mut Record,
        position: Option<&Position>,
        counts: &mut Counts,
    ) -> Result<Option<(Encoded, usize)>> {
        counts.records += 1;
        let (mut next, mut retries) = (0, Retries::default());
        loop {
            let outcome = match self.pipeline.transform(record, None, &mut next) {
                Ok(Outcome::Keep) => self.pipeline.encode(record).await,
                Ok(Outcome::Drop) => {
                    counts.filtered += 1;
                    return Ok(None);
                }
                Err(failure) => Err(failure),
            };
            match outcome.and_then(|encoded| Ok((self.output.measure(record, &encoded)?, encoded))) {
                Ok((size, encoded)) => return Ok(Some((encoded, size))),
                Err(failure) if self.run.tolerance.wait_to_retry(&failure, &mut retries).await => {}
                Err(failure) => return self.give_up(&failure, record, position).map(|()| None),
            }
        }
    }

    fn give_up(&self, failure: &Failure, record: &Record, position: Option<&Position>) -> Result<()> {
        let tolerance = &self.run.tolerance;
        let content =
            |data: &Data| tolerance.content(|| (!data.value.is_null()).then(|| data.value.to_string()));
        let record = FailedRecord {
            topic: Some(tolerance.text(&record.topic)),
            source_partition: position.map(|position| position.partition.json().clone().into()),
            source_offset: position.map(|position| crate::offsets::shown(position.offset.to_json()).into()),
            key: content(&record.key),
            value: content(&record.value),
            ..Default::default()
        };
        tolerance.give_up(failure, record, true)
    }

    fn acknowledge(&mut self) {
        for (position, metadata) in self.output.acknowledgements.iter_mut().flat_map(|all| all.drain(..)) {
            self.task.acknowledged(Acknowledgement { position: position.as_ref(), metadata });
        }
    }

    /// Tells the task which offsets are stored. Only a permanent error fails it.
    async fn committed(&mut self, offsets: BTreeMap<SourcePartition, SourceOffset>) -> Result<()> {
        let positions: Vec<_> =
            offsets.into_iter().map(|(partition, offset)| Position { partition, offset }).collect();
        let health = self.run.instance.health.of_run();
        match self.task.committed(&positions).await {
            Ok(()) => health.clear_warning("worker.committed"),
            Err(error) if error.is_permanent() => return Err(error),
            Err(error) => health.warn(
                "worker.committed",
                format_args!("The source has failed to take note of a commit: {error}"),
            ),
        }
        Ok(())
    }
}

#[derive(Default)]
struct Counts {
    records: u64,
    filtered: u64,
    bytes: u64,
}

fn as_changes(offsets: &BTreeMap<SourcePartition, SourceOffset>) -> Vec<ConnectorOffset> {
    let change = |(partition, offset): (&SourcePartition, &SourceOffset)| ConnectorOffset {
        partition: Some(partition.json().clone()),
        offset: Some(offset.to_json()),
    };
    offsets.iter().map(change).collect()
}
