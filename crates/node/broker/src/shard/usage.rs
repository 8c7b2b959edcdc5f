//! Tells the other shards what this one uses under the limits of the node, so that one shard can use all of a limit
//! (docs/internals/decisions/0037-limits-belong-to-the-node.md).

use actor::event::ShardId;
use actor::message::{Message, NodeResource, Transfer};

use crate::cluster::Cluster;
use crate::handlers::Broker;
use crate::runtime::{NodeThrottle, Turn};

/// Memory is reported in steps, so that small batches cause no messages. All shards together leave less than this
/// unreported.
const UNREPORTED_BYTES_MAX: usize = 8 << 20;

/// The amounts that the other shards know of.
#[derive(Default)]
pub(super) struct ReportedUsage([usize; 5]);

/// Called at the end of each turn.
pub(super) fn report_usage(broker: &Broker, turn: &mut Turn, reported: &mut ReportedUsage) {
    let shards = usize::from(broker.cluster.node.shards);
    if shards <= 1 {
        return;
    }
    let step = UNREPORTED_BYTES_MAX / shards;
    let usage = [
        (NodeResource::TransactionBytes, broker.transactions.waiting_bytes() / step * step),
        (NodeResource::ValidationBytes, broker.validation.waiting_bytes() / step * step),
        (NodeResource::FetchSessions, broker.fetches.session_count()),
        (NodeResource::ShareSessions, broker.shares.session_count()),
        (NodeResource::RemoteCache, broker.remote.uses_cache().into()),
    ];
    for (&(resource, amount), reported) in usage.iter().zip(&mut reported.0) {
        if amount != *reported {
            *reported = amount;
            send_to_others(&broker.cluster, turn, || Message::Usage(resource, amount));
        }
    }
}

pub(super) fn report_transfers(broker: &mut Broker, turn: &mut Turn) {
    use Transfer::{BetweenDirectories, Download, FromLeaders, ToFollowers, Upload};
    for transfer in [ToFollowers, FromLeaders, BetweenDirectories, Upload, Download] {
        let bytes = throttle(broker, transfer).map_or(0, NodeThrottle::take_unreported_bytes);
        if bytes > 0 {
            send_to_others(&broker.cluster, turn, || Message::Transferred(transfer, bytes));
        }
    }
}

/// `None` for tiered storage on a shard that does not use it.
pub(super) fn throttle(broker: &mut Broker, transfer: Transfer) -> Option<&mut NodeThrottle> {
    match transfer {
        Transfer::ToFollowers => Some(broker.replication.leader_throttle()),
        Transfer::FromLeaders => Some(broker.replication.follower_throttle()),
        Transfer::BetweenDirectories => Some(broker.logs.move_throttle()),
        Transfer::Upload => broker.remote.copy_throttle(),
        Transfer::Download => broker.remote.fetch_throttle(),
    }
}

fn send_to_others(cluster: &Cluster, turn: &mut Turn, message: impl Fn() -> Message) {
    for other in (0..cluster.node.shards).map(ShardId) {
        if other != cluster.shard {
            turn.send(other, message());
        }
    }
}
