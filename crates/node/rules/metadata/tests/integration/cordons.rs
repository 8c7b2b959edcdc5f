//! A broker whose log directories are all cordoned keeps its replicas, and gets no new ones even if a request names it
//! (KAFKA-20832).

use protocol::messages::*;
use protocol::{ErrorCode, Str};

use crate::harness::Harness;

const REFUSAL: &str =
    "The manual partition assignment includes broker 3, but all its log directories are cordoned.";

type Refusal = Option<(ErrorCode, String)>;

fn refusal(code: i16, message: &Option<Str>) -> Refusal {
    (code != 0).then(|| (code.into(), message.as_deref().unwrap_or_default().to_owned()))
}

fn refused() -> Refusal {
    Some((ErrorCode::InvalidReplicaAssignment, REFUSAL.to_owned()))
}

fn create(node: &mut Harness, name: &str, replicas: &[i32]) -> Refusal {
    let assignment = create_topics_request::CreatableReplicaAssignment {
        partition_index: 0,
        broker_ids: replicas.to_vec(),
    };
    let topic = create_topics_request::CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![assignment],
        ..Default::default()
    };
    let (_, response) = node.create(vec![topic]);
    refusal(response.topics[0].error_code, &response.topics[0].error_message)
}

/// Four brokers, of which 3 is cordoned. The topic `on` has a replica there, and the topic `off` has none.
fn cluster() -> Harness {
    let mut node = Harness::ready(4);
    assert_eq!(create(&mut node, "on", &[1, 3]), None);
    assert_eq!(create(&mut node, "off", &[1, 2]), None);
    node.cordon(3);
    node
}

#[test]
fn a_new_topic_cannot_name_a_cordoned_broker() {
    for (replicas, expected) in [([1, 3], refused()), ([1, 2], None)] {
        assert_eq!(create(&mut cluster(), "new", &replicas), expected, "{replicas:?}");
    }
}

#[test]
fn a_new_partition_cannot_name_a_cordoned_broker() {
    for (replicas, expected) in [([1, 3], refused()), ([1, 2], None)] {
        let assignment =
            create_partitions_request::CreatePartitionsAssignment { broker_ids: replicas.to_vec() };
        let topic = create_partitions_request::CreatePartitionsTopic {
            name: "on".into(),
            count: 2,
            assignments: Some(vec![assignment]),
        };
        let request = CreatePartitionsRequest { topics: vec![topic], ..Default::default() };
        let (_, response) =
            cluster().run(|controller, context| controller.create_partitions(&request, context));
        let result = &response.results[0];
        assert_eq!(refusal(result.error_code, &result.error_message), expected, "{replicas:?}");
    }
}

#[test]
fn a_reassignment_may_keep_a_replica_on_a_cordoned_broker_but_not_add_one() {
    for (name, target, expected) in
        [("off", [1, 3], refused()), ("on", [3, 1], None), ("on", [4, 3], None), ("on", [1, 4], None)]
    {
        let partition = alter_partition_reassignments_request::ReassignablePartition {
            partition_index: 0,
            replicas: Some(target.to_vec()),
        };
        let topic = alter_partition_reassignments_request::ReassignableTopic {
            name: name.into(),
            partitions: vec![partition],
        };
        let request = AlterPartitionReassignmentsRequest { topics: vec![topic], ..Default::default() };
        let (lines, response) =
            cluster().run(|controller, _| controller.alter_partition_reassignments(&request));
        let result = &response.responses[0].partitions[0];
        assert_eq!(lines.is_empty(), expected.is_some(), "{name} {target:?}");
        assert_eq!(refusal(result.error_code, &result.error_message), expected, "{name} {target:?}");
    }
}
