//! The partitions of a group's topics in which the group has neither an offset nor a member. Kafka's tool leaves them
//! out, although their records are unread.

use std::collections::BTreeSet;

use super::java_error;
use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition};

/// The other partitions of the topics that occur in `known`. A deleted topic has none.
pub async fn other_partitions(
    admin: &Admin,
    known: &BTreeSet<TopicAndPartition>,
) -> Result<Vec<TopicAndPartition>, ToolExit> {
    let mut names: Vec<&str> = known.iter().map(|(topic, _)| topic.as_str()).collect();
    names.dedup();
    let metadata = admin.metadata(Some(&names)).await.map_err(|error| java_error(&error))?;
    let mut others = Vec::new();
    for topic in &metadata.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        others.extend(topic.partitions.iter().map(|one| (name.to_owned(), one.partition_index)));
    }
    others.retain(|partition| !known.contains(partition));
    others.sort_unstable();
    Ok(others)
}

/// Says on stderr that these partitions are left out, unless there are none.
pub fn warn(group: &str, left_out: &[TopicAndPartition], advice: &str) {
    let Some((topic, partition)) = left_out.first() else { return };
    let count = text::plural(left_out.len(), "partition");
    eprintln!(
        "WARN The group '{group}' has no committed offset in {count} of its topics, such as {topic}-{partition}. {advice}"
    );
}
