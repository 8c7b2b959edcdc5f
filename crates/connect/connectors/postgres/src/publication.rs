//! The publication, and the tables' replica identities. Both are set before the slot is created, because `pgoutput`
//! looks them up as they were at the time of each change.

use std::collections::{BTreeMap, BTreeSet};

use connect_api::{Error, Result};
use connect_cdc::{Operation, TableId};
use connect_db_connections::postgres::{Row, quote_literal, quote_name};
use serde_json::Value as Json;
use tracing::info;

use crate::audit::{self, listing};
use crate::catalog::{self, Description, Listed, quote_table, text};
use crate::database::Database;
use crate::identities;
use crate::setup::Setup;

const MODE: &str = "publication.autocreate.mode";
/// The comment on a publication of single tables that a connector has made without being told which kind to make.
const MANAGED: &str = "Barnabas Connect adds the tables that it captures.";
/// The comment on a publication that a connector has made without updates and deletes, because it skips them.
const NARROWED: &str = "Barnabas Connect follows skipped.operations.";
/// The application's writes wait behind a lock that waits. It is shorter than the default of `deadlock_timeout`.
const LOCK_TIMEOUT: &str = "500ms";
/// SQL: whether the row `r` of `pg_publication_rel` keeps its table out, as `EXCEPT` does from PostgreSQL 19.
pub const IS_EXCEPTION: &str = "coalesce(to_jsonb(r) ->> 'prexcept' = 'true', false)";

pub struct Publication {
    pub has_all_tables: bool,
    /// The connector adds the tables that it captures, also while it runs.
    pub is_managed: bool,
    /// It lacks updates and deletes because of `skipped.operations`.
    pub is_narrowed: bool,
    via_root: bool,
    /// Its row of `pg_publication`, whose columns differ between versions.
    json: Json,
}

impl Publication {
    /// Whether it leaves out an operation, such as `delete`.
    pub fn omits(&self, operation: &str) -> bool {
        self.json[format!("pub{operation}")] == false
    }

    /// Whether it sends stored generated columns.
    pub fn sends_stored(&self) -> bool {
        self.json["pubgencols"] == "s"
    }
}

pub async fn read(database: &mut Database) -> Result<Option<Publication>> {
    let name = quote_literal(&database.setup.publication);
    let sql = format!(
        "SELECT to_jsonb(p), obj_description(oid, 'pg_publication') FROM pg_catalog.pg_publication p WHERE pubname = {name}"
    );
    let Some(row) = database.query(&sql).await?.pop() else { return Ok(None) };
    let json: Json = row.parse(0)?;
    Ok(Some(Publication {
        has_all_tables: json["puballtables"] == true,
        is_managed: row.text(1) == Some(MANAGED) && !database.setup.config.is_set(MODE),
        is_narrowed: row.text(1) == Some(NARROWED),
        via_root: json["pubviaroot"] == true,
        json,
    }))
}

/// Whether the changes of partitions come under the name of their table.
pub async fn is_via_root(database: &mut Database) -> Result<bool> {
    let existing = read(database).await?.map(|publication| publication.via_root);
    Ok(existing.unwrap_or(database.setup.config.boolean("publish.via.partition.root")))
}

/// `publication.autocreate.mode`. If it is not set, a new publication gets all tables only if tables that do not exist
/// yet may be captured, and if that blocks no table.
pub async fn mode(database: &mut Database, existing: Option<&Publication>) -> Result<String> {
    let setup = database.setup.clone();
    if setup.config.is_set(MODE) || existing.is_some() {
        return Ok(setup.choice(MODE));
    }
    let tables = catalog::tables(database.connection().await?).await?;
    let ids: Vec<TableId> = tables.iter().map(|table| table.id.clone()).collect();
    let is_filtered = setup.shared.captures_only(&ids) && owns_captured(database, &tables).await?
        || identities::would_block_any(database).await?;
    Ok(if is_filtered { "filtered" } else { "all_tables" }.to_owned())
}

/// Only an owner may publish a single table. The administrator of a hosted database may publish all without owning any.
async fn owns_captured(database: &mut Database, tables: &[Listed]) -> Result<bool> {
    let sql = "SELECT oid FROM pg_catalog.pg_class WHERE relkind IN ('r', 'p') AND NOT pg_has_role(relowner, 'USAGE')";
    let foreign: BTreeSet<String> = database.query(sql).await?.iter().map(|row| text(row, 0)).collect();
    let mut captured = tables.iter().filter(|table| database.setup.shared.captures(&table.id));
    Ok(captured.all(|table| !foreign.contains(&table.oid.to_string())))
}

/// Whether a new publication leaves out updates and deletes, and so blocks no table. A managed one blocks none anyway.
pub fn narrows(setup: &Setup, mode: &str) -> bool {
    // That strategy ends the windows of incremental snapshots with deletes.
    let needs_deletes = setup.choice("incremental.snapshot.watermarking.strategy") == "insert_delete";
    let is_skipped = setup.shared.skips(Operation::Update) && setup.shared.skips(Operation::Delete);
    is_skipped && !needs_deletes && !manages(setup, mode)
}

fn manages(setup: &Setup, mode: &str) -> bool {
    mode == "filtered" && !setup.config.is_set(MODE)
}

/// Adds the captured tables that a managed publication lacks. Those that it would block join the publication of inserts.
/// `watch` then finds their earlier rows. Returns the oids of the tables that the server refuses to add.
pub async fn extend(database: &mut Database) -> Result<BTreeSet<u32>> {
    let setup = database.setup.clone();
    let mut refused = BTreeSet::new();
    let Some(publication) = read(database).await?.filter(|found| found.is_managed) else {
        return Ok(refused);
    };
    let present = members(database, &setup.publication).await?;
    let all = catalog::tables(database.connection().await?).await?;
    let by_oid = catalog::by_oid(&all);
    let is_among = |table: &Listed, members: &BTreeSet<TableId>| {
        catalog::lineage(table, &by_oid).iter().any(|member| members.contains(&member.id))
    };
    let is_lacking =
        |table: &&Listed| table.is_logged && setup.shared.captures(&table.id) && !is_among(table, &present);
    let lacking: Vec<&Listed> = all.iter().filter(is_lacking).collect();
    if lacking.is_empty() {
        return Ok(refused);
    }
    let inserted = members(database, &setup.insert_publication).await?;
    // Only a start sets the identities, so a table that waits for one counts as blocked too.
    let keyless = identities::without_identity(database, &all, &publication).await?;
    let keyless = all.iter().filter(|table| keyless.contains(&table.oid));
    let blocked: BTreeSet<u32> =
        keyless.flat_map(|table| catalog::lineage(table, &by_oid)).map(|table| table.oid).collect();
    for table in lacking {
        let target = match blocked.contains(&table.oid) {
            true if is_among(table, &inserted) => continue,
            true => &setup.insert_publication,
            false => &setup.publication,
        };
        let name = quote_table(&table.id);
        let sql = format!("ALTER PUBLICATION {} ADD TABLE ONLY {name}", quote_name(target));
        info!("The connector runs: {sql}");
        // The earlier rows of an open transaction would be neither published nor visible to `watch`.
        let lock = format!("SET LOCAL lock_timeout = '{LOCK_TIMEOUT}'; LOCK TABLE {name} IN SHARE MODE");
        match audit::query(database, &format!("{lock}; {sql}")).await {
            Err(error) if error.is_retriable() => return Err(error),
            Err(error) => {
                setup.health.note(format_args!("Cannot add {} to the publication: {error}", table.id));
                refused.insert(table.oid);
            }
            Ok(_) => {}
        }
    }
    Ok(refused)
}

/// The included generated columns that the log lacks. One that the publication sends is only newer than the change.
pub async fn omitted_columns(database: &mut Database, table: &Description) -> Result<Vec<String>> {
    let setup = database.setup.clone();
    let mut names: Vec<String> = table.unlogged.iter().map(|(name, _)| name.clone()).collect();
    names.retain(|name| setup.shared.includes_column(&table.id, name));
    if !names.is_empty() && read(database).await?.is_some_and(|found| found.sends_stored()) {
        let sql = format!(
            "SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = '{}' AND attgenerated = 's'",
            table.oid
        );
        let stored = database.query(&sql).await?;
        names.retain(|name| stored.iter().all(|row| row.text(0) != Some(name.as_str())));
    }
    Ok(names)
}

/// Creates or updates the publication. Returns whether it is new. `resumes`: the task goes on without a snapshot.
pub async fn prepare(database: &mut Database, has_slot: bool, resumes: bool) -> Result<bool> {
    let setup = database.setup.clone();
    let all = catalog::tables(database.connection().await?).await?;
    let tables: Vec<Listed> = all.iter().filter(|table| setup.shared.captures(&table.id)).cloned().collect();
    let existing = read(database).await?;
    let mode = mode(database, existing.as_ref()).await?;
    let (blocked, insert_only) = identities::check(database, existing.as_ref(), &mode).await?;
    identities::report(&setup, &blocked);
    setup.blocked_tables.replace(blocked);
    set_identities(database, &tables).await?;
    let statements = match &existing {
        None => {
            // A publication of a partitioned table includes its partitions.
            let by_oid = catalog::by_oid(&all);
            let lineages = insert_only.iter().flat_map(|table| catalog::lineage(table, &by_oid));
            let insert_only: BTreeSet<u32> = lineages.map(|table| table.oid).collect();
            vec![creation(
                &setup,
                &mode,
                &tables,
                &insert_only,
                database.connection().await?.server_version(),
            )?]
        }
        Some(publication) if mode == "filtered" && !publication.has_all_tables => {
            updates(database, &tables, has_slot, resumes).await?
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
    // The tables of a snapshot must be published before its view. Later audits repeat what fails here.
    if let Err(error) = extend(database).await
        && error.is_retriable()
    {
        return Err(error);
    }
    if existing
        .as_ref()
        .is_some_and(|found| !found.via_root && setup.config.boolean("publish.via.partition.root"))
    {
        let warning = format!(
            "publish.via.partition.root has no effect on the existing publication {}.",
            setup.publication
        );
        setup.health.note(warning);
    }
    if existing.is_none() && resumes {
        // PostgreSQL 18 skips the changes from before a publication, where older versions fail.
        let warning = format!(
            "The publication {} was missing, and is created now. The slot cannot send the changes from the time \
             without it. If there were any, take a new snapshot.",
            setup.publication
        );
        setup.health.report_gap("new_publication", warning);
    }
    Ok(existing.is_none())
}

/// The tables with the oids `insert_only` get a publication of their own.
fn creation(
    setup: &Setup,
    mode: &str,
    tables: &[Listed],
    insert_only: &BTreeSet<u32>,
    version: u32,
) -> Result<String> {
    let (inserted, tables): (Vec<&Listed>, Vec<&Listed>) =
        tables.iter().filter(|table| table.is_logged).partition(|table| insert_only.contains(&table.oid));
    let name = quote_name(&setup.publication);
    let is_managed = manages(setup, mode);
    let tables = match mode {
        "all_tables" => " FOR ALL TABLES".to_owned(),
        "no_tables" => String::new(),
        "filtered" => match list(tables.iter().map(|table| &table.id)) {
            Some(list) => format!(" FOR TABLE {list}"),
            None if is_managed => String::new(),
            None => {
                return Err(Error::failed(
                    "The filters match no table for the publication. Check table.include.list.",
                ));
            }
        },
        _ => return Err(Error::failed(missing(setup))),
    };
    let mut options = Vec::new();
    if setup.config.boolean("publish.via.partition.root") {
        options.push("publish_via_partition_root = true");
    }
    if version >= 180_000 {
        options.push("publish_generated_columns = stored");
    }
    let only_inserts = if version >= 110_000 { "publish = 'insert, truncate'" } else { "publish = 'insert'" };
    let is_narrowed = narrows(setup, mode);
    options.extend(is_narrowed.then_some(only_inserts));
    let with = if options.is_empty() { String::new() } else { format!(" WITH ({})", options.join(", ")) };
    let mut sql = format!("CREATE PUBLICATION {name}{tables}{with}");
    if is_narrowed {
        sql += &format!("; COMMENT ON PUBLICATION {name} IS '{NARROWED}'");
    }
    if is_managed {
        sql += &format!("; COMMENT ON PUBLICATION {name} IS '{MANAGED}'");
        // It is made even without tables, because a slot cannot follow a publication that is younger than its changes.
        let name = quote_name(&setup.insert_publication);
        let list = list(inserted.iter().map(|table| &table.id));
        let tables = list.map(|list| format!(" FOR TABLE {list}")).unwrap_or_default();
        options.push(only_inserts);
        let options = options.join(", ");
        // A user who has dropped an earlier publication may have overlooked this one.
        sql += &format!(
            "; DROP PUBLICATION IF EXISTS {name}; CREATE PUBLICATION {name}{tables} WITH ({options})"
        );
    }
    Ok(sql)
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
    tables: &[Listed],
    has_slot: bool,
    resumes: bool,
) -> Result<Vec<String>> {
    let setup = database.setup.clone();
    let present = members(database, &setup.publication).await?;
    let wanted: BTreeSet<TableId> =
        tables.iter().filter(|table| table.is_logged).map(|table| table.id.clone()).collect();
    let alter = |verb: &str, list: String| {
        format!("ALTER PUBLICATION {} {verb} TABLE {list}", quote_name(&setup.publication))
    };
    let mut statements = Vec::from_iter(list(wanted.difference(&present)).map(|list| alter("ADD", list)));
    if resumes && !statements.is_empty() {
        // A partition may have been published through its table.
        let published = audit::published(database).await?;
        let added = wanted.difference(&present).filter(|id| !published.contains(id));
        setup.added_tables.borrow_mut().extend(added.cloned());
    }
    // A connector that has just created the publication has no slot yet, so a new connector never drops a table.
    if has_slot && !has_other_readers(database).await? {
        statements.extend(list(present.difference(&wanted)).map(|list| alter("DROP", list)));
    } else if let Some(names) = listing(present.difference(&wanted)) {
        let warning = format!(
            "The publication {} keeps {names}, which the filters leave out, because another connector may need them. \
             If none does, drop the tables from the publication. Do not change publication.name of a connector that has \
             run, because a slot cannot send the changes from before its publication.",
            setup.publication
        );
        setup.health.note(warning);
    }
    Ok(statements)
}

/// The tables that the publication names.
pub async fn members(database: &mut Database, publication: &str) -> Result<BTreeSet<TableId>> {
    let sql = format!(
        "SELECT n.nspname, c.relname FROM pg_catalog.pg_publication_rel r JOIN pg_catalog.pg_class c ON c.oid = prrelid \
         JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace JOIN pg_catalog.pg_publication p ON p.oid = prpubid \
         WHERE pubname = {} AND NOT {IS_EXCEPTION}",
        quote_literal(publication)
    );
    Ok(database.query(&sql).await?.iter().map(table_id).collect())
}

/// PostgreSQL does not record which publications a slot reads, so each slot of the database may read this one.
async fn has_other_readers(database: &mut Database) -> Result<bool> {
    let sql = format!(
        "SELECT 1 FROM pg_catalog.pg_replication_slots WHERE database = current_database() AND plugin = 'pgoutput' \
         AND slot_name <> {} LIMIT 1",
        quote_literal(&database.setup.slot)
    );
    Ok(!database.query(&sql).await?.is_empty())
}

fn list<'a>(tables: impl Iterator<Item = &'a TableId>) -> Option<String> {
    let names: Vec<String> = tables.map(|id| format!("ONLY {}", quote_table(id))).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

/// A row that starts with a schema and a table.
pub fn table_id(row: &Row) -> TableId {
    TableId { namespace: text(row, 0), name: text(row, 1) }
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
        let name = &table.id;
        let mut matching = setup.identities_of(name);
        let Some(identity) = matching.next() else { continue };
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
            let outcome = set_identity(database, table, identity).await;
            if outcome.is_err() {
                // That rolls the transaction back.
                database.close().await;
            }
            outcome?;
        }
    }
    Ok(())
}

/// The server has more rules for identities than validation knows, so it is asked before the commit.
async fn set_identity(database: &mut Database, table: &Listed, identity: &str) -> Result<()> {
    let limit = database.setup.config.integer("snapshot.lock.timeout.ms");
    let sql = format!("ALTER TABLE {} REPLICA IDENTITY {identity}", quote_table(&table.id));
    info!("The connector runs: {sql}");
    let connection = database.connection().await?;
    connection.query(&format!("BEGIN; SET LOCAL lock_timeout = {limit}")).await?;
    let must_work = identity != "NOTHING" && !identities::refuses_writes(connection, table).await?;
    connection.query(&sql).await.map_err(|error| Error::from(error).context(&sql))?;
    if must_work && identities::refuses_writes(connection, table).await? {
        return Err(identities::harmful_identity(&table.id.to_string()));
    }
    connection.query("COMMIT").await?;
    Ok(())
}
