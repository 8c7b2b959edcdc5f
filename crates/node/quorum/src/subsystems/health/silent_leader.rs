//! A voter notices that the quorum's leader has fallen silent, without waiting for the fetch timeout. It then asks for
//! pre-votes, which the other voters refuse while they still hear the leader. Apache Kafka's controllers, whose garbage
//! collector may pause them, keep the whole timeout.

use actor::cluster_event::EventKind;
use actor::peers::Done;
use actor::turn::Turn;
use metadata::controller::Controller;
use metadata::image::MetadataImage;
use raft::{Raft, RoleName};
use types::NodeId;

use super::NodeHealth;
use super::own_health::reads_health_reports;
use crate::clock::{monotonic_ms, to_monotonic_us};

#[derive(Debug, Default)]
pub(super) struct SilentLeader {
    /// The fetch that the leader has not answered yet.
    fetch: Option<Fetch>,
    /// When the leader last answered any request.
    heard_ms: i64,
    /// The leader that this node has given up, and when it last heard it.
    given_up: Option<(NodeId, i64)>,
}

#[derive(Clone, Copy, Debug)]
struct Fetch {
    leader: NodeId,
    correlation: u64,
    /// The time by which a working leader answers.
    due_ms: i64,
}

impl NodeHealth {
    pub fn on_fetch_sent(&mut self, leader: NodeId, correlation: u64, wait_ms: i32, turn: &Turn<'_>) {
        self.silent_leader.fetch =
            Some(Fetch { leader, correlation, due_ms: monotonic_ms(turn.now) + i64::from(wait_ms) });
    }

    pub fn on_request_ended(&mut self, done: &Done<u64>, raft: &Raft, turn: &Turn<'_>) {
        self.silent_leader.fetch.take_if(|fetch| fetch.correlation == done.token);
        if done.result.is_ok() && raft.role() == RoleName::Follower && raft.leader() == Some(done.peer) {
            self.on_heard(turn);
        }
    }

    pub fn on_heard(&mut self, turn: &Turn<'_>) {
        self.silent_leader.heard_ms = monotonic_ms(turn.now);
        self.silent_leader.given_up = None;
    }

    /// Tells a new active controller on this node how long its predecessor has been silent.
    pub fn pass_on_silence(&mut self, controller: &mut Controller, turn: &Turn<'_>) {
        if let Some((node, heard_ms)) = self.silent_leader.given_up.take()
            && let Some(broker) = controller.image().cluster.broker(node.0)
        {
            let key = (broker.id, broker.epoch);
            controller.health.inherit_silence(key, heard_ms, monotonic_ms(turn.now));
        }
    }

    /// When this node gives up its leader. It waits longer while it is late itself.
    fn silent_leader_limit_ms(&self, raft: &Raft, image: &MetadataImage, now_ms: i64) -> Option<i64> {
        let fetch = self.silent_leader.fetch.filter(|fetch| raft.leader() == Some(fetch.leader))?;
        if !raft.is_voter() || !reads_health_reports(image, fetch.leader.0) {
            return None;
        }
        let timeout_ms = self.timeout_ms;
        let limit_ms = timeout_ms.max(self.peak.outlier_ms(now_ms, timeout_ms));
        Some((fetch.due_ms + limit_ms / 2).max(self.silent_leader.heard_ms + limit_ms * 3 / 4))
    }

    pub fn silent_leader_deadline(&self, raft: &Raft, image: &MetadataImage, turn: &Turn<'_>) -> Option<u64> {
        self.silent_leader_limit_ms(raft, image, monotonic_ms(turn.now)).map(to_monotonic_us)
    }

    /// Returns the leader if this node gives it up. Only a node with peers does so.
    pub fn poll_silent_leader(
        &mut self,
        raft: &Raft,
        image: &MetadataImage,
        turn: &mut Turn<'_>,
    ) -> Option<NodeId> {
        let now_ms = monotonic_ms(turn.now);
        let limit_ms = self.silent_leader_limit_ms(raft, image, now_ms).filter(|at| *at <= now_ms)?;
        debug_assert!(self.silent_leader.fetch.is_some(), "only a fetch has a limit");
        let fetch = self.silent_leader.fetch.as_mut()?;
        if now_ms - limit_ms > self.timeout_ms / 10 {
            // This node was held up itself, so the response may be there unread.
            fetch.due_ms = now_ms;
            return None;
        }
        let leader = fetch.leader;
        let heard_ms = self.silent_leader.heard_ms;
        self.silent_leader.fetch = None;
        self.silent_leader.given_up = Some((leader, heard_ms));
        let text = format!(
            "the active controller, node {leader}, has been silent for {} ms: this node requests an election",
            now_ms - heard_ms
        );
        turn.report(EventKind::ControllerChanged, text);
        Some(leader)
    }
}
