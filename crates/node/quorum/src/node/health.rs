//! Fences and demotes the brokers that `NodeHealth` finds dead or sick, and replaces a sick or silent leader.

use std::path::PathBuf;

use actor::event::ConnectionId;
use actor::turn::Turn;
use raft::Input;

use super::Quorum;
use super::active::Active;
use crate::clock::monotonic_ms;
use crate::subsystems::health::{DeadBroker, Judgement};

impl Quorum {
    /// Whether there is another node that could take over work from this one.
    pub(super) fn has_peers(&self) -> bool {
        let is_alone = self.images.head().cluster.brokers.len() < 2 && self.replica.raft().voters().len() < 2;
        self.health.is_enabled()
            && self.local_broker.was_ready()
            && !is_alone
            && !self.local_broker.is_leaving()
    }

    pub(super) fn on_disk_full(&mut self, path: PathBuf, turn: &mut Turn<'_>) {
        if self.has_peers() && self.health.on_disk_full(path, turn) {
            self.local_broker.send_soon();
        }
    }

    pub(super) fn poll_own_health(&mut self, turn: &mut Turn<'_>) {
        if self.health.poll_own_health(&self.replica, self.has_peers(), self.active.is_some(), turn) {
            self.local_broker.send_soon();
        }
    }

    pub(super) fn poll_early_fencing(&mut self, turn: &mut Turn<'_>) {
        let may_judge = self.has_peers() && !self.stopping;
        let controller = match &mut self.active {
            Some(active) if may_judge => &mut active.controller,
            _ => return self.health.stop_judging(turn),
        };
        let own_epoch = self.local_broker.epoch();
        let cluster = &self.images.head().cluster;
        let Some(judgement) = self.health.judge(controller, own_epoch, &self.replica, cluster, turn) else {
            return;
        };
        if judgement.has_recovery && self.replica.log().has_reserve() {
            let outcome = controller.readmit();
            self.append(outcome, turn);
        }
        self.demote_sick_brokers(&judgement, turn);
        let controller = self.active.as_ref().map(|active| &active.controller);
        if let Some(successors) =
            self.health.resign_if(judgement.is_self_sick, controller, &self.replica, turn)
        {
            self.raft_step(Input::HandOver(successors), turn);
        }
    }

    fn demote_sick_brokers(&mut self, judgement: &Judgement, turn: &mut Turn<'_>) {
        let now_ms = monotonic_ms(turn.now);
        for id in &judgement.sick {
            let Some(outcome) = self.decide(turn, |controller, _| controller.demote(*id, now_ms)) else {
                return;
            };
            // Under a full metadata disk, the records use the reserve. Without one, the node would have to stop.
            if outcome.records.is_empty() || self.replica.log().has_reserve() {
                judgement.report_demotion(*id, &outcome, &mut self.events, turn);
                self.append(outcome, turn);
            }
        }
    }

    pub(super) fn on_broker_connection_closed(&mut self, connection: ConnectionId, turn: &mut Turn<'_>) {
        self.health.on_connection_closed(connection, self.active.as_ref().map(Active::image), turn);
    }

    pub(super) fn poll_probes(&mut self, turn: &mut Turn<'_>) {
        self.health.poll_checks(self.has_active_controller(), turn);
        while let Some(dead) = self.health.end_overdue_probes(self.active.as_ref().map(Active::image), turn) {
            self.fence_dead_broker(dead, turn);
        }
    }

    pub(super) fn fence_dead_broker(&mut self, dead: DeadBroker, turn: &mut Turn<'_>) {
        self.events.explain_fencing(dead.id, dead.evidence);
        self.decide_and_append(turn, |controller, _| controller.fence_dead_broker(dead.id, dead.epoch));
    }

    pub(super) fn poll_silent_leader(&mut self, turn: &mut Turn<'_>) {
        if self.has_peers()
            && let Some(leader) =
                self.health.poll_silent_leader(self.replica.raft(), self.images.head(), turn)
        {
            self.raft_step(Input::Gone(leader), turn);
        }
    }
}
