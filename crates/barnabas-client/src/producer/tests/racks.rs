//! Where records go with `partitioner.rack.aware`.

use std::cell::RefCell;
use std::collections::BTreeSet;

use super::*;
use crate::{ConsumerConfig, parse_properties};

const IN_RACK_2: &str = "partitioner.rack.aware=true\nclient.rack=rack-2 \n";

thread_local! {
    static WARNINGS: RefCell<Vec<String>> = RefCell::default();
}

fn properties(text: &str) -> Properties {
    parse_properties(text.as_bytes()).unwrap()
}

fn set_leaders(brokers: &[TestBroker; 2], leaders: &[i32]) {
    for broker in brokers {
        broker.state().partitions_added = leaders.len() as i32 - 1;
        broker.state().leaders = leaders.to_vec();
    }
}

/// The partitions of 200 records, each of which fills a batch.
async fn chosen(producer: &Producer, has_keys: bool) -> Vec<i32> {
    let topic = producer.partitions_for("t").await.unwrap();
    let inner = producer.inner();
    let choose = |number: i32| {
        let record = ProducerRecord { key: has_keys.then(|| number.to_string().into()), ..record("") };
        inner.choose_partition(&mut inner.state(), &record, &topic, inner.config.batch_bytes)
    };
    Vec::from_iter((0..200).map(choose).collect::<BTreeSet<_>>())
}

#[tokio::test]
async fn records_without_keys_stay_in_the_rack_if_they_can() {
    let brokers = TestBroker::pair();
    let all = &[0, 1, 2, 3][..];
    for (more, leaders, has_keys, expected) in [
        ("", [1, 2, 1, 2], false, &[1, 3][..]),
        ("", [1, 2, 1, 2], true, all),
        ("", [1, 2, 1, -1], false, &[1]),
        ("", [1, -1, 1, -1], false, &[0, 2]),
        ("", [-1; 4], false, all),
        ("partitioner.ignore.keys=true", [1, 2, 1, 2], true, &[1, 3]),
        ("partitioner.class=RoundRobinPartitioner", [1, 2, 1, 2], false, all),
        ("partitioner.rack.aware=false", [1, 2, 1, 2], false, all),
        ("client.rack=RACK-2", [1, 2, 1, 2], false, all),
    ] {
        set_leaders(&brokers, &leaders);
        let given = properties(&format!("{IN_RACK_2}{more}"));
        let producer = Producer::from_properties(brokers[0].cluster(), &given).unwrap();
        assert_eq!(chosen(&producer, has_keys).await, expected, "{more} {leaders:?}");
    }
}

#[tokio::test]
async fn a_transactional_producer_takes_the_rack_from_its_properties() {
    let brokers = TestBroker::pair();
    set_leaders(&brokers, &[1, 2, 2, 2]);
    let given =
        properties("partitioner.rack.aware=true\nclient.rack=rack-1\ntransactional.id=a\nbatch.size=0");
    let config = TransactionalConfig::from_properties(&given).unwrap();
    let mut producer =
        TransactionalProducer::init(brokers[0].cluster().config().clone(), config).await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    for _ in 0..10 {
        drop(transaction.send(record("a")).await.unwrap());
    }
    transaction.commit().await.unwrap();
    assert_eq!(brokers[0].state().values().len(), 10);
}

#[tokio::test]
async fn the_cycle_visits_each_partition_of_the_rack_once() {
    let brokers = TestBroker::pair();
    let mut config = brokers[0].cluster().config().clone();
    config.read_rack(&properties(IN_RACK_2)).unwrap();
    let cluster = Cluster::new(config);
    let random = Random::seeded(1123);
    for _ in 0..50 {
        let leaders: Vec<i32> = (0..8).map(|_| [-1, 1, 2][random.below(3)]).collect();
        set_leaders(&brokers, &leaders);
        cluster.refresh(Some(&["t"])).await.unwrap();
        // The caller may know fewer partitions than the metadata has.
        let count = 1 + random.below(leaders.len()) as i32;
        let expected: Vec<i32> = (0..count).filter(|partition| leaders[*partition as usize] == 2).collect();
        let next = |current: &i32| cluster.next_partition_in_rack("t", *current, count);
        let first = next(&(random.below(count as usize) as i32));
        let mut visited: Vec<i32> = std::iter::successors(first, next).take(expected.len().max(1)).collect();
        visited.sort_unstable();
        assert_eq!(visited, expected, "{leaders:?} {count}");
    }
}

#[tokio::test]
async fn a_rack_without_effect_gets_one_warning() {
    let broker = TestBroker::start();
    let warn = |text: &str| WARNINGS.with_borrow_mut(|all| all.push(text.to_owned()));
    for (text, expected) in [
        ("partitioner.rack.aware=true\nclient.rack=rack-1", None),
        (IN_RACK_2, Some("the brokers are in rack-1.")),
        ("client.rack=rack-1", Some("without partitioner.rack.aware=true")),
        (
            "partitioner.rack.aware=true\nclient.rack=rack-1\npartitioner.class=RoundRobinPartitioner",
            Some("with partitioner.class"),
        ),
    ] {
        let cluster = Cluster::new(ClientConfig { warn, ..broker.cluster().config().clone() });
        let producer = Producer::from_properties(cluster, &properties(text)).unwrap();
        for value in ["a", "b"] {
            producer.send(record(value)).await.unwrap().wait().await.unwrap();
        }
        let warnings = WARNINGS.take();
        assert_eq!(warnings.len(), usize::from(expected.is_some()), "{text}: {warnings:?}");
        assert!(expected.is_none_or(|part| warnings[0].contains(part)), "{text}: {warnings:?}");
    }
}

#[tokio::test]
async fn a_rack_aware_producer_needs_a_rack() {
    let broker = TestBroker::start();
    let given = properties("partitioner.rack.aware=true");
    let refused = Producer::from_properties(broker.cluster(), &given).unwrap_err();
    for error in [refused, ProducerConfig::from_properties(&given).unwrap_err()] {
        assert!(error.to_string().contains("needs client.rack"), "{error}");
    }
    let in_rack = ClientConfig { client_rack: "rack-1".to_owned(), ..broker.cluster().config().clone() };
    Producer::from_properties(Cluster::new(in_rack), &given).unwrap();
}

#[test]
fn a_consumer_reads_the_same_rack() {
    assert_eq!(ConsumerConfig::from_properties(&properties(IN_RACK_2)).unwrap().client_rack, "rack-2");
}
