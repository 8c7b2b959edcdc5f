//! The view of a cluster at one moment, with the balancer's state. The planner refers to partitions by their positions in
//! one list, which is sorted by topic and index.

use std::collections::{BTreeMap, BTreeSet};

use balancer::state::{Change, Key, State};
use client::{Str, Uuid};
use cluster_view::quorum::Quorum;
use cluster_view::topics::Topic;
use serde::Serialize;
use utoipa::ToSchema;

use crate::Error;

/// A sentence names at most this many partitions or topics.
const EXAMPLES_MAX: usize = 5;

#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// The registered brokers, and the unregistered ones that have replicas.
    pub(crate) brokers: BTreeMap<i32, Broker>,
    pub(crate) topics: Vec<Topic>,
    /// `min.insync.replicas` of the topics whose configs the user may read.
    pub(crate) in_sync_min: BTreeMap<Str, usize>,
    pub(crate) partitions: Vec<Partition>,
    /// Topics that the brokers store, and that the metadata lacks because the user may not describe them.
    pub(crate) hidden_topics: BTreeSet<Str>,
    /// Empty if the cluster has no balancer.
    pub(crate) state: BTreeMap<String, String>,
    pub(crate) quorum: Quorum,
    pub(crate) has_dynamic_quorum: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Broker {
    /// `None` if the broker is not registered.
    pub address: Option<String>,
    pub rack: Option<String>,
    /// It is registered and not fenced.
    pub is_online: bool,
    pub has_responded: bool,
    /// The directories that work.
    pub directories: Vec<Directory>,
    /// The paths of the others.
    pub failed_directories: Vec<String>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Directory {
    pub path: String,
    pub disk: balancer::Directory,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Partition {
    /// The position in `Snapshot::topics`.
    pub topic: usize,
    pub index: i32,
    pub leader: Option<i32>,
    /// During a reassignment, both the old and the new replicas.
    pub replicas: Vec<i32>,
    pub in_sync: Vec<i32>,
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
    /// The size of each replica whose broker has responded.
    pub sizes: Vec<(i32, u64)>,
    /// The broker and the size of each copy that is to replace a replica in another log directory.
    pub future_sizes: Vec<(i32, u64)>,
}

/// What a broker holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = BrokerLoad)]
pub struct Load {
    pub replicas: usize,
    pub leaders: usize,
    pub bytes: u64,
}

impl Partition {
    pub fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// The replicas after the running reassignment.
    pub fn target(&self) -> Vec<i32> {
        self.replicas.iter().copied().filter(|id| !self.removing.contains(id)).collect()
    }

    /// The replicas before the running reassignment.
    pub fn origin(&self) -> Vec<i32> {
        self.replicas.iter().copied().filter(|id| !self.adding.contains(id)).collect()
    }

    pub fn bytes(&self) -> u64 {
        self.sizes.iter().map(|(_, bytes)| *bytes).max().unwrap_or(0)
    }

    pub fn bytes_on(&self, broker: i32) -> Option<u64> {
        self.sizes.iter().find(|(id, _)| *id == broker).map(|(_, bytes)| *bytes)
    }

    /// What the new replicas still have to copy.
    pub fn missing_bytes(&self) -> u64 {
        let behind = self.adding.iter().filter(|id| !self.in_sync.contains(id));
        behind.map(|id| self.bytes() - self.bytes_on(*id).unwrap_or(0)).fold(0, u64::saturating_add)
    }
}

impl Snapshot {
    pub(crate) fn state(&self) -> State<'_> {
        State::new(&self.state)
    }

    /// Whether the broker that has responded has a balancer. In a mixed cluster, the controller may still lack one.
    pub fn has_balancer(&self) -> bool {
        self.state().has(Key::Mode)
    }

    /// Sentences with the cause and the remedy, if most other brokers cannot reach this one.
    pub fn unreachability(&self, id: i32) -> Option<String> {
        let evidence = self.state().unreachable(id)?;
        Some(format!(
            "Broker {id} is unreachable: {evidence}. Check its firewall, advertised.listeners and credentials."
        ))
    }

    /// For a mixed cluster whose controller has turned out to have no balancer.
    pub fn forget_balancer(&mut self) {
        self.state.clear();
    }

    /// Sets the limit that plans keep disks below. A cluster with a balancer has its own.
    pub fn set_disk_percent_max(&mut self, percent: u8) {
        Change::disk_percent_max(percent).apply(&mut self.state);
    }

    /// False if the quorum has no leader. The snapshot then lacks the running reassignments.
    pub fn has_controller(&self) -> bool {
        self.quorum != Quorum::NoController
    }

    pub(crate) fn topic(&self, name: &str) -> Result<(usize, &Topic), Error> {
        let found = self.topics.binary_search_by(|topic| topic.name.as_str().cmp(name));
        let at = found.map_err(|_| Error::Refused(format!("Topic '{name}' does not exist.")))?;
        Ok((at, &self.topics[at]))
    }

    pub(crate) fn partitions_of(&self, topic: usize) -> &[Partition] {
        let start = self.partitions.partition_point(|one| one.topic < topic);
        let end = self.partitions.partition_point(|one| one.topic <= topic);
        &self.partitions[start..end]
    }

    pub(crate) fn position(&self, topic: &str, index: i32) -> Option<usize> {
        let topic = self.topics.binary_search_by(|one| one.name.as_str().cmp(topic)).ok()?;
        self.partitions.binary_search_by_key(&(topic, index), |one| (one.topic, one.index)).ok()
    }

    pub(crate) fn name_of(&self, partition: &Partition) -> String {
        format!("{}-{}", self.topics[partition.topic].name, partition.index)
    }

    /// Whether the node votes in the quorum.
    pub fn is_voter(&self, id: i32) -> bool {
        self.quorum.voters().iter().any(|voter| voter.id == id)
    }

    pub(crate) fn pinned_topics(&self) -> Vec<String> {
        let pinned: BTreeSet<Uuid> = self.state().pinned_topics().collect();
        let topics = self.topics.iter().filter(|topic| pinned.contains(&topic.id));
        topics.map(|topic| topic.name.to_string()).collect()
    }
}

/// The first few names, and how many more there are.
pub(crate) fn examples(names: impl ExactSizeIterator<Item = impl ToString>) -> String {
    let more = names.len().saturating_sub(EXAMPLES_MAX);
    let first = Vec::from_iter(names.take(EXAMPLES_MAX).map(|name| name.to_string())).join(", ");
    if more == 0 { first } else { format!("{first} and {more} more") }
}
