//! Stops the topics that are promoting, all at once, when nothing would be lost: the source has stopped growing, its
//! transactions and consumers have ended, the copies are complete, and the last offsets are copied.

use std::collections::BTreeMap;
use std::time::Duration;

use client::TopicPartition;
use client::raw::Connection;
use futures_util::{StreamExt, stream};
use mirror_rules::SourceLog;
use mirror_rules::command::Command;
use mirror_rules::promotion::{self, Completeness, QUIET_TIME};
use mirror_rules::state::Phase;
use tokio::time::{Instant, sleep};

use super::groups::{self, Groups};
use super::{CHECK_INTERVAL, Coordinator, Subject};
use crate::contents;
use crate::defects::{self, Defect};
use crate::error::refuse;
use crate::requests::{self, Asked, Bound, Results, all, at_leaders};
use crate::{Error, MirroredTopic, Result};

/// A promotion whose command has ended must not happen by surprise in some later lull. A command that runs asks again.
const ATTEMPT_TIME_MAX: Duration = Duration::from_secs(30);
const RETRY_TIME: Duration = Duration::from_secs(1);
/// Time for the command to see a new report, and to end the promotion because of it.
const NOTICE_TIME: Duration = Duration::from_secs(3);

/// For this long, a record that was read from the source is not read again. The copier compares it at each reconnect.
const RECORD_AGE_MAX: Duration = Duration::from_secs(600);
const RECORDS_IN_FLIGHT: usize = 4;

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
        let has_hidden_groups = warning.is_some();
        let was_reported = self.hidden_groups.replace(Some(warning)).flatten().is_some();
        if has_hidden_groups && !was_reported {
            sleep(NOTICE_TIME).await;
            refuse!("the source may have hidden groups");
        }
        let offsets = self.all_groups(topics).await?;
        self.check_consumers(&offsets).await?;
        // The last changes of configs, and topics that the operator will want to promote too.
        let problems = self.copy_topics().await?;
        self.problems.borrow_mut().insert(Subject::Topics, problems.values().cloned().collect());
        if let Some(problem) = topics.iter().find_map(|topic| problems.get(&*topic.name)) {
            refuse!("{problem}");
        }
        if let Err(error) = self.copy_acls().await {
            refuse!(
                "the ACLs are not copied: {error}. To go on without them, set the mirror's acls.frozen to true"
            );
        }
        // For the warnings of the command. `check_defects` reports a failure that concerns these topics.
        drop(self.find_lacking_offsets().await);
        tokio::time::sleep_until(began + QUIET_TIME).await;
        self.check_unchanged(topics, &ends).await?;
        self.check_complete(&ends).await?;
        self.check_defects(topics, &ends).await?;
        let later = self.all_groups(topics).await?;
        if let Some(name) = promotion::committing_group(&offsets, &later) {
            refuse!("the group {name} still commits offsets in the source");
        }
        if let Some(failure) = groups::write(&self.committer, &offsets).await?.into_iter().next() {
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
        source.confirm_leaders(topics, RETRY_TIME).await?;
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
        let read_originals = async |connection: &Connection, asked: &Asked<i64>| {
            self.last_source_records(connection, asked).await
        };
        let (originals, copied) = tokio::join!(
            at_leaders(source, lasts.clone().collect(), RETRY_TIME, read_originals),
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
                Completeness::Diverged => {
                    // The operator will replace the record.
                    self.last_records.borrow_mut().remove(&name);
                    refuse!("{name} has records that the source has lost")
                }
            }
        }
        Ok(())
    }

    async fn last_source_records(
        &self,
        connection: &Connection,
        asked: &Asked<i64>,
    ) -> Results<contents::Digest> {
        self.last_records.borrow_mut().retain(|_, (_, read_at, _)| read_at.elapsed() < RECORD_AGE_MAX);
        let read = asked.iter().map(async |(name, &(_, offset))| {
            let known = self.last_records.borrow().get(name).copied();
            if let Some((_, _, digest)) = known.filter(|known| known.0 == offset) {
                return (name.clone(), Ok(digest));
            }
            let outcome = contents::read_digest(connection, name, offset).await;
            if let Ok(digest) = outcome {
                self.last_records.borrow_mut().insert(name.clone(), (offset, Instant::now(), digest));
            }
            (name.clone(), outcome)
        });
        stream::iter(read).buffered(RECORDS_IN_FLIGHT).collect().await
    }

    /// The copies must be complete, so that their copiers have stored what they have missed.
    async fn check_defects(&self, topics: &[MirroredTopic], ends: &Ends) -> Result<()> {
        let destination = &self.mirror.destination;
        let mut found =
            defects::find(destination, &self.mirror.source()?, self.mirror.plan().state(), topics).await?;
        for (name, stable) in
            defects::list(&destination.admin, ends.keys().cloned().collect(), Bound::LastStable).await?
        {
            if stable < ends[&name] {
                found.insert(name, Defect::OpenTransaction(stable));
            }
        }
        found.first_key_value().map_or(Ok(()), |(name, defect)| Err(Error::Refused(defect.explain(name))))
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
