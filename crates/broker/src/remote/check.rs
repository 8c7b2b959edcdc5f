//! Brings a local log into line with its remote segments: what local retention may delete, and on the leader the log
//! start offset.

use actor::cluster_event::EventKind;
use actor::event::Level;
use storage::Retention;
use tiering::{LeaderView, METADATA_TOPIC};
use types::{Offset, TopicIdPartition};

use super::tracked::{Tracked, lineage};
use crate::partition::Partition;
use crate::partitions::Slot;
use crate::shard::{Shard, Turn};

/// `tracked.chain` must be up to date.
pub(super) fn leader_view<'a>(tracked: &'a Tracked, partition: &'a Partition, now_ms: i64) -> LeaderView<'a> {
    let log = &partition.log.stored;
    let config = log.config();
    let retention = match config.delete {
        true => Retention { ms: config.retention_ms, bytes: config.retention_bytes },
        false => Retention { ms: -1, bytes: -1 },
    };
    LeaderView {
        remote: &tracked.remote,
        chain: &tracked.chain,
        lineage: lineage(log),
        start_offset: log.start_offset(),
        local_start_offset: log.local_start_offset(),
        retention,
        now_ms,
    }
}

impl Tracked {
    /// Tells the log how much of it is uploaded.
    pub(super) fn update_log(&mut self, log: &mut storage::Log) {
        self.update_chain(log);
        log.set_uploaded_end(self.chain.uploaded_end(log.local_start_offset()));
    }
}

impl Shard {
    /// Called when a partition has changed. Its leader uploads a segment as soon as it is closed and stable.
    #[inline]
    pub(crate) fn look_for_upload(&mut self, slot: Slot) {
        if let Some(partition) = self.partitions.at(slot)
            && partition.log.stored.is_tiered()
            && partition.replica.is_leader()
            && !partition.config.remote_log_copy_disable
            && partition.log.stored.next_upload_end(partition.last_stable_offset()).is_some()
        {
            self.remote.due.insert(partition.id);
        }
    }

    pub(super) fn check_tiered_partition(&mut self, turn: &mut Turn, id: TopicIdPartition) {
        let is_ready_leader = self.remote.leader_round(&id).is_some();
        let Some(tracked) = self.remote.partitions.get_mut(&id) else { return };
        if !tracked.needs_check || !tracked.is_loaded || tracked.leadership.is_some() && !is_ready_leader {
            return;
        }
        tracked.needs_check = false;
        if let Some(leadership) = &mut tracked.leadership {
            leadership.expiry.may_have_work = true;
        }
        let Some(slot) = self.partitions.slot(&id) else { return };
        let Some(partition) = self.partitions.at_mut(slot) else { return };
        let log = &mut partition.log.stored;
        if partition.offline || !log.is_tiered() {
            return;
        }
        let missing = lineage(log).missing_epochs(&tracked.remote, log.start_offset());
        if !missing.is_empty() {
            log.prepend_epochs(&missing);
        }
        tracked.rebuild_chain(log);
        tracked.update_log(log);
        if is_ready_leader && !leader_view(tracked, partition, turn.now.wall_ms).is_outdated() {
            self.skip_missing_records(turn, slot);
            self.expire_records(turn, slot);
        }
        self.apply_retention_to(turn, slot);
    }

    /// Raises a log start offset below which nothing exists. A replica has such an offset if it has missed a deletion of
    /// its former leader, or has restarted from an old checkpoint.
    fn skip_missing_records(&mut self, turn: &mut Turn, slot: Slot) {
        let Some(partition) = self.partitions.at(slot) else { return };
        let Some(tracked) = self.remote.partitions.get(&partition.id) else { return };
        let view = leader_view(tracked, partition, turn.now.wall_ms);
        let first = view.first_existing_offset();
        let had_records = view.lineage.epochs.first().is_some_and(|entry| entry.1 < first);
        if first > view.start_offset && had_records && first > tracked.remote.deleted_end() {
            let text = format!(
                "{}: no local or remote segment has the offsets {} to {}, so the log now starts at {first}. Unless they \
                 were deleted just before the topic was tiered, {METADATA_TOPIC} has lost records: `barnabas \
                 tiered-storage verify` lists the objects that it does not know",
                partition.name(),
                view.start_offset.max(tracked.remote.deleted_end()),
                first.plus(-1)
            );
            turn.report(EventKind::CommittedRecordsTruncated, text);
        }
        self.raise_log_start(slot, first);
    }

    fn expire_records(&mut self, turn: &mut Turn, slot: Slot) {
        let Some(partition) = self.partitions.at_mut(slot) else { return };
        let Some(tracked) = self.remote.partitions.get_mut(&partition.id) else { return };
        let local = match partition.log.stored.segment_summaries() {
            Ok(local) => local,
            Err(error) => return self.on_log_error(turn, slot, &error),
        };
        tracked.update_chain(&partition.log.stored);
        let view = leader_view(tracked, partition, turn.now.wall_ms);
        let start = view.retained_start(&local, partition.replica.high_watermark());
        let name = partition.name();
        if self.raise_log_start(slot, start) {
            turn.log(Level::Info, format!("{name}: retention moved the log start offset to {start}"));
        }
    }

    /// Returns true if the offset has moved.
    fn raise_log_start(&mut self, slot: Slot, start: Offset) -> bool {
        let Some(partition) = self.partitions.at_mut(slot) else { return false };
        let high_watermark = partition.replica.high_watermark();
        let has_moved = partition.log.stored.delete_records(start, high_watermark).unwrap_or(false);
        if has_moved {
            self.partitions.mark_changed(slot);
            self.flush_deleted_records(slot);
        }
        has_moved
    }
}
