//! An outage: all nodes lose their power at once, and one returns without its logs. It keeps its metadata log, so the
//! quorum's votes stay valid. In half of the outages its other log directories also get new ids, as new disks have.
//!
//! A log is removed only if all other replicas of its partition are in sync and have what was committed. So the outage
//! takes nothing that `survival` and the other invariants promise.

use broker::shard::inspection::ReplicaStatus;
use platform::{FileSystem, Random};
use types::TopicIdPartition;

use crate::invariants::durability::Death;
use crate::invariants::recoveries::Floor;
use crate::world::{MachineIndex, SECOND, World, WorldEvent};

/// How often an outage that is due looks for a moment at which all nodes serve.
const CHECK_INTERVAL: u64 = 100_000;

#[derive(Clone, Copy, Debug)]
pub struct Outage {
    /// The machine that loses its logs.
    machine: MachineIndex,
    has_new_directories: bool,
    /// The operating systems have written all records back just before. Otherwise only flushed records are safe.
    is_written_back: bool,
    /// The other nodes start soon, so the emptied one is likely to become the last known leader.
    returns_last: bool,
}

impl World {
    /// Plans an outage in a third of the clusters whose disks may lose data. It comes before the other faults, among
    /// which hardly a partition has all its replicas in sync.
    pub fn plan_outage(&mut self, seed: u64) {
        let mut random = Random::new(seed ^ 0x007a_6e00_0000_0000);
        if !self.model.is_cluster || self.model.is_lossless || !random.one_in(3) {
            return;
        }
        if !self.undisturbed.is_empty() {
            // A node will fall sick, which needs a calm cluster.
            return;
        }
        let machine = random.below(self.model.nodes as u64) as usize;
        let outage = Outage {
            machine,
            has_new_directories: random.one_in(2),
            is_written_back: random.one_in(2),
            returns_last: random.one_in(2),
        };
        let after = 3 * SECOND + random.below(SECOND);
        self.postpone_other_faults(after + SECOND / 2);
        self.schedule(after, WorldEvent::Outage(outage));
    }

    pub fn begin_outage(&mut self, mut outage: Outage) {
        if self.model.faults_ended {
            return;
        }
        let machines = self.active_machines();
        let is_ready = machines.iter().all(|machine| self.has_no_fault(*machine));
        if !is_ready {
            return self.schedule(CHECK_INTERVAL, WorldEvent::Outage(outage));
        }
        outage.is_written_back = outage.is_written_back && self.write_back(&machines);
        let with_floor = |(id, name)| Some((id, name, self.floor(id, outage)?));
        let losses: Vec<_> = self.partitions_at_risk().into_iter().filter_map(with_floor).collect();
        if losses.is_empty() {
            return self.schedule(CHECK_INTERVAL, WorldEvent::Outage(outage));
        }
        self.coverage.count("fault", "outage with an empty disk");
        self.log_line(|| format!("{outage:?}"));
        for machine in machines {
            self.take_down(machine, Death::PowerLoss);
            if outage.returns_last && machine != outage.machine {
                self.start_soon(machine);
            }
        }
        for (id, name, floor) in losses {
            self.remove_log(outage.machine, id, &name);
            self.model.recoveries.expect(id, floor);
        }
        self.model.replica_progress.forget(outage.machine);
        if outage.has_new_directories && self.model.directories > 1 {
            self.coverage.count("fault", "log directories with new ids");
            self.machines[outage.machine].renew_directory_ids();
        }
    }

    /// The partitions of the live and of the internal topics, with their names.
    fn partitions_at_risk(&self) -> Vec<(TopicIdPartition, String)> {
        let mut partitions = self.live_partitions();
        let image = self.model.newest_image.iter();
        for (topic, partition, _) in image.flat_map(|(_, image)| image.topics.partitions()) {
            if topic.name.starts_with("__") {
                let id = TopicIdPartition { topic_id: topic.id, partition };
                partitions.push((id, format!("{}-{partition}", topic.name)));
            }
        }
        partitions
    }

    /// Syncs all log directories. Returns false if a machine has halted in that call, as another fault had planned.
    fn write_back(&self, machines: &[MachineIndex]) -> bool {
        let mut machines = machines.iter().map(|machine| &self.machines[*machine]);
        machines
            .all(|machine| machine.directories.iter().all(|path| machine.files.sync_everything(path).is_ok()))
    }

    fn has_no_fault(&self, machine: MachineIndex) -> bool {
        let machine = &self.machines[machine];
        machine.serves()
            && !machine.disk_failed()
            && machine.lost_directory.is_none()
            && machine.faults.values().all(|ends_at| *ends_at < self.now)
    }

    fn replica_status(&self, machine: MachineIndex, id: TopicIdPartition) -> Option<ReplicaStatus<'_>> {
        let shards = &self.machines[machine].node.as_ref()?.shards;
        shards.iter().flat_map(|shard| shard.replica_statuses()).find(|status| status.id == id)
    }

    /// What must survive in a partition if the outage comes now. `None` if the log must not be removed.
    fn floor(&self, id: TopicIdPartition, outage: Outage) -> Option<Floor> {
        let emptied = outage.machine;
        let partition = self.model.partitions.get(&id)?;
        let is_stable = partition.in_sync.len() == partition.replicas.len()
            && !partition.is_reassigning()
            && !self.model.reassignments.is_pending(&id);
        if !is_stable || !partition.replicas.contains(&emptied) {
            return None;
        }
        let status = |machine: &MachineIndex| Some((*machine, self.replica_status(*machine, id)?));
        let statuses = partition.replicas.iter().map(status).collect::<Option<Vec<_>>>()?;
        let committed = statuses.iter().map(|(_, status)| status.high_watermark).max()?;
        let is_complete = |status: &ReplicaStatus<'_>| {
            status.partition_epoch == partition.partition_epoch
                && status.log_end_offset >= committed
                && !status.is_moving
                && !status.has_uncertain_offset
        };
        if !statuses.iter().all(|(_, status)| is_complete(status)) {
            return None;
        }
        let others = statuses.iter().filter(|(machine, _)| *machine != emptied);
        let flushed = others.map(|(_, status)| status.flushed_offset).min()?;
        let offset = if outage.is_written_back { committed } else { flushed.min(committed) };
        Some(Floor { offset: offset.0, emptied })
    }

    fn remove_log(&mut self, machine: MachineIndex, id: TopicIdPartition, name: &str) {
        self.log_line(|| format!("node {machine} loses its log of {name}"));
        for place in self.directories_with(machine, &id, name) {
            let directory = &self.machines[machine].directories[place];
            let files = self.files(machine);
            let removed = files.remove_directory_all(&directory.join(name));
            removed.and_then(|()| files.sync_directory(directory)).expect("the disk has no fault");
        }
        self.machines[machine].durable.remove(&id);
    }
}
