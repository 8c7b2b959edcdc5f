//! The coordinators of a shard: one for each partition of an internal topic that the shard leads. This module loads
//! them from the log, runs their commands and timers, appends their records, and sends a reply once the records of
//! its request are committed. The decisions are made in crate `coordinator`.

mod drive;
mod groups;
mod load;
mod partition;
mod transactions;

pub(crate) use groups::refuse_group_request;
pub(crate) use transactions::refuse_transaction_request;

use actor::config::NodeConfig;
use coordinator::group::GroupCoordinator;
use coordinator::runtime::{Coordinator, Topics};
use coordinator::transaction::TransactionCoordinator;
use metadata::features::TRANSACTION_VERSION;
use protocol::{Response, Str};
use records::Compression;
use types::Uuid;

use crate::cluster::Cluster;
use crate::internal_topics::InternalTopic;
use crate::partitions::Slot;
use crate::shard::{Shard, Turn};
use partition::CoordinatorSet;

/// All coordinators of a shard, by kind.
pub(crate) struct Coordinators {
    pub groups: CoordinatorSet<GroupCoordinator>,
    pub transactions: CoordinatorSet<TransactionCoordinator>,
}

impl Coordinators {
    pub fn new(node: &NodeConfig) -> Coordinators {
        let settings = &node.settings;
        Coordinators {
            groups: CoordinatorSet::new(groups::config(settings), groups::compression(settings)),
            transactions: CoordinatorSet::new(transactions::config(settings), Compression::NONE),
        }
    }

    /// Applies the feature levels of a new metadata image.
    pub fn on_image(&mut self, cluster: &Cluster) {
        self.transactions.config.transaction_version = cluster.image.feature_level(TRANSACTION_VERSION);
    }

    /// When to call `run_coordinator_timers`, in monotonic microseconds; 0 while a log is being replayed.
    pub fn next_deadline(&mut self) -> Option<u64> {
        self.groups.next_deadline().into_iter().chain(self.transactions.next_deadline()).min()
    }
}

/// A kind of coordinator that this broker runs.
pub(crate) trait HostedCoordinator: Coordinator<Config: 'static> {
    /// The details of a request that the shard keeps to complete the coordinator's reply.
    type ReplyOptions;

    /// What the coordinator keeps, for log messages.
    const SUBJECT: &'static str;
    /// Whether the coordinator may start while too few replicas are in sync to commit the records that it has loaded.
    const MAY_LOAD_UNCOMMITTED: bool;

    fn set(coordinators: &mut Coordinators) -> &mut CoordinatorSet<Self>;

    fn response(reply: Self::Response, options: Self::ReplyOptions) -> Response;

    /// Sends a message of the coordinator of one partition to other brokers.
    fn send(shard: &mut Shard, turn: &mut Turn, slot: Slot, message: Self::Message);
}

impl Shard {
    /// Starts or ends the coordinator of a partition, if its topic has coordinators. `begins` is true if a new
    /// leadership of this node begins, and `leads` if this node leads the partition.
    pub(crate) fn assign_coordinator(&mut self, turn: &mut Turn, slot: Slot, begins: bool, leads: bool) {
        if begins || !leads {
            // This node may have led the partition before, because one image may contain the end of a leadership and
            // the start of a new one. The requests that wait for the old coordinator are refused.
            self.abandon_coordinator(turn, slot);
        }
        let Some(partition) = self.partitions.at(slot).filter(|_| begins) else { return };
        match InternalTopic::from_name(&partition.topic) {
            Some(InternalTopic::ConsumerOffsets) => self.begin_coordinator::<GroupCoordinator>(turn, slot),
            Some(InternalTopic::TransactionState) => {
                self.producer_ids.prefetch();
                self.begin_coordinator::<TransactionCoordinator>(turn, slot);
            }
            None => {}
        }
    }

    /// Drops the coordinator of a partition that this node no longer leads or can no longer write to.
    pub(crate) fn abandon_coordinator(&mut self, turn: &mut Turn, slot: Slot) {
        self.abandon::<GroupCoordinator>(turn, slot);
        self.abandon::<TransactionCoordinator>(turn, slot);
    }

    /// Called when the high watermark of a partition may have moved, and writes of its coordinator may be committed.
    pub(crate) fn commit_coordinator_writes(&mut self, turn: &mut Turn, slot: Slot) {
        self.commit::<GroupCoordinator>(turn, slot);
        self.commit::<TransactionCoordinator>(turn, slot);
    }

    /// Continues to load coordinators and runs the timers that are due.
    pub(crate) fn run_coordinator_timers(&mut self, turn: &mut Turn) {
        self.load::<GroupCoordinator>(turn);
        self.load::<TransactionCoordinator>(turn);
        self.run_timers_of::<GroupCoordinator>(turn);
        self.run_timers_of::<TransactionCoordinator>(turn);
    }
}

impl Topics for Cluster {
    fn id(&self, name: &str) -> Option<Uuid> {
        self.topic_by_name(name).map(|topic| topic.id())
    }

    fn name(&self, id: Uuid) -> Option<Str> {
        self.topic_by_id(id).map(|topic| topic.name().clone())
    }

    fn has_partition(&self, name: &str, partition: i32) -> bool {
        self.topic_by_name(name).is_some_and(|topic| topic.state(partition).is_some())
    }
}
