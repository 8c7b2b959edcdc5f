//! The report of what each client has recently done.

use actor::client_counts::Rejection;
use actor::event::{ConnectionId, Event};
use actor::response_error::first_error;
use protocol::extensions::clients::{Activity, Client, Tally, decode};
use protocol::extensions::status;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use protocol::records::metadata::{ClientQuotaRecord, MetadataRecord, client_quota_record};
use protocol::{ErrorCode, Response};

use crate::support::acls::AUTHORIZER;
use crate::support::{Node, batch};

/// The sum of the rows of this user on all shards.
fn activity_of(node: &mut Node, user: &str) -> Option<Activity> {
    let connection = node.log_in(0, "bob");
    let response = node.call(connection, 4, status::request("", &[status::CLIENTS]));
    node.disconnect(connection);
    let Response::DescribeConfigs(response) = response else { panic!("{response:?}") };
    let mut table = client_activity::Table::default();
    for (client, activity) in status::values(&response, status::CLIENTS).map(|value| decode(value).unwrap()) {
        if client.user == user {
            table.add(Client::default(), &activity);
        }
    }
    table.rows().next().map(|(_, activity)| activity.clone())
}

fn count(tally: &Tally, name: &str) -> u64 {
    tally.0.iter().find(|(known, _)| *known == name).map_or(0, |(_, count)| *count)
}

fn send_produce(node: &mut Node, connection: ConnectionId, acks: i16, value_bytes: usize) {
    let data = PartitionProduceData { index: 0, records: Some(batch(&[&"x".repeat(value_bytes)])) };
    let topic = TopicProduceData { name: "t".into(), partition_data: vec![data], ..Default::default() };
    node.send(connection, 9, ProduceRequest { acks, topic_data: vec![topic], ..Default::default() });
    node.run();
    node.take_reply(connection);
}

fn secured_node() -> Node {
    let mut node = Node::new(3);
    node.require_logins();
    node.create_topic("t", 1, &[("max.message.bytes", "3000")]);
    node
}

#[test]
fn closed_connections_count_for_five_minutes_and_open_ones_while_they_are_open() {
    let mut node = secured_node();
    for shard in [0, 1, 2, 1] {
        let connection = node.log_in(shard, "ann");
        node.call(connection, 4, InitProducerIdRequest { transactional_id: None, ..Default::default() });
        send_produce(&mut node, connection, 1, 1000);
        node.disconnect(connection);
    }
    let open = node.log_in(2, "ann");
    for _ in 0..9 {
        node.call(open, 12, MetadataRequest::default());
    }
    let ann = activity_of(&mut node, "User:ann").unwrap();
    assert_eq!((ann.connections, ann.new_connections, ann.producer_ids, ann.errors.total()), (1, 5, 4, 0));
    assert_eq!(["Metadata", "Produce", "ApiVersions"].map(|api| count(&ann.requests, api)), [9, 4, 5]);
    assert!((4000..6000).contains(&ann.bytes_in) && (1000..9000).contains(&ann.bytes_out), "{ann:?}");
    for seconds in (10..=380).step_by(10) {
        node.pass(10_000);
        if seconds == 290 {
            assert_eq!(activity_of(&mut node, "User:ann").as_ref(), Some(&ann));
        }
    }
    assert_eq!(activity_of(&mut node, "User:ann"), Some(Activity { connections: 1, ..Default::default() }));
    node.disconnect(open);
    assert_eq!(activity_of(&mut node, "User:ann"), None);
}

#[test]
fn errors_of_partitions_count_also_without_a_response() {
    let mut node = secured_node();
    for (shard, acks) in [(0, 1), (1, -1), (2, 0)] {
        let connection = node.log_in(shard, "ann");
        send_produce(&mut node, connection, acks, 4000);
    }
    let ann = activity_of(&mut node, "User:ann").unwrap();
    assert_eq!(ann.errors, Tally(vec![("MESSAGE_TOO_LARGE".into(), 3)]));
}

#[test]
fn the_time_of_a_mute_counts_once() {
    let mut node = secured_node();
    let entity =
        client_quota_record::EntityData { entity_type: "user".into(), entity_name: Some("ann".into()) };
    let key = "producer_byte_rate".into();
    let quota = ClientQuotaRecord { entity: vec![entity], key, value: 100.0, remove: false };
    node.commit(vec![MetadataRecord::ClientQuota(quota)]);
    let connection = node.log_in(0, "ann");
    send_produce(&mut node, connection, 0, 2000);
    send_produce(&mut node, connection, 1, 2000);
    let muted_ms = (node.muted_until[&connection] - node.now.monotonic_us) / 1000;
    assert!(muted_ms > 0);
    assert_eq!(activity_of(&mut node, "User:ann").unwrap().throttled_ms, muted_ms);
}

#[test]
fn failed_logins_count_for_the_claimed_user_and_failed_handshakes_for_nobody() {
    let mut node = secured_node();
    let connection = node.connect(1);
    node.call(connection, 1, SaslHandshakeRequest { mechanism: "PLAIN".into() });
    node.send(connection, 2, SaslAuthenticateRequest { auth_bytes: "\0ann\0wrong".into() });
    node.run();
    node.pass(1000);
    let peer = "10.0.0.7:1".parse().unwrap();
    node.step(2, Event::ConnectionRejected { peer, why: Rejection::TlsHandshake });
    for (user, error) in [("User:ann", "SASL_AUTHENTICATION_FAILED"), ("", "TLS_HANDSHAKE_FAILED")] {
        let activity = activity_of(&mut node, user).unwrap();
        assert_eq!((activity.failed_logins, count(&activity.errors, error)), (1, 1), "{user}");
    }
}

#[test]
fn a_scrape_that_fails_is_an_error() {
    let mut node = Node::new(1);
    let connection = node.connect(0);
    let response = node.call(connection, 4, status::request("", &[status::METRICS]));
    assert_eq!(first_error(&response), ErrorCode::RequestTimedOut);
}

/// The summaries of the findings, after these requests were sent every 5 s on another shard.
fn findings_after(node: &mut Node, rounds: usize, send: impl Fn(&mut Node, ConnectionId)) -> Vec<String> {
    for round in 0..rounds {
        let connection = node.log_in(round % 3, "ann");
        send(node, connection);
        node.disconnect(connection);
        node.pass(5000);
    }
    node.pass(10_000);
    node.findings.all().into_iter().map(|report| report.finding.summary).collect()
}

#[test]
fn a_refusal_is_a_finding_while_it_repeats() {
    let mut node = secured_node();
    for acks in [1, 0] {
        let too_large = |node: &mut Node, connection| send_produce(node, connection, acks, 4000);
        assert!(findings_after(&mut node, 2, too_large).is_empty());
        let found = findings_after(&mut node, 1, too_large);
        assert_eq!(found, [r#"requests for topic "t" keep failing with MESSAGE_TOO_LARGE"#]);
        assert!(
            findings_after(&mut node, 12, |node, connection| send_produce(node, connection, 1, 10))
                .is_empty()
        );
    }
}

#[test]
fn a_login_that_keeps_failing_is_a_finding() {
    let found = findings_after(&mut secured_node(), 3, |node, _| {
        let connection = node.connect(1);
        node.call(connection, 1, SaslHandshakeRequest { mechanism: "PLAIN".into() });
        node.send(connection, 2, SaslAuthenticateRequest { auth_bytes: "\0ann\0wrong".into() });
        node.run();
        node.pass(1000);
    });
    assert_eq!(found, ["requests keep failing with SASL_AUTHENTICATION_FAILED"]);
}

#[test]
fn a_refusal_by_a_coordinator_names_the_id_of_its_own_request() {
    let mut node = Node::with_properties(3, AUTHORIZER);
    node.require_logins();
    let found = findings_after(&mut node, 3, |node, connection| {
        node.call(connection, 4, HeartbeatRequest { group_id: "g\n".into(), ..Default::default() });
        node.call(connection, 3, EndTxnRequest { transactional_id: "x".into(), ..Default::default() });
        node.call(connection, 5, DescribeGroupsRequest { groups: vec!["h".into()], ..Default::default() });
    });
    assert_eq!(
        found,
        [
            r#"requests for group "g\n" keep failing with GROUP_AUTHORIZATION_FAILED"#,
            r#"requests for transactional id "x" keep failing with TRANSACTIONAL_ID_AUTHORIZATION_FAILED"#
        ]
    );
}
