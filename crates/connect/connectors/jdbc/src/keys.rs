//! The keys that sources and sinks share, and how the connectors read keys.

use std::time::Duration;

use connect_api::{Config, ConfigDef, ConfigError, Key};

use crate::calendar::Calendar;

/// The table in which a sink of plain inserts stores its offsets by default. The source skips it.
pub const OFFSETS_TABLE: &str = "barnabas_offsets";

const DIALECTS: &[&str] = &[
    "",
    "PostgreSqlDatabaseDialect",
    "MySqlDatabaseDialect",
    "SqliteDatabaseDialect",
    "GenericDatabaseDialect",
];

pub fn url() -> Key {
    let doc =
        "`jdbc:postgresql://host:port/database`, `jdbc:mysql://…`, `jdbc:mariadb://…` or `jdbc:sqlite:path`.";
    Key::string("connection.url").non_empty().high().doc(doc)
}

pub fn password() -> Key {
    Key::password("connection.password").optional().high().doc("The user's password.")
}

pub fn switch(name: &'static str, default: bool, doc: &str) -> Key {
    Key::boolean(name).default(default).doc(doc)
}

pub fn list(name: &'static str, doc: &str) -> Key {
    Key::list(name).default("").doc(doc)
}

/// The first value is the default.
pub fn choice(name: &'static str, values: &'static [&'static str], doc: &str) -> Key {
    Key::string(name).default(values.first().unwrap_or(&"")).one_of_ignoring_case(values).doc(doc)
}

/// The keys of Confluent's and Aiven's sources and sinks.
pub fn shared() -> ConfigDef {
    let attempts = "How often the connector tries to connect before that counts as a failure.";
    let quoting = "With `never`, names are folded to lower case on PostgreSQL. They are still quoted.";
    let calendar = "`LEGACY` counts dates before October 1582 in the Julian calendar, as Java does.";
    ConfigDef::new()
        .key(url())
        .key(Key::string("connection.user").optional().high().doc("The user."))
        .key(password())
        .key(Key::int("connection.attempts").default(3).at_least(1).low().doc(attempts))
        .key(
            Key::long("connection.backoff.ms")
                .default(10_000)
                .at_least(0)
                .low()
                .doc("The time between two attempts."),
        )
        .key(Key::string("db.timezone").default("UTC").doc("The zone of times in columns that have no zone."))
        .key(choice("date.calendar.system", &["LEGACY", "PROLEPTIC_GREGORIAN"], calendar).low())
        .key(choice("quote.sql.identifiers", &["always", "never"], quoting))
        .key(switch("sql.quote.identifiers", true, "Aiven's name: `false` is `never`.").low())
        .key(
            Key::list("table.types")
                .default("TABLE")
                .low()
                .doc("`TABLE`, `PARTITIONED TABLE`, `VIEW`, `MATERIALIZED VIEW` or `FOREIGN TABLE`."),
        )
        .pattern("connection.*", "A parameter of the driver, as in the URL.")
        .refuse_unless("dialect.name", DIALECTS, "The URL chooses the dialect.")
        .refuse_unless(
            "jdbc.credentials.provider.class",
            &["io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider"],
            "Java classes cannot be loaded. Use a config provider for the password.",
        )
}

pub fn duration(config: &Config, name: &str) -> Duration {
    // Adding a longer time to the clock could overflow.
    Duration::from_millis(config.integer(name).clamp(0, 1 << 40).unsigned_abs())
}

/// A string that is set and not empty.
pub fn text<'a>(config: &'a Config, name: &str) -> Option<&'a str> {
    config.optional_string(name).filter(|text| !text.is_empty())
}

pub fn calendar(config: &Config, zone_key: &str, is_hybrid: bool) -> Result<Calendar, ConfigError> {
    let zone = config.string(zone_key);
    let why = "The zone is unknown. Write a name such as Europe/Paris, or an offset such as UTC+2";
    Calendar::new(zone, is_hybrid).ok_or_else(|| ConfigError::invalid(zone_key, zone, why))
}

/// The calendar that the keys of [`shared`] describe.
pub fn shared_calendar(config: &Config) -> Result<Calendar, ConfigError> {
    calendar(config, "db.timezone", config.string("date.calendar.system").eq_ignore_ascii_case("LEGACY"))
}
