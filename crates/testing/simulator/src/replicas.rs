//! Tracks the state of partitions in the metadata, and runs the final checks of a multi-node run: every replica is in
//! sync, all replicas of a partition have the same records, and every record that was guaranteed to survive is still
//! there.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use metadata::image::{LeaderRecoveryState, MetadataImage};
use platform::FileSystem;
use types::TopicIdPartition;

use crate::audit::segments;
use crate::invariants::contents::{self, Seen};
use crate::invariants::{producers, reassignments};
use crate::model::Model;
use crate::node::directory_of;
use crate::world::{MachineIndex, SECOND, World};

/// Leader and replicas of a partition in a metadata image, given as machines instead of node ids.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionState {
    pub leader: Option<MachineIndex>,
    pub replicas: Vec<MachineIndex>,
    pub in_sync: Vec<MachineIndex>,
    /// Replicas that a running reassignment adds.
    pub adding: Vec<MachineIndex>,
    /// Replicas that a running reassignment removes.
    pub removing: Vec<MachineIndex>,
    /// The index of each replica's log directory; `None` if the metadata does not record it.
    pub directories: BTreeMap<MachineIndex, Option<usize>>,
    pub leader_epoch: i32,
    /// The leader was elected although it may lack committed records.
    pub is_recovering: bool,
    pub partition_epoch: i32,
}

impl PartitionState {
    pub fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }
}

/// The state of each partition in an image.
pub fn partitions(image: &MetadataImage) -> BTreeMap<TopicIdPartition, PartitionState> {
    // node ids count from 1, machines from 0
    let machine = |node: &i32| usize::try_from(node - 1).ok();
    let machines = |nodes: &[i32]| nodes.iter().filter_map(machine).collect();
    let mut partitions = BTreeMap::new();
    for topic in image.topics.iter() {
        for (index, state) in &topic.partitions {
            let id = TopicIdPartition { topic_id: topic.id, partition: *index };
            let directories = state.replicas.iter().zip(&state.directories).filter_map(|(node, id)| {
                let machine = machine(node)?;
                Some((machine, directory_of(machine, *id)))
            });
            let partition = PartitionState {
                directories: directories.collect(),
                leader: machine(&state.leader),
                replicas: machines(&state.replicas),
                in_sync: machines(&state.in_sync_replicas),
                adding: machines(&state.adding_replicas),
                removing: machines(&state.removing_replicas),
                leader_epoch: state.leader_epoch,
                is_recovering: state.leader_recovery_state == LeaderRecoveryState::Recovering,
                partition_epoch: state.partition_epoch,
            };
            partitions.insert(id, partition);
        }
    }
    partitions
}

/// The log of one replica, as read from its files.
struct ReplicaLog {
    /// Base offset of the first segment, or of the first remote batch.
    first: i64,
    seen: Seen,
}

impl World {
    /// Processes the newest image: checks each change of a partition, and counts leader changes.
    pub fn update_partitions(&mut self, image: &MetadataImage) {
        let partitions = partitions(image);
        if !image.eligible_leader_replicas_enabled() {
            self.model.survival.unprotect();
        }
        let (now, machines) = (self.now, &self.machines);
        let Model { fencing, fault_periods, .. } = &mut self.model;
        let found = fencing.check_image(now, image, |machine, since| {
            let serves = machines.get(machine).is_some_and(|one| one.serves() && !one.disk_failed());
            serves && fault_periods.is_healthy(machine, since)
        });
        self.model.violations.extend(found.err());
        self.model.exactly_once.update_topics(image);
        let offsets = image.topics.by_name("__consumer_offsets");
        self.model.offsets_topic = offsets.map(|topic| (topic.id, topic.partitions.len() as i32));
        let found = self.model.registrations.check_image(
            image,
            (&self.model.partitions, &partitions),
            self.model.images.shown(),
            self.model.added_broker.as_mut(),
        );
        self.model.violations.extend(found.err());
        self.model.in_sync_members.update_cluster(image);
        self.count_added_broker(&partitions);
        self.model.balancing.registered.extend(image.cluster.brokers.values().map(|one| one.incarnation_id));
        for (id, partition) in &partitions {
            let mut found = reassignments::check_members(partition);
            if let Some(before) = self.model.partitions.get(id) {
                if before.leader.is_some() && partition.leader.is_some() && before.leader != partition.leader
                {
                    self.coverage.leader_changes += 1;
                }
                if before.is_reassigning() && !partition.is_reassigning() {
                    self.coverage.count("transition", "reassignment ends");
                }
                for removed in before.replicas.iter().filter(|one| !partition.replicas.contains(one)) {
                    self.model.replica_progress.on_removed(*id, *removed, partition.leader_epoch);
                }
                if before.replicas != partition.replicas {
                    self.model.survival.reassigned(*id, partitions.keys());
                    self.model.moves.reassigned(id, &before.replicas, &partition.replicas);
                    self.model.compaction.reassigned(id, before, partition);
                }
                if before.directories != partition.directories {
                    self.coverage.count("transition", "replica assigned to a directory");
                }
                found = found.and(reassignments::check_change(before, partition));
                if !self.model.is_damaged(id.topic_id) {
                    found = found.and(self.model.in_sync_members.check_change(id, before, partition));
                }
                found = found.and(self.model.leadership_gaps.check_partition(id, before, partition));
            } else {
                self.model.leadership_gaps.on_created(*id, partition);
            }
            if self.model.partitions.get(id) != Some(partition) {
                self.model.partitions_changed_at.insert(*id, self.now);
                self.log_line(|| format!("{id}: {partition:?}"));
            }
            self.model.violations.extend(found.err().map(|text| format!("{id}: {text}")));
            self.check_planned_election(*id, partition, image);
            self.update_gaps(id, partition);
            self.model.survival.update(id, partition);
            self.model.log_starts.on_replicas(id, &partition.replicas);
        }
        let before = std::mem::replace(&mut self.model.partitions, partitions);
        self.disturb_in_sync_sets(&before);
    }

    /// Allows the partition to have a gap if its only in-sync replica is listed in `Model::uncertain_replicas`. A
    /// replica is removed from that list when it joins the in-sync set under another leader, because it has then
    /// fetched the records that it lacked.
    fn update_gaps(&mut self, id: &TopicIdPartition, partition: &PartitionState) {
        let Some(leader) = partition.leader else { return };
        if partition.in_sync == [leader] && self.model.uncertain_replicas.contains(&(*id, leader)) {
            self.model.may_have_gap.insert(*id);
        }
        let was_in_sync =
            |machine| self.model.partitions.get(id).is_some_and(|before| before.in_sync.contains(machine));
        // Ignore nodes that are not ready yet, because the image may still date from before their crash.
        let is_ready =
            |machine: &MachineIndex| self.machines[*machine].node.as_ref().is_some_and(|node| node.is_ready);
        let joined = partition.in_sync.iter().filter(|machine| **machine != leader && !was_in_sync(machine));
        for machine in joined.filter(|machine| is_ready(machine)).copied().collect::<Vec<_>>() {
            self.model.uncertain_replicas.remove(&(*id, machine));
        }
    }

    /// Whether a node or a group may still be reacting to a partition's last change. The periodic election of preferred
    /// leaders can come just before the end of a run.
    pub fn has_recent_partition_change(&self) -> bool {
        // A run whose partitions never stop changing must end too.
        let may_wait = self.now < self.model.settled_at.saturating_add(60 * SECOND);
        let duration = |id: &TopicIdPartition| match self.model.offsets_topic {
            // Members may join their group again at the new coordinator.
            Some((topic_id, _)) if topic_id == id.topic_id => 3 * SECOND,
            _ => SECOND / 10,
        };
        may_wait && self.model.partitions_changed_at.iter().any(|(id, at)| self.now < at + duration(id))
    }

    /// Checks the disks of all machines against each other, and against the records that are guaranteed to survive.
    pub fn compare(&mut self) {
        self.compare_metadata();
        self.check_unfinished_moves();
        let found = self.model.added_broker.as_ref().map(|broker| broker.check_end(&self.model.partitions));
        self.model.violations.extend(found.and_then(Result::err));
        for (id, name) in self.live_partitions() {
            let partition = self.model.partitions.get(&id).cloned().unwrap_or_default();
            if let Err(text) = self.model.reassignments.check_end(&id, &partition) {
                self.model.violation(format!("{name}: {text}"));
            }
            self.check_removed_replicas(id, &name, &partition);
            self.check_directories(id, &name, &partition);
            if partition.in_sync.len() < partition.replicas.len() {
                self.model
                    .violation(format!("{name}: not all replicas are in sync at the end: {partition:?}"));
                continue;
            }
            let held: Vec<(MachineIndex, ReplicaLog)> = partition
                .in_sync
                .iter()
                .filter_map(|machine| Some((*machine, self.read_replica(*machine, &id, &name)?)))
                .collect();
            self.compare_replicas(id, &name, &partition, &held);
            self.compare_producers(id, &name, &partition.in_sync);
            if let Some((_, held)) = held.iter().find(|(machine, _)| Some(*machine) == partition.leader) {
                self.check_survivors(id, &name, held);
            }
        }
    }

    /// Checks that each replica is in exactly one log directory of its machine. That directory must match both the
    /// metadata and the destination of the replica's last move.
    fn check_directories(&mut self, id: TopicIdPartition, name: &str, partition: &PartitionState) {
        for &machine in &partition.replicas {
            let places = self.directories_with(machine, &id, name);
            let recorded = partition.directories.get(&machine).copied().flatten();
            let is_misplaced = self.model.records_directories && recorded != places.first().copied();
            if places.len() != 1 || is_misplaced {
                let text = format!(
                    "{name} is in directories {places:?} of machine {machine}, the metadata says {recorded:?}"
                );
                self.model.violation(text);
            }
            if let Err(text) = self.model.moves.check_end(machine, &id, &places) {
                self.model.violation(format!("{name}: {text}"));
            }
        }
    }

    /// Checks that no future log is left, which means that every move between log directories has finished.
    fn check_unfinished_moves(&mut self) {
        for machine in self.active_machines() {
            for directory in self.machines[machine].directories.clone() {
                let entries = self.files(machine).read_directory(&directory).unwrap_or_default();
                if let Some(future) = entries.iter().find(|entry| entry.name.ends_with("-future")) {
                    let text = format!("machine {machine} still has {}/{}", directory.display(), future.name);
                    self.model
                        .violation(format!("{text} at the end; the move to that directory did not finish"));
                }
            }
        }
    }

    /// Checks that each machine has deleted the logs of partitions of which it is no longer a replica.
    fn check_removed_replicas(&mut self, id: TopicIdPartition, name: &str, partition: &PartitionState) {
        for machine in
            self.active_machines().into_iter().filter(|machine| !partition.replicas.contains(machine))
        {
            if self.segments_of(machine, &id, name).is_some() {
                let text =
                    format!("machine {machine} still has a log of {name} and is no replica: {partition:?}");
                self.model.violation(text);
            }
        }
    }

    /// Reads the log of one replica and checks its contents.
    fn read_replica(
        &mut self,
        machine: MachineIndex,
        id: &TopicIdPartition,
        name: &str,
    ) -> Option<ReplicaLog> {
        let Some(segments) = self.segments_of(machine, id, name) else {
            self.model.violation(format!("{name} has no log on machine {machine}, which is a replica"));
            return None;
        };
        let files = self.files(machine).clone();
        let local_start = segments.first().map_or(0, |segment| segment.base);
        let (first, mut all) = self.remote_prefix(machine, id).unwrap_or((local_start, Vec::new()));
        all.extend(segments.iter().flat_map(|segment| files.read(&segment.path).unwrap_or_default()));
        let source = format!("{name} on machine {machine}");
        let mut seen = contents::check(&mut self.model, *id, &Bytes::from(all), &source)?;
        producers::check_order(&mut self.model, *id, &seen.batches);
        if let Some((base, _)) = seen.batches.first().filter(|_| self.model.may_have_gap.contains(id)) {
            seen.gaps.push(first..*base);
        }
        Some(ReplicaLog { first, seen })
    }

    /// Checks that all replicas have the same batches, starting at the first offset that is present in the files of
    /// every replica. Records below the lowest log start offset are ignored, because no replica serves them and the
    /// files may legitimately differ there. A follower keeps any records that its leader has lost in a gap.
    fn compare_replicas(
        &mut self,
        id: TopicIdPartition,
        name: &str,
        partition: &PartitionState,
        held: &[(MachineIndex, ReplicaLog)],
    ) {
        let first = held.iter().map(|(_, held)| held.first).max().unwrap_or(0);
        let starts = held.iter().map(|(machine, _)| self.model.replica_progress.log_start(id, *machine));
        let from = starts.min().unwrap_or(0).max(first);
        let tail = |held: &ReplicaLog, other: &ReplicaLog| -> Vec<(i64, u32)> {
            let is_compared =
                |base: &i64| *base >= from && !other.seen.gaps.iter().any(|gap| gap.contains(base));
            held.seen.batches.iter().filter(|(base, _)| is_compared(base)).copied().collect()
        };
        for pair in held.windows(2) {
            let [(one, a), (other, b)] = pair else { continue };
            let (a, b) = (tail(a, b), tail(b, a));
            if a != b {
                let at = a.iter().zip(&b).position(|(x, y)| x != y).unwrap_or(a.len().min(b.len()));
                let (x, y) = (a.get(at), b.get(at));
                let text =
                    format!("{name}: machine {one} has {x:?} where machine {other} has {y:?}, {partition:?}");
                self.model.violation(text);
            }
        }
    }

    /// Checks that every record that was guaranteed to survive is still there. `survival` tracks which records these
    /// are. In runs where disks lose no data, the guarantee covers every record that was acknowledged or read.
    fn check_survivors(&mut self, id: TopicIdPartition, name: &str, held: &ReplicaLog) {
        let loses = self.model.topic(id.topic_id).is_some_and(|topic| topic.settings.deletes_old_records);
        let from = if loses { held.first } else { 0 };
        let found = |base, number| held.seen.batches.binary_search(&(base, number)).is_ok();
        if let Some((base, number)) = self.model.survival.missing(&id, from, found) {
            let text =
                format!("{name}: batch {number} at offset {base} had to survive and is missing at the end");
            return self.model.violation(text);
        }
        let log = self.model.logs.get(&id);
        let numbers: BTreeSet<u32> = held.seen.batches.iter().map(|(_, number)| *number).collect();
        let duplicates = log.filter(|_| !loses && self.model.is_lossless).map(|log| &log.duplicates);
        let gone = duplicates.and_then(|duplicates| duplicates.difference(&numbers).next().copied());
        let risky = || self.model.survival.missing_duplicate(&id, &numbers).filter(|_| !loses);
        if let Some(number) = gone.or_else(risky) {
            let text =
                format!("{name}: batch {number} was answered as a duplicate and is missing at the end");
            return self.model.violation(text);
        }
        let Some(log) = log.filter(|_| self.model.is_lossless) else { return };
        let is_there = |base: &i64, number: &u32| held.seen.batches.binary_search(&(*base, *number)).is_ok();
        let lost = log.batches.range(from..).find(|(base, number)| !is_there(base, number));
        if let Some((base, number)) = lost {
            let text =
                format!("{name}: batch {number} was acknowledged at offset {base} and is missing at the end");
            self.model.violation(text);
        }
    }

    /// Checks that the committed part of the metadata log is the same on all machines. Machines that are permanently
    /// switched off are skipped, because they may hold records that an old leader never replicated to a majority.
    fn compare_metadata(&mut self) {
        for machine in self.active_machines() {
            let directory = self.machines[machine].directories[0].join("__cluster_metadata-0");
            for segment in segments(self.files(machine), &directory).unwrap_or_default() {
                let Ok(bytes) = self.files(machine).read(&segment.path) else { continue };
                let source = format!("the disk of machine {machine}");
                let checked = self.model.metadata_log.check(&bytes, 0, &source);
                self.model.violations.extend(checked.err());
                let same = self.model.metadata_log.compare(&bytes, &source);
                self.model.violations.extend(same.err());
            }
        }
        let different = self.model.images.differences(self.active_machines().into_iter());
        self.model.violations.extend(different);
    }
}
