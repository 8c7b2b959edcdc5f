//! What validation asks the server: whether it can send changes, and whether the user may read them. It changes nothing.

use std::rc::Rc;

use connect_api::{ConfigError, Error, Result};
use connect_cdc::{Stored, is_refusal};
use connect_db_connections::postgres::quote_name;

use crate::audit::{self, Moment};
use crate::catalog::{self, is_true, text};
use crate::database::{Database, connect};
use crate::setup::Setup;
use crate::{identities, publication, slot, snapshot};

/// A message names at most this many tables.
const NAMES_MAX: usize = 10;
/// Managed servers give these roles in place of a superuser.
const IS_ADMINISTRATOR: &str = "SELECT bool_or(rolsuper AND rolname = current_user \
    OR rolname ~ '_(superuser|admin)$|^cloudsqlsuperuser$') \
    FROM pg_catalog.pg_roles WHERE pg_has_role(oid, 'member')";

pub async fn all(setup: Rc<Setup>) -> Vec<ConfigError> {
    let database = &mut Database::new(setup.clone());
    let Ok(plan) = setup.shared.snapshot.plan(Stored::Nothing) else { return Vec::new() };
    let mut results = vec![("database.hostname", database.connection().await.map(drop))];
    if results.iter().all(|(_, result)| result.is_ok()) {
        if plan.stream {
            results.push(("database.hostname", wal_level(database).await));
            results.push(("database.user", replication(&setup).await));
            results.push(("slot.name", slot::read(database).await.map(drop)));
            results.push(("publication.name", publication(database).await));
        }
        if plan.read_rows {
            results.push(("database.user", privileges(database).await));
        }
        // The task repeats what cannot be checked now.
        if let Ok(Err(error)) =
            tokio::time::timeout(audit::TIMEOUT, audit::run(database, Moment::BeforeStart)).await
            && is_refusal(&error)
        {
            results.push(("database.dbname", Err(error)));
        }
    }
    database.close().await;
    results
        .into_iter()
        .filter_map(|(key, result)| Some(ConfigError::about(key, result.err()?.message())))
        .collect()
}

pub async fn wal_level(database: &mut Database) -> Result<()> {
    let version = database.connection().await?.server_version();
    match &*text(&database.row("SHOW wal_level").await?, 0) {
        "logical" => Ok(()),
        // The server raises its level by itself while it has a logical slot.
        "replica" if version >= 190_000 => Ok(()),
        level => Err(Error::failed(format_args!(
            "The server has wal_level={level}. Run ALTER SYSTEM SET wal_level = logical, and restart PostgreSQL."
        ))),
    }
}

async fn replication(setup: &Setup) -> Result<()> {
    let user = quote_name(&setup.options.user);
    let advice = |error| {
        Error::failed(format_args!(
            "{error}. The user must be able to replicate: ALTER ROLE {user} REPLICATION."
        ))
    };
    connect(setup, true).await.map_err(advice)?.close().await;
    Ok(())
}

async fn publication(database: &mut Database) -> Result<()> {
    let setup = database.setup.clone();
    if publication::read(database).await?.is_some() {
        return Ok(());
    }
    let name = quote_name(&setup.publication);
    let (right, message) = match &*publication::mode(database, None).await? {
        "disabled" => return Err(Error::failed(publication::missing(&setup))),
        "all_tables" => (
            IS_ADMINISTRATOR,
            format!(
                "Only a superuser can create a publication of all tables. Let one run CREATE \
                 PUBLICATION {name} FOR ALL TABLES, or set publication.autocreate.mode=filtered. Either way, first {}.",
                identities::FIRST
            ),
        ),
        _ => (
            "SELECT has_database_privilege(current_database(), 'CREATE')",
            format!(
                "The user cannot create the publication {name}. Create it, or grant CREATE on the database to the user."
            ),
        ),
    };
    if is_true(&database.row(right).await?, 0) { Ok(()) } else { Err(Error::failed(message)) }
}

/// The snapshot needs `SELECT` on its tables.
async fn privileges(database: &mut Database) -> Result<()> {
    let setup = database.setup.clone();
    let all = catalog::tables(database.connection().await?).await?;
    let tables = match snapshot::tables(database, all).await {
        // A locked table hides the publication's tables, and must not make the config invalid.
        Err(error) if error.is_retriable() => return Ok(()),
        tables => tables?,
    };
    let own = tables.iter().filter(|table| setup.shared.snapshot.select_override(&table.id).is_none());
    let oids: Vec<String> = own.map(|table| table.oid.to_string()).collect();
    let sql = format!(
        "SELECT oid::regclass FROM pg_catalog.pg_class WHERE oid = ANY ('{{{}}}') AND relnatts > 0 \
         AND NOT (has_any_column_privilege(oid, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE')) LIMIT {NAMES_MAX}",
        oids.join(",")
    );
    let names: Vec<String> = database.query(&sql).await?.iter().map(|row| text(row, 0)).collect();
    if names.is_empty() {
        return Ok(());
    }
    Err(Error::failed(format_args!(
        "The snapshot cannot read {}. Grant SELECT on the tables and USAGE on their schemas to \
         the user, or leave them out with table.include.list.",
        names.join(", ")
    )))
}
