//! The metrics of brokers, topics and partitions that the nodes serve in place of kafka_exporter.
//!
//! Queries for that exporter expect each series once, so exactly one node serves it: a partition's leader serves that
//! partition, the node that serves partition 0 serves the topic, and the reporter serves all that has no leader.

use std::io;

use actor::metrics::PartitionRow;
use metadata::image::{Endpoint, MetadataImage, Partition};

use super::Scrape;
use super::text::Exposition;

type Series<T> = (&'static str, &'static str, fn(&T) -> Option<i64>);

const OF_LOGS: [Series<PartitionRow>; 2] = [
    (
        "kafka_topic_partition_current_offset",
        "High watermark, the position of a consumer at the end.",
        |row| row.is_leader.then_some(row.high_watermark),
    ),
    (
        "kafka_topic_partition_oldest_offset",
        "Log start offset, the position of a consumer at the beginning.",
        |row| row.is_leader.then_some(row.log_start_offset),
    ),
];

const OF_METADATA: [Series<Partition>; 5] = [
    ("kafka_topic_partition_leader", "Broker id of the leader.", |partition| {
        (partition.leader >= 0).then_some(partition.leader.into())
    }),
    ("kafka_topic_partition_in_sync_replica", "Replicas in sync.", |partition| {
        Some(in_sync_count(partition) as i64)
    }),
    ("kafka_topic_partition_replicas", "Replicas.", |partition| Some(partition.replicas.len() as i64)),
    ("kafka_topic_partition_leader_is_preferred", "1 if the preferred replica leads.", |partition| {
        Some(partition.has_preferred_leader().into())
    }),
    ("kafka_topic_partition_under_replicated_partition", "1 if a replica is out of sync.", |partition| {
        Some((in_sync_count(partition) < partition.replicas.len()).into())
    }),
];

/// Without eligible leader replicas (KIP-966), the last replica of an offline partition stays in the ISR. Counting it
/// would hide an offline partition that has one replica.
fn in_sync_count(partition: &Partition) -> usize {
    if partition.leader < 0 { 0 } else { partition.in_sync_replicas.len() }
}

pub fn write(scrape: &Scrape, out: &mut Exposition<'_>) -> io::Result<()> {
    let nothing = MetadataImage::default();
    let image = scrape.metrics.image.as_deref().unwrap_or(&nothing);
    let is_reporter = is_reporter(scrape, image);
    let is_served =
        |partition: &Partition| partition.leader == scrape.node_id || (partition.leader < 0 && is_reporter);
    for (name, help, value) in OF_LOGS {
        out.family(name, "gauge", help)?;
        super::topics::by_partition(&scrape.metrics.partitions, value, out)?;
    }
    let mut served = Vec::new();
    for topic in image.topics.iter() {
        let partitions = topic.partitions.iter().filter(|(_, partition)| is_served(partition));
        served.extend(partitions.map(|(index, partition)| (topic, index, partition)));
    }
    for (name, help, value) in OF_METADATA {
        out.family(name, "gauge", help)?;
        for (topic, index, partition) in &served {
            if let Some(value) = value(partition) {
                out.sample(&[("topic", &topic.name), ("partition", index)], value)?;
            }
        }
    }
    out.family("kafka_topic_partitions", "gauge", "Partitions of the topic.")?;
    for (topic, ..) in served.iter().filter(|(_, index, _)| **index == 0) {
        out.sample(&[("topic", &topic.name)], topic.partitions.len())?;
    }
    brokers(image, is_reporter, out)
}

/// The reporter is the unfenced broker with the lowest id, so it stays while the controllers are down or are not
/// scraped. Only if all brokers are fenced is it the active controller.
fn is_reporter(scrape: &Scrape, image: &MetadataImage) -> bool {
    match image.cluster.brokers.values().find(|broker| !broker.fenced) {
        Some(first) => first.id == scrape.node_id,
        None => scrape.metrics.quorum.as_ref().is_some_and(|row| row.is_active_controller),
    }
}

fn brokers(image: &MetadataImage, is_reporter: bool, out: &mut Exposition<'_>) -> io::Result<()> {
    let unfenced = image.cluster.brokers.values().filter(|broker| is_reporter && !broker.fenced);
    out.family("kafka_brokers", "gauge", "Active brokers of the cluster.")?;
    if is_reporter {
        out.sample(&[], unfenced.clone().count())?;
    }
    out.family("kafka_broker_info", "gauge", "1 for each active broker.")?;
    for broker in unfenced {
        let address = broker.endpoints.first().map(address).unwrap_or_default();
        out.sample(&[("id", &broker.id), ("address", &address)], 1)?;
    }
    Ok(())
}

pub fn address(Endpoint { host, port, .. }: &Endpoint) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}
