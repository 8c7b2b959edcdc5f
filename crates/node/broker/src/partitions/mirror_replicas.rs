//! Keeps the replicas of a mirror's copy equal. Its batches have the source's leader epochs, so the epochs do not show
//! which leader wrote them. And two leaders can write different batches, if the source deletes records in between.
//!
//! Three rules take the place of the epochs. A leader appends only when the logs of all in-sync replicas are prefixes
//! of its own. Any other replica gives up what it does not know to be committed, on its own or when the leader says so.

use actor::fetch_part::PartitionFetch;
use mirror_rules::ENDING_EPOCH_GAP;
use types::{NodeId, Offset};

use super::Partition;
use crate::cluster::PartitionState;

impl Partition {
    /// A follower's fetch counts only when its log does not go beyond this leader's.
    fn has_fetched(&self, node: NodeId) -> bool {
        self.replica.follower(node).is_none_or(|follower| follower.log_end_offset.0 >= 0)
    }

    /// Whether a mirror may append. An in-sync follower may have a former leader's batches until it has fetched.
    pub(crate) fn have_in_sync_replicas_fetched(&self) -> bool {
        self.replica.in_sync_replicas.iter().all(|node| self.has_fetched(*node))
    }

    /// The log start offset in this follower's fetches. A copy that continues after a remote segment names its end, which
    /// tells the leader that it has no batches of a former one.
    pub(crate) fn reported_start_offset(&self) -> Offset {
        let end = self.log.log_end_offset();
        if self.mirror.is_some() && self.log.local_start_offset() == end {
            end
        } else {
            self.durable_start_offset()
        }
    }

    /// Whether a follower has a former leader's batches, although this leader has stopped waiting for it.
    pub(super) fn has_former_leaders_batches(&self, item: &PartitionFetch, node: NodeId) -> bool {
        self.mirror.is_some()
            && item.last_fetched_epoch >= 0
            && item.fetch_offset > item.log_start_offset.max(self.replica.epoch_start().0)
            && !self.is_in_sync(node)
            && !self.has_fetched(node)
    }

    /// Whether this replica must fetch its records above the high watermark again, now that it has a new leader. It cannot
    /// be elected, so it loses nothing. Batches from after the mirror's end show their leaders, like any others.
    pub(crate) fn has_unconfirmed_copies(&self, state: &PartitionState) -> bool {
        let node = self.replica.node;
        let ends_with_copies = || {
            self.mirror.is_some()
                || self.replica.leader_epoch.0.saturating_sub(self.last_fetched_epoch().0) >= ENDING_EPOCH_GAP
        };
        self.was_mirrored
            && self.replica.leader != NodeId::NONE
            && !self.is_in_sync(node)
            && !state.eligible_leader_replicas.contains(&node.0)
            && self.log.log_end_offset() > self.replica.high_watermark()
            && ends_with_copies()
    }
}
