//! Making a plan: the brokers' reports of their sizes, and the job that turns them and the image into moves. The job
//! runs on another thread, because a large plan would delay the controller's heartbeats.

use std::collections::BTreeMap;
use std::sync::Arc;

use balancer::{Broker, Cluster, Directory, Goals, Mobility, Partition, Reason, Role};
use protocol::extensions::heartbeat::sizes::{DirectorySizes, SizeReport};
use types::{TopicIdPartition, Uuid};

use crate::image::{self, MetadataImage};

/// What a plan is made for. When this changes, the rest of the plan is dropped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Purpose {
    pub roles: BTreeMap<i32, Role>,
    pub replication_factors: BTreeMap<Uuid, usize>,
    pub goals: Goals,
}

#[derive(Clone, Debug)]
pub(super) struct QueuedMove {
    pub id: TopicIdPartition,
    pub from: Vec<i32>,
    pub to: Vec<i32>,
    /// The broker and the directory, if the replica stays on its broker. `to` then equals `from`.
    pub directory: Option<(i32, Uuid)>,
    pub partition_bytes: u64,
    pub copied_bytes: u64,
    pub reason: Reason,
    /// Whether the plan knew that the topic is pinned.
    pub was_pinned: bool,
}

impl QueuedMove {
    pub fn added(&self) -> impl Iterator<Item = i32> {
        self.to.iter().copied().filter(|id| !self.from.contains(id))
    }

    pub fn copies(&self) -> bool {
        self.directory.is_some() || self.added().next().is_some()
    }
}

#[derive(Debug)]
pub struct Planning {
    pub(super) survey: i64,
    pub(super) image: MetadataImage,
    pub(super) reports: BTreeMap<i32, Arc<SizeReport>>,
    pub(super) purpose: Purpose,
    pub(super) moves: Vec<QueuedMove>,
    pub(super) obstacle: Option<String>,
    pub(super) left_uneven: Option<String>,
}

impl Planning {
    pub fn run(&mut self) {
        let (cluster, ids) = self.cluster();
        let plan = balancer::plan(&cluster, self.purpose.goals);
        let describe = |obstacle: &balancer::Obstacle| {
            let id = ids[obstacle.example];
            let topic = self.image.topics.by_id(id.topic_id)?;
            Some(obstacle.describe(&format!("{}-{}", topic.name, id.partition)))
        };
        self.obstacle = plan.obstacles.first().and_then(describe);
        // A reassignment cannot name a broker that is not registered, not even to keep it.
        let mut targets = plan.moves.iter().flat_map(|one| &one.to);
        if let Some(id) = targets.find(|id| self.image.cluster.broker(**id).is_none()) {
            self.obstacle.get_or_insert(format!(
                "broker {id} has replicas, and is not registered. Start it, or remove it with `barnabas broker remove {id}`"
            ));
        }
        self.left_uneven = plan.left_uneven.as_ref().and_then(describe);
        let queued = |at: usize, copied_bytes, reason| {
            let Partition { replicas, bytes, mobility, .. } = &cluster.partitions[at];
            let to = replicas.clone();
            let from = replicas.clone();
            QueuedMove {
                id: ids[at],
                from,
                to,
                directory: None,
                partition_bytes: *bytes,
                copied_bytes,
                reason,
                was_pinned: *mobility == Mobility::Pinned,
            }
        };
        let mut moves = Vec::new();
        for one in plan.moves {
            moves.push(QueuedMove { to: one.to, ..queued(one.partition, one.bytes, one.reason) });
        }
        for one in plan.directory_moves {
            let id = self.directories(one.broker)[one.directory].id;
            // An old `metadata.version` records no directories, so the controller could not see such a move end.
            if self.image.cluster.broker(one.broker).is_some_and(|broker| broker.log_dirs.contains(&id)) {
                let directory = Some((one.broker, id));
                moves.push(QueuedMove { directory, ..queued(one.partition, one.bytes, one.reason) });
            }
        }
        self.moves = moves;
        // Freeing these is work too, which the controller's thread is spared.
        self.reports.clear();
        self.image = MetadataImage::default();
    }

    fn directories(&self, broker: i32) -> &[DirectorySizes] {
        self.reports.get(&broker).map_or(&[], |report| &report.directories)
    }

    /// The planner's input, and the id of each partition in it.
    fn cluster(&self) -> (Cluster, Vec<TopicIdPartition>) {
        let state = self.image.balancer_state();
        let mut cluster = Cluster::default();
        let mut ids = Vec::new();
        let mut topics = BTreeMap::new();
        for (position, topic) in self.image.topics.iter().enumerate() {
            topics.insert(topic.id, ids.len()..ids.len() + topic.partitions.len());
            let mobility = state.mobility(topic.id);
            let factor = self.purpose.replication_factors.get(&topic.id);
            for (index, partition) in &topic.partitions {
                let replicas = partition.target_replicas();
                let is_fixed = partition.is_reassigning() || partition.leader == image::NO_LEADER;
                ids.push(TopicIdPartition { topic_id: topic.id, partition: *index });
                cluster.partitions.push(Partition {
                    topic: position,
                    bytes: 0,
                    replication_factor: factor.copied().unwrap_or(replicas.len()),
                    replicas,
                    mobility: if is_fixed { Mobility::Fixed } else { mobility },
                });
            }
        }
        // The partitions of a topic are numbered from 0 without gaps.
        let position =
            |id: &TopicIdPartition| topics.get(&id.topic_id)?.clone().nth(id.partition.try_into().ok()?);
        for (id, ..) in state.directory_moves() {
            if let Some(at) = position(&id) {
                cluster.partitions[at].mobility = Mobility::Fixed;
            }
        }
        for (&id, &role) in &self.purpose.roles {
            let Some(broker) = self.image.cluster.broker(id) else {
                cluster.brokers.push(Broker { id, role, ..Broker::default() });
                continue;
            };
            let directories = self.directories(id).iter();
            let directories =
                directories.map(|sizes| directory(broker, sizes, &mut cluster.partitions, position));
            let directories = directories.collect();
            let rack = broker.rack.as_deref().map(str::to_owned);
            cluster.brokers.push(Broker { id, rack, role, directories });
        }
        self.reserve_space(&mut cluster, &ids);
        (cluster, ids)
    }

    /// A replica that is being copied will need its whole size. What it has already is counted twice, to be safe.
    fn reserve_space(&self, cluster: &mut Cluster, ids: &[TopicIdPartition]) {
        for (partition, id) in
            cluster.partitions.iter().zip(ids).filter(|(one, _)| one.mobility == Mobility::Fixed)
        {
            let Some(state) = self.image.topics.partition(id.topic_id, id.partition) else { continue };
            for broker in
                cluster.brokers.iter_mut().filter(|broker| state.adding_replicas.contains(&broker.id))
            {
                if let Some(directory) = broker.directories.iter_mut().max_by_key(|one| one.free_bytes) {
                    directory.free_bytes = directory.free_bytes.saturating_sub(partition.bytes);
                }
            }
        }
    }
}

/// Converts one directory of a report, and raises the sizes of its partitions to those of its replicas.
fn directory(
    broker: &image::Broker,
    sizes: &DirectorySizes,
    partitions: &mut [Partition],
    position: impl Fn(&TopicIdPartition) -> Option<usize>,
) -> Directory {
    let mut directory = Directory {
        capacity_bytes: sizes.capacity_bytes,
        free_bytes: sizes.free_bytes,
        is_cordoned: broker.cordoned_log_dirs.as_ref().is_some_and(|cordoned| cordoned.contains(&sizes.id)),
        partitions: Vec::new(),
    };
    for (id, bytes) in &sizes.replicas {
        let Some(at) = position(id).filter(|at| partitions[*at].replicas.contains(&broker.id)) else {
            continue;
        };
        partitions[at].bytes = partitions[at].bytes.max(*bytes);
        directory.partitions.push(at);
    }
    directory
}
