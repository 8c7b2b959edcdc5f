//! What the tool reads about one streams group: its description, its topics and its offsets.

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::streams_group_describe_response::{DescribedGroup, Subtopology};

use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition, java_text};
use crate::consumer_groups::offsets::{self, Committed};
use crate::consumer_groups::plan::{EARLIEST, LATEST, offsets_at};
use crate::consumer_groups::{java_error, partitions_of, print_error};

/// How far the group has read one partition.
pub struct Progress {
    pub topic: String,
    pub partition: i32,
    pub committed: Option<Committed>,
    pub end: i64,
    pub lag: i64,
}

/// The address of the group's coordinator, and the group.
pub async fn describe(admin: &Admin, name: &str) -> Result<(String, DescribedGroup), ToolExit> {
    admin.describe_streams_group(name).await.map_err(|error| java_error(&error))
}

pub async fn committed(
    admin: &Admin,
    name: &str,
) -> Result<BTreeMap<TopicAndPartition, Committed>, ToolExit> {
    offsets::committed(admin, name).await.map_err(|error| java_error(&error))
}

pub fn subtopologies(group: &DescribedGroup) -> impl Iterator<Item = &Subtopology> {
    group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten())
}

fn is_source(group: &DescribedGroup, topic: &str) -> bool {
    subtopologies(group).flat_map(|one| &one.source_topics).any(|source| source == topic)
}

/// The partitions of source topics for which the group has offsets.
pub async fn input_partitions(admin: &Admin, name: &str) -> Result<Vec<TopicAndPartition>, ToolExit> {
    // Kafka's tool wraps the error of this call once more than its other errors.
    let wrapped =
        |error| ToolExit::error(format!("java.util.concurrent.ExecutionException: {}", java_text(&error)));
    let (_, group) = admin.describe_streams_group(name).await.map_err(wrapped)?;
    Ok(committed(admin, name).await?.into_keys().filter(|(topic, _)| is_source(&group, topic)).collect())
}

/// The progress in all partitions of active tasks. Without a committed offset, the whole partition counts as lag.
pub async fn progress(admin: &Admin, group: &DescribedGroup) -> Result<Vec<Progress>, ToolExit> {
    let partitions = active_partitions(admin, group).await?;
    let mut committed = committed(admin, &group.group_id).await?;
    let starts = BTreeMap::from_iter(offsets_at(admin, &partitions, EARLIEST).await?);
    let progress = |(key, end): (TopicAndPartition, i64)| {
        let committed = committed.remove(&key);
        let position = committed.as_ref().map(|one| one.offset).or(starts.get(&key).copied()).unwrap_or(0);
        Progress { topic: key.0, partition: key.1, committed, end, lag: end.saturating_sub(position) }
    };
    Ok(offsets_at(admin, &partitions, LATEST).await?.into_iter().map(progress).collect())
}

async fn active_partitions(
    admin: &Admin,
    group: &DescribedGroup,
) -> Result<Vec<TopicAndPartition>, ToolExit> {
    let mut found = BTreeSet::new();
    for subtopology in subtopologies(group) {
        let tasks = group.members.iter().flat_map(|member| &member.assignment.active_tasks);
        let tasks = tasks.filter(|tasks| tasks.subtopology_id == subtopology.subtopology_id);
        let active: BTreeSet<&i32> = tasks.flat_map(|tasks| &tasks.partitions).collect();
        if active.is_empty() {
            continue;
        }
        let repartitions = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
        for topic in subtopology.source_topics.iter().chain(repartitions) {
            // A topic may have fewer partitions than its subtopology has tasks.
            let existing = partitions_of(admin, topic).await.map_err(|error| java_error(&error))?;
            found.extend(
                existing.into_iter().filter(|one| active.contains(one)).map(|one| (topic.to_string(), one)),
            );
        }
    }
    Ok(found.into_iter().collect())
}

/// The internal topics that may be deleted with the group. A topology can declare any topic as internal, so a topic
/// that Kafka Streams has not named is reported and kept.
pub fn deletable_topics(group: &DescribedGroup) -> Vec<String> {
    let internal = subtopologies(group)
        .flat_map(|one| one.repartition_source_topics.iter().chain(&one.state_changelog_topics));
    let names: BTreeSet<String> = internal.map(|topic| topic.name.to_string()).collect();
    let names = names.into_iter().filter(|topic| !is_source(group, topic));
    let id = &group.group_id;
    let (deletable, kept): (Vec<_>, Vec<_>) = names.partition(|topic| has_generated_name(topic, id));
    for topic in kept {
        print_error(&format!(
            "The internal topic '{topic}' is not inferred as internal and thus will not be deleted with the group '{id}'."
        ));
    }
    deletable
}

fn has_generated_name(topic: &str, application_id: &str) -> bool {
    let endings = "-(changelog|repartition|subscription-(registration|response)-topic\
                   |KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-[0-9]+-topic)$";
    topic.starts_with(&format!("{application_id}-"))
        && regex::Regex::new(endings).is_ok_and(|endings| endings.is_match(topic))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_topics_that_kafka_streams_has_named_are_deleted() {
        for (topic, expected) in [
            ("app-counts-changelog", true),
            ("app-join-subscription-response-topic", true),
            ("app-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic", true),
            ("apple-counts-changelog", false),
            ("app-changelog-backup", false),
        ] {
            assert_eq!(has_generated_name(topic, "app"), expected, "{topic}");
        }
    }
}
