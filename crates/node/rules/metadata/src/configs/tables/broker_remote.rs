//! Broker configs of tiered storage.
//! Each row has the type, name, default, allowed values, importance, update mode and description.

use crate::configs::definition::*;

pub(crate) static ROWS: &[Definition] = &[
    boolean("follower.fetch.last.tiered.offset.enable", Text("false")).cluster_wide().doc(
        "Whether a new replica skips the uploaded segments even if the leader has the whole log on its \
              disk.",
    ),
    int("remote.fetch.max.wait.ms", Text("500"))
        .at_least(1)
        .cluster_wide()
        .doc("Maximum time a fetch waits for remote storage."),
    long("remote.list.offsets.request.timeout.ms", Text("30000")).at_least(1).cluster_wide().doc(
        "Maximum time a lookup by time may take in remote storage, unless the request has its own \
              timeout.",
    ),
    long("remote.log.index.file.cache.total.size.bytes", Text("1073741824"))
        .at_least(1)
        .low()
        .cluster_wide()
        .doc("Disk space for local copies of remote segments' indexes."),
    long("remote.log.index.file.cache.ttl.ms", Text("900000"))
        .at_least(-1)
        .low()
        .internal()
        .doc("How long an unused local copy of a remote index is kept."),
    int("remote.log.manager.copier.thread.pool.size", Text("10"))
        .at_least(1)
        .cluster_wide()
        .doc("Concurrent uploads of a broker."),
    long("remote.log.manager.copy.max.bytes.per.second", Text("9223372036854775807"))
        .at_least(1)
        .cluster_wide()
        .doc("Average rate of a broker's uploads. It is checked before each segment."),
    int("remote.log.manager.copy.quota.window.num", Text("11"))
        .at_least(1)
        .doc("Samples over which the rate of copies to remote storage is measured."),
    int("remote.log.manager.copy.quota.window.size.seconds", Text("1"))
        .at_least(1)
        .doc("Length of one sample of the rate of copies to remote storage."),
    int("remote.log.manager.expiration.thread.pool.size", Text("10"))
        .at_least(1)
        .cluster_wide()
        .doc("Concurrent deletions of a broker in remote storage."),
    long("remote.log.manager.fetch.max.bytes.per.second", Text("9223372036854775807"))
        .at_least(1)
        .cluster_wide()
        .doc("Average rate of a broker's downloads. It is checked before each block."),
    int("remote.log.manager.fetch.quota.window.num", Text("11"))
        .at_least(1)
        .doc("Samples over which the rate of reads from remote storage is measured."),
    int("remote.log.manager.fetch.quota.window.size.seconds", Text("1"))
        .at_least(1)
        .doc("Length of one sample of the rate of reads from remote storage."),
    int("remote.log.manager.follower.thread.pool.size", Text("2"))
        .at_least(1)
        .cluster_wide()
        .doc("Threads that follow what leaders have copied to remote storage."),
    long("remote.log.manager.task.interval.ms", Text("30000")).at_least(1).low().doc(
        "How often a leader checks the remote retention and the copy lag, and followers learn what is \
              uploaded.",
    ),
    long("remote.log.manager.task.retry.backoff.max.ms", Text("30000"))
        .at_least(1)
        .low()
        .internal()
        .doc("Maximum backoff before failed work on remote storage is tried again."),
    long("remote.log.manager.task.retry.backoff.ms", Text("500"))
        .at_least(1)
        .low()
        .internal()
        .doc("Initial backoff before failed work on remote storage is tried again; it doubles each time."),
    double("remote.log.manager.task.retry.jitter", Text("0.2"))
        .between_doubles("0", "0.5")
        .low()
        .internal()
        .doc("Jitter of the backoff after failed work on remote storage, as a fraction."),
    int("remote.log.manager.thread.pool.size", Text("2"))
        .at_least(1)
        .doc("Threads for work on remote storage that has no setting of its own."),
    int("remote.log.metadata.custom.metadata.max.bytes", Text("128"))
        .at_least(0)
        .low()
        .doc("Maximum number of bytes that a storage plug-in may keep with a remote segment."),
    string(
        "remote.log.metadata.manager.class.name",
        Text("org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager"),
    )
    .non_empty()
    .doc("Java class that keeps the list of remote segments in Kafka. Only the default is accepted."),
    string("remote.log.metadata.manager.class.path", NULL)
        .doc("Where Kafka finds that class and what it needs."),
    string("remote.log.metadata.manager.impl.prefix", Text("rlmm.config."))
        .non_empty()
        .doc("Prefix of the settings that are passed to the remote log metadata manager."),
    string("remote.log.metadata.manager.listener.name", NULL)
        .non_empty()
        .doc("Listener of the brokers through which the list of remote segments is read and written."),
    int("remote.log.reader.max.pending.tasks", Text("100"))
        .at_least(1)
        .doc("Reads of remote storage that may wait; more are refused."),
    int("remote.log.reader.threads", Text("10")).at_least(1).cluster_wide().doc(
        "Concurrent downloads of each shard. A sequential reader has up to eight blocks downloaded ahead. \
              A block has 4 MiB, or a sixteenth of barnabas.remote.cache.bytes if that is less.",
    ),
    string("remote.log.storage.manager.class.name", NULL)
        .non_empty()
        .doc("Java class that reaches the remote storage in Kafka. Only that of Aiven's plugin is accepted."),
    string("remote.log.storage.manager.class.path", NULL)
        .doc("Where Kafka finds that class and what it needs."),
    string("remote.log.storage.manager.impl.prefix", Text("rsm.config."))
        .non_empty()
        .doc("Prefix of the settings that are passed to the remote storage."),
    boolean("remote.log.storage.system.enable", Text("false"))
        .doc("Switch tiered storage on for this broker."),
];
