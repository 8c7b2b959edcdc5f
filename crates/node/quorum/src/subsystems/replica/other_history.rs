//! Advises the operator of a node whose data belongs to another history of the cluster than its leader's, as after a
//! majority of the controllers was formatted again. Raft compares the logs, and `log::identifiers` the snapshots.

use actor::event::Level;
use actor::turn::Turn;
use raft::{Answer, Fatal, HistoryHolder, RaftLog};

use super::Replica;
use crate::log::identifiers::Identifiers;
use crate::log::metadata_log::directory_of;
use crate::log::recovery::RECOVERY;

/// How long a suspicious state must last before the node warns. An election ends sooner, and so does a deposed leader.
const WARNING_GRACE_US: u64 = 10_000_000;
const WARNING_REPEAT_US: u64 = 60_000_000;

#[derive(Debug, Default)]
pub(super) struct HistoryWarnings {
    /// When to warn of a leader whose epoch is older than this node's log.
    old_leader_warning_us: Option<u64>,
    /// When to warn that this node withholds its vote.
    empty_log_warning_us: Option<u64>,
}

impl Replica {
    /// Whether the quorum's leader is known to have this node's history.
    pub fn is_leader_confirmed(&self) -> bool {
        self.raft.leader() == Some(self.node.node_id) || self.raft.shares_history(&self.log)
    }

    pub(super) fn explain_failure(&mut self, fatal: &Fatal) -> String {
        let mut reason = fatal.to_string();
        if let Fatal::OtherHistory(_) = fatal {
            let topics = match Identifiers::of_log(&mut self.log) {
                Ok(known) => format!("has {}", text::plural(known.topics.len(), "topic")),
                Err(error) => format!("cannot be read ({error})"),
            };
            reason = format!(
                "{reason}. Controllers were probably formatted again, or restored from a backup. The node stops and keeps \
                 its data. Its metadata {topics} and ends at offset {}. If that is the right metadata, {RECOVERY}. If \
                 the other nodes are right, move {} out of the log directory and start this node again",
                self.log.end_offset(),
                directory_of(&self.node.metadata_log_directory).display()
            );
        }
        reason
    }

    /// Called after the start of a voter that may have lost its disk.
    pub fn distrust_new_log(&mut self) -> std::io::Result<()> {
        let is_empty = self.log.end_offset().0 == 0;
        if is_empty && self.raft.voters().len() > 1 {
            self.log.begin_catching_up()?;
        }
        if self.log.is_catching_up() {
            self.raft.distrust_own_log();
        }
        Ok(())
    }

    pub fn watch_empty_log(&mut self, turn: &mut Turn<'_>) {
        if self.raft.distrusts_own_log()
            && self.committed_at_leader().is_some_and(|end| end.0 > 0 && self.log.end_catching_up(end))
        {
            self.raft.on_caught_up();
        }
        let holder = self.raft.waits_for_history(turn.now, &self.log);
        if !is_warning_due(&mut self.history_warnings.empty_log_warning_us, holder.is_some(), turn) {
            return;
        }
        let text = match holder {
            Some(HistoryHolder::Electable(node)) => format!(
                "this controller has no metadata yet, and waits to fetch it from node {node}. Start a majority of the \
                 controllers, and check that this one can reach the controller listener that node {node} advertises"
            ),
            Some(HistoryHolder::Silent(node)) => format!(
                "this controller has no metadata, and does not vote until controller {node} runs, which may have the \
                 newest. Start it. If its disk is lost too, {RECOVERY}"
            ),
            _ => format!(
                "this controller has no metadata, but another node has, so it does not help to elect an empty leader. \
                 Start the controllers that have their disks. If that is no majority, {RECOVERY}"
            ),
        };
        turn.log(Level::Warning, text);
    }

    /// Warns of a leader that stays in an epoch before this node's last record. It refuses this node's fetches, so
    /// nothing is discarded, and nothing proves that it has another history.
    pub(super) fn watch_leader_epoch(&mut self, answer: &Answer, turn: &mut Turn<'_>) {
        let Some(leader) = answer.leader else { return };
        let own_epoch = self.log.last_epoch();
        let is_old = answer.epoch < own_epoch && !self.raft.has_working_leader(turn.now);
        if is_warning_due(&mut self.history_warnings.old_leader_warning_us, is_old, turn) {
            let text = format!(
                "node {leader} leads the quorum in epoch {}, but this node has metadata from epoch {own_epoch} and cannot \
                 follow it. If controllers were formatted again, {RECOVERY}",
                answer.epoch
            );
            turn.log(Level::Warning, text);
        }
    }
}

/// Keeps the time of the next warning about a state in `warning_us`, for as long as the state lasts.
fn is_warning_due(warning_us: &mut Option<u64>, lasts: bool, turn: &Turn<'_>) -> bool {
    if !lasts {
        *warning_us = None;
        return false;
    }
    let now_us = turn.now.monotonic_us;
    let is_due = now_us >= *warning_us.get_or_insert(now_us + WARNING_GRACE_US);
    if is_due {
        *warning_us = Some(now_us + WARNING_REPEAT_US);
    }
    is_due
}
