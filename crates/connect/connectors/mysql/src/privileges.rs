//! Finds the databases in which a snapshot may miss tables. The server hides a table from a user who has no privilege
//! on it, but the binlog has its changes.

use connect_api::{Loss, Result};
use connect_cdc::{Consent, Settings, TableId, listing};
use connect_db_connections::mysql::quote_name;

use crate::server::{Server, quote_table};
use crate::settings::SourceSettings;

const UNUSED_NAME: &str = "barnabas_privilege_check";

/// Refuses a snapshot that would leave out a table or a database that an include list names.
pub async fn check_named(server: &mut Server, settings: &Settings, visible: &[TableId]) -> Result<()> {
    for id in settings.named_beside(visible) {
        // An empty database has no tables, but the user can see it.
        let is_database = id.name.is_empty();
        let sql = if is_database {
            format!("SHOW CREATE DATABASE {}", quote_name(&id.namespace))
        } else {
            probe(&id)
        };
        if !is_allowed(server, &sql).await? {
            let name = if is_database { id.namespace } else { id.to_string() };
            settings.check(
                Consent::Listed(Loss::MissingRows),
                format_args!("The server hides {name} from the user, so a snapshot would leave it out"),
                "grant SELECT on it, or remove it from the include list",
            )?;
        }
    }
    Ok(())
}

/// Refuses a change of a table that the snapshot could not see. Returns true if the user accepts its loss.
pub async fn skips_hidden(server: &mut Server, settings: &SourceSettings, id: &TableId) -> Result<bool> {
    if settings.config.is_set("inconsistent.schema.handling.mode") || !is_hidden(server, id).await? {
        return Ok(false);
    }
    settings.shared.check(
        Consent::Listed(Loss::MissingRows),
        format_args!("{id} has changed, but the server hides the table from the user, so it has no copy"),
        "grant SELECT on it and delete the offsets to take a new snapshot, or name it in table.exclude.list",
    )?;
    Ok(true)
}

/// It is also true for a table that does not exist.
pub async fn is_hidden(server: &mut Server, id: &TableId) -> Result<bool> {
    Ok(!is_allowed(server, &probe(id)).await?)
}

/// A warning if the filters may capture tables that the user cannot see.
pub async fn hidden_tables(
    server: &mut Server,
    settings: &Settings,
    visible: &[TableId],
) -> Result<Option<String>> {
    if may_read_all(server, UNUSED_NAME).await? {
        return Ok(None);
    }
    let rows = server.rows("SELECT SCHEMA_NAME FROM information_schema.SCHEMATA").await?;
    let databases: Vec<String> = rows.into_iter().map(|[name]| name).collect();
    let mut hidden = settings.unmatched_namespaces(&databases);
    for database in &databases {
        if settings.may_capture_more(database, visible) && !may_read_all(server, database).await? {
            hidden.push(database);
        }
    }
    if hidden.is_empty() {
        return Ok(None);
    }
    Ok(Some(format!(
        "The user does not have SELECT on all of {}, so a snapshot omits the tables that the server hides there, and \
         their first change stops the task. Grant SELECT on each whole database and take a new snapshot, or \
         name each table in table.include.list",
        listing(&hidden)
    )))
}

async fn may_read_all(server: &mut Server, database: &str) -> Result<bool> {
    is_allowed(server, &probe(&TableId::new(database, UNUSED_NAME))).await
}

fn probe(table: &TableId) -> String {
    format!("SELECT 1 FROM {} LIMIT 0", quote_table(table))
}

/// The server checks the privilege before it looks for the table. Unlike `information_schema`, that covers roles and
/// grants with wildcards.
async fn is_allowed(server: &mut Server, sql: &str) -> Result<bool> {
    match server.run(sql).await {
        Ok(()) => Ok(true),
        Err(error) if error.is_retriable() => Err(error),
        Err(error) => {
            Ok(!["(error 1142)", "(error 1044)"].iter().any(|denied| error.message().ends_with(denied)))
        }
    }
}
