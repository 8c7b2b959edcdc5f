//! The decision logic of the active controller. Each operation takes the current state, a request and a context, and
//! returns records and a response without changing the state. The caller assigns offsets to the records, applies them
//! immediately with `replay`, appends them to the log, and sends the response once they are committed. A controller
//! that loses leadership is discarded, and its successor starts from the committed records.

mod acls;
mod activation;
mod alter_configs;
mod alter_partition;
mod assignment;
mod balancing;
mod broker_events;
mod create_partitions;
mod create_topics;
mod delete_topics;
mod demotion;
mod directories;
mod elect_leaders;
mod elr_changes;
mod error;
mod health;
#[cfg(test)]
mod health_tests;
mod heartbeat;
mod links;
mod list_reassignments;
mod log_report;
mod mirrors;
mod mutations;
mod packet_loss;
mod partition_change;
mod periodic;
mod placement;
mod producer_ids;
mod quotas;
mod reassignment;
mod recovery;
mod recovery_rule;
mod registration;
mod scram;
mod sessions;
mod tiered_storage;
mod tokens;
mod topic_policy;
mod unregister;
mod update_features;

use std::sync::Arc;

use platform::Random;
use protocol::records::metadata::MetadataRecord;

use crate::configs::StaticConfig;
use crate::configs::safe_defaults::{self, MIN_IN_SYNC_REPLICAS};
use crate::features::MetadataVersion;
use crate::image::{ApplyError, ConfigResource, Delta, Loader, MetadataImage, Partition, Topic};
use partition_change::PartitionContext;
use recovery::Recoveries;
use sessions::Sessions;

pub use acls::acl_record;
pub use activation::{ActivationError, bootstrap_records};
pub use balancing::{BalancerRequest, BalancerSettings, BalancerStep, Planning, new_cluster_record};
pub use delete_topics::TopicPermissions;
pub use demotion::Demoted;
pub use error::ApiError;
pub use health::{Health, HealthChange, ProbeState, RecentPeak, Sickness};
pub use links::Links;
pub use list_reassignments::list_partition_reassignments;
pub use mutations::Mutations;
pub use partition_change::Election;
pub use periodic::{Schedule, Task};
pub use placement::{UsableBroker, place};
pub use protocol::extensions::heartbeat::health::{HealthReport, LossReport, ProbeCounts};
pub use protocol::extensions::heartbeat::links::{Link, LinkReport};
pub use protocol::extensions::heartbeat::logs::{LogEnd, LogReport};
pub use protocol::extensions::heartbeat::sizes::{DirectorySizes, SizeReport};
pub use recovery::{RECOVERY_TIMEOUT, RecoveryNotice};
pub use recovery_rule::WaitReason;
pub use scram::{SCRAM_ITERATIONS_MAX, SCRAM_ITERATIONS_MIN, ScramKeys, ScramMechanism};
pub use tokens::{NewToken, TokenChange};
pub use update_features::FeaturesReply;

/// The maximum number of records that one CreateTopics or CreatePartitions request may generate. It is also the batch
/// size for outcomes that are not `atomic`.
pub const RECORDS_MAX: usize = 10_000;

/// The result of a controller operation: the records to write and the reply. If `atomic` is set, all records must go
/// into one batch. Otherwise they are split into batches of [`RECORDS_MAX`] records.
#[derive(Clone, Debug, PartialEq)]
pub struct Outcome<R> {
    pub records: Vec<MetadataRecord>,
    pub atomic: bool,
    pub reply: R,
}

impl<R> Outcome<R> {
    fn atomic(records: Vec<MetadataRecord>, reply: R) -> Outcome<R> {
        Outcome { records, atomic: true, reply }
    }

    fn splittable(records: Vec<MetadataRecord>, reply: R) -> Outcome<R> {
        Outcome { records, atomic: false, reply }
    }

    fn without_records(reply: R) -> Outcome<R> {
        Outcome { records: Vec::new(), atomic: false, reply }
    }
}

/// The inputs of an operation besides the request.
pub struct Context<'a> {
    /// The current time on a monotonic clock.
    pub now_ms: i64,
    /// The log offset that the first record returned by the operation will get.
    pub next_offset: i64,
    pub random: &'a mut Random,
    pub mutations: Mutations,
}

/// The configuration of the controller, which does not change while the node runs.
#[derive(Clone, Debug)]
pub struct ControllerConfig {
    pub node_id: i32,
    pub cluster_id: Arc<str>,
    pub file: Arc<StaticConfig>,
    /// The quorum's `kraft.version`. No metadata record contains it.
    pub kraft_version: i16,
    /// The ids of the newest voter set, even if it is not committed. The quorum keeps them up to date.
    pub voters: Vec<i32>,
}

#[derive(Clone, Debug)]
pub struct Controller {
    pub config: ControllerConfig,
    /// A fenced broker stays fenced until it has applied the metadata up to this offset, so that it knows every change
    /// of the ACLs that a client was told of.
    pub acls_confirmed_offset: i64,
    pub health: Health,
    pub links: Links,
    balancing: balancing::Balancing,
    kept_out: demotion::KeptOut,
    unheard: reassignment::Unheard,
    state: Loader,
    sessions: Sessions,
    recoveries: Recoveries,
}

impl Controller {
    /// `committed` is the state after all committed records, including those of an open metadata transaction.
    pub fn new(config: ControllerConfig, committed: Loader) -> Controller {
        let timeout_ms = config.file.i64("broker.session.timeout.ms");
        Controller {
            health: Health::new(config.file.i64("barnabas.early.fencing.timeout.ms"), timeout_ms),
            config,
            acls_confirmed_offset: -1,
            balancing: balancing::Balancing::new(committed.head()),
            links: Links::default(),
            kept_out: demotion::inherit_kept_out(committed.head()),
            unheard: reassignment::Unheard::new(&committed.head().cluster),
            recoveries: Recoveries::new(committed.head()),
            state: committed,
            sessions: Sessions::new(timeout_ms),
        }
    }

    /// Applies a record that this controller has just generated, at the given offset. Records from earlier controllers
    /// are not replayed here, because they are part of the state passed to `new`.
    pub fn replay(&mut self, record: &MetadataRecord, offset: i64) -> Result<(), ApplyError> {
        self.state.apply(record, offset)?;
        self.recoveries.on_record(record, self.state.head());
        self.balancing.on_record(record, self.state.head());
        self.unheard.may_end_reassignment |= matches!(record, MetadataRecord::UnregisterBroker(_));
        Ok(())
    }

    /// The newest state, including records that are not committed yet.
    pub fn image(&self) -> &MetadataImage {
        self.state.head()
    }

    /// Returns the newest state without the records of an open metadata transaction, and the changes since the last
    /// call.
    pub fn publish(&mut self) -> (MetadataImage, Delta) {
        self.state.publish()
    }

    fn metadata_version(&self) -> MetadataVersion {
        self.image().metadata_version()
    }

    fn topic_config(&self, topic: &str, name: &str) -> Option<String> {
        let image = self.image();
        if let Some(value) = image.properties(&ConfigResource::topic(topic)).get(name) {
            return Some(value.clone());
        }
        // The topic does not override this config, so use the default as this controller sees it. That means the
        // controller's own configuration file, even if the partition leader's file has a different value.
        let layers = image.layers(self.config.node_id, &self.config.file.given);
        crate::configs::lookup(crate::configs::Scope::Topic, name).and_then(|row| layers.topic_default(row).0)
    }

    fn unclean_election_enabled(&self, topic: &str) -> bool {
        self.topic_config(topic, "unclean.leader.election.enable")
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    fn automatic_election(&self, topic: &str) -> Election {
        if self.unclean_election_enabled(topic) { Election::Unclean } else { Election::Online }
    }

    /// `None` if the safe default applies, which depends on the partition.
    fn configured_minimum(&self, topic: &str) -> Option<usize> {
        let image = self.image();
        let layers = image.layers(self.config.node_id, &self.config.file.given);
        if image.has_default_minimum(image.properties(&ConfigResource::topic(topic)), layers) {
            return None;
        }
        let value = self.topic_config(topic, MIN_IN_SYNC_REPLICAS);
        Some(value.and_then(|text| text.trim().parse().ok()).unwrap_or(1))
    }

    fn min_in_sync_replicas(&self, topic: &str, partition: &Partition) -> usize {
        let default = || safe_defaults::min_in_sync_replicas(&partition.replicas, &partition.adding_replicas);
        self.configured_minimum(topic).unwrap_or_else(default)
    }

    /// Collects the cluster and topic state that is needed to change a partition of this topic.
    fn partition_context(&self, topic: &Topic) -> PartitionContext<'_> {
        let image = self.image();
        let version = self.metadata_version();
        let replicas = topic.partitions.get(&0).map_or(usize::MAX, |first| first.replicas.len());
        PartitionContext {
            cluster: &image.cluster,
            reports: &self.recoveries.reports,
            elr_enabled: image.eligible_leader_replicas_enabled(),
            directories_supported: version.supports_directories(),
            bumps_epoch_on_shrink: version.bumps_leader_epoch_on_shrink(),
            min_in_sync_replicas: self.configured_minimum(&topic.name).map(|minimum| minimum.min(replicas)),
            leaving: None,
            returning: None,
            held_back: &self.health.held_back,
            maintenance: &self.balancing.maintenance,
            unheard: &self.unheard.brokers,
            links: &self.links,
        }
    }
}
