//! Invariant: all shards see the same metadata image for a given offset, and no shard ever goes back to an older image.
//! An image that was published to a shard survives a crash, because its records are on disk before any shard receives
//! it.

use std::collections::{BTreeMap, BTreeSet};

use metadata::image::{Broker, MetadataImage, NO_LEADER};

use crate::trace::Trace;
use crate::world::MachineIndex;

/// Hash of each named part of an image.
type Digest = BTreeMap<String, u64>;

#[derive(Default)]
pub struct Images {
    /// The digest of the metadata image at each offset of the metadata log.
    seen: BTreeMap<i64, Digest>,
    /// Offset of the last image that each actor got since its node started.
    last: BTreeMap<(MachineIndex, usize), i64>,
    /// For each machine, the offset of the newest image that it has published to any of its actors.
    shown: BTreeMap<MachineIndex, i64>,
    /// The run has a single node.
    pub is_single_node: bool,
}

impl Images {
    /// Checks an image that an actor gets.
    pub fn check(
        &mut self,
        (machine, actor): (MachineIndex, usize),
        offset: i64,
        image: &MetadataImage,
    ) -> Option<String> {
        let digest = digest(image);
        if let Some(before) = self.last.insert((machine, actor), offset)
            && before > offset
        {
            return Some(format!(
                "actor {actor} of node {machine} went back from the image of offset {before} to that of {offset}"
            ));
        }
        let shown = self.shown.entry(machine).or_insert(offset);
        let is_first = self.last.range((machine, 0)..(machine + 1, 0)).count() == 1;
        // Only in a single-node run must a node restart with the newest image that it had before. In a cluster, a
        // follower starts with whichever image it has, and learns from the leader what has been committed since.
        if self.is_single_node && is_first && offset < *shown {
            return Some(format!(
                "node {machine} starts with the image of offset {offset}, although it had shown that of {shown}"
            ));
        }
        *shown = offset.max(*shown);
        let before = self.seen.entry(offset).or_insert_with(|| digest.clone());
        let differs = difference(before, &digest);
        (!differs.is_empty()).then(|| {
            format!(
                "the image of offset {offset} on node {machine} differs from the one shown before in {differs:?}"
            )
        })
    }

    /// Whether an image has reached only some of the node's shards.
    pub fn has_lagging_shard(&self, machine: MachineIndex) -> bool {
        let shown = self.shown.get(&machine);
        self.last.range((machine, 0)..(machine + 1, 0)).any(|(_, offset)| Some(offset) < shown)
    }

    /// Checks that no partition with a leader has a fenced broker in its in-sync set.
    pub fn check_in_sync(image: &MetadataImage) -> Option<String> {
        let is_fenced = |id: &i32| image.cluster.broker(*id).is_none_or(|broker| broker.fenced);
        for topic in image.topics.iter() {
            for (index, partition) in topic.partitions.iter().filter(|(_, one)| one.leader >= 0) {
                if let Some(fenced) = partition.in_sync_replicas.iter().find(|id| is_fenced(id)) {
                    let (leader, in_sync) = (partition.leader, &partition.in_sync_replicas);
                    return Some(format!(
                        "broker {fenced} is fenced and in sync in {}-{index}: leader {leader}, in sync {in_sync:?}",
                        topic.name
                    ));
                }
            }
        }
        None
    }

    /// Checks that no replica has joined the in-sync set of a partition while its log directory is offline.
    pub fn check_joined_directories(before: &MetadataImage, image: &MetadataImage) -> Option<String> {
        for (topic, index, partition) in image.topics.partitions() {
            let Some(old) = before.topics.partition(topic.id, index) else { continue };
            // Without a leader, the set only names the last leader, whose log is checked before it leads again.
            if partition.leader == NO_LEADER {
                continue;
            }
            let has_joined = |id: &&i32| !old.in_sync_replicas.contains(id);
            let is_offline = |id: &&i32| {
                let replica = image.cluster.broker(**id).zip(partition.directory(**id));
                replica.is_some_and(|(broker, directory)| !broker.has_online_directory(directory))
            };
            if let Some(id) = partition.in_sync_replicas.iter().filter(has_joined).find(is_offline) {
                return Some(format!(
                    "broker {id} joins the ISR of {}-{index} in an offline directory",
                    topic.name
                ));
            }
        }
        None
    }

    /// Whether this offset is newer than every image that any machine has published so far.
    pub fn is_newest(&self, offset: i64) -> bool {
        self.shown.values().all(|shown| *shown < offset)
    }

    /// For each machine, the offset of the newest image that it has published.
    pub fn shown(&self) -> &BTreeMap<MachineIndex, i64> {
        &self.shown
    }

    /// Finds the machines whose image differs from the newest image after everything has recovered. The offsets of the
    /// images are allowed to differ, because a record that changes nothing does not give every shard a new image.
    pub fn differences(&self, machines: impl Iterator<Item = MachineIndex>) -> Vec<String> {
        let newest = self.shown.values().max().copied().unwrap_or(-1);
        let last = |machine| self.last.range((machine, 0)..(machine + 1, 0)).map(|(_, offset)| *offset).min();
        let says = |offset: Option<i64>| offset.and_then(|offset| self.seen.get(&offset));
        let different = machines.filter(|machine| says(last(*machine)) != says(Some(newest)));
        let text = |machine| {
            format!(
                "node {machine} ends with the image of offset {:?}; the newest is {newest}",
                last(machine)
            )
        };
        different.map(text).collect()
    }

    /// Forgets which images a restarting node has received, because it may start with an older image than it had
    /// before.
    pub fn restart(&mut self, machine: MachineIndex) {
        self.last.retain(|(other, _), _| *other != machine);
    }
}

/// Hashes the topics, brokers and producer ids of an image.
fn digest(image: &MetadataImage) -> Digest {
    let mut parts = Digest::new();
    for topic in image.topics.iter() {
        let mut trace = Trace::new();
        trace.add_bytes(&topic.id.0);
        for (index, partition) in &topic.partitions {
            let numbers = [*index, partition.leader, partition.leader_epoch, partition.partition_epoch];
            let (replicas, in_sync) = (&partition.replicas, &partition.in_sync_replicas);
            let counts = [replicas.len() as i32, in_sync.len() as i32];
            let all = numbers.iter().chain(&counts).chain(replicas).chain(in_sync);
            all.for_each(|number| trace.add(*number as u64));
            partition.directories.iter().for_each(|directory| trace.add_bytes(&directory.0));
        }
        parts.insert(topic.name.to_string(), trace.hash());
    }
    for broker in image.cluster.brokers.values() {
        let mut trace = Trace::new();
        // a snapshot does not say at which offset the broker was registered, so that offset is left out
        let known = Broker { registered_at: 0, ..Broker::clone(broker) };
        trace.add_bytes(format!("{known:?}").as_bytes());
        parts.insert(format!("broker {}", broker.id), trace.hash());
    }
    parts.insert("producer ids".into(), image.next_producer_id as u64);
    parts
}

/// Names of the parts that differ.
fn difference(one: &Digest, other: &Digest) -> Vec<String> {
    let names: BTreeSet<&String> = one.keys().chain(other.keys()).collect();
    names.into_iter().filter(|name| one.get(*name) != other.get(*name)).cloned().collect()
}
