//! The versions that Kafka 4 has removed.

use std::collections::BTreeSet;

use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use records::legacy::{DownConverter, FIRST_EPOCH, Message, convert_fetched};

use super::*;

fn fetch(node: &mut Node, connection: ConnectionId, version: i16, request: FetchRequest) -> Vec<Fetched> {
    let mut response = fetched(node.call(connection, version, request));
    for data in &mut response.responses[0].partitions {
        let bytes = data.records.bytes().unwrap();
        assert!(bytes.is_empty() || Message::first(&bytes).unwrap().magic == i8::from(version >= 2));
        data.records = convert_fetched(bytes, FIRST_EPOCH).into();
    }
    fetched_values(&response)
}

#[test]
fn old_and_new_clients_share_records_and_the_old_ones_are_listed() {
    let mut node = Node::new(3);
    node.create_topic("t", 3, &[]);
    for version in 0..3 {
        let partition = i32::from(version);
        let connection = node.connect(version as usize);
        let mut converter = DownConverter::new(i8::from(version == 2), types::Offset::ZERO, 1000);
        converter.push(&batch(&["a", "b"]), 1000).unwrap();
        let request = produce_request("t", -1, vec![(partition, converter.messages.into())]);
        assert_eq!(produced(node.call(connection, version, request))[0].error_code, 0);
        let request = fetch_request("t", Uuid::ZERO, &[(partition, 1)], 0, 1);
        assert_eq!(fetched_values(&fetched(node.call(connection, 12, request.clone())))[0].2.len(), 2);
        for version in 0..4 {
            assert_eq!(
                fetch(&mut node, connection, version, request.clone()),
                [(partition, 0, vec![(1, "b".into())])]
            );
        }
    }
    let configuration_keys = Some(vec!["barnabas.legacy.clients".into()]);
    let resources =
        vec![DescribeConfigsResource { resource_type: 4, resource_name: "1".into(), configuration_keys }];
    let connection = node.connect(0);
    let response = node.call(connection, 4, DescribeConfigsRequest { resources, ..Default::default() });
    let Response::DescribeConfigs(response) = response else { panic!() };
    let rows =
        response.results[0].configs.iter().filter_map(|config| config.value.as_deref()?.split('\t').next());
    let expected = ["Fetch v0", "Fetch v1", "Fetch v2", "Fetch v3", "Produce v0", "Produce v1", "Produce v2"];
    assert_eq!(rows.collect::<BTreeSet<_>>(), expected.into());
}

#[test]
fn a_tiny_fetch_gets_past_markers_and_waits_behind_the_last() {
    let mut node = Node::new(1);
    node.create_topic("t", 1, &[]);
    let connection = node.connect(0);
    for producer_id in 0..3 {
        let topics = vec![WritableTxnMarkerTopic { name: "t".into(), partition_indexes: vec![0] }];
        let markers = vec![WritableTxnMarker { producer_id, topics, ..Default::default() }];
        node.call(connection, 0, WriteTxnMarkersRequest { markers });
    }
    let mut request = fetch_request("t", Uuid::ZERO, &[(0, 0)], 500, 1);
    request.topics[0].partitions[0].partition_max_bytes = 1;
    let waiting = node.connect(0);
    node.send(waiting, 2, request.clone());
    assert!(node.take_reply(waiting).is_none());
    produce(&mut node, connection, "t", vec![(0, batch(&["a", "b"]))]);
    assert!(node.take_reply(waiting).is_some());
    assert_eq!(fetch(&mut node, connection, 2, request), [(0, 0, vec![(3, "a".into())])]);
}

#[test]
fn a_response_is_limited_and_no_partition_starves() {
    let mut node = Node::new(2);
    node.create_topic("t", 6, &[]);
    let connection = node.connect(0);
    let large = batch(&[&"x".repeat(1_000_000)]);
    produce(&mut node, connection, "t", (0..6).map(|partition| (partition, large.clone())).collect());
    let wanted: Vec<_> = (0..6).map(|partition| (partition, 0)).collect();
    let mut served = BTreeSet::new();
    for _ in 0..10 {
        let mut partitions = fetch(&mut node, connection, 0, fetch_request("t", Uuid::ZERO, &wanted, 0, 1));
        partitions.retain(|(_, _, values)| !values.is_empty());
        assert_eq!(partitions.len(), 4);
        served.extend(partitions.into_iter().map(|(partition, ..)| partition));
    }
    assert_eq!(served.len(), 6);
}

#[test]
fn a_request_for_several_offsets_gets_the_latest_first() {
    use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};

    let mut node = Node::new(1);
    node.create_topic("t", 1, &[]);
    let connection = node.connect(0);
    produce(&mut node, connection, "t", vec![(0, batch(&["a", "b"]))]);
    let partitions =
        vec![ListOffsetsPartition { timestamp: protocol::LATEST_AND_EARLIEST, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let Response::ListOffsets(response) = node.call(connection, 0, request) else { panic!() };
    let found = &response.topics[0].partitions[0];
    assert_eq!((found.error_code, found.offset), (0, 2));
}
