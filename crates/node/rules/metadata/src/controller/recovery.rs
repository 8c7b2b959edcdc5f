//! Elects leaders for the partitions that have no replica that is known to be complete, from the reports of their
//! replicas (`log_report`) and by the rule in `recovery_rule`. Reports and waiting times are not in the metadata log: a
//! new controller gets the reports again, and waits from the start.

use std::collections::{BTreeMap, BTreeSet};

use protocol::records::metadata::MetadataRecord;
use types::TopicIdPartition;

use super::partition_change::PartitionChange;
use super::recovery_rule::{Evidence, Replica, WaitReason};
use super::{Controller, Outcome};
use super::{LogEnd, LogReport};
use crate::image::{Cluster, LeaderRecoveryState, MetadataImage, NO_LEADER, Partition, Topic};

pub const RECOVERY_TIMEOUT: &str = "barnabas.unclean.recovery.timeout.ms";

/// A shorter wait is the ordinary time for the reports to arrive, and is not announced.
const ANNOUNCE_AFTER_MS: i64 = 2000;

/// The latest report of each replica of the leaderless and the shrinking partitions, with the broker epoch of its sender.
#[derive(Clone, Debug, Default)]
pub(super) struct Reports(BTreeMap<TopicIdPartition, BTreeMap<i32, (i64, LogReport)>>);

impl Reports {
    /// The log that a replica has reported, unless its broker has restarted or the partition has had a leader since.
    pub fn log(
        &self,
        cluster: &Cluster,
        (id, partition): (TopicIdPartition, &Partition),
        broker: i32,
    ) -> Option<Option<&LogEnd>> {
        let (broker_epoch, report) = self.0.get(&id)?.get(&broker)?;
        let is_current =
            cluster.broker(broker)?.epoch == *broker_epoch && report.leader_epoch == partition.leader_epoch;
        is_current.then_some(report.log.as_ref())
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Wait {
    /// `None` until `recover_partitions` has seen the partition.
    since_ms: Option<i64>,
    announced: Option<WaitReason>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Recoveries {
    pub reports: Reports,
    waits: BTreeMap<TopicIdPartition, Wait>,
    /// Brokers that have registered with this controller and were not fenced since.
    started: BTreeSet<i32>,
    /// When `recover_partitions` may next decide something.
    deadline_ms: Option<i64>,
}

/// Whether the partition has neither a leader nor a replica that is known to have all committed records.
fn needs_recovery(partition: &Partition) -> bool {
    let has_candidate =
        !partition.in_sync_replicas.is_empty() || !partition.eligible_leader_replicas.is_empty();
    partition.leader == NO_LEADER && !has_candidate || unverified_member(partition).is_some()
}

/// The last known leader, where it is stored as the only in-sync replica of a leaderless partition that is marked as
/// recovering. This form is needed without eligible leader replicas, because the ISR must then never be empty.
pub(super) fn unverified_member(partition: &Partition) -> Option<i32> {
    let is_marked =
        partition.leader == NO_LEADER && partition.leader_recovery_state == LeaderRecoveryState::Recovering;
    match partition.in_sync_replicas[..] {
        [member] if is_marked => Some(member),
        _ => None,
    }
}

impl Recoveries {
    pub fn new(image: &MetadataImage) -> Recoveries {
        let mut recoveries = Recoveries::default();
        for (topic, index, partition) in image.topics.partitions() {
            recoveries.on_partition(TopicIdPartition { topic_id: topic.id, partition: index }, partition);
        }
        recoveries
    }

    /// Called when `record` has been applied to `image`.
    pub fn on_record(&mut self, record: &MetadataRecord, image: &MetadataImage) {
        match record {
            MetadataRecord::PartitionChange(change) => {
                let id = TopicIdPartition { topic_id: change.topic_id, partition: change.partition_id };
                if let Some(partition) = image.topics.partition(id.topic_id, id.partition) {
                    self.on_partition(id, partition);
                }
                return;
            }
            MetadataRecord::RemoveTopic(removed) => {
                self.reports.0.retain(|id, _| id.topic_id != removed.topic_id);
                self.waits.retain(|id, _| id.topic_id != removed.topic_id);
            }
            MetadataRecord::RegisterBroker(broker) => drop(self.started.insert(broker.broker_id)),
            MetadataRecord::BrokerRegistrationChange(change) if change.fenced == 1 => {
                self.started.remove(&change.broker_id);
            }
            MetadataRecord::BrokerRegistrationChange(_)
            | MetadataRecord::UnregisterBroker(_)
            | MetadataRecord::Config(_) => {}
            _ => return,
        }
        self.decide_soon();
    }

    fn on_partition(&mut self, id: TopicIdPartition, partition: &Partition) {
        if !partition.awaits_log_reports(partition.leader_epoch) {
            self.reports.0.remove(&id);
        }
        if needs_recovery(partition) {
            self.waits.entry(id).or_default();
            self.decide_soon();
        } else {
            self.waits.remove(&id);
        }
    }

    fn decide_soon(&mut self) {
        self.deadline_ms = (!self.waits.is_empty()).then_some(0);
    }
}

/// Partitions that have got a leader, or that wait for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryNotice {
    /// `None` if the partitions have got a leader.
    pub wait_reason: Option<WaitReason>,
    pub partitions: usize,
    /// The brokers that have not reported on some of these partitions.
    pub unreported: BTreeSet<i32>,
    /// The name and the evidence of the first partition.
    pub example: String,
}

impl Controller {
    /// Keeps the reports of a heartbeat. Those of a former process or leader epoch are dropped.
    pub fn on_log_reports(&mut self, broker: i32, broker_epoch: i64, reports: Vec<LogReport>) {
        if self.check_broker_epoch(broker, broker_epoch).is_err() {
            return;
        }
        for report in reports {
            let id = report.id;
            let partition = self.state.head().topics.partition(id.topic_id, id.partition);
            let is_wanted = partition.is_some_and(|partition| {
                partition.awaits_log_reports(report.leader_epoch) && partition.replicas.contains(&broker)
            });
            if !is_wanted {
                continue;
            }
            let is_shrinking = partition.is_some_and(|partition| partition.is_shrinking());
            let reports = self.recoveries.reports.0.entry(id).or_default();
            let report = (broker_epoch, report);
            if reports.get(&broker) == Some(&report) {
                continue;
            }
            self.unheard.may_end_reassignment |= is_shrinking;
            let is_first = reports.insert(broker, report).is_none();
            // When a replica returns after a long outage, the others get the whole timeout to follow it.
            if is_first && let Some(wait) = self.recoveries.waits.get_mut(&id) {
                wait.since_ms = None;
            }
            self.recoveries.decide_soon();
        }
    }

    /// When `recover_partitions` has to be called next.
    pub fn recovery_deadline_ms(&self) -> Option<i64> {
        self.recoveries.deadline_ms
    }

    pub fn recover_partitions(&mut self, now_ms: i64) -> Outcome<Vec<RecoveryNotice>> {
        let timeout_ms = self.config.file.i64(RECOVERY_TIMEOUT);
        let mut waits = std::mem::take(&mut self.recoveries.waits);
        let mut records = Vec::new();
        let mut notices = Vec::new();
        let mut deadline_ms = None;
        for (id, wait) in &mut waits {
            let Some(topic) = self.image().topics.by_id(id.topic_id) else { continue };
            let Some(partition) = topic.partitions.get(&id.partition) else { continue };
            let since_ms = *wait.since_ms.get_or_insert(now_ms);
            let announce_ms = since_ms.saturating_add(ANNOUNCE_AFTER_MS);
            let end_ms = since_ms.saturating_add(timeout_ms);
            let evidence = self.evidence(topic, (*id, partition), now_ms, now_ms >= end_ms);
            let name = || format!("{}-{}", topic.name, id.partition);
            match self.recover(topic, (*id, partition), &evidence) {
                Ok((record, leader)) => {
                    records.push(record);
                    add_notice(&mut notices, None, &evidence, || format!("broker {leader} leads {}", name()));
                }
                Err(reason) => {
                    // A single replica only waits for its broker, as it does without a crash.
                    let has_choice = partition.replicas.len() > 1;
                    if has_choice && now_ms >= announce_ms && wait.announced.replace(reason) != Some(reason) {
                        add_notice(&mut notices, Some(reason), &evidence, name);
                    }
                    let future = [announce_ms, end_ms].into_iter().filter(|at| *at > now_ms);
                    deadline_ms = future.chain(deadline_ms).min();
                }
            }
        }
        self.recoveries.waits = waits;
        self.recoveries.deadline_ms = deadline_ms;
        Outcome::splittable(records, notices)
    }

    /// Returns the record of the election, and the new leader.
    fn recover(
        &self,
        topic: &Topic,
        (id, partition): (TopicIdPartition, &Partition),
        evidence: &Evidence<'_>,
    ) -> Result<(MetadataRecord, i32), WaitReason> {
        let chosen = evidence.choose_leader();
        let partition_context = self.partition_context(topic);
        let election = self.automatic_election(&topic.name);
        let mut change =
            PartitionChange::new(topic.id, id.partition, partition, &partition_context, election);
        // Without a choice there may still be a leader: a single replica, a last known leader that sends no reports,
        // or the winner of an unclean election.
        change.most_complete = chosen.ok();
        match change.build() {
            Some(MetadataRecord::PartitionChange(record)) if record.leader >= 0 => {
                let leader = record.leader;
                Ok((MetadataRecord::PartitionChange(record), leader))
            }
            _ => Err(chosen.err().unwrap_or(WaitReason::MissingReplicas)),
        }
    }

    fn evidence(
        &self,
        topic: &Topic,
        (id, partition): (TopicIdPartition, &Partition),
        now_ms: i64,
        is_timed_out: bool,
    ) -> Evidence<'_> {
        let replica = |broker: &i32| (*broker, self.replica_state((id, partition), *broker, now_ms));
        // The operator has given up an unregistered broker's logs.
        let registered =
            partition.replicas.iter().filter(|broker| self.image().cluster.broker(**broker).is_some());
        Evidence {
            replicas: registered.map(replica).collect(),
            last_known_leader: unverified_member(partition).or(partition.last_known_elr.first().copied()),
            min_in_sync_replicas: self
                .partition_context(topic)
                .minimum(&partition.replicas, &partition.adding_replicas),
            is_timed_out,
        }
    }

    fn replica_state(
        &self,
        (id, partition): (TopicIdPartition, &Partition),
        broker_id: i32,
        now_ms: i64,
    ) -> Replica<'_> {
        let cluster = &self.image().cluster;
        let Some(broker) = cluster.broker(broker_id) else { return Replica::Gone };
        let is_online = broker.has_online_replica(partition);
        if !broker.sends_log_reports() {
            // A new directory of such a broker stays offline while the partition has no leader (`directories`).
            return if is_online { Replica::Missing } else { Replica::Gone };
        }
        if broker.is_active() && !is_online {
            return Replica::Missing;
        }
        let is_running = broker.is_active()
            || self.recoveries.started.contains(&broker_id)
            || self.sessions.is_valid((broker_id, broker.epoch), now_ms);
        match self.recoveries.reports.log(cluster, (id, partition), broker_id) {
            Some(log) if broker.is_active() => Replica::Reported(log),
            Some(_) => Replica::Expected,
            None if is_running => Replica::Expected,
            None => Replica::Missing,
        }
    }
}

fn add_notice(
    notices: &mut Vec<RecoveryNotice>,
    wait_reason: Option<WaitReason>,
    evidence: &Evidence<'_>,
    subject: impl FnOnce() -> String,
) {
    match notices.iter_mut().find(|notice| notice.wait_reason == wait_reason) {
        Some(notice) => {
            notice.partitions += 1;
            notice.unreported.extend(evidence.unreported());
        }
        None => notices.push(RecoveryNotice {
            wait_reason,
            partitions: 1,
            unreported: evidence.unreported().collect(),
            example: format!("{}: {}", subject(), evidence.describe()),
        }),
    }
}
