//! The input of the planner: the brokers, the partitions, and what the plan is to achieve.

/// The planner refers to a partition by its position in `partitions`. The order of both lists breaks ties, so callers
/// sort brokers by id, and partitions by topic name and index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    /// A broker that has replicas but is not listed counts as `Role::Keeps`.
    pub brokers: Vec<Broker>,
    /// The partitions of one topic must be adjacent.
    pub partitions: Vec<Partition>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Broker {
    pub id: i32,
    pub rack: Option<String>,
    pub role: Role,
    /// Empty if the disks are unknown. They then limit nothing.
    pub directories: Vec<Directory>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// Gives and takes replicas.
    #[default]
    Balances,
    /// Keeps its replicas and gets no new ones: it is cordoned, down, unreachable or in maintenance.
    Keeps,
    /// Gives up all replicas, also pinned ones, because an operator removes it.
    Drains,
    /// Has been down for too long. Other brokers get its replicas, except for pinned ones.
    Gone,
}

/// A log directory that works.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Directory {
    /// The size of its file system, or 0 if that is unknown.
    pub capacity_bytes: u64,
    pub free_bytes: u64,
    pub is_cordoned: bool,
    /// The positions of the partitions that have a replica in it. Only needed if the broker has several directories.
    pub partitions: Vec<usize>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    /// Any number that is the same for the partitions of one topic, and differs between topics.
    pub topic: usize,
    /// The first one is the preferred leader. A partition that is being reassigned has its target here.
    pub replicas: Vec<i32>,
    /// The size of the largest replica.
    pub bytes: u64,
    /// How many replicas it is to have.
    pub replication_factor: usize,
    pub mobility: Mobility,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mobility {
    #[default]
    Free,
    /// Placed by hand. It only changes to leave a draining broker, or to get its replication factor.
    Pinned,
    /// Does not change at all, for example because it is being reassigned. It still counts as load.
    Fixed,
}

/// Replication factors and draining brokers are goals of every plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Goals {
    /// Also move replicas that could stay: for racks, full disks, and even replicas and bytes.
    pub even_replicas: bool,
    /// Reorder replicas so that the preferred leaders are even.
    pub even_leaders: bool,
    /// Replicas leave a disk that is fuller, and optional moves fill no disk beyond it.
    pub disk_percent_max: u8,
    /// Drain a broker even if a partition then spans fewer racks.
    pub may_lose_racks: bool,
}

impl Goals {
    pub const DISK_PERCENT_DEFAULT: u8 = 85;

    /// Everything that the planner can improve.
    pub const BALANCE: Goals = Goals {
        even_replicas: true,
        even_leaders: true,
        disk_percent_max: Goals::DISK_PERCENT_DEFAULT,
        may_lose_racks: false,
    };
}
