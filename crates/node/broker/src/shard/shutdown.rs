//! Shuts down a shard: its subsystems stop, and then its logs and connections are closed.

use actor::event::{Effect, ShardId};

use crate::handlers::Broker;
use crate::runtime::Turn;
use crate::subsystems::cleaner::Cleaner;

pub(super) fn on_shutdown(broker: &mut Broker, turn: &mut Turn, cleaner: &mut Cleaner) {
    if std::mem::replace(&mut broker.cluster.is_stopping, true) {
        return;
    }
    broker.replication.stop_fetchers(turn);
    broker.transactions.on_shutdown(turn);
    broker.shares.on_shutdown(turn);
    broker.remote.on_shutdown(turn);
    broker.repairs.on_shutdown(turn);
    cleaner.stop();
    broker.logs.report_retention(turn);
    broker.log_directories().close_all_logs(turn);
    broker.requests.close_connections(turn);
    if broker.cluster.shard != ShardId(0) {
        turn.effects.push(Effect::Stopped);
    }
}
