//! The state of a partition in the metadata log.

use protocol::records::metadata::{PartitionChangeRecord, PartitionRecord};
use types::Uuid;

use super::error::ApplyError;

/// The placeholder directory id for a replica whose broker has not reported its log directory yet.
pub const UNASSIGNED: Uuid = directory(1);
/// The placeholder directory id for a replica that was created before the metadata recorded log directories.
pub const MIGRATING: Uuid = directory(0);
/// The placeholder directory id for a replica whose log directory has failed.
pub const LOST: Uuid = directory(2);

const fn directory(id: u8) -> Uuid {
    let mut bytes = [0; 16];
    bytes[15] = id;
    Uuid(bytes)
}

/// Whether the id is reserved and does not belong to a real directory.
pub fn is_reserved_directory(id: Uuid) -> bool {
    let (most, least) = id.halves();
    most == 0 && (0..100).contains(&least)
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(i8)]
pub enum LeaderRecoveryState {
    #[default]
    Recovered = 0,
    /// The leader was elected although it was not in sync.
    Recovering = 1,
}

impl LeaderRecoveryState {
    pub fn from_wire(value: i8) -> Option<LeaderRecoveryState> {
        match value {
            0 => Some(LeaderRecoveryState::Recovered),
            1 => Some(LeaderRecoveryState::Recovering),
            _ => None,
        }
    }
}

/// The partition has no leader.
pub const NO_LEADER: i32 = -1;
/// In a partition change record, this value means that the leader and the leader epoch stay the same.
pub const NO_LEADER_CHANGE: i32 = -2;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    pub replicas: Vec<i32>,
    /// The directory of each replica. Empty if the partition was created before directories were recorded.
    pub directories: Vec<Uuid>,
    pub in_sync_replicas: Vec<i32>,
    pub removing_replicas: Vec<i32>,
    pub adding_replicas: Vec<i32>,
    pub eligible_leader_replicas: Vec<i32>,
    pub last_known_elr: Vec<i32>,
    pub leader: i32,
    pub leader_recovery_state: LeaderRecoveryState,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
}

impl Partition {
    pub fn from_record(record: &PartitionRecord) -> Result<Partition, ApplyError> {
        let partition = Partition {
            replicas: record.replicas.clone(),
            directories: record.directories.clone(),
            in_sync_replicas: record.isr.clone(),
            removing_replicas: record.removing_replicas.clone(),
            adding_replicas: record.adding_replicas.clone(),
            eligible_leader_replicas: record.eligible_leader_replicas.clone().unwrap_or_default(),
            last_known_elr: record.last_known_elr.clone().unwrap_or_default(),
            leader: record.leader,
            leader_recovery_state: recovery_state(record.leader_recovery_state)?,
            leader_epoch: record.leader_epoch,
            partition_epoch: record.partition_epoch,
        };
        partition.check_directories(record.topic_id, record.partition_id)?;
        Ok(partition)
    }

    pub fn to_record(&self, topic_id: Uuid, partition: i32) -> PartitionRecord {
        let some = |list: &[i32]| (!list.is_empty()).then(|| list.to_vec());
        PartitionRecord {
            partition_id: partition,
            topic_id,
            replicas: self.replicas.clone(),
            isr: self.in_sync_replicas.clone(),
            removing_replicas: self.removing_replicas.clone(),
            adding_replicas: self.adding_replicas.clone(),
            leader: self.leader,
            leader_recovery_state: self.leader_recovery_state as i8,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            directories: self.directories.clone(),
            eligible_leader_replicas: some(&self.eligible_leader_replicas),
            last_known_elr: some(&self.last_known_elr),
        }
    }

    /// Returns the partition after a change. Each change increases the partition epoch. A change that contains a
    /// leader also increases the leader epoch.
    pub fn merge(&self, change: &PartitionChangeRecord) -> Result<Partition, ApplyError> {
        let mut next = self.clone();
        let set = |field: &mut Vec<i32>, value: &Option<Vec<i32>>| {
            if let Some(list) = value {
                field.clone_from(list);
            }
        };
        set(&mut next.in_sync_replicas, &change.isr);
        set(&mut next.replicas, &change.replicas);
        set(&mut next.removing_replicas, &change.removing_replicas);
        set(&mut next.adding_replicas, &change.adding_replicas);
        set(&mut next.eligible_leader_replicas, &change.eligible_leader_replicas);
        set(&mut next.last_known_elr, &change.last_known_elr);
        if let Some(directories) = &change.directories {
            next.directories.clone_from(directories);
        }
        if change.leader != NO_LEADER_CHANGE {
            next.leader = change.leader;
            next.leader_epoch = next.leader_epoch.saturating_add(1);
        }
        if change.leader_recovery_state != -1 {
            next.leader_recovery_state = recovery_state(change.leader_recovery_state)?;
        }
        next.partition_epoch = next.partition_epoch.saturating_add(1);
        next.check_directories(change.topic_id, change.partition_id)?;
        Ok(next)
    }

    fn check_directories(&self, topic_id: Uuid, partition: i32) -> Result<(), ApplyError> {
        let (replicas, directories) = (self.replicas.len(), self.directories.len());
        if directories == 0 || directories == replicas {
            return Ok(());
        }
        Err(ApplyError::DirectoryCount { topic_id, partition, replicas, directories })
    }

    /// The directory of the broker's replica. MIGRATING if directories are not recorded, `None` if the broker has no
    /// replica.
    pub fn directory(&self, broker: i32) -> Option<Uuid> {
        let position = self.replicas.iter().position(|replica| *replica == broker)?;
        Some(self.directories.get(position).copied().unwrap_or(MIGRATING))
    }

    pub fn is_reassigning(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }

    /// Whether a reassignment only removes replicas. No new replica then reads, and thereby verifies, the records.
    pub fn is_shrinking(&self) -> bool {
        !self.removing_replicas.is_empty() && self.adding_replicas.is_empty()
    }

    /// Whether the controller needs the reports of its replicas in this leader epoch.
    pub fn awaits_log_reports(&self, leader_epoch: i32) -> bool {
        (self.leader == NO_LEADER || self.is_shrinking()) && self.leader_epoch == leader_epoch
    }

    /// The replicas after the current reassignment, if there is one.
    pub fn target_replicas(&self) -> Vec<i32> {
        self.replicas.iter().copied().filter(|id| !self.removing_replicas.contains(id)).collect()
    }

    pub fn has_preferred_leader(&self) -> bool {
        self.replicas.first() == Some(&self.leader)
    }
}

fn recovery_state(value: i8) -> Result<LeaderRecoveryState, ApplyError> {
    LeaderRecoveryState::from_wire(value).ok_or(ApplyError::LeaderRecoveryState(value))
}
