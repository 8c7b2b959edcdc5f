//! The coordinators of a shard: one for each partition of an internal topic that the shard leads. This module loads
//! them from the log, calls them, appends their records, and tells them what is committed. The decisions are made in
//! crate `coordinator`, and the caller delivers their replies and messages.

mod drive;
mod findings;
mod group_changes;
mod group_configs;
mod group_events;
mod groups;
mod load;
mod metrics;
mod mirror_fence;
mod partition;
mod producer_ids;
mod shares;
mod streams_topics;
mod transactions;

use std::sync::Arc;

use actor::authorizer::Client;
use actor::config::NodeConfig;
use coordinator::group::{GroupCoordinator, Message as GroupMessage};
use coordinator::runtime::{Caller, Coordinator, Topics};
use coordinator::share::{Prune, ShareCoordinator};
use coordinator::transaction::{TransactionCoordinator, TransactionMarkers};
use metadata::features::TRANSACTION_VERSION;
use metadata::image::MetadataImage;
use protocol::{Response, Str};
use records::Compression;
use types::Uuid;

use self::partition::CoordinatorSet;
use crate::cluster::Cluster;
use crate::partitions::Slot;
use crate::runtime::Turn;
use crate::subsystems::controller::ControllerCalls;

pub(crate) use group_configs::warn_of_unknown_assignors;
pub(crate) use group_events::report_group_event;
pub(crate) use groups::{GroupReplyOptions, group_command, refuse_group_request};
pub(crate) use mirror_fence::is_fenced_mirror_commit;
pub(crate) use producer_ids::ProducerIds;
pub(crate) use shares::prune;
pub(crate) use transactions::{refuse_transaction_request, transaction_command};

/// All coordinators of a shard, by kind.
pub(crate) struct Coordinators {
    groups: CoordinatorSet<GroupCoordinator>,
    commit_series: group_changes::CommitSeries,
    streams_topics: streams_topics::CreationAttempts,
    transactions: CoordinatorSet<TransactionCoordinator>,
    shares: CoordinatorSet<ShareCoordinator>,
}

/// What a coordinator needs others to do.
pub(crate) enum Outgoing {
    Group(GroupMessage),
    Markers(TransactionMarkers),
    Prune(Prune),
}

impl Coordinators {
    pub fn new(node: &NodeConfig) -> Coordinators {
        let settings = &node.settings;
        Coordinators {
            groups: CoordinatorSet::new(groups::config(settings), groups::compression(settings)),
            commit_series: Default::default(),
            streams_topics: Default::default(),
            transactions: CoordinatorSet::new(transactions::config(settings), Compression::NONE),
            shares: CoordinatorSet::new(Default::default(), Compression::NONE),
        }
    }

    /// Applies the feature levels and the configs of a new metadata image.
    pub fn on_image(&mut self, cluster: &Cluster, old: &MetadataImage) {
        if !Arc::ptr_eq(&cluster.image.configs, &old.configs) || cluster.image.features != old.features {
            group_configs::update(&mut self.groups.config, cluster);
            shares::configure(&mut self.shares, cluster);
        }
        self.transactions.config.transaction_version = cluster.image.feature_level(TRANSACTION_VERSION);
    }

    /// When to call `run_coordinator_timers`, in monotonic microseconds. Due immediately while a log is being replayed,
    /// unless a failed read is waiting to be retried.
    pub fn next_deadline(&mut self) -> Option<u64> {
        let all =
            [self.groups.next_deadline(), self.transactions.next_deadline(), self.shares.next_deadline()];
        all.into_iter().flatten().min()
    }

    pub fn hosts(&self, slot: Slot) -> bool {
        self.groups.partitions.contains_key(&slot)
            || self.transactions.partitions.contains_key(&slot)
            || self.shares.partitions.contains_key(&slot)
    }
}

/// A kind of coordinator that this broker runs.
pub(crate) trait HostedCoordinator: Coordinator<Config: 'static> {
    /// The details of a request that the shard keeps to complete the coordinator's reply.
    type ReplyOptions;

    /// A description of what the coordinator manages, such as "consumer groups", for use in log messages.
    const SUBJECT: &'static str;
    /// Whether the coordinator may start serving when the records it has loaded cannot be committed because too few
    /// replicas are in sync.
    const MAY_LOAD_UNCOMMITTED: bool;

    fn set(coordinators: &mut Coordinators) -> &mut CoordinatorSet<Self>;

    /// A hook that runs before a coordinator's reply is sent. It completes the reply, and does any work that the reply
    /// requires from the broker.
    fn on_reply(
        _: &mut Coordinators,
        _: &mut Turn,
        _: &Cluster,
        _: &mut ControllerCalls,
        _: &mut Self::Response,
        _: &Self::ReplyOptions,
    ) {
    }

    fn response(reply: Self::Response) -> Response;

    fn outgoing(message: Self::Message) -> Outgoing;
}

impl Topics for Cluster {
    fn id(&self, name: &str) -> Option<Uuid> {
        self.topic_by_name(name).map(|topic| topic.id())
    }

    fn name(&self, id: Uuid) -> Option<Str> {
        self.topic_by_id(id).map(|topic| topic.name().clone())
    }

    fn partition_count(&self, name: &str) -> Option<i32> {
        self.topic_by_name(name).map(|topic| topic.partition_count())
    }

    fn racks(&self, name: &str, partition: i32) -> Vec<Str> {
        let state = self.topic_by_name(name).and_then(|topic| topic.state(partition));
        let replicas = state.into_iter().flat_map(|state| state.replicas.iter());
        replicas.filter_map(|node| self.image.cluster.broker(*node)?.rack.clone()).collect()
    }

    fn find(&self, caller: &Caller, matches: &dyn Fn(&str) -> bool) -> Vec<Str> {
        let client = Client { principal: &caller.principal, address: caller.address };
        let names = self.topics().map(|topic| topic.name());
        names.filter(|name| matches(name) && self.is_visible(name, client)).cloned().collect()
    }

    fn version(&self) -> i64 {
        self.topics_changed_offset
    }

    fn last_creation_version(&self) -> i64 {
        self.topic_created_offset
    }

    fn first_new_partition(&self, name: &str, since_us: u64) -> Option<i32> {
        let id = self.image.topics.id(name)?;
        // The records of a former copy are older than its creation.
        let is_former_copy = self.image.mirrors().topic(id).is_some();
        self.new_partitions.since(id, since_us).find(|first| *first > 0 || !is_former_copy)
    }

    fn is_copy(&self, name: &str) -> bool {
        self.image.topics.id(name).is_some_and(|id| self.image.mirrors().read_only_phase(id).is_some())
    }
}
