//! The keys that only this source has. `connect_cdc` has those that it shares with MySQL's.

use connect_api::{ConfigDef, ConfigError, ConfigValue, Key};
use connect_cdc::Patterns;

const SSL_MODES: &[&str] = &["disable", "allow", "prefer", "require", "verify-ca", "verify-full"];
const ISOLATION_MODES: &[&str] = &["serializable", "repeatable_read", "read_committed", "read_uncommitted"];
const MISMATCH_STRATEGIES: &[&str] = &["no_validation", "trust_offset", "trust_slot", "trust_greater_lsn"];
/// PostgreSQL cuts longer names.
const NAME_BYTES_MAX: usize = 63;

pub fn own() -> ConfigDef {
    let parts = [connection, session, slot, slot_waits, slot_position, publication, snapshots, values];
    parts.iter().fold(ConfigDef::new(), |keys, add| add(keys))
}

fn choice(name: &'static str, default: &str, allowed: &'static [&'static str]) -> Key {
    Key::string(name).default(default).one_of_ignoring_case(allowed)
}

fn connection(keys: ConfigDef) -> ConfigDef {
    let file = |name| Key::string(name).optional();
    keys.group("Connection")
        .key(Key::string("database.hostname").non_empty().high().doc("The server's name or address."))
        .key(Key::int("database.port").default(5432).between(1, 65_535).high().doc("The server's port."))
        .key(Key::string("database.user").non_empty().high().doc("A role with LOGIN and REPLICATION."))
        .key(Key::password("database.password").optional().high().doc("The role's password."))
        .key(Key::string("database.dbname").non_empty().high().doc("The database."))
        .key(
            choice("database.sslmode", "prefer", SSL_MODES)
                .doc("Whether to use TLS. Only `verify-ca` and `verify-full` check the certificate."),
        )
        .key(file("database.sslrootcert").doc(
            "The file of the trusted certificate authorities. The default is `~/.postgresql/root.crt`, or else \
             the system's list.",
        ))
        .key(file("database.sslcert").doc("The file of the client's certificate."))
        .key(
            file("database.sslkey")
                .doc("The file of the client's key: PEM, PKCS8, or a PKCS12 store with the certificate."),
        )
        .key(Key::password("database.sslpassword").optional().doc("The password of that key."))
        .key(file("database.sslfactory").low().doc(
            "`LibPQFactory`, `DefaultJavaSSLFactory` or `NonValidatingFactory` of the package \
             `org.postgresql.ssl`.",
        ))
}

fn session(keys: ConfigDef) -> ConfigDef {
    keys.key(
        Key::boolean("database.tcpKeepAlive")
            .default(true)
            .low()
            .doc("Whether TCP probes an idle connection."),
    )
    .key(
        Key::int("database.query.timeout.ms")
            .default(600_000)
            .at_least(0)
            .low()
            .doc("The timeout for the server's next message. 0 is a week."),
    )
    .key(
        Key::string("database.initial.statements")
            .optional()
            .low()
            .doc("SQL for each new connection, with `;` between statements and `;;` for a semicolon."),
    )
    .pattern("database.*", "Other properties of the JDBC driver, such as `options` and `connectTimeout`.")
    .pattern("driver.*", "The same.")
}

fn slot(keys: ConfigDef) -> ConfigDef {
    keys.group("Slot")
        .key(
            choice("plugin.name", "decoderbufs", &["pgoutput", "decoderbufs"])
                .doc("The connector uses `pgoutput` with either value."),
        )
        .key(
            Key::string("slot.name")
                .default("debezium")
                .validator(slot_name)
                .high()
                .doc("The replication slot. Each connector needs its own."),
        )
        .key(
            Key::boolean("slot.failover")
                .default(false)
                .doc("Whether a new slot is copied to standbys. It needs PostgreSQL 17."),
        )
        .key(
            Key::boolean("slot.drop.on.stop")
                .default(false)
                .doc("Whether a stopping task drops the slot. The changes until its next start are lost."),
        )
        .key(Key::string("slot.stream.params").optional().low().doc(
            "`origin=none` leaves out changes that were replicated from another server. It needs \
             PostgreSQL 16.",
        ))
}

fn slot_waits(keys: ConfigDef) -> ConfigDef {
    keys.key(
        Key::int("slot.max.retries")
            .default(6)
            .at_least(0)
            .low()
            .doc("A task waits for a slot that is in use for this many times `slot.retry.delay.ms`."),
    )
    .key(Key::int("slot.retry.delay.ms").default(10_000).at_least(0).low().doc("See `slot.max.retries`."))
    .key(
        Key::long("create.slot.command.timeout")
            .default(90)
            .between(1, 86_400)
            .low()
            .doc("The seconds that a new slot waits for open transactions."),
    )
}

fn slot_position(keys: ConfigDef) -> ConfigDef {
    keys.key(
        choice("lsn.flush.mode", "connector", &["connector", "connector_and_driver", "manual"])
            .doc("With `manual` the connector never advances the slot. With any other value it does."),
    )
    .key(
        Key::boolean("flush.lsn.source")
            .default(true)
            .low()
            .doc("False is the old form of `lsn.flush.mode=manual`."),
    )
    .key(choice("offset.mismatch.strategy", "no_validation", MISMATCH_STRATEGIES).doc(
        "If the slot is ahead of the offset, or the offset is not in the server's history, \
         `no_validation` and `trust_offset` fail the task. `trust_slot` and `trust_greater_lsn` \
         continue from the slot.",
    ))
    .key(
        Key::int("status.update.interval.ms")
            .default(10_000)
            .at_least(1)
            .low()
            .doc("The time between two reports to the server, and between two readings of the slot's lag. The tables are checked every third time."),
    )
    .key(
        Key::long("xmin.fetch.interval.ms")
            .default(0)
            .at_least(0)
            .low()
            .doc("Above 0, `source.xmin` has the slot's `catalog_xmin`, which is read this often."),
    )
    .without_effect(
        &["lsn.flush.timeout.ms", "lsn.flush.timeout.action"],
        "The connector does not wait for the slot to advance.",
    )
    .without_effect(&["slot.seek.to.known.offset.on.start"], "The connector always starts at its offset.")
}

fn publication(keys: ConfigDef) -> ConfigDef {
    let modes = &["all_tables", "filtered", "no_tables", "disabled"];
    keys.group("Publication")
        .key(
            Key::string("publication.name")
                .default("dbz_publication")
                .non_empty()
                .high()
                .doc("The publication whose tables the slot sends."),
        )
        .key(choice("publication.autocreate.mode", "all_tables", modes).doc(
            "Which tables a missing publication gets. `filtered` also updates an existing one at each start. Unless the key is set, the connector [avoids tables that a publication would block](#the-publication).",
        ))
        .key(
            Key::boolean("publish.via.partition.root").default(false).doc(
                "Whether a new publication sends the changes of partitions under the name of their table.",
            ),
        )
        .key(Key::list("replica.identity.autoset.values").default("").doc(
            "Pairs such as `shop.orders:FULL`: a regular expression, and `DEFAULT`, `FULL`, \
             `NOTHING` or `INDEX name`.",
        ))
        .key(Key::list("message.prefix.include.list").default("").doc(
            "Regular expressions for the prefixes of the logical messages that become records. The \
             default is all.",
        ))
        .key(
            Key::list("message.prefix.exclude.list")
                .default("")
                .doc("The same for messages that are left out."),
        )
        .without_effect(&["schema.refresh.mode"], "The log tells when a table's columns change.")
        .without_effect(&["include.schema.changes"], "PostgreSQL's log has no DDL.")
        .without_effect(
            &["database.history*", "schema.history.internal*"],
            "The connector needs no schema history.",
        )
        .without_effect(
            &["database.*list"],
            "The connector reads only `database.dbname`. Filter by schema or by table.",
        )
}

fn snapshots(keys: ConfigDef) -> ConfigDef {
    keys.group("Snapshots")
        .key(choice("snapshot.locking.mode", "none", &["none", "shared"]).doc(
            "`shared` blocks DDL on all tables from the snapshot's start. `none` blocks it on a table \
             only once the snapshot reads that table.",
        ))
        .key(
            Key::long("snapshot.lock.timeout.ms")
                .default(10_000)
                .between(0, i32::MAX.into())
                .low()
                .doc("The longest wait for a table's lock. The snapshot then resumes."),
        )
        .key(
            choice(
                "snapshot.tables.order.by.row.count",
                "disabled",
                &["disabled", "ascending", "descending"],
            )
            .low()
            .doc("Orders the tables by the planner's number of rows. Otherwise they are read by name."),
        )
        .key(
            choice("snapshot.isolation.mode", "serializable", ISOLATION_MODES)
                .low()
                .doc("With every value, a snapshot reads the one state at which the log's changes start."),
        )
}

fn values(keys: ConfigDef) -> ConfigDef {
    keys.group("Values")
        .key(choice("hstore.handling.mode", "json", &["json", "map"]).doc("The form of `hstore` values."))
        .key(
            choice("interval.handling.mode", "numeric", &["numeric", "string"])
                .doc("Intervals as microseconds, with 30.4375 days a month, or as exact ISO text. Unless the key is set, an interval with months fails the task."),
        )
        .key(
            Key::short("money.fraction.digits")
                .default(2)
                .between(0, 100)
                .low()
                .doc("The scale of `money` values. Unless the key is set, an amount with more digits fails the task."),
        )
        .key(
            Key::boolean("include.unknown.datatypes").default(false).doc(
                "Whether a column of an unknown type has the bytes of its text. Otherwise it is left out. Unless the key is set, a new connector sends the text.",
            ),
        )
        .key(
            Key::string("barnabas.text.columns")
                .optional()
                .validator(Patterns::validator)
                .low()
                .doc("Patterns of the columns whose values stay PostgreSQL's text, as `schema.table.column`."),
        )
        .refuse_unless(
            "converters",
            &[""],
            "The worker loads no Java classes. A transform can change a column's type.",
        )
}

fn slot_name(key: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
    let Some(ConfigValue::String(name)) = value else { return Ok(()) };
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(ConfigError::invalid(
        key,
        name,
        "A slot's name has 1 to 63 lower-case letters, digits and underscores",
    ))
}
