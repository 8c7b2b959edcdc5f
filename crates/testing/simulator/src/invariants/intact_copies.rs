//! Invariant: a committed record with one intact copy is never lost, whichever file of another replica is damaged (see
//! `file_damage`). Afterwards every replica is in sync, and has the records.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use records::{Batch, Batches};
use storage::Log;
use types::{Offset, TopicIdPartition};

use super::periodic_elections::allows_unclean_election;
use crate::world::{MachineIndex, World};

/// A wrong leader epoch, which comes before this position, stays if no neighbour of the batch contradicts it.
const CHECKED: usize = 16;

/// What a partition had before its nodes went down.
pub struct Committed {
    id: TopicIdPartition,
    /// Each replica, with the directory of its log.
    pub replicas: Vec<(MachineIndex, PathBuf)>,
    /// Whether any one replica can be damaged.
    pub has_copies: bool,
    start: Offset,
    end: Offset,
    /// The bytes of each batch. A compacted log has only those that no cleaner can have changed.
    batches: BTreeMap<Offset, Vec<u8>>,
}

impl World {
    /// With `loses_power`, only the records that are on every replica's disk.
    pub fn committed_records(&self, loses_power: bool) -> Vec<Committed> {
        let is_intact = |id: &&TopicIdPartition| {
            !self.model.is_damaged(id.topic_id) && !self.model.may_have_gap.contains(id)
        };
        let ids = self.model.partitions.keys().filter(is_intact);
        ids.filter_map(|id| self.committed_in(*id, loses_power)).collect()
    }

    fn committed_in(&self, id: TopicIdPartition, loses_power: bool) -> Option<Committed> {
        let state = self.model.partitions.get(&id).filter(|state| !state.is_reassigning())?;
        let logs = state.replicas.iter().map(|machine| Some((*machine, self.replica_log(*machine, &id)?)));
        let logs: Vec<(MachineIndex, &Log)> = logs.collect::<Option<_>>()?;
        let (leader, status) = self.acting_leader(id)?;
        let kept = |log: &Log| if loses_power { log.flushed_offset() } else { log.end_offset() };
        let end = logs.iter().map(|(_, log)| kept(log)).min()?.min(status.high_watermark);
        let (log, files) = self.log_with_files(leader, &id)?;
        let mut batches = Vec::from_iter(files.iter().flat_map(|(_, bytes)| Batches::new(bytes).flatten()));
        batches.retain(|batch| batch.next_offset() <= end);
        if log.config().compact {
            batches = newest_values(&batches);
        }
        // The loss of unsynced records looks like a power failure, which the leader of two replicas does not wait out.
        let is_synced = logs.iter().all(|(_, log)| log.flushed_offset() == end);
        let has_copies = logs.len() > if is_synced { 1 } else { 2 }
            && logs.iter().all(|(_, log)| log.end_offset() == end)
            && !allows_unclean_election(&self.model.newest_image.as_ref()?.1, &log.partition().topic);
        Some(Committed {
            id,
            replicas: logs.iter().map(|(machine, log)| (*machine, log.directory().to_owned())).collect(),
            has_copies,
            start: log.start_offset(),
            end,
            batches: batches
                .iter()
                .map(|batch| (batch.base_offset(), batch.bytes()[CHECKED..].to_vec()))
                .collect(),
        })
    }

    /// Fails until the partition has settled.
    pub fn check_intact_copies(&self, before: &Committed) -> Result<(), String> {
        let id = before.id;
        // A request from before the round may have deleted or moved it.
        let Some(state) = self.model.partitions.get(&id) else { return Ok(()) };
        let leader = self.acting_leader(id).and_then(|(machine, _)| self.replica_log(machine, &id));
        let leader = leader.filter(|_| state.in_sync.len() == state.replicas.len());
        let leader = leader.ok_or_else(|| format!("{id} does not recover from a damaged file: {state:?}"))?;
        for &machine in &state.replicas {
            self.check_copy(machine, before, leader).map_err(|text| {
                let name = leader.directory().file_name().unwrap_or_default().display();
                format!("after damage to one replica's files, {name} on node {machine} {text}")
            })?;
        }
        Ok(())
    }

    fn check_copy(&self, machine: MachineIndex, before: &Committed, leader: &Log) -> Result<(), String> {
        let (log, files) = self.log_with_files(machine, &before.id).ok_or("has no whole log")?;
        let config = log.config();
        let has_retention = config.retention_bytes >= 0 || (0..3_600_000).contains(&config.retention_ms);
        // The share coordinator deletes its old records.
        let may_expire = config.delete && has_retention || &*log.partition().topic == "__share_group_state";
        if log.end_offset() < before.end || log.start_offset() > before.start && !may_expire {
            let (start, end) = (log.start_offset(), log.end_offset());
            return Err(format!(
                "has offsets {start} to {end}, but {} to {} were committed",
                before.start, before.end
            ));
        }
        if log.is_suspect() || log.has_damage() || log.lost_end().is_some() {
            return Err(format!("is not repaired: {:?}, lost end {:?}", log.damage(), log.lost_end()));
        }
        let batches = files.iter().flat_map(|(_, bytes)| Batches::new(bytes).map_while(Result::ok));
        let found = BTreeMap::from_iter(batches.map(|batch| (batch.base_offset(), batch)));
        let from = log.local_start_offset().max(before.start);
        for (&offset, bytes) in before.batches.range(from..) {
            let is_superseded = || config.compact && log.end_offset() > before.end;
            if found.get(&offset).map(|batch| &batch.bytes()[CHECKED..]) != Some(bytes) && !is_superseded() {
                return Err(format!("has lost the batch at {offset}"));
            }
        }
        let last = before.end.plus(-1);
        if last >= log.start_offset().max(leader.start_offset())
            && log.epochs().epoch_of(last) != leader.epochs().epoch_of(last)
        {
            return Err(format!("has another epoch than its leader at {last}"));
        }
        Ok(())
    }
}

/// The batches outside transactions whose records all have a value, and are the newest of their keys.
fn newest_values<'a>(batches: &[Batch<'a>]) -> Vec<Batch<'a>> {
    let mut later_keys = BTreeSet::new();
    let mut newest = Vec::new();
    for batch in batches.iter().rev() {
        let Ok(data) = batch.data(1 << 20) else { continue };
        let mut is_kept = !batch.is_transactional() && batch.record_count() > batch.last_offset_delta();
        for record in batch.records(&data).flatten() {
            is_kept &= later_keys.insert(record.key.map(<[u8]>::to_vec)) && record.value.is_some();
        }
        newest.extend(is_kept.then_some(*batch));
    }
    newest
}
