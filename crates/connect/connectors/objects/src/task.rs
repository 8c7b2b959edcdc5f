//! The task of all three classes. It formats records on its own thread. The store's calls block, so they run on other
//! threads while this one sends the consumer's heartbeats.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::time::Duration;

use connect_api::{
    Config, ConfigError, Error, ErrorKind, Result, SinkContext, SinkOffsetChanges, SinkOffsets, SinkRecord,
    SinkTask, TopicPartition,
};
use tokio::task::{JoinSet, spawn_blocking};

use crate::ledger::{Ledger, Target};
use crate::partition::{Partition, Shared};
use crate::plan::Plan;

/// What the open files of a task may hold in memory.
const MEMORY_BYTES_MAX: usize = 64 << 20;
/// Each upload holds one part in memory.
const UPLOADS_MAX: usize = 4;

/// Everything that a class reads from its keys.
pub struct Setup {
    pub plan: Plan,
    pub target: Target,
    pub retry_delay_ms: i64,
}

/// A class's way to read its keys. It does not reach the store.
pub trait Dialect {
    fn setup(config: &Config) -> Result<Setup>;
}

/// The error belongs to the first key that its message names.
pub fn validate(setup: Result<Setup>, keys: &connect_api::ConfigDef) -> Vec<ConfigError> {
    let Err(error) = setup else { return Vec::new() };
    let mut words = error.message().split([' ', ',', ':', '=']);
    let key = words.find(|word| keys.get(word).is_some()).unwrap_or("connector.class");
    vec![ConfigError::about(key, error.message())]
}

pub async fn test_connection(target: Target) -> Result<Option<String>> {
    let test = move || target.store.test_connection(&format!("{}/_connection-test", target.marker_folder));
    spawn_blocking(test).await.map_err(Error::failed)?
}

/// Without this, the markers would make the sink skip the records that a user wants again.
pub async fn alter_offsets(target: Target, offsets: &SinkOffsetChanges) -> Result<bool> {
    let partitions: Vec<_> = offsets.keys().cloned().collect();
    let forget = move || partitions.iter().try_for_each(|id| Ledger::new(target.clone(), id).forget());
    spawn_blocking(forget).await.map_err(Error::failed)?.map(|()| true)
}

pub struct Sink {
    shared: Shared,
    partitions: BTreeMap<TopicPartition, Partition>,
    retry_delay_ms: i64,
    /// Until then only `put` calls the store.
    retry_at_ms: i64,
    /// After an error that is not retriable, files may be incomplete, so nothing more is committed to the store.
    failure: Option<Error>,
}

impl Sink {
    pub fn new(
        Setup { plan, mut target, retry_delay_ms }: Setup,
        config: &Config,
        context: SinkContext,
    ) -> Sink {
        let tolerance = config.originals().get("errors.tolerance");
        let skips_bad_records = tolerance.is_some_and(|text| text.trim().eq_ignore_ascii_case("all"));
        target.health = context.health().clone();
        target.store.report_to(context.health());
        let shared = Shared { plan, target, context, skips_bad_records, file_owners: Default::default() };
        Sink { shared, partitions: BTreeMap::new(), retry_delay_ms, retry_at_ms: 0, failure: None }
    }

    pub async fn open(&mut self, partitions: &[TopicPartition], now_ms: i64) -> Result<()> {
        let new = partitions.iter().map(|id| (id.clone(), Partition::new(&self.shared.target, id)));
        self.partitions.extend(new);
        self.tick(now_ms).await
    }

    pub async fn put(&mut self, records: &[SinkRecord], now_ms: i64) -> Result<()> {
        self.partitions.values_mut().for_each(Partition::begin_put);
        let outcome = self.write(records, now_ms).await;
        self.note(&outcome, now_ms);
        if outcome.is_err() {
            self.shared.context.retry_after(Duration::from_millis(self.retry_delay_ms.unsigned_abs()));
        }
        outcome
    }

    pub async fn tick(&mut self, now_ms: i64) -> Result<()> {
        self.rotate(now_ms, false).await;
        for (id, partition) in &self.partitions {
            partition.check_skipping(&self.shared, id, now_ms);
        }
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// It does not fail, because the worker would rewind. The next `tick` returns the error.
    pub async fn pre_commit(&mut self, mut current: SinkOffsets, now_ms: i64) -> SinkOffsets {
        if self.shared.plan.rotation.on_offset_commit {
            self.rotate(now_ms, true).await;
        }
        for (id, offset) in &mut current {
            *offset = self.partitions.get(id).and_then(Partition::unstored).unwrap_or(i64::MAX).min(*offset);
        }
        current
    }

    async fn write(&mut self, records: &[SinkRecord], now_ms: i64) -> Result<()> {
        self.commit().await?;
        for run in records.chunk_by(|a, b| a.origin.partition == b.origin.partition) {
            let id = &run[0].origin.partition;
            let partition = self.partitions.get_mut(id);
            let partition = partition.ok_or_else(|| Error::failed(format_args!("{id} is not open.")))?;
            partition.close_files_if_due(now_ms)?;
            if let Err(error) = run.iter().try_for_each(|record| partition.put(&self.shared, record, now_ms))
            {
                // The files before a bad record are complete.
                if error.kind() == ErrorKind::Data {
                    self.commit().await?;
                }
                return Err(error);
            }
        }
        self.limit_memory()?;
        self.commit().await
    }

    async fn rotate(&mut self, now_ms: i64, closes_all: bool) {
        if now_ms < self.retry_at_ms {
            return;
        }
        let work = async {
            self.commit().await?;
            for partition in self.partitions.values_mut() {
                if closes_all { partition.close_files() } else { partition.close_files_if_due(now_ms) }?;
            }
            self.commit().await
        };
        let outcome = work.await;
        self.note(&outcome, now_ms);
        if let Some(error) = outcome.err().filter(Error::is_retriable) {
            tracing::warn!("The sink could not store its files, and retries: {error}");
        }
    }

    fn note(&mut self, outcome: &Result<()>, now_ms: i64) {
        let health = self.shared.context.health();
        match outcome {
            Ok(()) => {
                self.retry_at_ms = 0;
                health.recovered();
            }
            Err(error) if error.is_retriable() => {
                self.retry_at_ms = now_ms.saturating_add(self.retry_delay_ms);
                health.retrying(error);
            }
            Err(error) => self.failure = Some(error.clone()),
        }
    }

    /// A connector that has read records before keeps the types that the readers of its files know.
    async fn choose_types(&mut self) -> Result<()> {
        if self.shared.plan.real_types.is_none() {
            let is_new = self.shared.context.committed_offsets().await?.values().all(|offset| *offset <= 0);
            let target = self.shared.target.clone();
            let chosen =
                spawn_blocking(move || target.has_real_types(is_new)).await.map_err(Error::failed)??;
            self.shared.plan.real_types = Some(chosen);
        }
        Ok(())
    }

    /// Runs the ledgers that have work. After an error it starts no more of them.
    async fn commit(&mut self) -> Result<()> {
        self.failure.clone().map_or(Ok(()), Err)?;
        self.choose_types().await?;
        let due = self.partitions.iter().filter(|(_, partition)| partition.needs_commit);
        let mut jobs: Vec<_> = due.map(|(id, partition)| (id.clone(), partition.commit_job())).collect();
        let (mut running, mut outcome) = (JoinSet::new(), Ok(()));
        loop {
            while outcome.is_ok()
                && running.len() < UPLOADS_MAX
                && let Some((id, job)) = jobs.pop()
            {
                running.spawn_blocking(move || (id, job()));
            }
            let Some(done) = running.join_next().await else { return outcome };
            let (id, loaded) = done.map_err(Error::failed)?;
            match (loaded, self.partitions.get_mut(&id)) {
                (Ok(loaded), Some(partition)) => partition.on_commit(&self.shared, &id, loaded),
                (loaded, _) => outcome = outcome.and(loaded.map(drop)),
            }
        }
    }

    /// Moves full blocks to the disk, and the largest others while the task holds too much.
    fn limit_memory(&mut self) -> Result<()> {
        let batches = self.partitions.values_mut().filter_map(Partition::batch);
        let mut writers: Vec<_> = batches.flat_map(|batch| batch.writers()).collect();
        let mut total: usize = writers.iter().map(|writer| writer.memory()).sum();
        if total > MEMORY_BYTES_MAX {
            writers.sort_by_cached_key(|writer| std::cmp::Reverse(writer.memory()));
        }
        for writer in writers {
            if total > MEMORY_BYTES_MAX || writer.memory() >= writer.block_bytes() {
                total = total.saturating_sub(writer.memory());
                writer.spill().map_err(Error::failed)?;
            }
        }
        Ok(())
    }
}

/// A [`Sink`] with the wall clock and the keys of one class.
pub struct Task<D>(Sink, PhantomData<D>);

fn now_ms() -> i64 {
    jiff::Timestamp::now().as_millisecond()
}

impl<D: Dialect + 'static> SinkTask for Task<D> {
    async fn start(config: Config, context: SinkContext) -> Result<Self> {
        Ok(Task(Sink::new(D::setup(&config)?, &config, context), PhantomData))
    }

    async fn open(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        self.0.open(partitions, now_ms()).await
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        self.0.put(records, now_ms()).await
    }

    async fn pre_commit(&mut self, current: SinkOffsets) -> Result<SinkOffsets> {
        Ok(self.0.pre_commit(current, now_ms()).await)
    }

    fn tick_interval(&self) -> Option<Duration> {
        let rotation = &self.0.shared.plan.rotation;
        let intervals = rotation.schedule.iter().map(|schedule| schedule.interval_ms).chain(rotation.span_ms);
        Some(Duration::from_millis(
            intervals.min().map_or(1000, |ms| (ms / 4).clamp(50, 1000)).unsigned_abs(),
        ))
    }

    async fn tick(&mut self) -> Result<()> {
        self.0.tick(now_ms()).await
    }

    /// Open files are dropped. The next owner reads their records again, so a rebalance makes no small files.
    async fn close(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        self.0.partitions.retain(|id, _| !partitions.contains(id));
        for id in partitions {
            self.0.shared.context.health().clear_warning(&format!("skipping {id}"));
        }
        Ok(())
    }
}

impl<D> Drop for Task<D> {
    fn drop(&mut self) {
        self.0.shared.target.store.interrupt();
    }
}
