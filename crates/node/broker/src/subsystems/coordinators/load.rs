//! Loads a coordinator when this node becomes the leader of its partition. The log is replayed one piece per turn, so
//! that a long log does not block the shard's other clients. Until the replay is complete, requests are rejected and
//! clients retry.

use actor::event::Level;
use bytes::Bytes;
use coordinator::group::GroupCoordinator;
use coordinator::runtime::{Coordinator, ReplayRecord};
use coordinator::share::ShareCoordinator;
use coordinator::transaction::TransactionCoordinator;
use records::control::ControlType;
use records::{Batch, Batches};
use storage::ReadError;
use types::Offset;

use super::partition::{CoordinatorPartition, Loading};
use super::producer_ids::ProducerIds;
use super::{Coordinators, HostedCoordinator};
use crate::cluster::InternalTopic;
use crate::partitions::{Partitions, Slot};
use crate::runtime::Turn;
use crate::subsystems::logs::OpenLogs;

/// How long to wait before retrying a read that failed for lack of a file descriptor, or that awaits a repair.
const RETRY_MS: i64 = 200;
/// The largest size of one decompressed batch.
const BATCH_BYTES_MAX: usize = 100 << 20;

impl Coordinators {
    /// Creates the coordinator of a partition that this shard has begun to lead, if its topic has coordinators.
    pub fn begin_loading(
        &mut self,
        turn: &Turn,
        partitions: &Partitions,
        producer_ids: &mut ProducerIds,
        slot: Slot,
    ) {
        let Some(partition) = partitions.at(slot) else { return };
        match InternalTopic::from_name(&partition.topic) {
            Some(InternalTopic::ConsumerOffsets) => {
                self.begin_coordinator::<GroupCoordinator>(turn, partitions, slot)
            }
            Some(InternalTopic::TransactionState) => {
                producer_ids.prefetch();
                self.begin_coordinator::<TransactionCoordinator>(turn, partitions, slot);
            }
            Some(InternalTopic::ShareGroupState) => {
                self.begin_coordinator::<ShareCoordinator>(turn, partitions, slot)
            }
            None => {}
        }
    }

    /// Starts loading the coordinator of a partition that this shard has just become the leader of.
    fn begin_coordinator<C: HostedCoordinator>(&mut self, turn: &Turn, partitions: &Partitions, slot: Slot) {
        let Some(led) = partitions.at(slot) else { return };
        debug_assert!(led.replica.is_leader(), "only the leader has a coordinator");
        let partition = CoordinatorPartition {
            coordinator: C::default(),
            loading: Loading::Replaying(led.log.log_start_offset()),
            leader_epoch: led.replica.leader_epoch,
            began_us: turn.now.monotonic_us,
            next_piece_us: 0,
            writes: Default::default(),
        };
        let set = C::set(self);
        debug_assert!(!set.partitions.contains_key(&slot), "the earlier coordinator was abandoned");
        set.partitions.insert(slot, partition);
        set.is_changed = true;
    }

    /// The coordinators that can replay another piece of their log now, and where that piece begins.
    pub fn due_pieces<C: HostedCoordinator>(&mut self, turn: &Turn) -> Vec<(Slot, Offset)> {
        let replaying = |(slot, partition): (&Slot, &CoordinatorPartition<C>)| match partition.loading {
            Loading::Replaying(from) => {
                (partition.next_piece_us <= turn.now.monotonic_us).then_some((*slot, from))
            }
            Loading::AwaitingCommit | Loading::Loaded => None,
        };
        let partitions = &C::set(self).partitions;
        partitions.iter().filter_map(replaying).collect()
    }

    /// Returns whether it has reached the end of the log.
    pub fn load_piece<C: HostedCoordinator>(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        slot: Slot,
        from: Offset,
    ) -> bool {
        C::set(self).is_changed = true;
        let piece_bytes = logs.cluster.node.limits.coordinator_load_bytes;
        let piece = logs.with_files(turn, slot, |partition| {
            let end = partition.log.log_end_offset();
            if from < end { partition.log.read_bytes(from, piece_bytes) } else { Ok(Bytes::new()) }
        });
        let (Some(piece), Some(partition)) = (piece, logs.partitions.at(slot)) else { return false };
        let end = partition.log.log_end_offset();
        let set = C::set(self);
        let Some(loaded) = set.partitions.get_mut(&slot) else {
            debug_assert!(false, "a due piece has a coordinator");
            return false;
        };
        debug_assert!(loaded.loading == Loading::Replaying(from), "the log is replayed once, in order");
        let is_out_of_files = matches!(&piece, Err(ReadError::Storage(error)) if error.is_out_of_files());
        if is_out_of_files || matches!(piece, Err(ReadError::Damaged { .. })) {
            loaded.next_piece_us = turn.after_ms(RETRY_MS);
            return false;
        }
        let piece = piece.map_err(|error| error.to_string());
        match piece.and_then(|bytes| replay(&mut loaded.coordinator, &bytes, from)) {
            Ok((next, skipped)) => {
                if skipped > 0 {
                    let text = format!(
                        "{}: skipped {} of {} that cannot be read",
                        partition.name(),
                        text::plural(skipped, "record"),
                        C::SUBJECT
                    );
                    turn.log(Level::Warning, text);
                }
                if next >= end || next == from {
                    loaded.loading = Loading::AwaitingCommit;
                    return true;
                }
                loaded.loading = Loading::Replaying(next);
            }
            // As in Kafka, leave the partition without a coordinator, because a partially loaded coordinator would give
            // clients wrong answers.
            Err(error) => {
                let (name, subject) = (partition.name(), C::SUBJECT);
                let text = format!(
                    "{name}: the {subject} of this partition are unavailable, because their records cannot be read: {error}"
                );
                turn.log(Level::Error, text);
                set.failures.insert(partition.id, (partition.replica.leader_epoch, error));
                set.partitions.remove(&slot);
                set.is_changed = true;
            }
        }
        false
    }

    /// Finishes loading a coordinator, once the records that it replayed are committed.
    /// Returns whether this call has ended the loading.
    pub fn mark_loaded<C: HostedCoordinator>(
        &mut self,
        turn: &Turn,
        partitions: &Partitions,
        slot: Slot,
    ) -> bool {
        let set = C::set(self);
        let waiting = set.partitions.get_mut(&slot).filter(|at| at.loading == Loading::AwaitingCommit);
        let Some(partition) = waiting else { return false };
        let Some(replica) = partitions.at(slot).map(|partition| &partition.replica) else { return false };
        let must_wait = replica.has_enough_in_sync() || !C::MAY_LOAD_UNCOMMITTED;
        if !replica.has_reached_epoch_start() && must_wait {
            return false;
        }
        partition.loading = Loading::Loaded;
        set.load_us_max = set.load_us_max.max(turn.now.monotonic_us.saturating_sub(partition.began_us));
        true
    }
}

/// Replays whole batches. Returns the offset after them and the number of records that cannot be decoded. A damaged
/// batch is an error.
fn replay(
    coordinator: &mut impl Coordinator,
    bytes: &Bytes,
    from: Offset,
) -> Result<(Offset, usize), String> {
    let mut next = from;
    let mut skipped = 0;
    for batch in Batches::new(bytes) {
        // The next read begins with this message, and has the log converted.
        if next > from && matches!(batch, Err(records::BatchError::OldMagic(_))) {
            break;
        }
        let replayed = batch.map_err(|error| error.to_string()).and_then(|batch| {
            skipped += replay_batch(coordinator, &batch, from)?;
            Ok(batch.next_offset())
        });
        next = replayed.map_err(|error| format!("the batch at offset {next} is unreadable: {error}"))?;
    }
    Ok((next, skipped))
}

fn replay_batch(
    coordinator: &mut impl Coordinator,
    batch: &Batch<'_>,
    from: Offset,
) -> Result<usize, String> {
    batch.verify_crc().map_err(|error| error.to_string())?;
    let data = batch.data(BATCH_BYTES_MAX).map_err(|error| error.to_string())?;
    let data = Bytes::from(data.into_owned());
    let transaction = batch.is_transactional().then(|| batch.producer_id());
    let mut skipped = 0;
    for record in batch.records(&data) {
        let record = record.map_err(|error| error.to_string())?;
        if record.offset < from {
            continue;
        }
        let Some(key) = record.key.map(|key| data.slice_ref(key)) else { continue };
        if batch.is_control() {
            match ControlType::from_key(&key) {
                Ok(ControlType::Commit) => coordinator.on_marker(batch.producer_id(), true),
                Ok(ControlType::Abort) => coordinator.on_marker(batch.producer_id(), false),
                _ => {}
            }
            continue;
        }
        let value = record.value.map(|value| data.slice_ref(value));
        let replayed = coordinator.replay(&ReplayRecord { offset: record.offset, key, value, transaction });
        skipped += usize::from(replayed.is_err());
    }
    Ok(skipped)
}
