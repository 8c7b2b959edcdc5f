//! The Rust client with real nodes that freeze or lose records.

use std::fs;
use std::process::Command;
use std::time::Duration;

use client::raw::{CoordinatorKind, PartitionReader};
use client::{
    ClientConfig, Cluster, Consumer, ConsumerConfig, OffsetReset, Producer, ProducerConfig, ProducerRecord,
    TopicPartition,
};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::timeout;

use crate::nodes::{Nodes, PROGRAM, run};

/// The requests of these tests never time out, so only a change of broker can end them.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(600);
const TIMEOUT: Duration = Duration::from_secs(90);
const SETTINGS: &[(&str, &str)] =
    &[("KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS", "1"), ("KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS", "0")];

fn connect(nodes: &Nodes) -> Cluster {
    Cluster::new(ClientConfig {
        bootstrap_servers: vec![nodes.server()],
        request_timeout: REQUEST_TIMEOUT,
        connect_timeout: REQUEST_TIMEOUT,
        ..Default::default()
    })
}

fn create_topic(nodes: &Nodes, assignment: &str) {
    let arguments = ["topics", "--create", "--topic", "t", "--replica-assignment", assignment];
    run(Command::new(PROGRAM).args(arguments).args(["--bootstrap-server", &nodes.server()]), "");
}

fn signal(nodes: &Nodes, node: i32, signal: Signal) -> i32 {
    let pid = fs::read_to_string(nodes.folder.path().join(format!("node-{node}.pid"))).unwrap();
    let pid = pid.trim().parse().unwrap();
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
    pid
}

fn member(cluster: &Cluster, offset_reset: OffsetReset) -> Consumer {
    let config = ConsumerConfig {
        group_id: Some("g".to_owned()),
        auto_commit: false,
        offset_reset,
        heartbeat_interval: Duration::from_millis(100),
        ..Default::default()
    };
    Consumer::new(cluster.clone(), config)
}

async fn write(producer: &Producer, values: &[&'static str]) {
    for value in values {
        drop(producer.send(ProducerRecord::to("t").partition(0).value(*value)).await.unwrap());
        timeout(TIMEOUT, producer.try_flush()).await.unwrap().unwrap();
    }
}

async fn expect(consumer: &mut Consumer, values: &[&str]) {
    for value in values {
        assert_eq!(
            timeout(TIMEOUT, consumer.recv()).await.unwrap().unwrap().value.unwrap(),
            value.as_bytes()
        );
    }
}

#[tokio::test]
async fn clients_of_one_cluster_share_partitions_and_leave_a_frozen_node() {
    let nodes = Nodes::start_with(SETTINGS);
    let cluster = connect(&nodes);
    let coordinator = cluster.coordinator(CoordinatorKind::Group, "g").await.unwrap();
    let brokers = cluster.refresh(None).await.unwrap().brokers;
    let is_coordinator = |port: i32| coordinator.address().ends_with(&format!(":{port}"));
    let frozen = brokers.iter().find(|broker| is_coordinator(broker.port)).unwrap().node_id;
    let replicas = format!("{frozen}:{}:{}", frozen % 3 + 1, (frozen + 1) % 3 + 1);
    create_topic(&nodes, &format!("{replicas},{replicas}"));

    let mut first = member(&cluster, OffsetReset::Earliest);
    let mut second = member(&cluster, OffsetReset::Earliest);
    first.subscribe(vec!["t".to_owned()]).unwrap();
    second.subscribe(vec!["t".to_owned()]).unwrap();
    let sharing = async {
        while first.assignment().count() != 1 || second.assignment().count() != 1 {
            let tick = Duration::from_millis(20);
            tokio::try_join!(first.poll(tick), second.poll(tick)).unwrap();
        }
    };
    timeout(TIMEOUT, sharing).await.unwrap();
    second.try_close().await.unwrap();

    let producer = Producer::new(cluster.clone(), ProducerConfig::default());
    while first.assignment().count() < 2 {
        first.poll(Duration::from_millis(20)).await.unwrap();
    }
    write(&producer, &["before"]).await;
    expect(&mut first, &["before"]).await;
    signal(&nodes, frozen, Signal::STOP);
    write(&producer, &["during"]).await;
    expect(&mut first, &["during"]).await;
    let positions = first.positions();
    timeout(TIMEOUT, first.commit(&positions)).await.unwrap().unwrap();
    signal(&nodes, frozen, Signal::CONT);
    write(&producer, &["after"]).await;
    expect(&mut first, &["after"]).await;
}

#[tokio::test]
async fn readers_continue_where_the_new_leader_has_lost_records() {
    let nodes = Nodes::start_with(SETTINGS);
    create_topic(&nodes, "2");
    let cluster = connect(&nodes);
    let partition = TopicPartition { topic: "t".into(), partition: 0 };
    let producer =
        Producer::new(cluster.clone(), ProducerConfig { idempotence: false, ..Default::default() });
    write(&producer, &["kept"]).await;
    let segment = nodes.folder.path().join("node-2/t-0/00000000000000000000.log");
    let kept_bytes = fs::metadata(&segment).unwrap().len();
    write(&producer, &["lost", "lost"]).await;

    let mut consumers = [OffsetReset::Latest, OffsetReset::None].map(|reset| member(&cluster, reset));
    for consumer in &mut consumers {
        consumer.assign([partition.clone()]);
        consumer.seek(&partition, 0);
        expect(consumer, &["kept", "lost", "lost"]).await;
    }
    let mut reader = PartitionReader::new(&cluster, ConsumerConfig::default());
    reader.read_from(&partition, 0);
    assert_eq!(read(&mut reader, &partition, 3).await, ["kept", "lost", "lost"]);

    let pid = signal(&nodes, 2, Signal::KILL);
    while !fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default().is_empty() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    fs::File::options().write(true).open(&segment).unwrap().set_len(kept_bytes).unwrap();
    nodes.cluster(&["start"]);
    write(&producer, &["a", "b", "c"]).await;
    let [continuing, strict] = &mut consumers;
    expect(continuing, &["a", "b", "c"]).await;
    assert_eq!(read(&mut reader, &partition, 3).await, ["a", "b", "c"]);
    let error = timeout(TIMEOUT, strict.recv()).await.unwrap().unwrap_err();
    assert!(error.to_string().contains("has lost the records from offset 1 on"), "{error}");
}

async fn read(reader: &mut PartitionReader, partition: &TopicPartition, count: usize) -> Vec<client::Bytes> {
    let mut values = Vec::new();
    let reading = async {
        while values.len() < count {
            reader.wait().await;
            assert!(reader.poll().unwrap().is_empty());
            values.extend(reader.next_records(partition).unwrap().into_iter().filter_map(|it| it.value));
        }
    };
    timeout(TIMEOUT, reading).await.unwrap();
    values
}
