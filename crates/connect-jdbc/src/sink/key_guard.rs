//! Holds MySQL's upserts to the record's key. `ON DUPLICATE KEY UPDATE` takes the row that any unique key matches.

use connect_api::{Error, Health};

use super::plan::{Plan, Target};
use crate::database::{Kind, UniqueKey};

/// The session's variable that counts the rows whose key is equal only by its collation.
pub const SIMILAR_KEYS: &str = "@barnabas_similar_keys";
/// An expression cannot signal an error, but it can overflow.
const OVERFLOW: &str = "(error 1690)";

/// Adds the checks that the table's keys make necessary to the plan's upsert.
pub fn install(plan: &mut Plan, unique_keys: &[UniqueKey], health: &Health) {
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
    let texts = keys().filter(|key| key.column.kind.is_text());
    let differs: Vec<String> = texts.map(|key| format!("HEX({0})<>HEX(VALUES({0}))", key.quoted)).collect();
    if !differs.is_empty() {
        checks.push(format!("IF({},{SIMILAR_KEYS}:={SIMILAR_KEYS}+1,0)", differs.join(" OR ")));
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
        plan.counts_similar_keys = !differs.is_empty();
    }
}

/// Replaces the error that the check provokes by its cause.
pub fn explain(plan: &Plan, error: Error) -> Error {
    if !(error.message().ends_with(OVERFLOW) && error.message().contains('~')) {
        return error;
    }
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
