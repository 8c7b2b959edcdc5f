//! Compares the patterns for columns with the catalog, so that no column which should be hidden reaches a topic.

use std::collections::BTreeMap;

use connect_api::Result;

use crate::audit::{Moment, oids, query};
use crate::captured::Captured;
use crate::catalog::{self, Listed};
use crate::database::Database;

/// A warning of the patterns that match nothing, or a refusal. `tables` are those of `all` that have topics.
pub async fn check(
    database: &mut Database,
    all: &[Listed],
    tables: &[Listed],
    moment: Moment,
) -> Result<Option<String>> {
    let setup = database.setup.clone();
    if !setup.shared.names_columns() {
        return Ok(None);
    }
    let sql = format!(
        "SELECT attrelid, attname FROM pg_catalog.pg_attribute WHERE attrelid = ANY ({}) AND attnum > 0 \
         AND NOT attisdropped ORDER BY attrelid, attnum",
        oids(tables.iter())
    );
    let rows = query(database, &sql).await?;
    let mut by_table: BTreeMap<u32, Vec<&str>> = BTreeMap::new();
    for row in &rows {
        by_table.entry(row.parse(0)?).or_default().extend(row.text(1));
    }
    let columns = |table: &Listed| by_table.get(&table.oid).cloned().unwrap_or_default();
    let warning = setup.shared.unmatched_columns(tables.iter().map(|table| (&table.id, columns(table))))?;
    let by_oid = catalog::by_oid(all);
    for table in tables {
        let columns = columns(table);
        for parent in catalog::lineage(table, &by_oid).into_iter().skip(1) {
            for column in &columns {
                setup.shared.check_partition(&parent.id, &table.id, column)?;
            }
        }
        // A task makes the same check of types and keys before each table's first record.
        if moment == Moment::BeforeStart
            && columns.iter().any(|name| setup.shared.hides_column(&table.id, name))
        {
            Captured::new(&setup, catalog::describe(database.connection().await?, table).await?)?;
        }
    }
    Ok(warning)
}
