//! Tracks the progress of one follower, based on its fetch requests.
//!
//! A fetch that starts at the leader's log end offset proves that the follower is caught up now. A fetch that starts at
//! the log end offset that the leader had during the previous fetch proves that the follower was caught up as of that
//! previous fetch. The second rule lets a follower stay in sync even if the leader appends records continuously.

use types::{NodeId, Offset};

/// A late follower has caught up when it is at most this far behind.
const CAUGHT_UP_US: u64 = 500_000;

/// The state of a follower, as its fetch request reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerFetch {
    pub node: NodeId,
    /// The follower's log has everything below this offset.
    pub fetch_offset: Offset,
    /// The follower's log start offset, or -1 if the request does not include it.
    pub log_start_offset: Offset,
    /// The follower's broker epoch, or -1 if the request does not include it.
    pub broker_epoch: i64,
}

/// Why the leader ignores a follower's fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FollowerRefused {
    /// The follower is not assigned to the partition, as far as this leader knows.
    NotAReplica,
    /// The fetch carries a broker epoch from before the follower's latest registration.
    StaleBrokerEpoch,
}

/// The leader's view of one follower. Times are in monotonic microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Follower {
    pub node: NodeId,
    /// -1 until the first fetch.
    pub log_start_offset: Offset,
    /// -1 until the first fetch.
    pub log_end_offset: Offset,
    pub(crate) broker_epoch: Option<i64>,
    /// When the follower was last known to have all of the leader's records, or `None` if it never was.
    pub(crate) caught_up_us: Option<u64>,
    /// The follower has not advanced since the controller removed or refused it, or since it was sent records. Its disk
    /// may be full, so the high watermark waits for it only while it is in the ISR.
    pub(crate) is_stuck: bool,
    /// Writes with `acks=1` have waited for the follower in vain, and do not wait again until it has caught up.
    pub(crate) is_late: bool,
    /// The partition epoch in which the controller has last refused the follower for the ISR, and its last fetch then.
    refusal: Option<(i32, u64)>,
    /// The broker epoch in which the replica's log directory is offline. Only a restart brings a directory back.
    pub(crate) offline_epoch: Option<i64>,
    /// The time of the last fetch, or `None` if the follower has left the ISR since.
    fetched_us: Option<u64>,
    /// The time of the last fetch that has named the partition, or else of the start of the leader epoch.
    pub(crate) heard_us: Option<u64>,
    leader_end_at_fetch: Offset,
}

impl Follower {
    /// Creates the state of a follower at the start of a leader epoch. For a member of the in-sync set, the caller
    /// passes the current time as `caught_up_us`, so that the follower has time to send its first fetch.
    pub(crate) fn new(node: NodeId, caught_up_us: Option<u64>) -> Follower {
        Follower {
            node,
            log_start_offset: Offset(-1),
            log_end_offset: Offset(-1),
            broker_epoch: None,
            caught_up_us,
            is_stuck: false,
            is_late: false,
            refusal: None,
            offline_epoch: None,
            fetched_us: None,
            heard_us: caught_up_us,
            leader_end_at_fetch: Offset(-1),
        }
    }

    /// Called when this node begins a new leader epoch and was already the leader in the epoch before.
    pub(crate) fn begin_epoch(&mut self, caught_up_us: Option<u64>, leader_end: Offset) {
        self.caught_up_us = caught_up_us;
        self.fetched_us = caught_up_us;
        self.heard_us = caught_up_us;
        self.leader_end_at_fetch = leader_end;
    }

    pub(crate) fn on_fetch(
        &mut self,
        fetch: &FollowerFetch,
        now_us: u64,
        leader_end: Offset,
    ) -> Result<(), FollowerRefused> {
        if fetch.broker_epoch != -1 && self.broker_epoch.is_some_and(|known| known > fetch.broker_epoch) {
            return Err(FollowerRefused::StaleBrokerEpoch);
        }
        if fetch.fetch_offset != self.log_end_offset {
            self.is_stuck = false;
        } else if fetch.fetch_offset < self.leader_end_at_fetch {
            self.is_stuck = true;
        }
        if fetch.fetch_offset >= leader_end {
            self.caught_up_us = self.caught_up_us.max(Some(now_us));
        } else if fetch.fetch_offset >= self.leader_end_at_fetch {
            self.caught_up_us = self.caught_up_us.max(self.fetched_us);
        }
        self.is_late &= self.behind_us(now_us) > CAUGHT_UP_US;
        self.log_start_offset = fetch.log_start_offset;
        self.log_end_offset = fetch.fetch_offset;
        self.leader_end_at_fetch = self.leader_end_at_fetch.max(leader_end);
        self.fetched_us = Some(now_us);
        self.heard_us = Some(now_us);
        self.broker_epoch = Some(fetch.broker_epoch);
        Ok(())
    }

    /// Called when the follower leaves the ISR. Its earlier fetches must neither bring it back nor hold back the high
    /// watermark.
    pub(crate) fn on_removed(&mut self) {
        self.fetched_us = None;
        self.caught_up_us = None;
        self.is_stuck = true;
    }

    pub(crate) fn on_refused(&mut self, partition_epoch: i32) {
        self.is_stuck = true;
        self.refusal = self.heard_us.map(|at| (partition_epoch, at));
    }

    /// Whether the controller would probably refuse the follower again. It raises the partition epoch when it changes its
    /// mind, but a new controller does so only after a proposal, so a refusal also expires.
    pub(crate) fn is_refused(&self, partition_epoch: i32, now_us: u64, lag_max_us: u64) -> bool {
        self.refusal
            .is_some_and(|(epoch, at)| epoch == partition_epoch && now_us.saturating_sub(at) <= lag_max_us)
    }

    /// Whether the follower keeps asking for the same records, because the responses are lost or its disk is full.
    pub(crate) fn fetches_in_vain(&self) -> bool {
        self.is_stuck && self.log_end_offset < self.leader_end_at_fetch
    }

    pub(crate) fn has_fetched_recently(&self, now_us: u64, lag_max_us: u64) -> bool {
        self.fetched_us.is_some_and(|at| now_us.saturating_sub(at) <= lag_max_us)
    }

    /// Microseconds since the follower was last caught up with the leader, or `u64::MAX` if it never was.
    pub fn behind_us(&self, now_us: u64) -> u64 {
        self.caught_up_us.map_or(u64::MAX, |at| now_us.saturating_sub(at))
    }

    pub fn is_caught_up(&self, leader_end: Offset, now_us: u64, lag_max_us: u64) -> bool {
        self.log_end_offset == leader_end
            || self.caught_up_us.is_some_and(|at| now_us.saturating_sub(at) <= lag_max_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each fetch in the table consists of its time, its fetch offset and the leader's log end offset. The expected
    /// result is the last time at which the follower was caught up.
    #[test]
    fn a_follower_that_reaches_the_previous_log_end_was_caught_up() {
        for (fetches, expected) in [
            (&[(5, 10, 10)][..], Some(5)),
            (&[(5, 9, 10)], None),
            (&[(5, 10, 10), (7, 12, 20)], Some(5)),
            (&[(5, 5, 10), (7, 10, 20)], Some(5)),
            (&[(5, 5, 10), (7, 10, 20), (9, 20, 30)], Some(7)),
            (&[(5, 5, 10), (7, 9, 20), (9, 19, 30)], None),
            (&[(5, 10, 10), (6, 3, 10)], Some(5)),
        ] {
            let mut follower = Follower::new(NodeId(2), None);
            for &(now, offset, end) in fetches {
                let fetch = FollowerFetch {
                    node: NodeId(2),
                    fetch_offset: Offset(offset),
                    log_start_offset: Offset(0),
                    broker_epoch: 1,
                };
                follower.on_fetch(&fetch, now, Offset(end)).unwrap();
            }
            assert_eq!(follower.caught_up_us, expected, "{fetches:?}");
        }
    }

    #[test]
    fn fetches_of_an_older_registration_are_refused() {
        let mut follower = Follower::new(NodeId(2), None);
        for (epoch, accepted) in [(5, true), (4, false), (-1, true), (5, true), (6, true), (5, false)] {
            let fetch = FollowerFetch {
                node: NodeId(2),
                fetch_offset: Offset(epoch),
                log_start_offset: Offset(0),
                broker_epoch: epoch,
            };
            assert_eq!(follower.on_fetch(&fetch, 1, Offset(9)).is_ok(), accepted, "{epoch}");
        }
        assert_eq!(follower.log_end_offset, Offset(6));
    }
}
