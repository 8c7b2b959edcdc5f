//! The topology of an application, as far as the broker knows it: the topics that each subtopology reads and writes.
//! The first member of a group sets it. The checks here do not depend on the topics that exist.

use std::collections::{BTreeMap, BTreeSet};

use protocol::Str;
use protocol::messages::streams_group_heartbeat_request as request;
use protocol::records::group::StreamsGroupTopologyValue;
use protocol::records::group::streams_group_topology_value::{
    CopartitionGroup, Subtopology, TopicConfig, TopicInfo,
};

use super::partition_counts::repartition_counts;

/// The longest subtopology id. Every comparison of two tasks reads their ids. Kafka Streams uses small numbers.
const ID_BYTES_MAX: usize = 255;

#[derive(Debug, PartialEq)]
pub(super) struct Topology {
    pub epoch: i32,
    /// The subtopologies, sorted by id. Ids that are numbers are sorted by their value.
    pub subtopologies: Vec<Subtopology>,
    /// For each source topic and repartition topic, the id of the subtopology that reads it.
    pub readers: BTreeMap<Str, Str>,
}

impl Topology {
    pub fn new(
        StreamsGroupTopologyValue { epoch, mut subtopologies }: StreamsGroupTopologyValue,
    ) -> Topology {
        subtopologies.sort_by(|a, b| sort_key(&a.subtopology_id).cmp(&sort_key(&b.subtopology_id)));
        let mut readers = BTreeMap::new();
        for one in &subtopologies {
            readers.extend(inputs(one).map(|topic| (topic.clone(), one.subtopology_id.clone())));
        }
        Topology { epoch, subtopologies, readers }
    }

    pub fn from_request(topology: &request::Topology) -> Topology {
        let subtopologies = topology.subtopologies.iter().map(stored_subtopology).collect();
        Topology::new(StreamsGroupTopologyValue { epoch: topology.epoch, subtopologies })
    }

    pub fn to_record(&self) -> StreamsGroupTopologyValue {
        StreamsGroupTopologyValue { epoch: self.epoch, subtopologies: self.subtopologies.clone() }
    }

    pub fn subtopology(&self, id: &Str) -> Option<&Subtopology> {
        let index =
            self.subtopologies.binary_search_by_key(&sort_key(id), |one| sort_key(&one.subtopology_id));
        self.subtopologies.get(index.ok()?)
    }

    /// The repartition topics and changelog topics, which the broker creates.
    pub fn internal_topics(&self) -> impl Iterator<Item = &TopicInfo> {
        let subtopologies = self.subtopologies.iter();
        subtopologies.flat_map(|one| one.repartition_source_topics.iter().chain(&one.state_changelog_topics))
    }

    /// The topics that must exist before members get tasks.
    pub fn required_topics(&self) -> BTreeSet<&Str> {
        self.readers.keys().chain(self.internal_topics().map(|topic| &topic.name)).collect()
    }

    /// Checks for errors that would make the topology invalid on any cluster, whatever topics exist.
    pub fn check(&self) -> Result<(), String> {
        if self.epoch < 0 {
            return Err("Topology epoch must be non-negative.".to_owned());
        }
        let mut ids = BTreeSet::new();
        for subtopology in &self.subtopologies {
            if !ids.insert(&subtopology.subtopology_id) {
                return Err(format!("Subtopology {} is listed twice.", subtopology.subtopology_id));
            }
            check_subtopology(subtopology)?;
        }
        // Pretend that every source topic has one partition. The real counts do not affect whether a count can be
        // derived for each repartition topic.
        let counts = repartition_counts(self, &|_| Some(1));
        let mut sinks = self.subtopologies.iter().flat_map(|one| &one.repartition_sink_topics);
        let mut sources = self.subtopologies.iter().flat_map(|one| &one.repartition_source_topics);
        let failure = "Failed to compute number of partitions for all repartition topics";
        if sinks.any(|topic| !counts.contains_key(topic)) {
            return Err(format!("{failure}. There may be loops in the topology that cannot be resolved."));
        }
        if sources.any(|topic| !counts.contains_key(&topic.name)) {
            return Err(format!(
                "{failure}, because a repartition source topic is never used as a sink topic."
            ));
        }
        Ok(())
    }
}

fn sort_key(id: &Str) -> (usize, &Str) {
    (id.len(), id)
}

/// The source topics and repartition topics that a subtopology reads.
pub(super) fn inputs(subtopology: &Subtopology) -> impl Iterator<Item = &Str> {
    subtopology
        .source_topics
        .iter()
        .chain(subtopology.repartition_source_topics.iter().map(|topic| &topic.name))
}

/// The items at these indexes. An index outside of the list is skipped.
pub(super) fn select<'a, T>(items: &'a [T], indexes: &[i16]) -> impl Iterator<Item = &'a T> {
    indexes.iter().filter_map(move |index| items.get(usize::try_from(*index).ok()?))
}

fn check_subtopology(subtopology: &Subtopology) -> Result<(), String> {
    let Subtopology { subtopology_id: id, source_topics, repartition_source_topics, .. } = subtopology;
    if id.len() > ID_BYTES_MAX {
        return Err(format!("A subtopology id may have at most {ID_BYTES_MAX} bytes."));
    }
    let mut seen = BTreeSet::new();
    if let Some(topic) = inputs(subtopology).find(|topic| !seen.insert(*topic)) {
        return Err(format!("Subtopology {id} reads topic {topic} twice."));
    }
    if let Some(topic) = subtopology.state_changelog_topics.iter().find(|topic| topic.partitions != 0) {
        let TopicInfo { name, partitions, .. } = topic;
        return Err(format!(
            "Changelog topic {name} must have an undefined partition count, but it is set to {partitions}."
        ));
    }
    if let Some(topic) = repartition_source_topics.iter().find(|topic| topic.partitions < 0) {
        return Err(format!("Repartition topic {} has a negative partition count.", topic.name));
    }
    if inputs(subtopology).next().is_none() {
        return Err(format!("No source topics found for subtopology {id}"));
    }
    for group in &subtopology.copartition_groups {
        let found = select(source_topics, &group.source_topics).count()
            + select(repartition_source_topics, &group.repartition_source_topics).count();
        if found != group.source_topics.len() + group.repartition_source_topics.len() {
            return Err(format!(
                "A copartition group of subtopology {id} refers to a topic that it does not read."
            ));
        }
    }
    Ok(())
}

/// Copies a subtopology out of a request, so that the group does not keep the request's buffer alive.
fn stored_subtopology(subtopology: &request::Subtopology) -> Subtopology {
    let names = |names: &[Str]| names.iter().map(Str::detached).collect();
    let config =
        |pair: &request::KeyValue| TopicConfig { key: pair.key.detached(), value: pair.value.detached() };
    let topic = |topic: &request::TopicInfo| TopicInfo {
        name: topic.name.detached(),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        topic_configs: topic.topic_configs.iter().map(config).collect(),
    };
    let group = |group: &request::CopartitionGroup| CopartitionGroup {
        source_topics: group.source_topics.clone(),
        source_topic_regex: group.source_topic_regex.clone(),
        repartition_source_topics: group.repartition_source_topics.clone(),
    };
    Subtopology {
        subtopology_id: subtopology.subtopology_id.detached(),
        source_topics: names(&subtopology.source_topics),
        source_topic_regex: names(&subtopology.source_topic_regex),
        state_changelog_topics: subtopology.state_changelog_topics.iter().map(topic).collect(),
        repartition_sink_topics: names(&subtopology.repartition_sink_topics),
        repartition_source_topics: subtopology.repartition_source_topics.iter().map(topic).collect(),
        copartition_groups: subtopology.copartition_groups.iter().map(group).collect(),
    }
}
