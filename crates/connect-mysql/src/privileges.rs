//! Finds the databases in which a snapshot may miss tables. The server hides a table from a user who has no privilege
//! on it, but the binlog has its changes.

use connect_api::Result;
use connect_cdc::{Settings, TableId, listing};

use crate::server::{Server, quote_table};

const UNUSED_NAME: &str = "barnabas_privilege_check";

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
        "The user does not have SELECT on all of {}, so a snapshot omits the tables that the server hides there. Grant \
         SELECT on each whole database and take a new snapshot, or name each table in table.include.list",
        listing(&hidden)
    )))
}

/// The server checks the privilege before it looks for the table. Unlike `information_schema`, that covers roles and
/// grants with wildcards.
async fn may_read_all(server: &mut Server, database: &str) -> Result<bool> {
    let sql = format!("SELECT 1 FROM {} LIMIT 0", quote_table(&TableId::new(database, UNUSED_NAME)));
    match server.run(&sql).await {
        Ok(()) => Ok(true),
        Err(error) if error.is_retriable() => Err(error),
        Err(error) => {
            Ok(!["(error 1142)", "(error 1044)"].iter().any(|denied| error.message().ends_with(denied)))
        }
    }
}
