//! The keys that only the sources of MySQL and MariaDB have.

use connect_api::{ConfigDef, Key, Regex};

const SSL_MODES: &[&str] = &[
    "disabled",
    "preferred",
    "required",
    "verify_ca",
    "verify_identity",
    "disable",
    "trust",
    "verify-ca",
    "verify-full",
];
const LOCKING_MODES: &[&str] =
    &["minimal", "minimal_percona", "minimal_percona_no_table_locks", "extended", "none"];
const FAILURE_MODES: &[&str] = &["fail", "warn", "skip", "ignore"];
const KAFKA_HISTORY: &[&str] = &[
    "io.debezium.storage.kafka.history.KafkaSchemaHistory",
    "io.debezium.relational.history.KafkaDatabaseHistory",
];

pub fn config_def() -> ConfigDef {
    let def = tls(connection(ConfigDef::new()));
    unsupported(binlog(history(def)))
}

fn connection(def: ConfigDef) -> ConfigDef {
    def.group("Connection")
        .key(Key::string("database.hostname").non_empty().high().doc("The server's host."))
        .key(Key::int("database.port").default(3306).between(1, 65535).high().doc("The server's port."))
        .key(Key::string("database.user").non_empty().high().doc("The user."))
        .key(Key::password("database.password").optional().high().doc("The user's password."))
        .key(Key::long("database.server.id").between(1, u32::MAX.into()).high().doc(
            "The id with which the connector reads the binlog. No server, replica or other connector may have it.",
        ))
        .key(Key::string("database.initial.statements").optional().low().doc(
            "Statements between semicolons that each connection for queries runs first. `;;` is a semicolon.",
        ))
        .key(Key::int("connect.timeout.ms").default(30_000).at_least(1).doc("The timeout for authentication."))
        .key(Key::int("database.query.timeout.ms").default(600_000).at_least(0).low().doc(
            "The timeout of a query, and in a snapshot of each wait for rows. 0 is one day.",
        ))
        .key(Key::long("connect.keep.alive.interval.ms").default(60_000).between(100, 86_400_000).low().doc(
            "The connector connects again when the server has sent neither an event nor a heartbeat for this time.",
        ))
        .key(Key::long("binlog.net.write.timeout").default(0).between(0, 31_536_000).low().doc(
            "The seconds for which the server waits while the connector does not read. 0 is one hour.",
        ))
        .pattern("database.*", "A parameter of the Java driver, such as `database.connectionTimeZone`.")
        .pattern("driver.*", "The same.")
}

fn tls(def: ConfigDef) -> ConfigDef {
    let mode = Key::string("database.ssl.mode").default("preferred");
    def.group("TLS")
        .key(
            mode.one_of_ignoring_case(SSL_MODES)
                .doc("Whether to encrypt, and how far to check the certificate."),
        )
        .key(
            Key::string("database.ssl.truststore")
                .optional()
                .doc("The trusted certificate authorities: PEM, JKS or PKCS12."),
        )
        .key(Key::password("database.ssl.truststore.password").optional().doc("The trust store's password."))
        .key(Key::string("database.ssl.keystore").optional().doc("The client's key and certificate."))
        .key(Key::password("database.ssl.keystore.password").optional().doc("The key store's password."))
}

fn history(def: ConfigDef) -> ConfigDef {
    let switch = |name, doc: &str| Key::boolean(name).default(false).low().doc(doc);
    def.group("Schema history")
        .key(
            Key::string("schema.history.internal.kafka.topic")
                .non_empty()
                .high()
                .doc("The topic in which the connector keeps the DDL. Each connector needs its own."),
        )
        .key(
            Key::string("schema.history.internal.kafka.bootstrap.servers")
                .optional()
                .high()
                .doc("That topic's brokers. By default they are the connector's. In its own cluster, it uses its own login."),
        )
        .pattern(
            "schema.history.internal.producer.*",
            "A setting of the client that creates and writes that topic.",
        )
        .pattern("schema.history.internal.consumer.*", "A setting of the client that reads that topic.")
        .key(switch(
            "schema.history.internal.skip.unparseable.ddl",
            "Continues after DDL that cannot be read or applied.",
        ))
        .key(switch(
            "schema.history.internal.store.only.captured.tables.ddl",
            "Keeps no DDL of other tables. They cannot be captured later, nor be renamed to a captured name.",
        ))
        .key(switch("schema.history.internal.store.only.captured.databases.ddl", "The same for databases."))
        .key(
            Key::boolean("include.schema.changes")
                .default(true)
                .doc("Writes the DDL of the captured databases to the topic that `topic.prefix` names."),
        )
        .old_name("database.history*", "schema.history.internal*")
        .refuse_unless(
            "schema.history.internal",
            KAFKA_HISTORY,
            "The history can only be kept in a Kafka topic.",
        )
}

fn binlog(def: ConfigDef) -> ConfigDef {
    let failure_mode = |name| Key::string(name).one_of_ignoring_case(FAILURE_MODES).low();
    let sources = |name| Key::list(name).optional().validator(Regex::validator).low();
    def.group("Snapshot and binlog")
        .key(Key::string("snapshot.locking.mode").default("minimal").one_of_ignoring_case(LOCKING_MODES).doc(
            "How a snapshot keeps writers out: see [Snapshots](#snapshots).",
        ))
        .key(Key::long("snapshot.lock.timeout.ms").default(10_000).between(0, 86_400_000).doc("The timeout of that lock."))
        .key(Key::string("bigint.unsigned.handling.mode").default("long").one_of_ignoring_case(&["long", "precise"]).doc(
            "`long` is an int64, in which numbers from 2^63 are negative. `precise` is a decimal. Unless the key is set, such a number fails the task.",
        ))
        .key(Key::boolean("enable.time.adjuster").default(false).low().doc("Moves the years 1 to 99 into 1970 to 2069."))
        .key(Key::list("converters").optional().low().doc("The aliases of converters that make booleans of `TINYINT` columns."))
        .pattern("<converters>.type", "`TinyIntOneToBooleanConverter` of `io.debezium.connector.binlog.converters` or `io.debezium.connector.mysql.converters`, with its package.")
        .pattern("<converters>.selector", "Patterns of its columns, as `database.table.column`. The default is all.")
        .pattern("<converters>.length.checker", "If false, it takes any `TINYINT`, not only `TINYINT(1)`. MySQL 8 shows no length for an unsigned one.")
        .key(Key::boolean("include.query").default(false).low().doc(
            "Puts the statement into `source.query`. It needs MySQL with `binlog_rows_query_log_events=ON`.",
        ))
        .key(sources("gtid.source.includes").doc("Patterns for the UUIDs, or `domain-server`, whose rows are captured."))
        .key(sources("gtid.source.excludes").doc("Patterns for those whose rows are not captured."))
        .key(Key::boolean("gtid.source.filter.dml.events").default(true).low().doc(
            "If false, the rows of all sources are captured, and the patterns only say whose GTIDs may be purged unread.",
        ))
        .key(Key::boolean("gtid.ignore.on.recovery").default(false).low().doc("Resumes by file and position."))
        .key(failure_mode("event.deserialization.failure.handling.mode").optional().doc(
            "What to do with an event that cannot be read. It overrides `event.processing.failure.handling.mode`.",
        ))
        .key(failure_mode("inconsistent.schema.handling.mode").default("fail").doc(
            "What to do with rows of a table whose definition is unknown or does not fit.",
        ))
}

fn unsupported(def: ConfigDef) -> ConfigDef {
    let keep_alive = [
        "connect.keep.alive",
        "connect.keep.alive.max.reconnect.attempts",
        "use.nongraceful.disconnect",
        "binlog.net.read.timeout",
    ];
    let history_waits = [
        "schema.history.internal.kafka.recovery.*",
        "schema.history.internal.kafka.query.timeout.ms",
        "schema.history.internal.kafka.create.timeout.ms",
    ];
    def.refuse_unless("binlog.buffer.size", &["0"], "The connector sizes its own buffer for rollbacks.")
        .refuse("snapshot.locking.mode.custom.name", "The connector cannot run Java code.")
        .without_effect(&keep_alive, "The connector always watches its connection, and connects again.")
        .without_effect(&["min.row.count.to.stream.results"], "A snapshot always streams its rows.")
        .without_effect(
            &["database.protocol", "database.jdbc.driver", "connector.adapter"],
            "The connector detects the kind of server.",
        )
        .without_effect(&history_waits, "The connector retries while the brokers are unavailable.")
        .without_effect(
            &["schema.history.internal.ddl.filter"],
            "The history holds only tables and databases.",
        )
        .without_effect(
            &["event.converting.failure.handling.mode"],
            "A value that cannot be converted follows inconsistent.schema.handling.mode.",
        )
}
