//! The thread that keeps the global stores. Every instance reads all partitions of their topics, without a group. The
//! stream threads start when the stores have everything that was in the topics at the start.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Waker;

use client::raw::PartitionReader;
use client::{Cluster, EARLIEST, ErrorCode, LATEST, TopicPartition};
use streams_topology::{Input, Task};

use crate::instance::Shared;
use crate::rules::restore::{Log, Restoring};
use crate::signal::{duration, now_ms, wall_ms};
use crate::thread::{Control, feed};
use crate::{RunError, TaskId, lookups};

struct Global {
    task: Task,
    partitions: Vec<TopicPartition>,
    /// The offsets that the store has yet to reach before the stream threads start.
    ends: BTreeMap<TopicPartition, i64>,
}

pub async fn run(shared: &Arc<Shared>, control: &Control) -> Result<(), RunError> {
    let settings = &shared.settings;
    let mut options = settings.global.cluster.clone();
    options.client_id = format!("{}-global-consumer", shared.client_id);
    let cluster = Cluster::new(options);
    let mut reader = PartitionReader::new(&cluster, settings.global.config.clone());
    let (mut globals, signal) = (Vec::new(), &control.link.thread);
    let is_stopped = || control.must_stop.load(Ordering::Acquire);
    for subtopology in shared.plan.global_subtopologies() {
        let id = TaskId::global(subtopology.id);
        let stopping = async {
            while !is_stopped() {
                signal.wait_until(i64::MAX).await;
            }
        };
        let mut global = tokio::select! {
            global = Global::open(shared, id, &subtopology.source_topics, &cluster, &mut reader) => global?,
            () = stopping => return Ok(()),
        };
        global.task.set_waker(Waker::from(Arc::clone(signal)));
        globals.push(global);
    }
    let mut save_at_ms = now_ms().saturating_add(settings.commit_interval_ms);
    while !is_stopped() {
        if let Some(partition) = reader.poll()?.first() {
            let text = format!(
                "Records of {partition} were deleted before a global store had them. Start the instance again: it then rebuilds the store."
            );
            return Err(client::Error::Broker(ErrorCode::OffsetOutOfRange, Some(text)).into());
        }
        let mut had_work = false;
        for global in &mut globals {
            had_work |= global.process(&mut reader, settings.global.config.max_poll_records)?;
        }
        if !shared.has_global_stores_ready() && globals.iter().all(|global| global.ends.is_empty()) {
            globals.iter_mut().for_each(|global| global.task.set_filling(false));
            shared.on_global_stores_ready();
        }
        if now_ms() >= save_at_ms || globals.iter().any(|global| global.task.wants_commit()) {
            globals.iter_mut().try_for_each(Global::save)?;
            save_at_ms = now_ms().saturating_add(settings.commit_interval_ms);
        }
        tokio::select! {
            () = tokio::task::yield_now(), if had_work => {}
            () = reader.wait() => {}
            () = signal.wait_until(now_ms().saturating_add(settings.poll_ms.max(1))) => {}
        }
    }
    globals.iter_mut().try_for_each(Global::save)
}

impl Global {
    async fn open(
        shared: &Shared,
        id: TaskId,
        topics: &[String],
        cluster: &Cluster,
        reader: &mut PartitionReader,
    ) -> Result<Global, RunError> {
        let bounds = || async {
            let mut partitions = Vec::new();
            for name in topics {
                let topic = match cluster.topic(name).await {
                    Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                        return Ok(Err(name));
                    }
                    outcome => outcome?,
                };
                partitions.extend(
                    topic
                        .partitions
                        .iter()
                        .map(|one| TopicPartition { topic: name.as_str().into(), partition: one.partition }),
                );
            }
            Ok(Ok((
                lookups::offsets(cluster, &partitions, EARLIEST).await?,
                lookups::offsets(cluster, &partitions, LATEST).await?,
                lookups::topic_ids(cluster, &partitions).await?,
            )))
        };
        let found = lookups::retrying(duration(shared.settings.task_timeout_ms), bounds).await?;
        let (starts, ends, ids) = found.map_err(|name| RunError::MissingSourceTopics(name.clone()))?;
        let mut task = shared.open_task(id)?;
        let fits = |(partition, start): (&TopicPartition, &i64)| {
            let log = Log { start: *start, end: ends[partition], limit: None };
            Restoring::begin(task.global_offset(partition), log).is_some()
                && task.belongs_to(&partition.topic, ids[partition])
        };
        if !starts.iter().all(fits) {
            tracing::warn!(
                "The global store of {} does not fit its topic any more. It is read from the beginning.",
                topics.join(", ")
            );
            drop(task);
            shared.state()?.remove_task(id)?;
            task = shared.open_task(id)?;
            ids.iter().for_each(|(partition, id)| _ = task.belongs_to(&partition.topic, *id));
        }
        for (partition, start) in &starts {
            reader.read_from(partition, task.global_offset(partition).unwrap_or(*start));
        }
        task.set_filling(true);
        task.start(
            starts.into_keys().map(|partition| Input { partition, committed: None }).collect(),
            wall_ms(),
        )?;
        Ok(Global { task, partitions: ends.keys().cloned().collect(), ends })
    }

    fn process(&mut self, reader: &mut PartitionReader, records_max: usize) -> Result<bool, RunError> {
        let mut had_work = false;
        for partition in &self.partitions {
            had_work |= feed(&mut self.task, partition, reader)?;
        }
        had_work |= self.task.process(wall_ms(), records_max)? > 0;
        self.task.punctuate(wall_ms())?;
        // A global store has no changelog, and its processor no sink.
        self.task.drain_output(|_| Ok::<_, RunError>(()))?;
        self.ends.retain(|partition, end| {
            self.task.buffered(partition) > 0 || reader.position(partition) < Some(*end)
        });
        Ok(had_work)
    }

    fn save(&mut self) -> Result<(), RunError> {
        if self.task.prepare_commit(wall_ms())?.is_some() {
            self.task.committed(|_| None)?;
        }
        Ok(())
    }
}
