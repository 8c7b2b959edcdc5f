//! Holds MySQL's upserts to the record's key. `ON DUPLICATE KEY UPDATE` takes the row that any unique key matches.
//!
//! On all databases, upserts also count the rows whose key is equal only by its collation.

use connect_api::{Error, Health, Result};

use super::plan::{Plan, Target};
use super::settings::{KeyMode, Settings};
use crate::database::{Connection, Dialect, Kind, UniqueKey};

/// An expression cannot signal an error, but it can overflow.
const OVERFLOW: &str = "(error 1690)";

/// The SQL of a counter in the database's session.
pub struct Counter {
    pub reset: &'static str,
    /// An expression that adds one, and is true.
    increment: &'static str,
    /// [`Connection::run`] returns the total for this statement.
    pub read: &'static str,
}

const MYSQL_COUNTER: Counter = Counter {
    reset: "SET @barnabas_count=0",
    increment: "@barnabas_count:=@barnabas_count+1",
    read: "SELECT @barnabas_count",
};
const POSTGRES_COUNTER: Counter = Counter {
    reset: "SET LOCAL barnabas.count=0",
    increment: "set_config('barnabas.count',(current_setting('barnabas.count')::int+1)::text,true)<>''",
    read: "SELECT generate_series(1,current_setting('barnabas.count')::int)",
};
const SQLITE_COUNTER: Counter = Counter {
    reset: "SELECT barnabas_count(-barnabas_count(0))",
    increment: "barnabas_count(1)",
    read: "SELECT barnabas_count(0)",
};

/// Adds the checks that the table's keys make necessary to the plan's upsert.
pub async fn install(plan: &mut Plan, settings: &Settings, connection: &mut Connection) -> Result<()> {
    match settings.dialect {
        // The user has named no key, so the table's key decides, and the upsert sets all columns.
        Dialect::MySql if settings.key_mode == KeyMode::RecordValue && settings.key_fields.is_empty() => {}
        Dialect::MySql => {
            let unique_keys = connection.unique_keys(&plan.table).await?;
            guard_mysql(plan, &unique_keys, &settings.health);
        }
        dialect => count_on_conflict(plan, dialect),
    }
    Ok(())
}

fn count_on_conflict(plan: &mut Plan, dialect: Dialect) {
    let is_sqlite = dialect == Dialect::Sqlite;
    let mut differs = Vec::new();
    for Target { column, quoted, .. } in plan.keys() {
        if is_sqlite && column.kind.is_text() && !column.is_managed {
            differs.push(format!("{quoted}<>EXCLUDED.{quoted} COLLATE BINARY"));
        } else if !is_sqlite && column.base_type.ends_with("citext") {
            differs.push(format!("{}.{quoted}::text<>EXCLUDED.{quoted}::text", plan.quoted));
        }
    }
    // `DO NOTHING` takes no condition.
    if differs.is_empty() || plan.updated().next().is_none() {
        return;
    }
    let counter = if is_sqlite { &SQLITE_COUNTER } else { &POSTGRES_COUNTER };
    plan.tail.extend([
        " WHERE CASE WHEN ",
        &differs.join(" OR "),
        " THEN ",
        counter.increment,
        " ELSE 1=1 END",
    ]);
    plan.similar_keys = Some(counter);
}

fn guard_mysql(plan: &mut Plan, unique_keys: &[UniqueKey], health: &Health) {
    let is_in_key = |name: &String| plan.keys().iter().any(|key| key.column.name == *name);
    let is_within = |unique: &UniqueKey| unique.columns.iter().all(is_in_key);
    let is_same = |unique: &UniqueKey| {
        is_within(unique) && unique.columns.len() == plan.keys().len() && !unique.has_prefix
    };
    // The keys behind a view are unknown.
    report_missing_key(plan, plan.is_view || unique_keys.iter().any(is_within), health);

    let mut checks = Vec::new();
    let keys = || plan.keys().iter().filter(|key| !key.column.is_computed);
    let equal: Vec<String> = keys().map(|key| format!("{0}<=>VALUES({0})", key.quoted)).collect();
    if !equal.is_empty() && (plan.is_view || !unique_keys.iter().all(is_same)) {
        checks.push(format!("(~0+(NOT({}))>0)", equal.join(" AND ")));
    }
    // MySQL cannot insert into a view in a statement that assigns a variable.
    let texts = keys().filter(|key| key.column.kind.is_text() && !plan.is_view);
    let differs: Vec<String> = texts.map(|key| format!("HEX({0})<>HEX(VALUES({0}))", key.quoted)).collect();
    if !differs.is_empty() {
        checks.push(format!("IF({},{},0)", differs.join(" OR "), MYSQL_COUNTER.increment));
    }
    // The checks run in an assignment that changes nothing. `IF` would convert some types, such as bits.
    let is_converted = |target: &&Target| {
        !matches!(
            target.column.kind,
            Kind::Integer { .. } | Kind::Text(_) | Kind::LongText(_) | Kind::Binary(_)
        )
    };
    let carrier = plan.updated().chain(keys()).min_by_key(is_converted);
    if let Some(carrier) = carrier
        && !checks.is_empty()
    {
        let assignment = format!(" UPDATE {0}=IF({1},{0},{0}),", carrier.quoted, checks.join("+"));
        plan.tail = plan.tail.replacen(" UPDATE ", &assignment, 1);
        plan.similar_keys = (!differs.is_empty()).then_some(&MYSQL_COUNTER);
    }
}

/// Whether the check has provoked the error.
pub fn has_refused(error: &Error) -> bool {
    error.message().ends_with(OVERFLOW) && error.message().contains('~')
}

pub fn refusal(plan: &Plan) -> Error {
    Error::data(format_args!(
        "a unique key of the table matches a row that does not have the record's key ({}), and the upsert would \
         overwrite that row. Change the table's keys to those of the source",
        key_names(plan)
    ))
}

fn report_missing_key(plan: &Plan, has_key: bool, health: &Health) {
    let names = key_names(plan);
    let key = format!("key {names} of {}", plan.table);
    if has_key {
        return health.clear_warning(&key);
    }
    let warning = format!(
        "The record's key ({names}) is not a unique key of the table {}, so an upsert can add a second row for it. \
         Give the records and the table the same key.",
        plan.table
    );
    health.warn(&key, warning);
}

fn key_names(plan: &Plan) -> String {
    plan.keys().iter().map(|key| key.column.name.as_str()).collect::<Vec<_>>().join(", ")
}
