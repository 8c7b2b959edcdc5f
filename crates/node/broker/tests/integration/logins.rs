//! What depends on the principal of a client that has logged in.

use protocol::Response;
use protocol::messages::{ProduceRequest, produce_request};
use protocol::records::metadata::{ClientQuotaRecord, MetadataRecord, client_quota_record};

use crate::support::{Node, batch};

fn quota(user: Option<&str>, bytes_per_second: f64) -> MetadataRecord {
    let entity =
        client_quota_record::EntityData { entity_type: "user".into(), entity_name: user.map(Into::into) };
    let key = "producer_byte_rate".into();
    MetadataRecord::ClientQuota(ClientQuotaRecord {
        entity: vec![entity],
        key,
        value: bytes_per_second,
        remove: false,
    })
}

/// Produces 2 kB as this user on a new connection, and returns whether the user is throttled.
fn is_throttled(node: &mut Node, user: &str) -> bool {
    let connection = node.log_in(0, user);
    let data = produce_request::PartitionProduceData { index: 0, records: Some(batch(&[&"x".repeat(2000)])) };
    let topic = produce_request::TopicProduceData {
        name: "t".into(),
        partition_data: vec![data],
        ..Default::default()
    };
    let request = ProduceRequest { acks: 1, topic_data: vec![topic], ..Default::default() };
    let Response::Produce(response) = node.call(connection, 9, request) else { panic!() };
    response.throttle_time_ms > 0
}

#[test]
fn quotas_follow_the_user_who_has_logged_in() {
    for (quotas, expected) in [
        (vec![quota(Some("ann"), 10.0)], [true, false]),
        (vec![quota(Some("ANONYMOUS"), 10.0)], [false, false]),
        (vec![quota(None, 10.0), quota(Some("ann"), 1e9)], [false, true]),
    ] {
        let mut node = Node::new(1);
        node.require_logins();
        node.create_topic("t", 1, &[]);
        node.commit(quotas.clone());
        assert_eq!(["ann", "bob"].map(|user| is_throttled(&mut node, user)), expected, "{quotas:?}");
    }
}
