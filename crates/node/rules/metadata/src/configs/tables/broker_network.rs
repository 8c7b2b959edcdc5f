//! Broker configs of listeners, sockets, requests, quotas and metrics.
//! Each row has the type, name, default, allowed values, importance, update mode and description.

use crate::configs::definition::*;

pub(crate) static ROWS: &[Definition] = &[
    list("advertised.listeners", NULL)
        .items(&[], NOT_EMPTY)
        .high()
        .doc("Addresses clients are told to connect to, where they differ from listeners."),
    int("background.threads", Text("10"))
        .at_least(1)
        .high()
        .cluster_wide()
        .doc("Threads of Kafka for work in the background. Has no effect here: see barnabas.shards."),
    string("broker.rack", NULL).doc("Rack of this broker, used to spread replicas."),
    class("client.quota.callback.class", NULL)
        .low()
        .doc("Java class that decides on clients' quotas in Kafka."),
    list("config.providers", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .low()
        .cluster_wide()
        .doc("Names of the providers that resolve ${provider:path:key} in values."),
    long("connections.max.idle.ms", Text("600000")).doc("Idle time after which a connection is closed."),
    list("early.start.listeners", NULL)
        .items(&[], EMPTY_ALLOWED)
        .high()
        .doc("Listeners that Kafka opens before its authorizer is ready; the controllers' if not given."),
    int("fetch.max.bytes", Text("57671680")).at_least(1024).doc("Maximum size of a fetch response."),
    string("inter.broker.listener.name", NULL).doc("Listener the brokers use among themselves."),
    int("kafka.metrics.polling.interval.secs", Text("10"))
        .at_least(1)
        .low()
        .doc("How often kafka.metrics.reporters are called in Kafka. Has no effect here."),
    list("kafka.metrics.reporters", Text("")).items(&[], EMPTY_ALLOWED).low().doc(
        "Java classes that report Kafka's older metrics. Has no effect here: see \
              barnabas.metrics.listener.",
    ),
    string(
        "listener.security.protocol.map",
        Text("SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"),
    )
    .low()
    .per_broker()
    .doc("Which security protocol each listener speaks."),
    list("listeners", Text("PLAINTEXT://:9092"))
        .items(&[], NOT_EMPTY)
        .high()
        .per_broker()
        .doc("Addresses this node listens on, as name://host:port."),
    int("max.connection.creation.rate", Text("2147483647")).at_least(0).cluster_wide().doc(
        "Maximum number of new connections per second. It delays other nodes too, unless they have their \
              own listener.",
    ),
    int("max.connections", Text("2147483647")).at_least(0).cluster_wide().doc(
        "Maximum number of clients' connections, including those in a handshake. Open files are a limit \
              too: about 75% of ulimit -Hn, or about half if that is 1,024.",
    ),
    int("max.connections.per.ip", Text("2147483647")).at_least(0).cluster_wide().doc(
        "Maximum number of connections from one address. An address whose limit is 0 is always refused.",
    ),
    string("max.connections.per.ip.overrides", Text(""))
        .cluster_wide()
        .doc("Exceptions to max.connections.per.ip, as host:number pairs."),
    int("max.incremental.fetch.session.cache.slots", Text("1000"))
        .at_least(0)
        .doc("Fetch sessions kept at the same time."),
    int("max.request.partition.size.limit", Text("2000"))
        .at_least(1)
        .doc("Maximum number of partitions in one DescribeTopicPartitions response."),
    list("metric.reporters", Text("org.apache.kafka.common.metrics.JmxReporter"))
        .items(&[], EMPTY_ALLOWED)
        .low()
        .cluster_wide()
        .doc("Java classes that report Kafka's metrics. Has no effect here: see barnabas.metrics.listener."),
    int("metrics.num.samples", Text("2"))
        .at_least(1)
        .low()
        .doc("Samples over which Kafka computes its rates. Has no effect here: /metrics gives totals."),
    string("metrics.recording.level", Text("INFO"))
        .low()
        .doc("Which of its metrics Kafka records. Has no effect here: all are kept."),
    long("metrics.sample.window.ms", Text("30000"))
        .at_least(1)
        .low()
        .doc("Length of one sample of Kafka's rates. Has no effect here: /metrics gives totals."),
    int("num.io.threads", Text("8"))
        .at_least(1)
        .high()
        .cluster_wide()
        .doc("Threads of Kafka that process requests. Has no effect here: see barnabas.shards."),
    int("num.network.threads", Text("3"))
        .at_least(1)
        .high()
        .cluster_wide()
        .doc("Threads of Kafka that read and write connections. Has no effect here: see barnabas.shards."),
    long("queued.max.request.bytes", Text("-1"))
        .doc("Takes the place of barnabas.request.memory.max.bytes if it is positive and that is not set."),
    int("queued.max.requests", Text("500"))
        .at_least(1)
        .high()
        .doc("Requests waiting to be processed before reading stops."),
    int("quota.window.num", Text("11"))
        .at_least(1)
        .low()
        .doc("Samples over which a client's rate is measured for its quota."),
    int("quota.window.size.seconds", Text("1"))
        .at_least(1)
        .low()
        .doc("Length of one sample of a client's rate."),
    string("replica.selector.class", NULL).doc(
        "How a consumer finds the replica to read from: Kafka's RackAwareReplicaSelector names one \
              in its rack; unset is the leader.",
    ),
    int("request.timeout.ms", Text("30000")).high().doc("Time a request of this node to another may take."),
    long("socket.connection.setup.timeout.max.ms", Text("30000"))
        .doc("Maximum time to wait for a new connection to another node after several have failed."),
    long("socket.connection.setup.timeout.ms", Text("10000"))
        .doc("Time to wait for a new connection to another node."),
    int("socket.listen.backlog.size", Text("50"))
        .at_least(1)
        .doc("Length of the queue of connections not yet accepted."),
    int("socket.receive.buffer.bytes", Text("102400"))
        .high()
        .doc("Receive buffer of sockets; -1 leaves it to the system."),
    int("socket.request.max.bytes", Text("104857600"))
        .at_least(1)
        .high()
        .doc("Largest request; a longer one closes the connection."),
    int("socket.send.buffer.bytes", Text("102400"))
        .high()
        .doc("Send buffer of sockets; -1 leaves it to the system."),
    int("telemetry.max.bytes", Text("1048576"))
        .at_least(1)
        .low()
        .doc("Largest push of metrics that a client may send, after compression."),
];
