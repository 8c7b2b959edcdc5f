//! Brings a local log into line with its remote segments: what local retention may delete, and on the leader the log
//! start offset.

use std::ops::Range;

use actor::event::Level;
use storage::{Retention, SegmentSummary};
use tiering::{LeaderView, METADATA_TOPIC};
use types::{Offset, TopicIdPartition};

use super::Remote;
use super::status::Activity;
use super::tracked::{Tracked, lineage};
use crate::partitions::{Partition, Partitions, Slot};
use crate::runtime::Turn;
use crate::subsystems::logs::{TieredLogs, TieredPartition};

/// `tracked.chain` must be up to date.
pub(super) fn leader_view<'a>(tracked: &'a Tracked, partition: &'a Partition) -> LeaderView<'a> {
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
        epoch_of_copy: partition.mirror.map(|_| partition.replica.leader_epoch),
    }
}

impl Tracked {
    /// Tells the log how much of it is uploaded. A leader uploads again what only a partial segment has, so that new
    /// replicas find a segment to start from. A follower cannot wait for that, because Kafka's leaders do not.
    pub(super) fn update_log(&mut self, partition: &mut TieredPartition) {
        let log = &partition.log.stored;
        self.update_chain(log);
        let from = log.local_start_offset();
        let leads = self.leadership.is_some();
        let end = if leads { self.chain.uploaded_end(from) } else { self.chain.readable_end(from) };
        partition.set_uploaded_end(end);
    }
}

impl Remote {
    /// Called when a partition has changed. Its leader uploads a segment as soon as it is closed and stable, unless
    /// the topic has a copy lag.
    #[inline]
    pub fn look_for_upload(&mut self, partitions: &Partitions, slot: Slot) {
        if let Some(partition) = partitions.at(slot)
            && partition.log.stored.is_tiered()
            && partition.replica.is_leader()
            && !partition.config.remote_log_copy_disable
            && partition.log.stored.next_upload_end(partition.last_stable_offset()).is_some()
        {
            self.due.insert(partition.id);
        }
    }

    pub fn check_partition(&mut self, turn: &mut Turn, logs: &mut TieredLogs, id: TopicIdPartition) {
        self.report_missing_store(turn, logs.partitions(), id);
        let is_ready_leader = self.leader_round(&id).is_some();
        let Some(tracked) = self.partitions.get_mut(&id) else { return };
        if !tracked.needs_check || !tracked.is_loaded || tracked.leadership.is_some() && !is_ready_leader {
            return;
        }
        tracked.needs_check = false;
        if let Some(leadership) = &mut tracked.leadership {
            leadership.expiry.may_have_work = true;
        }
        let Some(slot) = logs.partitions().slot(&id) else { return };
        let Some(mut partition) = logs.at_mut(slot) else { return };
        let log = &partition.log.stored;
        if partition.offline || !log.is_tiered() {
            return tracked.problems.clear(Activity::Gap);
        }
        // Only synced segments are uploaded. After a crash, nothing else syncs the closed ones until the next roll.
        let needs_flush = log.synced_offset() < log.active_segment_base();
        let missing = lineage(log).missing_epochs(&tracked.remote, log.start_offset());
        if !missing.is_empty() {
            partition.prepend_epochs(&missing);
        }
        tracked.rebuild_chain(&partition.log.stored);
        tracked.update_log(&mut partition);
        if is_ready_leader && let Err(error) = partition.review_copy_lag(turn.now.wall_ms) {
            return logs.fail_directory_or_log(turn, slot, &error);
        }
        let may_expire = is_ready_leader && !leader_view(tracked, &partition).is_outdated();
        if needs_flush {
            logs.request_flush(slot);
        }
        if may_expire {
            self.skip_deleted_records(logs, slot);
            self.expire_records(turn, logs, slot);
            self.report_gap(turn, logs.partitions(), slot);
        }
        logs.apply_retention_to(turn, slot);
    }

    /// A follower or an idle leader never calls the store, so the mistake would show only when consumers need it.
    fn report_missing_store(&mut self, turn: &mut Turn, partitions: &Partitions, id: TopicIdPartition) {
        if self.settings().has_store {
            return;
        }
        if partitions.get(&id).is_some_and(|partition| partition.log.stored.is_tiered()) {
            let text = "the topic is tiered, but this broker has no object store, so it can neither upload segments \
                        nor read remote records: set barnabas.remote.url as on the other nodes, and restart it";
            self.report_problem(turn, &id, Activity::Configuration, text.to_owned());
        } else if let Some(tracked) = self.partitions.get_mut(&id) {
            tracked.problems.clear(Activity::Configuration);
        }
    }

    /// Catches up with deletions that this replica has missed as a follower, or has forgotten in a crash.
    fn skip_deleted_records(&mut self, logs: &mut TieredLogs, slot: Slot) {
        let Some(partition) = logs.partitions().at(slot) else { return };
        let Some(tracked) = self.partitions.get(&partition.id) else {
            debug_assert!(false, "only a tracked partition is checked");
            return;
        };
        let first = leader_view(tracked, partition).first_existing_offset();
        let is_unrecorded = partition.log.stored.is_start_unrecorded();
        let start = if is_unrecorded { first } else { first.min(tracked.remote.deleted_end()) };
        self.raise_log_start(logs, slot, start);
    }

    /// A gap that no deletion explains is lost metadata. The log start offset stays, or consumers would skip the records,
    /// and the objects would be deleted if the metadata came back.
    fn report_gap(&mut self, turn: &mut Turn, partitions: &Partitions, slot: Slot) {
        let Some(partition) = partitions.at(slot) else { return };
        let Some(tracked) = self.partitions.get_mut(&partition.id) else { return };
        tracked.update_chain(&partition.log.stored);
        let Some(gap) = leader_view(tracked, partition).first_gap() else {
            return tracked.problems.clear(Activity::Gap);
        };
        let text = format!(
            "{METADATA_TOPIC} lists no segment for the offsets {} to {}, so consumers cannot read them. If that topic \
             cannot be repaired, delete the records before offset {}",
            gap.start,
            gap.end.plus(-1),
            gap.end
        );
        self.report_problem(turn, &partition.id, Activity::Gap, text);
    }

    fn expire_records(&mut self, turn: &mut Turn, logs: &mut TieredLogs, slot: Slot) {
        let expiry_ms = logs.cluster().clock.expiry_ms(turn.now);
        let Some(mut partition) = logs.at_mut(slot) else { return };
        let Some(tracked) = self.partitions.get_mut(&partition.id) else {
            debug_assert!(false, "only a tracked partition is checked");
            return;
        };
        let local = match partition.segment_summaries() {
            Ok(local) => local,
            Err(error) => return logs.fail_directory_or_log(turn, slot, &error),
        };
        tracked.update_chain(&partition.log.stored);
        let view = leader_view(tracked, &partition);
        let mut retained = view.retained_start(&local, partition.replica.high_watermark(), expiry_ms);
        let before = view.start_offset;
        let by_size_only = LeaderView { retention: Retention { ms: -1, ..view.retention }, ..view };
        let after_size = match retained > before {
            true => by_size_only.retained_start(&local, partition.replica.high_watermark(), expiry_ms),
            false => before,
        };
        if partition.config.keeps_backfills && after_size < retained {
            let since_ms = expiry_ms.saturating_sub(view.retention.ms);
            let remote = tracked.first_upload_since(after_size..retained, since_ms);
            let local = partition.log.stored.first_backfill_below(retained, turn.now.wall_ms, expiry_ms);
            retained = remote.into_iter().chain(local).min().map_or(retained, |kept| kept.max(after_size));
        }
        let view = leader_view(tracked, &partition);
        let newest_ms = newest_timestamp(&view, &local, after_size..retained);
        let start =
            retained.max(partition.log.stored.start_after_lost_segment(partition.replica.high_watermark()));
        let name = partition.name();
        if !self.raise_log_start(logs, slot, start) {
            return;
        }
        if start > retained {
            let text = format!(
                "{name}: the log start offset moved to {start}, because the first segment has no records left"
            );
            turn.log(Level::Warning, text);
        } else {
            turn.log(Level::Info, format!("{name}: retention moved the log start offset to {start}"));
            logs.note_retention(turn, slot, before, after_size, newest_ms);
        }
    }

    /// Returns true if the offset has moved.
    fn raise_log_start(&mut self, logs: &mut TieredLogs, slot: Slot, start: Offset) -> bool {
        let has_moved = logs.raise_log_start(slot, start);
        if has_moved && let Some(partition) = logs.partitions().at(slot) {
            self.lookups.wake(&partition.id);
        }
        has_moved
    }
}

/// The largest timestamp of the remote and local segments that have these offsets.
fn newest_timestamp(view: &LeaderView<'_>, local: &[SegmentSummary], offsets: Range<Offset>) -> Option<i64> {
    if offsets.is_empty() {
        return None;
    }
    let remote_end = offsets.end.min(view.local_start_offset);
    let links =
        view.chain.all_links_from(offsets.start).into_iter().take_while(|link| link.from < remote_end);
    let remote = links.map(|link| view.remote.segments()[link.index].max_timestamp_ms);
    let local = local.iter().filter(|segment| segment.end > offsets.start && segment.base < offsets.end);
    remote.chain(local.map(|segment| segment.max_timestamp_ms)).max()
}
