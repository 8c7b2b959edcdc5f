//! Finds the tables that the source reads, and notices when they change.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use connect_api::{ConnectorContext, Error, Result};

use super::settings::{Settings, matches};
use crate::database::{Connection, Listed, Purpose, TableName};
use crate::keys;

/// The quoted names of the tables, in the order of their own names.
pub async fn find(settings: &Settings) -> Result<Vec<String>> {
    let config = &settings.config;
    let mut connection = Connection::open(&settings.address, Purpose::Read).await?;
    let all = connection
        .tables(keys::text(config, "catalog.pattern"), keys::text(config, "schema.pattern"))
        .await?;
    connection.close().await;
    let mut tables = BTreeMap::new();
    for table in all.iter().filter(|table| is_wanted(settings, table)) {
        if let Some(other) = tables.insert(table.name.table(), &table.name) {
            return Err(Error::config(format_args!(
                "The tables {other} and {} would share a topic. Choose one with schema.pattern or table.whitelist",
                table.name
            )));
        }
    }
    if tables.is_empty() {
        tracing::warn!(
            "No table matches the configuration, so the connector has no task until one is created"
        );
    }
    Ok(tables.values().map(|name| name.quoted(settings.address.dialect())).collect())
}

pub async fn watch(settings: Settings, known: Rc<RefCell<Vec<String>>>, context: ConnectorContext) {
    loop {
        tokio::time::sleep(keys::duration(&settings.config, "table.poll.interval.ms")).await;
        match find(&settings).await {
            Ok(tables) if tables == *known.borrow() => {}
            Ok(tables) => {
                known.replace(tables);
                context.request_task_reconfiguration();
            }
            Err(error) if error.is_retriable() => tracing::warn!("Cannot list the tables: {error}"),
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
        && config.list("table.types").iter().any(|wanted| wanted.eq_ignore_ascii_case(&table.table_type))
        && (allowed.is_empty() || is_in(&allowed))
        && !is_in(&listed("table.blacklist"))
        && (settings.included.is_empty() || settings.included.iter().any(|pattern| matches(pattern, name)))
        && !settings.excluded.iter().any(|pattern| matches(pattern, name))
}
