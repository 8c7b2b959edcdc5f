//! Determines which acknowledged records must survive in a cluster whose disks can lose unsynced data.
//!
//! A replica is called *unsure* from the moment it crashes until it is known to be in sync again. This includes a node
//! that was merely killed, because the controller treats it as if it had lost records (KIP-966). A replica is also
//! unsure if its broker was down when the partition was created, because the controller may not have known that the
//! broker was down.
//!
//! With `flush.messages=1`, a record acknowledged with acks=all survives any number of crashes. Without that setting,
//! it survives as long as fewer than `min.insync.replicas` replicas are unsure at the same time. After a reassignment,
//! it survives only as long as no replica is unsure. At level 0 of `eligible.leader.replicas.version`, there must also
//! be at least one in-sync replica that is not unsure, because the last in-sync replica is re-elected no matter what it
//! has lost. Without `flush.messages=1`, a record is not checked if it was at risk at any time after its request was
//! sent, or if an operator has asked for an unclean election or has allowed them in the topic.

use std::collections::{BTreeMap, BTreeSet};

use types::{TopicIdPartition, Uuid};

use crate::replicas::PartitionState;
use crate::world::MachineIndex;

/// Why a replica is unsure, which means that it may have lost records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Unsure {
    /// The replica crashed, and the controller may not know it yet.
    Crashed,
    /// The replica has left the in-sync set. It stops being unsure when it rejoins the set.
    Out,
}

/// The settings and state of a partition that decide which records must survive.
#[derive(Default)]
struct Promises {
    /// True if the topic has `flush.messages=1`.
    is_flushed: bool,
    min_in_sync: usize,
    replicas: usize,
    in_sync: Vec<MachineIndex>,
    /// True if `eligible.leader.replicas.version` may have been 0 at some point. At that level, the last in-sync
    /// replica is re-elected even if it has lost records.
    is_unprotected: bool,
    /// The partition was reassigned, so it is unknown how many replicas hold the records that were acknowledged before
    /// the reassignment.
    is_moved: bool,
    /// An operator has asked for an unclean election. The request may take effect at any later time.
    is_given_up: bool,
    /// The batches that must survive, as indexes into `Model::sent`, by base offset.
    batches: BTreeMap<i64, u32>,
    /// The batches that were acknowledged as duplicates, as indexes into `Model::sent`. Their offsets are unknown.
    duplicates: BTreeSet<u32>,
    unsure: BTreeMap<MachineIndex, Unsure>,
    /// When records were last at risk of being lost.
    risky_at: Option<u64>,
}

#[derive(Default)]
pub struct Survival {
    /// The current time.
    pub now: u64,
    partitions: BTreeMap<TopicIdPartition, Promises>,
    is_unprotected: bool,
    /// Machines that have crashed and are not ready yet. The controller may still put them in the in-sync sets of new
    /// partitions.
    down: BTreeSet<MachineIndex>,
    /// Topics for which an operator has asked to allow unclean elections.
    unclean_topics: BTreeSet<Uuid>,
}

impl Survival {
    /// Records that a batch was acknowledged with acks=all. Its request was sent at `sent_at`.
    pub fn acknowledged(
        &mut self,
        id: TopicIdPartition,
        (base, number): (i64, u32),
        promise: (bool, usize),
        sent_at: u64,
    ) {
        self.promise(id, promise, sent_at, |promises| {
            promises.batches.insert(base, number);
        });
    }

    /// Records that a batch sent with acks=all was acknowledged as a duplicate.
    pub fn acknowledged_duplicate(
        &mut self,
        id: TopicIdPartition,
        number: u32,
        promise: (bool, usize),
        sent_at: u64,
    ) {
        self.promise(id, promise, sent_at, |promises| {
            promises.duplicates.insert(number);
        });
    }

    fn promise(
        &mut self,
        id: TopicIdPartition,
        (is_flushed, min_in_sync): (bool, usize),
        sent_at: u64,
        record: impl FnOnce(&mut Promises),
    ) {
        let promises = self.partitions.entry(id).or_default();
        (promises.is_flushed, promises.min_in_sync) = (is_flushed, min_in_sync);
        promises.is_unprotected = self.is_unprotected;
        promises.is_given_up |= self.unclean_topics.contains(&id.topic_id);
        if is_flushed || promises.risky_at.is_none_or(|at| at < sent_at) {
            record(promises);
        }
        promises.forget_risky(self.now);
    }

    /// Records that `eligible.leader.replicas.version` may be 0 from now on, and stops checking the records that this
    /// puts at risk.
    pub fn unprotect(&mut self) {
        self.is_unprotected = true;
        for promises in self.partitions.values_mut() {
            promises.is_unprotected = true;
            promises.forget_risky(self.now);
        }
    }

    /// Stops checking the records of a partition without `flush.messages=1`, because of an unclean election.
    pub fn give_up(&mut self, id: TopicIdPartition) {
        let promises = self.partitions.entry(id).or_default();
        promises.is_given_up = true;
        promises.forget_risky(self.now);
    }

    /// Like `give_up`, for all present and future partitions of a topic.
    pub fn give_up_topic(&mut self, topic_id: Uuid) {
        self.unclean_topics.insert(topic_id);
        for (_, promises) in self.partitions.iter_mut().filter(|(id, _)| id.topic_id == topic_id) {
            promises.is_given_up = true;
            promises.forget_risky(self.now);
        }
    }

    /// Whether an operator has allowed an unclean election in the partition.
    pub fn is_given_up(&self, id: &TopicIdPartition) -> bool {
        self.is_topic_given_up(id.topic_id)
            || self.partitions.get(id).is_some_and(|promises| promises.is_given_up)
    }

    pub fn is_topic_given_up(&self, topic_id: Uuid) -> bool {
        self.unclean_topics.contains(&topic_id)
    }

    /// Marks all replicas of a crashed machine as unsure: they may have lost records.
    pub fn crashed(
        &mut self,
        machine: MachineIndex,
        partitions: &BTreeMap<TopicIdPartition, PartitionState>,
    ) {
        self.down.insert(machine);
        for (id, partition) in
            partitions.iter().filter(|(_, partition)| partition.replicas.contains(&machine))
        {
            let promises = self.partitions.entry(*id).or_default();
            promises.replicas = partition.replicas.len();
            promises.in_sync = partition.in_sync.clone();
            promises.is_unprotected = self.is_unprotected;
            promises.unsure.insert(machine, Unsure::Crashed);
            promises.forget_risky(self.now);
        }
    }

    /// Records that a machine is ready again after a crash.
    pub fn ready(&mut self, machine: MachineIndex) {
        self.down.remove(&machine);
    }

    /// Whether the machine has crashed and is not ready yet.
    pub fn is_down(&self, machine: MachineIndex) -> bool {
        self.down.contains(&machine)
    }

    /// The replicas of a partition changed. The controller, like Kafka's, limits `min.insync.replicas` to the number of
    /// replicas of the topic's first partition. So a change of the first partition affects all partitions of the topic.
    pub fn reassigned<'a>(&mut self, id: TopicIdPartition, all: impl Iterator<Item = &'a TopicIdPartition>) {
        let concerns =
            |other: &&TopicIdPartition| **other == id || id.partition == 0 && other.topic_id == id.topic_id;
        for other in all.filter(concerns) {
            let promises = self.partitions.entry(*other).or_default();
            promises.is_moved = true;
            promises.forget_risky(self.now);
        }
    }

    /// Records the state of a partition from the newest image.
    pub fn update(&mut self, id: &TopicIdPartition, partition: &PartitionState) {
        if !self.partitions.contains_key(id) && partition.replicas.iter().any(|one| self.down.contains(one)) {
            let down = partition.replicas.iter().filter(|one| self.down.contains(one));
            let unsure = down.map(|one| (*one, Unsure::Crashed)).collect();
            let is_unprotected = self.is_unprotected;
            let promises =
                Promises { unsure, is_unprotected, replicas: partition.replicas.len(), ..Default::default() };
            self.partitions.insert(*id, promises);
        }
        let Some(promises) = self.partitions.get_mut(id) else { return };
        promises.in_sync = partition.in_sync.clone();
        promises.forget_risky(self.now);
        promises.unsure.retain(|machine, unsure| {
            let is_in = partition.in_sync.contains(machine);
            let is_back = is_in && *unsure == Unsure::Out && !self.down.contains(machine);
            if !is_in {
                *unsure = Unsure::Out;
            }
            !is_back
        });
    }

    /// Whether no replica of the partition is suspected of having lost records.
    pub fn is_sure(&self, id: &TopicIdPartition) -> bool {
        self.partitions.get(id).is_none_or(|promises| promises.unsure.is_empty())
    }

    /// Whether the partition may have lost acknowledged records at some time.
    pub fn was_at_risk(&self, id: &TopicIdPartition) -> bool {
        self.partitions.get(id).is_some_and(|promises| promises.risky_at.is_some())
    }

    /// Returns a batch that was acknowledged as a duplicate but is missing from `there`, if there is one.
    pub fn missing_duplicate(&self, id: &TopicIdPartition, there: &BTreeSet<u32>) -> Option<u32> {
        self.partitions.get(id)?.duplicates.difference(there).next().copied()
    }

    /// Returns the first batch at or after offset `from` that should have survived but is missing from the log.
    pub fn missing(
        &self,
        id: &TopicIdPartition,
        from: i64,
        is_there: impl Fn(i64, u32) -> bool,
    ) -> Option<(i64, u32)> {
        let promises = self.partitions.get(id)?;
        let mut batches = promises.batches.range(from..).map(|(base, number)| (*base, *number));
        batches.find(|(base, number)| !is_there(*base, *number))
    }
}

impl Promises {
    /// If too many replicas are unsure, stops tracking the records that could now be lost.
    fn forget_risky(&mut self, now: u64) {
        let enough = if self.is_moved { 1 } else { self.min_in_sync.min(self.replicas).max(1) };
        let is_unsure = |machine: &MachineIndex| self.unsure.contains_key(machine);
        let all_unsure = !self.in_sync.is_empty() && self.in_sync.iter().all(is_unsure);
        let is_risky = self.is_given_up || self.unsure.len() >= enough || self.is_unprotected && all_unsure;
        if is_risky {
            self.risky_at = Some(now);
        }
        if !self.is_flushed && is_risky {
            self.batches.clear();
            self.duplicates.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partition(in_sync: &[usize]) -> PartitionState {
        let (leader, in_sync) = (in_sync.first().copied(), in_sync.to_vec());
        PartitionState { leader, replicas: vec![0, 1, 2], in_sync, ..PartitionState::default() }
    }

    /// Whether a record must survive this sequence of events. In `events`, `Ok` stands for a crash and `Err` for a
    /// change of the in-sync set.
    fn is_promised_at(level: i16, flushed: bool, min: usize, events: &[Result<usize, &[usize]>]) -> bool {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
        let mut survival = Survival::default();
        if level == 0 {
            survival.unprotect();
        }
        survival.acknowledged(id, (5, 1), (flushed, min), 0);
        survival.acknowledged_duplicate(id, 2, (flushed, min), 0);
        for event in events {
            match event {
                Ok(machine) => {
                    survival.crashed(*machine, &[(id, partition(&[0, 1, 2]))].into());
                    survival.ready(*machine);
                }
                Err(in_sync) => survival.update(&id, &partition(in_sync)),
            }
        }
        let promised = survival.missing(&id, 0, |_, _| false) == Some((5, 1));
        assert_eq!(survival.missing_duplicate(&id, &[1].into()) == Some(2), promised);
        promised
    }

    fn is_promised(flushed: bool, min: usize, events: &[Result<usize, &[usize]>]) -> bool {
        is_promised_at(1, flushed, min, events)
    }

    #[test]
    fn at_level_0_records_are_at_risk_when_all_in_sync_replicas_crashed() {
        assert!(is_promised_at(0, false, 2, &[Ok(0), Err(&[1, 2])]));
        assert!(!is_promised_at(0, false, 2, &[Err(&[0]), Ok(0), Err(&[0])]));
        assert!(is_promised_at(1, false, 2, &[Err(&[0]), Ok(0), Err(&[1])]));
        assert!(is_promised_at(0, true, 2, &[Err(&[0]), Ok(0), Err(&[0])]));
    }

    #[test]
    fn a_machine_that_is_down_is_unsure_in_a_new_partition() {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
        for (is_back, expected) in [(false, None), (true, Some((5, 1)))] {
            let mut survival = Survival::default();
            survival.crashed(0, &BTreeMap::new());
            if is_back {
                survival.ready(0);
            }
            for in_sync in [&[0, 1, 2][..], &[1, 2], &[0, 1, 2]] {
                survival.update(&id, &partition(in_sync));
            }
            survival.acknowledged(id, (5, 1), (false, 2), 0);
            survival.crashed(1, &[(id, partition(&[0, 1, 2]))].into());
            assert_eq!(survival.missing(&id, 0, |_, _| false), expected);
        }
    }

    #[test]
    fn records_at_risk_before_their_acknowledgement_are_not_promised() {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
        for (sent_at, flushed, expected) in
            [(3, false, None), (7, false, None), (8, false, Some((5, 1))), (3, true, Some((5, 1)))]
        {
            let mut survival = Survival { now: 5, ..Survival::default() };
            survival.crashed(0, &[(id, partition(&[0]))].into());
            survival.ready(0);
            survival.now = 7;
            survival.update(&id, &partition(&[1]));
            survival.update(&id, &partition(&[1, 0]));
            survival.acknowledged(id, (5, 1), (flushed, 1), sent_at);
            assert_eq!(survival.missing(&id, 0, |_, _| false), expected, "{sent_at}");
        }
    }

    #[test]
    fn records_survive_while_enough_replicas_are_sure() {
        assert!(is_promised(false, 1, &[]));
        assert!(!is_promised(false, 1, &[Ok(0)]));
        assert!(is_promised(false, 2, &[Ok(0)]));
        assert!(!is_promised(false, 2, &[Ok(0), Ok(1)]));
        assert!(is_promised(true, 1, &[Ok(0), Ok(1), Ok(2)]));
        // a replica leaves the in-sync set and returns to it
        assert!(is_promised(false, 2, &[Ok(0), Err(&[1, 2]), Err(&[1, 2, 0]), Ok(1)]));
        // the controller does not know of the crash yet, so the replica is still unsure although it is listed as in
        // sync
        assert!(!is_promised(false, 2, &[Ok(0), Err(&[0, 1, 2]), Ok(1)]));
    }
}
