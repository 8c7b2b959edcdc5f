//! Builds partition change records. The caller sets the target state, and `build` returns one record, or none if
//! nothing changes. It follows the same steps in the same order as Kafka, so that Barnabas and Kafka controllers in a
//! mixed quorum make the same decisions. The exception is a partition without a replica that is known to be complete,
//! where the logs of the replicas decide (`recovery`).

use std::collections::{BTreeMap, BTreeSet};

use super::{Link, Links};
use protocol::records::metadata::{MetadataRecord, PartitionChangeRecord};
use types::{TopicIdPartition, Uuid};

use super::log_report::most_complete;
use super::recovery::{Reports, unverified_member};
use crate::configs::safe_defaults;
use crate::image::{
    Broker, Cluster, LeaderRecoveryState, MIGRATING, NO_LEADER, NO_LEADER_CHANGE, Partition, UNASSIGNED,
};

/// The type of a leader election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    /// Elects the preferred leader, which is the first replica, if it is in sync.
    Preferred,
    /// Keeps the current leader, or elects the first in-sync replica.
    Online,
    /// The same as `Online`, but elects the most complete live replica if no replica is in sync.
    Unclean,
}

/// The cluster and topic state needed to compute a change to a partition.
pub(super) struct PartitionContext<'a> {
    pub cluster: &'a Cluster,
    pub reports: &'a Reports,
    pub elr_enabled: bool,
    pub directories_supported: bool,
    pub bumps_epoch_on_shrink: bool,
    /// The value of `min.insync.replicas`, but at most the replication factor of the topic's first partition.
    /// `None` if the safe default applies.
    pub min_in_sync_replicas: Option<usize>,
    /// A broker that is being fenced. It counts as inactive, although the image still shows it as active.
    pub leaving: Option<i32>,
    /// A broker that is being unfenced. It counts as active, although the image still shows it as fenced.
    pub returning: Option<i32>,
    /// Brokers that are sick or were so recently. They succeed a leader only if no other replica can.
    pub held_back: &'a BTreeSet<i32>,
    /// Brokers in maintenance, which may stop at any moment. They too are the last choice.
    pub maintenance: &'a BTreeSet<i32>,
    /// Brokers that have sent this controller no heartbeat. They may have lost their disks in an outage.
    pub unheard: &'a BTreeSet<i32>,
    pub links: &'a Links,
}

impl PartitionContext<'_> {
    /// The in-sync replicas that a partition with these replicas needs.
    pub fn minimum(&self, replicas: &[i32], adding: &[i32]) -> usize {
        self.min_in_sync_replicas.unwrap_or_else(|| safe_defaults::min_in_sync_replicas(replicas, adding))
    }
}

pub(super) struct PartitionChange<'a> {
    topic_id: Uuid,
    index: i32,
    partition: &'a Partition,
    context: &'a PartitionContext<'a>,
    pub election: Election,
    pub isr: Vec<i32>,
    pub replicas: Vec<i32>,
    pub removing: Vec<i32>,
    pub adding: Vec<i32>,
    pub recovery: LeaderRecoveryState,
    pub directories: BTreeMap<i32, Uuid>,
    pub unclean_shutdown: Vec<i32>,
    /// The replica that `recovery` has chosen as the leader.
    pub most_complete: Option<i32>,
    /// The replica that is to lead if it can, and the current leader cannot.
    pub successor: Option<i32>,
    elr: Vec<i32>,
}

struct Elected {
    leader: i32,
    unclean: bool,
}

fn without(list: &[i32], removed: &[i32]) -> Vec<i32> {
    list.iter().filter(|one| !removed.contains(one)).copied().collect()
}

fn contains_all(list: &[i32], wanted: &[i32]) -> bool {
    wanted.iter().all(|one| list.contains(one))
}

impl<'a> PartitionChange<'a> {
    pub fn new(
        topic_id: Uuid,
        index: i32,
        partition: &'a Partition,
        context: &'a PartitionContext<'a>,
        election: Election,
    ) -> PartitionChange<'a> {
        PartitionChange {
            topic_id,
            index,
            partition,
            context,
            election,
            isr: partition.in_sync_replicas.clone(),
            replicas: partition.replicas.clone(),
            removing: partition.removing_replicas.clone(),
            adding: partition.adding_replicas.clone(),
            recovery: partition.leader_recovery_state,
            directories: BTreeMap::new(),
            unclean_shutdown: Vec::new(),
            most_complete: None,
            successor: None,
            elr: partition.eligible_leader_replicas.clone(),
        }
    }

    /// Removes unavailable replicas from the ISR, unless that would leave it empty. Kafka does not need this step,
    /// because its leaderless partitions have only one ISR member. Here they can have several after a change of
    /// `eligible.leader.replicas.version`.
    pub fn keep_available_in_sync_replicas(&mut self) {
        let available: Vec<i32> = self.isr.iter().copied().filter(|id| self.is_available(*id)).collect();
        if !available.is_empty() {
            self.isr = available;
        }
    }

    /// The record may also end a reassignment or elect a leader. So a second change of the partition must not be
    /// computed until this one has been applied.
    pub fn build(mut self) -> Option<MetadataRecord> {
        let mut record = PartitionChangeRecord {
            partition_id: self.index,
            topic_id: self.topic_id,
            leader: NO_LEADER_CHANGE,
            leader_recovery_state: -1,
            ..PartitionChangeRecord::default()
        };
        self.complete_reassignment();
        self.update_eligible_replicas();
        let unclean = self.elect(&mut record);
        self.bump_leader_epoch(&mut record);
        if unclean || !self.context.elr_enabled {
            self.elr.clear();
        }
        debug_assert!(
            self.elr.iter().all(|id| !self.isr.contains(id)),
            "the ISR and the ELR have no common member"
        );
        if self.elr != self.partition.eligible_leader_replicas {
            record.eligible_leader_replicas = Some(self.elr.clone());
        }
        let may_be_empty = self.context.elr_enabled;
        if self.isr != self.partition.in_sync_replicas && (may_be_empty || !self.isr.is_empty()) {
            record.isr = Some(self.isr.clone());
        }
        if self.context.bumps_epoch_on_shrink
            && record.leader == NO_LEADER_CHANGE
            && record.isr.is_some()
            && !contains_all(&self.isr, &self.partition.in_sync_replicas)
        {
            record.leader = self.partition.leader;
        }
        self.update_last_known_leader(&mut record);
        self.assign_directories(&mut record);
        self.mark_last_member(&record);
        self.set_assignment(&mut record);
        (!is_empty(&record)).then_some(MetadataRecord::PartitionChange(record))
    }

    fn complete_reassignment(&mut self) {
        if self.removing.is_empty() && self.adding.is_empty() {
            return;
        }
        let isr = without(&self.isr, &self.removing);
        let replicas = without(&self.replicas, &self.removing);
        // The last in-sync replica can stay in the ISR while its broker is down, and may return with an empty disk.
        let is_down = |id: i32| self.awaits_reports(id) && !self.is_available(id);
        let is_trusted =
            |id: &i32| !is_down(*id) && !self.context.unheard.contains(id) && !self.is_unverified(*id);
        let removed_too_much = !self.removing.is_empty() && !isr.iter().any(is_trusted);
        let lacks_new = !contains_all(&isr, &self.adding);
        if removed_too_much || replicas.is_empty() || lacks_new {
            return;
        }
        if self.adding.len() < self.removing.len() && !contains_all(&isr, &replicas) {
            return;
        }
        if self.awaits_verification(&replicas) {
            return;
        }
        // A leader that runs hands over first (`balancing/handovers`).
        let leader = self.partition.leader;
        let hands_over = self.context.cluster.broker(leader).is_some_and(Broker::supports_handovers);
        if hands_over && self.removing.contains(&leader) && self.is_electable(leader) {
            return;
        }
        self.isr = isr;
        self.replicas = replicas;
        self.removing.clear();
        self.adding.clear();
    }

    /// The replicas that go may have the only intact copy of a batch, so those that stay are verified and repaired first
    /// (decision 0045). The operator has given up the logs of an unregistered broker.
    fn awaits_verification(&self, staying: &[i32]) -> bool {
        let PartitionContext { cluster, reports, .. } = self.context;
        let id = TopicIdPartition { topic_id: self.topic_id, partition: self.index };
        // A report then has the end of a log, and is no verification.
        let is_leaderless = self.partition.leader == NO_LEADER;
        let is_unverified = |broker: &i32| {
            cluster.broker(*broker).is_some_and(Broker::reports_verifications)
                && (is_leaderless || reports.log(cluster, (id, self.partition), *broker).is_none())
        };
        self.adding.is_empty()
            && self.removing.iter().any(|broker| cluster.broker(*broker).is_some())
            && staying.iter().any(is_unverified)
    }

    /// Updates the eligible leader replicas (KIP-966). When the ISR is smaller than `min.insync.replicas`, a replica
    /// that leaves it stays eligible, because it still has all committed records. A broker that no longer hosts a
    /// replica loses its eligibility. Kafka 4.3.1 keeps such a broker eligible, which can cause two problems: the
    /// partition may stay leaderless after its last replica crashes, or the broker may be assigned a new, empty replica
    /// and be elected with it.
    fn update_eligible_replicas(&mut self) {
        if !self.context.elr_enabled {
            return;
        }
        if self.isr.len() >= self.context.minimum(&self.replicas, &self.adding) {
            self.elr.clear();
            return;
        }
        let candidates: BTreeSet<i32> =
            self.elr.iter().chain(&self.partition.in_sync_replicas).copied().collect();
        let unverified = unverified_member(self.partition).filter(|id| self.awaits_reports(*id));
        let eligible = candidates.into_iter().filter(|id| {
            let is_complete = !self.unclean_shutdown.contains(id) && Some(*id) != unverified;
            self.replicas.contains(id) && !self.isr.contains(id) && is_complete
        });
        self.elr = eligible.collect();
    }

    /// Whether the broker is active and its log directory for this partition is online.
    fn is_available(&self, id: i32) -> bool {
        if self.context.leaving == Some(id) {
            return false;
        }
        let Some(broker) = self.context.cluster.broker(id) else { return false };
        let active = broker.is_active() || self.context.returning == Some(id);
        active && broker.has_online_replica(self.partition)
    }

    /// Whether this last known leader leads again only if the reports on the logs speak for it.
    fn awaits_reports(&self, id: i32) -> bool {
        self.replicas.len() > 1 && self.context.cluster.broker(id).is_some_and(Broker::sends_log_reports)
    }

    /// Like `unverified_member`, for the target state.
    fn is_unverified(&self, id: i32) -> bool {
        self.partition.leader == NO_LEADER
            && self.recovery == LeaderRecoveryState::Recovering
            && self.isr == [id]
    }

    /// Without eligible leader replicas, the last in-sync replica stays in the ISR when it leaves. The recovery state
    /// then records whether it may have lost records (`unverified_member`).
    fn mark_last_member(&mut self, record: &PartitionChangeRecord) {
        let [member] = self.partition.in_sync_replicas[..] else { return };
        if self.context.elr_enabled || !self.isr.is_empty() {
            return;
        }
        let is_doubted =
            self.awaits_reports(member) || !self.context.cluster.has_online_replica(member, self.partition);
        if self.unclean_shutdown.contains(&member) && is_doubted {
            self.recovery = LeaderRecoveryState::Recovering;
        } else if record.leader == NO_LEADER && self.awaits_reports(member) {
            // However it was elected, a leader has all records of its partition.
            self.recovery = LeaderRecoveryState::Recovered;
        }
    }

    fn is_electable(&self, id: i32) -> bool {
        let in_sync = self.isr.contains(&id) && !(self.is_unverified(id) && self.awaits_reports(id));
        let eligible = self.isr.is_empty() && self.context.elr_enabled && self.elr.contains(&id);
        (in_sync || eligible) && self.is_available(id)
    }

    fn choose_leader(&self) -> Elected {
        let clean = |leader: i32| Elected { leader, unclean: false };
        let first = self.replicas.first().copied().filter(|_| self.election == Election::Preferred);
        let current_leader = Some(self.partition.leader);
        let mut favorites = [first, current_leader, self.successor].into_iter().flatten();
        if let Some(leader) = favorites.find(|id| self.is_electable(*id)) {
            return clean(leader);
        }
        let electable = self.replicas.iter().copied().filter(|id| self.is_electable(*id));
        let reluctance = |id: &i32| {
            let PartitionContext { cluster, links, held_back, maintenance, .. } = self.context;
            let link = links.worst(cluster, &self.isr, *id);
            (
                matches!(link, Link::Down(_)),
                held_back.contains(id),
                maintenance.contains(id),
                *link != Link::Up,
            )
        };
        if let Some(leader) = electable.min_by_key(reluctance) {
            return clean(leader);
        }
        let without_reports = self.last_known_leader().filter(|id| !self.awaits_reports(*id));
        if let Some(leader) = self.most_complete.or(without_reports) {
            return Elected { leader, unclean: true };
        }
        if self.election == Election::Unclean
            && let Some(leader) = self.unclean_leader()
        {
            return Elected { leader, unclean: true };
        }
        clean(NO_LEADER)
    }

    /// The available replica that loses the fewest records, as far as that is known.
    fn unclean_leader(&self) -> Option<i32> {
        let id = TopicIdPartition { topic_id: self.topic_id, partition: self.index };
        let report =
            |broker: i32| self.context.reports.log(self.context.cluster, (id, self.partition), broker);
        let available = || self.replicas.iter().copied().filter(|broker| self.is_available(*broker));
        let logs = available().filter_map(|broker| Some((broker, report(broker)??)));
        let logs: Vec<_> = logs.filter(|(_, log)| !log.is_empty()).collect();
        let known = self.last_known_leader();
        known
            .filter(|broker| report(*broker).is_none())
            .or_else(|| most_complete(&logs, known))
            .or_else(|| available().find(|broker| report(*broker).is_none()))
            .or(known)
            .or_else(|| available().next())
    }

    /// Returns the last known leader, if there is exactly one and no other replica is in sync or eligible.
    fn last_known_leader(&self) -> Option<i32> {
        if let [id] = self.isr[..]
            && self.is_unverified(id)
        {
            return self.is_available(id).then_some(id);
        }
        let alone = self.context.elr_enabled && self.isr.is_empty() && self.elr.is_empty();
        match self.partition.last_known_elr.as_slice() {
            [id] if alone && self.replicas.contains(id) && self.is_available(*id) => Some(*id),
            _ => None,
        }
    }

    /// Elects a leader. Returns true if the new leader may lack committed records.
    fn elect(&mut self, record: &mut PartitionChangeRecord) -> bool {
        let elected = self.choose_leader();
        if elected.leader == self.partition.leader {
            return false;
        }
        debug_assert!(
            elected.leader == NO_LEADER || self.is_available(elected.leader),
            "only an available replica is elected"
        );
        record.leader = elected.leader;
        if elected.unclean {
            self.isr = vec![elected.leader];
            record.isr = Some(self.isr.clone());
            if self.partition.leader_recovery_state != LeaderRecoveryState::Recovering {
                record.leader_recovery_state = LeaderRecoveryState::Recovering as i8;
            }
        } else if elected.leader != NO_LEADER && !self.isr.contains(&elected.leader) {
            self.isr = vec![elected.leader];
            self.elr.retain(|id| *id != elected.leader);
        }
        elected.unclean
    }

    /// Bumps the leader epoch when replicas are removed, so that requests from those replicas are rejected. The epoch
    /// is only bumped if the record names a leader, so the leader field is set even when the leader does not change.
    fn bump_leader_epoch(&self, record: &mut PartitionChangeRecord) {
        let has_removed_replicas = !contains_all(&self.replicas, &self.partition.replicas);
        if record.leader == NO_LEADER_CHANGE && has_removed_replicas {
            record.leader = self.partition.leader;
        }
    }

    /// Updates the last known leader, dropping it if a reassignment has removed that replica. Kafka keeps the removed
    /// replica and may elect it later.
    fn update_last_known_leader(&self, record: &mut PartitionChangeRecord) {
        let known = &self.partition.last_known_elr;
        if !self.context.elr_enabled || (record.leader == NO_LEADER_CHANGE && self.partition.leader >= 0) {
            return;
        }
        let stays = |id: &i32| self.replicas.contains(id) || self.replicas.is_empty();
        if record.leader >= 0 {
            record.last_known_elr = (!known.is_empty()).then(Vec::new);
        } else if known.is_empty() && (record.leader == NO_LEADER || self.loses_last_candidate())
            || !known.iter().all(stays)
        {
            let previous_leader = Some(self.partition.leader).filter(|id| *id >= 0);
            let before =
                self.partition.in_sync_replicas.iter().chain(&self.partition.eligible_leader_replicas);
            let last = before.filter(|_| self.loses_last_candidate());
            let available =
                previous_leader.iter().chain(&self.isr).chain(&self.elr).chain(last).copied().find(stays);
            record.last_known_elr = available.or(previous_leader).map(|id| vec![id]);
        }
    }

    /// Whether this change leaves a leaderless partition with no in-sync or eligible replica, when it had one before.
    /// This can happen if the leader left while eligible leader replicas were disabled. Kafka does not record a last
    /// known leader in this case, so the partition would never get a leader again.
    fn loses_last_candidate(&self) -> bool {
        let has_no_candidate = self.isr.is_empty() && self.elr.is_empty();
        let partition = self.partition;
        has_no_candidate
            && !(partition.in_sync_replicas.is_empty() && partition.eligible_leader_replicas.is_empty())
    }

    fn assign_directories(&self, record: &mut PartitionChangeRecord) {
        if !self.context.directories_supported {
            return;
        }
        let directory_of = |id: &i32| {
            let known = self.directories.get(id).copied().or_else(|| self.partition.directory(*id));
            let default = || self.context.cluster.broker(*id).map_or(UNASSIGNED, Broker::default_directory);
            known.unwrap_or_else(default)
        };
        let directories: Vec<Uuid> = self.replicas.iter().map(directory_of).collect();
        let unchanged = if self.partition.directories.is_empty() {
            directories.iter().all(|directory| *directory == MIGRATING)
                && directories.len() == self.partition.replicas.len()
        } else {
            directories == self.partition.directories
        };
        if !unchanged {
            record.directories = Some(directories);
        }
    }

    fn set_assignment(&self, record: &mut PartitionChangeRecord) {
        let changed = |new: &Vec<i32>, old: &Vec<i32>| (new != old).then(|| new.clone());
        if !self.replicas.is_empty() {
            record.replicas = changed(&self.replicas, &self.partition.replicas);
        }
        record.removing_replicas = changed(&self.removing, &self.partition.removing_replicas);
        record.adding_replicas = changed(&self.adding, &self.partition.adding_replicas);
        if self.recovery != self.partition.leader_recovery_state {
            record.leader_recovery_state = self.recovery as i8;
        }
    }
}

/// A change without fields. It only raises the partition epoch, which makes all pending ISR changes stale.
pub(super) fn partition_epoch_bump(topic_id: Uuid, partition_id: i32) -> MetadataRecord {
    MetadataRecord::PartitionChange(PartitionChangeRecord { topic_id, partition_id, ..Default::default() })
}

fn is_empty(record: &PartitionChangeRecord) -> bool {
    record.leader == NO_LEADER_CHANGE
        && record.leader_recovery_state == -1
        && record.isr.is_none()
        && record.replicas.is_none()
        && record.removing_replicas.is_none()
        && record.adding_replicas.is_none()
        && record.eligible_leader_replicas.is_none()
        && record.last_known_elr.is_none()
        && record.directories.is_none()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn list(text: &str) -> Vec<i32> {
        match text {
            "-" | "[]" => Vec::new(),
            text => text.split(',').map(|id| id.parse().unwrap()).collect(),
        }
    }

    fn optional(text: &str) -> Option<Vec<i32>> {
        (text != "-").then(|| list(text))
    }

    fn cluster(active: &[i32]) -> Cluster {
        let mut cluster = Cluster::default();
        for id in 1..=6 {
            let broker = Broker {
                id,
                epoch: 1,
                incarnation_id: Uuid::ZERO,
                endpoints: Vec::new(),
                features: BTreeMap::new(),
                rack: None,
                fenced: !active.contains(&id),
                in_controlled_shutdown: false,
                // Give the broker two directories, so that the directory of a new replica defaults to UNASSIGNED.
                log_dirs: vec![Uuid([1; 16]), Uuid([2; 16])],
                cordoned_log_dirs: None,
                registered_at: 0,
            };
            cluster.brokers.insert(id, Arc::new(broker));
        }
        cluster
    }

    fn build_text(fields: &[&str]) -> String {
        let version: i16 = fields[0].parse().unwrap();
        let cluster = cluster(&list(fields[3]));
        let replicas = list(fields[5]);
        let context = PartitionContext {
            held_back: &BTreeSet::new(),
            maintenance: &BTreeSet::new(),
            unheard: &BTreeSet::new(),
            links: &Links::default(),
            cluster: &cluster,
            reports: &Reports::default(),
            elr_enabled: fields[1] == "elr",
            directories_supported: version >= 17,
            bumps_epoch_on_shrink: version < 12,
            min_in_sync_replicas: Some(fields[2].parse().unwrap()),
            leaving: None,
            returning: None,
        };
        let partition = Partition {
            directories: vec![UNASSIGNED; replicas.len()],
            replicas,
            in_sync_replicas: list(fields[6]),
            removing_replicas: list(fields[7]),
            adding_replicas: list(fields[8]),
            eligible_leader_replicas: list(fields[9]),
            last_known_elr: list(fields[10]),
            leader: fields[11].parse().unwrap(),
            leader_recovery_state: LeaderRecoveryState::from_wire(fields[12].parse().unwrap()).unwrap(),
            leader_epoch: 3,
            partition_epoch: 5,
        };
        let election = match fields[4] {
            "PREFERRED" => Election::Preferred,
            "ONLINE" => Election::Online,
            _ => Election::Unclean,
        };
        let mut change = PartitionChange::new(Uuid([9; 16]), 0, &partition, &context, election);
        let set = |field: &mut Vec<i32>, text: &str| {
            if let Some(list) = optional(text) {
                *field = list;
            }
        };
        set(&mut change.isr, fields[13]);
        set(&mut change.replicas, fields[14]);
        set(&mut change.removing, fields[15]);
        set(&mut change.adding, fields[16]);
        if fields[17] == "0" {
            change.recovery = LeaderRecoveryState::Recovered;
        }
        set(&mut change.unclean_shutdown, fields[18]);
        let Some(MetadataRecord::PartitionChange(record)) = change.build() else { return "none".to_owned() };
        let text = |list: &Option<Vec<i32>>| match list.as_deref() {
            None => "-".to_owned(),
            Some([]) => "[]".to_owned(),
            Some(list) => list.iter().map(i32::to_string).collect::<Vec<_>>().join(","),
        };
        [
            text(&record.isr),
            record.leader.to_string(),
            text(&record.replicas),
            text(&record.removing_replicas),
            text(&record.adding_replicas),
            record.leader_recovery_state.to_string(),
            text(&record.eligible_leader_replicas),
            text(&record.last_known_elr),
            record.directories.as_ref().map_or("-".to_owned(), |list| list.len().to_string()),
        ]
        .join("\t")
    }

    /// Whether Kafka's result for this row is affected by one of three bugs that Barnabas fixes. First, Kafka keeps a
    /// broker as an eligible replica or last known leader even when it no longer hosts a replica. Second, Kafka forgets
    /// the last in-sync or eligible replica of a leaderless partition. Third, Kafka removes replicas while the only one
    /// that remains in sync may have lost records.
    fn is_corrected(given: &[&str], expected: &str) -> bool {
        let expected: Vec<&str> = expected.split('\t').filter(|text| *text != "none").collect();
        let field = |at: usize| expected.get(at).and_then(|text| optional(text));
        let after = |at: usize, before: &str| field(at).unwrap_or_else(|| list(before));
        let (in_sync, replicas) = (after(0, given[6]), after(2, given[5]));
        let (eligible, last) = (after(6, given[9]), after(7, given[10]));
        let has_non_replicas = eligible.iter().chain(&last).any(|id| !replicas.contains(id));
        let had_one = given[1] == "elr" && (given[6] != "[]" || given[9] != "[]");
        let forgets = had_one && in_sync.is_empty() && eligible.is_empty() && last.is_empty();
        let is_unverified = given[11] == "-1" && given[12] == "1" && in_sync.len() == 1;
        let stays_leaderless = expected.get(1).is_some_and(|leader| leader.starts_with('-'));
        let removes = replicas.len() < list(given[5]).len();
        has_non_replicas || forgets || (is_unverified && stays_leaderless && removes)
    }

    #[test]
    fn a_removed_replica_is_not_stored_as_the_last_known_leader() {
        // No broker can lead. The last in-sync replica is stored as the last known leader, and a broker without a
        // replica is never elected.
        let row = "30 elr 1 2,4 PREFERRED 3,4 4 [] 4 [] [] 4 0 3 3 [] [] - -";
        let fields: Vec<&str> = row.split(' ').collect();
        assert_eq!(build_text(&fields), "3\t-1\t3\t-\t[]\t-1\t-\t3\t1");
        for (last_known, leader) in [("4", "-2"), ("3", "3")] {
            let row = format!("30 elr 1 3,4 ONLINE 3 [] [] [] [] {last_known} -1 0 - - - - - -");
            let fields: Vec<&str> = row.split(' ').collect();
            let after = build_text(&fields);
            assert_eq!(after.split('\t').nth(1).unwrap_or("-2"), leader, "{after}");
        }
        // Likewise, a replica that is removed from a leaderless partition is not stored as the last known leader.
        let row = "30 elr 1 1 ONLINE 2,1,3 2 [] [] [] 1 -1 0 - 2,1,3 1,3 - - -";
        let after = build_text(&row.split(' ').collect::<Vec<_>>());
        assert_eq!(after.split('\t').nth(7), Some("2"), "{after}");
    }

    #[test]
    fn the_last_in_sync_replica_is_stored_if_there_was_no_leader() {
        let row = "30 elr 1 1,4,5 ONLINE 2 2 [] [] [] [] -1 0 [] - - - - 2";
        assert_eq!(build_text(&row.split(' ').collect::<Vec<_>>()), "[]\t-2\t-\t-\t-\t-1\t-\t2\t-");
    }

    #[test]
    fn a_removed_replica_is_not_eligible() {
        // The columns are: replicas, ISR, eligible replicas, remaining replicas, removed replicas, and expected
        // eligible replicas.
        for (replicas, in_sync, eligible, left, gone, expected) in [
            ("2,1", "2,1", "[]", "1,2", "2", "-"),
            ("3,1", "1", "3", "1,3", "3", "[]"),
            // Replica 2 is not removed until the others are in sync, so the eligible replicas do not change.
            ("3,2,1", "1", "2,3", "1,3,2", "2", "-"),
        ] {
            let given = [
                "30", "elr", "2", "1,2", "ONLINE", replicas, in_sync, "[]", "[]", eligible, "[]", "1", "0",
                "-", left, gone, "[]", "-", "-",
            ];
            let actual = build_text(&given);
            assert_eq!(actual.split('\t').nth(6), Some(expected), "{given:?}: {actual}");
        }
    }

    #[test]
    fn changes_are_those_of_kafka() {
        let table = include_str!("../../testdata/partition-changes.tsv");
        let mut wrong = Vec::new();
        let mut rows = 0;
        for line in table.lines().filter(|line| !line.starts_with('#')) {
            let (given, expected) = line.split_once("\t=>\t").unwrap();
            let given: Vec<&str> = given.split('\t').collect();
            if is_corrected(&given, expected) {
                continue;
            }
            let actual = build_text(&given);
            if actual != expected {
                wrong.push(format!("{line}\n    ours: {actual}"));
            }
            rows += 1;
        }
        assert!(
            wrong.is_empty(),
            "{} of {rows} differ\n{}",
            wrong.len(),
            wrong[..wrong.len().min(12)].join("\n")
        );
    }
}
