//! Compares two readings of the catalog. A difference matters only if the table has rows from before it, which the
//! transaction ids (`xmin`) of its rows and of the catalog's rows tell.

use std::collections::BTreeMap;

use connect_api::Result;
use connect_cdc::{Coverage, Settings, TableId};
use connect_db_connections::postgres::quote_literal;

use super::state::{self, State, States};
use crate::audit::query;
use crate::catalog::{self, Listed};
use crate::database::Database;
use crate::{publication, scan};

/// The offset's member with the last reading.
const SHAPES: &str = "barnabas.shapes";
/// Only this many rows of a table are checked for their age. The oldest rows usually come first.
const SAMPLE_ROWS: u32 = 10_000;

#[derive(Default)]
pub struct Watch {
    last: Option<States>,
}

impl Watch {
    pub async fn check(&mut self, database: &mut Database, coverage: &mut Coverage) -> Result<()> {
        if self.last.is_none() {
            self.last = coverage.member(SHAPES).and_then(state::decode);
        }
        let tables = catalog::tables(database.connection().await?).await?;
        let mut states = state::read(database, &tables).await?;
        // A table that is dropped or renamed between the queries would only seem to be unpublished, and a partition to be empty.
        let later = catalog::tables(database.connection().await?).await?;
        let names: BTreeMap<u32, &TableId> = later.iter().map(|table| (table.oid, &table.id)).collect();
        if tables.iter().any(|table| {
            names.get(&table.oid) != Some(&&table.id)
                && (table.parent.is_some() || database.setup.shared.captures(&table.id))
        }) {
            return Ok(());
        }
        if let Some(last) = &self.last {
            note_vanished(last, &states, coverage);
        }
        for (id, state) in &states {
            coverage.check_origin(id, state.oid)?;
        }
        if let Some(last) = &self.last {
            let is_managed = publication::read(database).await?.is_some_and(|found| found.is_managed);
            for table in &tables {
                let Some(state) = states.get_mut(&table.id).filter(|state| state.is_published) else {
                    continue;
                };
                let old = last.get(&table.id).filter(|old| old.oid == state.oid && old.is_published);
                if let Some(old) = old {
                    state.shape.check_renames(&old.shape, &table.id, &database.setup.shared)?;
                    if let Some(cause) = removed_rows(database, old, state, &tables).await? {
                        coverage.check_removed(&table.id, &cause)?;
                    }
                }
                let cause = missing_rows(database, table, state, last, &tables).await?;
                if is_managed
                    && old.is_none()
                    && !last.values().any(|old| old.is_published && old.has(table.oid))
                    && !coverage.is_added_to_filters(&table.id)
                {
                    // An outbox usually deletes a message in the transaction that inserts it.
                    let is_own_member = table.parent.is_none();
                    let is_outbox = is_own_member && database.setup.shared.routes_outbox();
                    if cause.is_some() || is_outbox && has_pages(database, state).await? {
                        coverage.report_late(&table.id);
                    }
                } else if let Some(cause) = cause {
                    if let Some(old) = old {
                        coverage.assume_written(&table.id, old.oid, &old.shape.key_names());
                    }
                    coverage.report_missing(&table.id, &cause);
                }
            }
        }
        if self.last.as_ref() != Some(&states) {
            coverage.set_member(SHAPES, state::encode(&states).as_deref());
        }
        self.last = Some(states);
        Ok(())
    }
}

/// A later table of the same name must not add its rows to those of a dropped or renamed one.
fn note_vanished(last: &States, states: &States, coverage: &mut Coverage) {
    for (id, old) in last {
        if old.is_published && states.get(id).is_none_or(|state| state.oid != old.oid) {
            coverage.assume_written(id, old.oid, &old.shape.key_names());
        }
    }
}

/// Why a partitioned table has lost rows without events, if it has.
async fn removed_rows(
    database: &mut Database,
    old: &State,
    state: &State,
    tables: &[Listed],
) -> Result<Option<String>> {
    for (oid, leaf) in old.leaves.iter().filter(|(oid, _)| !state.partitions.contains(oid)) {
        let has_rows = match tables.iter().find(|table| table.oid == *oid) {
            Some(detached) => has_row(database, detached, "true").await?,
            None => None,
        };
        if has_rows.unwrap_or(leaf.has_rows) {
            return Ok(Some("a partition was dropped or detached".to_owned()));
        }
    }
    let truncated = truncated_partition(database, old, state, tables).await?;
    Ok(truncated.map(|partition| format!("the partition {} was truncated", partition.id)))
}

/// Under the root's name, the log has no truncate of a single partition. The partition then has a new file, and no row
/// from before that.
async fn truncated_partition<'a>(
    database: &mut Database,
    old: &State,
    state: &State,
    tables: &'a [Listed],
) -> Result<Option<&'a Listed>> {
    let mut leaves = Vec::from_iter(
        state.leaves.iter().filter_map(|(oid, leaf)| Some((*oid, old.leaves.get(oid)?, leaf))),
    );
    // A truncate of the root is in the log, and ALTER TABLE also rewrites all partitions.
    if leaves.iter().all(|(_, old, leaf)| old.file != leaf.file) {
        return Ok(None);
    }
    leaves.retain(|(_, old, leaf)| old.file != leaf.file && (old.has_rows || !leaf.has_statistics));
    for (oid, _, leaf) in leaves {
        let Some(partition) = tables.iter().find(|table| table.oid == oid) else { continue };
        let is_older = format!(
            "age(own.xact) NOT BETWEEN 0 AND (SELECT age(xmin) FROM pg_catalog.pg_class WHERE oid = '{oid}')"
        );
        if !has_row(database, partition, &is_older).await?.unwrap_or(leaf.has_statistics) {
            return Ok(Some(partition));
        }
    }
    Ok(None)
}

/// Why the table's topic lacks existing rows or their values, if it does.
async fn missing_rows(
    database: &mut Database,
    table: &Listed,
    state: &mut State,
    last: &States,
    tables: &[Listed],
) -> Result<Option<String>> {
    let Some(old) = last.get(&table.id).filter(|old| old.oid == table.oid) else {
        let was_known = last.values().any(|old| old.has(table.oid));
        let has_rows = match was_known {
            true => has_rows_before_last_ddl(database, table).await?,
            false => has_rows_before_capture(database, table).await?,
        };
        return Ok(has_rows.then(|| {
            "the table had rows before it was published with this name and these columns".to_owned()
        }));
    };
    let mut cause = difference(old, state, &table.id, &database.setup.shared);
    if !old.is_published {
        cause = Some("the table was added to the publication".to_owned());
    }
    if !old.memberships.is_empty()
        && old.memberships.is_disjoint(&state.memberships)
        && has_pages(database, state).await?
    {
        return Ok(Some("the table was published again, or with another filter".to_owned()));
    }
    // A dropped index leaves no row in the catalog that would tell its age, and neither does the end of an `EXCEPT`.
    let was_excepted = !old.is_published && state.memberships.is_empty();
    let has_lost_key = state.shape.key != old.shape.key && !old.shape.key.is_empty();
    if cause.is_some()
        && (has_lost_key || was_excepted)
        && has_row(database, table, "true").await? != Some(false)
    {
        return Ok(cause);
    }
    if cause.is_some() && has_rows_before_last_ddl(database, table).await? {
        return Ok(cause);
    }
    for oid in state.partitions.difference(&old.partitions) {
        if let Some(partition) = tables.iter().find(|table| table.oid == *oid)
            && has_rows_before_capture(database, partition).await?
        {
            return Ok(Some(format!("the partition {} was attached with rows", partition.id)));
        }
    }
    Ok(None)
}

fn difference(old: &State, state: &mut State, id: &TableId, settings: &Settings) -> Option<String> {
    if old.shape == state.shape && old.file == state.file {
        return None;
    }
    let is_rewritten = state.file != old.file;
    let mut shape = state.shape.clone();
    // If no new column or type explains a rewrite by ALTER TABLE, it had a USING clause.
    let is_explained = shape
        .columns
        .iter()
        .any(|column| state.altered.contains(&column.id) && !old.shape.columns.contains(column));
    for column in &mut shape.columns {
        let id = &column.id;
        column.is_filled = if old.shape.columns.iter().any(|known| known.id == *id) {
            // Every rewrite, also by VACUUM FULL, touches the columns with fast defaults.
            is_rewritten && !is_explained && state.altered.contains(id) && !old.fast_defaults.contains(id)
        } else {
            // Sinks give a new field's default to the old rows, also if it was set later and they are null.
            state.value_defaults.contains(id)
                || state.fast_defaults.contains(id)
                || state.defaults.contains(id) && (is_rewritten || state.file == 0)
        };
    }
    let cause = shape.follow(&old.shape, id, settings);
    state.shape.dropped = shape.dropped;
    cause
}

/// The rows that a rewrite has made count too. True if the user cannot read the table.
async fn has_rows_before_last_ddl(database: &mut Database, table: &Listed) -> Result<bool> {
    let condition = format!(
        "age(own.xact) < 0 OR age(own.xact) >= (SELECT min(age(xact)) FROM ( \
           SELECT xmin FROM pg_catalog.pg_class WHERE oid = '{oid}' \
           UNION ALL SELECT xmin FROM pg_catalog.pg_namespace WHERE nspname = {namespace} \
           UNION ALL SELECT xmin FROM pg_catalog.pg_attribute WHERE attrelid = '{oid}' \
           UNION ALL SELECT xmin FROM pg_catalog.pg_index WHERE indrelid = '{oid}' \
           UNION ALL SELECT xmin FROM pg_catalog.pg_publication_rel WHERE prrelid = '{oid}' \
           UNION ALL SELECT xmin FROM pg_catalog.pg_publication WHERE pubname = {publication} \
           UNION ALL SELECT e.xmin FROM pg_catalog.pg_attribute JOIN pg_catalog.pg_type t ON t.oid = atttypid \
             JOIN pg_catalog.pg_enum e ON enumtypid IN (t.oid, typelem, typbasetype) WHERE attrelid = '{oid}' \
         ) ddl (xact) WHERE age(xact) >= 0)",
        oid = table.oid,
        publication = quote_literal(&database.setup.publication),
        namespace = quote_literal(&table.id.namespace),
    );
    Ok(has_row(database, table, &condition).await?.unwrap_or(true))
}

/// Whether a row is older than the table's name, which its row type shares, than a column with a default, or than the
/// table's place in the publication. False if the user cannot read the table, as is usual for a new one.
async fn has_rows_before_capture(database: &mut Database, table: &Listed) -> Result<bool> {
    // The system column -1 is as old as the table. A transaction that began before that still writes logged rows.
    let condition = format!(
        "EXISTS (SELECT FROM ( \
           SELECT t.xmin, t.cmin FROM pg_catalog.pg_type t JOIN pg_catalog.pg_class c ON c.reltype = t.oid WHERE c.oid = '{oid}' \
           UNION ALL SELECT xmin, cmin FROM pg_catalog.pg_inherits WHERE inhrelid = '{oid}' AND EXISTS ( \
             SELECT FROM pg_catalog.pg_publication p WHERE pubname = {publication} \
             AND (NOT puballtables OR to_jsonb(p) ->> 'pubviaroot' = 'true')) \
           UNION ALL SELECT xmin, cmin FROM pg_catalog.pg_attribute a \
             WHERE attrelid = '{oid}' AND to_jsonb(a) ->> 'atthasmissing' = 'true' \
           UNION ALL SELECT r.xmin, r.cmin FROM pg_catalog.pg_publication_rel r \
             JOIN pg_catalog.pg_publication p ON p.oid = prpubid WHERE prrelid = '{oid}' \
             AND pubname IN ({publication}, {inserts}) \
         ) ddl (xact, command) WHERE CASE WHEN own.xact = ddl.xact THEN own.command::text::int8 < ddl.command::text::int8 \
           ELSE age(own.xact) NOT BETWEEN 0 AND age(ddl.xact) \
             AND NOT ddl.xact = (SELECT xmin FROM pg_catalog.pg_attribute WHERE attrelid = '{oid}' AND attnum = -1) END)",
        oid = table.oid,
        publication = quote_literal(&database.setup.publication),
        inserts = quote_literal(&database.setup.insert_publication),
    );
    Ok(has_row(database, table, &condition).await?.unwrap_or(false))
}

/// Whether the table has rows, or had some since the last vacuum.
async fn has_pages(database: &mut Database, state: &State) -> Result<bool> {
    let oids: Vec<String> = state.partitions.iter().chain([&state.oid]).map(u32::to_string).collect();
    let sql = format!(
        "SELECT FROM unnest('{{{}}}'::oid[]) id WHERE pg_catalog.pg_relation_size(id) > 0 LIMIT 1",
        oids.join(",")
    );
    Ok(!query(database, &sql).await?.is_empty())
}

async fn has_row(database: &mut Database, table: &Listed, condition: &str) -> Result<Option<bool>> {
    let from = scan::from(table);
    let sql = format!(
        "SELECT FROM (SELECT xmin, cmin FROM {from} LIMIT {SAMPLE_ROWS}) own (xact, command) WHERE {condition} LIMIT 1"
    );
    match query(database, &sql).await {
        Err(error) if error.is_retriable() => Err(error),
        rows => Ok(rows.ok().map(|rows| !rows.is_empty())),
    }
}
