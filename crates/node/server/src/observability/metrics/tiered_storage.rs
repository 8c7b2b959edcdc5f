//! Metrics of tiered storage. A node without tiered partitions has none.

use std::collections::BTreeMap;
use std::io;

use protocol::Str;
use tiering::TopicStatistics;

use super::text::Exposition;

/// The name, the help text and the value of a metric. It is a counter if its name ends in `_total`.
type Family = (&'static str, &'static str, fn(&TopicStatistics) -> u64);

const FAMILIES: [Family; 18] = [
    (
        "kafka_server_brokertopicmetrics_remotecopybytes_total",
        "Bytes uploaded to the object store.",
        |topic| topic.counters.copy_bytes,
    ),
    ("kafka_server_brokertopicmetrics_remotecopyrequests_total", "Attempts to upload a segment.", |topic| {
        topic.counters.copy_requests
    }),
    ("kafka_server_brokertopicmetrics_remotecopyerrors_total", "Failed uploads.", |topic| {
        topic.counters.copy_errors
    }),
    (
        "kafka_server_brokertopicmetrics_remotefetchbytes_total",
        "Bytes read from the object store.",
        |topic| topic.counters.fetch_bytes,
    ),
    ("kafka_server_brokertopicmetrics_remotefetchrequests_total", "Reads from the object store.", |topic| {
        topic.counters.fetch_requests
    }),
    (
        "kafka_server_brokertopicmetrics_remotefetcherrors_total",
        "Failed reads from the object store.",
        |topic| topic.counters.fetch_errors,
    ),
    (
        "kafka_server_brokertopicmetrics_remotedeleterequests_total",
        "Attempts to delete a remote segment.",
        |topic| topic.counters.delete_requests,
    ),
    (
        "kafka_server_brokertopicmetrics_remotedeleteerrors_total",
        "Failed deletions of remote segments.",
        |topic| topic.counters.delete_errors,
    ),
    (
        "kafka_server_brokertopicmetrics_buildremotelogauxstaterequests_total",
        "Attempts to start a replica behind the remote segments.",
        |topic| topic.counters.build_aux_state_requests,
    ),
    (
        "kafka_server_brokertopicmetrics_buildremotelogauxstateerrors_total",
        "Failed attempts to start a replica behind the remote segments.",
        |topic| topic.counters.build_aux_state_errors,
    ),
    (
        "kafka_server_brokertopicmetrics_remotecopylagbytes",
        "Bytes of closed segments that are not uploaded yet.",
        |topic| topic.gauges.copy_lag_bytes,
    ),
    (
        "kafka_server_brokertopicmetrics_remotecopylagsegments",
        "Closed segments that are not uploaded yet.",
        |topic| topic.gauges.copy_lag_segments,
    ),
    (
        "kafka_server_brokertopicmetrics_remotedeletelagbytes",
        "Bytes of expired remote segments that are not deleted yet.",
        |topic| topic.gauges.delete_lag_bytes,
    ),
    (
        "kafka_server_brokertopicmetrics_remotedeletelagsegments",
        "Expired remote segments that are not deleted yet.",
        |topic| topic.gauges.delete_lag_segments,
    ),
    (
        "kafka_server_brokertopicmetrics_remotelogsizebytes",
        "Bytes of the remote segments of the partitions that this broker leads.",
        |topic| topic.gauges.remote_bytes,
    ),
    (
        "kafka_server_brokertopicmetrics_remotelogmetadatacount",
        "Remote segments of the partitions that this broker leads.",
        |topic| topic.gauges.remote_segments,
    ),
    (
        "barnabas_remote_loading_partitions",
        "Replicas that have not read their list of remote segments yet.",
        |topic| topic.gauges.loading_partitions,
    ),
    (
        "barnabas_remote_failing_partitions",
        "Replicas whose uploads, deletions or remote reads fail at present.",
        |topic| topic.gauges.failing_partitions,
    ),
];

pub fn write(topics: &BTreeMap<Str, TopicStatistics>, out: &mut Exposition<'_>) -> io::Result<()> {
    if topics.is_empty() {
        return Ok(());
    }
    let mut total = TopicStatistics::default();
    for statistics in topics.values() {
        total.add(statistics);
    }
    for (name, help, value) in FAMILIES {
        out.family(name, if name.ends_with("_total") { "counter" } else { "gauge" }, help)?;
        // As in Kafka, the sample without a `topic` label is the total.
        out.sample(&[], value(&total))?;
        for (topic, statistics) in topics {
            out.sample(&[("topic", topic)], value(statistics))?;
        }
    }
    // The reason changes often, so it has a series of its own, and an alert on the count is not restarted by it.
    out.family(
        "barnabas_remote_failure_info",
        "gauge",
        "1 while a replica fails, with the cause in `reason`.",
    )?;
    match &total.problem {
        Some(reason) => out.sample(&[("reason", reason)], 1),
        None => Ok(()),
    }
}
