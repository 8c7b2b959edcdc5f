//! Client quotas in a shard. `metering` charges requests and mutes their connections. `accounts` keeps the token
//! buckets of all shards in sync. A connection without a quota bypasses this module after its first request.

mod accounts;
mod metering;

use std::collections::BTreeMap;
use std::sync::Arc;

use actor::config::NodeConfig;
use actor::event::{ConnectionId, Effect, ShardId};
use metadata::image::MetadataImage;
use quota::{Limit, Table};

use super::{Shard, Turn};

pub(crate) struct Quotas {
    pub accounts: accounts::Accounts,
    /// The connections that have a quota.
    pub meters: BTreeMap<ConnectionId, metering::Meter>,
    /// The `request_percentage` quota of the request being handled. It is sent along with each `Message::Part`, so that
    /// other shards charge their work to it too.
    pub payer: Option<Arc<Limit>>,
}

impl Quotas {
    pub fn new(id: ShardId, node: &NodeConfig) -> Quotas {
        Quotas { accounts: accounts::Accounts::new(id, node), meters: BTreeMap::new(), payer: None }
    }
}

impl Shard {
    /// Applies the quotas from a new metadata image, including to connections that are already open.
    pub(crate) fn on_quotas_changed(&mut self, turn: &mut Turn, old: &MetadataImage) {
        let table = Table(&self.cluster.image.client_quotas);
        self.quotas.accounts.report(turn);
        self.quotas.accounts.ledger.reconfigure(turn.now.monotonic_us, table);
        for (&connection, meter) in &mut self.quotas.meters {
            meter.reconfigure(turn, connection, table);
        }
        self.requests.connections.values_mut().for_each(|connection| connection.may_have_quota = true);
        if self.id == ShardId(0) {
            let rates = table.address_rates();
            if rates != Table(&old.client_quotas).address_rates() {
                turn.effects.push(Effect::ConnectionQuotas(rates, self.node.settings.quota_windows));
            }
        }
    }
}
