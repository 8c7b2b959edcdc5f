//! Reads the DDL of all tables, and starts the catalog and the history with it.

use connect_api::Result;
use connect_cdc::{Snapshot, TableId};
use connect_db_connections::mysql::quote_name;

use crate::capture::{Capture, Origin};
use crate::catalog::Catalog;
use crate::ddl::{self, Session};
use crate::history::Entry;
use crate::labels;
use crate::position::Position;
use crate::server::{Facts, Server};
use crate::settings::SourceSettings;

const SYSTEM_DATABASES: [&str; 4] = ["information_schema", "mysql", "performance_schema", "sys"];

pub struct Definitions {
    /// Statements with their sessions. They replace whatever an earlier snapshot has defined.
    statements: Vec<(Session, String)>,
    pub tables: Vec<TableId>,
}

pub async fn read_definitions(
    server: &mut Server,
    settings: &SourceSettings,
    facts: &Facts,
) -> Result<Definitions> {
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
            let session = Session::of_server(&name, facts.is_mariadb);
            statements.push((session.clone(), format!("DROP DATABASE IF EXISTS {}", quote_name(&name))));
            statements.push((session, format!("CREATE DATABASE {} CHARSET {charset}", quote_name(&name))));
        }
    }
    for id in server.tables().await?.into_iter().filter(is_wanted) {
        match server.definition(&id).await {
            Ok(sql) => statements.push((corrected_session(server, facts, &id, &sql).await?, sql)),
            Err(error) if error.is_retriable() || settings.shared.captures(&id) => return Err(error),
            Err(error) => tracing::warn!("the definition of {id} is left out of the history: {error}"),
        }
        tables.push(id);
    }
    Ok(Definitions { statements, tables })
}

async fn corrected_session(server: &mut Server, facts: &Facts, id: &TableId, sql: &str) -> Result<Session> {
    let mut session = Session::of_server(&id.namespace, facts.is_mariadb);
    if sql.contains(['?', char::REPLACEMENT_CHARACTER]) {
        // A definition that cannot be read is judged when it is recorded.
        let created = ddl::parse(sql, &session)
            .and_then(|statement| Catalog::new(&facts.charset, false).apply(&statement));
        if let Some(change) = created.unwrap_or_default().pop() {
            session.corrections = Some(labels::corrections(server, &change.table).await?);
        }
    }
    Ok(session)
}

/// Only a new snapshot is announced in the topic of schema changes, and not the repair of a history.
pub async fn record_definitions(
    capture: &mut Capture,
    facts: &Facts,
    definitions: &Definitions,
    at: &Position,
    has_offset: bool,
) -> Result<()> {
    capture.catalog = Catalog::new(&facts.charset, facts.ignores_case);
    let (server, position) =
        (capture.settings.shared.prefix.to_string(), Position { is_in_snapshot: true, ..at.clone() });
    let entry = |session: &Session, ddl: &str| Entry {
        server: server.clone(),
        position: position.clone(),
        is_before_position: true,
        session: session.clone(),
        ddl: ddl.to_owned(),
        has_offset: None,
    };
    let mut applied = Vec::new();
    for (session, sql) in &definitions.statements {
        let entry = entry(session, sql);
        let statement = ddl::parse(sql, &entry.session)?;
        applied.extend(capture.apply(&statement, at)?.map(|changes| (entry, statement, changes)));
    }
    let mut first = entry(&Session::default(), &format!("SET character_set_server={}", facts.charset));
    if !has_offset {
        first.has_offset = Some(false);
        capture.unconfirmed.get_or_insert_with(|| position.clone());
    }
    let others = applied.iter().map(|(entry, _, changes)| entry.to_json(changes));
    capture.history.write([first.to_json(&[])].into_iter().chain(others)).await?;
    if at.is_in_snapshot {
        let place = Origin::of_query(at).place(0, at.offset());
        for (entry, statement, changes) in &applied {
            capture.announce(&entry.ddl, statement, changes, Snapshot::True, &place);
        }
    }
    Ok(())
}
