//! Producers and consumers of both group protocols that have or lack permissions. The cases are those of Kafka's
//! GroupAuthorizerIntegrationTest, which cannot run here because it needs a Java class in the broker.

use std::time::{Duration, Instant};

use client::messages::delete_acls_request::DeleteAclsFilter;
use client::messages::{ConsumerGroupDescribeRequest, DeleteAclsRequest, DescribeGroupsRequest};
use client::protocol::Response;
use client::{
    ClientConfig, Cluster, Consumer, ConsumerConfig, Error, ErrorCode, GroupProtocol, OffsetReset, Producer,
    ProducerConfig, ProducerRecord, TopicPartition,
};
use metadata::acl::{self, ALLOW, ANY, LITERAL};

use super::node::{Node, TIMEOUT, entry};

const TICK: Duration = Duration::from_millis(20);

#[tokio::test]
async fn clients_of_both_group_protocols_need_their_permissions() {
    let node = Node::start(None, &[]);
    for (prefix, protocol) in [("classic", GroupProtocol::Classic), ("consumer", GroupProtocol::Consumer)] {
        let case = |name| Case::new(&node, format!("{prefix}-{name}"), protocol);
        without_a_permission_on_the_topic(case("refused")).await;
        with_permissions(case("allowed")).await;
        a_member_leaves(case("left")).await;
        a_member_that_has_lost_its_group_permission_ends_without_leaving(case("lost")).await;
    }
}

async fn without_a_permission_on_the_topic(case: Case<'_>) {
    case.allow(&["Create Topic", "Read Group"]);
    // The client may be an idempotent producer, because it may write to another topic.
    case.node.create_acls(vec![entry(ALLOW, "ANONYMOUS", &format!("Write Topic:other-{}", case.name))]);
    assert_eq!(case.write().await.unwrap_err().code(), Some(ErrorCode::TopicAuthorizationFailed));
    let refused = read(&mut case.assigned()).await.unwrap_err();
    assert_eq!(refused.code(), Some(ErrorCode::TopicAuthorizationFailed));
}

async fn with_permissions(case: Case<'_>) {
    case.allow(&["Write Topic", "Read Topic", "Read Group"]);
    case.write().await.unwrap();
    assert_eq!(read(&mut case.assigned()).await.unwrap(), 1);
}

async fn a_member_leaves(case: Case<'_>) {
    let member = case.reading_member().await;
    _ = member.try_close().await;
    assert_eq!(case.members(), 0);
}

async fn a_member_that_has_lost_its_group_permission_ends_without_leaving(case: Case<'_>) {
    let mut member = case.reading_member().await;
    let filter = DeleteAclsFilter {
        resource_type_filter: acl::GROUP,
        resource_name_filter: Some((&case.name).into()),
        pattern_type_filter: LITERAL,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    case.node.administer(DeleteAclsRequest { filters: vec![filter] });
    let refused = member.commit(&member.positions()).await.unwrap_err();
    assert_eq!(refused.code(), Some(ErrorCode::GroupAuthorizationFailed));
    _ = member.try_close().await;
    assert_eq!(case.members(), 1);
}

/// Polls until records or an error arrive, and returns the number of records.
async fn read(consumer: &mut Consumer) -> Result<usize, Error> {
    let start = Instant::now();
    loop {
        match consumer.poll(TICK).await?.len() {
            0 => assert!(start.elapsed() < TIMEOUT, "no records and no error"),
            count => return Ok(count),
        }
    }
}

/// A topic and a group of the same name, which clients use as `User:ANONYMOUS`.
struct Case<'a> {
    node: &'a Node,
    name: String,
    protocol: GroupProtocol,
}

impl Case<'_> {
    fn new(node: &Node, name: String, protocol: GroupProtocol) -> Case<'_> {
        println!("case {name}");
        node.create_topic(&name);
        Case { node, name, protocol }
    }

    fn allow(&self, permissions: &[&str]) {
        let acl = |permission| entry(ALLOW, "ANONYMOUS", &format!("{permission}:{}", self.name));
        self.node.create_acls(permissions.iter().map(acl).collect());
    }

    fn cluster(&self) -> Cluster {
        let bootstrap_servers = vec![format!("127.0.0.1:{}", self.node.plain_port)];
        Cluster::new(ClientConfig { bootstrap_servers, ..Default::default() })
    }

    async fn write(&self) -> Result<(), Error> {
        let record = ProducerRecord {
            topic: self.name.as_str().into(),
            value: Some("v".into()),
            ..Default::default()
        };
        let producer = Producer::new(self.cluster(), ProducerConfig::default());
        producer.send(record).await?.wait().await.map(drop)
    }

    fn consumer(&self) -> Consumer {
        let config = ConsumerConfig {
            group_id: Some(self.name.clone()),
            auto_commit: false,
            offset_reset: OffsetReset::Earliest,
            fetch_max_wait: TICK,
            group_protocol: self.protocol,
            ..Default::default()
        };
        Consumer::new(self.cluster(), config)
    }

    fn assigned(&self) -> Consumer {
        let mut consumer = self.consumer();
        let partition = TopicPartition { topic: self.name.as_str().into(), partition: 0 };
        consumer.assign([partition]);
        consumer
    }

    /// A member of the group that has all permissions and has read a record.
    async fn reading_member(&self) -> Consumer {
        self.allow(&["Write Topic", "Read Topic", "Read Group"]);
        self.write().await.unwrap();
        let mut member = self.consumer();
        member.subscribe(vec![self.name.clone()]).unwrap();
        assert_eq!((read(&mut member).await.unwrap(), self.members()), (1, 1));
        member
    }

    fn members(&self) -> usize {
        let groups = vec![(&self.name).into()];
        let described = match self.protocol {
            GroupProtocol::Classic => {
                self.node.administer(DescribeGroupsRequest { groups, ..Default::default() })
            }
            _ => {
                self.node.administer(ConsumerGroupDescribeRequest { group_ids: groups, ..Default::default() })
            }
        };
        match described {
            Response::DescribeGroups(response) => response.groups[0].members.len(),
            Response::ConsumerGroupDescribe(response) => response.groups[0].members.len(),
            other => panic!("{other:?}"),
        }
    }
}
