//! Broker configs that are not in Kafka's table: quotas that can only be set at run time, settings of the
//! authorizer, and Barnabas' own settings (`barnabas.`).

use crate::configs::definition::*;

pub(crate) static ROWS: &[Definition] = &[
    string("super.users", NULL)
        .internal()
        .doc("Principals that are always authorized, separated by semicolons."),
    boolean("allow.everyone.if.no.acl.found", Text("false"))
        .internal()
        .doc("Allow every client all operations on a resource that has no ACL."),
    string("barnabas.defaults", Text("safe"))
        .one_of(&["safe", "kafka"])
        .cluster_wide()
        .doc("What the settings for syncs, replicas and retention mean while they are unset. With safe, every record is \
              synced before its acknowledgement, and three brokers keep three copies. With kafka, they have Kafka's defaults."),
    int("barnabas.shards", Text("0"))
        .at_least(0)
        .doc("Number of shards, which own partitions and connections; 0 means one for each core. Shards share \
              threads until the load needs more. It can change at any restart, because the files on disk do \
              not depend on it."),
    long("barnabas.request.memory.max.bytes", Text("268435456"))
        .at_least(1 << 20)
        .doc("Maximum memory for Produce requests, which hold it until they are written to the log, not while they wait \
              for followers. When it is full, producers are read one at a time, and a connection whose request makes no \
              progress is closed. All other requests share a reserve of 32 MiB."),
    long("barnabas.remote.cache.bytes", NULL)
        .at_least(1024)
        .doc("Memory of each shard for records that were downloaded from tiered storage. It is used only while they are \
              read. If it is not set, the shards that read share 256 MiB."),
    long("barnabas.remote.request.timeout.ms", Text("30000"))
        .at_least(1)
        .doc("How long a call to the object store may go without progress. Each 2 MiB of data add one second."),
    long("barnabas.login.timeout.ms", Text("30000"))
        .at_least(1)
        .doc("How long a new connection may take for its TLS handshake, and again for SASL authentication."),
    long("barnabas.broker.probe.timeout.ms", Text("100"))
        .at_least(0)
        .doc("How long the controller tries to reconnect to a broker whose connection was closed, before it fences the \
              broker. If the broker refuses the connection, it is fenced immediately. This only applies to brokers that \
              the controller has reached before. 0 disables it, and the session timeout decides."),
    long("barnabas.early.fencing.timeout.ms", Text("1000"))
        .between(0, 600_000)
        .doc("How long a node may be silent before other replicas and voters take over from it. A stalled node gets \
              one and a half times as long. 0 turns off all handling of silent, stalled, slow and full nodes, and the \
              session timeout decides."),
    boolean("barnabas.isolated.leader.fencing.enable", Text("true"))
        .doc("Whether a leader refuses writes and makes its clients ask other brokers when it has heard from neither a \
              controller nor a follower for broker.session.timeout.ms. With false it keeps leading, as in Kafka."),
    long("barnabas.unclean.recovery.timeout.ms", Text("60000"))
        .at_least(0)
        .doc("How long the controller waits for missing replicas of a partition that has no replica known to be \
              complete, before it elects the most complete of the others. The time starts again when a replica returns."),
    string("barnabas.balancer.mode", NULL)
        .one_of(&["off", "scaling", "continuous"])
        .cluster_wide()
        .doc("When replicas move without a command: never (off), when a broker joins (scaling), or also whenever the \
              cluster is uneven (continuous). The default is scaling in a new cluster, and off in one that Kafka or a \
              release without the balancer has created."),
    long("barnabas.balancer.bytes.per.second", Text("52428800"))
        .at_least(1024)
        .cluster_wide()
        .doc("The highest rate at which one broker copies replicas for the balancer, in addition to their new records. \
              The rate falls to as little as a sixteenth while replicas lag or brokers are slow."),
    int("barnabas.balancer.moves.per.broker", Text("4"))
        .between(1, 1000)
        .cluster_wide()
        .doc("How many partitions one broker sends or receives for the balancer at a time. Ten below 8 MiB count as one."),
    int("barnabas.balancer.disk.max.percent", Text("85"))
        .between(1, 100)
        .cluster_wide()
        .doc("Balancing moves replicas away from a disk that is fuller than this, and fills none beyond it. Removing a \
              broker and raising a replication factor may fill disks up to 95 percent."),
    long("barnabas.balancer.join.delay.ms", Text("15000"))
        .at_least(0)
        .cluster_wide()
        .doc("How long the balancer waits for more brokers after one has joined, so that replicas move only once."),
    long("barnabas.balancer.interval.ms", Text("300000"))
        .at_least(1000)
        .cluster_wide()
        .doc("How often continuous balancing checks the cluster."),
    long("barnabas.balancer.broker.gone.ms", Text("-1"))
        .at_least(-1)
        .cluster_wide()
        .doc("How long a broker may be down before other brokers get its replicas, in any mode; -1 means never. Nothing is \
              replaced while more than a third of the brokers are down. The time starts again with a new active controller."),
    boolean("barnabas.format.on.start", Text("true"))
        .doc("Whether a node that is its only controller formats empty log directories. With false, the node \
              does not start with empty log directories, because their disks may not be mounted; use \
              kafka-storage to format a new node. Set it to false in production."),
    long("barnabas.truncated.retention.ms", Text("259200000"))
        .at_least(0)
        .doc("How long a replica keeps truncated records that may have been acknowledged, for example after an unclean \
              election. With 0 it keeps none."),
    long("barnabas.truncated.retention.bytes", Text("10737418240"))
        .at_least(0)
        .doc("The most truncated records that a replica keeps for one partition. The oldest files go first, also when \
              the disk is nearly full."),
    string("barnabas.metrics.listener", Text(""))
        .doc("Address at which metrics and health checks are served, as host:port; empty disables them."),
    string("barnabas.metrics.security", Text(""))
        .doc("Name of a listener whose TLS and authentication the metrics endpoint uses; none serves plain HTTP without authentication. So does an empty value, unless the node has an authorizer and the endpoint is open to the network: it then refuses scrapes."),
    long("barnabas.log.journal.max.bytes", Text("268435456"))
        .at_least(0)
        .doc("Largest size of the journal in each log directory, through which partitions with flush.messages=1 share \
              their syncs. It takes at least 64 KiB, and at most a twentieth of the volume. 0 turns it off."),
    long("barnabas.log.scan.bytes.per.second", Text("8388608"))
        .at_least(0)
        .doc("Bytes per second with which the node reads its logs in the background to find damage; 0 turns that off. \
              Each shard has an equal part."),
    long("barnabas.log.scan.interval.ms", Text("604800000"))
        .at_least(1000)
        .doc("Time after which the background scan reads a log again."),
    boolean("barnabas.metrics.kafka.exporter.names", Text("true"))
        .doc("Whether the node also serves the metrics of kafka_exporter. Set it to false if you run that exporter, or sums \
              count everything twice."),
    string("barnabas.console.listener", Text(""))
        .doc("Address of the web console and the REST API, as host:port. auto means 127.0.0.1:8080 or the next free port; \
              empty disables them."),
    string("barnabas.console.security", Text(""))
        .doc("Name of the listener at which the console authenticates as its user, and whose TLS it gets. \
              Empty means the first listener for clients with SASL and TLS, or else the first with SASL, or \
              else the first with TLS, or else the first."),
    string("barnabas.console.client.file", Text(""))
        .doc("File with client properties for the console's connections to the brokers, such as a trust store."),
    list("barnabas.console.hosts", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("Further host names under which the console may be reached without TLS, such as that of a load balancer."),
    list("barnabas.console.peers", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("URLs of the other nodes' consoles, to which requests for their consumer instances are passed. If this is \
              empty, they follow from the other nodes' settings."),
    list("barnabas.console.connect.url", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("URLs of the Connect workers that the console shows. The default is the node's own Connect."),
    list("barnabas.console.connect.java.url", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("URLs of a second group of Connect workers, such as Kafka's Java workers, whose connectors the console \
              shows too."),
    boolean("barnabas.console.read.only", Text("false"))
        .doc("Whether the console and the REST API refuse all changes, whatever the ACLs allow."),
    boolean("barnabas.console.history", Text("true"))
        .doc("Whether a node with a console takes a sample each minute for the charts."),
    string("barnabas.schema.registry.listener", Text(""))
        .doc("Address of this node's schema registry, as host:port. auto means 127.0.0.1:8081 or the next free port; empty \
              disables it."),
    string("barnabas.schema.registry.file", Text(""))
        .doc("File with further properties of this node's schema registry, as for Confluent's."),
    long("barnabas.console.memory.max.bytes", NULL)
        .at_least(16 << 20)
        .doc("Memory at which the process of the console is restarted. The default is half of the machine's memory."),
    long("barnabas.schema.registry.memory.max.bytes", NULL)
        .at_least(16 << 20)
        .doc("Memory at which the process of the schema registry is restarted. The default is half of the machine's \
              memory."),
    long("barnabas.connect.memory.max.bytes", NULL)
        .at_least(16 << 20)
        .doc("Memory at which the process of Kafka Connect is restarted. The default is three quarters of the machine's \
              memory."),
    long("barnabas.backup.interval.ms", Text("300000"))
        .between(100, 31_536_000_000)
        .doc("Time from one backup to the next."),
    long("barnabas.backup.retention.ms", Text("604800000"))
        .at_least(1000)
        .doc("How far back a cluster can be restored. The newest complete backup never expires."),
    password("barnabas.backup.encryption.key", NULL)
        .doc("32 random bytes in Base64, with which backups are encrypted. A restore is impossible without it."),
    list("barnabas.backup.exclude.topics", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("Topics whose records are left out of backups, in which * matches any characters."),
    list("barnabas.backup.offsets.topics", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("Offsets topics of Connect workers outside the nodes, and of single connectors. Backups save them first."),
    list("barnabas.backup.schemas.topics", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("Topics of schema registries outside the nodes, besides _schemas. Backups save them last."),
    long("barnabas.backup.memory.max.bytes", NULL)
        .at_least(16 << 20)
        .doc("Memory at which the process that makes backups is restarted. The default is half of the machine's memory."),
    long("barnabas.mirror.memory.max.bytes", NULL)
        .at_least(16 << 20)
        .doc("Memory at which the process of the mirrors is restarted. The default is half of the machine's memory."),
    string("barnabas.alerts.file", Text(""))
        .doc("File with the rules and the receivers of alerts; empty disables them."),
    string("barnabas.audit.file", Text(""))
        .doc("File to which authentications, denials and metadata changes are written as JSON lines; empty disables it."),
    long("barnabas.audit.file.max.bytes", Text("104857600"))
        .at_least(1024)
        .doc("Size at which the audit file is renamed and a new one begins."),
    int("barnabas.audit.file.backups", Text("10"))
        .between(1, 1000)
        .doc("Number of full audit files that are kept."),
    string("barnabas.audit.topic", Text(""))
        .doc("Topic to which authentications, denials and metadata changes are written as JSON lines; empty disables it."),
    list("barnabas.audit.topic.bootstrap.servers", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("Inter-broker listeners, as host:port, through which the audit topic is written. A broker uses its own if \
              this is empty."),
    list("barnabas.policy.topic.names", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("Allowed names of new topics, in which * matches any characters; empty allows all names."),
    int("barnabas.policy.topic.partitions.min", Text("1"))
        .at_least(1)
        .doc("Minimum number of partitions that a topic may be created with."),
    int("barnabas.policy.topic.partitions.max", Text("2147483647"))
        .at_least(1)
        .doc("Maximum number of partitions that a topic may be created with or grow to."),
    int("barnabas.policy.topic.replicas.min", Text("1"))
        .at_least(1)
        .doc("Minimum number of replicas that a topic may be created with."),
    int("barnabas.policy.topic.replicas.max", Text("32767"))
        .at_least(1)
        .doc("Maximum number of replicas that a topic may be created with."),
    list("barnabas.policy.topic.configs", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("Allowed values of topic configs: rules like retention.ms=3600000..604800000 or cleanup.policy=delete|compact, \
              separated by commas."),
];

/// The byte rates of replication quotas. They can only be set at run time, not in the configuration file.
pub(crate) static QUOTAS: &[Definition] = &[
    long("leader.replication.throttled.rate", Text("9223372036854775807"))
        .at_least(0)
        .cluster_wide()
        .doc("Bytes per second that throttled leader replicas may send."),
    long("follower.replication.throttled.rate", Text("9223372036854775807"))
        .at_least(0)
        .cluster_wide()
        .doc("Bytes per second that throttled follower replicas may fetch."),
    long("replica.alter.log.dirs.io.max.bytes.per.second", Text("9223372036854775807"))
        .at_least(0)
        .cluster_wide()
        .doc("Bytes per second that may move between log directories."),
];
