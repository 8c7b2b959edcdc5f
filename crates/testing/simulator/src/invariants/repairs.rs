//! Damages committed records while their node is down, so that no process trusts them, and checks what follows:
//!
//! - No reader gets an altered batch (`clients/fetch_checks`).
//! - A node reports damage only after a fault that can cause it.
//! - At the end, a scanned log is intact if an undamaged replica is in sync.
//!
//! A topic on which clients rely, also a compacted or an internal one, gets a bad byte that only the node sees. All
//! other invariants therefore still hold for it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use actor::config::Settings;
use platform::memory::BadByte;
use platform::{FileSystem, Random};
use records::{Batch, Batches};
use types::{TopicIdPartition, Uuid};

use crate::faults::Fault;
use crate::invariants::durability::Death;
use crate::model::Stage;
use crate::world::{MachineIndex, World, WorldEvent};

/// The bytes of a batch's leader epoch. Its offset and its length are before them.
const EPOCH: std::ops::Range<usize> = 12..16;

const RESTART_US: u64 = 3_000_000;

#[derive(Default)]
pub struct Repairs {
    random: Option<Random>,
    is_scanned: bool,
    damaged: BTreeSet<(TopicIdPartition, MachineIndex)>,
    /// The one replica of a partition that has got a bad byte, and the partition's name.
    bad_bytes: BTreeMap<TopicIdPartition, (MachineIndex, String)>,
    /// The topics that were damaged under a running node, which serves what it has lately written or verified.
    pub altered_in_use: BTreeSet<Uuid>,
    /// The replicas whose segments were overwritten, by the name of their directory.
    altered: BTreeSet<(MachineIndex, String)>,
}

impl Repairs {
    /// Without its recovery point, a log takes a bad byte for a torn write, which is a known way to lose records.
    pub fn has_bad_byte(&self, machine: MachineIndex) -> bool {
        self.bad_bytes.values().any(|(at, _)| *at == machine)
    }

    pub fn on_altered(&mut self, machine: MachineIndex, segment: &Path) {
        let log = segment.parent().and_then(Path::file_name).unwrap_or_default();
        self.altered.insert((machine, log.to_string_lossy().into_owned()));
    }

    /// A replay of the journal may write the original bytes over the damage of such a log.
    pub fn is_altered(&self, machine: MachineIndex, log: &str) -> bool {
        self.altered.contains(&(machine, log.to_owned()))
    }

    pub fn is_scanned(&self) -> bool {
        self.is_scanned
    }

    /// In half of the runs, the scan comes round within seconds.
    pub fn new(seed: u64, settings: &mut Settings) -> Repairs {
        let mut random = Random::new(seed ^ 0x0da3_a6e0_0000_0000);
        let is_scanned = random.one_in(2);
        if is_scanned {
            settings.log_scan_interval_ms = 2000;
        }
        settings.log_trust_ms = [300, 2000, 60_000][random.below(3) as usize];
        Repairs { random: Some(random), is_scanned, ..Repairs::default() }
    }
}

impl World {
    /// Called before a node starts.
    pub fn damage_closed_segments(&mut self, machine: MachineIndex) {
        let Some(mut random) = self.model.repairs.random.take() else { return };
        if !self.model.faults_ended && !self.machines[machine].lacks_recovery_points && random.one_in(3) {
            // Clients rely on the other topics, which may have a single replica.
            let may_damage =
                |id: &TopicIdPartition| self.model.topic(id.topic_id).is_some_and(|topic| !topic.lasts);
            let mut logs = self.live_partitions();
            logs.retain(|(id, _)| may_damage(id));
            for (id, name) in logs {
                if self.damage_closed_segment(machine, &id, &name, &mut random).is_some() {
                    self.coverage.count("fault", "closed segment damaged");
                    self.model.repairs.damaged.insert((id, machine));
                    let topic = self.model.topics.iter_mut().find(|topic| topic.id == id.topic_id);
                    topic.into_iter().for_each(|topic| topic.stage = Stage::Damaged);
                }
            }
        }
        let may_set_bad_bytes =
            self.model.repairs.is_scanned && self.model.is_lossless && !self.model.faults_ended;
        if may_set_bad_bytes && !self.machines[machine].lacks_recovery_points {
            for (id, name) in self.relied_on_partitions(machine) {
                self.set_bad_byte(machine, id, name, &mut random);
            }
        }
        self.model.repairs.random = Some(random);
    }

    /// Those that have no bad byte yet, and another replica in sync.
    fn relied_on_partitions(&self, machine: MachineIndex) -> Vec<(TopicIdPartition, String)> {
        let files = self.files(machine);
        let mut found = Vec::new();
        for directory in &self.machines[machine].directories {
            for entry in files.read_directory(directory).unwrap_or_default() {
                let Some(id) = id_of(files, &directory.join(&entry.name)) else { continue };
                let is_relied_on = self.model.topic(id.topic_id).is_none_or(|topic| topic.lasts);
                if is_relied_on
                    && self.has_copy_in_sync(machine, &id)
                    && !self.model.repairs.bad_bytes.contains_key(&id)
                {
                    found.push((id, entry.name));
                }
            }
        }
        found
    }

    fn has_copy_in_sync(&self, machine: MachineIndex, id: &TopicIdPartition) -> bool {
        self.model.partitions.get(id).is_some_and(|state| state.in_sync.iter().any(|other| *other != machine))
    }

    /// It is in the records of a batch, because a start takes the producers from the headers.
    fn set_bad_byte(
        &mut self,
        machine: MachineIndex,
        id: TopicIdPartition,
        name: String,
        random: &mut Random,
    ) -> Option<()> {
        let path = self.draw_closed_segment(machine, &id, &name, random)?;
        let content = self.files(machine).read(&path).ok()?;
        let batches: Vec<Batch<'_>> = Batches::new(&content).flatten().collect();
        let index = random.below(batches.len().max(1) as u64) as usize;
        batches.get(index).filter(|batch| batch.record_count() > 0 && !batch.is_control())?;
        let position = batches[..=index].iter().map(|batch| batch.size() as u64).sum::<u64>() - 1;
        self.files(machine).set_bad_byte(&path, Some((position, BadByte::Flipped)));
        self.log_line(|| format!("{} has a bad byte at {position}", path.display()));
        self.coverage
            .count("fault", if name.starts_with("__") { "bad byte, internal topic" } else { "bad byte" });
        self.model.repairs.bad_bytes.insert(id, (machine, name));
        Some(())
    }

    /// Returns whether the replica had one.
    fn remove_bad_byte(&self, machine: MachineIndex, id: &TopicIdPartition, name: &str) -> bool {
        let segments = self.segments_of(machine, id, name).unwrap_or_default();
        segments.iter().any(|segment| self.files(machine).set_bad_byte(&segment.path, None).is_some())
    }

    /// Clients need the records whose last copy a reassignment has removed.
    pub fn heal_bad_bytes_without_copy(&mut self) {
        for (id, (machine, name)) in self.model.repairs.bad_bytes.clone() {
            let is_alone = !self.has_copy_in_sync(machine, &id);
            if is_alone && self.remove_bad_byte(machine, &id, &name) && self.machines[machine].node.is_some()
            {
                self.model.fault_periods.add(machine, self.now + RESTART_US);
                self.model.skip_response_times_until(self.now + RESTART_US);
                self.take_down(machine, Death::Kill);
            }
        }
    }

    /// A segment that recovery does not read.
    fn draw_closed_segment(
        &self,
        machine: MachineIndex,
        id: &TopicIdPartition,
        name: &str,
        random: &mut Random,
    ) -> Option<PathBuf> {
        let files = self.files(machine);
        let segments = self.segments_of(machine, id, name)?;
        let checkpoint = segments.first()?.path.parent()?.parent()?.join(storage::RECOVERY_POINT);
        let points = storage::read_offsets(files, &checkpoint).ok()?;
        let synced = points.iter().find(|point| point.partition.to_string() == name)?.offset.0;
        let closed = segments.windows(2).take_while(|pair| pair[1].base < synced).count();
        Some(segments[..closed].get(random.below(closed.max(1) as u64) as usize)?.path.clone())
    }

    fn damage_closed_segment(
        &mut self,
        machine: MachineIndex,
        id: &TopicIdPartition,
        name: &str,
        random: &mut Random,
    ) -> Option<()> {
        let path = &self.draw_closed_segment(machine, id, name, random)?;
        let files = self.files(machine);
        let content = files.read(path).ok()?;
        let batches: Vec<Batch<'_>> = Batches::new(&content).flatten().collect();
        let index = random.below(batches.len().max(1) as u64) as usize;
        let batch = batches.get(index)?;
        let start: usize = batches[..index].iter().map(|batch| batch.size()).sum();
        let place = if random.one_in(2) { 17 } else { batch.size() };
        let within = random.below(place as u64) as usize;
        // Only the next batch can show that an epoch is wrong.
        let is_followed =
            batches.get(index + 1).is_some_and(|next| next.leader_epoch() == batch.leader_epoch());
        if EPOCH.contains(&within) && !is_followed {
            return None;
        }
        let position = start + within;
        let bytes = match random.one_in(4) && within >= EPOCH.end {
            true => vec![0; (content.len() - position).min(512)],
            false => vec![content[position] ^ 1 << random.below(8)],
        };
        (!content[position..].starts_with(&bytes)).then_some(())?;
        files.rot(path, position as u64, &bytes).ok()?;
        self.model.repairs.on_altered(machine, path);
        self.log_line(|| format!("{} is damaged at {position}, {} bytes", path.display(), bytes.len()));
        Some(())
    }

    pub fn check_damage_has_cause(&mut self, machine: MachineIndex, text: &str) {
        self.coverage.count("transition", "damage is found");
        if text.contains("cannot be repaired") {
            self.schedule(0, WorldEvent::HealBadBytes);
        }
        let repairs = &self.model.repairs;
        let was_damaged = self.may_have_lasting_damage(machine)
            || repairs.bad_bytes.values().any(|(one, name)| *one == machine && text.contains(name));
        let faults = &self.machines[machine].faults;
        let has_read_errors =
            [Fault::ReadError, Fault::DirectoryFails].iter().any(|fault| faults.contains_key(fault));
        if !was_damaged && !has_read_errors && !self.machines[machine].disk_failed() {
            self.model.violation(format!("node {machine} reports damage without a fault: {text}"));
        }
    }

    /// Whether damage without a copy can be left on the machine.
    pub fn may_have_lasting_damage(&self, machine: MachineIndex) -> bool {
        let repairs = &self.model.repairs;
        repairs.damaged.iter().any(|(_, one)| *one == machine) || !repairs.altered_in_use.is_empty()
    }

    pub fn check_repairs_at_end(&mut self, machine: MachineIndex) {
        for (id, (one, name)) in self.model.repairs.bad_bytes.clone() {
            if one == machine && self.replica_log(machine, &id).is_some() {
                self.coverage.count("transition", "damaged log is checked at the end");
                if self.remove_bad_byte(machine, &id, &name) {
                    self.model.violation(format!(
                        "node {machine} has not repaired {name}, although a replica is intact"
                    ));
                }
            }
        }
        let repairs = &self.model.repairs;
        if !repairs.is_scanned || !self.model.is_lossless {
            return;
        }
        let has_copy = |id: &TopicIdPartition| {
            let is_kept =
                self.model.topic(id.topic_id).is_some_and(|topic| !topic.settings.deletes_old_records);
            let mut in_sync = self.model.partitions.get(id).into_iter().flat_map(|state| &state.in_sync);
            is_kept
                && !repairs.altered_in_use.contains(&id.topic_id)
                && in_sync.any(|other| !repairs.damaged.contains(&(*id, *other)))
        };
        let own = repairs.damaged.iter().filter(|(id, one)| *one == machine && has_copy(id));
        let verdicts: Vec<_> =
            own.filter_map(|(id, _)| Some((*id, is_intact(&self.log_with_files(machine, id)?.1)))).collect();
        for (id, is_intact) in verdicts {
            self.coverage.count("transition", "damaged log is checked at the end");
            if !is_intact {
                self.model
                    .violation(format!("node {machine} has not repaired {id}, although a replica is intact"));
            }
        }
    }
}

fn id_of(files: &dyn FileSystem, directory: &Path) -> Option<TopicIdPartition> {
    let text = String::from_utf8(files.read(&directory.join("partition.metadata")).ok()?).ok()?;
    let topic_id = text.split_whitespace().last()?.parse().ok()?;
    let partition = directory.to_str()?.rsplit_once('-')?.1.parse().ok()?;
    Some(TopicIdPartition { topic_id, partition })
}

/// Whether the segments consist of batches with right checksums, and without a gap or a fall of the epoch.
fn is_intact(segments: &[(i64, Vec<u8>)]) -> bool {
    segments.iter().all(|(base, content)| {
        let mut next = *base;
        let mut epoch = 0;
        let mut size = 0;
        for batch in Batches::new(content).map_while(Result::ok) {
            if batch.verify_crc().is_err() || batch.base_offset().0 != next || batch.leader_epoch().0 < epoch
            {
                return false;
            }
            next = batch.next_offset().0;
            epoch = batch.leader_epoch().0;
            size += batch.size();
        }
        size == content.len()
    })
}
