//! The nodes' side of `clients/unclean_elections`: keeps them down, and checks that a partition has one history.
//!
//! Invariant: a consumer gets only the batches of its leader's lineage, although the bucket has other batches at the
//! same offsets. In the end all replicas have that lineage.

use storage::Log;
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::setup::is_tiered;
use crate::invariants::durability::Death;
use crate::world::{MachineIndex, SECOND, World, WorldEvent};

/// Other faults wait for the first election, because with one node down any of them would stop the quorum.
const UNDISTURBED_UNTIL: u64 = 6 * SECOND;
/// A node starts again this long after the last `keep_down`.
const KEEP_DOWN_TIME: u64 = SECOND / 10;

/// The response to a fetch that has named its leader's epoch.
pub struct Fetched {
    pub id: TopicIdPartition,
    pub machine: MachineIndex,
    pub leader_epoch: LeaderEpoch,
    /// The last offset and the leader epoch of each batch.
    pub batches: Vec<(Offset, LeaderEpoch)>,
}

impl World {
    /// Gives unclean elections to a tiered cluster whose first seconds are not reserved for another fault.
    pub fn plan_unclean_elections(&mut self, seed: u64) {
        if is_tiered(seed) && self.is_cluster() && self.undisturbed.is_empty() {
            self.model.tiered.has_unclean_elections = true;
            self.undisturbed = 0..UNDISTURBED_UNTIL;
        }
    }

    /// Takes a node down if it runs, and moves its next start.
    pub fn keep_down(&mut self, machine: MachineIndex) {
        let until = self.now + KEEP_DOWN_TIME;
        self.model.tiered.kept_down_until.insert(machine, until);
        self.model.fault_periods.add(machine, until);
        self.schedule(KEEP_DOWN_TIME, WorldEvent::Start(machine));
        if !self.machines[machine].serves() {
            return;
        }
        match self.draws.extra.one_in(6) {
            true => self.take_down(machine, Death::Kill),
            false => self.begin_orderly_stop(machine, true),
        }
    }

    pub fn is_kept_down(&self, machine: MachineIndex) -> bool {
        self.model.tiered.kept_down_until.get(&machine).is_some_and(|until| self.now < *until)
    }

    pub fn check_fetched_lineage(&mut self, fetched: &Fetched) {
        let Fetched { id, machine, leader_epoch, .. } = *fetched;
        let still_leads = self
            .statuses_of(machine)
            .any(|status| status.id == id && status.is_leader && status.leader_epoch == leader_epoch);
        let Some(log) = self.replica_log(machine, &id).filter(|_| still_leads) else { return };
        let epochs = log.epochs();
        let is_foreign =
            |batch: &&(Offset, LeaderEpoch)| epochs.epoch_of(batch.0).is_some_and(|epoch| epoch != batch.1);
        if let Some(batch) = fetched.batches.iter().find(is_foreign) {
            let text =
                format!("node {machine} serves {batch:?} of {id}, but its log has {:?}", epochs.entries());
            self.model.violation(text);
        }
    }

    /// Compares the replicas of the partition that has had unclean elections with their leader.
    pub(super) fn check_common_lineage(&self, id: TopicIdPartition, leader: &Log) -> Result<(), String> {
        if self.model.tiered.unclean_partition != Some(id) || self.model.may_have_gap.contains(&id) {
            return Ok(());
        }
        for (machine, log) in self.logs_of(id) {
            let start = log.start_offset().max(leader.start_offset());
            let mut offsets = (start.0..leader.end_offset().0).map(Offset);
            if log.end_offset() != leader.end_offset()
                || offsets.any(|offset| log.epochs().epoch_of(offset) != leader.epochs().epoch_of(offset))
            {
                return Err(format!(
                    "node {machine} has {:?} up to {}, but the leader has {:?} up to {}",
                    log.epochs().entries(),
                    log.end_offset(),
                    leader.epochs().entries(),
                    leader.end_offset()
                ));
            }
        }
        Ok(())
    }
}
