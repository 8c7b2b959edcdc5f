//! Tests changes to `eligible.leader.replicas.version` and `min.insync.replicas` while the ISR is empty. A replica that
//! has all committed records must become the leader when it returns. Apache Kafka 4.3.1 leaves the partition leaderless
//! after a change to level 0, and also after a change to level 1 if the last in-sync replica was killed. Kafka's
//! behaviour was observed with one controller and two brokers, which were either shut down cleanly or killed before
//! each change.

use protocol::Str;
use protocol::messages::create_topics_request::*;
use protocol::records::metadata::{FeatureLevelRecord, MetadataRecord};

use crate::harness::Harness;

const FEATURE: &str = "eligible.leader.replicas.version";

/// Builds a cluster with one topic that has replicas 1, 2 and 3, of which two must be in sync. All brokers then leave
/// the cluster: first 1, then 3, then 2.
fn without_brokers(level: i16) -> Harness {
    let mut node = Harness::ready(3);
    node.set_level(FEATURE, level);
    let topic = CreatableTopic {
        name: Str::from("t"),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![1, 2, 3] }],
        configs: vec![CreatableTopicConfig {
            name: Str::from("min.insync.replicas"),
            value: Some(Str::from("2")),
        }],
    };
    node.create(vec![topic]);
    for id in [1, 3, 2] {
        let epoch = node.epoch(id);
        node.heartbeat(id, epoch, true, false);
    }
    node
}

/// Registers a new incarnation of a broker and unfences it. Returns the resulting partition changes.
fn restart(node: &mut Harness, id: i32, clean: bool) -> Vec<String> {
    node.now_ms += 10_000;
    let mut request = node.registration(id);
    if clean {
        request.previous_broker_epoch = node.epoch(id);
    }
    let (mut lines, response) =
        node.run(|controller, context| controller.register_broker(&request, 4, context));
    assert_eq!(response.error_code, 0);
    lines.extend(unfence(node, id));
    lines.retain(|line| line.starts_with("Partition"));
    lines
}

fn unfence(node: &mut Harness, id: i32) -> Vec<String> {
    let epoch = node.epoch(id);
    let mut lines = node.heartbeat(id, epoch, false, false).0;
    lines.retain(|line| line.starts_with("Partition"));
    lines
}

#[test]
fn eligible_replicas_are_in_sync_after_a_change_to_level_0() {
    let lowered = [
        "PartitionChange t-0 isr=[2, 3] elr=[]",
        "ClearElr ",
        "FeatureLevel eligible.leader.replicas.version=0",
    ];
    // The brokers come back without having restarted.
    let mut node = without_brokers(1);
    assert_eq!(node.set_level(FEATURE, 0), lowered);
    assert_eq!(unfence(&mut node, 1), [""; 0], "it lacks records");
    assert_eq!(unfence(&mut node, 3), ["PartitionChange t-0 isr=[3] leader=3"]);
    assert_eq!(unfence(&mut node, 2), [""; 0], "its leader says when it is in sync");
    // Broker 3 restarts after a clean shutdown and becomes the leader.
    let mut node = without_brokers(1);
    assert_eq!(node.set_level(FEATURE, 0), lowered);
    assert_eq!(restart(&mut node, 3, true), ["PartitionChange t-0 isr=[3] leader=3"]);
    // The brokers restart after being killed. The last in-sync replica becomes the leader, as it always does when ELR
    // is disabled.
    let mut node = without_brokers(1);
    assert_eq!(node.set_level(FEATURE, 0), lowered);
    assert_eq!(restart(&mut node, 2, false), ["PartitionChange t-0 isr=[3]"]);
    assert_eq!(restart(&mut node, 3, false), ["PartitionChange t-0 leader=3"]);
    // The ELR feature is disabled and then enabled again before any broker returns.
    let mut node = without_brokers(1);
    assert_eq!(node.set_level(FEATURE, 0), lowered);
    assert_eq!(node.set_level(FEATURE, 1), ["FeatureLevel eligible.leader.replicas.version=1"]);
    assert_eq!(unfence(&mut node, 2), ["PartitionChange t-0 isr=[2] elr=[3] leader=2"]);
}

#[test]
fn the_last_known_leader_is_in_sync_after_a_change_to_level_0() {
    let mut node = without_brokers(1);
    node.now_ms += 10_000;
    node.register(2);
    node.register(3);
    assert_eq!(
        node.set_level(FEATURE, 0),
        [
            "PartitionChange t-0 isr=[2] recovery=1",
            "ClearElr ",
            "FeatureLevel eligible.leader.replicas.version=0"
        ]
    );
    assert_eq!(unfence(&mut node, 3), [""; 0]);
    assert_eq!(unfence(&mut node, 2), ["PartitionChange t-0 leader=2"]);
}

#[test]
fn the_last_in_sync_replica_becomes_the_leader_after_a_change_to_level_1() {
    for (clean, expected) in [
        (true, &["PartitionChange t-0 leader=2"][..]),
        (
            false,
            &[
                "PartitionChange t-0 isr=[] lastKnownElr=[2]",
                "PartitionChange t-0 isr=[2] lastKnownElr=[] leader=2 recovery=1",
            ],
        ),
    ] {
        let mut node = without_brokers(0);
        assert_eq!(
            node.set_level(FEATURE, 1),
            ["FeatureLevel eligible.leader.replicas.version=1"],
            "min.insync.replicas stands for the cluster already"
        );
        assert_eq!(restart(&mut node, 3, clean), [""; 0]);
        assert_eq!(restart(&mut node, 2, clean), expected, "{clean}");
    }
}

#[test]
fn eligible_replicas_are_in_sync_after_a_change_of_min_insync_replicas() {
    use protocol::messages::IncrementalAlterConfigsRequest;
    use protocol::messages::incremental_alter_configs_request::*;
    for (resource_type, resource_name) in [(2, "t"), (4, "")] {
        let mut node = without_brokers(1);
        let config = AlterableConfig {
            name: "min.insync.replicas".into(),
            config_operation: 0,
            value: Some("3".into()),
        };
        let resource = AlterConfigsResource {
            resource_type,
            resource_name: resource_name.into(),
            configs: vec![config],
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        let (mut lines, _) = node.run(|controller, _| controller.incremental_alter_configs(&request, false));
        if resource_name.is_empty() {
            assert_eq!(lines.remove(1), "Config 4/2147483647 minimum.unset=null");
        }
        assert_eq!(
            lines,
            [
                format!("Config {resource_type}/{resource_name} min.insync.replicas=3"),
                "PartitionChange t-0 isr=[2, 3] elr=[]".to_owned(),
                format!("ClearElr {resource_name}"),
            ]
        );
        assert_eq!(unfence(&mut node, 3), ["PartitionChange t-0 isr=[3] elr=[2] leader=3"]);
    }
}

/// When Kafka's controller changes the ELR feature level, it writes only the new level. The eligible leader replicas
/// recorded in the metadata log are not cleared.
#[test]
fn changes_by_kafkas_controller_are_handled() {
    let lower_level_as_kafka = |node: &mut Harness| {
        let record = FeatureLevelRecord { name: Str::from(FEATURE), feature_level: 0 };
        node.controller.replay(&MetadataRecord::FeatureLevel(record), node.next_offset).unwrap();
        node.next_offset += 1;
    };
    // The partition has no leader at any time between disabling ELR and enabling it again.
    let mut node = without_brokers(1);
    lower_level_as_kafka(&mut node);
    node.set_level(FEATURE, 1);
    assert_eq!(restart(&mut node, 3, true), ["PartitionChange t-0 isr=[3] elr=[2] lastKnownElr=[] leader=3"]);
    // Broker 2 was an eligible leader replica before ELR was disabled. When ELR is enabled again, that broker is active
    // but the partition has no leader.
    let mut node = without_brokers(1);
    lower_level_as_kafka(&mut node);
    assert_eq!(unfence(&mut node, 1), ["PartitionChange t-0 elr=[]"]);
    assert_eq!(unfence(&mut node, 2), [""; 0]);
    assert_eq!(
        node.set_level(FEATURE, 1),
        [
            "PartitionChange t-0 isr=[2] lastKnownElr=[] leader=2 recovery=1",
            "FeatureLevel eligible.leader.replicas.version=1"
        ]
    );
    // The partition has a leader while ELR is disabled and enabled again.
    let mut node = without_brokers(1);
    unfence(&mut node, 3);
    lower_level_as_kafka(&mut node);
    assert_eq!(
        node.set_level(FEATURE, 1),
        ["PartitionChange t-0 elr=[] lastKnownElr=[]", "FeatureLevel eligible.leader.replicas.version=1"]
    );
}
