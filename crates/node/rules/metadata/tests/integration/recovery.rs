//! Tests the elections in a partition whose replicas have all crashed, or have lost their log directory.

use metadata::controller::{LogEnd, LogReport, RecoveryNotice, WaitReason};
use metadata::features::LOG_REPORTS;
use metadata::image::{NO_LEADER, Partition};
use protocol::ErrorCode;
use protocol::messages::assign_replicas_to_dirs_request::{DirectoryData, PartitionData, TopicData};
use protocol::messages::broker_registration_request::Feature;
use protocol::messages::create_topics_request::*;
use protocol::messages::{AssignReplicasToDirsRequest, ElectLeadersRequest, UnregisterBrokerRequest};
use types::{TopicIdPartition, Uuid};

use crate::harness::Harness;

const TIMEOUT_MS: i64 = 60_000;
const NEW_DIRECTORY: Uuid = Uuid([77; 16]);

/// One partition with the replicas 1, 2 and 3, of which two must be in sync.
struct Cluster {
    node: Harness,
    sends_reports: bool,
}

impl Cluster {
    /// The brokers are fenced in the order 1, 2, 3. So broker 3 is the last known leader.
    fn after_outage(level: i16, sends_reports: bool) -> Cluster {
        let mut cluster = Cluster { node: Harness::ready(0), sends_reports };
        cluster.node.set_level("eligible.leader.replicas.version", level);
        for id in 1..=3 {
            cluster.start(id, false, None);
        }
        cluster.node.create(vec![CreatableTopic {
            name: "t".into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![1, 2, 3] }],
            configs: vec![CreatableTopicConfig {
                name: "min.insync.replicas".into(),
                value: Some("2".into()),
            }],
        }]);
        for id in 1..=3 {
            cluster.fence(id);
        }
        cluster
    }

    fn fence(&mut self, id: i32) {
        self.node.heartbeat(id, self.node.epoch(id), true, true);
    }

    fn start(&mut self, id: i32, is_clean: bool, directory: Option<Uuid>) {
        let mut request = self.node.registration(id);
        if self.sends_reports {
            let feature =
                Feature { name: LOG_REPORTS.into(), min_supported_version: 0, max_supported_version: 1 };
            request.features.push(feature);
        }
        if is_clean {
            request.previous_broker_epoch = self.node.epoch(id);
        }
        if let Some(directory) = directory {
            request.log_dirs = vec![directory];
        }
        let (_, response) =
            self.node.run(|controller, context| controller.register_broker(&request, 4, context));
        assert_eq!(response.error_code, 0);
        self.node.heartbeat(id, self.node.epoch(id), false, false);
    }

    fn id(&self) -> TopicIdPartition {
        TopicIdPartition { topic_id: self.node.controller.image().topics.id("t").unwrap(), partition: 0 }
    }

    fn partition(&self) -> &Partition {
        self.node.controller.image().topics.partition(self.id().topic_id, 0).unwrap()
    }

    fn report_of(&self, end: Option<i64>) -> Vec<LogReport> {
        let log = end.map(|end_offset| LogEnd {
            end_offset,
            gapless_offset: end_offset,
            epochs: vec![(0, 0)],
            lost_end: None,
        });
        vec![LogReport { id: self.id(), leader_epoch: self.partition().leader_epoch, log }]
    }

    fn report(&mut self, id: i32, end: Option<i64>) {
        self.node.controller.on_log_reports(id, self.node.epoch(id), self.report_of(end));
    }

    fn crashed(&mut self, id: i32, end: Option<i64>) {
        self.start(id, false, None);
        self.report(id, end);
    }

    fn assign_new_directory(&mut self, id: i32) -> ErrorCode {
        let topic = TopicData {
            topic_id: self.id().topic_id,
            partitions: vec![PartitionData { partition_index: 0 }],
        };
        let directories = vec![DirectoryData { id: NEW_DIRECTORY, topics: vec![topic] }];
        let request =
            AssignReplicasToDirsRequest { broker_id: id, broker_epoch: self.node.epoch(id), directories };
        let (_, response) = self.node.run(|controller, _| controller.assign_replicas_to_dirs(&request));
        response.directories[0].topics[0].partitions[0].error_code.into()
    }

    /// Lets the controller decide after `ms` if it has asked to, as the quorum does.
    fn pass(&mut self, ms: i64) -> Vec<RecoveryNotice> {
        self.node.now_ms += ms;
        if self.node.controller.recovery_deadline_ms().is_none_or(|at| at > self.node.now_ms) {
            return Vec::new();
        }
        self.node.run(|controller, context| controller.recover_partitions(context.now_ms)).1
    }

    fn leader_after(&mut self, ms: i64) -> i32 {
        self.pass(ms);
        self.partition().leader
    }

    fn elect_unclean(&mut self) -> i32 {
        let request = ElectLeadersRequest { election_type: 1, topic_partitions: None, timeout_ms: 0 };
        self.node.run(|controller, _| controller.elect_leaders(&request));
        self.partition().leader
    }
}

#[test]
fn the_most_complete_replica_leads_as_soon_as_all_have_reported() {
    for level in [0, 1] {
        let mut cluster = Cluster::after_outage(level, true);
        cluster.crashed(1, Some(90));
        cluster.crashed(3, None);
        cluster.start(2, false, None);
        assert_eq!(cluster.leader_after(0), NO_LEADER);
        cluster.report(2, Some(100));
        let notices = cluster.pass(0);
        assert_eq!(cluster.partition().in_sync_replicas, [2]);
        let example = "broker 2 leads t-0: broker 1 ends at offset 90 in epoch 0, broker 2 ends at offset 100 in epoch \
                       0, broker 3 has no log";
        assert_eq!(notices.iter().map(|notice| &notice.example).collect::<Vec<_>>(), [example]);
        assert_eq!(cluster.node.controller.recovery_deadline_ms(), None);
    }
}

#[test]
fn an_unregistered_broker_is_not_awaited() {
    let mut cluster = Cluster::after_outage(1, true);
    cluster.crashed(2, None);
    cluster.crashed(3, None);
    assert_eq!(cluster.leader_after(10 * TIMEOUT_MS), NO_LEADER);
    cluster.node.run(|controller, _| controller.unregister_broker(&UnregisterBrokerRequest { broker_id: 1 }));
    assert_eq!(cluster.leader_after(0), 2);
}

#[test]
fn a_missing_replica_is_announced_once_and_awaited_for_the_timeout() {
    let mut cluster = Cluster::after_outage(0, true);
    cluster.crashed(3, None);
    assert_eq!(cluster.leader_after(0), NO_LEADER);
    assert_eq!(cluster.leader_after(10 * TIMEOUT_MS), NO_LEADER, "an empty disk never wins");
    cluster.crashed(2, Some(100));
    assert_eq!(cluster.pass(0), []);
    let notices = cluster.pass(2000);
    assert_eq!(notices[0].wait_reason, Some(WaitReason::MissingReplicas));
    assert_eq!(notices[0].unreported, [1].into());
    assert_eq!(cluster.pass(TIMEOUT_MS - 2001), []);
    assert_eq!(cluster.partition().leader, NO_LEADER);
    assert_eq!(cluster.leader_after(1), 2);
}

#[test]
fn two_intact_replicas_do_not_wait_for_a_third_that_was_down_before() {
    for (level, end) in [(0, 0), (0, 100), (1, 0), (1, 100)] {
        let mut cluster = Cluster::after_outage(level, true);
        cluster.crashed(2, Some(end));
        cluster.crashed(3, Some(end));
        assert_eq!(cluster.leader_after(0), 3, "{level} {end}");
    }
}

#[test]
fn a_stale_report_never_counts() {
    let mut cluster = Cluster::after_outage(1, true);
    cluster.crashed(1, Some(90));
    cluster.crashed(3, Some(100));
    let old_epoch = cluster.node.epoch(3);
    cluster.fence(3);
    cluster.start(3, false, None);
    cluster.crashed(2, Some(95));
    cluster.node.controller.on_log_reports(3, old_epoch, cluster.report_of(Some(101)));
    let mut old_reports = cluster.report_of(Some(102));
    old_reports[0].leader_epoch -= 1;
    cluster.node.controller.on_log_reports(3, cluster.node.epoch(3), old_reports);
    assert_eq!(cluster.leader_after(0), NO_LEADER);
    cluster.report(3, None);
    assert_eq!(cluster.leader_after(0), 2);
}

#[test]
fn a_clean_shutdown_does_not_vouch_for_a_new_directory() {
    for level in [0, 1] {
        let mut cluster = Cluster::after_outage(level, true);
        cluster.start(3, true, Some(NEW_DIRECTORY));
        cluster.report(3, None);
        assert_eq!(cluster.assign_new_directory(3), ErrorCode::None);
        // Being fenced and unfenced does not restore the trust.
        cluster.node.heartbeat(3, cluster.node.epoch(3), true, false);
        cluster.node.heartbeat(3, cluster.node.epoch(3), false, false);
        assert_eq!(cluster.leader_after(0), NO_LEADER, "{level}");
        cluster.crashed(1, Some(100));
        cluster.crashed(2, Some(90));
        assert_eq!(cluster.leader_after(0), 1, "{level}");
    }
}

#[test]
fn without_reports_the_last_known_leader_leads_only_from_its_old_directory() {
    for level in [0, 1] {
        let mut cluster = Cluster::after_outage(level, false);
        cluster.start(2, false, None);
        cluster.start(3, false, None);
        assert_eq!(cluster.partition().leader, 3);

        let mut cluster = Cluster::after_outage(level, false);
        cluster.start(2, false, None);
        cluster.start(3, false, Some(NEW_DIRECTORY));
        assert_eq!(cluster.assign_new_directory(3), ErrorCode::LeaderNotAvailable);
        assert_eq!(cluster.leader_after(0), NO_LEADER);
        assert_eq!(cluster.pass(TIMEOUT_MS)[0].wait_reason, Some(WaitReason::NoRecords));
        assert_eq!(cluster.elect_unclean(), 2);
        assert_eq!(cluster.assign_new_directory(3), ErrorCode::None);
    }
}

#[test]
fn an_unclean_election_prefers_the_most_complete_replica() {
    let mut cluster = Cluster::after_outage(1, true);
    cluster.crashed(1, None);
    cluster.crashed(2, Some(5));
    assert_eq!(cluster.leader_after(TIMEOUT_MS), NO_LEADER, "broker 3 is eligible");
    assert_eq!(cluster.elect_unclean(), 2);
}

#[test]
fn a_reassignment_keeps_the_old_replicas_while_the_last_in_sync_replica_is_down() {
    for (is_clean, expected) in [(true, &[3][..]), (false, &[3, 1, 2])] {
        let mut cluster = Cluster::after_outage(0, true);
        assert_eq!(cluster.partition().in_sync_replicas, [3]);
        assert_eq!(crate::cluster::reassign(&mut cluster.node, "t", Some(&[3])).1, 0);
        assert_eq!(cluster.partition().replicas, [3, 1, 2]);
        cluster.start(3, is_clean, None);
        assert_eq!(cluster.partition().replicas, expected);
    }
}
