//! Computes the high watermark, which is the offset below which a majority of voters have the records on disk. The
//! leader counts itself up to its flushed offset, and only if it is a voter. It counts every other voter up to that
//! voter's last fetch offset, because voters flush before they fetch.

use types::Offset;

use crate::machine::{Fatal, Output, Raft, RaftTurn};
use crate::role::Role;
impl Raft {
    fn majority_end_offset(&self) -> Option<Offset> {
        let Role::Leader(leader) = &self.role else { return None };
        let own = self.settings.key;
        let mut ends: Vec<Option<Offset>> = Vec::new();
        // A new voter set counts as soon as it is appended, before it is committed.
        for voter in self.quorum.voters().iter() {
            let is_own = voter.key.covers(own);
            let end = leader.voters.get(&voter.key).and_then(|progress| progress.log_end_offset);
            ends.push(if is_own { Some(self.flushed) } else { end });
        }
        ends.sort_by(|a, b| b.cmp(a));
        ends.get(ends.len() / 2).copied().flatten()
    }

    /// Advances the leader's high watermark, which never decreases. A new leader has no high watermark until a majority
    /// of voters have replicated the first record of its epoch.
    pub(crate) fn update_leader_high_watermark(&mut self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        let Role::Leader(leader) = &self.role else { return Ok(()) };
        let Some(end) = self.majority_end_offset() else { return Ok(()) };
        let is_in_own_epoch = end > leader.epoch_start;
        if !is_in_own_epoch || self.high_watermark.is_some_and(|known| end <= known) {
            return Ok(());
        }
        self.high_watermark = Some(end);
        turn.out.push(Output::HighWatermark(end));
        self.complete_voter_change(turn);
        self.answer_all_waiting_fetches(turn)?;
        let committed = self.quorum.voters_offset().is_none_or(|offset| offset < end);
        if committed && !self.is_voter() {
            self.resign(turn);
        }
        Ok(())
    }

    /// Sets a follower's high watermark to the leader's, or to the end of its own log if that is lower.
    pub(crate) fn update_follower_high_watermark(
        &mut self,
        leader_high_watermark: Offset,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        debug_assert!(matches!(self.role, Role::Follower(_)), "only a follower adopts a high watermark");
        if leader_high_watermark.0 < 0 {
            return Ok(());
        }
        let next = leader_high_watermark.min(turn.log.end_offset());
        match self.high_watermark {
            Some(known) if next < known => Err(Fatal::OtherHistory(format!(
                "the leader's high watermark went back from {known} to {next}"
            ))),
            Some(known) if next == known => Ok(()),
            _ => {
                self.high_watermark = Some(next);
                turn.out.push(Output::HighWatermark(next));
                Ok(())
            }
        }
    }
}
