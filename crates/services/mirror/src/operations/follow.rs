//! Makes a topic that exists follow the source: an old primary after a failover, a copy whose source has lost records,
//! or an empty topic. It keeps the records that both have.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use client::raw::Connection;
use client::{Cluster, GroupFilter, TopicPartition, Uuid};
use mirror_rules::command::Command;
use mirror_rules::state::{Change, Phase, State, TopicEntry};
use mirror_rules::{ENDING_EPOCH_GAP, Position};

use super::RETRY_TIME;
use crate::contents;
use crate::defects::{self, Policy, REPAIR};
use crate::destination::read_state;
use crate::error::refuse;
use crate::requests::{self, Asked, Bound, all, at_leaders};
use crate::{Destination, Error, MirroredTopic, Result, Source};

const TRUNCATION_INTERVAL: Duration = Duration::from_millis(10);
const TRUNCATION_TIMEOUT: Duration = Duration::from_secs(300);
/// The epochs of a drill are more than this above the source's.
const DRILL_EPOCH_GAP_MIN: i32 = ENDING_EPOCH_GAP / 2;

pub struct Candidate {
    /// As it will be when it is paused.
    pub topic: MirroredTopic,
    pub phase: Option<Phase>,
    /// One of the two topics began as a mirror of the other. Otherwise equal epochs would prove nothing.
    is_related: bool,
}

/// What a partition has to give up.
pub struct Discard {
    pub name: TopicPartition,
    position: Position,
    /// The source never had these.
    pub tail: Range<i64>,
    /// The source's log begins after these, so they cannot be compared, and are deleted like all records before its start.
    pub head: Range<i64>,
    /// In a tiered copy: the source's epoch, if the tail has later ones.
    epoch_before_drill: Option<i32>,
}

pub async fn examine(
    destination: &Destination,
    source: &Source,
    mirror: &str,
    name: &str,
) -> Result<Candidate> {
    let own = destination.admin.cluster.topic(name).await;
    let own = own.map_err(|error| Error::Refused(format!("the topic {name} in this cluster: {error}")))?;
    let found = source.topics(Some(&[name])).await?;
    let original = found.get(name)?;
    if original.partitions.len() < own.partitions.len() {
        refuse!(
            "{name} has more partitions than in the source, so it cannot follow. Delete it, and the mirror creates it again"
        );
    }
    let entry = State::new(&read_state(&destination.admin.cluster.any().await?).await?.0).topic(own.id);
    let of_source = source_entry(source, original.topic_id).await?.filter(|entry| entry.source_id == own.id);
    if of_source.as_ref().is_some_and(|entry| entry.phase != Phase::Stopped) {
        refuse!("the source's {name} is itself a mirror of this topic. Promote it or fail it over first");
    }
    let source_id = original.topic_id;
    let is_related = of_source.is_some() || entry.as_ref().is_some_and(|entry| entry.source_id == source_id);
    let topic = MirroredTopic {
        name: name.into(),
        id: own.id,
        entry: TopicEntry { phase: Phase::Paused, mirror: mirror.to_owned(), source_id, uncopied: None },
        partition_count: own.partitions.len() as i32,
    };
    Ok(Candidate { topic, phase: entry.map(|entry| entry.phase), is_related })
}

/// `None` also if the source is no Barnabas, or does not tell.
async fn source_entry(source: &Source, id: Uuid) -> Result<Option<TopicEntry>> {
    match read_state(&source.cluster().any().await.map_err(Error::Source)?).await {
        Ok((state, _)) => Ok(State::new(&state).topic(id)),
        Err(Error::Destination(error)) if error.is_retriable() => Err(Error::Source(error)),
        Err(_) => Ok(None),
    }
}

/// The partitions that have something to give up.
pub async fn discards(
    destination: &Destination,
    source: &Source,
    candidate: &Candidate,
) -> Result<Vec<Discard>> {
    let own = &destination.admin.cluster;
    let topic = &candidate.topic;
    let describe = Bytes::from(Command::Describe.encode(&[]));
    let wanted = topic.partitions().map(|name| (name, describe.clone())).collect();
    let copies = all(at_leaders(own, wanted, RETRY_TIME, requests::run_commands).await)?;
    if !candidate.is_related && copies.values().any(|copy| copy.position.end_offset > 0) {
        refuse!(
            "{} has had records, and nothing shows that it shares its history with the source's topic. After a switch-over, \
             give the source's user DescribeConfigs on its cluster. If the topics are unrelated, delete this one",
            topic.name
        );
    }
    source.confirm_leaders(std::slice::from_ref(topic), RETRY_TIME).await?;
    let (state, _) = read_state(&own.any().await?).await?;
    let found = defects::find(destination, source, State::new(&state), std::slice::from_ref(topic)).await?;
    let mut obstacle =
        found.iter().find(|(_, defect)| defect.is_lasting()).map(|(name, defect)| defect.explain(name));
    let list = async |cluster, bound| {
        all(requests::offsets_at_leaders(cluster, topic.partitions(), bound, RETRY_TIME).await)
    };
    let starts = list(own, Bound::Start).await?;
    let source_starts = list(source.cluster(), Bound::Start).await.map_err(Error::Source)?;
    let source_ends = list(source.cluster(), Bound::HighWatermark).await.map_err(Error::Source)?;
    let may_be_tiered = match Policy::of(&destination.admin, &topic.name).await? {
        Some(policy) => policy.is_tiered,
        None => destination.has_tiered_storage().await?,
    };
    let mut discards = Vec::new();
    for (name, copy) in copies {
        let position = copy.position;
        let common_end = match position.epoch {
            ..0 => position.end_offset.min(source_ends[&name]),
            _ => common_end(own, source.cluster(), &name, position).await?,
        };
        let in_both = starts[&name].max(source_starts[&name])..common_end;
        let common_end = equal_end(own, source.cluster(), &name, in_both).await?;
        let head = starts[&name]..source_starts[&name].min(common_end);
        let tail = common_end..position.end_offset;
        let mut epoch_before_drill = None;
        if may_be_tiered && !tail.is_empty() {
            let source_epoch = leader_epoch(source.cluster(), &name).await.map_err(Error::Source)?;
            epoch_before_drill = (source_epoch <= position.epoch).then_some(source_epoch);
            // With the offsets and epochs of new records, the discarded remote segments would be part of the log again.
            let reused_end = match epoch_before_drill {
                Some(epoch) => epoch_end(own, &name, epoch + DRILL_EPOCH_GAP_MIN).await?,
                None => epoch_end(source.cluster(), &name, position.epoch).await.map_err(Error::Source)?,
            };
            if reused_end.end_offset > tail.start {
                obstacle = Some(format!(
                    "{name} is tiered, and its source uses leader epochs again, as after a restore. {REPAIR}"
                ));
            }
        }
        if !head.is_empty() || !tail.is_empty() {
            discards.push(Discard { name, position, tail, head, epoch_before_drill });
        }
    }
    if obstacle.is_none() && !discards.is_empty() {
        lower_offsets(destination, &discards, true).await?;
    }
    let Some(mut text) = obstacle else { return Ok(discards) };
    for Discard { name, tail, .. } in discards.iter().filter(|discard| !discard.tail.is_empty()) {
        text += &format!(
            ". First read the offsets {} to {} of {name}, which only this cluster has",
            tail.start,
            tail.end - 1
        );
    }
    Err(Error::Refused(text))
}

/// Steps back through the epochs until both logs have the same one (KIP-279).
async fn common_end(own: &Cluster, source: &Cluster, name: &TopicPartition, mut at: Position) -> Result<i64> {
    loop {
        let theirs = epoch_end(source, name, at.epoch).await.map_err(Error::Source)?;
        if theirs.epoch < 0 {
            refuse!(
                "{name} has a later leader epoch than the source, or the source has message format 0 or 1, so the two \
                 cannot be compared. Delete the topic"
            );
        }
        let ours = epoch_end(own, name, theirs.epoch).await?;
        let end_offset = at.end_offset.min(theirs.end_offset).min(ours.end_offset.max(0));
        if ours.epoch >= theirs.epoch || ours.epoch < 0 {
            return Ok(end_offset);
        }
        at = Position { end_offset, epoch: ours.epoch };
    }
}

async fn leader_epoch(cluster: &Cluster, name: &TopicPartition) -> std::result::Result<i32, client::Error> {
    let ask = async |_: &Connection, asked: &Asked<()>| {
        asked.iter().map(|(name, (epoch, ()))| (name.clone(), Ok(*epoch))).collect()
    };
    all(at_leaders(cluster, [(name.clone(), ())].into(), RETRY_TIME, ask).await).map(|found| found[name])
}

async fn epoch_end(
    cluster: &Cluster,
    name: &TopicPartition,
    epoch: i32,
) -> std::result::Result<Position, client::Error> {
    // After a failover that was only a drill, the copy has epochs that the source has not reached.
    let ask = async |connection: &Connection, asked: &Asked<i32>| {
        let known = |(name, &(current, epoch)): (&TopicPartition, &(i32, i32))| {
            (name.clone(), (current, if current < 0 { epoch } else { epoch.min(current) }))
        };
        requests::epoch_ends(connection, &asked.iter().map(known).collect()).await
    };
    all(at_leaders(cluster, [(name.clone(), epoch)].into(), RETRY_TIME, ask).await).map(|found| found[name])
}

/// Where the records begin to differ in a range of equal epochs. An offset that compaction has emptied counts as
/// different in the search, which can only have more records copied again.
async fn equal_end(
    own: &Cluster,
    source: &Cluster,
    name: &TopicPartition,
    offsets: Range<i64>,
) -> Result<i64> {
    let digest = async |cluster, offset| {
        let wanted = [(name.clone(), offset)].into();
        all(at_leaders(cluster, wanted, RETRY_TIME, contents::digests).await).map(|found| found[name])
    };
    let both = async |offset| -> Result<_> {
        Ok((digest(own, offset).await?, digest(source, offset).await.map_err(Error::Source)?))
    };
    if offsets.is_empty() {
        return Ok(offsets.end);
    }
    let (copy, original) = both(offsets.end - 1).await?;
    if !contents::differ(copy, original) {
        return Ok(offsets.end);
    }
    let mut unknown = offsets.start..offsets.end - 1;
    while !unknown.is_empty() {
        let middle = unknown.start.midpoint(unknown.end);
        match both(middle).await? {
            (Some(copy), Some(original)) if copy == original => unknown.start = middle + 1,
            _ => unknown.end = middle,
        }
    }
    Ok(unknown.end)
}

/// A group that has read a tail would skip the records that take its place. A dry run only reads the offsets.
async fn lower_offsets(destination: &Destination, discards: &[Discard], is_dry_run: bool) -> Result<()> {
    let own = &destination.admin;
    for group in own.list_groups(&GroupFilter::default()).await? {
        if group.group_type.eq_ignore_ascii_case("share") {
            continue;
        }
        let failure = |error| {
            Error::Refused(format!(
                "the group {} may have to be set back, which needs Read on it and no members ({error})",
                group.group_id
            ))
        };
        let mut offsets = own.group_offsets(&group.group_id).await.map_err(failure)?;
        offsets.retain(|name, committed| {
            let cut = discards
                .iter()
                .find(|discard| discard.name == *name)
                .map_or(i64::MAX, |discard| discard.tail.start);
            let is_beyond = committed.offset > cut;
            committed.offset = cut;
            committed.leader_epoch = None;
            is_beyond
        });
        if !offsets.is_empty() && !is_dry_run {
            own.alter_group_offsets(&group.group_id, &offsets).await.map_err(failure)?;
        }
    }
    Ok(())
}

/// Stores what the discarded records leave behind: the cleaner may have removed earlier ones because of them, and their
/// remote segments stay until they expire.
async fn note_discards(destination: &Destination, topic: &MirroredTopic, discards: &[Discard]) -> Result<()> {
    let may_be_compacted =
        Policy::of(&destination.admin, &topic.name).await?.is_none_or(|policy| policy.is_compacted);
    let (state, _) = read_state(&destination.admin.cluster.any().await?).await?;
    let mut changes = Vec::new();
    for discard in discards.iter().filter(|discard| !discard.tail.is_empty()) {
        let before = State::new(&state).missed(topic.id, discard.name.partition);
        let mut missed = before;
        if may_be_compacted {
            missed.add_compaction(discard.tail.start);
        }
        if let Some(epoch) = discard.epoch_before_drill {
            missed.discarded_end = discard.tail.end;
            missed.discarded_epoch_min = (epoch + DRILL_EPOCH_GAP_MIN).into();
            missed.discarded_epoch_max = discard.position.epoch.into();
        }
        if missed != before {
            changes.push(Change::missed(topic.id, discard.name.partition, missed));
        }
    }
    destination.change(changes).await
}

/// Removes the tails, after which the topic may be copied again. It must be paused.
pub async fn discard(destination: &Destination, topic: &MirroredTopic, discards: &[Discard]) -> Result<()> {
    if !discards.is_empty() {
        lower_offsets(destination, discards, false).await?;
        note_discards(destination, topic, discards).await?;
    }
    for Discard { name, position, tail, .. } in discards.iter().filter(|discard| !discard.tail.is_empty()) {
        let command = Bytes::from(Command::Truncate { at: *position, offset: tail.start }.encode(&[]));
        // The leader first copies the records aside, a part with each call.
        let deadline = tokio::time::Instant::now() + TRUNCATION_TIMEOUT;
        loop {
            let wanted = [(name.clone(), command.clone())].into();
            let now = all(at_leaders(
                &destination.admin.cluster,
                wanted,
                RETRY_TIME,
                requests::run_commands,
            )
            .await)?[name];
            if now.position.end_offset <= tail.start {
                break;
            }
            if now.position != *position {
                refuse!("{name} has got a leader with other records. Repeat the command");
            }
            if tokio::time::Instant::now() > deadline {
                refuse!(
                    "the leader of {name} has not removed the records in time. Check its disk and object store"
                );
            }
            tokio::time::sleep(TRUNCATION_INTERVAL).await;
        }
    }
    let cleared = (0..topic.partition_count).map(|partition| Change::diverged(topic.id, partition, false));
    destination.change(cleared.collect()).await
}
