//! Tests heartbeats that report a failed log directory.

use protocol::Str;
use protocol::messages::BrokerHeartbeatRequest;
use protocol::messages::create_topics_request::CreatableTopic;
use types::Uuid;

use crate::harness::Harness;

#[test]
fn a_returning_broker_is_not_elected_in_the_directory_that_it_reports_as_failed() {
    let mut node = Harness::ready(1);
    let topic = CreatableTopic {
        name: Str::from("t"),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    node.create(vec![topic]);
    node.heartbeat(1, node.epoch(1), true, false);

    // The broker restarts with a second directory. The first one, which holds the partition, then fails.
    node.now_ms += 10_000;
    let mut registration = node.registration(1);
    let failed = registration.log_dirs[0];
    registration.log_dirs.push(Uuid([7; 16]));
    registration.previous_broker_epoch = node.epoch(1);
    node.run(|controller, context| controller.register_broker(&registration, 4, context));

    for is_fenced in [true, false] {
        let request = BrokerHeartbeatRequest {
            broker_id: 1,
            broker_epoch: node.epoch(1),
            current_metadata_offset: node.next_offset - 1,
            offline_log_dirs: vec![failed],
            ..Default::default()
        };
        let (_, response) = node.run(|controller, context| controller.broker_heartbeat(&request, context));
        let (_, _, partition) = node.controller.image().topics.partitions().next().unwrap();
        assert_eq!(partition.leader, -1);
        assert_eq!(response.is_fenced, is_fenced);
    }
}
