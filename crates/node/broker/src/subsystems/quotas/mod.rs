//! Client quotas in a shard. `metering` charges requests and mutes their connections. `accounts` keeps the token
//! buckets of all shards in sync. A connection without a quota bypasses this module after its first request.

mod accounts;
mod findings;
mod metering;

use std::collections::BTreeMap;

use actor::config::NodeConfig;
use actor::event::{ConnectionId, Effect, ShardId};
use actor::metrics::Metrics;
use metadata::image::MetadataImage;
use quota::{Report, Table};

use crate::cluster::Cluster;
use crate::runtime::Turn;

pub(crate) struct Quotas {
    accounts: accounts::Accounts,
    /// The connections that have a quota.
    meters: BTreeMap<ConnectionId, metering::Meter>,
}

impl Quotas {
    pub fn new(id: ShardId, node: &NodeConfig) -> Quotas {
        Quotas { accounts: accounts::Accounts::new(id, node), meters: BTreeMap::new() }
    }

    /// Applies the quotas from a new metadata image, including to connections that are already open.
    pub fn reconfigure(&mut self, turn: &mut Turn, cluster: &Cluster, old: &MetadataImage) {
        let table = Table(&cluster.image.client_quotas);
        self.accounts.report(turn);
        self.accounts.ledger.reconfigure(turn.now.monotonic_us, table);
        for (&connection, meter) in &mut self.meters {
            meter.reconfigure(turn, connection, table);
        }
        if cluster.shard == ShardId(0) {
            let rates = table.address_rates();
            if rates != Table(&old.client_quotas).address_rates() {
                turn.effects.push(Effect::ConnectionQuotas(rates, cluster.node.settings.quota_windows));
            }
        }
    }

    pub fn on_connection_closed(&mut self, connection: ConnectionId) {
        self.meters.remove(&connection);
    }

    /// Tells the other shards what this one has charged.
    pub fn report(&mut self, turn: &mut Turn) {
        self.accounts.report(turn);
    }

    pub fn on_report(&mut self, turn: &Turn, reports: &[Report]) {
        self.accounts.on_report(turn, reports);
    }

    pub fn add_gauges(&mut self, turn: &Turn, metrics: &mut Metrics) {
        metrics.quotas = self.accounts.ledger.usage(turn.now.monotonic_us);
    }
}
