//! A sink task: read, convert, transform, put. The task commits every `offset.flush.interval.ms`, and when it loses
//! partitions, pauses, stops or fails.

mod cluster_view;
mod commits;
mod dead_letters;
mod delivery;
mod gaps;
mod missing_topics;
mod placeholders;
mod predecessors;
mod progress;
mod stalls;
mod tombstones;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use client::{
    ClientKind, Cluster, Consumer, ConsumerConfig, ConsumerRecord, IsolationLevel, OffsetReset, Pattern,
    Rebalance, TopicPartition,
};
use connect_api::erased::AnySinkTask;
use connect_api::{Error, Regex, Result, SinkContext, SinkRecord, SinkRequest};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use cluster_view::Brokers;
use dead_letters::DeadLetters;
use gaps::{Gaps, Positions};
use missing_topics::Topics;
use placeholders::Placeholders;
use predecessors::Predecessors;
use progress::Progress;
use tombstones::Tombstones;

use crate::error::worse;
use crate::health::RetriedStep;
use crate::pipeline::Pipeline;
use crate::task::TaskRun;
use crate::tolerance::Retries;
use crate::{State, TargetState, clients};

/// After this time without records the consumer saves its work.
const IDLE_AFTER: Duration = Duration::from_secs(10);
/// The shares of the time for a stop, in percent, at which the task gives up its commit, and its leaving the group.
const WORK_ENDS: u32 = 85;
const LEAVING_ENDS: u32 = 97;
/// The delay before a failed read or check is repeated.
const READ_BACKOFF: Duration = Duration::from_millis(500);
/// The time in which the herder stores a new warning.
const STATUS_DELAY: Duration = Duration::from_secs(3);
/// How often a sink with `topics.regex` looks for new topics, unless the user has set `metadata.max.age.ms`.
const NEW_TOPICS_INTERVAL_MS: &str = "5000";
/// The longest wait. It keeps instants from overflowing.
const WAIT_MAX: Duration = Duration::from_secs(86_400);

struct Sink<'a> {
    run: &'a TaskRun<'a>,
    task: Box<dyn AnySinkTask>,
    context: SinkContext,
    consumer: Consumer,
    pipeline: Pipeline,
    dead_letters: Option<DeadLetters<'a>>,
    progress: Progress,
    cluster: Cluster,
    gaps: Gaps<'a>,
    placeholders: Placeholders,
    tombstones: Tombstones,
    /// The task's partitions, for `stalls`.
    assignment: watch::Sender<Vec<TopicPartition>>,
    /// The partitions that are not read until `gaps` has checked them.
    unchecked: Positions,
    /// Set while that check fails.
    failing_check: Option<RetriedStep>,
    /// The records that the sink has not accepted yet.
    batch: Vec<SinkRecord>,
    /// The delay that the sink has asked for.
    retry_delay: Option<Duration>,
    retries: Retries,
    /// When `batch` is put again.
    retry_at: Option<Instant>,
    /// Set while the sink cannot make its records durable.
    failing_flush: Option<RetriedStep>,
    /// Set while the consumer cannot read.
    failing_read: Option<RetriedStep>,
    commit_at: Instant,
    is_commit_delayed: bool,
    paused_by_sink: BTreeSet<TopicPartition>,
    /// The partitions that are paused in the consumer.
    paused: BTreeSet<TopicPartition>,
}

pub async fn run(run: &TaskRun<'_>) -> Result<()> {
    let Some(mut sink) = run.instance.until_stop(Sink::start(run)).await.transpose()? else {
        return Ok(());
    };
    let work = async {
        let outcome = sink.work().await;
        // Also after a failure, so that a restart does not put the earlier records again.
        let partitions = sink.progress.partitions();
        let closing = sink.give_up_partitions(&partitions, true);
        let closed = match &outcome {
            Ok(()) => closing.await,
            Err(_) => timeout(run.settings.graceful_timeout, closing).await.unwrap_or(Ok(())),
        };
        worse(outcome, closed)
    };
    let outcome = run.instance.within_grace(WORK_ENDS, work).await;
    let Sink { mut task, consumer, .. } = sink;
    // A member that does not leave keeps its partitions until its session times out.
    let leaving =
        run.instance.within_grace(LEAVING_ENDS, timeout(run.settings.graceful_timeout, consumer.try_close()));
    tokio::join!(leaving, run.stop_plugin(task.stop()));
    outcome.unwrap_or_else(|| {
        Err(Error::failed("The sink has not finished its work in time, so its offsets are not committed."))
    })
}

struct Subscription {
    consumer: Consumer,
    /// `None` if the user has not set `auto.offset.reset`.
    offset_reset: Option<OffsetReset>,
    assignment: watch::Sender<Vec<TopicPartition>>,
    /// A client with the consumer's settings and its own connections.
    cluster: Cluster,
    /// Unknown if the user has set a client id, because all tasks have that one.
    predecessors: Option<Predecessors>,
}

fn subscribe(run: &TaskRun<'_>) -> Result<Subscription> {
    let (config, group) = (run.connector, run.connector.group_id());
    run.instance.meter.update(|totals| totals.consumer_group = Some(run.instance.scrub(&group)));
    let client_id = format!("connector-consumer-{}", run.id);
    let mut properties = config.client(ClientKind::Consumer, &client_id)?;
    let has_offset_reset = properties.contains_key("auto.offset.reset");
    properties.entry("auto.offset.reset".to_owned()).or_insert_with(|| "earliest".to_owned());
    properties.insert("enable.auto.commit".to_owned(), "false".to_owned());
    properties.insert("group.id".to_owned(), group.clone());
    // Each look lists all topics. One task suffices, because its rebalance makes the others look too.
    if run.id.task == 0 && config.common.list("topics").is_empty() {
        properties
            .entry("metadata.max.age.ms".to_owned())
            .or_insert_with(|| NEW_TOPICS_INTERVAL_MS.to_owned());
    }
    let options = ConsumerConfig::from_properties(&properties)?;
    let heartbeat_interval = options.heartbeat_interval;
    let offset_reset = has_offset_reset.then_some(options.offset_reset);
    let reads_committed = options.isolation_level == IsolationLevel::ReadCommitted;
    let mut consumer = Consumer::new(clients::cluster(&properties)?, options);
    let topics = match config.common.list("topics") {
        [] => {
            let regex = Regex::new(config.common.string("topics.regex"))?;
            let topics = Topics::Matching(regex.clone());
            consumer.subscribe_pattern(Pattern::new(move |topic| regex.matches(topic).unwrap_or(false)))?;
            topics
        }
        topics => {
            consumer.subscribe(topics.to_vec())?;
            Topics::Listed(topics.to_vec())
        }
    };
    // All tasks have the same topics.
    if run.id.task == 0 {
        let health = run.instance.health.of_run();
        tokio::task::spawn_local(missing_topics::watch(clients::cluster(&properties)?, topics, health));
    }
    // From now on a poll returns at each rebalance, before the group gives partitions to another member.
    consumer.take_rebalances();
    consumer.take_log_events();
    let cluster = clients::cluster(&properties)?;
    let (assignment, partitions) = watch::channel(Vec::new());
    if reads_committed {
        tokio::task::spawn_local(stalls::watch(cluster.clone(), partitions, run.instance.health.clone()));
    }
    let has_own_id = properties.get("client.id") == Some(&client_id);
    let predecessors =
        has_own_id.then(|| Predecessors { cluster: cluster.clone(), group, client_id, heartbeat_interval });
    Ok(Subscription { consumer, offset_reset, assignment, cluster, predecessors })
}

fn after(delay: Duration) -> Instant {
    Instant::now() + delay.min(WAIT_MAX)
}

impl<'a> Sink<'a> {
    async fn start(run: &'a TaskRun<'a>) -> Result<Sink<'a>> {
        let class =
            run.connector.plugin.sink().ok_or_else(|| Error::config("The connector is not a sink."))?;
        let pipeline = Pipeline::new(run)?;
        let Subscription { consumer, offset_reset, assignment, cluster, predecessors } = subscribe(run)?;
        let dead_letters = DeadLetters::open(run).await?;
        let can_report = dead_letters.is_some() || run.tolerance.logs;
        let gauges = run.instance.meter.new_gauges(run.instance.health.of_run());
        let context = SinkContext::new(run.id.connector.as_str().into(), run.id.task, gauges, can_report)
            .with_cluster(Rc::new(Brokers { cluster: cluster.clone(), group: run.connector.group_id() }));
        let task = class.start_task(&run.config, context.clone()).await?;
        if let Some(predecessors) = predecessors {
            predecessors.remove_in_background().await;
        }
        Ok(Sink {
            run,
            task,
            context,
            consumer,
            pipeline,
            dead_letters,
            progress: Progress::default(),
            gaps: Gaps::new(run, cluster.clone(), offset_reset),
            placeholders: Placeholders::new(run.connector.accepted_losses()),
            tombstones: Tombstones::new(run.connector),
            assignment,
            cluster,
            unchecked: Positions::new(),
            failing_check: None,
            batch: Vec::new(),
            retry_delay: None,
            retries: Retries::default(),
            retry_at: None,
            failing_flush: None,
            failing_read: None,
            commit_at: after(run.settings.flush_interval),
            is_commit_delayed: false,
            paused_by_sink: BTreeSet::new(),
            paused: BTreeSet::new(),
        })
    }

    /// Returns when the task must stop. A paused task stays in its group.
    async fn work(&mut self) -> Result<()> {
        let instance = self.run.instance;
        let tick_interval = self.task.tick_interval().map(|interval| interval.max(Duration::from_millis(1)));
        let (mut tick_at, mut active_at) = (tick_interval.map(after), Instant::now());
        let mut was_paused = false;
        loop {
            let wish = instance.wish();
            let is_paused = wish.target != TargetState::Started;
            if wish.stop.is_some() {
                return Ok(());
            }
            let now = Instant::now();
            let is_due = |time: Option<Instant>| !is_paused && time.is_some_and(|time| time <= now);
            if is_due(self.retry_at) {
                self.put().await?;
            }
            if is_due(tick_at) {
                self.task.tick().await?;
                tick_at = tick_interval.map(after);
            }
            self.serve_requests().await?;
            if is_due(Some(self.commit_at)) || (is_paused && !was_paused) {
                self.commit(&self.progress.partitions(), false).await?;
            }
            if std::mem::replace(&mut was_paused, is_paused) != is_paused {
                active_at = now;
            }
            instance.report(if is_paused { State::Paused } else { State::Running });
            if !is_paused {
                self.check_gaps().await?;
            }
            self.pause_consumer(is_paused);
            let idle_at = Some(active_at + IDLE_AFTER).filter(|time| *time > now);
            self.consumer.set_idle(idle_at.is_none());
            // A poll does not return for a gap, so it must be short when reading begins.
            let check_at = (idle_at.is_some() || self.failing_check.is_some()).then_some(now + READ_BACKOFF);
            let times =
                [self.retry_at, tick_at, Some(self.commit_at), idle_at, check_at].into_iter().flatten();
            let wait = times
                .filter(|_| !is_paused)
                .min()
                .map_or(WAIT_MAX, |time| time.saturating_duration_since(now));
            let records = tokio::select! {
                biased;
                records = self.poll(wait) => records?,
                _ = instance.wished(|new| new.stop.is_some() || new.target != wish.target) => Vec::new(),
            };
            self.take_consumer_events();
            let rebalances = self.consumer.take_rebalances();
            if !records.is_empty() || !rebalances.is_empty() {
                active_at = Instant::now();
            }
            self.on_rebalances(rebalances).await?;
            self.deliver(records).await?;
        }
    }

    fn take_consumer_events(&mut self) {
        for (partition, reset) in self.consumer.take_resets() {
            self.gaps.on_reset(&partition, &reset);
            // Until the status topic has the gap, the run after a crash must be able to find it again.
            if !std::mem::replace(&mut self.is_commit_delayed, true) {
                self.commit_at = self.commit_at.max(after(STATUS_DELAY));
            }
            self.progress.on_reset(&partition, reset.to);
            if reset.is_topic_recreated {
                self.unchecked.insert(partition, None);
            }
        }
        for (partition, events) in self.consumer.take_log_events() {
            self.gaps.on_log_events(partition, events);
        }
    }

    async fn check_gaps(&mut self) -> Result<()> {
        let instance = self.run.instance;
        if self.gaps.is_compaction_check_due() {
            instance.until_stop(Box::pin(self.gaps.check_compaction())).await;
        }
        if self.unchecked.is_empty() {
            self.failing_check = None;
            return Ok(());
        }
        match instance.until_stop(Box::pin(self.gaps.check(self.unchecked.clone()))).await {
            None => {}
            Some(Ok(None)) => self.finish_check(),
            Some(Ok(Some(partition))) => {
                return Err(Error::failed(format_args!(
                    "The topic of {partition} was recreated, but the sink has stored an offset of the old topic, and would \
                     skip records. Stop the connector, reset its offsets, and resume it. If the topic was restored with \
                     the same offsets, restart the task instead."
                )).permanent());
            }
            Some(Err(error)) if error.is_retriable() => {
                let cause = format_args!("Could not read from Kafka: {error}");
                instance.health.retrying(&mut self.failing_check, cause);
            }
            // Some services that speak Kafka's protocol lack these requests, and the sink works without them.
            Some(Err(error)) => {
                let text = format_args!("Could not check whether the sink has missed records: {error}");
                self.context.health().warn("worker.gaps", text);
                self.unchecked.clear();
            }
        }
        Ok(())
    }

    /// An offset that the sink has stored itself has no leader epoch, which the consumer needs to detect a truncation.
    fn finish_check(&mut self) {
        for (partition, chosen) in std::mem::take(&mut self.unchecked) {
            if chosen.is_some()
                && let Some(offset) = self.consumer.position(&partition)
            {
                let epoch = self.gaps.committed_epoch(&partition, offset);
                self.consumer.seek_with_epoch(&partition, offset, epoch);
            }
        }
    }

    async fn poll(&mut self, wait: Duration) -> Result<Vec<ConsumerRecord>> {
        // The next fetch runs on this thread, and a consumer with records at hand never yields it.
        tokio::task::yield_now().await;
        match self.consumer.poll(wait.max(Duration::from_millis(1))).await {
            Err(error) if error.is_retriable() => {
                self.run.instance.warn(format_args!("Could not read from Kafka, and retries: {error}"));
                let cause = format_args!("Could not read from Kafka: {error}");
                self.run.instance.health.retrying(&mut self.failing_read, cause);
                sleep(READ_BACKOFF).await;
                Ok(Vec::new())
            }
            Err(error) if error.code() == Some(client::ErrorCode::TopicAuthorizationFailed) => {
                let topics = self.run.connector.common.list("topics");
                Err(missing_topics::explain_denial(&self.cluster, topics, error).await.into())
            }
            outcome => {
                self.failing_read = None;
                Ok(outcome?)
            }
        }
    }

    async fn on_rebalances(&mut self, rebalances: Vec<Rebalance>) -> Result<()> {
        for rebalance in rebalances {
            match rebalance {
                Rebalance::Assigned(partitions) if partitions.is_empty() => {}
                Rebalance::Assigned(partitions) => {
                    self.progress.assign(&partitions);
                    self.task.open(&partitions).await?;
                    self.serve_requests().await?;
                    for partition in partitions {
                        let chosen = self.progress.start(&partition);
                        self.unchecked.insert(partition, chosen);
                    }
                }
                Rebalance::Revoked(partitions) => self.give_up_partitions(&partitions, true).await?,
                Rebalance::Lost(partitions) => self.give_up_partitions(&partitions, false).await?,
            }
            self.assignment.send_replace(self.progress.partitions());
        }
        Ok(())
    }

    async fn give_up_partitions(&mut self, partitions: &[TopicPartition], may_commit: bool) -> Result<()> {
        if partitions.is_empty() {
            return Ok(());
        }
        let committed = if may_commit { self.commit(partitions, true).await } else { Ok(()) };
        self.progress.remove(partitions);
        self.placeholders.forget(partitions);
        self.tombstones.forget(partitions);
        self.drop_from_batch(|partition| partitions.contains(partition));
        self.unchecked.retain(|partition, _| !partitions.contains(partition));
        self.paused.retain(|partition| !partitions.contains(partition));
        worse(committed, self.task.close(partitions).await)
    }

    fn drop_from_batch(&mut self, is_dropped: impl Fn(&TopicPartition) -> bool) {
        self.batch.retain(|record| !is_dropped(&record.origin.partition));
    }

    /// Nothing is read while the task is paused or a batch waits for its retry.
    fn pause_consumer(&mut self, is_paused: bool) {
        let wanted = match is_paused || self.retry_at.is_some() {
            true => self.consumer.assignment().cloned().collect(),
            false => self
                .paused_by_sink
                .iter()
                .chain(self.unchecked.keys())
                .filter(|one| self.progress.has(one))
                .cloned()
                .collect(),
        };
        for partition in self.paused.symmetric_difference(&wanted) {
            self.consumer.pause(partition, wanted.contains(partition));
        }
        self.paused = wanted;
    }

    /// Serves all requests, also after a report that fails the task, because each report holds back a commit.
    async fn serve_requests(&mut self) -> Result<()> {
        let mut outcome = Ok(());
        for request in self.context.take_requests() {
            match request {
                SinkRequest::Seek(partition, offset @ 0..) => {
                    self.consumer.seek(&partition, offset);
                    self.progress.seek(&partition, offset);
                    self.drop_from_batch(|other| *other == partition);
                }
                SinkRequest::Seek(partition, offset) => {
                    self.run
                        .instance
                        .warn(format_args!("The sink cannot go to the offset {offset} of {partition}."));
                }
                SinkRequest::Pause(partitions) => self.paused_by_sink.extend(partitions),
                SinkRequest::Resume(partitions) => {
                    self.paused_by_sink.retain(|one| !partitions.contains(one))
                }
                SinkRequest::RetryAfter(delay) => self.retry_delay = Some(delay),
                SinkRequest::Commit => self.commit_at = Instant::now(),
                SinkRequest::Report(record, error) if outcome.is_err() => {
                    self.progress.hold(&record.origin.partition, record.origin.offset);
                    outcome = worse(outcome, Err(error));
                }
                SinkRequest::Report(record, error) => outcome = self.on_report(&record, error).await,
            }
        }
        outcome.and_then(|()| self.dead_letters.as_ref().map_or(Ok(()), DeadLetters::check))
    }
}
