//! Finds what in the database keeps rows or values from the topics. Validation shows it, and a task looks again and
//! again, because tables and publications change while it runs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use connect_api::{Loss, Result};
use connect_cdc::{Consent, Operation, Stored, TableId};
use connect_db_connections::postgres::{HIDES_ROWS, Row, quote_literal, quote_name};

use crate::catalog::{self, Listed, is_true, text};
use crate::database::Database;
use crate::publication::{self, Publication};
use crate::setup::Setup;
use crate::{identities, masks, row_security};

/// Some views of the catalog lock tables. A long `ALTER TABLE` must not stop the task's changes.
const LIMITS: &str = "SET LOCAL lock_timeout = '1s'; SET LOCAL statement_timeout = '20s'";

/// The time that a validation gives the audit.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The key of each warning, and its text if it applies.
pub type Findings = Vec<(&'static str, Option<String>)>;

#[derive(Clone, Copy, PartialEq)]
pub enum Moment {
    /// The task will yet create or update the publication, and set replica identities.
    BeforeStart,
    Running,
}

/// A leak, or a statement of the connector that would harm the application, is a refusal.
pub async fn run(database: &mut Database, moment: Moment) -> Result<Findings> {
    let setup = database.setup.clone();
    let plan = setup.shared.snapshot.plan(Stored::Nothing)?;
    let all = catalog::tables(database.connection().await?).await?;
    let tables: Vec<Listed> = all.iter().filter(|table| setup.shared.captures(&table.id)).cloned().collect();
    let ids: Vec<TableId> = tables.iter().map(|table| table.id.clone()).collect();
    let mut findings = vec![("filters", setup.shared.unmatched_filters(&ids))];
    let via_root = publication::is_via_root(database).await?;
    let tables = publication::readable(tables, via_root);
    findings.push(("shared_topics", setup.shared.shared_topics(tables.iter().map(|table| &table.id))));
    findings.push(("column_patterns", masks::check(database, &all, &tables, moment).await?));
    if plan.read_rows {
        findings.push(("row_security", hidden_rows(database, &tables).await?));
    }
    if plan.stream {
        let publication = publication::read(database).await?;
        let will_add = moment == Moment::BeforeStart
            && (publication.as_ref().is_none_or(|found| found.is_managed)
                || setup.choice("publication.autocreate.mode") == "filtered");
        if !will_add && !setup.shared.accepts(Loss::MissingRows) {
            findings.push(("unpublished", unpublished(database, &tables).await?));
        }
        let omitted = publication.as_ref().map(|found| operations(&setup, found)).transpose()?;
        findings.push(("operations", omitted.flatten()));
        findings.push(("row_filters", row_filters(database, &tables).await?));
        findings.extend(columns(database, &tables, moment).await?);
        let weak = if via_root { weak_partitions(database, &tables, moment).await? } else { None };
        findings.push(("partition_identity", weak));
        findings.extend(blocked_writes(database, publication.as_ref(), moment).await?);
    }
    Ok(findings)
}

async fn blocked_writes(
    database: &mut Database,
    publication: Option<&Publication>,
    moment: Moment,
) -> Result<Findings> {
    let setup = database.setup.clone();
    if moment == Moment::BeforeStart {
        let mode = publication::mode(database, publication).await?;
        let (blocked, insert_only) = identities::check(database, publication, &mode).await?;
        let may_stop = !setup.shared.skips(Operation::Update) || !setup.shared.skips(Operation::Delete);
        let stopping = if may_stop { insert_only } else { Vec::new() };
        let insert_only = listing(stopping.iter().map(|table| &table.id)).map(|names| {
            format!(
                "Only the inserts of {names} can be captured, because they lack a usable replica identity. An update or \
                 a delete stops the task. If the application makes any, give each a primary key or REPLICA IDENTITY FULL."
            )
        });
        return Ok(vec![
            (identities::BLOCKED_WRITES, identities::warning(&setup, &blocked)),
            ("insert_only", insert_only),
        ]);
    }
    let mut tables = setup.blocked_tables.borrow().clone();
    if !tables.is_empty() {
        identities::retain_blocked(database, &mut tables).await?;
        identities::report(&setup, &tables);
    }
    Ok(Vec::new())
}

/// The first names, and how many follow. `None` without names.
pub fn listing(names: impl IntoIterator<Item = impl ToString>) -> Option<String> {
    let names = Vec::from_iter(names);
    (!names.is_empty()).then(|| connect_cdc::listing(&names))
}

pub async fn query(database: &mut Database, sql: &str) -> Result<Vec<Row>> {
    database.query(&format!("{LIMITS}; {sql}")).await
}

pub fn oids<'a>(tables: impl Iterator<Item = &'a Listed>) -> String {
    let oids: Vec<String> = tables.map(|table| table.oid.to_string()).collect();
    format!("'{{{}}}'::oid[]", oids.join(","))
}

async fn hidden_rows(database: &mut Database, tables: &[Listed]) -> Result<Option<String>> {
    let rules = &database.setup.shared.snapshot;
    let is_read = |table: &&Listed| rules.includes(&table.id) && rules.select_override(&table.id).is_none();
    let sql = format!(
        "SELECT c.oid::regclass FROM pg_catalog.pg_class c WHERE c.oid = ANY ({}) AND {HIDES_ROWS} ORDER BY 1",
        oids(tables.iter().filter(is_read))
    );
    let names = listing(query(database, &sql).await?.iter().map(|row| text(row, 0)));
    Ok(names.map(|names| {
        format!(
            "Row-level security hides rows of {names} from the user, so a snapshot fails. {}",
            row_security::REMEDY
        )
    }))
}

/// The tables under whose names the publication sends changes.
pub async fn published(database: &mut Database) -> Result<BTreeSet<TableId>> {
    let sql = format!(
        "SELECT schemaname, tablename FROM pg_catalog.pg_publication_tables WHERE pubname IN ({}, {})",
        quote_literal(&database.setup.publication),
        quote_literal(&database.setup.insert_publication)
    );
    Ok(query(database, &sql).await?.iter().map(publication::table_id).collect())
}

async fn unpublished(database: &mut Database, tables: &[Listed]) -> Result<Option<String>> {
    let name = database.setup.publication.clone();
    let published = published(database).await?;
    let names = listing(tables.iter().map(|table| &table.id).filter(|id| !published.contains(id)));
    Ok(names.map(|names| {
        format!(
            "The publication {name} sends no changes of {names}. Leave them out with table.include.list. Or first {}, \
             and then add the tables to the publication. A partitioned table needs publish_via_partition_root, and an \
             unlogged table cannot be published.",
            identities::FIRST
        )
    }))
}

/// A user who has given a table its own `SELECT` has chosen its rows on purpose.
async fn row_filters(database: &mut Database, tables: &[Listed]) -> Result<Option<String>> {
    if database.connection().await?.server_version() < 150_000 {
        return Ok(None);
    }
    let setup = database.setup.clone();
    let name = &setup.publication;
    let sql = format!(
        "SELECT schemaname, tablename FROM pg_catalog.pg_publication_tables WHERE pubname = {} \
         AND rowfilter IS NOT NULL",
        quote_literal(name)
    );
    let filtered: BTreeSet<TableId> =
        query(database, &sql).await?.iter().map(publication::table_id).collect();
    let is_affected =
        |id: &&TableId| filtered.contains(id) && setup.shared.snapshot.select_override(id).is_none();
    let names = listing(tables.iter().map(|table| &table.id).filter(is_affected));
    Ok(names.map(|names| {
        format!(
            "The publication {name} has a row filter for {names}. The other rows get no changes, but snapshots read \
             them, so a sink keeps their old values. Remove the filter and take an incremental snapshot, or give the \
             snapshot the same condition in snapshot.select.statement.overrides."
        )
    }))
}

/// A change that comes under the name of the root has the root's identity, but the old values that its partition logs.
async fn weak_partitions(
    database: &mut Database,
    tables: &[Listed],
    moment: Moment,
) -> Result<Option<String>> {
    let roots: Vec<&Listed> = tables.iter().filter(|table| table.is_partitioned).collect();
    if roots.is_empty() || database.connection().await?.server_version() < 130_000 {
        return Ok(None);
    }
    let identity = |table: &str| {
        format!(
            "ARRAY(SELECT a.attname FROM pg_catalog.pg_attribute a WHERE a.attrelid = {table}.oid AND a.attnum > 0 \
             AND NOT a.attisdropped AND {})",
            is_in_identity(table)
        )
    };
    let sql = format!(
        "SELECT n.nspname, leaf.relname FROM pg_catalog.pg_class root \
         CROSS JOIN pg_catalog.pg_partition_tree(root.oid) tree \
         JOIN pg_catalog.pg_class leaf ON leaf.oid = tree.relid AND leaf.relkind = 'r' \
         JOIN pg_catalog.pg_namespace n ON n.oid = leaf.relnamespace \
         WHERE root.oid = ANY ({}) AND NOT {} <@ {} ORDER BY 1, 2",
        oids(roots.into_iter()),
        identity("root"),
        identity("leaf")
    );
    let setup = database.setup.clone();
    let will_be_set = |id: &TableId| {
        moment == Moment::BeforeStart && setup.shared.captures(id) && setup.identities_of(id).next().is_some()
    };
    let rows = query(database, &sql).await?;
    let names = listing(rows.iter().map(publication::table_id).filter(|id| !will_be_set(id)));
    Ok(names.map(|names| {
        format!(
            "The partitions {names} have a weaker replica identity than their table. The old row of an update or a \
             delete has null in place of the values that they do not log, also in a key of message.key.columns. \
             ALTER TABLE does not pass REPLICA IDENTITY on to partitions, so set it for each of them."
        )
    }))
}

fn operations(setup: &Setup, publication: &Publication) -> Result<Option<String>> {
    let all = [
        ("insert", Operation::Create),
        ("update", Operation::Update),
        ("delete", Operation::Delete),
        ("truncate", Operation::Truncate),
    ];
    let is_missing =
        |(word, operation): &&(&str, Operation)| publication.omits(word) && !setup.shared.skips(*operation);
    let Some(words) = listing(all.iter().filter(is_missing).map(|(word, _)| word)) else { return Ok(None) };
    let what = format!("The publication does not send these operations: {words}");
    let keep = format!(
        "name them in skipped.operations. Or first {}, and then run ALTER PUBLICATION {} SET (publish = 'insert, \
         update, delete, truncate')",
        identities::FIRST,
        quote_name(&setup.publication)
    );
    // The user has not chosen this publication, but an earlier value of `skipped.operations`.
    if publication.is_narrowed {
        setup.shared.check(Consent::Listed(Loss::SkippedChanges), &what, &keep)?;
    }
    Ok(Some(format!("{what}. To end this warning, {keep}.")))
}

/// What the log has of a column.
struct Logged {
    name: String,
    is_published: bool,
    is_in_primary_key: bool,
    is_in_identity: bool,
}

async fn columns(database: &mut Database, tables: &[Listed], moment: Moment) -> Result<Findings> {
    let setup = database.setup.clone();
    let version = database.connection().await?.server_version();
    let mut by_table: BTreeMap<u32, Vec<Logged>> = BTreeMap::new();
    for row in query(database, &columns_query(&setup, version, tables)).await? {
        by_table.entry(row.parse(0)?).or_default().push(Logged {
            name: text(&row, 1),
            is_published: is_true(&row, 2),
            is_in_primary_key: is_true(&row, 3),
            is_in_identity: is_true(&row, 4),
        });
    }
    let mut unpublished = Vec::new();
    let mut weak_keys = Vec::new();
    for table in tables {
        let Some(columns) = by_table.get(&table.oid) else { continue };
        let is_custom = |column: &Logged| setup.shared.is_custom_key(&table.id, &column.name);
        let has_custom_key = columns.iter().any(is_custom);
        let will_set_identity =
            moment == Moment::BeforeStart && setup.identities_of(&table.id).next().is_some();
        for column in columns {
            let is_key = if has_custom_key { is_custom(column) } else { column.is_in_primary_key };
            let is_wanted = setup.shared.includes_column(&table.id, &column.name)
                && !setup.shared.accepts(Loss::OmittedField);
            if !column.is_published && (is_key || is_wanted) {
                unpublished.push(format!("{}.{}", table.id, column.name));
            } else if is_key && !column.is_in_identity && !will_set_identity {
                weak_keys.push(format!("{}.{}", table.id, column.name));
            }
        }
    }
    let unpublished = listing(unpublished).map(|names| {
        format!(
            "Changes lack the columns {names}, so a sink keeps their values from the snapshot. They are outside the \
             publication's column list, or generated in a table without a key in the log, which fails the task at a \
             change. Leave them out with column.exclude.list, or publish them. Stored generated columns need PostgreSQL 18 and a publication with publish_generated_columns = stored."
        )
    });
    let weak_keys = listing(weak_keys).map(|names| {
        format!(
            "The replica identity lacks the key columns {names}. A delete fails the task, and so does an update, \
             unless message.key.columns names them. Give the tables REPLICA IDENTITY FULL."
        )
    });
    Ok(vec![("unpublished_columns", unpublished), ("replica_identity", weak_keys)])
}

/// Without `message.key.columns`, it returns only the few columns that may be a problem.
fn columns_query(setup: &Setup, version: u32, tables: &[Listed]) -> String {
    let is_published = match version {
        ..120_000 => "true",
        120_000..150_000 => "a.attgenerated = ''",
        150_000..180_000 => "a.attgenerated = '' AND coalesce(a.attname = ANY (p.attnames), true)",
        _ => "a.attgenerated <> 'v' AND coalesce(a.attname = ANY (p.attnames), true)",
    };
    // The task reads a generated column from the table, if the log has the key.
    let is_read_back = match version {
        ..120_000 => "false".to_owned(),
        _ => format!(
            "a.attgenerated <> '' AND EXISTS (SELECT FROM ({}) i WHERE a.attnum <> ALL (i.indkey))",
            catalog::key_index(version, "c.oid")
        ),
    };
    format!(
        "WITH p AS (SELECT * FROM pg_catalog.pg_publication_tables WHERE pubname = {}) \
         SELECT * FROM (SELECT c.oid, a.attname, {is_published} OR {is_read_back} AS is_published, {} AS is_primary, \
             {} AS identifies \
           FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
           JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped \
           LEFT JOIN p ON p.schemaname = n.nspname AND p.tablename = c.relname WHERE c.oid = ANY ({})) found \
         WHERE {} OR NOT is_published OR is_primary AND NOT identifies ORDER BY 1, 2",
        quote_literal(&setup.publication),
        is_in_index("c", "indisprimary"),
        is_in_identity("c"),
        oids(tables.iter()),
        setup.config.is_set("message.key.columns"),
    )
}

/// SQL: whether the column `a` is in an index of `table`, a row of `pg_class`, that meets the condition.
fn is_in_index(table: &str, condition: &str) -> String {
    format!(
        "EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = {table}.oid AND a.attnum = ANY (indkey) AND {condition})"
    )
}

/// SQL: whether the column `a` is in the replica identity of `table`.
fn is_in_identity(table: &str) -> String {
    let index =
        format!("CASE {table}.relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END");
    format!("({table}.relreplident = 'f' OR {})", is_in_index(table, &index))
}
