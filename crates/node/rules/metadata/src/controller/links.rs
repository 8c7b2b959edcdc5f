//! Which brokers can reach which, according to their own probes (decision 0033). A broker that the other replicas cannot
//! reach can follow, but as a leader it would commit nothing. Where no report exists, a link counts as working.

use std::collections::BTreeMap;

use balancer::state::join_ids;
use protocol::extensions::heartbeat::links::{Link, LinkReport};

use crate::image::{Broker, Cluster};

/// The latest report of each broker, with its broker epoch.
#[derive(Clone, Debug, Default)]
pub struct Links(BTreeMap<i32, (i64, LinkReport)>);

impl Links {
    pub fn on_report(&mut self, broker: i32, epoch: i64, report: LinkReport) {
        self.0.insert(broker, (epoch, report));
    }

    fn link(&self, from: &Broker, to: &Broker) -> Option<&Link> {
        let (epoch, report) = self.0.get(&from.id)?;
        let is_probed = from.id != to.id && from.is_active() && to.is_active() && to.supports_handovers();
        (is_probed && *epoch == from.epoch)
            .then(|| report.get(&(to.id, to.epoch)).unwrap_or(&Link::Unconfirmed))
    }

    /// The worst link from any of the `followers` to `leader`.
    pub fn worst(&self, cluster: &Cluster, followers: &[i32], leader: i32) -> &Link {
        let link = |follower: &i32| self.link(cluster.broker(*follower)?, cluster.broker(leader)?);
        followers.iter().filter_map(link).max().unwrap_or(&Link::Up)
    }

    /// Whether some probes have no result yet.
    pub fn has_unconfirmed(&self, cluster: &Cluster) -> bool {
        let brokers = || cluster.brokers.values();
        brokers().any(|from| brokers().any(|to| self.link(from, to) == Some(&Link::Unconfirmed)))
    }

    /// False on a new controller, until every broker has sent it a heartbeat.
    pub(super) fn has_all_reports(&self, cluster: &Cluster) -> bool {
        let mut probing =
            cluster.brokers.values().filter(|broker| broker.is_active() && broker.supports_handovers());
        probing.all(|broker| self.0.contains_key(&broker.id))
    }

    /// `None` if no peer has reported that it cannot reach `broker`.
    pub(super) fn failure(&self, cluster: &Cluster, broker: &Broker) -> Option<LinkFailure> {
        let mut working = 0;
        let mut peers = Vec::new();
        let mut cause = None;
        for peer in cluster.brokers.values() {
            match self.link(peer, broker) {
                Some(Link::Up) => working += 1,
                Some(Link::Down(text)) => {
                    peers.push(peer.id);
                    cause.get_or_insert(text);
                }
                Some(Link::Unconfirmed) | None => {}
            }
        }
        let cause = cause?;
        let noun = if peers.len() == 1 { "broker" } else { "brokers" };
        let evidence = format!("{noun} {} cannot reach broker {} at {cause}", join_ids(&peers), broker.id);
        Some(LinkFailure { evidence, is_for_most_peers: peers.len() > working })
    }
}

pub(super) struct LinkFailure {
    pub evidence: String,
    /// Otherwise the fault is more likely with the peers that report it.
    pub is_for_most_peers: bool,
}
