//! Stops the task at a change that no publication sends: of a table that `table.include.list` names and the publication
//! lacks, of one that the connector cannot add to its own publication, or an update or a delete in a table of which only
//! the inserts are published.
//!
//! Only the server's statistics tell of such a change. Until then, the table has a right copy.

use std::collections::{BTreeMap, BTreeSet};

use connect_api::{Loss, Result};
use connect_cdc::{Consent, Coverage, Operation};

use crate::audit::{self, oids};
use crate::catalog::{self, Listed};
use crate::database::Database;
use crate::{identities, publication};

/// The offset's member with the number of written rows of each such table.
const WRITES: &str = "barnabas.unpublished";
/// The same with the updates and deletes of each table of which only the inserts are published.
const REWRITES: &str = "barnabas.inserts.only";

/// `refused` is the result of [`publication::extend`].
pub async fn check(database: &mut Database, coverage: &mut Coverage, refused: &BTreeSet<u32>) -> Result<()> {
    check_listed(database, coverage, refused).await?;
    check_insert_only(database, coverage).await
}

async fn check_insert_only(database: &mut Database, coverage: &mut Coverage) -> Result<()> {
    let setup = database.setup.clone();
    let inserted = publication::members(database, &setup.insert_publication).await?;
    if inserted.is_empty() {
        return Ok(());
    }
    let whole = publication::members(database, &setup.publication).await?;
    let all = catalog::tables(database.connection().await?).await?;
    let by_oid = catalog::by_oid(&all);
    let earlier: BTreeMap<u32, u64> =
        serde_json::from_str(coverage.member(REWRITES).unwrap_or_default()).unwrap_or_default();
    let counts_if = |operation, column| if setup.shared.skips(operation) { "0" } else { column };
    let sql = format!(
        "SELECT relid, {} + {} FROM pg_catalog.pg_stat_all_tables WHERE relid = ANY ({})",
        counts_if(Operation::Update, "n_tup_upd"),
        counts_if(Operation::Delete, "n_tup_del"),
        oids(all.iter().filter(|table| {
            let lineage = catalog::lineage(table, &by_oid);
            lineage.iter().any(|member| inserted.contains(&member.id) && setup.shared.captures(&member.id))
        }))
    );
    let mut counts = BTreeMap::new();
    for row in database.query(&sql).await? {
        let Some(table) = by_oid.get(&row.parse::<u32>(0)?) else { continue };
        let count: u64 = row.parse(1)?;
        if earlier.get(&table.oid).is_some_and(|earlier| count > *earlier) {
            setup.shared.check(
                Consent::Listed(Loss::SkippedChanges),
                format_args!(
                    "Rows of {} were updated or deleted, but only its inserts were published, because it lacked a \
                     replica identity. The server's statistics also count changes that were rolled back",
                    table.id
                ),
                "give it a primary key or REPLICA IDENTITY FULL, and delete the offsets to take a new snapshot into an \
                 empty topic and empty targets",
            )?;
        }
        // A table that has got an identity joins the other publication, and this was its last check.
        if !catalog::lineage(table, &by_oid).iter().any(|member| whole.contains(&member.id)) {
            counts.insert(table.oid, count);
        }
    }
    coverage.set_member(REWRITES, Some(&serde_json::json!(counts).to_string()));
    Ok(())
}

async fn check_listed(
    database: &mut Database,
    coverage: &mut Coverage,
    refused: &BTreeSet<u32>,
) -> Result<()> {
    let setup = database.setup.clone();
    if !setup.shared.lists_tables() && refused.is_empty() {
        return Ok(());
    }
    let all = catalog::tables(database.connection().await?).await?;
    let captured = all.iter().filter(|table| setup.shared.captures(&table.id)).cloned().collect();
    let mut tables = publication::readable(captured, publication::is_via_root(database).await?);
    let published = audit::published(database).await?;
    let is_managed = publication::read(database).await?.is_some_and(|found| found.is_managed);
    // A later audit adds a table that was locked, and reads its rows.
    let is_named = |table: &Listed| setup.shared.names_table(&table.id) && !(is_managed && table.is_logged);
    tables
        .retain(|table| (is_named(table) || refused.contains(&table.oid)) && !published.contains(&table.id));
    let earlier: BTreeMap<u32, u64> =
        serde_json::from_str(coverage.member(WRITES).unwrap_or_default()).unwrap_or_default();
    let by_oid = catalog::by_oid(&all);
    let mut counts = BTreeMap::new();
    for table in &tables {
        let is_part =
            |part: &&Listed| catalog::lineage(part, &by_oid).iter().any(|member| member.oid == table.oid);
        let sql = format!(
            "SELECT coalesce(sum(n_tup_ins + n_tup_upd + n_tup_del), 0) FROM pg_catalog.pg_stat_all_tables \
             WHERE relid = ANY ({})",
            oids(all.iter().filter(is_part))
        );
        let count: u64 = database.row(&sql).await?.parse(0)?;
        // No snapshot has read a new table.
        let is_new = refused.contains(&table.oid) && !coverage.is_added_to_filters(&table.id);
        if earlier.get(&table.oid).copied().or(is_new.then_some(0)).is_some_and(|earlier| count > earlier) {
            setup.shared.check(
                Consent::Listed(Loss::MissingRows),
                format_args!("{} has changed, but the publication {} sends no changes of it", table.id, setup.publication),
                format_args!(
                    "first {}. Then let its owner add the table to the publication, and restart the task, which reads \
                     its rows. A partitioned table needs publish_via_partition_root, and an unlogged table cannot be \
                     published",
                    identities::FIRST
                ),
            )?;
        }
        counts.insert(table.oid, count);
    }
    let text = (!counts.is_empty()).then(|| serde_json::json!(counts).to_string());
    coverage.set_member(WRITES, text.as_deref());
    Ok(())
}
