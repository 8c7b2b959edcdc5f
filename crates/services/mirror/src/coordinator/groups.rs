//! Copies the offsets of consumer groups and the start offsets of share groups.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{Admin, Committed, ErrorCode, GroupFilter, TopicPartition};
use futures_util::{StreamExt, TryStreamExt, stream};
use mirror_rules::command::{Command, Written};
use mirror_rules::copying::group_offset;
use protocol::messages::DescribeClusterRequest;

use crate::requests;
use crate::{Error, MirroredTopic, Result, Settings, Source};

const REQUESTS_IN_FLIGHT: usize = 16;
const RETRY_TIME: Duration = Duration::from_secs(2);
/// In a set of authorized operations.
const DESCRIBE_BIT: i32 = 1 << 8;
/// No group has this name, so only a user who may describe all groups may describe it.
const PROBE_GROUP: &str = "barnabas-mirror-probe";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    pub is_share: bool,
    pub is_empty: bool,
    pub offsets: BTreeMap<TopicPartition, Committed>,
}

/// By name. Each has offsets.
pub type Groups = BTreeMap<String, Group>;

pub struct Failure {
    /// Consumers that try the copy under the name of a source's group keep their own offsets.
    /// And a commit is fenced if an ending or another coordinator has come in between.
    pub is_expected: bool,
    pub text: String,
}

/// The source's groups with their offsets, and why others cannot be read. A list leaves out the groups that the user may
/// not describe, so the `known` ones are asked for by name. Their value says whether they are share groups.
pub async fn read(
    source: &Source,
    settings: &Settings,
    known: &BTreeMap<String, bool>,
) -> Result<(Groups, Vec<String>)> {
    if settings.groups.is_empty() {
        return Ok(Default::default());
    }
    let group = |is_share, is_empty| Group { is_share, is_empty, offsets: BTreeMap::new() };
    let mut groups: Groups =
        known.iter().map(|(name, is_share)| (name.clone(), group(*is_share, true))).collect();
    for listed in source.admin.list_groups(&GroupFilter::default()).await.map_err(Error::Source)? {
        if settings.groups.matches(&listed.group_id) {
            let is_share = listed.group_type.eq_ignore_ascii_case("share");
            groups.insert(listed.group_id, group(is_share, listed.group_state.eq_ignore_ascii_case("empty")));
        }
    }
    let read = groups.iter_mut().map(async |(name, group)| {
        match offsets_of(&source.admin, name, group.is_share).await {
            Ok(offsets) => group.offsets = offsets,
            Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => {
                return Ok(Some(format!(
                    "the offsets of the group {name} cannot be read. Give the source's user Describe on it, or add it to \
                     groups.exclude"
                )));
            }
            Err(error) => return Err(Error::Source(error)),
        }
        Ok(None)
    });
    let problems: Vec<Option<String>> = stream::iter(read).buffered(REQUESTS_IN_FLIGHT).try_collect().await?;
    Ok((groups, problems.into_iter().flatten().collect()))
}

/// A warning if the source may have groups that it neither lists nor describes for this user.
pub async fn hidden(source: &Source, settings: &Settings) -> Result<Option<String>> {
    if settings.groups.is_empty() {
        return Ok(None);
    }
    let request =
        DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
    let lists_all = match source.admin.call(&request).await {
        Ok(response) => response.cluster_authorized_operations & DESCRIBE_BIT != 0,
        Err(error) if error.is_retriable() => return Err(Error::Source(error)),
        // A source before Kafka 2.8 lacks this request.
        Err(_) => false,
    };
    if lists_all {
        return Ok(None);
    }
    match offsets_of(&source.admin, PROBE_GROUP, false).await {
        Ok(_) => Ok(None),
        Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => Ok(Some(
            "the source's user may not see all groups, and the offsets of hidden ones are not copied. With Describe on the \
             source's cluster, the mirror names them"
                .to_owned(),
        )),
        Err(error) => Err(Error::Source(error)),
    }
}

pub fn retain_topics(groups: &mut Groups, topics: &[MirroredTopic]) {
    let counts: BTreeMap<&str, i32> =
        topics.iter().map(|topic| (&*topic.name, topic.partition_count)).collect();
    let is_mirrored =
        |name: &TopicPartition| counts.get(&*name.topic).is_some_and(|count| name.partition < *count);
    groups.retain(|_, group| {
        group.offsets.retain(|name, _| is_mirrored(name));
        !group.offsets.is_empty()
    });
}

/// Commits the offsets that differ. None is beyond the end of its copy.
pub async fn write(own: &Admin, groups: &Groups) -> Result<Vec<Failure>> {
    let partitions: BTreeSet<&TopicPartition> =
        groups.values().flat_map(|group| group.offsets.keys()).collect();
    // ListOffsets would count the new producers' records if this broker has not learned of an ending.
    let describe = bytes::Bytes::from(Command::DescribeCopied.encode(&[]));
    let wanted = partitions.into_iter().map(|name| (name.clone(), describe.clone())).collect();
    let ends = requests::at_leaders(&own.cluster, wanted, RETRY_TIME, requests::run_commands).await;
    let mut used = BTreeSet::new();
    if groups.values().any(|group| group.is_empty) {
        // A group that has only had its offsets set has no protocol type.
        let listed = own.list_groups(&GroupFilter::default()).await?.into_iter();
        used.extend(listed.filter(|listed| listed.protocol_type == "consumer").map(|listed| listed.group_id));
    }
    let write = groups.iter().map(async |(name, group)| {
        let error =
            write_group(own, name, group, group.is_empty && used.contains(name), &ends).await.err()?;
        let has_members = matches!(error.code(), Some(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup));
        let cause = if has_members { "it has members in this cluster".to_owned() } else { error.to_string() };
        Some(Failure {
            is_expected: has_members || error.code() == Some(ErrorCode::PolicyViolation),
            text: format!("the offsets of the group {name} are not copied: {cause}"),
        })
    });
    let failures: Vec<_> = stream::iter(write).buffered(REQUESTS_IN_FLIGHT).collect().await;
    Ok(failures.into_iter().flatten().collect())
}

/// `has_moved` says that the group's consumers have left the source and have run here, so it is never rewound.
async fn write_group(
    own: &Admin,
    name: &str,
    group: &Group,
    has_moved: bool,
    ends: &requests::Results<Written>,
) -> std::result::Result<(), client::Error> {
    let current = offsets_of(own, name, group.is_share).await?;
    let mut changed = BTreeMap::new();
    let mut outcome = Ok(());
    for (partition, committed) in &group.offsets {
        match &ends[partition] {
            Ok(end) => {
                let wanted = Committed {
                    offset: group_offset(committed.offset, end.high_watermark),
                    ..committed.clone()
                };
                let is_ahead = |own: &Committed| (wanted.offset..=end.high_watermark).contains(&own.offset);
                let own = current.get(partition);
                if own != Some(&wanted) && !(has_moved && own.is_some_and(is_ahead)) {
                    changed.insert(partition.clone(), wanted);
                }
            }
            Err(error) => outcome = Err(error.clone()),
        }
    }
    if changed.is_empty() {
        return outcome;
    }
    if group.is_share {
        let starts =
            changed.into_iter().map(|(partition, committed)| (partition, committed.offset)).collect();
        requests::all(own.alter_share_group_offsets(name, &starts).await?)?;
    } else {
        own.alter_group_offsets(name, &changed).await?;
    }
    outcome
}

/// The leader epochs are left out, since they do not fit an offset that is lowered.
async fn offsets_of(
    admin: &Admin,
    group: &str,
    is_share: bool,
) -> std::result::Result<BTreeMap<TopicPartition, Committed>, client::Error> {
    let plain = |offset, metadata| Committed { offset, leader_epoch: None, metadata };
    let found = match is_share {
        true => admin.share_group_offsets(group).await.map(|found| {
            let starts = found
                .into_iter()
                .filter_map(|(name, one)| Some((name, plain(one.start_offset?, String::new()))));
            starts.collect()
        }),
        false => admin.group_offsets(group).await.map(|found| {
            found.into_iter().map(|(name, one)| (name, plain(one.offset, one.metadata))).collect()
        }),
    };
    match found {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(BTreeMap::new()),
        found => found,
    }
}
