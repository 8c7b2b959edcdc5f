//! Stops the topics that are promoting, all at once, when nothing would be lost: the source has stopped growing, its
//! transactions and consumers have ended, the copies are complete, and the last offsets are copied.

use std::collections::BTreeMap;
use std::time::Duration;

use client::TopicPartition;
use mirror_rules::SourceLog;
use mirror_rules::command::Command;
use mirror_rules::promotion::{self, Completeness, QUIET_TIME};
use mirror_rules::state::Phase;
use tokio::time::{Instant, sleep};

use super::groups::{self, Groups};
use super::{CHECK_INTERVAL, Coordinator, Subject, topics};
use crate::contents;
use crate::error::refuse;
use crate::requests::{self, Bound, all, at_leaders};
use crate::{Error, MirroredTopic, Result};

/// A promotion whose command has ended must not happen by surprise in some later lull. A command that runs asks again.
const ATTEMPT_TIME_MAX: Duration = Duration::from_secs(30);
const RETRY_TIME: Duration = Duration::from_secs(1);

type Ends = BTreeMap<TopicPartition, i64>;

impl Coordinator {
    pub(super) async fn promote_forever(&self) {
        let mut began = Instant::now();
        loop {
            sleep(CHECK_INTERVAL).await;
            let topics = self.topics_in(|phase| phase == Phase::Promoting);
            if topics.is_empty() {
                began = Instant::now();
                self.note_waiting(Phase::Promoting, Ok(()));
                continue;
            }
            let deadline = began + ATTEMPT_TIME_MAX;
            let Ok(outcome) = tokio::time::timeout_at(deadline, self.promote(&topics)).await else {
                let back: Vec<_> =
                    topics.iter().map(|topic| (topic.id, topic.entry.to(Phase::Mirroring))).collect();
                // The next round tries again, unless a command has asked for a new promotion by then.
                if self.mirror.destination.change_phases(&back).await.is_ok() {
                    began = Instant::now();
                    sleep(CHECK_INTERVAL).await;
                }
                continue;
            };
            let backoff = if outcome.is_ok() { Duration::ZERO } else { RETRY_TIME };
            self.note_waiting(Phase::Promoting, outcome);
            sleep(backoff).await;
        }
    }

    async fn promote(&self, topics: &[MirroredTopic]) -> Result<()> {
        let mirror = &self.mirror;
        if let Some(topic) = topics.iter().find(|topic| self.has_diverged(topic)) {
            refuse!("{} has records that the source has lost", topic.name);
        }
        let ends = self.source_ends(topics).await?;
        let began = Instant::now();
        let _guard = self.copies_offsets.lock().await;
        let warning = groups::hidden(&mirror.source()?, &mirror.settings).await?;
        self.hidden_groups.replace(Some(warning));
        let offsets = self.all_groups(topics).await?;
        self.check_consumers(&offsets).await?;
        // The last changes of configs, and topics that the operator will want to promote too.
        let problems = topics::copy(mirror).await?;
        self.problems.borrow_mut().insert(Subject::Topics, problems);
        tokio::time::sleep_until(began + QUIET_TIME).await;
        self.check_unchanged(topics, &ends).await?;
        self.check_complete(&ends).await?;
        let later = self.all_groups(topics).await?;
        if let Some(name) = promotion::committing_group(&offsets, &later) {
            refuse!("the group {name} still commits offsets in the source");
        }
        if let Some(failure) = groups::write(&mirror.destination, &offsets).await?.into_iter().next() {
            return Err(Error::Refused(failure.text));
        }
        self.check_unchanged(topics, &ends).await?;
        let stopping: Vec<_> =
            topics.iter().map(|topic| (topic.id, topic.entry.to(Phase::Stopping))).collect();
        mirror.destination.change_phases(&stopping).await
    }

    async fn all_groups(&self, topics: &[MirroredTopic]) -> Result<Groups> {
        let (groups, problems) = self.read_groups(topics).await?;
        problems.into_iter().next().map_or(Ok(groups), |problem| Err(Error::Refused(problem)))
    }

    async fn source_ends(&self, topics: &[MirroredTopic]) -> Result<Ends> {
        let source = &self.mirror.source()?;
        let found = source.topics(Some(&Vec::from_iter(topics.iter().map(|topic| &*topic.name)))).await?;
        for topic in topics {
            if found.original(topic)?.partitions.len() != topic.partition_count as usize {
                refuse!("{} has another number of partitions than in the source", topic.name);
            }
        }
        let list = async |bound| {
            let partitions = topics.iter().flat_map(MirroredTopic::partitions);
            all(requests::offsets_at_leaders(source.cluster(), partitions, bound, RETRY_TIME).await)
                .map_err(Error::Source)
        };
        let ends = list(Bound::HighWatermark).await?;
        if let Some(name) = promotion::with_open_transaction(&ends, &list(Bound::LastStable).await?) {
            refuse!("{name} has an open transaction in the source");
        }
        Ok(ends)
    }

    async fn check_unchanged(&self, topics: &[MirroredTopic], ends: &Ends) -> Result<()> {
        match promotion::growing_partition(ends, &self.source_ends(topics).await?) {
            Some(name) => refuse!("{name} still gets records in the source"),
            None => Ok(()),
        }
    }

    async fn check_complete(&self, ends: &Ends) -> Result<()> {
        let describe = bytes::Bytes::from(Command::Describe.encode(&[]));
        let wanted = ends.keys().map(|name| (name.clone(), describe.clone())).collect();
        let own = &self.mirror.destination.admin.cluster;
        let copies = all(at_leaders(own, wanted, RETRY_TIME, requests::run_commands).await)?;
        let source = self.mirror.source()?;
        let source = source.cluster();
        let with_records = copies.iter().filter(|(_, copy)| copy.position.epoch >= 0);
        let epochs = with_records.map(|(name, copy)| (name.clone(), copy.position.epoch)).collect();
        let epoch_ends =
            all(at_leaders(source, epochs, RETRY_TIME, requests::epoch_ends).await).map_err(Error::Source)?;
        let starts =
            requests::offsets_at_leaders(source, ends.keys().cloned(), Bound::Start, RETRY_TIME).await;
        let lasts = copies.iter().filter_map(|(name, copy)| Some((name.clone(), copy.last_committed()?)));
        let (originals, copied) = tokio::join!(
            at_leaders(source, lasts.clone().collect(), RETRY_TIME, contents::digests),
            at_leaders(own, lasts.collect(), RETRY_TIME, contents::digests)
        );
        let originals = all(originals).map_err(Error::Source)?;
        let copied = all(copied)?;
        for (name, start) in all(starts).map_err(Error::Source)? {
            let copy = copies[&name];
            let log = SourceLog {
                offsets: start..ends[&name],
                epoch_end: epoch_ends.get(&name).copied(),
                has_other_record: copied
                    .get(&name)
                    .is_some_and(|own| contents::differ(*own, originals[&name])),
            };
            match promotion::completeness(copy.position, copy.high_watermark, &log) {
                Completeness::Complete => {}
                Completeness::Lagging => refuse!("{name} is not copied to its end"),
                Completeness::Diverged => refuse!("{name} has records that the source has lost"),
            }
        }
        Ok(())
    }

    /// A consumer that still runs would process records after its last copied offset.
    async fn check_consumers(&self, groups: &Groups) -> Result<()> {
        for (name, group) in groups.iter().filter(|(_, group)| !group.is_empty) {
            let reads_other_topics = match self.mirror.source()?.admin.describe_consumer_group(name).await {
                Ok(found) => {
                    let mut assigned = found.members.iter().flat_map(|member| &member.assignment);
                    let is_promoted =
                        |one: &TopicPartition| group.offsets.keys().any(|own| own.topic == one.topic);
                    found.members.is_empty()
                        || found.state.eq_ignore_ascii_case("stable") && !assigned.any(is_promoted)
                }
                // Share groups and streams groups are not asked what they read.
                Err(error) if error.code() == Some(client::ErrorCode::GroupIdNotFound) => false,
                Err(error) => return Err(Error::Source(error)),
            };
            if !reads_other_topics {
                refuse!("the group {name} still has members in the source");
            }
        }
        Ok(())
    }
}
