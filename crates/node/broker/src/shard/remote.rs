//! Runs tiered storage at the end of a turn, and passes on what it needs from the controller, replication and other shards.

use actor::message::RequestContext;
use protocol::Str;
use tiering::METADATA_TOPIC;
use types::TopicIdPartition;

use crate::handlers::Broker;
use crate::runtime::{LocalPart, Turn};

/// Returns true if it may have changed partitions or completed requests. Work that follows from it waits for the next
/// turn, so that a long replay does not hold up other requests.
pub(super) fn run_remote(broker: &mut Broker, turn: &mut Turn) -> bool {
    if broker.remote.is_round_due(turn.now.monotonic_us) {
        if broker.remote.lacks_metadata_topic(&broker.partitions) {
            let context = RequestContext::for_own_request(0);
            let topics = [Str::from_static(METADATA_TOPIC)];
            broker.controller.create_topics(turn, &broker.cluster, context, &topics);
        }
        broker.remote.begin_round(turn, &broker.cluster, &broker.partitions);
    }
    let logs = &mut broker.logs.tiered_logs(&broker.cluster, &mut broker.partitions);
    let mut has_progress = broker.remote.handle_results(turn, logs);
    for id in broker.remote.take_due() {
        has_progress = true;
        advance_tracked(broker, turn, id);
    }
    has_progress |= broker.remote.has_ready_lookups();
    let logs = &mut broker.logs.tiered_logs(&broker.cluster, &mut broker.partitions);
    for (origin, reply) in broker.remote.run_lookups(turn, logs) {
        has_progress = true;
        broker.reply_part(turn, origin, reply);
    }
    for rpc in broker.remote.poll_rpcs(turn, &broker.cluster) {
        has_progress = true;
        if let Some(LocalPart { to, id, part }) = broker.remote.route_rpc(turn, &broker.cluster, rpc) {
            broker.send_part(turn, to, id, part);
        }
    }
    broker.remote.send_queued_rpcs(turn, &broker.cluster);
    broker.remote.exchange_permits(turn, &broker.cluster);
    has_progress
}

fn advance_tracked(broker: &mut Broker, turn: &mut Turn, id: TopicIdPartition) {
    let logs = &mut broker.logs.tiered_logs(&broker.cluster, &mut broker.partitions);
    broker.remote.check_partition(turn, logs, id);
    if let Some(start) =
        broker.remote.start_from_remote_segment(turn, &broker.cluster, &broker.partitions, id)
    {
        let logs = &mut broker.logs.log_directories(&broker.cluster, &mut broker.partitions);
        broker.replication.on_replica_start(turn, logs, &mut broker.remote, start);
    }
    let logs = &mut broker.logs.tiered_logs(&broker.cluster, &mut broker.partitions);
    broker.remote.advance_copy(turn, logs, id);
    broker.remote.advance_expiry(turn, &broker.cluster, &broker.partitions, id);
}
