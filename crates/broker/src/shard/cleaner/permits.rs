//! Enforces `log.cleaner.threads`, which limits the number of concurrent cleaning passes on the whole node. A shard
//! needs a permit for each pass, and shard 0 grants permits in the order in which they are requested.

use std::collections::VecDeque;

use actor::event::ShardId;
use actor::message::{Message, PermitMessage};

use crate::shard::{Shard, Turn};

#[derive(Default)]
pub(super) struct Permits {
    granted: usize,
    waiting: VecDeque<ShardId>,
}

impl Shard {
    pub(super) fn send_to_permits(&mut self, turn: &mut Turn, message: PermitMessage) {
        self.send_permit_message(turn, ShardId(0), message);
    }

    fn send_permit_message(&mut self, turn: &mut Turn, to: ShardId, message: PermitMessage) {
        match to == self.id {
            true => self.on_permit_message(turn, to, message),
            false => turn.send(to, Message::CleanerPermit(message)),
        }
    }

    pub(crate) fn on_permit_message(&mut self, turn: &mut Turn, from: ShardId, message: PermitMessage) {
        match message {
            _ if self.stopping => return,
            PermitMessage::Grant => return self.begin_pass(turn),
            PermitMessage::Request => self.cleaner.permits.waiting.push_back(from),
            PermitMessage::Release => self.cleaner.permits.granted -= 1,
        }
        self.grant_permits(turn);
    }

    pub(super) fn grant_permits(&mut self, turn: &mut Turn) {
        while self.cleaner.permits.granted < self.cleaner.settings.threads
            && let Some(shard) = self.cleaner.permits.waiting.pop_front()
        {
            self.cleaner.permits.granted += 1;
            self.send_permit_message(turn, shard, PermitMessage::Grant);
        }
    }
}
