//! Commands that wait for a busy transactional id. An id is busy for a moment after each transaction, while its markers
//! are written. Kafka answers CONCURRENT_TRANSACTIONS then, and the sender retries after a backoff. Here the command
//! waits instead, and runs as soon as the id is free.

use std::collections::{BTreeMap, BTreeSet};

use protocol::Str;

use super::io::Command;
use crate::runtime::Caller;

#[derive(Debug)]
pub(crate) struct DeferredCommand {
    pub caller: Caller,
    pub command: Command,
    /// When the command stops waiting and is rejected, in monotonic microseconds.
    pub deadline_us: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Deferred {
    /// The deferred commands of each transactional id, oldest first.
    by_id: BTreeMap<Str, Vec<DeferredCommand>>,
    /// For each transactional id, the deadline of its oldest deferred command.
    deadlines: BTreeSet<(u64, Str)>,
}

impl Deferred {
    pub fn push(&mut self, id: &Str, command: DeferredCommand) {
        let commands = self.by_id.entry(id.clone()).or_default();
        if commands.is_empty() {
            self.deadlines.insert((command.deadline_us, id.clone()));
        }
        commands.push(command);
    }

    pub fn take(&mut self, id: &Str) -> Vec<DeferredCommand> {
        let commands = self.by_id.remove(id).unwrap_or_default();
        if let Some(oldest) = commands.first() {
            self.deadlines.remove(&(oldest.deadline_us, id.clone()));
        }
        commands
    }

    /// The earliest deadline of any deferred command, and that command's transactional id.
    pub fn next(&self) -> Option<&(u64, Str)> {
        debug_assert!(self.deadlines.len() == self.by_id.len(), "each id with commands has one deadline");
        self.deadlines.first()
    }
}
