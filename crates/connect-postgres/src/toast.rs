//! Reads an unchanged large (TOAST) value from its table, if the log lacks it and a sink would lose it: its type has
//! no placeholder, it is part of the key, or the row has a new key, under which the sink has no value to keep.
//!
//! The table may already have a newer value. The change that wrote it follows in the log, so a sink ends with the same row.

use connect_api::{Error, Result};
use connect_cdc::Loss;
use connect_db_connections::postgres;

use crate::captured::Captured;
use crate::database::Database;
use crate::pgoutput::{Cell, RowChange};
use crate::{row_security, scan};

const MISSING: Loss = Loss {
    effect: "lacks an unchanged large value in an update, and the table does not give it: the row or the column is \
             gone, or the user cannot read it.",
    remedy: Some("With REPLICA IDENTITY FULL, the log has all values."),
};

/// Fills in such values of the new row of an update in the transaction `xid`.
pub async fn fetch(
    database: &mut Database,
    table: &Captured,
    change: &mut RowChange,
    xid: u32,
) -> Result<()> {
    let setup = database.setup.clone();
    let Some(tuple) = &mut change.new else { return Ok(()) };
    let has_new_key = change.old.as_ref().is_some_and(|old| {
        (table.key.iter().chain(&table.record_key))
            .any(|index| old.get(*index) != Some(&Cell::Null) && old.get(*index) != tuple.get(*index))
    });
    let mut unchanged = table.unchanged(&setup, tuple);
    unchanged.retain(|(index, has_placeholder)| {
        has_new_key || !has_placeholder || table.record_key.contains(index)
    });
    let (missing, placeholders): (Vec<usize>, Vec<bool>) = unchanged.into_iter().unzip();
    if missing.is_empty() {
        return Ok(());
    }
    if let Some(sql) = scan::select_row(table, &table.key, tuple, &missing) {
        database.wait_for(xid).await?;
        let rows = database.connection().await?.query(&sql).await;
        let needs_read = placeholders.contains(&false);
        if let Some(row) = rows.or_else(|error| check(table, error, needs_read).map(|()| Vec::new()))?.pop() {
            let mut filled = tuple.clone();
            for (index, cell) in filled.iter_mut().enumerate().filter(|(index, _)| missing.contains(index)) {
                *cell = row.bytes(index).map_or(Cell::Null, Cell::Text);
            }
            // The column may have another type by now.
            if table.row(&setup, &filled).is_ok() {
                *tuple = filled;
                return Ok(());
            }
        } else if needs_read {
            row_security::check(database.connection().await?, table.description.oid, &table.description.id)
                .await?;
        }
    }
    for attribute in missing.iter().filter_map(|index| table.description.attributes.get(*index)) {
        setup.shared.losses.count(&table.description.id, &attribute.name, MISSING);
    }
    Ok(())
}

/// `Ok` if the query no longer fits the table, which no new attempt would change. A missing privilege is an
/// error only if a value has no placeholder.
fn check(table: &Captured, error: postgres::Error, needs_read: bool) -> Result<()> {
    match error.code() {
        Some("42501") if needs_read => Err(Error::failed(format_args!(
            "{error}. The log lacks an unchanged large value of {}, so the connector must read it. Grant SELECT \
             on the table to the user, or leave the column out with column.exclude.list.",
            table.description.id
        ))),
        Some(code) if ["22", "3F", "42"].iter().any(|class| code.starts_with(class)) => Ok(()),
        _ => Err(error.into()),
    }
}
