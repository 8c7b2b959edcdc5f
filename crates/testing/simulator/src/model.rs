//! The combined knowledge of all clients: the topics, the batches that were sent, and everything that the nodes have
//! acknowledged or served. The invariants check the nodes' responses against this model.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use metadata::controller::Link;
use metadata::image::MetadataImage;
use protocol::Str;
use quorum::inspection::Inspection;
use types::{TopicIdPartition, Uuid};

use crate::clients::invalid_requests::FAR_EPOCH;
use crate::fault_periods::FaultPeriods;
use crate::invariants::added_broker::{AddedBroker, Registrations};
use crate::invariants::balancing::Balancing;
use crate::invariants::clocks::Clocks;
use crate::invariants::commits::Commits;
use crate::invariants::compaction;
use crate::invariants::confirmed_topics::ConfirmedTopics;
use crate::invariants::counts::Counts;
use crate::invariants::delivered_offsets::DeliveredOffsets;
use crate::invariants::exactly_once::ExactlyOnce;
use crate::invariants::failover::Failover;
use crate::invariants::fencing::Fencing;
use crate::invariants::flush_times::FlushTimes;
use crate::invariants::generations::Generations;
use crate::invariants::handovers::Handovers;
use crate::invariants::hanging_warnings::HangingWarnings;
use crate::invariants::images::Images;
use crate::invariants::in_sync_members::InSyncMembers;
use crate::invariants::leadership_gaps::LeadershipGaps;
use crate::invariants::log_starts::LogStarts;
use crate::invariants::lossy_node::LossyNode;
use crate::invariants::majorities::Majorities;
use crate::invariants::metadata_log::MetadataLog;
use crate::invariants::moves::Moves;
use crate::invariants::ownership::Ownership;
use crate::invariants::periodic_elections::PeriodicElections;
use crate::invariants::permissions::Permissions;
use crate::invariants::placement::Placement;
use crate::invariants::queues::Queues;
use crate::invariants::quotas::Quotas;
use crate::invariants::reassignments::Reassignments;
use crate::invariants::recoveries::Recoveries;
use crate::invariants::replica_progress::ReplicaProgress;
use crate::invariants::retention::CommittedEnds;
use crate::invariants::schema_ids::SchemaIds;
use crate::invariants::sessions::Sessions;
use crate::invariants::sick_nodes::SickNodes;
use crate::invariants::survival::Survival;
use crate::invariants::votes::Votes;
use crate::late_markers::LateMarkers;
use crate::replicas::PartitionState;
use crate::tiered::topics::Tiered;
use crate::world::MachineIndex;

/// The settings of a topic that determine which guarantees apply to its records.
#[derive(Clone, Copy, Debug, Default)]
pub struct TopicSettings {
    /// `flush.messages=1`: a record is on the disk before it is acknowledged.
    pub flushed: bool,
    /// Old records may be deleted, by retention or DeleteRecords.
    pub deletes_old_records: bool,
    /// `message.timestamp.type=LogAppendTime`.
    pub append_time: bool,
    /// `compression.type` is set: the broker may compress batches again.
    pub recompressed: bool,
    /// `min.insync.replicas`.
    pub min_in_sync: usize,
    /// `retention.ms`, if the topic has it.
    pub retention_ms: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Creating,
    Live,
    /// The topic's logs were corrupted on disk. The only remaining guarantee is that readers never receive a corrupt
    /// record as if it were valid.
    Damaged,
    /// The deletion of the topic was requested, and is not confirmed yet.
    Deleting,
    Deleted,
}

#[derive(Clone, Debug)]
pub struct Topic {
    pub name: Str,
    /// The topic is never deleted, so groups and readers can rely on it.
    pub lasts: bool,
    /// True if earlier or later topics have the same name, so a request by name may apply to any of them.
    pub is_reused: bool,
    pub id: Uuid,
    pub settings: TopicSettings,
    pub stage: Stage,
    /// Number of partitions that the node has acknowledged.
    pub partitions: i32,
    /// Number of partitions that was requested.
    pub partitions_wanted: i32,
}

/// A batch that a producer has sent.
#[derive(Clone, Debug)]
pub struct Sent {
    pub partition: TopicIdPartition,
    pub settings: TopicSettings,
    pub bytes: Bytes,
    pub count: u32,
    /// For a batch of an idempotent producer: the producer's id, and the batch's index among that producer's batches
    /// for this partition.
    pub producer: Option<(usize, u64)>,
    /// The offset at which the batch was acknowledged or read.
    pub offset: Option<i64>,
    pub acknowledged_at: Option<u64>,
    /// The time that the leader gave the batch, with `message.timestamp.type=LogAppendTime`.
    pub append_time: Option<i64>,
}

/// What is known of a partition's log.
#[derive(Clone, Debug, Default)]
pub struct Log {
    /// The batches in the log, as indexes into `Model::sent`, by base offset.
    pub batches: BTreeMap<i64, u32>,
    /// Batches that the node answered as duplicates: they are in the log at an unknown offset.
    pub duplicates: BTreeSet<u32>,
    /// Records below this offset were acknowledged or served to a consumer. They must survive a kill of the process.
    pub shown_end: i64,
    /// Records below this offset are guaranteed to be on disk. They must survive a power loss.
    pub synced_end: i64,
    /// Consumers can read at least up to this offset, because the high watermark has reached it since the node last
    /// started.
    pub visible_end: i64,
    /// The highest log start offset that the node has reported.
    pub start: i64,
    /// An upper bound for the log end offset: the end offset at the last audit, plus the number of records sent since.
    pub end_bound: i64,
}

#[derive(Default)]
pub struct Model {
    pub topics: Vec<Topic>,
    pub confirmed_topics: ConfirmedTopics,
    pub sent: Vec<Sent>,
    pub logs: BTreeMap<TopicIdPartition, Log>,
    pub commits: Commits,
    pub compaction: compaction::History,
    pub hanging_warnings: HangingWarnings,
    pub clocks: Clocks,
    pub repairs: crate::invariants::repairs::Repairs,
    pub schema_ids: SchemaIds,
    pub counts: Counts,
    pub delivered_offsets: DeliveredOffsets,
    pub exactly_once: ExactlyOnce,
    pub late_markers: LateMarkers,
    pub ownership: Ownership,
    pub handovers: Handovers,
    pub generations: Generations,
    pub sessions: Sessions,
    pub images: Images,
    pub metadata_log: MetadataLog,
    pub votes: Votes,
    pub majorities: Majorities,
    pub replica_progress: ReplicaProgress,
    pub log_starts: LogStarts,
    pub flush_times: FlushTimes,
    pub committed_ends: CommittedEnds,
    pub in_sync_members: InSyncMembers,
    pub survival: Survival,
    pub recoveries: Recoveries,
    pub reassignments: Reassignments,
    pub moves: Moves,
    pub balancing: Balancing,
    pub queues: Queues,
    pub quotas: Quotas,
    pub tiered: Tiered,
    pub registrations: Registrations,
    /// The broker that is added during the run, if there is one.
    pub added_broker: Option<AddedBroker>,
    pub leadership_gaps: LeadershipGaps,
    pub periodic_elections: PeriodicElections,
    pub permissions: Permissions,
    pub placement: Placement,
    pub planned_elections: crate::invariants::planned_elections::PlannedElections,
    /// The newest epoch that has had an active controller.
    pub controller_epoch: i32,
    /// The machine of the controller of `controller_epoch`.
    pub controller: MachineIndex,
    /// When the controller of `controller_epoch` became active.
    pub controller_since: u64,
    pub fencing: Fencing,
    /// When an active controller last had a report that each broker cannot be reached.
    pub unreachable_at: BTreeMap<i32, u64>,
    pub sick_nodes: SickNodes,
    pub lossy_node: LossyNode,
    pub isolation: crate::invariants::isolation::IsolatedLeaders,
    /// The state of the failover check for each controller.
    pub failover: BTreeMap<MachineIndex, Failover>,
    pub fault_periods: FaultPeriods,
    /// `offsets.commit.timeout.ms`, in microseconds.
    pub write_timeout_us: u64,
    /// Producer ids that the nodes have given out.
    pub producer_ids: BTreeSet<i64>,
    pub violations: Vec<String>,
    /// Response times are not checked before this time, because a fault has slowed the nodes down.
    pub disturbed_at: u64,
    /// The time after the last fault from which response times must be normal again.
    pub settled_at: u64,

    /// Number of power losses. After one, records that were not synced may be lost.
    pub power_losses: u64,

    /// True if the run has several nodes. One node may then report older state than another has already reported.
    pub is_cluster: bool,
    /// Number of nodes at the beginning.
    pub nodes: usize,
    /// Number of log directories of each node.
    pub directories: usize,
    /// True if the cluster metadata stores which log directory holds each replica.
    pub records_directories: bool,
    /// Whether a topic without `flush.*` configs syncs every record, and DeleteRecords survives a crash.
    pub has_safe_defaults: bool,
    /// True in a multi-node run where disks lose no data, so every acks=all record must survive. Always false in a
    /// single-node run, where `durability` defines what a crash may lose.
    pub is_lossless: bool,
    /// The newest image of a cluster, with its offset.
    pub newest_image: Option<(i64, Arc<MetadataImage>)>,
    /// The state of each partition in the newest image.
    pub partitions: BTreeMap<TopicIdPartition, PartitionState>,
    /// When the state of each partition last changed.
    pub partitions_changed_at: BTreeMap<TopicIdPartition, u64>,
    /// Partitions whose log may have a gap, because their only in-sync replica lost its recovery point checkpoint in a
    /// power loss (decision 0011).
    pub may_have_gap: BTreeSet<TopicIdPartition>,
    /// Replicas that lost their recovery points in a power loss and have not caught up with a leader since. If such a
    /// replica becomes leader while it is the only in-sync replica, its partition may have a gap.
    pub uncertain_replicas: BTreeSet<(TopicIdPartition, MachineIndex)>,
    /// A replica whose log was found to have a gap. The log directory mover reads this field to choose a replica to
    /// move.
    pub replica_with_gap: Option<(TopicIdPartition, MachineIndex)>,
    /// Topic id and number of partitions of `__consumer_offsets`.
    pub offsets_topic: Option<(Uuid, i32)>,
    /// Batches that were sent with acks=0 on a connection that the client then closed gracefully. Each batch number is
    /// paired with the value of `restarts` at that time.
    pub sent_without_acks: Vec<(u32, u64)>,
    /// How many times any node has gone down, for any reason.
    pub restarts: u64,
    /// True once fault injection has ended. The simulated operators then start no new changes, and the cluster has to
    /// recover.
    pub faults_ended: bool,
    /// True once producers have stopped sending new batches, so that readers can reach the end of each log.
    pub producing_ended: bool,
}

impl Model {
    pub fn violation(&mut self, text: impl Into<String>) {
        self.violations.push(text.into());
    }

    /// Checks a machine's quorum actor after each of its steps. Only the controller of the newest epoch is considered,
    /// because the decisions of an older controller can no longer be committed.
    pub fn check_quorum(&mut self, now: u64, machine: MachineIndex, status: &Inspection<'_>) {
        let found = self.majorities.check(machine, status);
        self.violations.extend(found.err());
        if status.epoch.0 >= FAR_EPOCH {
            self.violation(format!("node {machine} has taken over the epoch of an invalid request"));
        }
        let is_voter = status.voters.ids().any(|id| id.0 == machine as i32 + 1);
        // No new leader contacts a node that is no voter, so it follows the old one until its fetch times out.
        let knows_leader = status.has_leader && status.epoch.0 >= self.controller_epoch;
        self.fencing.update_search(now, machine, !knows_leader && !is_voter);
        let Some(image) = status.controller else { return };
        if status.epoch.0 > self.controller_epoch {
            self.controller_epoch = status.epoch.0;
            self.controller_since = now;
            self.controller = machine;
        }
        if status.epoch.0 == self.controller_epoch {
            self.placement.update(now, image);
            self.fencing.update(now, image);
            self.check_balancer(now, status.epoch.0, image);
        }
        let brokers = Vec::from_iter(image.cluster.brokers.keys().copied());
        for id in &brokers {
            if status.active.is_some_and(|controller| {
                matches!(controller.links.worst(&image.cluster, &brokers, *id), Link::Down(_))
            }) {
                self.unreachable_at.insert(*id, now);
            }
        }
        if let Some(health) = status.active.map(|controller| &controller.health) {
            let has_no_fault =
                |other, since| self.fault_periods.is_healthy(other, since) && !self.survival.is_down(other);
            let found = self.sick_nodes.check_demotions(now, machine, (image, health), has_no_fault);
            self.violations.extend(found.err());
            if status.epoch.0 == self.controller_epoch {
                self.violations.extend(self.lossy_node.check_verdicts(status.epoch.0, image, health).err());
            }
        }
    }

    pub fn was_unreachable_since(&self, broker: i32, since: u64) -> bool {
        self.unreachable_at.get(&broker).is_some_and(|at| *at >= since)
    }

    /// Whether the faults had settled by `since`, and nothing has disturbed a node from then on.
    pub fn is_calm_since(&self, since: u64) -> bool {
        self.faults_ended
            && self.settled_at.max(self.disturbed_at) <= since
            && (0..self.nodes).all(|machine| self.fault_periods.is_healthy(machine, since))
            && !(0..self.nodes).any(|machine| self.survival.is_down(machine))
    }

    /// Suspends the checks of response times until `until`.
    pub fn skip_response_times_until(&mut self, until: u64) {
        self.disturbed_at = until.max(self.disturbed_at);
    }

    pub fn live_topics(&self) -> Vec<usize> {
        (0..self.topics.len()).filter(|&at| self.topics[at].stage == Stage::Live).collect()
    }

    /// Live topics that are never deleted. Groups read these.
    pub fn lasting_topics(&self) -> impl Iterator<Item = &Topic> {
        self.topics.iter().filter(|topic| topic.lasts && topic.stage == Stage::Live)
    }

    /// Whether a topic of this name may exist.
    pub fn is_taken(&self, name: &str) -> bool {
        self.topics.iter().any(|topic| *topic.name == *name && topic.stage != Stage::Deleted)
    }

    pub fn topic(&self, id: Uuid) -> Option<&Topic> {
        self.topics.iter().find(|topic| topic.id == id)
    }

    /// Machines that can get replicas in a reassignment.
    pub fn members(&self) -> Vec<MachineIndex> {
        let late = self.added_broker.as_ref().filter(|broker| broker.takes_replicas());
        (0..self.nodes).chain(late.map(|broker| broker.machine)).collect()
    }

    pub fn is_live(&self, id: Uuid) -> bool {
        self.topic(id).is_some_and(|topic| topic.stage == Stage::Live)
    }

    pub fn is_damaged(&self, id: Uuid) -> bool {
        self.topic(id).is_some_and(|topic| topic.stage == Stage::Damaged)
    }

    /// Whether this machine leads the partition, as the newest image says. A single node leads everything.
    pub fn is_led_by(&self, id: &TopicIdPartition, machine: Option<usize>) -> bool {
        !self.is_cluster
            || machine.is_some()
                && self.partitions.get(id).is_some_and(|partition| partition.leader == machine)
    }

    /// The partition of `__consumer_offsets` that stores a group.
    pub fn partition_of_group(&self, group: &str) -> Option<TopicIdPartition> {
        partition_of_key(self.offsets_topic?, group)
    }

    pub fn log(&mut self, id: TopicIdPartition) -> &mut Log {
        self.logs.entry(id).or_default()
    }
}

/// The partition of an internal topic that stores a group or a transactional id.
pub fn partition_of_key((topic_id, partitions): (Uuid, i32), key: &str) -> Option<TopicIdPartition> {
    // the hash of `String.hashCode()` in Java, for ASCII names
    let hash = key.bytes().fold(0i32, |hash, byte| hash.wrapping_mul(31).wrapping_add(i32::from(byte)));
    let partition = hash.checked_abs().unwrap_or(0).checked_rem(partitions)?;
    Some(TopicIdPartition { topic_id, partition })
}
