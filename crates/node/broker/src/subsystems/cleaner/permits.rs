//! Enforces `log.cleaner.threads`, which limits the number of concurrent cleaning passes on the whole node.

use actor::event::ShardId;
use actor::message::{Message, PermitKind, PermitMessage};

use super::Cleaner;
use crate::runtime::Turn;
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::Remote;

impl Cleaner {
    pub(super) fn send_to_permits(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &Remote,
        message: PermitMessage,
    ) {
        self.send_permit_message(turn, logs, remote, ShardId(0), message);
    }

    fn send_permit_message(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &Remote,
        to: ShardId,
        message: PermitMessage,
    ) {
        match to == logs.cluster.shard {
            true => self.on_permit_message(turn, logs, remote, to, message),
            false => turn.send(to, Message::Permit(PermitKind::Cleaning, message)),
        }
    }

    pub fn on_permit_message(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &Remote,
        from: ShardId,
        message: PermitMessage,
    ) {
        match message {
            _ if logs.cluster.is_stopping => return,
            PermitMessage::Grant => return self.begin_pass(turn, logs, remote),
            PermitMessage::Request => self.permits.on_request(from),
            PermitMessage::Release => self.permits.on_release(),
        }
        self.grant_permits(turn, logs, remote);
    }

    pub(super) fn grant_permits(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &Remote) {
        while let Some(shard) = self.permits.grant(self.settings.threads) {
            self.send_permit_message(turn, logs, remote, shard, PermitMessage::Grant);
        }
    }
}
