//! The topics of an application, and how many partitions and tasks follow from those of its source topics. The counts
//! are those of Kafka's library and of the brokers, so that all three agree about existing internal topics.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;
use types::TopicPartition;

use crate::{Error, TaskId};

/// The number of partitions of each topic, by name.
pub type Counts = BTreeMap<String, i32>;

/// A topic that the application creates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InternalTopic {
    /// The name, with the application id in front.
    pub name: String,
    /// The number of partitions, if the topology fixes it.
    pub partitions: Option<i32>,
    /// The topic's configs.
    pub configs: BTreeMap<String, String>,
}

/// The topics of one subtopology.
#[derive(Clone, Debug, Default)]
pub struct SubtopologyTopics {
    /// The source topics that are not internal.
    pub sources: BTreeSet<String>,
    /// Patterns that match whole names of source topics.
    pub patterns: Vec<Regex>,
    /// The repartition topics that it reads, sorted by name.
    pub repartition_sources: Vec<InternalTopic>,
    /// The repartition topics that it writes.
    pub repartition_sinks: BTreeSet<String>,
    /// Its changelog topics, sorted by name.
    pub changelogs: Vec<InternalTopic>,
    /// The source topics that serve as changelogs.
    pub source_changelogs: BTreeSet<String>,
    /// Sets of inputs that must have the same number of partitions.
    pub copartition_groups: Vec<BTreeSet<String>>,
}

impl SubtopologyTopics {
    /// Whether a task of this subtopology has state that can be restored.
    pub fn is_stateful(&self) -> bool {
        !self.changelogs.is_empty() || !self.source_changelogs.is_empty()
    }

    /// The topics that it reads by name.
    pub fn named_inputs(&self) -> impl Iterator<Item = &String> {
        self.sources.iter().chain(self.repartition_sources.iter().map(|topic| &topic.name))
    }
}

/// The topics of all subtopologies that have tasks.
#[derive(Clone, Debug, Default)]
pub struct Topics {
    /// By the number of the subtopology.
    pub subtopologies: BTreeMap<i32, SubtopologyTopics>,
    /// `replication.factor`; -1 leaves the choice to the brokers.
    pub replication_factor: i16,
}

/// The tasks and the internal topics that an application needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// Each task with its input partitions, sorted.
    pub tasks: BTreeMap<TaskId, Vec<TopicPartition>>,
    /// The number of partitions that each internal topic must have.
    pub internal: Counts,
}

impl Topics {
    /// The repartition and changelog topics.
    pub fn internal(&self) -> impl Iterator<Item = &InternalTopic> {
        self.subtopologies.values().flat_map(|one| one.repartition_sources.iter().chain(&one.changelogs))
    }

    /// Whether a source subscribes to a pattern.
    pub fn has_patterns(&self) -> bool {
        self.subtopologies.values().any(|one| !one.patterns.is_empty())
    }

    /// The topics that a subtopology reads, given the existing topics. A pattern leaves out the topics that the
    /// topology reads by name, and the application's internal topics.
    pub fn inputs<'a>(
        &'a self,
        subtopology: &'a SubtopologyTopics,
        counts: &'a Counts,
    ) -> BTreeSet<&'a String> {
        let is_named = |name: &String| {
            self.subtopologies.values().any(|one| one.sources.contains(name))
                || self.internal().any(|topic| topic.name == *name)
        };
        let matches = |name: &&String| subtopology.patterns.iter().any(|pattern| pattern.is_match(name));
        let matched = counts.keys().filter(matches).filter(|name| !is_named(name));
        subtopology.named_inputs().chain(matched).collect()
    }

    /// The topics that any subtopology reads.
    pub fn all_inputs<'a>(&'a self, counts: &'a Counts) -> BTreeSet<&'a String> {
        self.subtopologies.values().flat_map(|one| self.inputs(one, counts)).collect()
    }

    /// The input partitions of a task, sorted. `None` if `counts` lacks one of its topics or its partition.
    pub fn partitions_of(&self, task: TaskId, counts: &Counts) -> Option<Vec<TopicPartition>> {
        let mut partitions = Vec::new();
        for topic in self.inputs(self.subtopologies.get(&task.subtopology)?, counts) {
            if task.partition < *counts.get(topic)? {
                partitions.push(TopicPartition { topic: topic.as_str().into(), partition: task.partition });
            }
        }
        Some(partitions).filter(|partitions| !partitions.is_empty())
    }

    /// Decides the tasks and the sizes of the internal topics. Fails if source topics are missing, or if partition
    /// counts contradict each other.
    pub fn lay_out(&self, existing: &Counts) -> Result<Layout, Error> {
        let sources = self.subtopologies.values().flat_map(|one| &one.sources);
        let missing: Vec<&str> =
            sources.filter(|name| !existing.contains_key(*name)).map(String::as_str).collect();
        if !missing.is_empty() {
            return Err(Error::MissingSourceTopics(missing.join(", ")));
        }
        let mut counts = existing.clone();
        counts.retain(|name, _| !self.internal().any(|topic| topic.name == *name));
        self.count_repartition_topics(&mut counts);
        let mut layout = Layout::default();
        for one in self.subtopologies.values() {
            one.copartition_groups.iter().try_for_each(|group| copartition(one, group, &mut counts))?;
        }
        for (&subtopology, one) in &self.subtopologies {
            let Some(tasks) = self.task_count(one, &counts) else { continue };
            let read = one.repartition_sources.iter().filter_map(|topic| counts.get_key_value(&topic.name));
            layout.internal.extend(read.map(|(name, count)| (name.clone(), *count)));
            layout.internal.extend(one.changelogs.iter().map(|topic| (topic.name.clone(), tasks)));
            let ids = (0..tasks).map(|partition| TaskId { subtopology, partition });
            layout.tasks.extend(ids.filter_map(|id| Some((id, self.partitions_of(id, &counts)?))));
        }
        layout.check(existing).map(|()| layout)
    }

    fn task_count(&self, subtopology: &SubtopologyTopics, counts: &Counts) -> Option<i32> {
        self.inputs(subtopology, counts).into_iter().filter_map(|topic| counts.get(topic).copied()).max()
    }

    /// A repartition topic without a fixed count gets as many partitions as its first writer has tasks.
    fn count_repartition_topics(&self, counts: &mut Counts) {
        counts.extend(self.internal().filter_map(|topic| Some((topic.name.clone(), topic.partitions?))));
        loop {
            let known = counts.len();
            for writer in self.subtopologies.values() {
                let Some(tasks) = self.task_count(writer, counts) else { continue };
                for sink in &writer.repartition_sinks {
                    counts.entry(sink.clone()).or_insert(tasks);
                }
            }
            if counts.len() == known {
                return;
            }
        }
    }
}

/// Gives the repartition topics of a group the count of its source topics, else that of its fixed topics, else the
/// largest of their own.
fn copartition(
    subtopology: &SubtopologyTopics,
    group: &BTreeSet<String>,
    counts: &mut Counts,
) -> Result<(), Error> {
    let is_flexible = |name: &&String| {
        subtopology.repartition_sources.iter().any(|topic| topic.name == **name && topic.partitions.is_none())
    };
    let (flexible, rigid): (Vec<&String>, Vec<&String>) = group.iter().partition(is_flexible);
    let of = |names: &[&String]| -> BTreeSet<i32> {
        names.iter().filter_map(|name| counts.get(*name).copied()).collect()
    };
    let decided = of(&rigid);
    if decided.len() > 1 {
        let listed = rigid.iter().filter_map(|name| Some(format!("{name} has {}", counts.get(*name)?)));
        return Err(Error::Partitions(format!(
            "Topics that are joined must have the same number of partitions, but {}. Call repartition() on one side.",
            listed.collect::<Vec<_>>().join(" and ")
        )));
    }
    if let Some(count) = decided.last().copied().or(of(&flexible).last().copied()) {
        counts.extend(flexible.into_iter().map(|name| (name.clone(), count)));
    }
    Ok(())
}

impl Layout {
    fn check(&self, existing: &Counts) -> Result<(), Error> {
        for (name, needed) in &self.internal {
            if let Some(found) = existing.get(name).filter(|found| *found != needed) {
                return Err(Error::Partitions(format!(
                    "The internal topic {name} has {found} partitions, but the application needs {needed}. \
                     Reset the application with kafka-streams-application-reset.sh, or use a new application.id."
                )));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    fn topic(name: &str, partitions: Option<i32>) -> InternalTopic {
        InternalTopic { name: name.to_owned(), partitions, ..Default::default() }
    }

    /// Subtopology 0 reads `in` and writes `again`. Subtopology 1 joins `again` with `table` and has a store.
    pub fn joining(fixed: Option<i32>) -> Topics {
        let names = |names: &[&str]| names.iter().map(|name| name.to_string()).collect::<BTreeSet<_>>();
        let first = SubtopologyTopics {
            sources: names(&["in"]),
            repartition_sinks: names(&["again"]),
            ..Default::default()
        };
        let second = SubtopologyTopics {
            sources: names(&["table"]),
            repartition_sources: vec![topic("again", fixed)],
            changelogs: vec![topic("log", None)],
            copartition_groups: vec![names(&["again", "table"])],
            ..Default::default()
        };
        Topics { subtopologies: BTreeMap::from([(0, first), (1, second)]), replication_factor: -1 }
    }

    pub fn counts(rows: &[(&str, i32)]) -> Counts {
        rows.iter().map(|(name, count)| (name.to_string(), *count)).collect()
    }

    #[test]
    fn counts_follow_the_sources_and_the_joins() {
        let check = |fixed, existing: &[(&str, i32)], expected: &str| {
            let found = match joining(fixed).lay_out(&counts(existing)) {
                Ok(layout) => format!("{} tasks {:?}", layout.tasks.len(), layout.internal),
                Err(error) => error.to_string(),
            };
            assert!(found.contains(expected), "{found}");
        };
        check(None, &[("in", 2), ("table", 3)], r#"5 tasks {"again": 3, "log": 3}"#);
        check(Some(3), &[("in", 2), ("table", 3), ("log", 3)], "5 tasks");
        check(Some(4), &[("in", 2), ("table", 3)], "again has 4 and table has 3");
        check(
            None,
            &[("in", 2), ("table", 3), ("log", 2)],
            "log has 2 partitions, but the application needs 3",
        );
        check(None, &[("in", 2)], "missing source topics: table");
    }

    #[test]
    fn patterns_leave_out_named_and_internal_topics() {
        let mut topics = joining(None);
        topics.subtopologies.get_mut(&0).unwrap().patterns = vec![Regex::new("^.*$").unwrap()];
        let layout = topics.lay_out(&counts(&[("in", 1), ("more", 2), ("table", 3), ("log", 3)])).unwrap();
        let of = |partition| {
            Vec::from_iter(
                layout.tasks[&TaskId { subtopology: 0, partition }].iter().map(ToString::to_string),
            )
        };
        assert_eq!((of(0), of(1)), (vec!["in-0".into(), "more-0".into()], vec!["more-1".into()]));
    }
}
