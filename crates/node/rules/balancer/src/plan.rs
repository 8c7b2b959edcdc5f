//! The output of the planner: moves with their reasons, and what stands in the way of the rest.

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// At most one for each partition. The most urgent reasons come first, and among those the smallest partitions.
    pub moves: Vec<Move>,
    pub directory_moves: Vec<DirectoryMove>,
    pub obstacles: Vec<Obstacle>,
    /// The replicas that would move for racks or even numbers, if the disks had room for them.
    pub left_uneven: Option<Obstacle>,
}

impl Plan {
    /// The bytes to copy, between brokers and between directories.
    pub fn bytes(&self) -> u64 {
        let within_brokers = self.directory_moves.iter().map(|one| one.bytes);
        self.moves.iter().map(|one| one.bytes).chain(within_brokers).fold(0, u64::saturating_add)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The position in `Cluster::partitions`.
    pub partition: usize,
    pub to: Vec<i32>,
    /// The bytes to copy, for all new replicas together.
    pub bytes: u64,
    /// The most urgent of the goals that have changed the partition.
    pub reason: Reason,
}

/// A replica that stays on its broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryMove {
    /// The position in `Cluster::partitions`.
    pub partition: usize,
    pub broker: i32,
    /// The position in `Broker::directories`.
    pub directory: usize,
    pub bytes: u64,
    pub reason: Reason,
}

/// The goals, with the most urgent one first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    ReplicationFactor,
    Drain,
    Racks,
    DiskCapacity,
    EvenReplicas,
    EvenBytes,
    EvenLeaders,
}

impl Reason {
    pub const ALL: [Reason; 7] = [
        Reason::ReplicationFactor,
        Reason::Drain,
        Reason::Racks,
        Reason::DiskCapacity,
        Reason::EvenReplicas,
        Reason::EvenBytes,
        Reason::EvenLeaders,
    ];

    /// The name in the metadata and in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Reason::ReplicationFactor => "replication_factor",
            Reason::Drain => "drain",
            Reason::Racks => "racks",
            Reason::DiskCapacity => "disk_capacity",
            Reason::EvenReplicas => "even_replicas",
            Reason::EvenBytes => "even_bytes",
            Reason::EvenLeaders => "even_leaders",
        }
    }

    /// Whether the move only improves the balance, and can wait for a healthy cluster.
    pub fn is_optional(self) -> bool {
        self > Reason::Drain
    }
}

/// Replicas that a goal calls for, and that no broker can take.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    pub reason: Reason,
    pub shortage: Shortage,
    pub replicas: usize,
    /// The position of the first such partition in `Cluster::partitions`.
    pub example: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortage {
    Brokers,
    Racks,
    DiskSpace,
}

impl Obstacle {
    /// A sentence for the operator, without its full stop. `example` is the name of the partition.
    pub fn describe(&self, example: &str) -> String {
        let subject = match self.replicas {
            1 => format!("a replica of {example}"),
            count => format!("{count} replicas, such as one of {example}"),
        };
        let cause = match self.shortage {
            Shortage::Brokers => {
                "too few brokers are available. Add a broker, or lower the replication factor"
            }
            Shortage::Racks => "the partition would span fewer racks. Add a broker to that rack",
            Shortage::DiskSpace => "the other disks are too full. Add a broker or disk space, or delete data",
        };
        format!("no broker can take {subject}: {cause}")
    }
}
