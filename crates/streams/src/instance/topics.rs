//! Takes from a topology's plan what the group protocols need: the topics of each subtopology.

use regex::Regex;
use streams_topology::{Plan, Subtopology};

use crate::RunError;
use crate::config::Settings;
use crate::rules::layout::{InternalTopic, SubtopologyTopics, Topics};

pub fn of(plan: &Plan, settings: &Settings) -> Result<Topics, RunError> {
    let subtopologies = plan.subtopologies().iter().map(|one| Ok((one.id, of_subtopology(one, settings)?)));
    Ok(Topics {
        subtopologies: subtopologies.collect::<Result<_, RunError>>()?,
        replication_factor: settings.replication_factor,
    })
}

fn of_subtopology(one: &Subtopology, settings: &Settings) -> Result<SubtopologyTopics, RunError> {
    let internal = |topic: &streams_topology::InternalTopic| InternalTopic {
        name: topic.name.clone(),
        partitions: topic.partitions,
        configs: topic.configs(&settings.topic_configs, settings.additional_retention_ms),
    };
    let whole = |pattern: &String| {
        Regex::new(&text::pattern::anchored(pattern)).map_err(|error| RunError::Config(error.to_string()))
    };
    Ok(SubtopologyTopics {
        sources: one.source_topics.iter().cloned().collect(),
        patterns: one.source_patterns.iter().map(whole).collect::<Result<_, _>>()?,
        repartition_sources: one.repartition_sources.iter().map(internal).collect(),
        repartition_sinks: one.repartition_sinks.iter().cloned().collect(),
        changelogs: one.changelogs.iter().map(internal).collect(),
        source_changelogs: one.source_changelogs.iter().cloned().collect(),
        copartition_groups: one
            .copartition_groups
            .iter()
            .map(|group| group.iter().cloned().collect())
            .collect(),
    })
}
