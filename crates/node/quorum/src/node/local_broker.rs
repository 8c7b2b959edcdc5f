//! Lets the active controller decide the requests of its own node, which need no connection.

use actor::event::DirectoryIndex;
use actor::turn::Turn;
use metadata::controller::Outcome;
use protocol::messages::BrokerHeartbeatResponse;
use protocol::{ApiKey, ErrorCode};

use super::Quorum;
use super::active::Active;
use crate::subsystems::local_broker::LocalRequest;

impl Quorum {
    pub(super) fn poll_local_broker(&mut self, turn: &mut Turn<'_>) {
        if let Some(epoch) =
            self.local_broker.poll_controlled_shutdown(&self.images, self.active.is_some(), turn)
            && let Some(outcome) = self.decide_own_heartbeat(epoch, turn)
            && let Some((reply, offset)) = self.append(outcome, turn)
        {
            self.local_broker.on_local_shutdown_answer(&reply, offset, turn);
        }
        if self.active.is_none() && !self.stopping {
            let Quorum { replica, images, health, controller_channel, .. } = self;
            self.local_broker.poll_remote_registration(replica, images, health, controller_channel, turn);
        }
        let active = self.active.as_ref().map(Active::image);
        match self.local_broker.poll(self.replica.raft(), &self.images, active, turn) {
            Some(LocalRequest::Register) => self.register_local_broker(turn),
            Some(LocalRequest::Unfence { epoch }) => self.unfence_local_broker(epoch, turn),
            None => {}
        }
    }

    fn decide_own_heartbeat(
        &mut self,
        epoch: i64,
        turn: &Turn<'_>,
    ) -> Option<Outcome<BrokerHeartbeatResponse>> {
        let request = self.local_broker.heartbeat_request(epoch, &self.images);
        self.decide(turn, |controller, context| {
            controller.on_heartbeat_received(&request, context.now_ms);
            controller.broker_heartbeat(&request, context)
        })
    }

    pub(super) fn register_local_broker(&mut self, turn: &mut Turn<'_>) {
        if self.active.is_none() || !self.local_broker.may_register_locally() {
            return;
        }
        let request = self.local_broker.broker_registration_request();
        let version = ApiKey::BrokerRegistration.versions().max;
        let outcome =
            self.decide(turn, |controller, context| controller.register_broker(&request, version, context));
        debug_assert!(outcome.is_some(), "this node is the active controller");
        let Some(outcome) = outcome else { return };
        let code = outcome.reply.error_code;
        if code == ErrorCode::DuplicateBrokerRegistration.code() {
            // The session from before this broker restarted has not expired yet. Retry the registration on the next
            // event.
            return;
        }
        if code != 0 {
            let error = ErrorCode::from(code);
            return self.fail(
                format!("the controller refuses the registration of this broker: {}", error.message()),
                turn,
            );
        }
        if let Some((reply, offset)) = self.append(outcome, turn) {
            self.local_broker.on_registered(reply.broker_epoch, offset);
        }
    }

    fn unfence_local_broker(&mut self, epoch: i64, turn: &mut Turn<'_>) {
        let Some(outcome) = self.decide_own_heartbeat(epoch, turn) else { return };
        let code = outcome.reply.error_code;
        if code != 0 {
            return self.local_broker.on_heartbeat_refused(code, &self.images, turn);
        }
        if outcome.reply.is_fenced {
            // The broker stays fenced until the shards have applied its registration.
            return;
        }
        if let Some((_, offset)) = self.append(outcome, turn) {
            self.local_broker.on_unfenced(epoch, offset);
        }
    }

    /// Registers this node's controller with its listeners and features. When a feature is upgraded, the
    /// controller checks that every voter supports the new level.
    pub(super) fn register_local_controller(&mut self, turn: &mut Turn<'_>) {
        if self.local_broker.is_controller_registered(self.images.head()) {
            return;
        }
        let request = self.local_broker.controller_registration_request(&self.health);
        // Old `metadata.version` levels do not support controller registration. The controller then rejects the
        // request, which is harmless because no registration is needed at those levels.
        self.decide_and_append(turn, |controller, _| controller.register_controller(&request));
    }

    /// Called when a log directory has failed. Its replicas go offline. If it contains the metadata log, the node
    /// stops.
    pub(super) fn on_directory_failed(&mut self, directory: DirectoryIndex, turn: &mut Turn<'_>) {
        let Some(lost) = self.node.log_directories.get(usize::from(directory.0)) else { return };
        if lost.path == self.node.metadata_log_directory {
            let path = lost.path.display();
            return self.fail(
                format!(
                    "log directory {path} has failed, and the node cannot run without the metadata log in it"
                ),
                turn,
            );
        }
        self.health.on_directory_failed(&lost.path);
        if self.local_broker.on_directory_failed(lost.id) {
            self.send_log_directories(turn);
        }
    }

    pub(super) fn send_log_directories(&mut self, turn: &mut Turn<'_>) {
        let Some(epoch) = self.local_broker.epoch() else { return };
        let request = self.local_broker.heartbeat_request(epoch, &self.images);
        self.decide_and_append(turn, |controller, context| controller.broker_heartbeat(&request, context));
        self.local_broker.send_soon();
    }
}
