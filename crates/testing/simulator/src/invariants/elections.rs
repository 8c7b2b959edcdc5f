//! Invariant: ElectLeaders does what its answer says, and refuses only with reason. A preferred election makes the first
//! replica the leader if it is in sync and available. An unclean election gives a partition without a leader any
//! available replica, which alone is in sync then, and is marked as recovering unless it was in sync or eligible.
//!
//! An answer is checked only if the state on which the controller has decided is known: nothing but the election has
//! changed the partition or the brokers between the request and its answer.

use metadata::image::{LeaderRecoveryState, MetadataImage, NO_LEADER, Partition};
use protocol::ErrorCode;
use types::TopicIdPartition;

/// During a longer request, a broker may have been fenced and unfenced again.
const DURATION_MAX_US: u64 = 100_000;

/// The values are those of `election_type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Preferred = 0,
    Unclean = 1,
}

#[derive(Clone, Copy, Debug)]
pub struct Election {
    pub id: TopicIdPartition,
    pub kind: Kind,
}

fn is_available(image: &MetadataImage, partition: &Partition, replica: i32) -> bool {
    let Some(broker) = image.cluster.broker(replica) else { return false };
    broker.is_active() && partition.directory(replica).is_none_or(|id| broker.has_online_directory(id))
}

/// Whether the only in-sync replica has crashed, and leads again only if no other replica reports a more complete log.
pub fn awaits_reports(partition: &Partition) -> bool {
    partition.leader == NO_LEADER
        && partition.leader_recovery_state == LeaderRecoveryState::Recovering
        && partition.in_sync_replicas.len() == 1
        && partition.replicas.len() > 1
}

pub fn has_available_replica(image: &MetadataImage, partition: &Partition) -> bool {
    partition.replicas.iter().any(|replica| is_available(image, partition, *replica))
}

impl Kind {
    pub fn is_needed(self, partition: &Partition) -> bool {
        match self {
            Kind::Preferred => partition.leader != partition.replicas[0],
            Kind::Unclean => partition.leader == NO_LEADER,
        }
    }

    pub fn is_possible(self, image: &MetadataImage, partition: &Partition) -> bool {
        let first = partition.replicas[0];
        match self {
            Kind::Preferred => {
                partition.in_sync_replicas.contains(&first)
                    && is_available(image, partition, first)
                    && !awaits_reports(partition)
            }
            Kind::Unclean => has_available_replica(image, partition),
        }
    }
}

impl Election {
    /// Checks an answer, given the newest images at the times of the request and of the answer.
    pub fn check(
        self,
        images: [&MetadataImage; 2],
        duration_us: u64,
        error: ErrorCode,
    ) -> Result<(), String> {
        let partitions = images.map(|image| image.topics.partition(self.id.topic_id, self.id.partition));
        let [Some(before), Some(after)] = partitions else { return Ok(()) };
        let changes = after.partition_epoch - before.partition_epoch;
        let own_changes = match (error, self.kind) {
            // A handover is announced with a new partition epoch.
            (ErrorCode::None, Kind::Preferred)
                if after.leader_epoch == before.leader_epoch + 1
                    && before.leader != NO_LEADER
                    && after.in_sync_replicas == before.in_sync_replicas
                    && after.replicas == before.replicas =>
            {
                2
            }
            (ErrorCode::None, _) => 1,
            _ => 0,
        };
        let is_known = duration_us <= DURATION_MAX_US
            && images[0].cluster.brokers == images[1].cluster.brokers
            && changes <= own_changes
            // An election may complete a reassignment, which changes the replicas.
            && before.adding_replicas.is_empty()
            && before.removing_replicas.is_empty();
        if !is_known || self.is_right(images[0], [&**before, &**after], error) {
            return Ok(());
        }
        Err(format!("{self:?} is answered with {error}, and {before:?} has become {after:?}"))
    }

    fn is_right(self, image: &MetadataImage, [before, after]: [&Partition; 2], error: ErrorCode) -> bool {
        let first = before.replicas[0];
        let is_needed = self.kind.is_needed(before);
        let is_possible = self.kind.is_possible(image, before);
        match error {
            ErrorCode::ElectionNotNeeded => !is_needed,
            ErrorCode::PreferredLeaderNotAvailable | ErrorCode::EligibleLeadersNotAvailable => {
                is_needed && !is_possible
            }
            // As in Kafka, an impossible election succeeds if it changes anything else, such as the eligible replicas.
            ErrorCode::None if !is_possible => is_needed && after != before,
            ErrorCode::None if self.kind == Kind::Preferred => is_needed && after.leader == first,
            ErrorCode::None => {
                is_needed && is_available(image, before, after.leader) && is_marked(before, after)
            }
            _ => true,
        }
    }
}

/// Whether a new leader that may lack committed records is known as such.
fn is_marked(before: &Partition, after: &Partition) -> bool {
    let leader = after.leader;
    before.in_sync_replicas.contains(&leader)
        || before.eligible_leader_replicas.contains(&leader)
        || after.in_sync_replicas == [leader]
            && after.leader_recovery_state == LeaderRecoveryState::Recovering
}
