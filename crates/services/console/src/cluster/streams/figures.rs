//! The lag and the sizes of one application, by subtopology, task, instance and store.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{Cluster, Error, Str};
use cluster_view::brokers::Brokers;
use cluster_view::topics::{self, Topic};
use cluster_view::{committed, complete_sum, grouped, lag, sum};
use serde::Serialize;
use utoipa::ToSchema;

use super::application::{Application, Subtopology, Task, Thread};
use super::names;
use crate::cluster::read::disks::ReplicaSizes;

#[derive(Serialize, ToSchema)]
pub struct SubtopologyView {
    id: String,
    tasks: usize,
    lag: Option<i64>,
    sources: Vec<SourceView>,
    /// The repartition topics that it writes. The classic protocol does not tell them.
    repartition_sinks: Vec<String>,
    stores: Vec<StoreRow>,
}

#[derive(Serialize, ToSchema)]
struct SourceView {
    topic: String,
    is_repartition: bool,
    partitions: Option<usize>,
    lag: Option<i64>,
}

#[derive(Serialize, ToSchema)]
pub struct TaskRow {
    /// `SUBTOPOLOGY_PARTITION`
    task: String,
    topics: Vec<String>,
    /// The instance that runs the task.
    pub active: Option<String>,
    /// The instances that keep a copy of its stores.
    standbys: Vec<String>,
    lag: Option<i64>,
    state_size: Option<i64>,
}
crate::columns!(TaskRow: task, topics, active, standbys, lag, state_size);

#[derive(Serialize, ToSchema)]
pub struct InstanceRow {
    /// `application.server`, or else `client.id`.
    instance: String,
    process_id: String,
    host: String,
    threads: usize,
    active_tasks: Vec<String>,
    standby_tasks: Vec<String>,
    lag: Option<i64>,
    /// Of its active and standby tasks.
    state_size: Option<i64>,
}
crate::columns!(InstanceRow: instance, process_id, host, threads, active_tasks, standby_tasks, lag, state_size);

#[derive(Serialize, ToSchema)]
pub struct StoreRow {
    store: String,
    pub subtopology: Option<String>,
    changelog: String,
    partitions: Option<usize>,
    /// The bytes of the changelog, with one replica of each partition.
    pub size: Option<i64>,
}
crate::columns!(StoreRow: store, subtopology, changelog, partitions, size);

pub struct Figures {
    pub application: Application,
    inputs: Vec<Topic>,
    changelogs: Vec<Topic>,
    /// For each of `inputs`, the lag in each partition.
    lags: BTreeMap<Str, Vec<Option<i64>>>,
    /// Whether the leader of a source partition has not answered.
    is_partial: bool,
    sizes: ReplicaSizes,
}

impl Figures {
    pub async fn read(
        cluster: &Cluster,
        application: Application,
        brokers: &Brokers,
    ) -> Result<Figures, Error> {
        let committed = committed::of_group(cluster, &application.group).await?;
        let sources = application.subtopologies.values().flat_map(|one| one.sources.keys());
        let kind = application.group.kind;
        let (inputs, positions) =
            lag::positions(cluster, kind, committed, sources.cloned().collect(), Duration::ZERO).await?;
        let is_partial = positions.iter().any(|position| position.end.is_none());
        let lags = grouped(positions.into_iter().map(|position| {
            let lag = match position.committed {
                Some(_) => position.lag,
                // An application commits nothing for an empty partition.
                None => lag::unread(None, position.start, position.end).filter(|unread| *unread == 0),
            };
            (position.topic, lag)
        }));
        let names = application.changelogs().map(|(_, topic)| topic.clone()).collect();
        let changelogs = topics::existing(cluster, names).await?;
        let sizes = match brokers.may_describe && !changelogs.is_empty() {
            true => ReplicaSizes::read(cluster, &brokers.online(), &changelogs).await,
            false => ReplicaSizes::default(),
        };
        Ok(Figures { application, inputs, changelogs, lags, is_partial, sizes })
    }

    pub fn lag(&self) -> Option<i64> {
        self.total_lag(self.lags.values().flatten().copied())
    }

    /// A partition without a commit has no lag either, and does not make the sum unknown.
    fn total_lag(&self, lags: impl Iterator<Item = Option<i64>>) -> Option<i64> {
        if self.is_partial { complete_sum(lags) } else { sum(lags) }
    }

    pub fn missing_topics(&self) -> Vec<String> {
        let sources = self.application.subtopologies.values().flat_map(|one| &one.sources);
        let missing =
            sources.filter(|(topic, is_repartition)| !**is_repartition && !self.lags.contains_key(*topic));
        missing.map(|(topic, _)| topic.to_string()).collect()
    }

    pub fn subtopologies(&self) -> Vec<SubtopologyView> {
        let mut stores = grouped(self.stores().into_iter().map(|store| (store.subtopology.clone(), store)));
        Vec::from_iter(self.ordered().map(|(id, one)| {
            let sources = Vec::from_iter(one.sources.iter().map(|(topic, is_repartition)| SourceView {
                topic: topic.to_string(),
                is_repartition: *is_repartition,
                partitions: self.lags.get(topic).map(Vec::len),
                lag: self.total_lag(self.lags.get(topic).into_iter().flatten().copied()),
            }));
            SubtopologyView {
                id: id.clone(),
                tasks: self.task_count(one),
                lag: self.total_lag(sources.iter().map(|source| source.lag)),
                sources,
                repartition_sinks: one.repartition_sinks.iter().map(Str::to_string).collect(),
                stores: stores.remove(&Some(id.clone())).unwrap_or_default(),
            }
        }))
    }

    pub fn tasks(&self) -> Vec<TaskRow> {
        let holders = |tasks: fn(&Thread) -> &Vec<Task>| {
            let threads = self.application.threads.iter();
            grouped(
                threads
                    .flat_map(|one| tasks(one).iter().map(|task| (task.clone(), one.instance().to_owned()))),
            )
        };
        let (mut active, mut standbys) = (holders(|one| &one.active), holders(|one| &one.standby));
        let mut rows = Vec::new();
        for (id, one) in self.ordered() {
            for task in (0..).take(self.task_count(one)).map(|partition| (id.clone(), partition)) {
                let has_partition = |name: &&Str| {
                    topics::find(&self.inputs, name).is_some_and(|it| it.partition(task.1).is_some())
                };
                rows.push(TaskRow {
                    task: task_name(&task),
                    topics: one.sources.keys().filter(has_partition).map(Str::to_string).collect(),
                    active: active.remove(&task).and_then(|mut instances| instances.pop()),
                    standbys: standbys.remove(&task).unwrap_or_default(),
                    lag: self.lag_of(&task),
                    state_size: self.size_of(&task),
                });
            }
        }
        rows
    }

    pub fn instances(&self) -> Vec<InstanceRow> {
        let by_process = grouped(self.application.threads.iter().map(|one| (&one.process_id, one)));
        let mut rows = Vec::from_iter(by_process.into_iter().map(|(process_id, threads)| {
            let active = BTreeSet::from_iter(threads.iter().flat_map(|one| &one.active));
            let standby = BTreeSet::from_iter(threads.iter().flat_map(|one| &one.standby));
            InstanceRow {
                instance: threads[0].instance().to_owned(),
                process_id: process_id.clone(),
                host: threads[0].host.clone(),
                threads: threads.len(),
                active_tasks: active.iter().copied().map(task_name).collect(),
                standby_tasks: standby.iter().copied().map(task_name).collect(),
                lag: self.total_lag(active.iter().map(|task| self.lag_of(task))),
                state_size: sum(active.union(&standby).map(|task| self.size_of(task))),
            }
        }));
        rows.sort_by(|a, b| a.instance.cmp(&b.instance));
        rows
    }

    pub fn stores(&self) -> Vec<StoreRow> {
        Vec::from_iter(self.application.changelogs().map(|(subtopology, name)| {
            let topic = topics::find(&self.changelogs, name);
            let partitions = topic.into_iter().flat_map(Topic::partitions);
            StoreRow {
                store: names::store(&self.application.group.id, name).to_owned(),
                subtopology: subtopology.cloned(),
                changelog: name.to_string(),
                partitions: topic.map(Topic::partition_count),
                size: sum(partitions.map(|one| self.sizes.largest(name, one.index))),
            }
        }))
    }

    /// The subtopologies, with 9 before 10.
    fn ordered(&self) -> impl Iterator<Item = (&String, &Subtopology)> {
        let mut all = Vec::from_iter(&self.application.subtopologies);
        all.sort_by_key(|(id, _)| id.len());
        all.into_iter()
    }

    fn task_count(&self, subtopology: &Subtopology) -> usize {
        subtopology.sources.keys().filter_map(|topic| self.lags.get(topic)).map(Vec::len).max().unwrap_or(0)
    }

    fn lag_of(&self, (subtopology, partition): &Task) -> Option<i64> {
        let (sources, at) = (&self.application.subtopologies.get(subtopology)?.sources, *partition as usize);
        self.total_lag(sources.keys().map(|topic| *self.lags.get(topic)?.get(at)?))
    }

    /// Unknown while any store has no known subtopology, because that store may be this task's.
    fn size_of(&self, (subtopology, partition): &Task) -> Option<i64> {
        if !self.application.other_changelogs.is_empty() {
            return None;
        }
        let changelogs = &self.application.subtopologies.get(subtopology)?.changelogs;
        sum(changelogs.iter().map(|topic| self.sizes.largest(topic, *partition)))
    }
}

fn task_name((subtopology, partition): &Task) -> String {
    format!("{subtopology}_{partition}")
}
