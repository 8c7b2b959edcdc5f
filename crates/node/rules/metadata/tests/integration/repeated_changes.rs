//! Each change of a partition is computed from the current metadata, so one request must make at most one.

use metadata::controller::Controller;
use metadata::image::Loader;
use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::assign_replicas_to_dirs_request::{DirectoryData, PartitionData, TopicData};
use protocol::messages::{AlterPartitionReassignmentsRequest, AssignReplicasToDirsRequest};
use protocol::{ErrorCode, Str};
use types::Uuid;

use crate::cluster::{create, reassign};
use crate::harness::Harness;

const REGISTERED: Uuid = Uuid([101; 16]);
const UNKNOWN: Uuid = Uuid([77; 16]);
const INVALID: i16 = ErrorCode::InvalidRequest.code();

/// The replicas, the in-sync replicas and the leader.
fn state(node: &Harness) -> (Vec<i32>, Vec<i32>, i32) {
    let (_, _, partition) = node.controller.image().topics.partitions().next().unwrap();
    (partition.replicas.clone(), partition.in_sync_replicas.clone(), partition.leader)
}

#[test]
fn a_directory_assignment_does_not_both_end_a_reassignment_and_keep_its_old_replicas() {
    for (directories, codes, expected) in [
        (&[UNKNOWN][..], &[0][..], (vec![1, 2, 3], vec![2, 3], 2)),
        (&[REGISTERED, UNKNOWN], &[0, INVALID], (vec![1, 2], vec![1, 2], 1)),
    ] {
        let mut node = Harness::ready(3);
        create(&mut node, "t", &[&[1, 2, 3]], &[]);
        // A new controller ends the reassignment only after a heartbeat of a replica that stays in sync.
        let committed = Loader::new(node.controller.image().clone());
        node.controller = Controller::new(node.controller.config.clone(), committed);
        reassign(&mut node, "t", Some(&[1, 2]));
        node.heartbeat(1, node.epoch(1), false, false);
        assert_eq!(state(&node).0, [1, 2, 3]);

        let topic_id = node.controller.image().topics.id("t").unwrap();
        let topics = vec![TopicData { topic_id, partitions: vec![PartitionData { partition_index: 0 }] }];
        let request = AssignReplicasToDirsRequest {
            broker_id: 1,
            broker_epoch: node.epoch(1),
            directories: directories.iter().map(|&id| DirectoryData { id, topics: topics.clone() }).collect(),
        };
        let (_, response) = node.run(|controller, _| controller.assign_replicas_to_dirs(&request));
        assert_eq!(state(&node), expected);
        let found = response.directories.iter().map(|one| one.topics[0].partitions[0].error_code);
        assert_eq!(Vec::from_iter(found), codes);
    }
}

#[test]
fn a_reassignment_takes_the_first_valid_target_of_a_partition() {
    for (targets, codes, replicas) in [
        ([&[1, 2, 3, 4][..], &[1, 2]], [0, INVALID], &[1, 2, 3, 4][..]),
        ([&[1, 2], &[1, 2]], [0, 0], &[1, 2]),
        ([&[1, 9], &[1, 2]], [ErrorCode::InvalidReplicaAssignment.code(), 0], &[1, 2]),
    ] {
        let mut node = Harness::ready(4);
        create(&mut node, "t", &[&[1, 2, 3]], &[]);
        let topic = |target: &[i32]| ReassignableTopic {
            name: Str::from("t"),
            partitions: vec![ReassignablePartition { partition_index: 0, replicas: Some(target.to_vec()) }],
        };
        let request = AlterPartitionReassignmentsRequest {
            topics: targets.map(topic).to_vec(),
            allow_replication_factor_change: true,
            ..Default::default()
        };
        let (lines, response) = node.run(|controller, _| controller.alter_partition_reassignments(&request));
        assert_eq!(state(&node).0, replicas);
        assert_eq!(lines.len(), 1, "{lines:?}");
        assert_eq!(Vec::from_iter(response.responses.iter().map(|one| one.partitions[0].error_code)), codes);
    }
}
