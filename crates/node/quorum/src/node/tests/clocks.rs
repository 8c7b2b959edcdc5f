//! Node 2 tells this node its time in the header of a fetch.

use actor::peers::HeaderTags;
use metadata::controller::Outcome;
use protocol::extensions::heartbeat::clocks::{self, ClockReading};
use protocol::messages::{FetchRequest, fetch_request};
use protocol::records::metadata::{DelegationTokenRecord, MetadataRecord};

use super::*;

const MONTH_MS: i64 = 30 * 86_400_000;

impl Node {
    /// Returns the nodes whose clocks the response has.
    fn fetch_with_clock(&mut self, cluster_id: &str, behind_ms: Option<i64>) -> Vec<i32> {
        let mut request = FetchRequest { cluster_id: Some(cluster_id.into()), ..Default::default() };
        request.replica_state.replica_id = 2;
        let partitions = vec![fetch_request::FetchPartition::default()];
        let topic_id = Uuid::METADATA_TOPIC;
        request.topics.push(fetch_request::FetchTopic { topic_id, partitions, ..Default::default() });
        let mut tags = HeaderTags::default();
        if let Some(behind_ms) = behind_ms {
            let reading = ClockReading { node: 2, wall_ms: time(self.now_ms).wall_ms - behind_ms, age_ms: 0 };
            tags.insert(clocks::TAG, clocks::encode(&[reading, ClockReading { node: 3, ..reading }]));
        }
        let header = RequestHeader {
            api_key: ApiKey::Fetch.code(),
            api_version: 17,
            correlation_id: 1,
            client_id: None,
        };
        let mut writer = Writer::new();
        tags.encode(&header, &mut writer).unwrap();
        Request::Fetch(request).encode(17, &mut writer).unwrap();
        self.frames.clear();
        self.open(ConnectionId(7));
        self.step(Event::Frame { connection: ConnectionId(7), bytes: writer.into_bytes().unwrap() });
        let tags = HeaderTags::from_response(self.frames[0].slice(4..));
        let readings = tags.get(clocks::TAG).cloned().and_then(clocks::decode).unwrap_or_default();
        readings.iter().map(|reading| reading.node).collect()
    }
}

#[test]
fn only_a_node_of_this_cluster_that_tells_its_time_gets_the_clocks() {
    let mut node = Node::new();
    let cluster_id = node.quorum.node.cluster_id.clone();
    assert!(node.fetch_with_clock("another", Some(0)).is_empty());
    assert!(node.fetch_with_clock(&cluster_id, None).is_empty());
    assert!(matches!(node.quorum.inspect().clock, platform::ClusterClock::Guarded { .. }));
    assert_eq!(node.fetch_with_clock(&cluster_id, Some(0)), [2, 1]);
}

#[test]
fn tokens_and_snapshots_expire_by_the_earlier_clock() {
    for (behind_ms, is_kept) in [(MONTH_MS, true), (0, false)] {
        let properties = [
            DYNAMIC,
            ("delegation.token.expiry.check.interval.ms", "1000"),
            ("metadata.log.max.record.bytes.between.snapshots", "1"),
            ("metadata.max.retention.ms", "1000"),
        ];
        let mut node = Node::start_in(&formatted(), 1, 1, &properties, usize::MAX);
        let cluster_id = node.quorum.node.cluster_id.clone();
        node.fetch_with_clock(&cluster_id, Some(behind_ms));
        let expiration_timestamp = time(1000).wall_ms;
        let token = DelegationTokenRecord {
            owner: "User:a".into(),
            requester: "User:a".into(),
            expiration_timestamp,
            max_timestamp: expiration_timestamp,
            ..Default::default()
        };
        let outcome =
            Outcome { records: vec![MetadataRecord::DelegationToken(token)], atomic: true, reply: () };
        let mut effects = Vec::new();
        node.quorum.append(outcome, &mut Turn { now: time(node.now_ms), effects: &mut effects });
        node.carry_out(effects);
        node.tick_after(1);
        let oldest = node.quorum.replica.log().snapshots()[0];
        node.tick_after(5000);
        node.create_topic("t");
        assert_eq!(node.quorum.images.head().delegation_tokens.len(), usize::from(is_kept));
        assert_eq!(node.quorum.replica.log().snapshots().contains(&oldest), is_kept);
    }
}
