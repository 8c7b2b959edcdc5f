//! Replication of the shard's partitions: appends as a leader, fetching as a follower, and the in-sync sets.

mod append;
mod deliveries;
mod follow;
mod handover;
mod in_sync;
mod isolation;
mod loss_meter;
mod mirror;
mod probes;
mod reset_follower_log;
mod setbacks;
mod skip_uploaded;
mod throttles;
mod truncate_follower_log;

use std::collections::BTreeMap;
use std::sync::Arc;

use actor::config::NodeConfig;
use actor::event::ShardId;
use metadata::controller::LinkReport;
use platform::{Random, Time};
use replication::ActiveBrokers;
use types::NodeId;

use crate::cluster::Cluster;
use crate::runtime::earlier;

pub(crate) use append::{append, append_from_client, append_from_coordinator};
pub(crate) use in_sync::on_in_sync_set_changed;
pub(crate) use mirror::update_mirror_phase;

/// The state of replication with other brokers.
pub(crate) struct Replication {
    following: follow::Following,
    /// Changes of in-sync sets that are requested from the controller.
    alterations: in_sync::Alterations,
    active_brokers: Arc<ActiveBrokers>,
    throttles: throttles::Throttles,
    setbacks: setbacks::Setbacks,
    /// When each follower has last fetched in a session.
    session_fetches_us: BTreeMap<NodeId, u64>,
    /// Only shard 0 of a broker with peers has probes.
    probes: Option<Box<probes::Probes>>,
    /// Their latest result.
    links: Arc<LinkReport>,
    isolation: isolation::Isolation,
    /// During a controlled shutdown: until when the followers may fetch the last acknowledged records.
    shutdown_deadline_us: Option<u64>,
}

impl Replication {
    pub fn new(shard: ShardId, node: &NodeConfig, random: Random) -> Replication {
        Replication {
            following: follow::Following::new(shard, node, random),
            alterations: Default::default(),
            active_brokers: Arc::default(),
            throttles: throttles::Throttles::new(node),
            setbacks: Default::default(),
            session_fetches_us: BTreeMap::new(),
            probes: None,
            links: Arc::default(),
            isolation: Default::default(),
            shutdown_deadline_us: None,
        }
    }

    pub fn next_deadline(&self, now: Time) -> Option<u64> {
        earlier(self.following.next_deadline(now), self.alterations.next_deadline())
    }

    pub fn active_brokers(&self) -> Arc<ActiveBrokers> {
        Arc::clone(&self.active_brokers)
    }

    pub fn is_shutting_down(&self) -> bool {
        self.shutdown_deadline_us.is_some()
    }

    pub fn links(&self) -> &LinkReport {
        &self.links
    }

    pub fn on_links(&mut self, links: Arc<LinkReport>) {
        self.links = links;
    }

    /// Notes that a fetch of a follower's session has arrived, which counts for its idle partitions too.
    pub fn on_session_fetch(&mut self, cluster: &Cluster, follower: NodeId, now_us: u64) {
        if cluster.image.cluster.broker(follower.0).is_some() {
            self.session_fetches_us.insert(follower, now_us);
        }
    }
}
