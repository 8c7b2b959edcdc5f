//! The leader's part in a planned change of leaders (decision 0033). A record with `acks=1` is acknowledged before the
//! followers have it, so the leader stops taking such records until the in-sync replicas have the earlier ones.

use protocol::ErrorCode;
use types::{NodeId, Offset};

use super::ReplicaState;
use crate::Follower;

#[derive(Clone, Debug, Default)]
pub(super) struct Handover {
    /// This leader or its predecessor may have acknowledged the records below this offset with `acks=1`.
    pub acknowledged_end: Offset,
    pub is_shutting_down: bool,
    pub planned: Option<Planned>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Planned {
    successor: NodeId,
    deadline_us: u64,
}

impl ReplicaState {
    /// Applies the handover that the metadata announces, or its end. A repeated announcement keeps the first deadline.
    pub fn set_successor(&mut self, successor: Option<NodeId>, deadline_us: u64) {
        // Not every controller cancels a handover to a replica that has left the ISR.
        let successor = successor.filter(|successor| self.in_sync_replicas.contains(successor));
        if self.handover.planned.map(|planned| planned.successor) != successor {
            self.handover.planned = successor.map(|successor| Planned { successor, deadline_us });
        }
    }

    pub fn begin_shutdown(&mut self) {
        self.handover.is_shutting_down = true;
    }

    /// The `acks` with which to serve a write that asks for `acks=1`.
    #[inline]
    pub fn admit_leader_ack(&self, now_us: u64) -> Result<i16, ErrorCode> {
        if self.handover.is_shutting_down && !self.followers.is_empty() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        match self.handover.planned {
            None => Ok(1),
            Some(planned) if now_us < planned.deadline_us => Err(ErrorCode::NotLeaderOrFollower),
            // The controller is silent, and may still elect the successor. Waiting for the commit is safe either way.
            Some(_) => Ok(-1),
        }
    }

    /// Called after an append with `acks=1`.
    #[inline]
    pub fn on_leader_ack(&mut self, end_offset: Offset) {
        debug_assert!(self.is_leader(), "only the leader acknowledges records");
        self.handover.acknowledged_end = self.handover.acknowledged_end.max(end_offset);
    }

    /// Resigns by proposing an ISR of only the successor, and returns true if it has. All in-sync replicas must have the
    /// acknowledged records first, because the successor may be about to shut down.
    #[inline]
    pub fn propose_handover(&mut self) -> bool {
        let Some(Planned { successor, .. }) = self.handover.planned else { return false };
        let is_ready = self.is_leader()
            && self.alteration.is_none()
            && self.in_sync_replicas.contains(&successor)
            && self.offsets_at_risk().is_none();
        if is_ready {
            self.propose(vec![successor]);
        }
        is_ready
    }

    /// Whether waiting may still save records that a follower lacks.
    pub fn awaits_followers(&self, now_us: u64) -> bool {
        let may_catch_up = |follower: &Follower| {
            self.is_in_maximal_set(follower.node)
                || (self.is_eligible(follower) && follower.has_fetched_recently(now_us, self.lag_max_us))
        };
        self.offsets_at_risk().is_some() && self.followers.iter().any(may_catch_up)
    }

    /// The acknowledged offsets that a replica which could be elected now may lack.
    pub fn offsets_at_risk(&self) -> Option<std::ops::Range<Offset>> {
        if self.followers.is_empty() {
            return None;
        }
        let candidates = self.followers.iter().filter(|follower| self.is_in_maximal_set(follower.node));
        // Without another in-sync replica, an eligible leader replica takes over. It has the committed records.
        let replicated = candidates.map(|follower| follower.log_end_offset).min().unwrap_or(Offset::ZERO);
        let offsets = replicated.max(self.high_watermark)..self.handover.acknowledged_end;
        (!offsets.is_empty()).then_some(offsets)
    }
}
