//! The findings about demoted brokers, and the relay for an active controller that is no broker: clients cannot ask it,
//! so its findings travel in the responses to heartbeats, and the brokers serve them.

use std::sync::Arc;

use actor::event::{Event, ShardId};
use actor::findings::{Finding, Impact, Report, Subject};
use actor::message::Message;
use actor::turn::Turn;
use metadata::controller::Sickness;
use protocol::extensions::heartbeat::findings;

use super::Quorum;
use crate::subsystems::controller_channel::is_lifecycle_connection;

const BROKER_DEMOTED: &str = "broker_demoted";

/// What was last passed on, so that only changes are.
#[derive(Debug, Default)]
pub(super) struct PassedFindings {
    demotions: Vec<(i32, Sickness)>,
    of_controller: Arc<[Report]>,
}

impl Quorum {
    pub(super) fn poll_demotion_findings(&mut self, turn: &mut Turn<'_>) {
        let mut demotions = Vec::new();
        if let Some(active) = &self.active {
            let health = &active.controller.health;
            demotions.extend(health.held_back().iter().filter_map(|id| Some((*id, health.demotion(*id)?))));
        }
        if demotions != self.findings.demotions {
            turn.set_findings(BROKER_DEMOTED, demotions.iter().filter_map(demotion).collect());
            self.findings.demotions = demotions;
        }
    }

    pub(super) fn on_own_findings(&mut self, reports: &[Report]) {
        if !self.node.is_broker {
            self.listener.relay_findings(findings::encode(reports));
        }
    }

    /// Each response on the connection for heartbeats has all findings of the controller.
    pub(super) fn read_controller_findings(&mut self, event: &Event, turn: &mut Turn<'_>) {
        if let Event::Frame { connection, bytes } = event
            && is_lifecycle_connection(*connection)
        {
            self.set_controller_findings(&findings::in_response(bytes.clone()), turn);
        }
    }

    pub(super) fn set_controller_findings(&mut self, reports: &[Report], turn: &mut Turn<'_>) {
        if *self.findings.of_controller == *reports {
            return;
        }
        self.findings.of_controller = reports.into();
        for shard in (0..self.images.shards() as u16).map(ShardId) {
            turn.send(shard, Message::ControllerFindings(Arc::clone(&self.findings.of_controller)));
        }
    }
}

/// A silent broker is left out, because the health check finds it offline or unreachable.
fn demotion(&(id, sickness): &(i32, Sickness)) -> Option<Finding> {
    let (cause, remedy) = match sickness {
        Sickness::Stalled => ("its shards or its disks hang", "check its disks and its host"),
        Sickness::Full => ("a disk is full", "add space, or shorten the retention of large topics"),
        Sickness::Slow => {
            ("its shards or disks are much slower than the others'", "check its disks and its CPU")
        }
        _ => return None,
    };
    Some(Finding {
        subject: Subject::Node(id),
        impact: Impact::Warning,
        summary: format!("broker {id} is demoted, and leads only what no other broker can"),
        cause: cause.to_owned(),
        evidence: "its own reports to the active controller; the event broker_demoted has the figures"
            .to_owned(),
        remedy: format!("{remedy}. It returns by itself"),
        command: String::new(),
    })
}
