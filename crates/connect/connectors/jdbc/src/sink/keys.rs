//! The keys of the sinks.

use connect_api::{ConfigDef, Key};

use crate::keys::{self, choice, list, switch};

const NO_CLASSES: &str = "Java classes cannot be loaded. Rename with a transform.";
const TABLE_STRATEGIES: &[&str] = &[
    "io.debezium.sink.naming.DefaultCollectionNamingStrategy",
    "io.debezium.sink.naming.PassthroughCollectionNamingStrategy",
    "io.debezium.connector.jdbc.naming.DefaultTableNamingStrategy",
];
const COLUMN_STRATEGIES: &[&str] = &[
    "io.debezium.sink.naming.DefaultColumnNamingStrategy",
    "io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy",
];

/// The keys that some or all of the originals lack.
pub fn added() -> ConfigDef {
    let widen = "If the sink may add columns, it also widens a column that a value does not fit.";
    let offsets = "A table in which the sink stores its offsets together with the rows, so that no record is written \
        twice. If unset, plain inserts use `barnabas_offsets`. If empty, there is none.";
    let trim =
        "Errors leave out the parts of the database's reason for refusing a row that may quote values.";
    ConfigDef::new()
        .key(switch("auto.widen", true, widen))
        .key(Key::string("offsets.table.name").optional().doc(offsets))
        .key(switch("trim.sensitive.log", true, trim).low())
}

/// Confluent's keys, and those that Aiven's sink adds.
pub fn confluent() -> ConfigDef {
    let key_mode = "The primary key comes from `none`, `kafka` (topic, partition, offset), `record_key` or `record_value`.";
    let stamps =
        "Fields of the type int64 or string that hold timestamps, as `timestamp.granularity` writes them.";
    ConfigDef::new()
        .key(
            choice(
                "insert.mode",
                &["insert", "upsert", "update", "multi"],
                "`insert`, `upsert` or `update`. Aiven's `multi` is `insert`.",
            )
            .high(),
        )
        .key(choice("pk.mode", &["none", "kafka", "record_key", "record_value"], key_mode).high())
        .key(list(
            "pk.fields",
            "The fields of the primary key. If empty, all. A key that is not a struct needs one name.",
        ))
        .key(switch(
            "delete.enabled",
            false,
            "A record without a value deletes its row. Needs `pk.mode=record_key`.",
        ))
        .key(
            switch(
                "handle.tombstone",
                false,
                "Without `delete.enabled`, such a record is skipped and not refused.",
            )
            .low(),
        )
        .key(
            Key::string("table.name.format")
                .default("${topic}")
                .non_empty()
                .doc("The table. A dot divides the schema from the name."),
        )
        .key(
            switch(
                "table.name.normalize",
                false,
                "In a topic's name, all but ASCII letters and digits becomes `_`.",
            )
            .low(),
        )
        .key(list("topics.to.tables.mapping", "Pairs of `topic:table`, which come before the format.").low())
        .key(list("fields.whitelist", "The fields of the value to write. If empty, all."))
        .key(switch("auto.create", false, "The sink creates a missing table."))
        .key(switch(
            "auto.evolve",
            false,
            "The sink adds missing columns. Old rows get the field's default, or null.",
        ))
        .key(switch("replace.null.with.default", false, "A null becomes the default of its field.").low())
        .key(list("timestamp.fields.list", stamps).low())
        .key(
            choice(
                "timestamp.precision.mode",
                &["microseconds", "nanoseconds"],
                "The unit of those fields: also `nanoseconds`.",
            )
            .low(),
        )
        .key(
            Key::string("string.output.value.column.name")
                .default("record_value")
                .low()
                .doc("The column for a value that is a string."),
        )
        .key(Key::int("batch.size").default(3000).at_least(0).doc("The most rows in one statement."))
        .key(
            Key::int("max.retries")
                .default(10)
                .at_least(0)
                .doc("How often a write is repeated before the task fails."),
        )
        .key(
            Key::int("retry.backoff.ms")
                .default(3000)
                .at_least(0)
                .doc("The time before a write is repeated."),
        )
        .without_effect(&["date.timezone"], "A date is never moved by a zone.")
        .without_effect(&["mssql.use.merge.holdlock"], "SQL Server is not supported.")
}

pub fn debezium() -> ConfigDef {
    let key_modes = &["none", "kafka", "record_key", "record_value", "record_header"];
    let key_mode =
        "The primary key comes from `none`, `kafka`, `record_key`, `record_value` or `record_header`.";
    let format = "The table. `${topic}` has `_` for each dot. `${source.table}` and the like are fields of an event's source.";
    let placeholder = "A column whose value is this text keeps what it has. Set it as in the source.";
    let definition = ConfigDef::new()
        .key(keys::url())
        .key(Key::string("connection.username").optional().high().doc("The user."))
        .key(keys::password())
        .key(
            choice(
                "insert.mode",
                &["insert", "upsert", "update"],
                "`insert`, `upsert` or `update`. If unset, an update event without a primary key is refused.",
            )
            .high(),
        )
        .key(choice("primary.key.mode", key_modes, key_mode).high())
        .key(list(
            "primary.key.fields",
            "The fields of the primary key. If empty, all. A key that is not a struct needs one name.",
        ))
        .key(switch(
            "delete.enabled",
            false,
            "Delete events and tombstones delete their row. Needs `primary.key.mode=record_key`. \
             `false` skips them. If unset, they are refused.",
        ))
        .key(switch(
            "truncate.enabled",
            false,
            "A truncate event deletes all rows. `false` skips it. If unset, it is refused.",
        ))
        .key(choice(
            "schema.evolution",
            &["none", "basic"],
            "With `basic` the sink creates tables and adds columns.",
        ))
        .key(Key::string("collection.name.format").default("${topic}").non_empty().doc(format))
        .key(
            Key::string("table.name.format")
                .optional()
                .low()
                .doc("The old name of `collection.name.format`."),
        )
        .key(
            choice(
                "collection.naming.strategy",
                TABLE_STRATEGIES,
                "`PassthroughCollectionNamingStrategy` of that package keeps the dots.",
            )
            .low(),
        )
        .key(list("field.include.list", "The fields to write, as `field` or `topic:field`. If empty, all."))
        .key(list("field.exclude.list", "The fields to leave out."))
        .key(switch(
            "quote.identifiers",
            false,
            "If false, names are folded to lower case on PostgreSQL. They are still quoted.",
        ))
        .key(
            Key::string("use.time.zone")
                .default("UTC")
                .doc("The zone of times in columns that have no zone."),
        )
        .key(Key::string("database.time_zone").optional().low().doc("The old name of `use.time.zone`."))
        .key(
            Key::string("unavailable.value.placeholder")
                .default("__debezium_unavailable_value")
                .low()
                .doc(placeholder),
        )
        .key(
            Key::string("dialect.postgres.postgis.schema")
                .default("public")
                .low()
                .doc("The schema of PostGIS's types."),
        )
        .key(Key::int("batch.size").default(500).at_least(0).doc("The most rows in one statement."))
        .key(
            Key::int("flush.max.retries")
                .default(5)
                .at_least(0)
                .doc("How often a write is repeated before the task fails."),
        )
        .key(
            Key::long("flush.retry.delay.ms")
                .default(1000)
                .at_least(0)
                .doc("The time before a write is repeated."),
        );
    debezium_limits(definition)
}

fn debezium_limits(definition: ConfigDef) -> ConfigDef {
    let pool = ["connection.provider", "connection.pool.*", "connection.restart.on.errors", "hibernate.*"];
    let batching = ["use.reduction.buffer", "dialect.postgres.unnest.insert.enabled"];
    definition
        .pattern("hibernate.connection.*", "A parameter of the driver, as in the URL.")
        .without_effect(&pool, "A task has one connection, and opens it again after an error.")
        .without_effect(&batching, "The sink always writes many rows in one statement, and every change.")
        .without_effect(&["dialect.sqlserver.identity.insert"], "SQL Server is not supported.")
        .without_effect(&["collection.table.format", "openlineage.*"], "The sink reports no lineage.")
        .refuse_unless("table.naming.strategy", TABLE_STRATEGIES, NO_CLASSES)
        .refuse_unless("column.naming.strategy", COLUMN_STRATEGIES, NO_CLASSES)
        .refuse_unless(
            "cloud.events.schema.name.pattern",
            &[".*CloudEvents\\.Envelope$"],
            "The sink does not read CloudEvents. Give it Debezium's envelopes.",
        )
}
