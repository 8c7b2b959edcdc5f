//! Warns about quorum nodes whose log directories were formatted with a different cluster id. Such a node and this node
//! reject each other's requests, so the quorum may never reach a majority. Without the warning, the operator would have
//! no indication of the cause.

use std::collections::BTreeMap;
use std::net::IpAddr;

use actor::event::Level;
use actor::findings::{Finding, Impact, Subject};
use actor::turn::Turn;
use protocol::Request;
use raft::{Answer, RaftErrorCode};
use types::NodeId;

use super::Replica;
use crate::rpc::wire;

const CLUSTER_ID_MISMATCH: &str = "cluster_id_mismatch";
const REMEDY: &str = "if a node has the wrong volume, mount its own. If it is new, empty its log directories, and format them with the id of the others (kafka-storage format -t ID)";
/// The finding ends this long after the last refusal.
const FINDING_US: u64 = 15_000_000;
/// The minimum interval between warnings about the same node from another cluster.
const REPEAT_US: u64 = 60_000_000;
/// How long to wait before warning about a node that rejects this node's requests. Within that time, the other node
/// usually sends a request of its own, which reveals its cluster id and allows a more helpful warning.
const REFUSAL_WAIT_US: u64 = 5_000_000;
/// The maximum number of nodes from other clusters to track. The limit is needed because a client could invent any
/// number of node ids.
const NODES_MAX: usize = 64;
/// Cluster ids longer than this are truncated in warnings. Kafka's ids have 22 characters.
const ID_LENGTH_MAX: usize = 64;

/// A node of another cluster.
#[derive(Clone, Copy, Debug)]
struct Seen {
    /// When the node was first seen, or when the last warning about it was logged.
    since_us: u64,
    is_named: bool,
}

/// The nodes of other clusters that were seen lately.
#[derive(Debug, Default)]
pub(super) struct OtherClusters {
    seen: BTreeMap<NodeId, Seen>,
    /// The nodes with a finding, and the times at which these end.
    raised: BTreeMap<NodeId, u64>,
}

impl OtherClusters {
    /// Whether a warning about this node may be logged now. This requires that it has not been warned about recently,
    /// and that `wait_us` has elapsed since it was first seen.
    fn may_name(&mut self, now_us: u64, node: NodeId, wait_us: u64) -> bool {
        self.seen.retain(|_, seen| seen.since_us.saturating_add(REPEAT_US) > now_us);
        if self.seen.len() >= NODES_MAX && !self.seen.contains_key(&node) {
            return false;
        }
        let seen = self.seen.entry(node).or_insert(Seen { since_us: now_us, is_named: false });
        let may_name = !seen.is_named && now_us >= seen.since_us.saturating_add(wait_us);
        if may_name {
            *seen = Seen { since_us: now_us, is_named: true };
        }
        may_name
    }

    fn raise(&mut self, node: NodeId, own: &str, turn: &mut Turn<'_>) {
        let has_space = self.raised.len() < NODES_MAX || self.raised.contains_key(&node);
        let until_us = turn.now.monotonic_us.saturating_add(FINDING_US);
        if has_space && self.raised.insert(node, until_us).is_none() {
            self.report(own, turn);
        }
    }

    fn report(&self, own: &str, turn: &mut Turn<'_>) {
        let finding = |node: &NodeId| Finding {
            subject: Subject::Node(node.0),
            impact: Impact::Warning,
            summary: format!("node {node} runs, but cannot join the cluster"),
            cause: "its log directories have another cluster id".to_owned(),
            evidence: format!("its requests are refused. This cluster has the id {own}"),
            remedy: REMEDY.to_owned(),
            command: String::new(),
        };
        turn.set_findings(CLUSTER_ID_MISMATCH, self.raised.keys().map(finding).collect());
    }
}

impl Replica {
    pub fn poll_other_clusters(&mut self, turn: &mut Turn<'_>) {
        let others = &mut self.other_clusters;
        let count = others.raised.len();
        others.raised.retain(|_, until_us| turn.now.monotonic_us < *until_us);
        if others.raised.len() < count {
            others.report(&self.node.cluster_id, turn);
        }
    }

    /// Called when a raft request has been rejected. Logs a warning if the sender has a different cluster id.
    pub fn on_refused_request(
        &mut self,
        request: &Request,
        version: i16,
        address: Option<IpAddr>,
        turn: &mut Turn<'_>,
    ) {
        let own = &self.node.cluster_id;
        let Some((node, other)) = wire::sender_in_other_cluster(request, version, own) else {
            return;
        };
        self.other_clusters.raise(node, own, turn);
        if !self.other_clusters.may_name(turn.now.monotonic_us, node, 0) {
            return;
        }
        let address = address.map_or_else(String::new, |address| format!(" ({address})"));
        let other: String = other.escape_debug().take(ID_LENGTH_MAX).collect();
        warn(&format!("node {node}{address} has the cluster id {other}, but this node has {own}"), turn);
    }

    /// Logs a warning if a peer rejected a request because of a cluster id mismatch. The response does not reveal the
    /// peer's own cluster id.
    pub fn on_peer_answer(&mut self, peer: NodeId, answer: &Answer, turn: &mut Turn<'_>) {
        let is_other = answer.top == RaftErrorCode::INCONSISTENT_CLUSTER_ID;
        if !is_other || !self.other_clusters.may_name(turn.now.monotonic_us, peer, REFUSAL_WAIT_US) {
            return;
        }
        let address = self.network.address(peer).map_or_else(String::new, ToString::to_string);
        let own = &self.node.cluster_id;
        // A bootstrap server without a node id has a negative placeholder id, which would mean nothing to the operator.
        let name =
            if peer.0 < 0 { format!("the node at {address}") } else { format!("node {peer} ({address})") };
        warn(&format!("{name} has another cluster id than this node, which has {own}"), turn);
    }
}

fn warn(text: &str, turn: &mut Turn<'_>) {
    let text = format!("{text}. The nodes of a cluster need the same id: {REMEDY}");
    turn.log(Level::Warning, text);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invented_nodes_do_not_fill_the_log() {
        let mut others = OtherClusters::default();
        let warned = (0..1000).filter(|id| others.may_name(1, NodeId(*id), 0)).count();
        assert_eq!(warned, NODES_MAX);
    }
}
