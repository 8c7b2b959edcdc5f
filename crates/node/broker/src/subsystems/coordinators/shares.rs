//! The code of a shard that is specific to share coordinators. It translates requests and replies, and prunes the logs.

use coordinator::share::{Prune, Reply, ShareConfig, ShareCoordinator};
use protocol::Response;
use records::{Codec, Compression};

use super::partition::CoordinatorSet;
use super::{Coordinators, HostedCoordinator, Outgoing};
use crate::cluster::Cluster;
use crate::partitions::Slot;
use crate::subsystems::logs::OpenLogs;

pub(super) fn configure(set: &mut CoordinatorSet<ShareCoordinator>, cluster: &Cluster) {
    set.config = ShareConfig {
        write_timeout_ms: cluster.number("share.coordinator.write.timeout.ms"),
        updates_per_snapshot: cluster.number("share.coordinator.snapshot.update.records.per.snapshot")
            as usize,
        cold_snapshot_interval_ms: cluster.number("share.coordinator.cold.partition.snapshot.interval.ms"),
        prune_interval_ms: cluster.number("share.coordinator.state.topic.prune.interval.ms"),
    };
    let codec = u8::try_from(cluster.number("share.coordinator.state.topic.compression.codec"));
    set.compression = codec.ok().and_then(Codec::from_id).map_or(Compression::NONE, Compression::new);
}

impl HostedCoordinator for ShareCoordinator {
    type ReplyOptions = ();

    const SUBJECT: &'static str = "share partitions";
    // A leader must not build on acknowledgements that the next coordinator may have lost.
    const MAY_LOAD_UNCOMMITTED: bool = false;

    fn set(coordinators: &mut Coordinators) -> &mut CoordinatorSet<ShareCoordinator> {
        &mut coordinators.shares
    }

    fn response(reply: Reply) -> Response {
        reply.to_response()
    }

    fn outgoing(prune: Prune) -> Outgoing {
        Outgoing::Prune(prune)
    }
}

impl Coordinators {
    /// A coordinator that is still loading looks for deleted topics by itself when it has finished.
    pub fn loaded_share_slots(&self) -> Vec<Slot> {
        let loaded = self.shares.partitions.iter().filter(|(_, partition)| partition.is_loaded());
        loaded.map(|(slot, _)| *slot).collect()
    }
}

pub(crate) fn prune(logs: &mut OpenLogs, slot: Slot, Prune { before, needs }: Prune) {
    let Some(partition) = logs.partitions.at_mut(slot) else { return };
    let (log, high_watermark) = (&mut partition.log, partition.replica.high_watermark());
    // A failure needs no handling, because the next message asks for the same records.
    let is_pruned =
        log.flushed_offset() >= needs && log.stored.delete_records(before, high_watermark).unwrap_or(false);
    if log.flushed_offset() < log.log_end_offset() {
        logs.request_flush(slot);
    }
    if is_pruned {
        logs.partitions.mark_changed(slot);
    }
}
