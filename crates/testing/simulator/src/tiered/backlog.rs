//! Invariant: once the faults are over, tiered storage catches up. Closed segments are uploaded, local and remote
//! retention apply, the objects of deleted topics go, and a consumer can read each log from its start.

use records::Batches;
use storage::Log;
use tiering::{RemoteSegment, SegmentState, epoch_at};
use types::{Offset, TopicIdPartition};

use super::bucket::parsed;
use super::logs::Uploads;
use crate::invariants::liveness::Progress;
use crate::invariants::remote_retention::Prefix;
use crate::world::{MachineIndex, SECOND, World};

/// How long the end of a run waits for the backlog. Local retention is checked only every few seconds.
const CATCH_UP_TIME: u64 = 20 * SECOND;
/// How long other clients get to catch up after the bucket has recovered.
const READING_TIME: u64 = 5 * SECOND;
/// Remote segments expire all the time, so only those count that have expired this long ago.
const EXPIRY_DELAY_MS: i64 = 3000;

impl World {
    /// Whether the run may end. Reports a violation if the backlog stays.
    pub fn has_tiering_caught_up(&mut self) -> bool {
        if !self.model.tiered.is_used {
            return true;
        }
        if self.now < self.bucket.calm_from() + READING_TIME {
            return false;
        }
        let since = *self.model.tiered.awaited_since.get_or_insert(self.now);
        let Err(text) = self.check_backlog() else { return true };
        if self.now > since + CATCH_UP_TIME {
            self.model.violation(format!("tiered storage does not catch up: {text}"));
        }
        false
    }

    fn check_backlog(&self) -> Result<(), String> {
        let tiered = &self.model.tiered;
        for key in self.bucket.objects.keys().filter(|key| !self.bucket.deleted.contains(*key)) {
            let id = parsed(key).partition;
            let topic = &tiered.topics[&id.topic_id];
            // If all brokers that see a deletion crash before they have recorded it, the objects stay. That a topic is
            // unknown is no reason to delete them.
            let is_deletion_known = tiered.segments.deleted_partitions.contains(&id)
                || tiered.deletion_witnesses.iter().any(|(partition, _)| *partition == id);
            // The removal may have ended before a late upload. Only its own node then records the deletion again.
            let late_uploader = tiered.late_uploads.get(&parsed(key).segment_id);
            let is_forgotten =
                late_uploader.is_some_and(|machine| !tiered.deletion_witnesses.contains(&(id, *machine)));
            if is_deletion_known && !is_forgotten {
                return Err(format!("{key} is left of the deleted {topic:?}"));
            }
        }
        let is_unfinished = |(id, segment): &(&TopicIdPartition, &RemoteSegment)| {
            segment.state == SegmentState::DeleteStarted && self.is_tiered_and_intact(id)
        };
        if let Some((id, segment)) = tiered.segments.all().find(is_unfinished) {
            return Err(format!("{id} still has {segment:?}"));
        }
        // A fetch returns the records of only one remote segment, so readers need longer.
        for client in &self.clients {
            if let Progress::Stuck(why) = client.program.progress(&self.model) {
                return Err(format!("{} is stuck: {why}", client.program.name()));
            }
        }
        for id in tiered.partitions().filter(|id| self.is_tiered_and_intact(id)) {
            self.check_partition_backlog(id).map_err(|text| format!("{id}: {text}"))?;
        }
        Ok(())
    }

    fn check_partition_backlog(&self, id: TopicIdPartition) -> Result<(), String> {
        let (leader, status) = self.acting_leader(id).ok_or("it has no leader")?;
        let log = self.replica_log(leader, &id).ok_or("its leader is offline")?;
        let open = log.producers().entries().filter_map(|(_, entry)| entry.current_transaction_first_offset);
        let stable_end = open.fold(status.high_watermark, Ord::min).0;
        let mut remote_end = log.first_segment_base().0;
        let copies = self.model.tiered.topics[&id.topic_id].copies;
        if copies {
            let bases = self.local_segments(leader, log).into_iter().map(|(base, _)| base);
            remote_end = bases.filter(|base| *base <= stable_end).fold(remote_end, i64::max);
        }
        let offsets = log.start_offset().0..remote_end;
        if let Some(offset) = self.remote_records(&id, log, offsets.clone(), Uploads::Readable).missing {
            return Err(format!(
                "the bucket lacks offset {offset}, and should have {offsets:?} of node {leader}"
            ));
        }
        if copies {
            for (machine, log) in self.logs_of(id) {
                self.check_local_retention(machine, id, log, remote_end)?;
            }
        }
        self.check_remote_retention(leader, id, log)?;
        self.check_common_lineage(id, log)?;
        self.check_last_read(id, log)
    }

    fn check_local_retention(
        &self,
        machine: MachineIndex,
        id: TopicIdPartition,
        log: &Log,
        remote_end: i64,
    ) -> Result<(), String> {
        let local = self.local_segments(machine, log);
        let [(base, bytes), (next_base, _), ..] = local.as_slice() else { return Ok(()) };
        let newest_ms = Batches::new(bytes).flatten().map(|batch| batch.max_timestamp()).max();
        let wall_ms = self.expiry_ms(machine);
        let prefix = Prefix {
            age_ms: wall_ms - newest_ms.unwrap_or(wall_ms),
            bytes_after: log.size() as i64 - bytes.len() as i64,
        };
        let retention = self.model.tiered.topics[&id.topic_id].local_retention;
        if *next_base <= remote_end && retention.expires(prefix) {
            return Err(format!(
                "node {machine} keeps the local segment {base}, with {prefix:?} and {retention:?}"
            ));
        }
        Ok(())
    }

    fn check_remote_retention(
        &self,
        leader: MachineIndex,
        id: TopicIdPartition,
        log: &Log,
    ) -> Result<(), String> {
        let retention = self.model.tiered.topics[&id.topic_id].retention;
        let start = log.start_offset();
        let all = self.model.tiered.segments.of(&id).iter().map(|known| &known.segment);
        let readable: Vec<_> = all.filter(|segment| segment.state == SegmentState::CopyFinished).collect();
        if let Some(segment) = readable.iter().find(|segment| segment.end_offset < start) {
            return Err(format!("the log starts at {start}, after {segment:?}"));
        }
        if !self.model.tiered.topics[&id.topic_id].is_enabled {
            return Ok(());
        }
        let uncounted_bytes = overlapping_bytes(log, &readable);
        let has_expired = |segment: &&&RemoteSegment| {
            retention.expires(Prefix {
                age_ms: self.expiry_ms(leader) - segment.max_timestamp_ms - EXPIRY_DELAY_MS,
                bytes_after: self.bytes_from(leader, &id, log, segment.end_offset.0 + 1) - uncounted_bytes,
            })
        };
        // Segments overlap after a change of the leader, and some may be of another lineage.
        let is_needed = |segment: &&RemoteSegment| {
            let last_epoch = segment.epochs.last().map(|(epoch, _)| *epoch);
            segment.start_offset <= start
                && segment.end_offset < log.end_offset()
                && log.epochs().epoch_of(segment.end_offset) == last_epoch
        };
        let first: Vec<_> = readable.into_iter().filter(is_needed).collect();
        if !first.is_empty() && first.iter().filter(has_expired).count() == first.len() {
            return Err(format!("{retention:?} does not remove {first:?}"));
        }
        Ok(())
    }

    fn check_last_read(&self, id: TopicIdPartition, log: &Log) -> Result<(), String> {
        if !self.model.is_live(id.topic_id) {
            return Ok(());
        }
        let batches = self.model.tiered.last_reads.get(&id).ok_or("it cannot be read from its start")?;
        let is_foreign = |(offset, epoch): &&(_, _)| {
            *offset >= log.start_offset() && log.epochs().epoch_of(*offset) != Some(*epoch)
        };
        match batches.iter().find(is_foreign) {
            Some(batch) => {
                Err(format!("a consumer got {batch:?}, but the log has {:?}", log.epochs().entries()))
            }
            None => Ok(()),
        }
    }
}

/// The size of the log's remote segments that overlap an earlier one or the local records, or that an unclean election
/// has cut. Their share of the log is unknown to the leader, so `retention.bytes` counts them as empty.
fn overlapping_bytes(log: &Log, readable: &[&RemoteSegment]) -> i64 {
    let is_of_log =
        |segment: &RemoteSegment, offset| epoch_at(segment, offset) == log.epochs().epoch_of(offset);
    let mut segments = readable.to_vec();
    segments.retain(|segment| is_of_log(segment, segment.start_offset.max(log.start_offset())));
    segments.sort_by_key(|segment| segment.start_offset);
    let local_start = log.local_start_offset();
    let mut covered_end = Offset::ZERO;
    let mut bytes = 0;
    for segment in segments {
        let end = segment.end_offset.plus(1);
        if end <= covered_end || segment.start_offset >= local_start {
            continue;
        }
        let is_cut = !is_of_log(segment, segment.end_offset);
        if segment.start_offset < covered_end || end > local_start || is_cut {
            bytes += i64::from(segment.size);
        }
        if !is_cut {
            covered_end = end;
        }
    }
    bytes
}
