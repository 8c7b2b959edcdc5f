//! A program may say `Duration::MAX` for no limit.

use protocol::messages::MetadataRequest;

use super::*;
use crate::raw::Connection;

fn unlimited(broker: &TestBroker) -> (ClientConfig, ProducerConfig) {
    let client = ClientConfig {
        request_timeout: Duration::MAX,
        connect_timeout: Duration::MAX,
        retry_backoff: Duration::MAX,
        retry_backoff_max: Duration::MAX,
        metadata_max_age: Duration::MAX,
        ..broker.cluster().config().clone()
    };
    let producer = ProducerConfig {
        linger: Duration::MAX,
        max_block: Duration::MAX,
        delivery_timeout: Duration::MAX,
        request_timeout: Duration::MAX,
        ..Default::default()
    };
    (client, producer)
}

#[tokio::test]
async fn no_setting_panics_with_the_longest_duration() {
    let broker = TestBroker::start();
    let (client, config) = unlimited(&broker);
    assert!(client.backoff(3) > TIMEOUT);

    let connection = Connection::open(&client.bootstrap_servers[0], &client).await.unwrap();
    connection.call(&MetadataRequest::default()).await.unwrap();
    connection.call_within(&MetadataRequest::default(), 12, Duration::MAX).await.unwrap();

    let cluster = Cluster::new(client.clone());
    cluster.leader("t", 0).await.unwrap();
    crate::Admin::new(cluster.clone()).group_offsets("g").await.unwrap();
    let producer = Producer::new(cluster, config.clone());
    drop(producer.send(record("a")).await.unwrap());
    producer.try_close().await.unwrap();

    let mut transactional = TransactionalConfig::new("a");
    transactional.transaction_timeout = Duration::MAX;
    transactional.producer = config;
    let mut producer = TransactionalProducer::init(client, transactional).await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    drop(transaction.send(record("b")).await.unwrap());
    transaction.commit().await.unwrap();
    assert_eq!(broker.state().values(), ["a", "b"]);
}
