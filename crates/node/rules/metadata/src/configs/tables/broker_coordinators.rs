//! Broker configs of groups, offsets, transactions and share groups.
//! Each row has the type, name, default, allowed values, importance, update mode and description.

use crate::configs::definition::*;

pub(crate) static ROWS: &[Definition] = &[
    int("add.partitions.to.txn.retry.backoff.max.ms", Text("100")).at_least(0).high().doc(
        "How long a leader retries a write while the producer's previous transaction is still ending.",
    ),
    int("add.partitions.to.txn.retry.backoff.ms", Text("20"))
        .at_least(1)
        .high()
        .doc("Backoff before a broker tries again to add a partition to a transaction."),
    int("group.consumer.assignment.interval.ms", Text("1000"))
        .at_least(0)
        .cluster_wide()
        .doc("Minimum time between two new assignments of a consumer group that does not set its own."),
    list("group.consumer.assignors", Text("uniform,range"))
        .items(&[], NOT_EMPTY)
        .doc("Assignors that consumer groups may use on the server; the first is the default. Java classes are \
              skipped with a warning."),
    int("group.consumer.heartbeat.interval.ms", Text("5000"))
        .at_least(1)
        .doc("How often members of a consumer group that does not set its own send heartbeats."),
    int("group.consumer.max.assignment.interval.ms", Text("15000"))
        .at_least(0)
        .doc("Largest consumer.assignment.interval.ms that a group can set."),
    int("group.consumer.max.heartbeat.interval.ms", Text("15000"))
        .at_least(1)
        .doc("Largest consumer.heartbeat.interval.ms that a group can set."),
    int("group.consumer.max.session.timeout.ms", Text("60000"))
        .at_least(1)
        .doc("Largest consumer.session.timeout.ms that a group can set."),
    int("group.consumer.max.size", Text("2147483647"))
        .at_least(1)
        .doc("Maximum number of members a consumer group may have."),
    string("group.consumer.migration.policy", Text("bidirectional"))
        .one_of_ignoring_case(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"])
        .doc(
            "Whether a group may go over between the classic and the consumer protocol while it has \
              members, and which way.",
        ),
    int("group.consumer.min.assignment.interval.ms", Text("0"))
        .at_least(0)
        .doc("Smallest consumer.assignment.interval.ms that a group can set."),
    int("group.consumer.min.heartbeat.interval.ms", Text("5000"))
        .at_least(1)
        .doc("Smallest consumer.heartbeat.interval.ms that a group can set."),
    int("group.consumer.min.session.timeout.ms", Text("45000"))
        .at_least(1)
        .doc("Smallest consumer.session.timeout.ms that a group can set."),
    int("group.consumer.regex.refresh.interval.ms", Text("600000"))
        .at_least(10000)
        .internal()
        .doc("How often the topics that match a consumer group's regular expressions are looked up again."),
    int("group.consumer.session.timeout.ms", Text("45000"))
        .at_least(1)
        .doc("Time without heartbeats after which a member is removed from a consumer group that does not set its own."),
    int("group.coordinator.append.linger.ms", Text("-1"))
        .at_least(-1)
        .doc("Time the group coordinator may gather writes before it appends them; -1 chooses by load."),
    int("group.coordinator.background.threads", Text("2")).at_least(1).high().doc(
        "Threads with which Kafka computes assignments. Has no effect here: barnabas.shards says \
              how many threads there are.",
    ),
    int("group.coordinator.cached.buffer.max.bytes", Text("1048588"))
        .at_least(524288)
        .cluster_wide()
        .doc("Largest write buffer that Kafka's group coordinator keeps for the next write."),
    list("group.coordinator.rebalance.protocols", Text("classic,consumer,streams"))
        .items(&["consumer", "classic", "share", "streams"], NOT_EMPTY)
        .doc("Group protocols that are switched on, including classic. Share groups follow share.version."),
    int("group.coordinator.threads", Text("4")).at_least(1).high().doc(
        "Threads of Kafka's group coordinator. Has no effect here: barnabas.shards says how many \
              threads there are.",
    ),
    int("group.initial.rebalance.delay.ms", Text("3000"))
        .doc("Time the first rebalance of an empty group waits for more members."),
    int("group.max.session.timeout.ms", Text("1800000"))
        .doc("Maximum session timeout that a member can request."),
    int("group.max.size", Text("2147483647")).at_least(1).doc("Maximum number of members a classic group may have."),
    int("group.min.session.timeout.ms", Text("6000")).doc("Minimum session timeout that a member can request."),
    int("group.share.assignment.interval.ms", Text("1000"))
        .at_least(0)
        .cluster_wide()
        .doc("Minimum time between two new assignments of a share group that does not set its own."),
    list("group.share.assignors", Text("simple"))
        .items(&[], NOT_EMPTY)
        .doc("The assignor of share groups. Only simple is supported."),
    int("group.share.delivery.count.limit", Text("5")).between(2, 10).doc(
        "How often a record is delivered by a share group that does not set its own limit before \
              the group gives up on it. While this is unset, a group without a dead letter queue retries for ever.",
    ),
    int("group.share.heartbeat.interval.ms", Text("5000"))
        .at_least(1)
        .doc("How often members of a share group that does not set its own send heartbeats."),
    int("group.share.initialize.retry.interval.ms", Text("30000"))
        .at_least(1)
        .low()
        .internal()
        .doc("Backoff before the state of a share group's new partition is set up again after a failure."),
    int("group.share.max.assignment.interval.ms", Text("15000"))
        .at_least(0)
        .doc("Largest share.assignment.interval.ms that a group can set."),
    int("group.share.max.delivery.count.limit", Text("10"))
        .between(5, 25)
        .doc("Largest share.delivery.count.limit that a group can set."),
    int("group.share.max.heartbeat.interval.ms", Text("15000"))
        .at_least(1)
        .doc("Largest share.heartbeat.interval.ms that a group can set."),
    int("group.share.max.partition.max.record.locks", Text("4000"))
        .between(2000, 10000)
        .doc("Largest share.partition.max.record.locks that a group can set."),
    int("group.share.max.record.lock.duration.ms", Text("60000"))
        .between(30000, 3600000)
        .doc("Largest share.record.lock.duration.ms that a group can set."),
    int("group.share.max.session.timeout.ms", Text("60000"))
        .at_least(1)
        .doc("Largest share.session.timeout.ms that a group can set."),
    int("group.share.max.share.sessions", Text("2000"))
        .at_least(1)
        .doc("Share sessions that a broker keeps at the same time."),
    int("group.share.max.size", Text("200")).between(1, 1000).doc("Maximum number of members a share group may have."),
    int("group.share.min.assignment.interval.ms", Text("0"))
        .at_least(0)
        .doc("Smallest share.assignment.interval.ms that a group can set."),
    int("group.share.min.delivery.count.limit", Text("2"))
        .between(2, 5)
        .doc("Smallest share.delivery.count.limit that a group can set."),
    int("group.share.min.heartbeat.interval.ms", Text("5000"))
        .at_least(1)
        .doc("Smallest share.heartbeat.interval.ms that a group can set."),
    int("group.share.min.partition.max.record.locks", Text("100"))
        .between(100, 2000)
        .doc("Smallest share.partition.max.record.locks that a group can set."),
    int("group.share.min.record.lock.duration.ms", Text("15000"))
        .between(1000, 30000)
        .doc("Smallest share.record.lock.duration.ms that a group can set."),
    int("group.share.min.session.timeout.ms", Text("45000"))
        .at_least(1)
        .doc("Smallest share.session.timeout.ms that a group can set."),
    int("group.share.partition.max.record.locks", Text("2000")).between(100, 10000).doc(
        "Records of one partition that a share group which does not set its own limit may have \
              in flight.",
    ),
    string(
        "group.share.persister.class.name",
        Text("org.apache.kafka.server.share.persister.DefaultStatePersister"),
    )
    .internal()
    .doc("Java class that keeps the state of share groups in Kafka."),
    int("group.share.record.lock.duration.ms", Text("30000"))
        .between(1000, 3600000)
        .doc("How long a record stays locked to a member of a share group that does not set its own time."),
    int("group.share.session.timeout.ms", Text("45000"))
        .at_least(1)
        .doc("Time without heartbeats after which a member is removed from a share group that does not set its own."),
    int("group.streams.assignment.interval.ms", Text("1000"))
        .at_least(0)
        .cluster_wide()
        .doc("Minimum time between two new assignments of a streams group that does not set its own."),
    int("group.streams.heartbeat.interval.ms", Text("5000"))
        .at_least(1)
        .doc("How often members of a streams group that does not set its own send heartbeats."),
    int("group.streams.initial.rebalance.delay.ms", Text("3000")).at_least(0).doc(
        "Time the first rebalance of a streams group that does not set its own waits for more \
              members.",
    ),
    int("group.streams.max.assignment.interval.ms", Text("15000"))
        .at_least(0)
        .doc("Largest streams.assignment.interval.ms that a group can set."),
    int("group.streams.max.heartbeat.interval.ms", Text("15000"))
        .at_least(1)
        .doc("Largest streams.heartbeat.interval.ms that a group can set."),
    int("group.streams.max.session.timeout.ms", Text("60000"))
        .at_least(1)
        .doc("Largest streams.session.timeout.ms that a group can set."),
    int("group.streams.max.size", Text("2147483647"))
        .at_least(1)
        .doc("Maximum number of members a streams group may have."),
    int("group.streams.max.standby.replicas", Text("2"))
        .at_least(0)
        .doc("Largest streams.num.standby.replicas that a group can set."),
    int("group.streams.min.assignment.interval.ms", Text("0"))
        .at_least(0)
        .doc("Smallest streams.assignment.interval.ms that a group can set."),
    int("group.streams.min.heartbeat.interval.ms", Text("5000"))
        .at_least(1)
        .doc("Smallest streams.heartbeat.interval.ms that a group can set."),
    int("group.streams.min.session.timeout.ms", Text("45000"))
        .at_least(1)
        .doc("Smallest streams.session.timeout.ms that a group can set."),
    int("group.streams.num.standby.replicas", Text("0"))
        .at_least(0)
        .doc("Standby copies of each stateful task of a streams group that does not set its own number."),
    int("group.streams.session.timeout.ms", Text("45000"))
        .at_least(1)
        .doc("Time without heartbeats after which a member is removed from a streams group that does not set its own."),
    int("offset.metadata.max.bytes", Text("4096"))
        .high()
        .doc("Largest metadata text stored with a committed offset."),
    int("offsets.commit.timeout.ms", Text("5000"))
        .at_least(1)
        .high()
        .doc("Maximum time a commit of offsets waits for the replicas of __consumer_offsets."),
    int("offsets.load.buffer.size", Text("5242880"))
        .at_least(1)
        .high()
        .doc("Bytes that Kafka reads at once when a coordinator takes over groups."),
    long("offsets.retention.check.interval.ms", Text("600000"))
        .at_least(1)
        .high()
        .doc("How often expired offsets are removed."),
    int("offsets.retention.minutes", Text("10080"))
        .at_least(1)
        .high()
        .doc("How long offsets of an empty group are kept. While this is unset, they also stay as long as their records."),
    int("offsets.topic.compression.codec", Text("0"))
        .high()
        .doc("Codec of the records in __consumer_offsets: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd."),
    int("offsets.topic.num.partitions", Text("50"))
        .at_least(1)
        .high()
        .doc("Partitions of the topic that holds committed offsets; never change it."),
    short("offsets.topic.replication.factor", Text("3"))
        .at_least(1)
        .high()
        .doc("Replicas of the topic that holds committed offsets."),
    int("offsets.topic.segment.bytes", Text("104857600"))
        .at_least(1)
        .high()
        .doc("Segment size of the topic that holds committed offsets."),
    int("producer.id.expiration.check.interval.ms", Text("600000"))
        .at_least(1)
        .low()
        .internal()
        .doc("How often the state of expired producers is removed."),
    int("producer.id.expiration.ms", Text("86400000"))
        .at_least(1)
        .low()
        .cluster_wide()
        .doc("How long an idle producer's state is kept."),
    int("producer.purgatory.purge.interval.requests", Text("1000")).doc(
        "How often Kafka clears finished Produce requests from memory. Here each goes as soon as \
              its response is sent.",
    ),
    int("share.coordinator.append.linger.ms", Text("-1"))
        .at_least(-1)
        .doc("Time the share coordinator may gather writes before it appends them; -1 chooses by load."),
    int("share.coordinator.cached.buffer.max.bytes", Text("1048588"))
        .at_least(524288)
        .cluster_wide()
        .doc("Largest write buffer that Kafka's share coordinator keeps for the next write."),
    int("share.coordinator.cold.partition.snapshot.interval.ms", Text("300000"))
        .at_least(1)
        .low()
        .internal()
        .doc(
            "How often the state of a share partition without changes is written whole, so that old \
              records can go.",
        ),
    int("share.coordinator.load.buffer.size", Text("5242880"))
        .at_least(1)
        .high()
        .doc("Bytes that Kafka reads at once when a share coordinator takes over partitions."),
    int("share.coordinator.snapshot.update.records.per.snapshot", Text("500"))
        .between(0, 500)
        .doc("Changes of a share partition's state after which it is written whole."),
    int("share.coordinator.state.topic.compression.codec", Text("0"))
        .high()
        .doc("Codec of the records in __share_group_state: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd."),
    short("share.coordinator.state.topic.min.isr", Text("2"))
        .at_least(1)
        .high()
        .doc("In-sync replicas the topic that holds share groups' state needs."),
    int("share.coordinator.state.topic.num.partitions", Text("50"))
        .at_least(1)
        .high()
        .doc("Partitions of the topic that holds share groups' state; never change it."),
    int("share.coordinator.state.topic.prune.interval.ms", Text("300000"))
        .at_least(1)
        .low()
        .internal()
        .doc("How often records of share groups' state that newer ones replace are deleted."),
    short("share.coordinator.state.topic.replication.factor", Text("3"))
        .at_least(1)
        .high()
        .doc("Replicas of the topic that holds share groups' state."),
    int("share.coordinator.state.topic.segment.bytes", Text("104857600"))
        .at_least(1)
        .high()
        .doc("Segment size of the topic that holds share groups' state."),
    int("share.coordinator.threads", Text("1")).at_least(1).doc(
        "Threads of Kafka's share coordinator. Has no effect here: barnabas.shards says how many \
              threads there are.",
    ),
    int("share.coordinator.write.timeout.ms", Text("5000"))
        .at_least(1)
        .high()
        .doc("Maximum time a write of share groups' state waits for the replicas."),
    int("share.fetch.purgatory.purge.interval.requests", Text("1000"))
        .doc("How often Kafka clears finished fetches of share groups from memory."),
    int("transaction.abort.timed.out.transaction.cleanup.interval.ms", Text("10000"))
        .at_least(1)
        .low()
        .doc("How often transactions past their timeout are found and aborted."),
    int("transaction.max.timeout.ms", Text("900000"))
        .at_least(1)
        .high()
        .doc("Maximum transaction timeout that a producer can request."),
    boolean("transaction.partition.verification.enable", Text("true")).low().cluster_wide().doc(
        "Whether a leader asks the coordinator if an older client has added the partition to its \
              transaction, before it appends the first record.",
    ),
    int("transaction.remove.expired.transaction.cleanup.interval.ms", Text("3600000"))
        .at_least(1)
        .low()
        .doc("How often expired transactional ids are removed."),
    int("transaction.state.log.load.buffer.size", Text("5242880"))
        .at_least(1)
        .high()
        .doc("Bytes that Kafka reads at once when a coordinator takes over transactions."),
    int("transaction.state.log.min.isr", Text("2"))
        .at_least(1)
        .high()
        .doc("In-sync replicas the transaction topic needs."),
    int("transaction.state.log.num.partitions", Text("50"))
        .at_least(1)
        .high()
        .doc("Partitions of the topic that holds transaction state; never change it."),
    short("transaction.state.log.replication.factor", Text("3"))
        .at_least(1)
        .high()
        .doc("Replicas of the topic that holds transaction state. With fewer brokers, transactional producers \
              wait, and the node logs why."),
    int("transaction.state.log.segment.bytes", Text("104857600"))
        .at_least(1)
        .high()
        .doc("Segment size of the topic that holds transaction state."),
    boolean("transaction.two.phase.commit.enable", Text("false"))
        .low()
        .doc("Allow transactions that an outside coordinator ends and that have no timeout."),
    int("transactional.id.expiration.ms", Text("604800000"))
        .at_least(1)
        .high()
        .doc("How long an idle transactional id is remembered."),
];
