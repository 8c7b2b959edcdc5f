//! The pin of a backup against the cleaner and DeleteRecords, and who may send the requests of a cut.

use actor::authorizer::{Operation, Resource};
use actor::response_error::first_error;
use protocol::extensions::cut::{Commits, PIN, PINNED_READER};
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{DeleteRecordsRequest, FetchRequest, ListOffsetsRequest};
use protocol::{ErrorCode, Response};

use crate::cleaner::{counts, fill, produce};
use crate::support::Node;
use crate::support::acls::{AUTHORIZER, allow_all_except};

/// The cleaner and retention run within this time.
const ROUND_MS: u64 = 400_000;

fn pin(node: &mut Node, timeout_ms: i32) -> ErrorCode {
    let partitions =
        vec![ListOffsetsPartition { partition_index: 0, current_leader_epoch: -1, timestamp: PIN }];
    let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
    let connection = node.connect(0);
    let request = ListOffsetsRequest { replica_id: -1, topics, timeout_ms, ..Default::default() };
    let Response::ListOffsets(response) = node.call(connection, 10, request) else { panic!() };
    response.topics[0].partitions[0].error_code.into()
}

/// Reads from offset 1, and returns the last stable offset.
fn fetch(node: &mut Node, replica_id: i32) -> Result<i64, ErrorCode> {
    let partition = FetchPartition {
        fetch_offset: 1,
        last_fetched_epoch: 0,
        partition_max_bytes: 1000,
        ..Default::default()
    };
    let topics = vec![FetchTopic { topic: "t".into(), partitions: vec![partition], ..Default::default() }];
    let connection = node.connect(0);
    let Response::Fetch(response) =
        node.call(connection, 12, FetchRequest { replica_id, topics, ..Default::default() })
    else {
        panic!()
    };
    let data = &response.responses[0].partitions[0];
    if data.error_code == 0 { Ok(data.last_stable_offset) } else { Err(data.error_code.into()) }
}

#[test]
fn the_cleaner_stops_at_a_pin_until_its_release() {
    let mut node = Node::new(2);
    fill(&mut node);
    assert_eq!(pin(&mut node, i32::MAX), ErrorCode::None);
    for key in ["b", "a", "b", "a"] {
        produce(&mut node, key, Some(b"later"));
    }
    // Another broker begins the same backup.
    pin(&mut node, i32::MAX);
    node.pass(ROUND_MS);
    assert_eq!(counts(&node)[..2], [7, 3]);
    assert_eq!(fetch(&mut node, PINNED_READER), Ok(5));
    pin(&mut node, 0);
    node.pass(ROUND_MS);
    assert_eq!(counts(&node)[0], 3);
    assert_eq!(fetch(&mut node, PINNED_READER), Ok(9));
}

#[test]
fn only_a_backup_reads_deleted_records_and_only_until_its_pin_expires() {
    let mut node = Node::with_properties(1, AUTHORIZER);
    allow_all_except(&mut node, &[]);
    node.create_topic("t", 6, &[("internal.segment.bytes", "150")]);
    for _ in 0..5 {
        produce(&mut node, "a", Some(b"v"));
    }
    pin(&mut node, 600_000);
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 5 }];
    let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
    let connection = node.connect(0);
    node.call(connection, 2, DeleteRecordsRequest { topics, timeout_ms: 1000 });
    node.pass(ROUND_MS);
    assert_eq!(fetch(&mut node, -1), Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(fetch(&mut node, PINNED_READER), Ok(5));
    node.pass(ROUND_MS);
    assert_eq!(fetch(&mut node, PINNED_READER), Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(counts(&node)[0], 0);

    allow_all_except(&mut node, &[(Operation::ClusterAction, Resource::Cluster)]);
    assert_eq!(fetch(&mut node, PINNED_READER), Err(ErrorCode::TopicAuthorizationFailed));
    assert_eq!(pin(&mut node, 1), ErrorCode::ClusterAuthorizationFailed);
    let connection = node.connect(0);
    let response = node.call(connection, 1, Commits::List.encode(0..1));
    assert_eq!(first_error(&response), ErrorCode::ClusterAuthorizationFailed);
}
