//! Simulated commits, whose markers reach their partitions one by one, and what a consistent backup has of them.
//! An ordinary batch stands for a marker.

use std::collections::{BTreeMap, BTreeSet};

use platform::Random;
use protocol::extensions::cut::Commits;

use super::cases::Run;
use super::partition::Partition;
use super::world::{COMPACTED, INTERVAL_MS, State, block_on};
use crate::error::{Error, Result};
use crate::keys;
use crate::manifest::{Manifest, PartitionId};
use crate::snapshot::TRANSACTIONS_TOPIC;
use crate::source::Location;

pub struct Commit {
    coordinator: PartitionId,
    /// Of all partitions at the decision. Later deletions may be of the transaction's input.
    start_offsets: BTreeMap<PartitionId, i64>,
    unmarked: Vec<PartitionId>,
    /// With offset and leader epoch.
    markers: Vec<(PartitionId, i64, i32)>,
}

impl State {
    fn ids_of(&self, names: &[&str]) -> Vec<PartitionId> {
        let topics = self.topics.iter().filter(|(_, (name, _))| names.contains(name));
        topics
            .flat_map(|(id, (_, all))| (0..all.len()).map(|index| PartitionId::new(*id, index as i32)))
            .collect()
    }

    fn by_id(&mut self, PartitionId(id): PartitionId) -> Option<&mut Partition> {
        self.topics.get_mut(&id.topic_id).map(|(_, partitions)| &mut partitions[id.partition as usize])
    }

    /// May decide a commit, and may write a marker.
    pub fn advance_commits(&mut self, random: &mut Random) {
        let now_ms = self.now_ms;
        let coordinators = self.ids_of(&[TRANSACTIONS_TOPIC]);
        if coordinators.is_empty() {
            return;
        }
        let coordinator = coordinators[random.below(coordinators.len() as u64) as usize];
        if random.one_in(150)
            && self.by_id(coordinator).unwrap().hold.is_none_or(|(_, until_ms)| until_ms <= now_ms)
        {
            let mut unmarked = self.ids_of(&["plain", COMPACTED]);
            let start_offsets =
                unmarked.iter().map(|id| (*id, self.by_id(*id).unwrap().start_offset)).collect();
            unmarked.retain(|_| random.one_in(2));
            self.commits.push(Commit { coordinator, start_offsets, unmarked, markers: Vec::new() });
        }
        if random.one_in(6)
            && let Some(index) = self.commits.iter().position(|commit| !commit.unmarked.is_empty())
            && let Some(id) = self.commits[index].unmarked.pop()
            && let Some(partition) = self.by_id(id)
        {
            let marker = (id, partition.end_offset(), partition.epoch);
            partition.append(now_ms, random);
            self.commits[index].markers.push(marker);
        }
    }

    pub fn run_commits(&mut self, coordinator: &Location, command: Commits) -> Result<BTreeSet<i64>> {
        let now_ms = self.now_ms;
        let hold = &mut self.partition(coordinator)?.hold;
        hold.take_if(|(_, until_ms)| *until_ms <= now_ms);
        match (command, *hold) {
            (Commits::List, _) => {}
            (Commits::Hold { token, lease_ms }, None) => *hold = Some((token, now_ms + lease_ms)),
            (Commits::Release { token }, Some((held, _))) if token == held => *hold = None,
            _ => return Err(Error::Cluster("not the holder".to_owned())),
        }
        let is_listed = |commit: &Commit| commit.coordinator == coordinator.id && !commit.unmarked.is_empty();
        Ok((0..).zip(&self.commits).filter(|(_, commit)| is_listed(commit)).map(|(index, _)| index).collect())
    }

    /// A consistent backup has the commits up to some moment entirely, and of the others only their input.
    pub fn check_commits(&self, manifest: &Manifest) -> std::result::Result<(), String> {
        let copy_of = |id: &PartitionId| manifest.partitions.get(id).map(|backup| &backup.copy);
        let mut has_ended = false;
        for (index, commit) in self.commits.iter().enumerate() {
            let mut outcomes: BTreeSet<bool> = commit.unmarked.iter().map(|_| false).collect();
            for (id, offset, epoch) in &commit.markers {
                // Deleted topics and unclean elections tear transactions in the original too.
                let Some((_, partitions)) = self.topics.get(&id.0.topic_id) else { continue };
                if partitions[id.0.partition as usize].epochs.get(*offset as usize) == Some(epoch) {
                    outcomes.insert(copy_of(id).is_some_and(|copy| {
                        *offset < copy.end_offset()
                            && copy.extents.last().is_none_or(|last| last.last_epoch >= *epoch)
                    }));
                }
            }
            has_ended |= outcomes.contains(&false);
            if has_ended && outcomes.contains(&true) {
                return Err(format!("transaction {index} is torn, or lacks an earlier one"));
            }
            let mut starts = commit.start_offsets.iter();
            if has_ended
                && starts.any(|(id, start)| copy_of(id).is_some_and(|copy| copy.start_offset > *start))
            {
                return Err(format!("transaction {index} is missing together with its input"));
            }
        }
        Ok(())
    }
}

/// Changes partition 1 of the topic between a cut and its copy, and returns the label of that backup.
fn label_after(
    topic: &str,
    change: impl Fn(&mut Partition, &mut dyn FnMut(&mut Partition)),
) -> Option<String> {
    let mut run = Run::with_long_retention(1);
    run.world.0.borrow_mut().interval_ms = 5 * INTERVAL_MS;
    run.restart_writers();
    let base = run.complete_backup().unwrap().summary;
    let id = run.world.0.borrow().ids_of(&[topic])[1];
    let mut fill = |partition: &mut Partition| {
        // The same seed gives the same number of records.
        let random = &mut Random::new(2);
        for _ in 0..20 {
            partition.append(0, random);
        }
    };
    fill(run.world.0.borrow_mut().by_id(id).unwrap());
    while !run.world.0.borrow().objects.contains_key(&(keys::round(base.number + 1, base.id) + "opening")) {
        run.pass_unchecked(4);
    }
    change(run.world.0.borrow_mut().by_id(id).unwrap(), &mut fill);
    run.pass_unchecked(3 * INTERVAL_MS);
    let manifest = block_on(run.repository().backup(Some(base.number + 1))).unwrap();
    assert!(manifest.summary.is_complete());
    assert_eq!(manifest.summary.is_consistent, manifest.inconsistency.is_none());
    manifest.inconsistency.clone()
}

#[test]
fn a_pin_saves_the_cut_and_a_backup_that_has_lost_it_is_labelled() {
    for (topic, reason) in [(COMPACTED, "copied beyond"), ("plain", "records deleted")] {
        for loses_pin in [false, true] {
            let label = label_after(topic, |partition, fill| {
                if loses_pin {
                    partition.elect(0);
                }
                fill(partition);
                match topic {
                    COMPACTED => partition.compact(false),
                    _ => partition.delete_before(partition.end_offset()),
                }
            });
            assert_eq!(label.map(|text| text.contains(reason)), loses_pin.then_some(true), "{topic}");
        }
    }
}

#[test]
fn only_an_unclean_election_spoils_the_cut() {
    assert_eq!(label_after("plain", |partition, _| partition.elect(0)), None);
    let label = label_after("plain", |partition, fill| {
        partition.lose(20);
        fill(partition);
    });
    assert!(label.unwrap().contains("lost records"));
}

#[test]
fn a_stuck_commit_pauses_no_other_and_costs_only_the_label() {
    let mut run = Run::with_long_retention(3);
    let coordinator = {
        let state = &mut *run.world.0.borrow_mut();
        state.create_topic(TRANSACTIONS_TOPIC, 1);
        let coordinator = state.ids_of(&[TRANSACTIONS_TOPIC])[0];
        let unmarked = state.ids_of(&["plain"]);
        state.commits.push(Commit {
            coordinator,
            start_offsets: BTreeMap::new(),
            unmarked,
            markers: Vec::new(),
        });
        coordinator
    };
    for _ in 0..1500 {
        run.pass_unchecked(4);
        assert_eq!(run.world.0.borrow_mut().by_id(coordinator).unwrap().hold, None);
    }
    let manifest = block_on(run.repository().backup(None)).unwrap();
    assert!(manifest.summary.is_complete());
    assert!(manifest.consistency_warning().unwrap().contains("the commit of producer 0"));
}

#[test]
fn a_disturbed_hold_is_repeated() {
    for (event, holds) in [("nothing", 1), ("stall", 2), ("new topic", 2), ("new coordinator", 2)] {
        let mut run = Run::with_long_retention(4);
        run.world.0.borrow_mut().create_topic(TRANSACTIONS_TOPIC, 1);
        let coordinator = run.world.0.borrow().ids_of(&[TRANSACTIONS_TOPIC])[0];
        let mut tokens = BTreeSet::new();
        while !run.world.0.borrow().objects.contains_key(&keys::manifest(1)) {
            run.pass_unchecked(4);
            let state = &mut *run.world.0.borrow_mut();
            let Some((token, until_ms)) = state.by_id(coordinator).unwrap().hold else { continue };
            if tokens.insert(token) && tokens.len() == 1 {
                match event {
                    "stall" => state.now_ms = until_ms,
                    "new topic" => state.create_topic("new", 1),
                    "new coordinator" => state.by_id(coordinator).unwrap().elect(1),
                    _ => {}
                }
            }
        }
        assert_eq!(tokens.len(), holds, "{event}");
        assert!(block_on(run.repository().backup(None)).unwrap().summary.is_consistent, "{event}");
    }
}
