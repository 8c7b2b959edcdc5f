//! Tells the server which listeners of other nodes this node depends on: those of all voters, because each may become
//! the leader, and on a broker those of the active brokers.

use actor::event::{Address, Effect, PeerListener};
use actor::turn::Turn;
use types::NodeId;

use super::Quorum;

impl Quorum {
    pub(super) fn announce_peers(&mut self, have_brokers_changed: bool, turn: &mut Turn<'_>) {
        let raft = self.replica.raft();
        let leader = raft.followed().map(|leader| leader.id);
        let (announced, announced_leader) = &self.announced_voters;
        if !have_brokers_changed && announced == raft.voters() && *announced_leader == leader {
            return;
        }
        self.announced_voters = (raft.voters().clone(), leader);
        let mut peers = self.voter_listeners(leader);
        if self.node.is_broker {
            peers.extend(self.broker_listeners());
        }
        peers.retain(|peer| peer.node != self.node.node_id.0);
        turn.effects.push(Effect::Peers(peers));
    }

    fn voter_listeners(&self, leader: Option<NodeId>) -> Vec<PeerListener> {
        let raft = self.replica.raft();
        let listeners = raft.voters().iter().filter_map(|voter| {
            let endpoint = voter
                .endpoints
                .iter()
                .find(|endpoint| endpoint.listener.eq_ignore_ascii_case(raft.listener()))?;
            Some(PeerListener {
                is_controller: true,
                node: voter.key.id.0,
                address: Address::new(&endpoint.host, endpoint.port),
                epoch: 0,
                is_running: leader == Some(voter.key.id),
            })
        });
        listeners.collect()
    }

    fn broker_listeners(&self) -> impl Iterator<Item = PeerListener> {
        let name = self.node.inter_broker_listener();
        let active = self.images.head().cluster.brokers.values().filter(|broker| broker.is_active());
        active.filter_map(move |broker| {
            let endpoint =
                broker.endpoints.iter().find(|endpoint| endpoint.name.eq_ignore_ascii_case(name))?;
            Some(PeerListener {
                is_controller: false,
                node: broker.id,
                address: Address::new(&endpoint.host, endpoint.port),
                epoch: broker.epoch,
                is_running: true,
            })
        })
    }
}
