//! The coordinators of one kind on a shard, with the state that the shard keeps for each of them.
//!
//! Replaying (the leadership begins) -> AwaitingCommit (the whole log is read) -> Loaded.

use std::collections::{BTreeMap, VecDeque};

use coordinator::runtime::{Token, WriteId};
use records::Compression;
use storage::Marker;
use types::{LeaderEpoch, Offset, ProducerId, TopicIdPartition};

use super::HostedCoordinator;
use crate::partitions::{Appended, Slot};
use crate::runtime::Origin;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loading {
    /// The log is being replayed, and the next read starts at this offset.
    Replaying(Offset),
    /// The whole log has been read, but some of its records are not yet known to be committed. The previous leader may
    /// have replicated them only to this node, so another leader change could still remove them. Clients must not see
    /// such records.
    AwaitingCommit,
    Loaded,
}

/// A request that waits for its reply.
pub(crate) struct Waiting<ReplyOptions> {
    pub origin: Origin,
    pub options: ReplyOptions,
}

/// Records that a coordinator has written and that are not yet known to be committed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UncommittedWrite {
    pub base_offset: Offset,
    /// The offset after the last record. The write is committed when the high watermark reaches it.
    pub end_offset: Offset,
    pub content: WriteContent,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum WriteContent {
    Records(WriteId),
    /// A transaction marker. The transaction that it ends may include records written by this coordinator.
    Marker {
        producer: ProducerId,
        commit: bool,
    },
}

/// One partition of an internal topic, with its coordinator.
pub(crate) struct CoordinatorPartition<C> {
    pub coordinator: C,
    pub loading: Loading,
    /// The leader epoch in which the coordinator began. It tells the coordinator from a later one.
    pub leader_epoch: LeaderEpoch,
    /// When the coordinator started loading, in monotonic microseconds.
    pub began_us: u64,
    /// The earliest time to continue replaying the log, in monotonic microseconds. Delays the retry after a read failed
    /// for lack of file descriptors.
    pub next_piece_us: u64,
    /// The uncommitted writes, in the order of their offsets.
    pub writes: VecDeque<UncommittedWrite>,
}

impl<C> CoordinatorPartition<C> {
    pub fn is_loaded(&self) -> bool {
        self.loading == Loading::Loaded
    }
}

/// All coordinators of one kind on a shard.
pub(crate) struct CoordinatorSet<C: HostedCoordinator> {
    pub(super) config: C::Config,
    /// How the coordinators compress their batches.
    pub(super) compression: Compression,
    pub(super) partitions: BTreeMap<Slot, CoordinatorPartition<C>>,
    /// The partitions that could not be loaded, each with its leader epoch and the error.
    pub(super) failures: BTreeMap<TopicIdPartition, (LeaderEpoch, String)>,
    pub(super) waiting: BTreeMap<Token, Waiting<C::ReplyOptions>>,
    last_token: u64,
    /// The longest time that a coordinator took to load.
    pub(super) load_us_max: u64,
    /// Whether `deadline` may be out of date.
    pub(super) is_changed: bool,
    deadline: Option<u64>,
}

impl<C: HostedCoordinator> CoordinatorSet<C> {
    pub(super) fn new(config: C::Config, compression: Compression) -> CoordinatorSet<C> {
        CoordinatorSet {
            config,
            compression,
            partitions: BTreeMap::new(),
            failures: BTreeMap::new(),
            waiting: BTreeMap::new(),
            last_token: 0,
            load_us_max: 0,
            is_changed: false,
            deadline: None,
        }
    }

    pub(super) fn new_token(&mut self) -> Token {
        self.last_token += 1;
        Token(self.last_token)
    }

    /// The coordinators that have finished loading and can serve requests.
    pub(super) fn loaded(&self) -> impl Iterator<Item = &C> {
        self.partitions
            .values()
            .filter(|partition| partition.is_loaded())
            .map(|partition| &partition.coordinator)
    }

    pub(super) fn is_loading(&self, slot: Slot) -> bool {
        self.partitions.get(&slot).is_some_and(|partition| !partition.is_loaded())
    }

    /// Called when the marker that ends a transaction was appended. `Coordinator::on_marker` follows once the marker is
    /// committed.
    pub(super) fn on_marker_appended(&mut self, slot: Slot, marker: Marker, appended: &Appended) {
        if let Some(partition) = self.partitions.get_mut(&slot) {
            partition.writes.push_back(UncommittedWrite {
                base_offset: appended.base_offset,
                end_offset: appended.end_offset,
                content: WriteContent::Marker { producer: marker.producer_id, commit: marker.commit },
            });
        }
    }

    /// The earliest time at which a coordinator must be called, in monotonic microseconds. Due immediately while a log
    /// is being replayed, unless a failed read is waiting to be retried.
    pub(super) fn next_deadline(&mut self) -> Option<u64> {
        if std::mem::take(&mut self.is_changed) {
            let deadlines = self.partitions.values().filter_map(|partition| match partition.loading {
                Loading::Replaying(_) => Some(partition.next_piece_us),
                Loading::AwaitingCommit => None,
                Loading::Loaded => partition.coordinator.next_deadline(),
            });
            self.deadline = deadlines.min();
        }
        self.deadline
    }
}
