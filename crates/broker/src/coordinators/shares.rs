//! The code of a shard that is specific to share coordinators. It translates requests and replies, and prunes the logs.

use actor::message::RequestContext;
use coordinator::share::{Command, Prune, Reply, ShareConfig, ShareCoordinator};
use protocol::{Request, Response};
use records::{Codec, Compression};
use types::TopicIdPartition;

use super::partition::CoordinatorSet;
use super::{Coordinators, HostedCoordinator};
use crate::cluster::Cluster;
use crate::partitions::Slot;
use crate::shard::{Origin, Shard, Turn};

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

    fn send(shard: &mut Shard, _turn: &mut Turn, slot: Slot, Prune { before, needs }: Prune) {
        let Some(partition) = shard.partitions.at_mut(slot) else { return };
        let (log, high_watermark) = (&mut partition.log, partition.replica.high_watermark());
        // A failure needs no handling, because the next message asks for the same records.
        let is_pruned = log.flushed_offset() >= needs
            && log.stored.delete_records(before, high_watermark).unwrap_or(false);
        if log.flushed_offset() < log.log_end_offset() {
            let directory = partition.directory;
            shard.logs.disk.request_flush(directory, slot);
        }
        if is_pruned {
            shard.partitions.mark_changed(slot);
        }
    }
}

impl Shard {
    /// Runs a request on the share coordinator of one of this shard's partitions.
    pub(crate) fn run_share_state_request(
        &mut self,
        turn: &mut Turn,
        origin: Origin,
        partition: &TopicIdPartition,
        context: &RequestContext,
        request: &Request,
    ) {
        let command = Command::from_request(request).expect("it is a request to a share coordinator");
        self.run_command::<ShareCoordinator>(turn, (origin, ()), partition, context, &command);
    }

    /// A coordinator that is still loading does this when it has finished.
    pub(super) fn remove_share_states_of_deleted_topics(&mut self, turn: &mut Turn) {
        let loaded =
            self.coordinators.shares.partitions.iter().filter(|(_, partition)| partition.is_loaded());
        for slot in loaded.map(|(slot, _)| *slot).collect::<Vec<Slot>>() {
            self.drive::<ShareCoordinator>(turn, slot, ShareCoordinator::on_topics_deleted);
        }
    }
}
