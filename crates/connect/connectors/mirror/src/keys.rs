//! The keys of the three connectors. MirrorMaker gives each connector of a flow the same config, so each accepts the keys
//! of the other two.

use connect_api::{ConfigDef, ConfigError, ConfigValue, Key};

use crate::flow::AnyOf;

pub const IDENTITY_POLICY: &str = "org.apache.kafka.connect.mirror.IdentityReplicationPolicy";
const DEFAULT_POLICY: &str = "org.apache.kafka.connect.mirror.DefaultReplicationPolicy";
const NO_JAVA: &str = "A Java class cannot be loaded. Use the lists of regular expressions.";
const NOT_COPIED: &str = "follower.replication.throttled.replicas, leader.replication.throttled.replicas, \
    message.timestamp.difference.max.ms, log.message.timestamp.before.max.ms, log.message.timestamp.after.max.ms, \
    message.timestamp.type, unclean.leader.election.enable, min.insync.replicas";

pub fn of_source() -> ConfigDef {
    with_others(source(topics(common())))
}

pub fn of_checkpoint() -> ConfigDef {
    with_others(checkpoint(topics(common())))
}

pub fn of_heartbeat() -> ConfigDef {
    with_others(heartbeat(common()))
}

pub fn of_all() -> ConfigDef {
    heartbeat(checkpoint(source(topics(common()))))
}

/// The names of all keys, also of the refused ones.
pub fn names() -> Vec<String> {
    let all = of_all();
    let refused = all.refusals().iter().map(|refusal| refusal.pattern.clone());
    all.keys().iter().map(|key| key.name.clone()).chain(refused).collect()
}

fn with_others(mut own: ConfigDef) -> ConfigDef {
    for key in of_all().keys() {
        if own.get(&key.name).is_none() {
            own = own.pattern(&key.name, "Another connector of the flow uses it.");
        }
    }
    own
}

fn switch(name: &'static str, default: bool, doc: &str) -> Key {
    Key::boolean(name).default(default).low().doc(doc)
}

fn seconds(name: &'static str, default: i64) -> Key {
    Key::long(name)
        .default(default)
        .low()
        .doc("How often. A negative number means never, and 0 means ten times per second.")
}

fn factor(name: &'static str, topic: &str) -> Key {
    Key::short(name)
        .default(3)
        .low()
        .doc(format!("The replicas of the topic of {topic}. -1 is the broker's default."))
}

fn patterns(name: &'static str, default: &str, doc: &str) -> Key {
    Key::list(name).default(default).items(&[], true).high().doc(doc).validator(|name, value| {
        let Some(value) = value else { return Ok(()) };
        let compiled = AnyOf::new(value.as_list().unwrap_or_default());
        compiled.map(drop).map_err(|error| ConfigError::invalid(name, value.text(), error))
    })
}

fn known_policy(name: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
    match value.and_then(ConfigValue::as_str) {
        None | Some(DEFAULT_POLICY | IDENTITY_POLICY) => Ok(()),
        Some(class) => {
            Err(ConfigError::invalid(name, class, format!("Use {DEFAULT_POLICY} or {IDENTITY_POLICY}.")))
        }
    }
}

fn common() -> ConfigDef {
    let policy = Key::class("replication.policy.class").default(DEFAULT_POLICY).low().validator(known_policy);
    let mut keys = ConfigDef::new()
        .key(switch("enabled", true, "Whether topics and checkpoints are copied. Heartbeats are written regardless."))
        .key(Key::string("source.cluster.alias").high().doc("The name of the cluster that is read."))
        .key(Key::string("target.cluster.alias").default("target").high().doc("The name of the cluster that is written."))
        .key(Key::long("admin.timeout.ms").default(60_000).at_least(1).low().doc("How long one refresh or sync may take."))
        .key(policy.recommend([DEFAULT_POLICY, IDENTITY_POLICY]).doc(
            "The default puts the source's alias before the name of a copy. `IdentityReplicationPolicy` keeps the name.",
        ))
        .key(Key::string("replication.policy.separator").default(".").non_empty().low().doc("The separator between the alias and the name."))
        .key(switch(
            "replication.policy.internal.topic.separator.enabled",
            true,
            "Whether the names of internal topics have the separator too, and not a dot.",
        ))
        .pattern("source.cluster.*", "`bootstrap.servers`, `security.protocol`, `ssl.*` and `sasl.*` of the source.")
        .pattern("target.cluster.*", "The same for the target. The worker's producer must write to this cluster.");
    for client in ["consumer", "producer", "admin"] {
        keys = keys.pattern(format!("{client}.*"), "Settings of the connector's own clients of this kind.");
        for side in ["source", "target"] {
            keys = keys.pattern(format!("{side}.{client}.*"), "The same for one cluster.");
        }
    }
    for pattern in ["security.protocol", "ssl.*", "sasl.*"] {
        keys = keys.pattern(
            pattern,
            "`connect-mirror-maker.sh` gives it to every cluster. In a connector, it has no effect unless it has the cluster's prefix.",
        );
    }
    keys.pattern(
        "config.providers*",
        "`connect-mirror-maker.sh` gives them to its workers, which replace the variables.",
    )
    .refuse_unless(
        "forwarding.admin.class",
        &["org.apache.kafka.clients.admin.ForwardingAdmin"],
        "A Java class cannot be loaded.",
    )
    .refuse_unless("topic.filter.class", &["org.apache.kafka.connect.mirror.DefaultTopicFilter"], NO_JAVA)
    .refuse_unless("group.filter.class", &["org.apache.kafka.connect.mirror.DefaultGroupFilter"], NO_JAVA)
    .refuse_unless(
        "config.property.filter.class",
        &["org.apache.kafka.connect.mirror.DefaultConfigPropertyFilter"],
        NO_JAVA,
    )
    .refuse_unless(
        "metric.reporters",
        &["org.apache.kafka.common.metrics.JmxReporter"],
        "The worker publishes the metrics. Remove the key.",
    )
    .refuse_unless(
        "metric.names.formats",
        &["legacy"],
        "The metrics have one set of names. Remove the key.",
    )
}

fn topics(keys: ConfigDef) -> ConfigDef {
    let location = Key::string("offset-syncs.topic.location").default("source").one_of(&["source", "target"]);
    keys.key(patterns("topics", ".*", "Regular expressions for the topics to copy."))
        .key(patterns(
            "topics.exclude",
            r"mm2.*\.internal, .*\.replica, __.*",
            "Regular expressions for topics to leave out.",
        ))
        .key(
            Key::long("consumer.poll.timeout.ms")
                .default(1000)
                .at_least(0)
                .low()
                .doc("How long one poll waits, at most a second."),
        )
        .key(location.low().doc("The cluster that holds the offset syncs: `source` or `target`."))
        .key(switch(
            "emit.offset-syncs.enabled",
            true,
            "Whether offset syncs are written. Checkpoints need them.",
        ))
}

fn source(keys: ConfigDef) -> ConfigDef {
    let defaults = Key::string("use.defaults.from").default("target").one_of(&["source", "target"]);
    keys.key(
        Key::int("replication.factor")
            .default(2)
            .between(-1, i16::MAX.into())
            .low()
            .doc("The replicas of a new copy. -1 is the broker's default."),
    )
    .key(switch("refresh.topics.enabled", true, "Whether the connector looks for new topics and partitions."))
    .key(seconds("refresh.topics.interval.seconds", 600))
    .key(switch(
        "sync.topic.configs.enabled",
        true,
        "Whether the configs of the copies follow those of the topics.",
    ))
    .key(seconds("sync.topic.configs.interval.seconds", 600))
    .key(patterns(
        "config.properties.exclude",
        NOT_COPIED,
        "Regular expressions for topic configs to leave out.",
    ))
    .key(
        defaults
            .doc("Whose default a copy gets for a config that its topic does not set: `source` or `target`."),
    )
    .key(switch("sync.topic.acls.enabled", true, "Whether the ACLs of the topics are copied."))
    .key(seconds("sync.topic.acls.interval.seconds", 600))
    .key(switch(
        "heartbeats.replication.enabled",
        true,
        "Whether heartbeats are copied even if `topics` leaves them out.",
    ))
    .key(Key::long("offset.lag.max").default(100).low().doc("The most records between two offset syncs."))
    .key(factor("offset-syncs.topic.replication.factor", "offset syncs"))
}

fn checkpoint(keys: ConfigDef) -> ConfigDef {
    keys.key(patterns("groups", ".*", "Regular expressions for the groups whose offsets are translated."))
        .key(patterns(
            "groups.exclude",
            "console-consumer-.*, connect-.*, __.*",
            "Regular expressions for groups to leave out.",
        ))
        .key(switch("refresh.groups.enabled", true, "Whether the connector looks for new groups."))
        .key(seconds("refresh.groups.interval.seconds", 600))
        .key(switch("emit.checkpoints.enabled", true, "Whether checkpoints are written."))
        .key(seconds("emit.checkpoints.interval.seconds", 60))
        .key(switch(
            "sync.group.offsets.enabled",
            false,
            "Whether translated offsets are committed for idle groups on the target.",
        ))
        .key(seconds("sync.group.offsets.interval.seconds", 60))
        .key(factor("checkpoints.topic.replication.factor", "checkpoints"))
}

fn heartbeat(keys: ConfigDef) -> ConfigDef {
    keys.key(switch("emit.heartbeats.enabled", true, "Whether heartbeats are written."))
        .key(seconds("emit.heartbeats.interval.seconds", 1))
        .key(factor("heartbeats.topic.replication.factor", "heartbeats"))
}
