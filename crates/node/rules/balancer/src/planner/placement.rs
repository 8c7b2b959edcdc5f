//! The placement that the goals change, with the loads that follow from it. Brokers, topics and partitions are
//! positions in lists here, not ids.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use smallvec::SmallVec;

use crate::{Cluster, Goals, Mobility, Move, Partition, Reason, Role};

/// A required move may fill a disk up to this share.
const REQUIRED_DISK_PERCENT: u8 = 95;
pub const UNLIMITED_SPACE: i128 = 1 << 96;
/// The replicas of a smaller topic are counted when needed. A table for each would take too much memory.
const TABLE_PARTITIONS_MIN: usize = 4;

/// Stored inline, because the planner spends most of its time waiting for memory.
type Replicas = SmallVec<usize, 3>;

pub struct Load {
    pub id: i32,
    /// The position of the first broker in the same rack. A broker without a rack is a rack of its own.
    pub rack: usize,
    pub has_rack: bool,
    pub role: Role,
    pub replicas: usize,
    pub bytes: u64,
    /// What optional moves may still add. It is negative on a disk that is too full.
    pub space: i128,
    /// What required moves may add beyond `space`.
    reserve: i128,
    /// No log directory can hold a larger replica.
    replica_bytes_max: u64,
}

pub struct Topic {
    pub partitions: Range<usize>,
    pub mean_bytes: u64,
    /// The replicas on each broker. Empty for a small topic.
    counts: Vec<u32>,
}

pub struct Placement<'a> {
    pub cluster: &'a Cluster,
    pub goals: Goals,
    pub brokers: Vec<Load>,
    /// The brokers that give and take replicas.
    pub balancing: Vec<usize>,
    pub topics: Vec<Topic>,
    pub topic_of: Vec<usize>,
    pub replicas: Vec<Replicas>,
    before: Vec<Replicas>,
    /// The racks of the brokers that take replicas, sorted.
    pub racks: Vec<usize>,
    reasons: Vec<Option<Reason>>,
    /// Counts the replicas that were added and removed.
    pub steps: usize,
}

impl<'a> Placement<'a> {
    pub fn new(cluster: &'a Cluster, goals: Goals) -> Placement<'a> {
        let mut brokers = loads(cluster, goals);
        let mut positions = BTreeMap::from_iter(brokers.iter().enumerate().map(|(at, one)| (one.id, at)));
        let mut replicas = Vec::with_capacity(cluster.partitions.len());
        for partition in &cluster.partitions {
            let mut list = Replicas::with_capacity(partition.replicas.len());
            for id in &partition.replicas {
                let broker = *positions.entry(*id).or_insert(brokers.len());
                if broker == brokers.len() {
                    brokers.push(Load::unknown(*id, broker));
                }
                brokers[broker].replicas += 1;
                brokers[broker].bytes = brokers[broker].bytes.saturating_add(partition.bytes);
                list.push(broker);
            }
            replicas.push(list);
        }
        let topics = topics(&cluster.partitions, &replicas, brokers.len());
        let topic_of =
            topics.iter().enumerate().flat_map(|(at, one)| one.partitions.clone().map(move |_| at));
        let open = brokers.iter().filter(|broker| broker.role == Role::Balances);
        let racks = Vec::from_iter(BTreeSet::from_iter(open.map(|broker| broker.rack)));
        Placement {
            cluster,
            goals,
            balancing: (0..brokers.len()).filter(|at| brokers[*at].role == Role::Balances).collect(),
            brokers,
            topic_of: topic_of.collect(),
            topics,
            reasons: vec![None; replicas.len()],
            before: replicas.clone(),
            replicas,
            racks,
            steps: 0,
        }
    }

    pub fn partition(&self, at: usize) -> &'a Partition {
        &self.cluster.partitions[at]
    }

    pub fn is_free(&self, at: usize) -> bool {
        self.partition(at).mobility == Mobility::Free
    }

    /// Whether a replica on this broker would have to be copied.
    pub fn is_new(&self, at: usize, broker: usize) -> bool {
        !self.before[at].contains(&broker)
    }

    pub fn has_changed(&self, at: usize) -> bool {
        self.reasons[at].is_some()
    }

    /// The broker's replicas of the partition's topic.
    pub fn topic_count(&self, at: usize, broker: usize) -> usize {
        let topic = &self.topics[self.topic_of[at]];
        match topic.counts.get(broker) {
            Some(count) => *count as usize,
            None => {
                self.replicas[topic.partitions.clone()].iter().filter(|list| list.contains(&broker)).count()
            }
        }
    }

    /// The partition's replicas in the rack of `broker`, not counting one on `except`.
    pub fn rack_count(&self, at: usize, broker: usize, except: Option<usize>) -> usize {
        let rack = self.brokers[broker].rack;
        let others = self.replicas[at].iter().filter(|other| Some(**other) != except);
        others.filter(|other| self.brokers[**other].rack == rack).count()
    }

    pub fn is_once_in_each_rack(&self, at: usize) -> bool {
        self.racks.len() <= self.replicas[at].len()
            && self.racks.iter().all(|rack| self.rack_count(at, *rack, None) == 1)
    }

    /// Whether the loss of a rack costs the partition no more replicas after this move than before.
    pub fn keeps_racks(&self, at: usize, from: usize, to: usize) -> bool {
        self.brokers[from].rack == self.brokers[to].rack
            || self.rack_count(at, to, Some(from)) <= self.rack_count(at, from, Some(from))
    }

    pub fn has_space(&self, at: usize, broker: usize, reason: Reason) -> bool {
        let load = &self.brokers[broker];
        let bytes = self.partition(at).bytes;
        let space = if reason.is_optional() { load.space } else { load.space + load.reserve };
        i128::from(bytes) <= space && bytes <= load.replica_bytes_max
    }

    /// Whether an optional move from `from` to `to` is possible, and harms neither racks nor disks.
    pub fn may_move(&self, at: usize, from: usize, to: usize) -> bool {
        !self.replicas[at].contains(&to)
            && self.keeps_racks(at, from, to)
            && self.has_space(at, to, Reason::EvenReplicas)
    }

    /// The brokers that take replicas and have none of this partition.
    pub fn others(&self, at: usize) -> impl Iterator<Item = usize> {
        self.balancing.iter().copied().filter(move |broker| !self.replicas[at].contains(broker))
    }

    /// The partitions on each broker that optional goals may move.
    pub fn free_partitions(&self) -> Vec<Vec<usize>> {
        let mut lists = vec![Vec::new(); self.brokers.len()];
        for at in (0..self.replicas.len()).filter(|at| self.is_free(*at)) {
            for broker in &self.replicas[at] {
                lists[*broker].push(at);
            }
        }
        lists
    }

    pub fn add(&mut self, at: usize, broker: usize, reason: Reason) {
        self.replicas[at].push(broker);
        self.account(at, broker, 1, reason);
    }

    pub fn remove(&mut self, at: usize, broker: usize, reason: Reason) {
        self.replicas[at].retain(|other| *other != broker);
        self.account(at, broker, -1, reason);
    }

    /// The new replica takes the old one's position in the list.
    pub fn replace(&mut self, at: usize, from: usize, to: usize, reason: Reason) {
        for broker in self.replicas[at].iter_mut().filter(|broker| **broker == from) {
            *broker = to;
        }
        self.account(at, from, -1, reason);
        self.account(at, to, 1, reason);
    }

    pub fn lead(&mut self, at: usize, broker: usize) {
        if let Some(position) = self.replicas[at].iter().position(|other| *other == broker) {
            self.replicas[at].swap(0, position);
            self.note(at, Reason::EvenLeaders);
        }
    }

    fn account(&mut self, at: usize, broker: usize, change: i8, reason: Reason) {
        let bytes = self.partition(at).bytes;
        let load = &mut self.brokers[broker];
        load.replicas = load.replicas.saturating_add_signed(change.into());
        load.bytes =
            if change > 0 { load.bytes.saturating_add(bytes) } else { load.bytes.saturating_sub(bytes) };
        load.space -= i128::from(bytes) * i128::from(change);
        if let Some(count) = self.topics[self.topic_of[at]].counts.get_mut(broker) {
            *count = count.saturating_add_signed(change.into());
        }
        self.note(at, reason);
        self.steps += 1;
    }

    fn note(&mut self, at: usize, reason: Reason) {
        self.reasons[at] = Some(self.reasons[at].map_or(reason, |earlier| earlier.min(reason)));
    }

    pub fn moves(&self) -> Vec<Move> {
        let mut moves = Vec::new();
        for (at, reason) in self.reasons.iter().enumerate() {
            let Some(reason) = *reason else { continue };
            let partition = self.partition(at);
            let to = Vec::from_iter(self.replicas[at].iter().map(|broker| self.brokers[*broker].id));
            if to == partition.replicas {
                continue;
            }
            let copies = to.iter().filter(|id| !partition.replicas.contains(id)).count();
            // Later steps may have brought every replica back.
            let reason = if copies == 0 && reason.is_optional() { Reason::EvenLeaders } else { reason };
            moves.push(Move {
                partition: at,
                to,
                bytes: partition.bytes.saturating_mul(copies as u64),
                reason,
            });
        }
        moves.sort_by_key(|one| (one.reason, one.bytes));
        moves
    }
}

impl Load {
    fn unknown(id: i32, position: usize) -> Load {
        Load {
            id,
            rack: position,
            has_rack: false,
            role: Role::Keeps,
            replicas: 0,
            bytes: 0,
            space: UNLIMITED_SPACE,
            reserve: 0,
            replica_bytes_max: u64::MAX,
        }
    }
}

/// The bytes that fit into a directory until it is `percent` full. Negative if it is fuller.
pub fn space_below(directory: &crate::Directory, percent: u8) -> i128 {
    let capacity = i128::from(directory.capacity_bytes);
    i128::from(directory.free_bytes) - capacity * (100 - i128::from(percent.min(100))) / 100
}

fn loads(cluster: &Cluster, goals: Goals) -> Vec<Load> {
    let mut racks = BTreeMap::new();
    let mut loads = Vec::new();
    for (position, broker) in cluster.brokers.iter().enumerate() {
        let mut load = Load { role: broker.role, ..Load::unknown(broker.id, position) };
        if let Some(rack) = &broker.rack {
            load.rack = *racks.entry(rack).or_insert(position);
            load.has_rack = true;
        }
        let open = Vec::from_iter(broker.directories.iter().filter(|one| !one.is_cordoned));
        if !open.is_empty() && open.iter().all(|one| one.capacity_bytes > 0) {
            let space = |percent| open.iter().map(|one| space_below(one, percent)).sum::<i128>();
            load.space = space(goals.disk_percent_max);
            load.reserve = space(goals.disk_percent_max.max(REQUIRED_DISK_PERCENT)) - load.space;
            load.replica_bytes_max = open.iter().map(|one| one.capacity_bytes).max().unwrap_or(0);
        }
        loads.push(load);
    }
    loads
}

fn topics(partitions: &[Partition], replicas: &[Replicas], brokers: usize) -> Vec<Topic> {
    let mut topics = Vec::new();
    let mut start = 0;
    for chunk in partitions.chunk_by(|one, other| one.topic == other.topic) {
        let range = start..start + chunk.len();
        start = range.end;
        let mut counts = Vec::new();
        if chunk.len() >= TABLE_PARTITIONS_MIN {
            counts.resize(brokers, 0);
            for broker in replicas[range.clone()].iter().flatten() {
                counts[*broker] += 1;
            }
        }
        let bytes = chunk.iter().map(|one| one.bytes).fold(0, u64::saturating_add);
        topics.push(Topic { partitions: range, mean_bytes: bytes / chunk.len() as u64, counts });
    }
    topics
}
