//! Reads the DDL of all tables, and starts the catalog and the history with it.

use connect_api::Result;
use connect_cdc::{Snapshot, TableId};
use connect_db_connections::mysql::quote_name;

use crate::capture::{Capture, Origin};
use crate::catalog::Catalog;
use crate::ddl::{self, Session};
use crate::history::Entry;
use crate::position::Position;
use crate::server::{Facts, Server};
use crate::settings::SourceSettings;

const SYSTEM_DATABASES: [&str; 4] = ["information_schema", "mysql", "performance_schema", "sys"];

pub struct Definitions {
    /// Statements with their databases. They replace whatever an earlier snapshot has defined.
    statements: Vec<(String, String)>,
    pub tables: Vec<TableId>,
}

pub async fn read_definitions(server: &mut Server, settings: &SourceSettings) -> Result<Definitions> {
    let is_wanted = |id: &TableId| {
        settings.keeps_ddl_of(id)
            && (!SYSTEM_DATABASES.contains(&id.namespace.as_str())
                || settings.shared.captures_namespace(&id.namespace))
    };
    let (mut statements, mut tables) = (Vec::new(), Vec::new());
    for [name, charset] in
        server.rows("SELECT SCHEMA_NAME, DEFAULT_CHARACTER_SET_NAME FROM information_schema.SCHEMATA").await?
    {
        if is_wanted(&TableId::new(&name, "")) {
            statements.push((name.clone(), format!("DROP DATABASE IF EXISTS {}", quote_name(&name))));
            statements
                .push((name.clone(), format!("CREATE DATABASE {} CHARSET {charset}", quote_name(&name))));
        }
    }
    for id in server.tables().await?.into_iter().filter(is_wanted) {
        match server.definition(&id).await {
            Ok(sql) => statements.push((id.namespace.clone(), sql)),
            Err(error) if error.is_retriable() || settings.shared.captures(&id) => return Err(error),
            Err(error) => tracing::warn!("the definition of {id} is left out of the history: {error}"),
        }
        tables.push(id);
    }
    if !tables.iter().any(|id| settings.shared.captures(id)) {
        tracing::warn!(
            "The filters of {} match no table. A table's name has the form shop.orders.",
            settings.shared.prefix
        );
    }
    Ok(Definitions { statements, tables })
}

/// Only a new snapshot is announced in the topic of schema changes, and not the repair of a history.
pub async fn record_definitions(
    capture: &mut Capture,
    facts: &Facts,
    definitions: &Definitions,
    at: &Position,
) -> Result<()> {
    capture.catalog = Catalog::new(&facts.charset, facts.ignores_case);
    let (server, position) =
        (capture.settings.shared.prefix.to_string(), Position { is_in_snapshot: true, ..at.clone() });
    let entry = |database: &str, ddl: &str| Entry {
        server: server.clone(),
        position: position.clone(),
        is_before_position: true,
        session: Session {
            database: database.to_owned(),
            is_mariadb: facts.is_mariadb,
            ..Session::default()
        },
        ddl: ddl.to_owned(),
    };
    let mut applied = Vec::new();
    for (database, sql) in &definitions.statements {
        let entry = entry(database, sql);
        let statement = ddl::parse(sql, &entry.session)?;
        applied.extend(capture.apply(&statement, at)?.map(|changes| (entry, statement, changes)));
    }
    let first = entry("", &format!("SET character_set_server={}", facts.charset)).to_json(&[]);
    let others = applied.iter().map(|(entry, _, changes)| entry.to_json(changes));
    capture.history.write([first].into_iter().chain(others)).await?;
    if at.is_in_snapshot {
        let place = Origin::of_query(at).place(0, at.offset());
        for (entry, statement, changes) in &applied {
            capture.announce(&entry.ddl, statement, changes, Snapshot::True, &place);
        }
    }
    Ok(())
}
