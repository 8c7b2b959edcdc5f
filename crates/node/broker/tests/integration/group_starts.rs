//! With the safe defaults, a group gets start offsets in new and empty partitions, and keeps the offsets that it needs.

use actor::event::ConnectionId;
use protocol::Response;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use protocol::messages::{DeleteRecordsRequest, JoinGroupResponse, OffsetFetchRequest};
use protocol::records::metadata::{MetadataRecord, PartitionRecord};
use types::Uuid;

use crate::groups::{all_committed, commit, commit_of, member};
use crate::replication::produce_request;
use crate::support::{Node, batch};

const DAY_MS: i64 = 86_400_000;

/// A node with the topic `t`, whose partition 0 has records and whose partitions 1 and 2 are empty.
struct Case {
    node: Node,
    topic: Uuid,
    client: ConnectionId,
}

impl Case {
    fn new(properties: &[(&str, &str)]) -> Case {
        let properties = [&[("barnabas.defaults", "safe")], properties].concat();
        let mut node = Node::with_properties(3, &properties);
        node.create_topic("__consumer_offsets", 1, &[]);
        let topic = node.create_topic("t", 3, &[("retention.ms", "-1")]);
        let client = node.connect(0);
        node.call(client, 9, produce_request(batch(&["a", "b", "c"]), -1, 30_000));
        node.pass(1);
        Case { node, topic, client }
    }

    fn join(&mut self) -> JoinGroupResponse {
        let joined = member(&mut self.node, self.client, "g");
        self.node.pass(1);
        joined
    }

    /// Commits offset 7 in partition 2.
    fn commit(&mut self, member: &JoinGroupResponse) {
        assert_eq!(commit(&mut self.node, self.client, "g", &member.member_id, member.generation_id, 7), 0);
    }

    fn add_partition(&mut self) {
        let old = self.node.topic_records("unused", 1, &[]).1.remove(1);
        let MetadataRecord::Partition(record) = old else { unreachable!() };
        self.node.commit(vec![PartitionRecord { topic_id: self.topic, partition_id: 3, ..record }.into()]);
    }

    fn fetch(&mut self, topic: &str, partitions: i32) -> Vec<i64> {
        let topic =
            OffsetFetchRequestTopic { name: topic.into(), partition_indexes: (0..partitions).collect() };
        let request =
            OffsetFetchRequest { group_id: "g".into(), topics: Some(vec![topic]), ..Default::default() };
        let Response::OffsetFetch(response) = self.node.call(self.client, 5, request) else { panic!() };
        self.node.pass(1);
        response.topics[0].partitions.iter().map(|partition| partition.committed_offset).collect()
    }

    /// Lets this much time pass on the wall clock, and a few sweeps.
    fn age(&mut self, days: i64) {
        self.node.now.wall_ms += days * DAY_MS;
        for _ in 0..3 {
            self.node.pass(600_000);
        }
        self.client = self.node.connect(0);
    }

    fn has_offsets(&mut self, group: &str) -> bool {
        !all_committed(&mut self.node, self.client, &[group])[0].1.is_empty()
    }
}

#[test]
fn a_running_group_starts_at_the_beginning_of_new_partitions() {
    for (defaults, start) in [("safe", 0), ("kafka", -1)] {
        let mut case = Case::new(&[("barnabas.defaults", defaults)]);
        case.join();
        case.add_partition();
        case.node.create_topic("later", 1, &[]);
        assert_eq!(case.fetch("t", 4), [-1, -1, -1, start]);
        assert_eq!(case.fetch("later", 1), [start]);
        assert!(!case.has_offsets("g"));

        // The member's session ends. A group without commits wants only the tail after a restart.
        case.node.pass(11_000);
        assert_eq!(case.fetch("t", 4), [-1; 4]);
        case.join();
        assert_eq!(case.fetch("t", 4), [-1; 4]);
    }
}

#[test]
fn a_group_that_commits_keeps_its_start_in_empty_partitions() {
    let mut case = Case::new(&[]);
    let member = case.join();
    assert_eq!(case.fetch("t", 3), [-1; 3]);
    case.commit(&member);
    case.node.restart(3, true);
    case.node.pass(1);
    case.client = case.node.connect(0);
    assert_eq!(case.fetch("t", 3), [-1, 0, 7]);
}

#[test]
fn a_stopped_group_starts_in_an_added_partition_unless_it_assigns_its_partitions() {
    for (subscribes, start) in [(true, 0), (false, -1)] {
        let mut case = Case::new(&[]);
        if subscribes {
            let member = case.join();
            case.commit(&member);
        } else {
            assert_eq!(commit_of(&mut case.node, case.client, "t", "g", 7), 0);
        }
        case.node.pass(11_000);
        case.add_partition();
        case.age(0);
        assert_eq!(case.fetch("t", 4), [-1, -1, 7, start]);
    }
}

#[test]
fn an_overdue_offset_stays_as_long_as_its_record() {
    for (properties, stays) in [(&[][..], true), (&[("offsets.retention.minutes", "10080")], false)] {
        let mut case = Case::new(properties);
        let mut request = produce_request(batch(&["a", "b", "c"]), -1, 30_000);
        request.topic_data[0].partition_data[0].index = 2;
        case.node.call(case.client, 9, request);
        commit_of(&mut case.node, case.client, "t", "behind", 1);
        commit_of(&mut case.node, case.client, "t", "at-start", 2);
        case.age(8);
        assert_eq!(["behind", "at-start"].map(|group| case.has_offsets(group)), [stays; 2]);

        let partitions = vec![DeleteRecordsPartition { partition_index: 2, offset: 2 }];
        let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
        case.node.send(case.client, 2, DeleteRecordsRequest { topics, timeout_ms: 1000 });
        case.age(0);
        assert_eq!(["behind", "at-start"].map(|group| case.has_offsets(group)), [false, stays]);
    }
}

#[test]
fn the_oldest_overdue_offsets_go_when_they_exceed_their_budget() {
    let mut case = Case::new(&[]);
    for number in 0..3300 {
        commit_of(&mut case.node, case.client, "t", &format!("g{number}"), 0);
        case.node.now.wall_ms += 1;
    }
    case.age(8);
    assert_eq!(
        ["g0", "g70", "g80", "g3299"].map(|group| case.has_offsets(group)),
        [false, false, true, true]
    );
}
