//! Runs the rounds of the active controller's balancer, and does what they ask for.

use actor::cluster_event::EventKind;
use actor::event::Effect;
use actor::turn::Turn;
use metadata::controller::{BalancerRequest, BalancerStep, Planning};
use types::NodeId;

use super::Quorum;
use super::active::controller_of;
use crate::clock::to_monotonic_us;
use crate::log::metadata_log::CHANGE_BYTES;

impl Quorum {
    /// When the next round is due, in monotonic microseconds.
    pub(super) fn balancer_deadline(&self) -> Option<u64> {
        let active = self.active.as_ref().filter(|_| !self.stopping)?;
        active.controller.balancer_deadline_ms().map(to_monotonic_us)
    }

    pub(super) fn poll_balancer(&mut self, turn: &mut Turn<'_>) {
        if self.balancer_deadline().is_none_or(|deadline_us| deadline_us > turn.now.monotonic_us) {
            return;
        }
        // The controller or the broker epoch may be newer than the last change of the links.
        self.local_broker.report_links_locally(controller_of(&mut self.active));
        let voters = self.replica.raft().voters();
        let is_dynamic = self.replica.raft().quorum().kraft_version() > 0 && voters.len() > 1;
        let removable: Vec<i32> = if is_dynamic { voters.ids().map(|id| id.0).collect() } else { Vec::new() };
        for step in BalancerStep::ALL {
            let outcome =
                self.decide(turn, |controller, context| controller.run_balancer(step, &removable, context));
            let Some(outcome) = outcome else { return };
            // The reserve of a full disk is for more urgent records. The next plan finds the dropped moves again.
            if !outcome.records.is_empty() && !self.replica.log().has_free_space(CHANGE_BYTES) {
                return self.reset_balancer();
            }
            let Some((requests, _)) = self.append(outcome, turn) else { return };
            for request in requests {
                match request {
                    BalancerRequest::Report(text) => turn.report(EventKind::Balancer, text),
                    BalancerRequest::Plan(planning) => turn.effects.push(Effect::Plan(planning)),
                    BalancerRequest::RemoveVoter(id) => self.remove_drained_voter(NodeId(id), turn),
                }
            }
        }
    }

    fn reset_balancer(&mut self) {
        if let Some(active) = &mut self.active {
            active.controller.drop_plan();
        }
    }

    pub(super) fn on_planned(&mut self, planning: Planning) {
        if let Some(active) = &mut self.active {
            active.controller.on_planned(planning);
        }
    }

    fn remove_drained_voter(&mut self, id: NodeId, turn: &mut Turn<'_>) {
        if let Some(voter) = self.replica.raft().voters().get(id) {
            self.remove_voter(voter.key, None, turn);
        }
    }
}
