//! The keys that Debezium's sources share.

use connect_api::{ConfigDef, ConfigError, ConfigValue, Key};

use crate::Family;
use crate::filter::Patterns;
use crate::names::is_topic_character;

const ADJUSTMENTS: &[&str] = &["none", "avro", "avro_unicode"];
const TIME_MODES: &[&str] =
    &["adaptive", "adaptive_time_microseconds", "connect", "isostring", "microseconds", "nanoseconds"];
const SNAPSHOT_MODES: &[&str] = &[
    "initial",
    "always",
    "initial_only",
    "no_data",
    "when_needed",
    "recovery",
    "configuration_based",
    "never",
    "schema_only",
    "schema_only_recovery",
];
const NAMING_STRATEGIES: &[&str] = &[
    "io.debezium.schema.SchemaTopicNamingStrategy",
    "io.debezium.schema.DefaultTopicNamingStrategy",
    "io.debezium.schema.SchemaUnicodeTopicNamingStrategy",
    "io.debezium.schema.DefaultUnicodeTopicNamingStrategy",
];
const SOURCE_MAKERS: &[&str] = &[
    "io.debezium.connector.postgresql.PostgresSourceInfoStructMaker",
    "io.debezium.connector.mysql.MySqlSourceInfoStructMaker",
    "io.debezium.connector.mariadb.MariaDbSourceInfoStructMaker",
];

const NO_JAVA: &str = "The worker loads no Java classes.";

/// The shared keys. A source embeds them in its own definition.
pub fn config_def(family: Family) -> ConfigDef {
    let keys = values(columns(tables(topics(ConfigDef::new()), family)), family);
    refusals(without_effect(signals(snapshots(events(old_names(keys, family))))))
}

fn topics(keys: ConfigDef) -> ConfigDef {
    keys.group("Topics")
        .key(part("topic.prefix").non_empty().high().doc("The start of each topic's name. Offsets are stored under it, so never change it."))
        .key(part("topic.delimiter").default(".").doc("The text between the parts of a topic's name."))
        .key(Key::string("topic.naming.strategy").default(NAMING_STRATEGIES[0]).one_of(NAMING_STRATEGIES).low().doc("One of Debezium's `Default`, `Schema`, `DefaultUnicode` and `SchemaUnicode` strategies. The last two write `_u0024` for `$`, the others `_`."))
        .key(part("topic.heartbeat.prefix").default("__debezium-heartbeat").doc("The heartbeat topic is this text, the delimiter and `topic.prefix`."))
        .key(part("heartbeat.topics.prefix").optional().doc("The older name of `topic.heartbeat.prefix`."))
        .key(part("topic.heartbeat.name").optional().doc("The whole name of the heartbeat topic."))
        .key(part("topic.transaction").default("transaction").doc("The end of the transaction topic's name."))
}

fn tables(keys: ConfigDef, family: Family) -> ConfigDef {
    let (include, exclude) = match family {
        Family::Postgres => ("schema.include.list", "schema.exclude.list"),
        Family::MySql => ("database.include.list", "database.exclude.list"),
    };
    let word = family.namespace();
    keys.group("Tables")
        .key(patterns(include).doc(format!("Patterns of the {word}s to capture.")))
        .key(patterns(exclude).doc(format!("Patterns of the {word}s to leave out.")))
        .key(
            patterns("table.include.list")
                .high()
                .doc("Patterns of the tables to capture, as `namespace.table`."),
        )
        .key(patterns("table.exclude.list").doc("Patterns of the tables to leave out."))
        .key(
            switch("table.ignore.builtin", true)
                .doc("Leaves out MySQL's own databases. PostgreSQL's own schemas are always left out."),
        )
}

fn columns(keys: ConfigDef) -> ConfigDef {
    keys.group("Columns")
        .key(patterns("column.include.list").doc("Patterns of the columns in values, as `namespace.table.column`."))
        .key(patterns("column.exclude.list").doc("Patterns of the columns to leave out of values."))
        .key(Key::string("message.key.columns").optional().doc("Other columns for the key, as `shop.orders:id,region;shop.users:email`."))
        .key(patterns("column.propagate.source.type").low().doc("Patterns of the columns whose schemas get the database's type, length and scale as parameters."))
        .key(patterns("datatype.propagate.source.type").low().doc("The same by type, as `namespace.table.type`."))
        .key(switch("include.schema.comments", false).doc("A column's comment becomes the `doc` of its schema."))
        .pattern("column.mask.with.*", "`column.mask.with.N.chars`: patterns of the text columns that become N asterisks.")
        .pattern("column.mask.hash.*", "`column.mask.hash.ALGORITHM.with.salt.SALT`, also with `hash.v2`: patterns of the text columns that become a hash.")
        .pattern("column.truncate.to.*", "`column.truncate.to.N.chars`: patterns of the columns that are cut to N characters or bytes.")
}

fn values(keys: ConfigDef, family: Family) -> ConfigDef {
    let time_modes = if family == Family::Postgres { TIME_MODES } else { &TIME_MODES[1..] };
    keys.group("Values")
        .key(choice("decimal.handling.mode", &["precise", "double", "string"]))
        .key(choice("time.precision.mode", time_modes))
        .key(choice("binary.handling.mode", &["bytes", "base64", "base64-url-safe", "hex"]))
        .key(choice("schema.name.adjustment.mode", ADJUSTMENTS))
        .key(choice("field.name.adjustment.mode", ADJUSTMENTS))
        .key(Key::string("unavailable.value.placeholder").default("__debezium_unavailable_value").low().doc(
            "The placeholder for an unchanged value that the log does not hold. After `hex:` it is bytes. Unless the key is set, the value is read from the table.",
        ))
}

fn events(keys: ConfigDef) -> ConfigDef {
    keys.group("Events")
        .key(switch("tombstones.on.delete", true).doc("A tombstone follows each delete."))
        .key(
            Key::list("skipped.operations")
                .default("t")
                .items(&["c", "u", "d", "t", "none"], true)
                .doc("The operations without records: `c`, `u`, `d`, `t`, or `none`. Unless the key is set, a truncate fails the task."),
        )
        .key(
            switch("skip.messages.without.change", false)
                .doc("Skips an update that changes no included column. It needs the whole old row."),
        )
        .key(
            switch("provide.transaction.metadata", false)
                .doc("Writes the start and end of each transaction to a topic, and numbers its records."),
        )
        .key(
            switch("extended.headers.enabled", true)
                .doc("Each record gets the `__debezium.context.*` headers."),
        )
        .key(
            Key::int("heartbeat.interval.ms")
                .default(0)
                .at_least(0)
                .doc("The time between heartbeat records. 0 writes none."),
        )
        .key(
            Key::string("heartbeat.action.query")
                .optional()
                .low()
                .doc("A statement that runs with each heartbeat."),
        )
        .key(choice("event.processing.failure.handling.mode", &["fail", "warn", "skip", "ignore"]))
        .key(Key::int("max.batch.size").default(2048).at_least(1).low().doc("The most records in one poll."))
        .key(
            Key::long("poll.interval.ms")
                .default(500)
                .at_least(1)
                .low()
                .doc("How long a poll waits for a change. A change ends the wait at once."),
        )
}

fn snapshots(keys: ConfigDef) -> ConfigDef {
    let wait = |name| Key::long(name).default(0).between(0, i32::MAX.into()).low();
    let based = |name, doc: &str| switch(name, false).doc(format!("With `configuration_based`: {doc}"));
    keys.group("Snapshots")
        .key(choice("snapshot.mode", SNAPSHOT_MODES).high())
        .key(based("snapshot.mode.configuration.based.snapshot.data", "each start reads the rows."))
        .key(based(
            "snapshot.mode.configuration.based.snapshot.schema",
            "each start reads the tables' definitions.",
        ))
        .key(based("snapshot.mode.configuration.based.start.stream", "the task follows the log."))
        .key(based(
            "snapshot.mode.configuration.based.snapshot.on.data.error",
            "a lost position leads to a snapshot.",
        ))
        .key(
            patterns("snapshot.include.collection.list")
                .doc("Patterns of the captured tables whose rows a snapshot reads. The default is all."),
        )
        .key(
            Key::list("snapshot.select.statement.overrides")
                .optional()
                .low()
                .doc("The tables that a snapshot reads with a statement of yours."),
        )
        .pattern("snapshot.select.statement.overrides.*", "The SELECT for the table at the end of the key.")
        .key(wait("snapshot.delay.ms").doc("The delay before a snapshot."))
        .key(wait("streaming.delay.ms").doc("The delay after a snapshot."))
}

fn signals(keys: ConfigDef) -> ConfigDef {
    keys.group("Signals")
        .key(Key::string("signal.data.collection").optional().doc("The signal table, as `namespace.table`."))
        .key(
            Key::list("signal.enabled.channels")
                .default("source")
                .items(&["source", "kafka", "jmx"], true)
                .low()
                .doc("Where signals come from: `source` is the signal table, and `kafka` the signal topic. `jmx` has no effect."))
        .key(Key::string("signal.kafka.topic").optional().low().doc("The signal topic. The default is `topic.prefix` and `-signal`."))
        .key(Key::string("signal.kafka.bootstrap.servers").optional().low().doc("The brokers of the signal topic."))
        .key(Key::string("signal.kafka.groupId").default("kafka-signal").low().doc("The group whose offset tells where to start if the connector has stored none."))
        .pattern("signal.consumer.*", "Settings of the consumer of the signal topic, such as its credentials.")
        .key(Key::list("notification.enabled.channels").default("").items(&["sink", "log", "jmx"], true).low().doc("Where the progress of snapshots is reported: `sink` is a topic, and `log` the worker's log. `jmx` has no effect."))
        .key(part("notification.sink.topic.name").optional().doc("The topic of the channel `sink`."))
        .key(
            Key::int("incremental.snapshot.chunk.size")
                .default(1024)
                .at_least(1)
                .low()
                .doc("The rows that an incremental snapshot reads at a time."),
        )
        .key(choice("incremental.snapshot.watermarking.strategy", &["insert_insert", "insert_delete"]).low())
        .key(switch("read.only", false).doc("Incremental snapshots write no watermarks to the signal table."))
}

fn without_effect(keys: ConfigDef) -> ConfigDef {
    let threads =
        ["snapshot.max.threads*", "legacy.snapshot.max.threads", "snapshot.tables.order.by.row.count"];
    let java = [
        "query.fetch.size",
        "topic.cache.size",
        "executor.shutdown.timeout.ms",
        "connection.validation.timeout.ms",
        "guardrail.collections.*",
    ];
    keys.without_effect(
        &["max.queue.size*", "queue.provider.type"],
        "There is no queue: `max.batch.size` limits the records in memory.",
    )
    .without_effect(
        &["errors.max.retries", "retriable.restart.connector.wait.ms"],
        "The worker restarts a failed task.",
    )
    .without_effect(&["snapshot.fetch.size"], "A snapshot streams its rows, so it needs no limit.")
.without_effect(&threads, "One connection reads the tables in turn. Only the source for PostgreSQL can order them by their rows.")
    .without_effect(&["incremental.snapshot.allow.schema.changes"], "Schema changes are always allowed.")
    .without_effect(
        &["event.converting.failure.handling.mode"],
        "`event.processing.failure.handling.mode` covers values too.",
    )
    .without_effect(
        &["custom.metric.tags", "statistics.metrics.enabled"],
        "The metrics and their labels are fixed.",
    )
    .without_effect(
        &["signal.poll.interval.ms", "signal.kafka.poll.timeout.ms"],
        "Signals are read as they arrive.",
    )
    .without_effect(&["openlineage.integration.*"], "The connector does not report to OpenLineage.")
    .without_effect(&java, "It tunes Debezium's Java code.")
}

fn refusals(keys: ConfigDef) -> ConfigDef {
    const FACTORY: &[&str] = &["io.debezium.pipeline.txmetadata.DefaultTransactionMetadataFactory"];
    keys.refuse_unless("post.processors", &[""], NO_JAVA)
        .refuse("snapshot.*.custom.name", NO_JAVA)
        .refuse_unless(
            "snapshot.mode.configuration.based.snapshot.on.schema.error",
            &["false"],
            "Use `snapshot.mode=recovery` to rebuild a lost schema history.",
        )
        .refuse_unless("snapshot.query.mode", &["select_all"], "Use `snapshot.select.statement.overrides`.")
        .refuse_unless("sourceinfo.struct.maker", SOURCE_MAKERS, NO_JAVA)
        .refuse_unless("transaction.metadata.factory", FACTORY, NO_JAVA)
        .refuse_unless(
            "openlineage.integration.enabled",
            &["false"],
            "The connector does not report to OpenLineage.",
        )
        .refuse(
            "custom.sanitize.pattern",
            "Passwords are always hidden. Put other secrets into a config provider.",
        )
}

/// The names of Debezium 1.
fn old_names(mut keys: ConfigDef, family: Family) -> ConfigDef {
    for subject in [family.namespace(), "table", "column"] {
        keys = keys
            .old_name(format!("{subject}.whitelist"), format!("{subject}.include.list"))
            .old_name(format!("{subject}.blacklist"), format!("{subject}.exclude.list"));
    }
    keys.old_name("database.server.name", "topic.prefix")
}

fn patterns(name: &'static str) -> Key {
    Key::string(name).optional().validator(Patterns::validator)
}

/// A part of a topic's name.
fn part(name: &'static str) -> Key {
    Key::string(name).validator(topic_part).low()
}

fn switch(name: &'static str, default: bool) -> Key {
    Key::boolean(name).default(default).low()
}

/// A key that takes one of some words. The first is the default.
fn choice(name: &'static str, words: &'static [&'static str]) -> Key {
    Key::string(name)
        .default(words[0])
        .one_of_ignoring_case(words)
        .doc(format!("One of `{}`.", words.join("`, `")))
}

fn topic_part(name: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
    match value.and_then(ConfigValue::as_str) {
        Some(text) if !text.chars().all(is_topic_character) => {
            Err(ConfigError::invalid(name, text, "Use only letters, digits, hyphens, dots and underscores"))
        }
        _ => Ok(()),
    }
}
