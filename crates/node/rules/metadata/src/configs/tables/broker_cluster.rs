//! Broker configs of roles, quorum, metadata log and replication.
//! Each row has the type, name, default, allowed values, importance, update mode and description.

use crate::configs::definition::*;

pub(crate) static ROWS: &[Definition] = &[
    int("alter.log.dirs.replication.quota.window.num", Text("11"))
        .at_least(1)
        .low()
        .doc("Samples over which the rate of moves between log directories is measured."),
    int("alter.log.dirs.replication.quota.window.size.seconds", Text("1"))
        .at_least(1)
        .low()
        .doc("Length of one sample of the rate of moves between log directories."),
    boolean("auto.leader.rebalance.enable", Text("true"))
        .high()
        .doc("Periodically give leadership back to the preferred replicas."),
    int("broker.heartbeat.interval.ms", Text("2000")).doc(
        "How often a broker sends heartbeats to the controller; if unset, at most 2/9 of broker.session.timeout.ms.",
    ),
    int("broker.id", Text("-1")).high().doc("Old name of node.id."),
    int("broker.session.timeout.ms", Text("9000")).doc("Time without heartbeats after which the controller fences a broker."),
    boolean("controlled.shutdown.enable", Text("true")).doc("Move leadership to other brokers before a shutdown."),
    list("controller.listener.names", REQUIRED)
        .items(&[], NOT_EMPTY)
        .high()
        .doc("Listeners that the controller serves; brokers use the first."),
    long("controller.performance.always.log.threshold.ms", Text("2000"))
        .at_least(0)
        .internal()
        .doc("Kafka logs controller events that take longer than this. Has no effect here."),
    long("controller.performance.sample.period.ms", Text("60000"))
        .at_least(100)
        .internal()
        .doc("How often Kafka logs how long controller events take. Has no effect here."),
    int("controller.quorum.append.linger.ms", Text("25")).at_least(0).doc(
        "Time Kafka's active controller gathers records before it writes them. Here they are never \
              held back.",
    ),
    boolean("controller.quorum.auto.join.enable", Text("false"))
        .low()
        .doc("Let this controller add itself to the voters."),
    list("controller.quorum.bootstrap.servers", Text(""))
        .bootstrap_servers()
        .high()
        .doc("Where to find the controllers, as host:port pairs."),
    int("controller.quorum.election.backoff.max.ms", Text("1000"))
        .at_least(0)
        .high()
        .doc("Maximum random backoff of a candidate before it requests votes again."),
    int("controller.quorum.election.timeout.ms", Text("1000"))
        .at_least(0)
        .high()
        .doc("Time a candidate waits for votes before it retries."),
    int("controller.quorum.fetch.max.bytes", Text("1048576"))
        .at_least(1)
        .low()
        .doc("Maximum size of metadata records in one response to a follower of the active controller."),
    int("controller.quorum.fetch.snapshot.max.bytes", Text("1048576"))
        .at_least(1)
        .low()
        .doc("Maximum size of a metadata snapshot in one response to a node that fetches it."),
    int("controller.quorum.fetch.timeout.ms", Text("2000"))
        .at_least(0)
        .high()
        .doc("Time without a response from the leader after which an election starts."),
    int("controller.quorum.request.timeout.ms", Text("2000"))
        .at_least(0)
        .doc("Time after which a request between controllers has failed."),
    int("controller.quorum.retry.backoff.ms", Text("20"))
        .at_least(0)
        .low()
        .doc("Backoff before a failed request among the controllers is sent again."),
    list("controller.quorum.voters", Text(""))
        .quorum_voters()
        .high()
        .doc("The fixed set of voters, as id@host:port."),
    int("controller.quota.window.num", Text("11"))
        .at_least(1)
        .low()
        .doc("Samples over which a client's rate of created and deleted partitions is measured."),
    int("controller.quota.window.size.seconds", Text("1"))
        .at_least(1)
        .low()
        .doc("Length of one sample of a client's rate of created and deleted partitions."),
    int("controller.socket.timeout.ms", Text("30000"))
        .doc("Left over from older Kafka versions. Has no effect."),
    int("delete.records.purgatory.purge.interval.requests", Text("1")).doc(
        "How often Kafka clears finished DeleteRecords requests from memory. Here each goes as \
              soon as its response is sent.",
    ),
    int("fetch.purgatory.purge.interval.requests", Text("1000")).doc(
        "How often Kafka clears finished Fetch requests from memory. Here each goes as soon as its response \
              is sent.",
    ),
    int("initial.broker.registration.timeout.ms", Text("60000"))
        .doc("Time a broker tries to register before it stops."),
    int("internal.metadata.log.segment.bytes", NULL).low().internal().doc(
        "Segment size of the metadata log, below the least that metadata.log.segment.bytes takes; \
              for tests.",
    ),
    int("internal.metadata.max.batch.size.in.bytes", Text("8388608"))
        .low()
        .internal()
        .doc("Largest batch of records that Kafka's active controller writes at once."),
    long("leader.imbalance.check.interval.seconds", Text("300"))
        .at_least(1)
        .high()
        .doc("How often leadership is given back to the preferred replicas."),
    string("metadata.log.dir", NULL)
        .high()
        .doc("Directory of the metadata log; the first log directory if unset."),
    long("metadata.log.max.record.bytes.between.snapshots", Text("20971520"))
        .at_least(1)
        .high()
        .doc("Bytes of metadata records after which a snapshot is written."),
    long("metadata.log.max.snapshot.interval.ms", Text("3600000"))
        .at_least(0)
        .high()
        .doc("Maximum time between two snapshots when there are new records."),
    int("metadata.log.segment.bytes", Text("1073741824"))
        .at_least(8388608)
        .high()
        .doc("Size at which the metadata log starts a new segment."),
    long("metadata.log.segment.ms", Text("604800000"))
        .high()
        .doc("Age at which the metadata log starts a new segment, even if the current one is not full."),
    int("metadata.max.idle.interval.ms", Text("500"))
        .at_least(0)
        .low()
        .doc("How often the active controller writes a no-op record; 0 is never."),
    long("metadata.max.retention.bytes", Text("104857600")).high().doc(
        "Bytes of metadata log and snapshots that are kept; older ones go once a newer snapshot \
              covers them.",
    ),
    long("metadata.max.retention.ms", Text("604800000"))
        .high()
        .doc("Age from which metadata log and snapshots may go once a newer snapshot covers them."),
    int("node.id", REQUIRED).at_least(0).high().doc("Id of this node, unique in the cluster."),
    int("num.replica.alter.log.dirs.threads", NULL).high().doc(
        "Threads with which Kafka moves replicas between log directories. Here the shards that own \
              the replicas do it.",
    ),
    int("num.replica.fetchers", Text("1"))
        .at_least(1)
        .high()
        .cluster_wide()
        .doc("Number of fetchers for each source broker."),
    list("process.roles", REQUIRED)
        .items(&["broker", "controller"], NOT_EMPTY)
        .high()
        .doc("What this node is: broker, controller, or both."),
    int("replica.fetch.backoff.ms", Text("1000"))
        .at_least(0)
        .doc("Backoff before a follower fetches a partition again after an error."),
    int("replica.fetch.max.bytes", Text("1048576"))
        .at_least(0)
        .doc("Maximum number of bytes that a follower fetches from each partition."),
    int("replica.fetch.min.bytes", Text("1")).high().doc("Minimum number of bytes in a response to a follower."),
    int("replica.fetch.response.max.bytes", Text("10485760"))
        .at_least(0)
        .doc("Maximum size of one response to a follower."),
    int("replica.fetch.wait.max.ms", Text("500")).high().doc("Maximum time a follower's fetch waits."),
    long("replica.high.watermark.checkpoint.interval.ms", Text("5000"))
        .high()
        .doc("How often the partitions' high watermarks are saved to disk."),
    long("replica.lag.time.max.ms", Text("30000"))
        .high()
        .doc("Time a follower may lag before it leaves the in-sync set."),
    int("replica.socket.receive.buffer.bytes", Text("65536"))
        .high()
        .doc("Receive buffer of the connections on which followers fetch; -1 leaves it to the system."),
    int("replica.socket.timeout.ms", Text("30000")).high().doc(
        "Time without a response after which a follower closes its connection to a leader and connects \
              again.",
    ),
    int("replication.quota.window.num", Text("11"))
        .at_least(1)
        .low()
        .doc("Samples over which the rate of throttled replication is measured."),
    int("replication.quota.window.size.seconds", Text("1"))
        .at_least(1)
        .low()
        .doc("Length of one sample of the rate of throttled replication."),
    long("server.max.startup.time.ms", Text("9223372036854775807"))
        .at_least(0)
        .internal()
        .doc("Maximum time a Kafka node may take to start before it gives up."),
    long("unclean.leader.election.interval.ms", Text("300000"))
        .at_least(1)
        .internal()
        .doc("How often an unclean election is tried for partitions without a leader."),
    boolean("unstable.api.versions.enable", Text("false"))
        .high()
        .internal()
        .doc("Offer versions of requests that Kafka has not released yet; for tests."),
    boolean("unstable.feature.versions.enable", Text("false")).high().internal().doc(
        "Offer levels of features, metadata.version among them, that Kafka has not released yet; \
              for tests.",
    ),
];
