//! PostgreSQL refuses updates and deletes on a published table without a replica identity. This finds the tables on
//! which the connector's own statements would cause that. A publication that is already there is the user's choice.

use std::collections::{BTreeMap, BTreeSet};

use connect_api::{Error, Result};
use connect_db_connections::postgres::{Connection, quote_name};

use crate::audit::{self, listing};
use crate::catalog::{self, Listed, is_true, quote_table, text};
use crate::database::Database;
use crate::publication::{self, IS_EXCEPTION, Publication};
use crate::setup::Setup;

/// Every advice to publish a table or its updates begins with this, or it would break the application.
pub const FIRST: &str = "give each table without a primary key REPLICA IDENTITY FULL, or PostgreSQL will refuse its updates and deletes";

/// The key of the warning.
pub const BLOCKED_WRITES: &str = "blocked_writes";

/// What decides whether a table takes updates and deletes.
struct Facts {
    /// As it follows `REPLICA IDENTITY`.
    identity: String,
    has_primary_key: bool,
    has_virtual_column: bool,
    /// It has a stored generated column, and the server needs that to be published. That is so from version 18.
    has_stored_column: bool,
}

impl Facts {
    /// `FULL` needs all columns in each of the table's publications.
    fn is_identified_by(&self, identity: &str, memberships: &[Membership]) -> bool {
        let is_whole =
            |member: &Membership| !member.has_column_list && (member.sends_stored || !self.has_stored_column);
        match identity {
            "DEFAULT" => self.has_primary_key,
            "FULL" => !self.has_virtual_column && memberships.iter().all(is_whole),
            other => other != "NOTHING",
        }
    }
}

/// A table that takes no updates and deletes once the task has started.
struct Blocked {
    table: Listed,
    cause: Cause,
}

#[derive(PartialEq)]
enum Cause {
    Publication,
    Autoset,
    /// An earlier run has blocked it, or the user asks for `NOTHING`.
    Known,
}

/// Refuses to block a table, unless the user has chosen that. Returns the tables that will be blocked, and those of
/// which only the inserts will be published instead.
pub async fn check(
    database: &mut Database,
    existing: Option<&Publication>,
    mode: &str,
) -> Result<(Vec<Listed>, Vec<Listed>)> {
    let found = about_to_block(database, existing, mode).await?;
    let by_autoset = found.iter().filter(|found| found.cause == Cause::Autoset);
    if let Some(names) = listing(by_autoset.map(|found| &found.table.id)) {
        return Err(harmful_identity(&names));
    }
    let is_chosen = existing.is_some() || database.setup.config.is_set("publication.autocreate.mode");
    let is_narrowed = existing.is_none() && publication::narrows(&database.setup, mode);
    let mut blocked = Vec::new();
    let mut insert_only = Vec::new();
    for Blocked { table, cause } in found {
        match cause {
            Cause::Publication if is_narrowed => {}
            Cause::Publication if !is_chosen => insert_only.push(table),
            _ => blocked.push(table),
        }
    }
    Ok((blocked, insert_only))
}

/// Whether a new publication of all tables would block one.
pub async fn would_block_any(database: &mut Database) -> Result<bool> {
    let blocked = about_to_block(database, None, "all_tables").await?;
    Ok(blocked.iter().any(|found| found.cause == Cause::Publication))
}

pub fn harmful_identity(names: &str) -> Error {
    Error::config(format_args!(
        "With replica.identity.autoset.values, PostgreSQL would refuse the application's updates and deletes on {names}. \
         An identity needs its index, all of its columns in each publication, also the generated ones, and the columns \
         of each row filter. Change the publication, or remove the entry."
    ))
    .permanent()
}

/// The tables that take updates and deletes now, but not once the task has set up the publication and the identities.
/// If an earlier run has warned, the connector's statements are the cause, so the publication's blocked tables count too.
async fn about_to_block(
    database: &mut Database,
    existing: Option<&Publication>,
    mode: &str,
) -> Result<Vec<Blocked>> {
    let setup = database.setup.clone();
    let adds_all = mode == "all_tables" && existing.is_none();
    let adds_captured =
        mode == "filtered" && existing.is_none_or(|found| !found.omits("update") || !found.omits("delete"));
    let has_warned = setup.health.warning_details().iter().any(|warning| warning.key == BLOCKED_WRITES);
    if !has_warned && !adds_all && !adds_captured && setup.identities.is_empty() {
        return Ok(Vec::new());
    }
    let tables = catalog::tables(database.connection().await?).await?;
    let by_oid = catalog::by_oid(&tables);
    let facts = facts(database, tables.iter()).await?;
    let published = published(database).await?;
    let mut blocked = Vec::new();
    for table in &tables {
        let Some(facts) = facts.get(&table.oid) else { continue };
        // A publication of a partitioned table includes its partitions.
        let lineage = catalog::lineage(table, &by_oid);
        let mut memberships = memberships(&published, &lineage);
        let is_captured = lineage.iter().any(|member| setup.shared.captures(&member.id));
        let is_blocked = !memberships.is_empty() && !facts.is_identified_by(&facts.identity, &memberships);
        if adds_all || adds_captured && is_captured {
            let sends_stored = existing.is_none_or(Publication::sends_stored);
            memberships.push(Membership { has_column_list: false, sends_stored });
        }
        let autoset =
            if setup.shared.captures(&table.id) { setup.identities_of(&table.id).next() } else { None };
        if memberships.is_empty() || facts.is_identified_by(autoset.unwrap_or(&facts.identity), &memberships)
        {
            continue;
        }
        let was_added = has_warned && existing.is_some_and(|found| found.has_all_tables || is_captured);
        let cause = match autoset {
            None if is_blocked && !was_added => continue,
            _ if is_blocked => Cause::Known,
            Some(identity) if identity == "NOTHING" => Cause::Known,
            Some(identity) if *identity != facts.identity => Cause::Autoset,
            _ => Cause::Publication,
        };
        blocked.push(Blocked { table: table.clone(), cause });
    }
    Ok(blocked)
}

/// Whether the server would refuse a delete or an update now. It checks that for `EXPLAIN` too, which changes no row.
/// The connection must be in a transaction.
pub async fn refuses_writes(connection: &mut Connection, table: &Listed) -> Result<bool> {
    let sql = format!(
        "SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = '{}' AND attnum > 0 AND NOT attisdropped LIMIT 1",
        table.oid
    );
    let column = connection.query(&sql).await?.first().map(|row| quote_name(&text(row, 0)));
    let name = quote_table(&table.id);
    let update = column.map(|column| format!("UPDATE ONLY {name} SET {column} = DEFAULT"));
    for sql in update.into_iter().chain([format!("DELETE FROM ONLY {name}")]) {
        connection.query("SAVEPOINT probe").await?;
        let outcome = connection.query(&format!("EXPLAIN {sql}")).await;
        connection.query("ROLLBACK TO probe").await?;
        if outcome.is_err_and(|error| matches!(error.code(), Some("55000" | "42P10"))) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The tables that the publication would block as they are now.
pub async fn without_identity(
    database: &mut Database,
    tables: &[Listed],
    publication: &Publication,
) -> Result<BTreeSet<u32>> {
    let membership = [Membership { has_column_list: false, sends_stored: publication.sends_stored() }];
    let mut facts = facts(database, tables.iter()).await?;
    facts.retain(|_, facts| !facts.is_identified_by(&facts.identity, &membership));
    Ok(facts.into_keys().collect())
}

/// Removes the tables that have got an identity, or are gone.
pub async fn retain_blocked(database: &mut Database, tables: &mut Vec<Listed>) -> Result<()> {
    let facts = facts(database, tables.iter()).await?;
    let published = published(database).await?;
    let all = catalog::tables(database.connection().await?).await?;
    let by_oid = catalog::by_oid(&all);
    tables.retain(|table| {
        let memberships = memberships(&published, &catalog::lineage(table, &by_oid));
        !memberships.is_empty()
            && facts
                .get(&table.oid)
                .is_some_and(|facts| !facts.is_identified_by(&facts.identity, &memberships))
    });
    Ok(())
}

pub fn warning(setup: &Setup, tables: &[Listed]) -> Option<String> {
    let names = listing(tables.iter().map(|table| &table.id))?;
    let name = quote_name(&setup.publication);
    let other_way = match &*setup.choice("publication.autocreate.mode") {
        "all_tables" if tables.iter().any(|table| !setup.shared.captures(&table.id)) => {
            " Before the first start, publication.autocreate.mode=filtered leaves out the tables that are not captured."
        }
        _ => "",
    };
    Some(format!(
        "With the publication {name}, PostgreSQL refuses the application's updates and deletes on {names}, which lack a \
         usable replica identity. Give each a primary key that is not deferrable and REPLICA IDENTITY DEFAULT, or \
         REPLICA IDENTITY FULL if all its columns are published.{other_way}"
    ))
}

/// Only tables that hold rows and are in the log have facts.
async fn facts<'a>(
    database: &mut Database,
    tables: impl Iterator<Item = &'a Listed>,
) -> Result<BTreeMap<u32, Facts>> {
    let has_index = |condition: &str| {
        format!(
            "EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND indisvalid AND indimmediate AND {condition})"
        )
    };
    let version = database.connection().await?.server_version();
    let has_generated = |kind: char| match version {
        ..180_000 => "false".to_owned(),
        _ => format!(
            "EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attgenerated = '{kind}' AND NOT attisdropped)"
        ),
    };
    let sql = format!(
        "SELECT c.oid, CASE WHEN relreplident = 'd' THEN 'DEFAULT' WHEN relreplident = 'f' THEN 'FULL' \
           WHEN relreplident = 'i' AND {} THEN 'USING INDEX' ELSE 'NOTHING' END, {}, {}, {} \
         FROM pg_catalog.pg_class c WHERE c.oid = ANY ({})",
        has_index("indisreplident"),
        has_index("indisprimary"),
        has_generated('v'),
        has_generated('s'),
        audit::oids(tables.filter(|table| table.is_logged && !table.is_partitioned)),
    );
    let mut by_table = BTreeMap::new();
    for row in database.query(&sql).await? {
        let facts = Facts {
            identity: text(&row, 1),
            has_primary_key: is_true(&row, 2),
            has_virtual_column: is_true(&row, 3),
            has_stored_column: is_true(&row, 4),
        };
        by_table.insert(row.parse(0)?, facts);
    }
    Ok(by_table)
}

/// What a publication of updates or deletes names.
#[derive(Default)]
struct Published {
    all: bool,
    sends_stored: bool,
    /// Each table, and whether it has a column list.
    tables: BTreeMap<u32, bool>,
    schemas: BTreeSet<String>,
    exceptions: BTreeSet<u32>,
}

/// How one publication has a table.
struct Membership {
    has_column_list: bool,
    sends_stored: bool,
}

fn memberships(published: &BTreeMap<u32, Published>, lineage: &[&Listed]) -> Vec<Membership> {
    let mut found = Vec::new();
    for publication in published.values() {
        let is_named = |table: &&Listed| {
            publication.tables.contains_key(&table.oid) || publication.schemas.contains(&table.id.namespace)
        };
        if (publication.all || lineage.iter().any(is_named))
            && !lineage.iter().any(|table| publication.exceptions.contains(&table.oid))
        {
            let has_column_list =
                lineage.iter().any(|table| publication.tables.get(&table.oid) == Some(&true));
            found.push(Membership { has_column_list, sends_stored: publication.sends_stored });
        }
    }
    found
}

/// The view `pg_publication_tables` would wait for the locks of tables.
async fn published(database: &mut Database) -> Result<BTreeMap<u32, Published>> {
    let sql = format!(
        "SELECT p.oid, puballtables, to_jsonb(p) ->> 'pubgencols' = 's', prrelid, to_jsonb(r) ->> 'prattrs' IS NOT NULL, \
         {IS_EXCEPTION} FROM pg_catalog.pg_publication p \
         LEFT JOIN pg_catalog.pg_publication_rel r ON prpubid = p.oid WHERE pubupdate OR pubdelete"
    );
    let mut published: BTreeMap<u32, Published> = BTreeMap::new();
    for row in &database.query(&sql).await? {
        let publication = published.entry(row.parse(0)?).or_default();
        publication.all = is_true(row, 1);
        publication.sends_stored = is_true(row, 2);
        let Ok(table) = row.parse(3) else { continue };
        if is_true(row, 5) {
            publication.exceptions.insert(table);
        } else {
            publication.tables.insert(table, is_true(row, 4));
        }
    }
    if database.connection().await?.server_version() >= 150_000 {
        let sql = "SELECT pnpubid, nspname FROM pg_catalog.pg_publication_namespace \
                   JOIN pg_catalog.pg_namespace n ON n.oid = pnnspid";
        for row in &database.query(sql).await? {
            if let Some(publication) = published.get_mut(&row.parse(0)?) {
                publication.schemas.insert(text(row, 1));
            }
        }
    }
    Ok(published)
}

/// It is an incident, because a later run cannot tell that this connector has caused it, even with another config.
pub fn report(setup: &Setup, tables: &[Listed]) {
    match warning(setup, tables) {
        Some(warning) => setup.health.report_incident(BLOCKED_WRITES, warning),
        None => setup.health.clear_warning(BLOCKED_WRITES),
    }
}

#[test]
fn a_table_is_not_in_a_publication_that_excepts_it_or_its_parent() {
    let table = |oid| Listed {
        oid,
        id: connect_cdc::TableId::new("s", "t"),
        is_partitioned: false,
        is_logged: true,
        parent: None,
        rows: 0.0,
    };
    let published = [(9, Published { all: true, exceptions: [1].into(), ..Published::default() })].into();
    assert!(memberships(&published, &[&table(2), &table(1)]).is_empty());
    assert_eq!(memberships(&published, &[&table(2)]).len(), 1);
}
