//! A topology as it runs under an application id: its subtopologies and the full names of their topics.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{NodeKind, Sets, StoreDefinition, Topology, check_topic_name, invalid};
use crate::{InternalTopic, OffsetReset, Result, StateError, Topics, is_legal_name};

/// A checked topology with an application id.
#[derive(Debug)]
#[doc(hidden)]
pub struct Plan {
    pub(crate) topology: Topology,
    pub(crate) application_id: Arc<str>,
    /// The nodes of each subtopology, by its number.
    pub(crate) groups: Vec<Vec<usize>>,
    subtopologies: Vec<Subtopology>,
    global_subtopologies: Vec<Subtopology>,
}

/// The topics and stores of one subtopology. Names are complete, and all lists are sorted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct Subtopology {
    /// The number.
    pub id: i32,
    /// The topics that it reads and that are not internal.
    pub source_topics: Vec<String>,
    /// The patterns of the topics that it reads.
    pub source_patterns: Vec<String>,
    /// The internal topics that it reads.
    pub repartition_sources: Vec<InternalTopic>,
    /// The internal topics that it writes.
    pub repartition_sinks: Vec<String>,
    /// The other topics that it writes, without those that an extractor chooses.
    pub sink_topics: Vec<String>,
    /// The changelogs that must be created.
    pub changelogs: Vec<InternalTopic>,
    /// The input topics that serve as changelogs.
    pub source_changelogs: Vec<String>,
    /// Groups of its input topics that must have the same number of partitions.
    pub copartition_groups: Vec<Vec<String>>,
    /// The names of its stores.
    pub stores: Vec<String>,
}

impl Topology {
    /// Checks the whole topology and gives its internal topics their names.
    #[doc(hidden)]
    pub fn plan(&self, application_id: &str) -> Result<Arc<Plan>> {
        if !is_legal_name(application_id) {
            return Err(StateError::ApplicationId(application_id.into()).into());
        }
        if self.nodes.is_empty() {
            return invalid("it has no source".into());
        }
        let mut plan = Plan {
            topology: self.clone(),
            application_id: application_id.into(),
            groups: self.groups(),
            subtopologies: Vec::new(),
            global_subtopologies: Vec::new(),
        };
        for id in 0..plan.groups.len() {
            let subtopology = plan.subtopology(id)?;
            let is_global = self.nodes[plan.groups[id][0]].is_global;
            if is_global { &mut plan.global_subtopologies } else { &mut plan.subtopologies }
                .push(subtopology);
        }
        Ok(Arc::new(plan))
    }
}

impl Plan {
    /// The `application.id`.
    pub fn application_id(&self) -> &str {
        &self.application_id
    }

    /// See [`Topology::describe`].
    pub fn describe(&self) -> String {
        self.topology.describe()
    }

    /// The subtopologies that have a task for each partition.
    pub fn subtopologies(&self) -> &[Subtopology] {
        &self.subtopologies
    }

    /// The subtopologies that fill global stores. Each has one topic and one store.
    pub fn global_subtopologies(&self) -> &[Subtopology] {
        &self.global_subtopologies
    }

    /// Where the topic's source starts without a committed offset. None leaves it to the application's setting.
    pub fn offset_reset(&self, topic: &str) -> Option<OffsetReset> {
        let source = self.topology.nodes[self.source_of(topic)?].source()?;
        source.offset_reset.or(self.is_internal(topic).then_some(OffsetReset::Earliest))
    }

    /// The subtopology that reads the topic, by name or by pattern.
    pub fn subtopology_of_topic(&self, topic: &str) -> Option<&Subtopology> {
        let node = self.source_of(topic)?;
        self.all().find(|subtopology| self.groups[subtopology.id as usize].contains(&node))
    }

    /// The subtopology that has the store.
    pub fn subtopology_of_store(&self, store: &str) -> Option<&Subtopology> {
        self.all().find(|subtopology| subtopology.stores.iter().any(|name| name == store))
    }

    /// The definition of a store.
    pub fn store(&self, name: &str) -> Option<&crate::StoreSpec> {
        self.topology.stores.iter().map(|store| &store.spec).find(|spec| spec.name == name)
    }

    /// The topic that a store's serdes get, and whether a standby can copy the store from that topic.
    pub fn topic_of_store(&self, name: &str) -> Option<(String, bool)> {
        let store = self.topology.stores.iter().find(|store| store.spec.name == name)?;
        Some((self.changelog_of(store), store.spec.is_logged || store.source_topic.is_some()))
    }

    fn all(&self) -> impl Iterator<Item = &Subtopology> {
        self.subtopologies.iter().chain(&self.global_subtopologies)
    }

    pub(crate) fn source_of(&self, topic: &str) -> Option<usize> {
        let nodes = || self.topology.nodes.iter();
        let by_name = nodes().position(|node| {
            node.source()
                .is_some_and(|source| source.names().iter().any(|name| self.full_name(name) == topic))
        });
        by_name.or_else(|| {
            nodes().position(
                |node| matches!(&node.kind, NodeKind::Source(_, Some(pattern)) if pattern.is_match(topic)),
            )
        })
    }

    pub(crate) fn is_internal(&self, topic: &str) -> bool {
        let name = topic.strip_prefix(&*self.application_id).and_then(|rest| rest.strip_prefix('-'));
        name.is_some_and(|name| self.topology.internal_topics.contains_key(name))
    }

    pub(crate) fn full_name(&self, topic: &str) -> String {
        if self.topology.internal_topics.contains_key(topic) {
            format!("{}-{topic}", self.application_id)
        } else {
            topic.into()
        }
    }

    pub(crate) fn changelog_of(&self, store: &StoreDefinition) -> String {
        match &store.source_topic {
            Some(topic) => self.full_name(topic),
            None => format!("{}-{}-changelog", self.application_id, store.spec.name),
        }
    }

    /// The stores of these nodes.
    pub(crate) fn stores_of(&self, nodes: &[usize]) -> BTreeSet<usize> {
        nodes.iter().flat_map(|node| &self.topology.nodes[*node].stores).copied().collect()
    }

    fn subtopology(&self, id: usize) -> Result<Subtopology> {
        let (nodes, internal) = (&self.groups[id], &self.topology.internal_topics);
        let mut plan = Subtopology {
            id: id as i32,
            copartition_groups: self.copartition_groups(nodes),
            ..Default::default()
        };
        for node in nodes {
            match &self.topology.nodes[*node].kind {
                NodeKind::Source(source, _) => self.add_sources(&source.topics, &mut plan),
                NodeKind::Sink(sink) => match &sink.topic {
                    Some(topic) if internal.contains_key(topic) => {
                        plan.repartition_sinks.push(self.full_name(topic))
                    }
                    topic => plan.sink_topics.extend(topic.clone()),
                },
                NodeKind::Processor(_) => {}
            }
        }
        for store in self.stores_of(nodes) {
            self.add_store(&self.topology.stores[store], nodes, &mut plan)?;
        }
        let Subtopology {
            source_topics,
            source_patterns,
            repartition_sinks,
            sink_topics,
            source_changelogs,
            stores,
            ..
        } = &mut plan;
        for names in
            [source_topics, source_patterns, repartition_sinks, sink_topics, source_changelogs, stores]
        {
            names.sort();
            names.dedup();
        }
        for topics in [&mut plan.repartition_sources, &mut plan.changelogs] {
            topics.sort_by(|left, right| left.name.cmp(&right.name));
            topics.iter().try_for_each(|topic| check_topic_name(&topic.name))?;
        }
        Ok(plan)
    }

    fn add_sources(&self, topics: &Topics, plan: &mut Subtopology) {
        let names = match topics {
            Topics::Names(names) => names,
            Topics::Pattern(pattern) => return plan.source_patterns.push(pattern.clone()),
        };
        for name in names {
            match self.topology.internal_topics.get(name) {
                Some(&partitions) => {
                    plan.repartition_sources.push(InternalTopic {
                        name: self.full_name(name),
                        partitions,
                        store: None,
                    });
                }
                None => plan.source_topics.push(name.clone()),
            }
        }
    }

    fn add_store(&self, store: &StoreDefinition, nodes: &[usize], plan: &mut Subtopology) -> Result<()> {
        let name = self.changelog_of(store);
        plan.stores.push(store.spec.name.clone());
        if store.source_topic.is_some() {
            if !self.source_of(&name).is_some_and(|source| nodes.contains(&source)) {
                let store = &store.spec.name;
                return invalid(format!(
                    "store {store} has {name} as its changelog, but is not downstream of that topic"
                ));
            }
            plan.source_changelogs.push(name);
        } else if store.spec.is_logged {
            plan.changelogs.push(InternalTopic { name, partitions: None, store: Some(store.spec.clone()) });
        }
        Ok(())
    }

    /// The groups whose first source is one of these nodes. Groups that share a source are one group.
    fn copartition_groups(&self, nodes: &[usize]) -> Vec<Vec<String>> {
        let Topology { copartitioned, nodes: all, .. } = &self.topology;
        let mut sets = Sets::new(all.len());
        copartitioned.iter().flat_map(|group| group.windows(2)).for_each(|pair| sets.join(pair[0], pair[1]));
        let topics = |group: Vec<usize>| {
            let names = group.iter().filter_map(|node| all[*node].source()).flat_map(|source| source.names());
            Vec::from_iter(names.map(|name| self.full_name(name)).collect::<BTreeSet<_>>())
        };
        let is_wanted =
            |first: &usize| nodes.contains(first) && copartitioned.iter().flatten().any(|node| node == first);
        let groups = sets.into_groups().into_iter().filter(|group| is_wanted(&group[0])).map(topics);
        Vec::from_iter(groups.filter(|topics| !topics.is_empty()).collect::<BTreeSet<_>>())
    }
}
