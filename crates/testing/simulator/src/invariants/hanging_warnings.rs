//! Invariant: a leader logs the command that aborts a transaction which has been idle for longer than
//! `transaction.max.timeout.ms`. It does so at the second check that finds the transaction open.

use crate::model::Model;
use crate::world::MachineIndex;

/// The time in which a healthy leader checks twice, at intervals of 1.5 s on a clock that may be a tenth too slow.
pub const TWO_CHECKS_US: u64 = 3_700_000;

/// The warnings that name the command, each with the machine that has logged it.
#[derive(Default)]
pub struct HangingWarnings(Vec<(MachineIndex, String)>);

impl HangingWarnings {
    pub fn on_warning(&mut self, machine: MachineIndex, text: &str) {
        if text.contains("kafka-transactions.sh") {
            self.0.push((machine, text.to_owned()));
        }
    }
}

/// Checks that the leader has warned of the transaction that begins at `offset` in partition 0 of the topic.
pub fn check(model: &mut Model, leader: MachineIndex, topic: &str, offset: i64) {
    let command = format!(" abort --topic {topic} --partition 0 --start-offset {offset}");
    let mut warnings = model.hanging_warnings.0.iter();
    if !warnings.any(|(machine, text)| *machine == leader && text.ends_with(&command)) {
        model.violation(format!(
            "node {leader} has not warned of the idle transaction at offset {offset} of {topic}"
        ));
    }
}
