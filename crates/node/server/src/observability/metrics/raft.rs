//! Metrics of the quorum: Kafka's beans `raft-metrics` and `raft-channel-metrics`.

use std::fmt::Display;
use std::io;

use actor::metrics::QuorumRow;

use super::text::Exposition;

pub fn write(row: &QuorumRow, out: &mut Exposition<'_>) -> io::Result<()> {
    // The JMX exporter's example rules and Strimzi's rules spell the bean differently.
    for (bean, label) in [("raft_metrics", "state"), ("raftmetrics", "current_state")] {
        out.family(
            &format!("kafka_server_{bean}_current_state"),
            "gauge",
            "1 for the current state of this node.",
        )?;
        out.sample(&[(label, &row.state)], 1)?;
        gauges(bean, row, out)?;
    }
    for (name, help, value) in [
        ("request", "Requests to other nodes of the quorum.", row.traffic.requests),
        ("response", "Responses from other nodes of the quorum.", row.traffic.responses),
        ("outgoing_byte", "Bytes of requests to other nodes of the quorum.", row.traffic.outgoing_bytes),
        ("incoming_byte", "Bytes of responses from other nodes of the quorum.", row.traffic.incoming_bytes),
    ] {
        out.family(&format!("kafka_server_raftchannelmetrics_{name}_total"), "counter", help)?;
        out.sample(&[], value)?;
    }
    Ok(())
}

fn gauges(bean: &str, row: &QuorumRow, out: &mut Exposition<'_>) -> io::Result<()> {
    let activity = row.activity;
    let rate = |records: u64| records as f64 * 1e6 / activity.duration_us.max(1) as f64;
    let latency_ms = activity.commit_latency_us as f64 / 1e3 / activity.commits as f64;
    let gauges: [(&str, &str, &dyn Display); 11] = [
        ("current_leader", "Leader of the quorum, -1 if unknown.", &row.leader),
        ("current_vote", "This node's vote in the epoch, -1 if it has not voted.", &row.vote),
        ("current_epoch", "Epoch of the quorum.", &row.epoch),
        ("high_watermark", "High watermark of the metadata log.", &row.high_watermark),
        ("log_end_offset", "End of the metadata log.", &row.log_end_offset),
        ("log_end_epoch", "Epoch of the last record in the metadata log.", &row.log_end_epoch),
        ("number_of_voters", "Voters of the quorum.", &row.voters),
        ("is_observer", "1 if this node is an observer.", &u8::from(row.is_observer)),
        (
            "append_records_rate",
            "Records recently appended as the leader, per second.",
            &rate(activity.appended_records),
        ),
        (
            "fetch_records_rate",
            "Records recently fetched from the leader, per second.",
            &rate(activity.fetched_records),
        ),
        (
            "commit_latency_avg",
            "Milliseconds from a recent append to its commit, NaN without one.",
            &latency_ms,
        ),
    ];
    for (name, help, value) in gauges {
        out.family(&format!("kafka_server_{bean}_{name}"), "gauge", help)?;
        out.sample(&[], value)?;
    }
    Ok(())
}
