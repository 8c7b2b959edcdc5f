//! What the other shards of the node use under its limits, as they have last reported it.

use std::collections::BTreeMap;

use actor::event::ShardId;
use actor::message::NodeResource;

#[derive(Default)]
pub(crate) struct OtherShards(BTreeMap<(NodeResource, ShardId), usize>);

impl OtherShards {
    pub fn on_report(&mut self, shard: ShardId, resource: NodeResource, amount: usize) {
        if amount == 0 {
            self.0.remove(&(resource, shard));
        } else {
            self.0.insert((resource, shard), amount);
        }
    }

    pub fn usage(&self, resource: NodeResource) -> usize {
        let reports = self.0.range((resource, ShardId(0))..=(resource, ShardId(u16::MAX)));
        reports.map(|(_, amount)| amount).sum()
    }
}
