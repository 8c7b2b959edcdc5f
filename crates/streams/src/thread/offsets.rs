//! Looks up where a task starts: in its inputs, and in the changelogs of its stores.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::raw::GroupOffsets;
use client::{Cluster, Committed, EARLIEST, Error, LATEST, OffsetReset, TopicPartition, Uuid};
use streams_topology::Input;

use crate::instance::Shared;
use crate::lookups;
use crate::member::Link;
use crate::rules::millis;
use crate::rules::restore::Log;
use crate::signal::{duration, lock, wall_ms};

/// What a task needs to know.
pub struct Question {
    pub shared: Arc<Shared>,
    pub cluster: Cluster,
    pub of_restore: Cluster,
    pub link: Arc<Link>,
    pub group: Arc<GroupOffsets>,
    /// Empty for a standby.
    pub inputs: Vec<TopicPartition>,
    /// The inputs whose committed offsets are out of range.
    pub out_of_range: BTreeSet<TopicPartition>,
    /// Each changelog, and whether it is a source topic.
    pub changelogs: Vec<(TopicPartition, bool)>,
}

pub struct Answer {
    /// For each input, the first offset to read, and the committed offset if there is one.
    pub inputs: BTreeMap<TopicPartition, (i64, Option<Committed>)>,
    /// For each changelog, its offsets and the id of its topic.
    pub logs: BTreeMap<TopicPartition, (Log, Uuid)>,
}

impl Question {
    /// Tries for `task.timeout.ms`. It waits while a transaction of the task's last owner has offsets that are not
    /// committed or aborted yet.
    pub async fn ask(self) -> Result<Answer, Error> {
        let time_limit =
            duration(self.shared.settings.task_timeout_ms).max(self.cluster.config().request_timeout);
        lookups::retrying(time_limit, || self.attempt()).await
    }

    async fn attempt(&self) -> Result<Answer, Error> {
        let reused =
            self.changelogs.iter().filter(|(_, is_source)| *is_source).map(|(partition, _)| partition);
        let wanted = Vec::from_iter(self.inputs.iter().chain(reused).cloned().collect::<BTreeSet<_>>());
        let mut committed = match wanted.is_empty() {
            true => BTreeMap::new(),
            false => self.committed(&wanted).await?,
        };
        let mut positions = BTreeMap::new();
        for (partition, committed) in &mut committed {
            positions.insert(partition.clone(), self.validate(partition, committed).await?);
        }
        let usable =
            |input: &TopicPartition| positions.get(input).filter(|_| !self.out_of_range.contains(input));
        let resets = self.reset(self.inputs.iter().filter(|input| usable(input).is_none())).await?;
        let start = |input: &TopicPartition| {
            let offset = *usable(input).or_else(|| resets.get(input))?;
            Some((input.clone(), (offset, committed.get(input).cloned())))
        };
        let partitions = || self.changelogs.iter().map(|(partition, _)| partition);
        let ids = lookups::topic_ids(&self.cluster, partitions()).await?;
        let starts = lookups::offsets(&self.of_restore, partitions(), EARLIEST).await?;
        let ends = lookups::offsets(&self.of_restore, partitions(), LATEST).await?;
        let log = |(partition, is_source): &(TopicPartition, bool)| {
            let (start, end) = (starts[partition], ends[partition]);
            let limit = is_source.then(|| positions.get(partition).copied().unwrap_or(start));
            (partition.clone(), (Log { start, end, limit }, ids[partition]))
        };
        Ok(Answer {
            inputs: self.inputs.iter().filter_map(start).collect(),
            logs: self.changelogs.iter().map(log).collect(),
        })
    }

    async fn committed(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Committed>, Error> {
        let coordinator = lock(&self.link.coordinator).clone();
        if let Err(error) = self.group.check_coordinator(&coordinator).await {
            // It may be the member that has not noticed the new coordinator.
            self.link.tell(|handover| handover.wants_heartbeat = true);
            return Err(error);
        }
        self.group.committed(partitions).await
    }

    /// Returns the committed offset, or an earlier one if the input has lost records since. This comes before the
    /// restore, because a table must not get the replacing records from its source topic before the task processes them.
    /// The commit keeps its leader epoch only if the reader should start with it.
    async fn validate(&self, input: &TopicPartition, committed: &mut Committed) -> Result<i64, Error> {
        // Some tools reset an offset and leave an old epoch, which would move the task far back.
        let is_own = Input::is_task_metadata(&committed.metadata);
        if !is_own || !self.inputs.contains(input) || self.out_of_range.contains(input) {
            committed.leader_epoch = None;
        }
        // An input without a leader must not hold up the task. The reader checks again before it fetches.
        let Ok(Some(first_lost)) = self.cluster.truncation_offset(input, committed).await else {
            return Ok(committed.offset);
        };
        let cause = format!(
            "Truncation detected for partition {input} at offset {}: the leader has lost the records from offset \
             {first_lost} on",
            committed.offset
        );
        // Only an offset that is out of range is fatal. Up to 0.3.0, a commit after a marker could have too low an epoch.
        if matches!(self.shared.offset_reset(&input.topic), OffsetReset::None)
            && lookups::offsets(&self.cluster, [input], LATEST).await?[input] < committed.offset
        {
            return Err(Error::Config(format!(
                "{cause}, and the offset reset policy is none. Set the offset with kafka-streams-application-reset.sh."
            )));
        }
        tracing::warn!("{cause}. The task continues there.");
        committed.leader_epoch = None;
        Ok(first_lost)
    }

    /// The offsets at which these inputs start by their reset policy.
    async fn reset(
        &self,
        inputs: impl Iterator<Item = &TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, i64>, Error> {
        let mut times = Vec::new();
        for input in inputs {
            let time = match self.shared.offset_reset(&input.topic) {
                OffsetReset::Earliest => EARLIEST,
                OffsetReset::Latest => LATEST,
                OffsetReset::By(age) => wall_ms().saturating_sub(millis(age)).max(0),
                OffsetReset::None => {
                    return Err(Error::Config(format!(
                        "The application has no valid committed offset for {input}, and its offset reset policy is none. \
                         Set auto.offset.reset, or set the offsets with kafka-streams-application-reset.sh."
                    )));
                }
            };
            times.push((input.clone(), time));
        }
        // The ends are listed first. A record that arrives between the two lookups is then not skipped.
        let isolation = self.shared.settings.main.config.isolation_level;
        let by_time = times.iter().filter(|(_, time)| *time >= 0).map(|(input, _)| (input.clone(), LATEST));
        let mut offsets = lookups::offsets_at(&self.cluster, isolation, &Vec::from_iter(by_time)).await?;
        let found = lookups::offsets_at(&self.cluster, isolation, &times).await?;
        offsets.extend(found.into_iter().filter(|(_, offset)| *offset >= 0));
        Ok(offsets)
    }
}
