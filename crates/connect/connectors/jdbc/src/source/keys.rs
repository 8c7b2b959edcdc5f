//! The keys of the source: Confluent's, and those that Aiven's adds.

use connect_api::{ConfigDef, Key};

use crate::keys::{choice, list, switch};

const MODES: &[&str] = &["bulk", "incrementing", "timestamp", "timestamp+incrementing"];
const MAPPINGS: &[&str] = &["none", "precision_only", "best_fit", "best_fit_eager_double"];
const ISOLATIONS: &[&str] =
    &["DEFAULT", "READ_UNCOMMITTED", "READ_COMMITTED", "REPEATABLE_READ", "SERIALIZABLE"];
const GRANULARITIES: &[&str] = &[
    "connect_logical",
    "micros_long",
    "micros_string",
    "micros_iso_datetime_string",
    "nanos_long",
    "nanos_string",
    "nanos_iso_datetime_string",
];

pub fn own() -> ConfigDef {
    let granularity = "Timestamps as Connect's type in milliseconds, or `micros_` or `nanos_` with `long`, `string` or \
        `iso_datetime_string`. If unset, a source without an offset sends finer times as ISO text.";
    let mapping =
        "`precision_only`, `best_fit` and `best_fit_eager_double` turn `NUMERIC` into integers or doubles.";
    let retries =
        "How often a query is repeated after a lost connection before the task fails. -1 is no limit.";
    tables(modes(ConfigDef::new()))
        .key(
            Key::string("topic.prefix")
                .default("")
                .high()
                .doc("The prefix of a table's name in its topic. With `query` it is the topic."),
        )
        .key(
            Key::int("poll.interval.ms")
                .default(5000)
                .at_least(0)
                .high()
                .doc("The time between two queries of a table."),
        )
        .key(Key::int("batch.max.rows").default(1000).at_least(1).low().doc("The most rows in one poll."))
        .key(choice("numeric.mapping", MAPPINGS, mapping))
        .key(switch("numeric.precision.mapping", false, "The old name of `precision_only`.").low())
        .key(choice("timestamp.granularity", GRANULARITIES, granularity))
        .key(
            choice(
                "transaction.isolation.mode",
                ISOLATIONS,
                "The isolation level of the queries, such as `READ_COMMITTED`.",
            )
            .low(),
        )
        .key(Key::int("query.retry.attempts").default(-1).low().doc(retries))
        .without_effect(&["poll.linger.ms"], "A poll returns as soon as its query ends.")
}

fn modes(definition: ConfigDef) -> ConfigDef {
    let column = "A column whose numbers only grow. If empty, the column that the database numbers.";
    let delay = "Rows are read once they are this old. If it is set to 0, the source also does not wait for open transactions.";
    let initial = "Without an offset, rows after these milliseconds since 1970 are read. -1 is now. If unset, all rows.";
    definition
        .key(
            Key::string("mode")
                .one_of(MODES)
                .high()
                .doc("`bulk`, `incrementing`, `timestamp` or `timestamp+incrementing`."),
        )
        .key(Key::string("incrementing.column.name").default("").doc(column))
        .key(list(
            "incrementing.column.mapping",
            "The same for each table: `regex:column`. The expression matches the table's full name.",
        ))
        .key(list(
            "timestamp.column.name",
            "The columns with the time of a row's last change. The first that is not null counts.",
        ))
        .key(list("timestamp.columns.mapping", "The same for each table: `regex:[column|column]`."))
        .key(Key::long("timestamp.delay.interval.ms").default(0).doc(delay))
        .key(Key::long("timestamp.initial").optional().low().doc(initial))
        .key(Key::long("timestamp.initial.ms").optional().low().doc("Aiven's name for `timestamp.initial`."))
        .key(
            Key::long("incrementing.initial")
                .optional()
                .low()
                .doc("Without an offset, rows after this number are read. If unset, all rows."),
        )
        .key(
            switch(
                "validate.non.null",
                true,
                "The task fails if a table allows null in the columns of the mode.",
            )
            .low(),
        )
}

fn tables(definition: ConfigDef) -> ConfigDef {
    let query =
        "A query to run instead of reading tables. Except in the mode `bulk`, a `WHERE` is appended to it.";
    definition
        .key(list("table.whitelist", "The tables to read, with or without their schema. If empty, all."))
        .key(list("table.blacklist", "The tables to leave out."))
        .key(list("table.include.list", "Regular expressions for the full names of the tables to read."))
        .key(list("table.exclude.list", "Regular expressions for the full names of the tables to leave out."))
        .key(
            Key::string("catalog.pattern")
                .optional()
                .doc("A `LIKE` pattern for the databases of the tables."),
        )
        .key(Key::string("schema.pattern").optional().doc("A `LIKE` pattern for PostgreSQL's schemas."))
        .key(
            Key::long("table.poll.interval.ms")
                .default(60_000)
                .at_least(1)
                .low()
                .doc("How often the connector looks for new and dropped tables."),
        )
        .without_effect(
            &["table.monitoring.startup.polling.limit.ms"],
            "The connector lists the tables as it starts.",
        )
        .key(Key::string("query").default("").doc(query))
        .key(
            Key::password("query.masked")
                .optional()
                .low()
                .doc("The same as `query`, but hidden in responses and logs."),
        )
        .key(
            Key::string("query.suffix")
                .default("")
                .low()
                .doc("Text at the end of each query, such as `LIMIT 1000`."),
        )
}
