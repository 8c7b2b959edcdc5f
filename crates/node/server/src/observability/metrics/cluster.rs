//! Metrics of the group coordinators, the controller and this broker.

use std::io;

use actor::metrics::{GroupCounts, QuorumRow};

use super::Scrape;
use super::text::Exposition;

pub fn write(scrape: &Scrape, out: &mut Exposition<'_>) -> io::Result<()> {
    groups(scrape, out)?;
    coordinators(&scrape.metrics.group_counts, out)?;
    let nothing = QuorumRow::default();
    let row = scrape.metrics.quorum.as_ref().unwrap_or(&nothing);
    super::raft::write(row, out)?;
    loader(row, out)?;
    controller(row, out)?;
    broker_state(scrape, out)
}

/// Each group state, as DescribeGroups names it, paired with the legacy metric that counts the groups in that state.
/// The newer metric uses a label for the state instead.
const STATES: [(&str, &str); 5] = [
    ("PreparingRebalance", "kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance"),
    ("CompletingRebalance", "kafka_coordinator_group_groupmetadatamanager_numgroupscompletingrebalance"),
    ("Stable", "kafka_coordinator_group_groupmetadatamanager_numgroupsstable"),
    ("Empty", "kafka_coordinator_group_groupmetadatamanager_numgroupsempty"),
    ("Dead", "kafka_coordinator_group_groupmetadatamanager_numgroupsdead"),
];

/// The group protocols other than `classic`, as (protocol, name of its group count metric, possible group states).
const MODERN_GROUPS: [(&str, &str, &[&str]); 3] = [
    (
        "consumer",
        "kafka_server_group_coordinator_metrics_consumer_group_count",
        &["Empty", "Assigning", "Reconciling", "Stable", "Dead"],
    ),
    ("share", "kafka_server_group_coordinator_metrics_share_group_count", &["Empty", "Stable", "Dead"]),
    (
        "streams",
        "kafka_server_group_coordinator_metrics_streams_group_count",
        &["Empty", "NotReady", "Assigning", "Reconciling", "Stable", "Dead"],
    ),
];

fn groups(scrape: &Scrape, out: &mut Exposition<'_>) -> io::Result<()> {
    let groups = &scrape.metrics.groups;
    let of_protocol = |protocol: &'static str| groups.iter().filter(move |group| group.protocol == protocol);
    let in_state = |state: &str| of_protocol("classic").filter(|group| group.state == state).count();
    out.gauge(
        "kafka_coordinator_group_groupmetadatamanager_numgroups",
        "Classic groups that this broker coordinates.",
        of_protocol("classic").count(),
    )?;
    for (state, name) in STATES {
        out.gauge(name, "Classic groups in this state.", in_state(state))?;
    }
    let offsets: usize = groups.iter().map(|group| group.offsets.len()).sum();
    out.gauge(
        "kafka_coordinator_group_groupmetadatamanager_numoffsets",
        "Committed offsets that are stored.",
        offsets,
    )?;
    out.family("kafka_server_group_coordinator_metrics_group_count", "gauge", "Groups by protocol.")?;
    for (state, _) in STATES {
        out.sample(&[("protocol", &"classic"), ("state", &state)], in_state(state))?;
    }
    for (protocol, ..) in MODERN_GROUPS {
        out.sample(&[("protocol", &protocol)], of_protocol(protocol).count())?;
    }
    for (protocol, name, states) in MODERN_GROUPS {
        out.family(name, "gauge", "Groups of this protocol by state.")?;
        for state in states {
            out.sample(
                &[("state", state)],
                of_protocol(protocol).filter(|group| group.state == *state).count(),
            )?;
        }
    }
    Ok(())
}

fn coordinators(counts: &GroupCounts, out: &mut Exposition<'_>) -> io::Result<()> {
    for (name, help, value) in [
        (
            "kafka_server_group_coordinator_metrics_group_completed_rebalance_count",
            "Completed rebalances of classic groups.",
            counts.classic_rebalances,
        ),
        (
            "kafka_server_group_coordinator_metrics_consumer_group_rebalance_count",
            "New epochs of consumer groups.",
            counts.consumer_rebalances,
        ),
        (
            "kafka_server_group_coordinator_metrics_share_group_rebalance_count",
            "New epochs of share groups.",
            counts.share_rebalances,
        ),
        (
            "kafka_server_group_coordinator_metrics_streams_group_rebalance_count",
            "New epochs of streams groups.",
            counts.streams_rebalances,
        ),
        (
            "kafka_server_group_coordinator_metrics_offset_commit_count",
            "Offsets that were committed.",
            counts.offset_commits,
        ),
        (
            "kafka_server_group_coordinator_metrics_offset_expiration_count",
            "Offsets that have expired.",
            counts.offset_expirations,
        ),
        (
            "kafka_server_group_coordinator_metrics_offset_deletion_count",
            "Offsets that were deleted.",
            counts.offset_deletions,
        ),
    ] {
        out.counter(name, help, value)?;
    }
    out.family(
        "kafka_server_group_coordinator_metrics_num_partitions",
        "gauge",
        "Partitions of __consumer_offsets that this broker leads.",
    )?;
    out.sample(&[("state", &"active")], counts.active_partitions)?;
    out.sample(&[("state", &"loading")], counts.loading_partitions)?;
    out.gauge(
        "kafka_server_group_coordinator_metrics_partition_load_time_max",
        "Longest time to load the groups of a partition, in milliseconds.",
        counts.load_ms_max,
    )
}

fn loader(row: &QuorumRow, out: &mut Exposition<'_>) -> io::Result<()> {
    for (name, help, value) in [
        (
            "kafka_server_broker_metadata_metrics_last_applied_record_offset",
            "Last applied offset of the metadata log.",
            row.last_applied_offset,
        ),
        (
            "kafka_server_metadataloader_currentmetadataversion",
            "Level of metadata.version.",
            row.metadata_version.into(),
        ),
        ("kafka_server_metadataloader_currentcontrollerid", "Active controller.", row.leader.into()),
    ] {
        out.gauge(name, help, value)?;
    }
    Ok(())
}

fn controller(row: &QuorumRow, out: &mut Exposition<'_>) -> io::Result<()> {
    for (name, help, value) in [
        (
            "kafka_controller_kafkacontroller_activecontrollercount",
            "1 on the active controller.",
            u64::from(row.is_active_controller),
        ),
        (
            "kafka_controller_kafkacontroller_activebrokercount",
            "Brokers that are active.",
            row.active_brokers,
        ),
        (
            "kafka_controller_kafkacontroller_fencedbrokercount",
            "Brokers that are fenced.",
            row.fenced_brokers,
        ),
        (
            "kafka_controller_kafkacontroller_controlledshutdownbrokercount",
            "Brokers in a controlled shutdown.",
            row.stopping_brokers,
        ),
        ("kafka_controller_kafkacontroller_globaltopiccount", "Topics.", row.topics),
        ("kafka_controller_kafkacontroller_globalpartitioncount", "Partitions.", row.partitions),
        (
            "kafka_controller_kafkacontroller_offlinepartitionscount",
            "Partitions without a leader.",
            row.offline_partitions,
        ),
        (
            "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
            "Partitions whose leader is not the preferred replica.",
            row.preferred_replica_imbalance,
        ),
    ] {
        out.gauge(name, help, value)?;
    }
    out.counter(
        "kafka_controller_controllerstats_uncleanleaderelections_total",
        "Unclean elections by this controller.",
        row.unclean_elections,
    )?;
    let applied = row.last_applied_offset;
    out.gauge("kafka_controller_kafkacontroller_lastappliedrecordoffset", "Last offset applied.", applied)?;
    let committed = row.high_watermark.saturating_sub(1);
    out.gauge(
        "kafka_controller_kafkacontroller_lastcommittedrecordoffset",
        "Last offset committed.",
        committed,
    )?;
    // Always 0, because the node stops if it cannot apply a metadata record.
    out.gauge("kafka_controller_kafkacontroller_metadataerrorcount", "Errors while applying metadata.", 0)
}

fn broker_state(scrape: &Scrape, out: &mut Exposition<'_>) -> io::Result<()> {
    let registration = scrape.metrics.image.as_ref().and_then(|image| image.cluster.broker(scrape.node_id));
    // Kafka's `BrokerState` values: 3 is running, 1 is starting.
    let state = if registration.is_some() { 3 } else { 1 };
    out.gauge(
        "kafka_server_kafkaserver_brokerstate",
        "State of this broker: 1 is starting, 3 is running.",
        state,
    )
}
