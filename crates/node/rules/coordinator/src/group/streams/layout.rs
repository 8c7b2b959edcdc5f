//! Checks a topology against the topics that exist. The result is either the topology's tasks or the reason why it
//! cannot run yet.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::Str;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::streams_group_heartbeat_response::Status;
use protocol::records::group::streams_group_topology_value::{TopicConfig, TopicInfo};

use super::partition_counts::{Existing, PartitionCounts};
use super::status::StatusCode;
use super::topology::{Topology, inputs};

/// The maximum number of tasks in one group. Even a small topology could demand far more, and assigning them would
/// block the shard.
pub(super) const TASKS_MAX: i64 = 100_000;
/// The most pairs of a task and a topic that it reads. The list of endpoints in a reply grows with this number.
const TASK_INPUTS_MAX: i64 = 1_000_000;
/// The maximum number of topic names to list in a status message.
const NAMES_MAX: usize = 3;

/// The tasks of each subtopology, by its id.
pub(super) type Layout = BTreeMap<Str, SubtopologyTasks>;

#[derive(Clone, Copy, Debug)]
pub(super) struct SubtopologyTasks {
    pub count: i32,
    /// Whether the tasks have a changelog. Only such tasks get standbys.
    pub is_stateful: bool,
}

#[derive(Clone, Debug)]
pub(super) struct NotReady {
    pub status: Status,
    pub topics_to_create: Arc<[CreatableTopic]>,
}

pub(super) fn lay_out(topology: &Topology, existing: Existing) -> Result<Layout, NotReady> {
    let sources = topology.subtopologies.iter().flat_map(|one| &one.source_topics);
    let missing: BTreeSet<&Str> = sources.filter(|topic| existing(topic).is_none()).collect();
    if !missing.is_empty() {
        let detail = format!("Source topics {} are missing.", summary(missing.into_iter()));
        return Err(NotReady {
            status: StatusCode::MissingSourceTopics.with(detail),
            topics_to_create: Arc::default(),
        });
    }
    let counts = PartitionCounts::decide(topology, existing).map_err(incorrectly_partitioned)?;
    let (mut layout, mut task_inputs) = (Layout::new(), 0);
    for one in &topology.subtopologies {
        task_inputs += i64::from(counts.tasks(one)) * inputs(one).count() as i64;
        let is_stateful = !one.state_changelog_topics.is_empty();
        layout.insert(one.subtopology_id.clone(), SubtopologyTasks { count: counts.tasks(one), is_stateful });
    }
    let total: i64 = layout.values().map(|tasks| i64::from(tasks.count)).sum();
    if total > TASKS_MAX {
        return Err(incorrectly_partitioned(format!(
            "The topology has {total} tasks, but a group may have at most {TASKS_MAX}. Use fewer partitions."
        )));
    }
    if task_inputs > TASK_INPUTS_MAX {
        return Err(incorrectly_partitioned(format!(
            "The tasks have {task_inputs} inputs, but a group may have at most {TASK_INPUTS_MAX}. Use fewer topics."
        )));
    }
    check_internal_topics(topology, &counts, existing).map(|()| layout)
}

fn check_internal_topics(
    topology: &Topology,
    counts: &PartitionCounts,
    existing: Existing,
) -> Result<(), NotReady> {
    let mut missing = BTreeMap::new();
    for topic in topology.internal_topics() {
        let needed = counts.needed.get(&topic.name).copied().unwrap_or(0);
        match existing(&topic.name) {
            Some(found) if found == needed => {}
            Some(found) => {
                return Err(incorrectly_partitioned(format!(
                    "Existing topic {} has different number of partitions: expected {needed}, found {found}",
                    topic.name
                )));
            }
            None => drop(missing.insert(&topic.name, creatable(topic, needed))),
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    let detail = format!("Internal topics are missing: {}", summary(missing.keys().copied()));
    let topics_to_create = missing.into_values().collect();
    Err(NotReady { status: StatusCode::MissingInternalTopics.with(detail), topics_to_create })
}

fn incorrectly_partitioned(detail: String) -> NotReady {
    NotReady {
        status: StatusCode::IncorrectlyPartitionedTopics.with(detail),
        topics_to_create: Arc::default(),
    }
}

fn creatable(topic: &TopicInfo, num_partitions: i32) -> CreatableTopic {
    let config = |config: &TopicConfig| CreatableTopicConfig {
        name: config.key.clone(),
        value: Some(config.value.clone()),
    };
    CreatableTopic {
        name: topic.name.clone(),
        num_partitions,
        // The cluster's default replication factor is written as 0 in a topology, but as -1 in CreateTopics.
        replication_factor: if topic.replication_factor == 0 { -1 } else { topic.replication_factor },
        configs: topic.topic_configs.iter().map(config).collect(),
        ..Default::default()
    }
}

fn summary<'a>(topics: impl ExactSizeIterator<Item = &'a Str>) -> String {
    let unnamed = topics.len().saturating_sub(NAMES_MAX);
    let names = topics.take(NAMES_MAX).map(Str::as_str).collect::<Vec<_>>().join(", ");
    if unnamed == 0 { names } else { format!("{names} and {unnamed} additional topics") }
}
