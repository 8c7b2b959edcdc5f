//! Writes or refuses the batches that schema validation has decided on.

use crate::handlers::{Broker, produce};
use crate::runtime::Turn;
use crate::subsystems::validation::Validated;

impl Broker {
    /// Lets every batch leave its queue that no longer has to wait.
    pub(crate) fn advance_validation(&mut self, turn: &mut Turn) {
        for id in self.validation.waiting_partitions() {
            while let Some(validated) =
                self.validation.next_validated(turn, &self.cluster, &mut self.partitions, id)
            {
                self.on_validated(turn, validated);
            }
        }
        self.validation.ask_open_questions(turn);
    }

    pub(crate) fn on_validated(&mut self, turn: &mut Turn, validated: Validated) {
        match validated {
            Validated::Write(origin, part) => produce::write_part(self, turn, origin, part),
            Validated::Duplicate(origin, part) => produce::append_part(self, turn, origin, part, |_| None),
            Validated::Reply(origin, reply) => self.reply_part(turn, origin, reply),
        }
    }
}
