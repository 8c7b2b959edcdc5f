//! Keeps ledgers in a compacted topic. So a node that takes over, or starts again, tells nobody twice, and every
//! node's console shows the same alerts.

use std::collections::BTreeMap;
use std::time::Duration;

use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::{
    Admin, Cluster, Consumer, ConsumerConfig, EARLIEST, Error, ErrorCode, IsolationLevel, LATEST, Producer,
    ProducerConfig, ProducerRecord, TopicPartition, list_offsets,
};

use super::ledger::Ledger;

const TOPIC: &str = "__barnabas_alerts";
/// An alert about a cluster that does not work must not wait long for that cluster.
const TIME_MAX: Duration = Duration::from_secs(5);

/// The last ledger of each key.
pub async fn load(cluster: &Cluster) -> Result<BTreeMap<String, Ledger>, Error> {
    in_time(read(cluster)).await
}

pub async fn save(cluster: &Cluster, key: &str, ledger: &Ledger) -> Result<(), Error> {
    let value = serde_json::to_vec(ledger).map_err(|error| Error::Unwritable(error.to_string()))?;
    let (key, value) = (Some(key.to_owned().into()), Some(value.into()));
    let record = ProducerRecord { topic: TOPIC.into(), partition: Some(0), key, value, ..Default::default() };
    in_time(async {
        if !exists(cluster).await? {
            create(cluster).await?;
        }
        Producer::new(cluster.clone(), ProducerConfig::default()).send(record).await?.wait().await.map(drop)
    })
    .await
}

async fn in_time<T>(work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let late = |_| Err(Error::TimedOut(format!("the topic {TOPIC} did not respond in time")));
    tokio::time::timeout(TIME_MAX, work).await.unwrap_or_else(late)
}

async fn exists(cluster: &Cluster) -> Result<bool, Error> {
    match cluster.topic(TOPIC).await {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(false),
        found => found.map(|_| true),
    }
}

async fn create(cluster: &Cluster) -> Result<(), Error> {
    let config =
        |(name, value): (&str, &str)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) };
    let configs = [("cleanup.policy", "compact"), ("segment.bytes", "1048576"), ("min.insync.replicas", "1")];
    let topic = CreatableTopic {
        name: TOPIC.into(),
        num_partitions: 1,
        replication_factor: cluster.metadata().brokers.len().clamp(1, 3) as i16,
        configs: configs.map(config).into(),
        ..CreatableTopic::default()
    };
    match Admin::new(cluster.clone()).create_topics(vec![topic]).await?.pop() {
        Some((_, Err(error))) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(error),
        _ => Ok(()),
    }
}

async fn read(cluster: &Cluster) -> Result<BTreeMap<String, Ledger>, Error> {
    let mut last = BTreeMap::new();
    if !exists(cluster).await? {
        return Ok(BTreeMap::new());
    }
    let partition = TopicPartition { topic: TOPIC.into(), partition: 0 };
    let (start, end) =
        (offset(cluster, &partition, EARLIEST).await?, offset(cluster, &partition, LATEST).await?);
    let mut consumer = Consumer::new(cluster.with_own_connections(), ConsumerConfig::default());
    consumer.assign([partition.clone()]);
    consumer.seek(&partition, start);
    while consumer.position(&partition).is_none_or(|position| position < end) {
        let records = consumer.poll(Duration::from_millis(100)).await?;
        last.extend(records.into_iter().filter_map(|record| record.key.zip(record.value)));
    }
    let parsed = last.into_iter().filter_map(|(key, value)| {
        Some((String::from_utf8(key.into()).ok()?, serde_json::from_slice(&value).ok()?))
    });
    Ok(parsed.collect())
}

async fn offset(cluster: &Cluster, partition: &TopicPartition, time: i64) -> Result<i64, Error> {
    let mut listed =
        list_offsets(cluster, IsolationLevel::ReadUncommitted, &[(partition.clone(), time)]).await;
    let missing = || Err(Error::Broker(ErrorCode::UnknownTopicOrPartition, None));
    Ok(listed.remove(partition).unwrap_or_else(missing)?.offset)
}
