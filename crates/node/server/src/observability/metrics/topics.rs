//! Metrics of topics and partitions. Each metric is written in one pass over the sorted rows, so that tens of
//! thousands of partitions need no extra memory.

use std::io;

use actor::metrics::{PartitionRow, TopicCounts};

use super::Scrape;
use super::text::Exposition;

type TopicSeries = (&'static str, &'static str, fn(&TopicCounts) -> u64);

const TOPIC_SERIES: [TopicSeries; 8] = [
    ("kafka_server_brokertopicmetrics_messagesin_total", "Records appended.", |c| c.messages_in),
    ("kafka_server_brokertopicmetrics_bytesin_total", "Bytes appended for clients.", |c| c.bytes_in),
    ("kafka_server_brokertopicmetrics_bytesout_total", "Bytes sent to consumers.", |c| c.bytes_out),
    (
        "kafka_server_brokertopicmetrics_bytesrejected_total",
        "Bytes refused because a batch was too large.",
        |c| c.bytes_rejected,
    ),
    ("kafka_server_brokertopicmetrics_totalproducerequests_total", "Produce requests for partitions.", |c| {
        c.produce_requests
    }),
    ("kafka_server_brokertopicmetrics_totalfetchrequests_total", "Fetch requests for partitions.", |c| {
        c.fetch_requests
    }),
    (
        "kafka_server_brokertopicmetrics_failedproducerequests_total",
        "Failed produce requests for partitions.",
        |c| c.failed_produce_requests,
    ),
    (
        "kafka_server_brokertopicmetrics_failedfetchrequests_total",
        "Failed fetch requests for partitions.",
        |c| c.failed_fetch_requests,
    ),
];

/// A per-partition metric: its name, its help text, and a function that returns its value for a partition, if there is
/// one.
type PartitionSeries = (&'static str, &'static str, fn(&PartitionRow) -> Option<i64>);

const PARTITION_SERIES: [PartitionSeries; 10] = [
    ("kafka_log_log_size", "Bytes of the log.", |row| Some(row.size as i64)),
    ("kafka_log_log_logstartoffset", "First offset of the log.", |row| Some(row.log_start_offset)),
    ("kafka_log_log_logendoffset", "Offset after the last of the log.", |row| Some(row.log_end_offset)),
    ("kafka_log_log_numlogsegments", "Segments of the log.", |row| Some(row.segments as i64)),
    ("kafka_cluster_partition_underreplicated", "1 if a replica is out of sync.", |row| {
        row.is_leader.then_some(row.is_under_replicated().into())
    }),
    (
        "kafka_cluster_partition_underminisr",
        "1 if fewer replicas than min.insync.replicas are in sync.",
        |row| row.is_leader.then_some(row.is_under_min_in_sync().into()),
    ),
    ("kafka_cluster_partition_atminisr", "1 if just min.insync.replicas are in sync.", |row| {
        row.is_leader.then_some(row.is_at_min_in_sync().into())
    }),
    ("kafka_cluster_partition_insyncreplicascount", "Replicas in sync.", |row| {
        row.is_leader.then_some(row.in_sync_replicas.into())
    }),
    ("kafka_cluster_partition_replicascount", "Replicas.", |row| {
        row.is_leader.then_some(row.replicas.into())
    }),
    (
        "kafka_cluster_partition_laststableoffsetlag",
        "Records between the last stable offset and the high watermark.",
        |row| row.is_leader.then_some(row.high_watermark.saturating_sub(row.last_stable_offset)),
    ),
];

pub fn write(scrape: &Scrape, out: &mut Exposition<'_>) -> io::Result<()> {
    let rows = &scrape.metrics.partitions;
    for (name, help, count) in TOPIC_SERIES {
        out.family(name, "counter", help)?;
        // The sample without a `topic` label is the total over all topics, including deleted ones.
        out.sample(&[], count(&scrape.metrics.all_topics))?;
        for topic in rows.chunk_by(|a, b| a.topic == b.topic) {
            let mut sum = TopicCounts::default();
            topic.iter().for_each(|row| sum.add(&row.counts));
            if let (Some(first), true) = (topic.first(), sum != TopicCounts::default()) {
                out.sample(&[("topic", &first.topic)], count(&sum))?;
            }
        }
    }
    for (name, help, value) in PARTITION_SERIES {
        out.family(name, "gauge", help)?;
        by_partition(rows, value, out)?;
    }
    follower_lag(rows, out)
}

pub fn by_partition(
    rows: &[PartitionRow],
    value: fn(&PartitionRow) -> Option<i64>,
    out: &mut Exposition<'_>,
) -> io::Result<()> {
    for row in rows {
        if let Some(value) = value(row) {
            out.sample(&[("topic", &row.topic), ("partition", &row.partition)], value)?;
        }
    }
    Ok(())
}

fn follower_lag(rows: &[PartitionRow], out: &mut Exposition<'_>) -> io::Result<()> {
    out.family(
        "kafka_server_fetcherlagmetrics_consumerlag",
        "gauge",
        "Committed records that a follower lacks, as of its last fetch.",
    )?;
    for row in rows {
        if let Some(lag) = row.follower_lag {
            // Kafka's name for its first thread that fetches from this leader.
            let fetcher = format_args!("ReplicaFetcherThread-0-{}", row.leader);
            out.sample(&[("clientId", &fetcher), ("topic", &row.topic), ("partition", &row.partition)], lag)?;
        }
    }
    out.family(
        "kafka_server_replicafetchermanager_maxlag",
        "gauge",
        "The largest lag of a follower on this broker.",
    )?;
    let largest = rows.iter().filter_map(|row| row.follower_lag).max();
    out.sample(&[("clientId", &"Replica")], largest.unwrap_or(0))
}
