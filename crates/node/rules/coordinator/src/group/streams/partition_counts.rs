//! Decides how many partitions each internal topic needs. Counts flow from the source topics to the repartition topics.
//! Topics that are joined then get equal counts (copartitioning). A changelog gets one partition for each task.

use std::collections::{BTreeMap, BTreeSet};

use protocol::Str;
use protocol::records::group::streams_group_topology_value::{CopartitionGroup, Subtopology, TopicInfo};

use super::topology::{Topology, inputs, select};

/// Gives the partition count of a topic, if the topic exists.
pub(super) type Existing<'a> = &'a dyn Fn(&str) -> Option<i32>;

pub(super) struct PartitionCounts<'a> {
    existing: Existing<'a>,
    /// The number of partitions that each internal topic must have.
    pub needed: BTreeMap<Str, i32>,
}

impl<'a> PartitionCounts<'a> {
    /// Computes the partition counts of the internal topics. All source topics must exist. Fails, naming the topics, if
    /// copartitioned topics have different counts.
    pub fn decide(topology: &Topology, existing: Existing<'a>) -> Result<PartitionCounts<'a>, String> {
        let mut counts = PartitionCounts { existing, needed: repartition_counts(topology, existing) };
        for subtopology in &topology.subtopologies {
            for group in &subtopology.copartition_groups {
                counts.copartition(subtopology, group)?;
            }
        }
        for subtopology in &topology.subtopologies {
            let tasks = counts.tasks(subtopology);
            counts
                .needed
                .extend(subtopology.state_changelog_topics.iter().map(|topic| (topic.name.clone(), tasks)));
        }
        Ok(counts)
    }

    /// A subtopology has as many tasks as its largest input has partitions.
    pub fn tasks(&self, subtopology: &Subtopology) -> i32 {
        inputs(subtopology).map(|topic| self.of(topic)).max().unwrap_or(0)
    }

    fn of(&self, topic: &Str) -> i32 {
        (self.existing)(topic).or_else(|| self.needed.get(topic).copied()).unwrap_or(0)
    }

    /// Gives all repartition topics in a copartition group the same partition count. The count comes from the group's
    /// source topics if there are any, and otherwise from topics whose count the application has fixed. If there are
    /// neither, the largest count is used.
    fn copartition(&mut self, subtopology: &Subtopology, group: &CopartitionGroup) -> Result<(), String> {
        let repartitions =
            || select(&subtopology.repartition_source_topics, &group.repartition_source_topics);
        let fixed = repartitions().filter(|topic| topic.partitions != 0).map(|topic| &topic.name);
        let decided = match self.common_count(select(&subtopology.source_topics, &group.source_topics))? {
            None => self.common_count(fixed)?,
            of_sources => of_sources,
        };
        let Some(count) = decided.or_else(|| repartitions().map(|topic| self.of(&topic.name)).max()) else {
            return Ok(());
        };
        for TopicInfo { name, partitions, .. } in repartitions() {
            if *partitions == 0 {
                self.needed.insert(name.clone(), count);
            } else if self.of(name) != count {
                return Err(format!(
                    "Number of partitions [{}] of repartition topic [{name}] doesn't match number of partitions \
                     [{count}] of the source topic.",
                    self.of(name)
                ));
            }
        }
        Ok(())
    }

    fn common_count<'t>(&self, topics: impl Iterator<Item = &'t Str>) -> Result<Option<i32>, String> {
        let counts: BTreeMap<&Str, i32> = topics.map(|topic| (topic, self.of(topic))).collect();
        if counts.values().min() == counts.values().max() {
            return Ok(counts.into_values().next());
        }
        let listed: Vec<String> = counts.iter().map(|(topic, count)| format!("{topic}={count}")).collect();
        Err(format!(
            "Following topics do not have the same number of partitions: [{{{}}}]",
            listed.join(", ")
        ))
    }
}

/// The partition counts of repartition topics before copartitioning. A topic without a fixed count gets the largest
/// known count among the inputs of the subtopology that writes to it. Topics whose count cannot be derived are left
/// out.
///
/// Subtopologies are visited in rounds, in id order, and the first one that writes to a topic determines its count.
/// Kafka does the same, so topics that Kafka created still have the expected counts.
pub(super) fn repartition_counts(topology: &Topology, existing: Existing) -> BTreeMap<Str, i32> {
    let mut counts = BTreeMap::new();
    let mut readers: BTreeMap<&Str, Vec<usize>> = BTreeMap::new();
    for (index, subtopology) in topology.subtopologies.iter().enumerate() {
        for topic in &subtopology.repartition_source_topics {
            readers.entry(&topic.name).or_default().push(index);
            if topic.partitions != 0 {
                counts.insert(topic.name.clone(), topic.partitions);
            }
        }
    }
    let mut visits: BTreeSet<(usize, usize)> =
        (0..topology.subtopologies.len()).map(|index| (0, index)).collect();
    // Subtopologies that had no input with a known partition count when they were first visited. Each is visited once
    // more when such a count becomes known.
    let mut waiting = BTreeSet::new();
    while let Some((round, index)) = visits.pop_first() {
        let writer = &topology.subtopologies[index];
        let sources = writer.source_topics.iter().filter_map(|topic| existing(topic));
        let repartitions =
            writer.repartition_source_topics.iter().filter_map(|topic| counts.get(&topic.name));
        let Some(count) = sources.chain(repartitions.copied()).max() else {
            waiting.insert(index);
            continue;
        };
        for sink in &writer.repartition_sink_topics {
            counts.entry(sink.clone()).or_insert(count);
            let woken = readers.remove(sink).into_iter().flatten().filter(|reader| waiting.remove(reader));
            visits.extend(woken.map(|reader| (round + usize::from(reader < index), reader)));
        }
    }
    counts
}
