//! Finds the tables that the source reads, and notices when they change.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use connect_api::{AcceptedLosses, ConnectorContext, Error, Health, Loss, Result};

use super::settings::{Settings, matches};
use crate::database::{Connection, Dialect, Listed, Purpose, TableName};
use crate::keys;

const TABLE_ACCESS_DENIED: &str = "(error 1142)";
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

async fn wanted(settings: &Settings) -> Result<Vec<Listed>> {
    let config = &settings.config;
    let mut connection = Connection::open(&settings.address, Purpose::Read).await?;
    let mut all = connection
        .tables(keys::text(config, "catalog.pattern"), keys::text(config, "schema.pattern"))
        .await?;
    connection.close().await;
    all.retain(|table| is_wanted(settings, table));
    Ok(all)
}

/// The warning of [`unmatched`] for validation. A database that does not answer gives none: the connector reports that.
pub async fn check(settings: &Settings) -> Option<String> {
    if settings.query.is_some() {
        return None;
    }
    unmatched(settings, &tokio::time::timeout(CHECK_TIMEOUT, wanted(settings)).await.ok()?.ok()?)
}

/// A warning if the configuration selects no table, or an entry of its lists selects none.
fn unmatched(settings: &Settings, tables: &[Listed]) -> Option<String> {
    const ADVICE: &str = "Check the spelling and the case, table.types and schema.pattern.";
    let mut entries = Vec::new();
    for name in TableName::parse_list(&settings.config.list("table.whitelist").join(",")) {
        if !tables.iter().any(|table| table.name.spellings().any(|spelling| spelling == name)) {
            entries.push(format!("{name} in table.whitelist"));
        }
    }
    for pattern in &settings.included {
        if !tables.iter().any(|table| matches(pattern, &table.name)) {
            entries.push(format!("{} in table.include.list", pattern.as_str()));
        }
    }
    if entries.is_empty() {
        return tables.is_empty().then(|| format!("No table matches the configuration. {ADVICE}"));
    }
    Some(format!("No table matches {}. {ADVICE}", entries.join(", ")))
}

/// The quoted names of the tables, in the order of their own names.
pub async fn find(settings: &Settings, health: &Health) -> Result<Vec<String>> {
    let all = wanted(settings).await?;
    health.recovered();
    match unmatched(settings, &all) {
        Some(warning) => health.warn("unmatched tables", warning),
        None => health.clear_warning("unmatched tables"),
    }
    let mut tables = BTreeMap::new();
    for table in &all {
        if let Some(other) = tables.insert(table.name.table(), &table.name) {
            return Err(Error::config(format_args!(
                "The tables {other} and {} would share a topic. Choose one with schema.pattern or table.whitelist",
                table.name
            )));
        }
    }
    warn_of_shared_offsets(&all, health);
    Ok(tables.values().map(|name| name.quoted(settings.address.dialect())).collect())
}

/// An offset's partition has a table's name without quotes, so dots in names can make two of them equal.
fn warn_of_shared_offsets(tables: &[Listed], health: &Health) {
    let mut names = BTreeSet::new();
    match tables.iter().find(|table| !names.insert(table.name.to_string())) {
        Some(Listed { name, .. }) => {
            let warning = format!(
                "Two tables have the full name {name}, so they share an offset and can miss rows after a restart. \
                 Read them with two connectors."
            );
            health.warn("shared offset", warning);
        }
        None => health.clear_warning("shared offset"),
    }
}

/// MySQL lists only the tables that the user has a permission for. A query tells such a table from a dropped one.
async fn check_denied_tables(settings: &Settings, before: &[String], now: &[String]) -> Result<()> {
    let accepted = AcceptedLosses::of(settings.config.originals());
    if settings.address.dialect() != Dialect::MySql || before.iter().all(|table| now.contains(table)) {
        return Ok(());
    }
    let mut connection = Connection::open(&settings.address, Purpose::Read).await?;
    for table in before.iter().filter(|table| !now.contains(table)) {
        if let Err(error) = connection.describe(&format!("SELECT * FROM {table}")).await
            && error.message().ends_with(TABLE_ACCESS_DENIED)
        {
            let what = format_args!("The table {table} is no longer read, because the user has lost access");
            // A restarted connector would not miss the table.
            accepted.check(Loss::MissingRows, what, "grant SELECT on it").map_err(Error::permanent)?;
        }
    }
    connection.close().await;
    Ok(())
}

pub async fn watch(
    settings: Settings,
    known: Rc<RefCell<Vec<String>>>,
    context: ConnectorContext,
    health: Health,
) {
    loop {
        tokio::time::sleep(keys::duration(&settings.config, "table.poll.interval.ms")).await;
        let found = async {
            let tables = find(&settings, &health).await?;
            let before = known.borrow().clone();
            check_denied_tables(&settings, &before, &tables).await.map(|()| tables)
        };
        match found.await {
            Ok(tables) if tables == *known.borrow() => {}
            Ok(tables) => {
                known.replace(tables);
                context.request_task_reconfiguration();
            }
            Err(error) if error.is_retriable() => {
                health.retrying(format_args!("Cannot list the tables: {error}"))
            }
            Err(error) => return context.fail(error),
        }
    }
}

fn is_wanted(settings: &Settings, table: &Listed) -> bool {
    let (config, name) = (&settings.config, &table.name);
    let listed = |key| TableName::parse_list(&config.list(key).join(","));
    let is_in = |names: &[TableName]| name.spellings().any(|spelling| names.contains(&spelling));
    let allowed = listed("table.whitelist");
    // A table of another database counts only if the configuration names that database.
    let is_reached = table.is_near
        || keys::text(config, "catalog.pattern").is_some()
        || allowed.contains(name)
        || settings
            .included
            .iter()
            .any(|pattern| name.namespace().is_some_and(|own| pattern.as_str().contains(own)));
    is_reached
        && (name.table() != keys::OFFSETS_TABLE || is_in(&allowed))
        && config.list("table.types").iter().any(|wanted| wanted.eq_ignore_ascii_case(&table.table_type))
        && (allowed.is_empty() || is_in(&allowed))
        && !is_in(&listed("table.blacklist"))
        && (settings.included.is_empty() || settings.included.iter().any(|pattern| matches(pattern, name)))
        && !settings.excluded.iter().any(|pattern| matches(pattern, name))
}
