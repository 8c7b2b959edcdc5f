//! Carries the nodes' clocks in the headers of raft's fetches, and gives the result of their comparison to the shards.

use actor::call::Call;
use actor::event::{ConnectionId, ShardId};
use actor::message::Message;
use actor::peers::HeaderTags;
use actor::turn::Turn;
use platform::Time;
use protocol::Response;
use protocol::extensions::heartbeat::clocks::{self, ClockReading};
use raft::RoleName;
use types::NodeId;

use super::Quorum;
use crate::subsystems::health::clocks::Members;

impl Quorum {
    /// Called for each authorized fetch. A node reports only its own clock.
    pub(super) fn read_clock_of_fetch(&mut self, connection: ConnectionId, sender: NodeId, now: Time) {
        let readings = self.listener.tags(connection).map(readings).unwrap_or_default();
        if let Some(reading) = readings.into_iter().find(|reading| reading.node == sender.0) {
            self.clocks.on_reading(reading, now);
        }
    }

    /// The leader gives all clocks to a node that has sent its own, unless the fetch was refused.
    pub(super) fn add_clocks(&self, tags: &mut HeaderTags, call: &Call, response: &Response, now: Time) {
        if matches!(response, Response::Fetch(fetch) if fetch.error_code == 0)
            && self.replica.raft().role() == RoleName::Leader
            && self.listener.tags(call.connection).is_some_and(|tags| tags.get(clocks::TAG).is_some())
        {
            tags.insert(clocks::TAG, clocks::encode(&self.clocks.readings(now)));
        }
    }

    pub(super) fn read_clocks_of_response(&mut self, tags: &HeaderTags, now: Time) {
        for reading in readings(tags) {
            self.clocks.on_reading(reading, now);
        }
    }

    pub(super) fn poll_clocks(&mut self, turn: &mut Turn<'_>) {
        if !self.clocks.is_poll_due(turn.now) {
            return;
        }
        let has_changed = self.clocks.poll(&self.members(), turn);
        let clock = self.clocks.current();
        self.replica.set_cluster_clock(clock);
        if has_changed {
            for shard in (0..).take(self.images.shards()) {
                turn.send(ShardId(shard), Message::ClusterClock(clock));
            }
        }
    }

    fn members(&self) -> Members {
        let raft = self.replica.raft();
        let mut members = Members { leader: raft.leader().map(|id| id.0), ..Members::default() };
        let layers = self.images.head().layers(self.node.node_id.0, &self.config.given);
        members.guards_own_clock = layers.has_safe_defaults();
        members.expected.extend(raft.voters().iter().map(|voter| voter.key.id.0));
        for broker in self.images.head().cluster.brokers.values() {
            let set = if broker.fenced { &mut members.fenced } else { &mut members.expected };
            set.insert(broker.id);
        }
        members
    }
}

/// A field that cannot be read counts as missing.
fn readings(tags: &HeaderTags) -> Vec<ClockReading> {
    tags.get(clocks::TAG).cloned().and_then(clocks::decode).unwrap_or_default()
}
