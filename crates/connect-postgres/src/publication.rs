//! The publication, and the tables' replica identities. Both are set before the slot is created, because `pgoutput`
//! looks them up as they were at the time of each change.

use std::collections::{BTreeMap, BTreeSet};

use connect_api::{Error, Result};
use connect_cdc::TableId;
use connect_db_connections::postgres::{quote_literal, quote_name};
use serde_json::Value as Json;
use tracing::{info, warn};

use crate::catalog::{self, Listed, quote_table, text};
use crate::database::Database;
use crate::setup::Setup;

/// A message names at most this many tables.
pub const NAMES_MAX: usize = 10;

pub struct Publication {
    oid: String,
    has_all_tables: bool,
    via_root: bool,
}

pub async fn read(database: &mut Database) -> Result<Option<Publication>> {
    let name = quote_literal(&database.setup.publication);
    let sql = format!("SELECT oid, to_jsonb(p) FROM pg_catalog.pg_publication p WHERE pubname = {name}");
    let Some(row) = database.query(&sql).await?.pop() else { return Ok(None) };
    let json: Json = row.parse(1)?;
    Ok(Some(Publication {
        oid: text(&row, 0),
        has_all_tables: json["puballtables"] == true,
        via_root: json["pubviaroot"] == true,
    }))
}

/// Whether the changes of partitions come under the name of their table.
pub async fn is_via_root(database: &mut Database) -> Result<bool> {
    let existing = read(database).await?.map(|publication| publication.via_root);
    Ok(existing.unwrap_or(database.setup.config.boolean("publish.via.partition.root")))
}

/// Creates or updates the publication. Returns whether it is new.
pub async fn prepare(database: &mut Database) -> Result<bool> {
    let setup = database.setup.clone();
    let mut tables = catalog::tables(database.connection().await?).await?;
    tables.retain(|table| setup.shared.captures(&table.id));
    if tables.is_empty() {
        warn!(
            "The filters of {} match no table. A name in them has the form public.orders.",
            setup.shared.prefix
        );
    }
    set_identities(database, &tables).await?;
    let existing = read(database).await?;
    let statements = match &existing {
        None => vec![creation(&setup, &tables)?],
        Some(publication)
            if setup.choice("publication.autocreate.mode") == "filtered" && !publication.has_all_tables =>
        {
            updates(database, publication, &tables).await?
        }
        Some(_) => Vec::new(),
    };
    for sql in statements {
        info!("The connector runs: {sql}");
        database.connection().await?.query(&sql).await.map_err(|error| match error.code() {
            // Another connector has just done the same.
            Some("42710" | "23505") => Error::retriable(error),
            Some("42501") => {
                Error::failed(format_args!("{error}. Let a superuser or the tables' owner run: {sql}"))
            }
            _ => Error::from(error).context("Cannot set up the publication"),
        })?;
    }
    if existing
        .as_ref()
        .is_some_and(|found| !found.via_root && setup.config.boolean("publish.via.partition.root"))
    {
        warn!("publish.via.partition.root has no effect on the existing publication {}.", setup.publication);
    }
    warn_of_unpublished(database, &tables).await?;
    Ok(existing.is_none())
}

fn creation(setup: &Setup, tables: &[Listed]) -> Result<String> {
    let name = quote_name(&setup.publication);
    let tables = match &*setup.choice("publication.autocreate.mode") {
        "all_tables" => " FOR ALL TABLES".to_owned(),
        "no_tables" => String::new(),
        "filtered" => match list(tables.iter().filter(|table| table.is_logged).map(|table| &table.id)) {
            Some(list) => format!(" FOR TABLE {list}"),
            None => {
                return Err(Error::failed(
                    "The filters match no table for the publication. Check table.include.list.",
                ));
            }
        },
        _ => return Err(Error::failed(missing(setup))),
    };
    let root = if setup.config.boolean("publish.via.partition.root") {
        " WITH (publish_via_partition_root = true)"
    } else {
        ""
    };
    Ok(format!("CREATE PUBLICATION {name}{tables}{root}"))
}

pub fn missing(setup: &Setup) -> String {
    format!(
        "The publication {} does not exist. Create it, or set publication.autocreate.mode.",
        setup.publication
    )
}

/// Only the differences are changed, so the other tables keep their row filters and column lists.
async fn updates(
    database: &mut Database,
    publication: &Publication,
    tables: &[Listed],
) -> Result<Vec<String>> {
    let sql = format!(
        "SELECT n.nspname, c.relname FROM pg_catalog.pg_publication_rel JOIN pg_catalog.pg_class c ON c.oid = prrelid \
         JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE prpubid = {}",
        quote_literal(&publication.oid)
    );
    let present = names(database, &sql).await?;
    let wanted: BTreeSet<TableId> =
        tables.iter().filter(|table| table.is_logged).map(|table| table.id.clone()).collect();
    let name = quote_name(&database.setup.publication);
    let changes = [("ADD", list(wanted.difference(&present))), ("DROP", list(present.difference(&wanted)))];
    let statement = |(verb, list): (&str, Option<String>)| {
        Some(format!("ALTER PUBLICATION {name} {verb} TABLE {}", list?))
    };
    Ok(changes.into_iter().filter_map(statement).collect())
}

fn list<'a>(tables: impl Iterator<Item = &'a TableId>) -> Option<String> {
    let names: Vec<String> = tables.map(|id| format!("ONLY {}", quote_table(id))).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

async fn names(database: &mut Database, sql: &str) -> Result<BTreeSet<TableId>> {
    Ok(database
        .query(sql)
        .await?
        .iter()
        .map(|row| TableId { namespace: text(row, 0), name: text(row, 1) })
        .collect())
}

async fn warn_of_unpublished(database: &mut Database, tables: &[Listed]) -> Result<()> {
    let name = database.setup.publication.clone();
    let sql = format!(
        "SELECT schemaname, tablename FROM pg_catalog.pg_publication_tables WHERE pubname = {}",
        quote_literal(&name)
    );
    let published = names(database, &sql).await?;
    let sources = readable(tables.to_vec(), is_via_root(database).await?);
    let silent = sources.iter().filter(|table| !published.contains(&table.id));
    let silent: Vec<String> = silent.take(NAMES_MAX).map(|table| table.id.to_string()).collect();
    if !silent.is_empty() {
        warn!(
            "The publication {name} sends no changes under the names {}. Add the tables to it. A \
             partitioned table needs publish_via_partition_root.",
            silent.join(", ")
        );
    }
    Ok(())
}

/// Of a partitioned table and its partitions, keeps those under whose names the changes come, so that no row counts twice.
pub fn readable(mut tables: Vec<Listed>, via_root: bool) -> Vec<Listed> {
    let parents: BTreeMap<u32, Option<u32>> = tables.iter().map(|table| (table.oid, table.parent)).collect();
    let have_partitions: BTreeSet<u32> = parents.values().flatten().copied().collect();
    tables.retain(|table| match via_root {
        true => table.parent.is_none_or(|parent| !parents.contains_key(&parent)),
        false => !have_partitions.contains(&table.oid),
    });
    tables
}

/// `ALTER TABLE` locks out all readers, so it runs only for a table whose identity differs.
async fn set_identities(database: &mut Database, tables: &[Listed]) -> Result<()> {
    let setup = database.setup.clone();
    for table in tables {
        let name = table.id.to_string();
        let mut matching =
            setup.identities.iter().filter(|(pattern, _)| pattern.matches(&name).unwrap_or(false));
        let Some((_, identity)) = matching.next() else { continue };
        if matching.next().is_some() {
            return Err(Error::config(format_args!(
                "Two patterns of replica.identity.autoset.values match {name}."
            )));
        }
        let sql = format!(
            "SELECT CASE t.relreplident WHEN 'd' THEN 'DEFAULT' WHEN 'f' THEN 'FULL' WHEN 'n' THEN 'NOTHING' END, \
             (SELECT c.relname FROM pg_catalog.pg_index JOIN pg_catalog.pg_class c ON c.oid = indexrelid \
               WHERE indrelid = t.oid AND indisreplident) \
             FROM pg_catalog.pg_class t WHERE t.oid = '{}'",
            table.oid
        );
        let row = database.row(&sql).await?;
        if row.text(0).map_or_else(|| format!("USING INDEX {}", quote_name(&text(&row, 1))), str::to_owned)
            != *identity
        {
            let limit = setup.config.integer("snapshot.lock.timeout.ms");
            let sql = format!("ALTER TABLE {} REPLICA IDENTITY {identity}", quote_table(&table.id));
            info!("The connector runs: {sql}");
            database
                .query(&format!("SET LOCAL lock_timeout = {limit}; {sql}"))
                .await
                .map_err(|error| error.context(sql))?;
        }
    }
    Ok(())
}
