//! Lets `acks=1` wait for the in-sync followers, but not for long (decision 0046). Before a leader acknowledges records
//! that a follower lacks, it asks the controller whether it still leads, by proposing the ISR that it has.

use types::{NodeId, Offset};

use super::ReplicaState;
use crate::Follower;

/// How often `check_late_followers` is called while writes wait.
pub const LATE_CHECK_MS: u64 = 250;
const LATE_MS: u64 = 1000;
/// The controller soon takes a frozen follower out of the ISR. Until then it could elect it.
const SILENT_MS: u64 = 2000;

#[derive(Clone, Copy, Debug)]
pub(super) struct Wait {
    /// The writes below this offset were waiting at the first check.
    end: Offset,
    /// Counted in checks, so that a pause of this node does not count.
    waited_ms: u64,
    /// The controller has been asked.
    is_overdue: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LateCheck {
    Waits,
    /// A proposal must be sent to the controller.
    Proposed,
    /// The waiting writes can be acknowledged.
    GaveUp,
}

impl ReplicaState {
    fn awaited_followers(&self) -> impl Iterator<Item = &Follower> {
        self.followers.iter().filter(|follower| !follower.is_late && self.is_in_maximal_set(follower.node))
    }

    pub fn has_late_follower(&self) -> bool {
        self.followers.iter().any(|follower| follower.is_late)
    }

    /// The offset below which all in-sync followers have the records, except the late ones.
    #[inline]
    pub fn replicated_end(&self) -> Offset {
        self.awaited_followers().map(|follower| follower.log_end_offset).min().unwrap_or(Offset(i64::MAX))
    }

    /// `end` is what the last waiting write needs. `session_fetch_us` is as in `propose_shrink`. A leader that may have a
    /// successor is isolated within `isolation_ms`, so one that still takes writes after that needs no controller.
    pub fn check_late_followers(
        &mut self,
        end: Offset,
        now_us: u64,
        isolation_ms: u64,
        session_fetch_us: impl Fn(NodeId) -> Option<u64>,
    ) -> LateCheck {
        let replicated_end = self.replicated_end();
        let Some(mut wait) = self.replication_wait.filter(|wait| replicated_end < wait.end) else {
            self.replication_wait = Some(Wait { end, waited_ms: 0, is_overdue: false });
            return LateCheck::Waits;
        };
        wait.waited_ms += LATE_CHECK_MS;
        let is_silent = |follower: &Follower| {
            let heard_us = follower.heard_us.max(session_fetch_us(follower.node));
            follower.log_end_offset < wait.end
                && heard_us.is_none_or(|at| now_us.saturating_sub(at) >= (LATE_MS - LATE_CHECK_MS) * 1000)
        };
        let limit_ms = if self.awaited_followers().any(is_silent) { SILENT_MS } else { LATE_MS };
        wait.is_overdue |= wait.waited_ms >= limit_ms;
        self.replication_wait = Some(wait);
        if wait.waited_ms >= isolation_ms {
            self.give_up_waiting(wait);
            return LateCheck::GaveUp;
        }
        // The response to a pending proposal confirms the leadership just as well.
        if !wait.is_overdue || self.alteration.is_some() {
            return LateCheck::Waits;
        }
        self.propose(self.in_sync_replicas.clone());
        LateCheck::Proposed
    }

    pub(super) fn on_leadership_confirmed(&mut self) {
        if let Some(wait) = self.replication_wait.filter(|wait| wait.is_overdue) {
            self.give_up_waiting(wait);
        }
    }

    fn give_up_waiting(&mut self, wait: Wait) {
        self.replication_wait = None;
        for follower in &mut self.followers {
            follower.is_late |= follower.log_end_offset < wait.end;
        }
    }
}
