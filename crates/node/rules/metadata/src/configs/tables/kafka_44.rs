//! The configs that Kafka 4.4 has added, except for those of dead letters. Kafka 4.3 lacks them, so DescribeConfigs
//! lists them only where they are set.

use crate::configs::definition::*;

/// The default of `max.decompressed.message.bytes`, which is no limit: Java's largest array.
pub(crate) const DECOMPRESSED_BYTES_MAX: i32 = i32::MAX - 8;

/// The row of a broker config that Barnabas 0.4.0 did not know, and so accepted with any value. Such a value, in a file
/// or stored, must not stop a node or block other changes.
pub(crate) fn broker_row(name: &str) -> Option<&'static Definition> {
    BROKER.iter().chain(BROKER_LACKING).find(|row| row.name == name)
}

/// Whether this is an invalid value of a [`broker_row`], in place of which the default applies.
pub(crate) fn is_invalid(name: &str, text: &str) -> bool {
    broker_row(name).is_some_and(|row| row.parse(text).is_err())
}

pub(crate) static TOPIC: &[Definition] = &[
    int("max.decompressed.message.bytes", Text("2147483639")).between(1, DECOMPRESSED_BYTES_MAX as i64).internal().doc("Maximum size of one record of a produced, compressed batch after decompression. It does not apply to uncompressed batches, or to records that are stored already."),
    long("remote.copy.lag.bytes", Text("-1")).at_least(-1).internal().doc("Bytes of newer records after which a segment is uploaded, whatever remote.copy.lag.ms is; -1 follows local.retention.bytes."),
    long("remote.copy.lag.ms", Text("0")).at_least(-1).internal().doc("Age at which a closed segment is uploaded, whatever remote.copy.lag.bytes is; -1 follows local.retention.ms."),
];

pub(crate) static BROKER: &[Definition] = &[
    long("log.remote.copy.lag.bytes", Text("-1")).at_least(-1).internal().cluster_wide().doc("Bytes of newer records after which a segment is uploaded, whatever remote.copy.lag.ms is; -1 follows local.retention.bytes."),
    long("log.remote.copy.lag.ms", Text("0")).at_least(-1).internal().cluster_wide().doc("Age at which a closed segment is uploaded, whatever remote.copy.lag.bytes is; -1 follows local.retention.ms."),
    int("max.decompressed.message.bytes", Text("2147483639")).between(1, DECOMPRESSED_BYTES_MAX as i64).internal().cluster_wide().doc("Maximum size of one record of a produced, compressed batch after decompression. It does not apply to uncompressed batches, or to records that are stored already."),
];

/// These have no effect. Without a row, a node would take them for misspellings, or skip their environment variables.
pub(crate) static BROKER_LACKING: &[Definition] = &[
    boolean("group.consumer.assignor.offload.enable", Text("true"))
        .internal()
        .cluster_wide()
        .doc("Whether Kafka assigns the partitions of consumer groups on another thread."),
    boolean("group.share.assignor.offload.enable", Text("true"))
        .internal()
        .cluster_wide()
        .doc("Whether Kafka assigns the partitions of share groups on another thread."),
    string(
        "group.share.dlq.manager.class.name",
        Text("org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"),
    )
    .internal()
    .doc("Java class that writes dead letters in Kafka."),
    long("group.streams.acceptable.recovery.lag", Text("10000"))
        .at_least(0)
        .internal()
        .doc("Lag up to which Kafka counts a warm-up task as caught up."),
    boolean("group.streams.assignor.offload.enable", Text("true"))
        .internal()
        .cluster_wide()
        .doc("Whether Kafka assigns the tasks of streams groups on another thread."),
    list("group.streams.assignors", Text("sticky"))
        .internal()
        .doc("Assignors that streams groups can choose in Kafka."),
    int("group.streams.max.warmup.replicas", Text("20"))
        .at_least(0)
        .internal()
        .doc("Most warm-up tasks that a streams group may ask Kafka for."),
    int("group.streams.min.task.offset.interval.ms", Text("15000"))
        .at_least(1)
        .internal()
        .doc("Shortest interval of task offsets that a streams group may ask Kafka for."),
    int("group.streams.num.warmup.replicas", Text("2"))
        .at_least(0)
        .internal()
        .doc("Warm-up tasks of a streams group in Kafka."),
    list("group.streams.rack.aware.assignment.tags", Text(""))
        .low()
        .internal()
        .doc("Client tags by which Kafka spreads standby tasks."),
    int("group.streams.task.offset.interval.ms", Text("60000"))
        .at_least(1)
        .internal()
        .doc("How often members report the offsets of their tasks to Kafka."),
    class("group.streams.topology.description.plugin.class", NULL)
        .internal()
        .doc("Java class that stores descriptions of topologies in Kafka."),
    boolean("sasl.oauthbearer.allow.unverified.audience", Text("false"))
        .internal()
        .doc("Whether Kafka accepts OAuth tokens with any audience."),
    boolean("sasl.oauthbearer.allow.unverified.issuer", Text("false"))
        .internal()
        .doc("Whether Kafka accepts OAuth tokens of any issuer."),
];
