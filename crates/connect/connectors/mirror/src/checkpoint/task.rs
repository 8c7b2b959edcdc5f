//! Writes the checkpoints of some groups, and commits them on the target. A checkpoint goes back only if the group has gone
//! back, and an offset on the target never does.

use std::collections::BTreeMap;
use std::time::Duration;

use client::raw::GroupOffsets;
use client::{Admin, Committed, ErrorCode, GroupMetadata};
use connect_api::{Config, Error, Metrics, Result, SourceContext, SourceRecord, SourceTask, TopicPartition};
use tokio::time::{Instant, sleep_until};

use super::ASSIGNED;
use super::history::History;
use super::tail::Tail;
use crate::admin::{self, Offsets};
use crate::clients::Side;
use crate::flow::{self, Filter, now_ms};
use crate::formats::{Checkpoint, OffsetPair, OffsetSync};
use crate::jobs::attempt;
use crate::policy::Policy;
use crate::positions::{internal_record, source_partition};

pub struct CheckpointTask {
    config: Config,
    policy: Policy,
    topics: Filter,
    source: Admin,
    target: Admin,
    syncs: Tail,
    histories: BTreeMap<TopicPartition, History>,
    /// The topic of checkpoints, until it has been read.
    stored: Option<Tail>,
    /// The last checkpoints of each assigned group, by the partition on the target.
    checkpoints: BTreeMap<String, BTreeMap<TopicPartition, Checkpoint>>,
    emitting: Schedule,
    committing: Schedule,
    metrics: Metrics,
}

struct Schedule {
    interval: Option<Duration>,
    due: Instant,
}

impl Schedule {
    fn new(config: &Config, activity: &str) -> Schedule {
        Schedule { interval: flow::interval(config, activity), due: Instant::now() }
    }

    fn due(&self) -> Option<Instant> {
        self.interval.map(|_| self.due)
    }

    /// Returns true once in each interval.
    fn take_turn(&mut self) -> bool {
        let interval = self.interval.filter(|_| self.due <= Instant::now());
        interval.map(|interval| self.due = Instant::now() + interval).is_some()
    }
}

impl SourceTask for CheckpointTask {
    async fn start(config: Config, context: SourceContext) -> Result<CheckpointTask> {
        let (policy, (side, syncs_topic)) = (flow::policy(&config), flow::offset_syncs(&config));
        Ok(CheckpointTask {
            topics: Filter::new(&config, "topics")?,
            source: Side::Source.admin(&config, "checkpoint-source-admin")?,
            target: Side::Target.admin(&config, "checkpoint-target-admin")?,
            syncs: Tail::new(&config, side, &syncs_topic, "offset-syncs-consumer")?,
            histories: BTreeMap::new(),
            stored: Some(Tail::new(
                &config,
                Side::Target,
                &policy.checkpoints_topic(),
                "checkpoints-target-consumer",
            )?),
            checkpoints: config.list(ASSIGNED).iter().map(|group| (group.clone(), BTreeMap::new())).collect(),
            emitting: Schedule::new(&config, "emit.checkpoints"),
            committing: Schedule::new(&config, "sync.group.offsets"),
            metrics: context.metrics,
            policy,
            config,
        })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let config = self.config.clone();
        let health = self.metrics.health().clone();
        let dues = [self.emitting.due(), self.committing.due()].into_iter().flatten();
        sleep_until(dues.fold(Instant::now() + flow::poll_wait(&config), Instant::min)).await;
        let mut records = Vec::new();
        if self.emitting.take_turn() {
            attempt(&config, &health, "making checkpoints", async {
                self.read_stored().await.map_err(|error| error.context(self.policy.checkpoints_topic()))?;
                self.read_syncs().await.map_err(|error| error.context(flow::offset_syncs(&config).1))?;
                self.make_checkpoints(&mut records).await
            })
            .await;
        }
        // Checkpoints that are only partly read may be old.
        if self.committing.take_turn() && self.stored.is_none() {
            attempt(&config, &health, "syncing group offsets", self.commit_on_target()).await;
        }
        Ok(records)
    }
}

impl CheckpointTask {
    async fn read_stored(&mut self) -> Result<()> {
        let Some(stored) = &mut self.stored else { return Ok(()) };
        let read = stored.read(|record| {
            let Some(checkpoint) = Checkpoint::decode(record.key, record.value) else { return };
            if let Some(of_group) = self.checkpoints.get_mut(&checkpoint.group) {
                of_group.insert(checkpoint.partition.clone(), checkpoint);
            }
        });
        match read.await {
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                let text = format_args!(
                    "A checkpoint may be lower than the one before the restart, because those cannot be read: {error}"
                );
                self.metrics.health().warn("stored checkpoints", text);
            }
            other => other?,
        }
        self.stored = None;
        Ok(())
    }

    async fn read_syncs(&mut self) -> Result<()> {
        let read = self.syncs.read(|record| {
            if let Some(sync) = OffsetSync::decode(record.key, record.value) {
                self.histories.entry(sync.partition).or_default().add(sync.offsets);
            }
        });
        Ok(read.await?)
    }

    async fn make_checkpoints(&mut self, records: &mut Vec<SourceRecord>) -> Result<()> {
        let (topic, groups) = (self.policy.checkpoints_topic(), self.checkpoints.keys().cloned().collect());
        let mut outcome = Ok(());
        for (group, offsets) in admin::committed_of_all(&self.source, groups).await {
            let failed = |error| {
                outcome = Err(Error::from(error).context(format_args!("reading the offsets of {group}")))
            };
            for (partition, committed) in offsets.map_err(failed).unwrap_or_default() {
                let Some(checkpoint) = self.checkpoint(&group, &partition, committed) else { continue };
                let position = source_partition("group", &group, &checkpoint.partition);
                records.push(internal_record(&topic, checkpoint.encode(), now_ms(), &position)?);
                self.publish(&checkpoint);
                self.checkpoints
                    .entry(group.clone())
                    .or_default()
                    .insert(checkpoint.partition.clone(), checkpoint);
            }
        }
        outcome
    }

    /// `None` if the offset has no translation, or if the last checkpoint is as good.
    fn checkpoint(
        &self,
        group: &str,
        partition: &TopicPartition,
        committed: Committed,
    ) -> Option<Checkpoint> {
        let history = self.histories.get(partition).filter(|_| self.topics.selects(&partition.topic))?;
        let offsets =
            OffsetPair { upstream: committed.offset, downstream: history.translate(committed.offset)? };
        let partition =
            TopicPartition { topic: self.policy.checkpointed_topic(&partition.topic).into(), ..*partition };
        let last = self.checkpoints.get(group)?.get(&partition).map(|last| last.offsets);
        let is_news =
            last.is_none_or(|last| offsets.upstream < last.upstream || offsets.downstream > last.downstream);
        is_news.then(|| Checkpoint { group: group.into(), partition, offsets, metadata: committed.metadata })
    }

    fn publish(&self, checkpoint: &Checkpoint) {
        let labels = [
            ("source", &*self.policy.source),
            ("target", &self.policy.target),
            ("group", &checkpoint.group),
            ("topic", &checkpoint.partition.topic),
            ("partition", &checkpoint.partition.partition.to_string()),
        ];
        self.metrics.gauge("mirror_checkpoint_offset", &labels).set(checkpoint.offsets.downstream as f64);
    }

    /// Commits for the groups that have no members on the target. The coordinator refuses it if one has just joined.
    async fn commit_on_target(&self) -> Result<()> {
        let is_empty = admin::consumer_groups(&self.target).await?;
        let idle = self
            .checkpoints
            .iter()
            .filter(|(group, last)| !last.is_empty() && is_empty.get(*group) != Some(&false));
        let mut outcome = Ok(());
        for (group, present) in
            admin::committed_of_all(&self.target, idle.map(|(group, _)| group.clone()).collect()).await
        {
            if let Err(error) = async { self.commit_group(&group, &present?).await }.await {
                outcome = Err(Error::from(error).context(format_args!("the group {group}")));
            }
        }
        outcome
    }

    async fn commit_group(&self, group: &str, present: &Offsets) -> Result<(), client::Error> {
        let mut newer = Offsets::new();
        for (partition, checkpoint) in self.checkpoints.get(group).into_iter().flatten() {
            let offset = checkpoint.offsets.downstream;
            if present.get(partition).is_none_or(|present| present.offset < offset) {
                newer.insert(
                    partition.clone(),
                    Committed { offset, leader_epoch: None, metadata: checkpoint.metadata.clone() },
                );
            }
        }
        if newer.is_empty() {
            return Ok(());
        }
        let outsider = GroupMetadata::new(group, "", -1, None);
        GroupOffsets::new(self.target.cluster.clone(), group).commit(&newer, &outsider).await
    }
}
