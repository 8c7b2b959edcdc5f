//! Metrics of share groups: of their sessions, their coordinators, and the share partitions that this node leads.

use std::io;

use actor::metrics::{ShareMetrics, SharePartitionRow};

use super::text::Exposition;

/// Kafka's names of the acknowledge types, from number 1 on.
const ACKNOWLEDGE_TYPES: [&str; 4] = ["Accept", "Release", "Reject", "Renew"];

/// A name, a type, a help text and the value for one share partition.
type Family = (&'static str, &'static str, &'static str, fn(&SharePartitionRow) -> i64);

const OF_PARTITIONS: [Family; 6] = [
    (
        "kafka_server_sharepartitionmetrics_inflightmessagecount",
        "gauge",
        "Offsets from the start offset to the last one that was delivered or delayed.",
        |row| row.sizes.in_flight,
    ),
    (
        "kafka_server_sharepartitionmetrics_inflightbatchcount",
        "gauge",
        "Ranges of these offsets that have the same state.",
        |row| row.sizes.spans,
    ),
    (
        "kafka_server_sharepartitionmetrics_acquisitionlocktimeout_total",
        "counter",
        "Records whose lock has ended without an acknowledgement.",
        |row| row.lock_timeouts as i64,
    ),
    ("barnabas_share_partition_acquired", "gauge", "Records that consumers hold.", |row| row.sizes.acquired),
    ("barnabas_share_partition_delayed", "gauge", "Records that wait for their time.", |row| {
        row.sizes.delayed
    }),
    ("barnabas_share_partition_lag", "gauge", "Records that the group has not finished.", |row| row.lag),
];

pub fn write(shares: &ShareMetrics, out: &mut Exposition<'_>) -> io::Result<()> {
    for (name, help, value) in [
        ("kafka_server_sharesessioncache_sharesessionscount", "Open share sessions.", shares.sessions),
        (
            "kafka_server_sharesessioncache_sharepartitionscount",
            "Partitions in share sessions.",
            shares.session_partitions,
        ),
        ("barnabas_share_fetches_waiting", "Share fetches that wait for records.", shares.waiting_fetches),
        (
            "barnabas_share_states",
            "Share partitions whose state this broker coordinates.",
            shares.stored_states,
        ),
    ] {
        out.gauge(name, help, value)?;
    }
    for (name, help, value) in [
        (
            "barnabas_share_state_writes_total",
            "Writes of share partitions to their coordinators.",
            shares.state_writes,
        ),
        (
            "kafka_server_sharegroupmetrics_deadletterqueuerecordcount_total",
            "Records committed to a dead letter queue (DLQ).",
            shares.dead_letters,
        ),
        (
            "kafka_server_sharegroupmetrics_deadletterqueuefailedproducerequests_total",
            "Attempts to write to a dead letter queue (DLQ) that have failed and will be retried.",
            shares.dead_letter_failures,
        ),
    ] {
        out.counter(name, help, value)?;
    }
    out.family(
        "kafka_server_sharegroupmetrics_recordacknowledgements_total",
        "counter",
        "Records that share consumers have acknowledged.",
    )?;
    for (kind, count) in ACKNOWLEDGE_TYPES.iter().zip(&shares.acknowledgements[1..]) {
        out.sample(&[("ackType", kind)], count)?;
    }
    for (name, kind, help, value) in OF_PARTITIONS.iter().filter(|_| !shares.partitions.is_empty()) {
        out.family(name, kind, help)?;
        for row in &shares.partitions {
            out.sample(
                &[("group", &row.group), ("topic", &row.topic), ("partition", &row.partition)],
                value(row),
            )?;
        }
    }
    Ok(())
}
