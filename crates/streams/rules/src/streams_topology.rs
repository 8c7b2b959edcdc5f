//! The topology as a member of a streams group describes it to the broker. The broker compares the descriptions of all
//! members, so every list has the order that Kafka's library gives it.

use protocol::Str;
use protocol::messages::streams_group_heartbeat_request::{
    CopartitionGroup, KeyValue, Subtopology, TopicInfo, Topology,
};

use super::layout::{InternalTopic, SubtopologyTopics, Topics};

/// The `Topology` field of a joining heartbeat.
pub fn describe(topics: &Topics) -> Topology {
    let described =
        topics.subtopologies.iter().map(|(id, one)| subtopology(*id, one, topics.replication_factor));
    let mut subtopologies: Vec<Subtopology> = described.collect();
    subtopologies.sort_by(|a, b| a.subtopology_id.cmp(&b.subtopology_id));
    Topology { epoch: 0, subtopologies }
}

fn subtopology(id: i32, one: &SubtopologyTopics, replication_factor: i16) -> Subtopology {
    let info = |topic: &InternalTopic| TopicInfo {
        name: Str::from(&topic.name),
        partitions: topic.partitions.unwrap_or(0),
        replication_factor,
        topic_configs: topic
            .configs
            .iter()
            .map(|(key, value)| KeyValue { key: key.into(), value: value.into() })
            .collect(),
    };
    let groups = one.copartition_groups.iter().map(|group| {
        let indexes = |names: &mut dyn Iterator<Item = &String>| {
            (0..i16::MAX)
                .zip(names)
                .filter(|(_, name)| group.contains(*name))
                .map(|(index, _)| index)
                .collect()
        };
        CopartitionGroup {
            source_topics: indexes(&mut one.sources.iter()),
            source_topic_regex: Vec::new(),
            repartition_source_topics: indexes(&mut one.repartition_sources.iter().map(|topic| &topic.name)),
        }
    });
    Subtopology {
        subtopology_id: id.to_string().into(),
        source_topics: one.sources.iter().map(Str::from).collect(),
        source_topic_regex: Vec::new(),
        state_changelog_topics: one.changelogs.iter().map(info).collect(),
        repartition_sink_topics: one.repartition_sinks.iter().map(Str::from).collect(),
        repartition_source_topics: one.repartition_sources.iter().map(info).collect(),
        copartition_groups: groups.collect(),
    }
}
