//! The connectors between two nodes. The test kit plays the worker: it numbers the copied records from 0.

use std::collections::BTreeMap;
use std::time::Duration;

use client::messages::create_partitions_request::CreatePartitionsTopic;
use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::raw::GroupOffsets;
use client::{
    Acl, AclFilter, AclOperation, Admin, Bytes, Committed, ConfigChange, ConfigResource, GroupMetadata,
    Header, Producer, ProducerRecord, ResourcePattern, ResourceType, TopicPartition,
};
use connect_api::testing::{SourceTest, run};
use connect_api::{Record, SourceConnector, SourceOffset, Value};
use testkit::{TestNode, Wait};
use tokio::time::timeout;

use crate::admin::{committed_of_all, partition_counts};
use crate::checkpoint::MirrorCheckpoint;
use crate::formats::Checkpoint;
use crate::heartbeat::MirrorHeartbeat;
use crate::source::MirrorSource;

struct Pair {
    nodes: [TestNode; 2],
    source: Admin,
    target: Admin,
}

async fn eventually(what: &str, check: impl AsyncFnMut() -> bool) {
    // The shorter timeout also ends a check that hangs.
    timeout(Duration::from_secs(60), Wait::LONG.every_ms(20).until_async(check)).await.expect(what);
}

fn partition(topic: &str) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition: 0 }
}

async fn create(admin: &Admin, name: &str, configs: &[(&str, &str)]) {
    let configs = configs
        .iter()
        .map(|&(name, value)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) })
        .collect();
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: 1,
        replication_factor: 1,
        configs,
        ..Default::default()
    };
    admin.create_topics(vec![topic]).await.unwrap().remove(0).1.unwrap();
}

async fn commit(admin: &Admin, topic: &str, offset: i64) {
    let offsets = BTreeMap::from([(
        partition(topic),
        Committed { offset, leader_epoch: None, metadata: "note".into() },
    )]);
    let (group, outsider) =
        (GroupOffsets::new(admin.cluster.clone(), "billing"), GroupMetadata::new("billing", "", -1, None));
    eventually("a commit", async || group.commit(&offsets, &outsider).await.is_ok()).await;
}

impl Pair {
    async fn new(nodes: [TestNode; 2]) -> Pair {
        Pair {
            source: Admin::new(nodes[0].cluster().await),
            target: Admin::new(nodes[1].cluster().await),
            nodes,
        }
    }

    async fn start<C: SourceConnector>(&self, more: &[(&str, &str)]) -> SourceTest {
        let mut config = vec![
            ("source.cluster.alias".to_owned(), "a".to_owned()),
            ("consumer.poll.timeout.ms".into(), "50".into()),
        ];
        for (side, node) in ["source", "target"].iter().zip(&self.nodes) {
            config.extend(
                node.properties().into_iter().map(|(key, value)| (format!("{side}.cluster.{key}"), value)),
            );
        }
        for name in crate::keys::names() {
            let value = [("replication.factor", "1"), ("interval.seconds", "0")]
                .into_iter()
                .find(|(end, _)| name.ends_with(end));
            config.extend(value.map(|(_, value)| (name, value.to_owned())));
        }
        let config =
            config.iter().map(|(key, value)| (key.as_str(), value.as_str())).chain(more.iter().copied());
        SourceTest::start::<C>(&config.collect::<Vec<_>>()).await.unwrap()
    }

    /// Record `n` has the time `n`. Those with an even number are tombstones.
    async fn produce(&self, topic: &str, numbers: std::ops::Range<u8>) {
        let producer = Producer::new(self.source.cluster.clone(), Default::default());
        for number in numbers {
            let bytes = Some(Bytes::from(vec![number]));
            let headers = vec![
                Header { key: "h".into(), value: bytes.clone() },
                Header { key: "h".into(), value: None },
            ];
            let (timestamp, value) = (Some(number.into()), bytes.clone().filter(|_| number % 2 == 1));
            let record = ProducerRecord {
                topic: topic.into(),
                partition: Some(0),
                timestamp,
                key: bytes,
                value,
                headers,
            };
            producer.send(record).await.unwrap().wait().await.unwrap();
        }
    }

    async fn own_configs(&self, topic: &str) -> Vec<String> {
        let entries =
            self.target.topic_configs([topic]).await.unwrap().remove(topic).unwrap().unwrap_or_default();
        let own = entries.iter().filter(|entry| entry.config_source == 1);
        let mut texts: Vec<String> =
            own.map(|entry| format!("{}={}", entry.name, entry.value.as_ref().unwrap())).collect();
        texts.sort();
        texts
    }

    async fn offset_on_target(&self) -> Option<i64> {
        let offsets = committed_of_all(&self.target, vec!["billing".into()]).await.remove(0).1.ok()?;
        Some(offsets.get(&partition("a.orders"))?.offset)
    }
}

fn times(records: Vec<Record>) -> Vec<i64> {
    records.iter().map(|record| record.timestamp.unwrap()).collect()
}

#[test]
fn records_topics_configs_and_acls_follow_the_source() {
    let nodes = [TestNode::secured(&[]), TestNode::secured(&[])];
    run(async {
        let pair = Pair::new(nodes).await;
        create(
            &pair.source,
            "orders",
            &[("retention.ms", "-1"), ("segment.ms", "777777"), ("min.insync.replicas", "1")],
        )
        .await;
        create(&pair.source, "target.orders", &[]).await;
        // The name of its copy is too long, so the target refuses it.
        let refused = "r".repeat(249);
        create(&pair.source, &refused, &[]).await;
        pair.produce(&refused, 7..8).await;
        pair.produce("orders", 0..4).await;
        let mut mirror =
            pair.start::<MirrorSource>(&[("tasks.max", "2"), ("use.defaults.from", "target")]).await;
        let one = mirror.take(2).await.unwrap().remove(1);
        let byte = Value::from(Bytes::from(vec![1]));
        assert_eq!(
            (&*one.topic, one.partition, &one.key.value, &one.value.value),
            ("a.orders", Some(0), &byte, &byte)
        );
        assert_eq!(
            one.headers.iter().map(|header| &header.data.value).collect::<Vec<_>>(),
            [&byte, &Value::Null]
        );
        mirror.commit().await.unwrap();
        mirror.crash().await.unwrap();
        assert_eq!(times(mirror.take(2).await.unwrap()), [2, 3]);
        eventually("the first configs", async || {
            pair.own_configs("a.orders").await == ["retention.ms=-1", "segment.ms=777777"]
        })
        .await;

        let changes = [ConfigChange::delete("segment.ms"), ConfigChange::set("flush.ms", "888888")];
        pair.source.alter_configs(&ConfigResource::Topic("orders".into()), &changes).await.unwrap();
        pair.source
            .create_partitions(vec![CreatePartitionsTopic {
                name: "orders".into(),
                count: 3,
                assignments: None,
            }])
            .await
            .unwrap();
        let on = |topic| ResourcePattern::literal(ResourceType::Topic, topic);
        let acls = [
            Acl::allow("User:ann", AclOperation::All, on("orders")),
            Acl::allow("User:bob", AclOperation::Write, on("orders")),
            Acl::deny("User:bob", AclOperation::Read, on("orders")),
            Acl::allow("User:bob", AclOperation::Read, ResourcePattern::prefixed(ResourceType::Topic, "ord")),
        ];
        pair.source.create_acls(&acls).await.unwrap();
        create(&pair.source, "later", &[]).await;
        pair.produce("later", 9..10).await;
        assert_eq!(times(mirror.take(1).await.unwrap()), [9]);
        let counts = BTreeMap::from([("a.later".to_owned(), 1), ("a.orders".to_owned(), 3)]);
        eventually("the topics", async || partition_counts(&pair.target).await.unwrap() == counts).await;
        eventually("the configs", async || {
            pair.own_configs("a.orders").await == ["flush.ms=888888", "retention.ms=-1"]
        })
        .await;
        let copies = [
            Acl::allow("User:ann", AclOperation::Read, on("a.orders")),
            Acl::deny("User:bob", AclOperation::Read, on("a.orders")),
        ];
        eventually("the ACLs", async || pair.target.acls(&AclFilter::default()).await.unwrap() == copies)
            .await;
        mirror.stop().await.unwrap();
    });
}

#[test]
fn a_new_topic_is_copied_from_its_start_and_deleted_records_are_told() {
    let nodes = [(); 2].map(|()| TestNode::start_with(&[]));
    run(async {
        let pair = Pair::new(nodes).await;
        let replace = async |numbers| {
            pair.source.delete_topics(&["orders".to_owned()]).await.unwrap();
            create(&pair.source, "orders", &[("retention.ms", "-1")]).await;
            pair.produce("orders", numbers).await;
        };
        create(&pair.source, "orders", &[("retention.ms", "-1")]).await;
        pair.produce("orders", 0..3).await;
        // A refresh would take a deleted topic from the task.
        let keys = [("emit.offset-syncs.enabled", "false"), ("refresh.topics.enabled", "false")];
        let mut mirror = pair.start::<MirrorSource>(&keys).await;
        let has_warning = |mirror: &SourceTest, part: &str| mirror.warnings().concat().contains(part);
        assert_eq!(times(mirror.take(3).await.unwrap()), [0, 1, 2]);
        mirror.commit().await.unwrap();

        // An offset of an earlier release gets the topic's id without a new record.
        let (source, _) = mirror.offsets().pop_first().unwrap();
        mirror.set_offset(source.clone(), SourceOffset::number("offset", 2));
        mirror.crash().await.unwrap();
        eventually("the id", async || !mirror.poll().await.unwrap().is_empty()).await;
        mirror.commit().await.unwrap();
        assert_eq!((mirror.offsets()[&source].get_i64("offset"), mirror.warnings()), (Some(2), vec![]));

        // While the task is away, a longer topic takes the name. Then a shorter one does while it runs.
        replace(10..15).await;
        mirror.crash().await.unwrap();
        assert_eq!(times(mirror.take(5).await.unwrap()), [10, 11, 12, 13, 14]);
        assert!(has_warning(&mirror, "orders was deleted and created again"));
        replace(20..22).await;
        assert_eq!(times(mirror.take(2).await.unwrap()), [20, 21]);
        assert_eq!(mirror.warnings().len(), 1);

        mirror.commit().await.unwrap();
        pair.produce("orders", 22..27).await;
        pair.source.delete_records(&partition("orders"), 5).await.unwrap();
        mirror.crash().await.unwrap();
        assert_eq!(times(mirror.take(2).await.unwrap()), [25, 26]);
        assert!(
            has_warning(&mirror, "Gap in the input: The offsets 2 to 4 of orders-0 were deleted"),
            "{:?}",
            mirror.warnings()
        );

        let strict = [keys[0], keys[1], ("consumer.auto.offset.reset", "none")];
        let mut mirror = pair.start::<MirrorSource>(&strict).await;
        mirror.set_offset(source, SourceOffset::number("offset", 1));
        mirror.crash().await.unwrap();
        assert!(mirror.take(1).await.unwrap_err().is_permanent());
    });
}

/// Polls until a checkpoint has these offsets.
async fn expect_checkpoint(checkpoints: &mut SourceTest, upstream: i64, downstream: i64) {
    loop {
        let record = checkpoints.take(1).await.unwrap().remove(0);
        let (Value::Bytes(key), Value::Bytes(value)) = (record.key.value, record.value.value) else {
            panic!("not bytes")
        };
        let Checkpoint { group, partition, offsets, metadata } =
            Checkpoint::decode(Some(key), Some(value)).unwrap();
        assert_eq!(
            [&*record.topic, &group, &partition.topic, &metadata],
            ["a.checkpoints.internal", "billing", "a.orders", "note"]
        );
        assert!(offsets.downstream <= downstream, "{offsets:?} skips records");
        if (offsets.upstream, offsets.downstream) == (upstream, downstream) {
            return;
        }
    }
}

#[test]
fn the_offsets_of_a_group_are_translated_and_never_go_back_on_the_target() {
    let nodes = [(); 2].map(|()| TestNode::start_with(&[("offsets.topic.num.partitions", "1")]));
    run(async {
        let pair = Pair::new(nodes).await;
        create(&pair.source, "orders", &[("retention.ms", "-1")]).await;
        pair.produce("orders", 0..20).await;
        pair.source.delete_records(&partition("orders"), 5).await.unwrap();
        let location = ("offset-syncs.topic.location", "target");
        let mut mirror = pair.start::<MirrorSource>(&[("offset.lag.max", "4"), location]).await;
        mirror.take(15).await.unwrap();
        let mut checkpoints =
            pair.start::<MirrorCheckpoint>(&[("sync.group.offsets.enabled", "true"), location]).await;
        // The records 5, 10 and 15 have syncs.
        commit(&pair.source, "orders", 13).await;
        expect_checkpoint(&mut checkpoints, 13, 6).await;
        mirror.commit().await.unwrap();
        commit(&pair.source, "orders", 20).await;
        expect_checkpoint(&mut checkpoints, 20, 15).await;
        eventually("the synced offset", async || {
            checkpoints.poll().await.is_ok() && pair.offset_on_target().await == Some(15)
        })
        .await;
        commit(&pair.source, "orders", 10).await;
        expect_checkpoint(&mut checkpoints, 10, 5).await;
        for _ in 0..4 {
            assert_eq!(checkpoints.poll().await.unwrap(), []);
        }
        assert_eq!(pair.offset_on_target().await, Some(15));

        let beat = pair.start::<MirrorHeartbeat>(&[]).await.take(1).await.unwrap().remove(0);
        assert_eq!((&*beat.topic, beat.key.value), ("heartbeats", Bytes::from("\0\x01a\0\x06target").into()));
        for topic in ["heartbeats", "a.checkpoints.internal", "mm2-offset-syncs.a.internal"] {
            eventually(topic, async || pair.own_configs(topic).await == ["cleanup.policy=compact"]).await;
        }
    });
}

#[test]
fn a_connection_test_names_the_cluster_that_refuses_it() {
    let node = TestNode::secured(&[]);
    let test = |wrong_side: &str| {
        let mut config = connect_api::testing::properties(&[("source.cluster.alias", "a")]);
        for side in ["source", "target"] {
            for (key, mut value) in node.properties() {
                if side == wrong_side {
                    value = value.replace("password=\"", "password=\"wrong");
                }
                config.insert(format!("{side}.cluster.{key}"), value);
            }
        }
        run(MirrorSource::test_connection(&MirrorSource::config_def().parse(&config).unwrap()))
    };
    assert!(test("").unwrap().unwrap().contains("All brokers of the target cluster"));
    assert!(test("target").unwrap_err().message().starts_with("The target cluster: "));
}
