//! Where records go with librdkafka's partitioners and with a program's own.

use super::*;
use crate::parse_properties;

fn with_partitions(count: i32) -> TestBroker {
    let broker = TestBroker::start();
    broker.state().partitions_added = count - 1;
    broker
}

/// The partitions are those that librdkafka 2.16 has chosen among 13. -1 stands for any.
#[tokio::test]
async fn keys_get_the_partitions_of_librdkafka() {
    let broker = with_partitions(13);
    let topic = broker.cluster().topic("t").await.unwrap();
    let keys: [Option<&[u8]>; 7] = [
        None,
        Some(b""),
        Some(b"a"),
        Some(b"order-7"),
        Some(b"customer-12345"),
        Some(b"\xff\x00\x80"),
        Some("é".as_bytes()),
    ];
    for (name, expected) in [
        ("consistent", [0, 0, 10, 5, 3, 12, 5]),
        ("consistent_random", [-1, -1, 10, 5, 3, 12, 5]),
        ("fnv1a", [6, 6, 8, 6, 4, 10, 0]),
        ("fnv1a_random", [-1, 6, 8, 6, 4, 10, 0]),
        ("murmur2", [11, 11, 5, 11, 4, 11, 6]),
        ("murmur2_random", [-1, 11, 5, 11, 4, 11, 6]),
        ("random", [-1; 7]),
    ] {
        let partitioner = Partitioner::named(name).unwrap();
        let chosen = keys.map(|key| {
            let record = ProducerRecord { key: key.map(Into::into), ..record("") };
            partitioner.partition(&record, &topic).unwrap().unwrap_or(-1)
        });
        assert_eq!(chosen, expected, "{name}");
    }
}

#[tokio::test]
async fn the_property_reaches_every_kind_of_producer() {
    let broker = with_partitions(13);
    let text = format!("bootstrap.servers=127.0.0.1:{}\npartitioner=consistent_random", broker.state().port);
    let mut properties = parse_properties(text.as_bytes()).unwrap();
    for producer in [
        Producer::from_properties(broker.cluster(), &properties).unwrap(),
        Producer::new(broker.cluster(), ProducerConfig::from_properties(&properties).unwrap()),
        Producer::new(Cluster::from_properties(&properties).unwrap(), ProducerConfig::default()),
    ] {
        drop(producer.send(record("").key("a")).await.unwrap());
        producer.flush().await;
    }
    properties.insert("transactional.id".to_owned(), "a".to_owned());
    let config = TransactionalConfig::from_properties(&properties).unwrap();
    let mut producer = TransactionalProducer::init(broker.cluster().config().clone(), config).await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    drop(transaction.send(record("").key("a")).await.unwrap());
    // The test broker notes the partition, and then refuses all but the first.
    transaction.flush().await.unwrap_err();
    assert_eq!(broker.state().produced, [10; 4]);
}

#[tokio::test]
async fn an_own_partitioner_chooses_declines_or_fails() {
    let broker = with_partitions(4);
    let partitioner =
        Partitioner::custom(|record, _| str::from_utf8(record.key.as_ref()?).ok()?.parse().ok());
    let producer = Producer::with_partitioner(broker.cluster(), ProducerConfig::default(), partitioner);
    for record in [record("").key("3"), record("").key("9").partition(1)] {
        drop(producer.send(record).await.unwrap());
        producer.flush().await;
    }
    assert_eq!(broker.state().produced, [3, 1]);
    for key in ["4", "-1"] {
        let error = producer.send(record("").key(key)).await.unwrap_err();
        assert!(error.to_string().contains("partition count 4"), "{error}");
    }
    // A declined key is not hashed.
    let topic = producer.partitions_for("t").await.unwrap();
    let inner = producer.inner();
    let choose = |_| inner.choose_partition(&mut inner.state(), &record("").key("a"), &topic, 1 << 20);
    assert_eq!((0..200).map(choose).collect::<std::collections::BTreeSet<_>>().len(), 4);
}

#[tokio::test]
async fn a_missing_partition_is_named_with_the_partition_count() {
    let broker = with_partitions(2);
    let cluster = broker.cluster();
    cluster.topic("t").await.unwrap();
    // The deadline falls into a lookup.
    broker.state().holds = Some(ApiKey::Metadata);
    let config = ProducerConfig { max_block: Duration::from_millis(20), ..Default::default() };
    let error = Producer::new(cluster, config).send(record("").partition(7)).await.unwrap_err();
    assert!(error.to_string().starts_with("Partition 7 of topic t with partition count 2 "), "{error}");

    broker.state().holds = None;
    let wanted = [(types::TopicPartition { topic: "t".into(), partition: 7 }, crate::LATEST)];
    let request_timeout = Duration::from_millis(500);
    let cluster = Cluster::new(ClientConfig { request_timeout, ..broker.cluster().config().clone() });
    let (leader, listed) = tokio::join!(
        cluster.leader("t", 7),
        crate::list_offsets(&cluster, crate::IsolationLevel::ReadUncommitted, &wanted)
    );
    for error in [leader.unwrap_err(), listed[&wanted[0].0].clone().unwrap_err()] {
        assert_eq!(error.to_string(), "Partition 7 of topic t with partition count 2 does not exist.");
    }
}
