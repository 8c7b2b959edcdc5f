//! Keeps the rows of a table whose key is `DEFERRABLE`.
//!
//! Inside a transaction two rows may have the same key, as in `UPDATE t SET id = id + 1`. When one of them gives the key
//! up, its delete record also removes the other from every consumer. So the other row is read from the table and
//! written again. It may be newer than the transaction. The change that wrote it follows, so a sink ends with the same row.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use connect_api::{Error, Result};

use crate::captured::Captured;
use crate::database::Database;
use crate::pgoutput::{Cell, RowChange, Tuple};
use crate::{row_security, scan};

/// About 18 MiB. In a larger transaction, every key that a row gives up is looked up.
const KEYS_MAX: usize = 1 << 20;

/// The hashes of the deferrable keys that rows have taken in one transaction. A collision only costs a query.
#[derive(Default)]
pub struct TakenKeys(HashSet<u64>);

impl TakenKeys {
    /// Returns whether the change gives up a key that another row may still have.
    pub fn note(&mut self, table: &Captured, change: &RowChange) -> bool {
        if !table.has_deferrable_key {
            return false;
        }
        let old = change.old.as_ref().map(|old| key(table, old));
        let new = change.new.as_ref().map(|new| key(table, new));
        if !change.is_insert && (old.is_none() || old == new) {
            return false;
        }
        let hash = |key: Vec<Option<&str>>| {
            let mut hasher = DefaultHasher::new();
            (change.relation, key).hash(&mut hasher);
            hasher.finish()
        };
        let is_full = self.0.len() >= KEYS_MAX;
        let may_be_shared = old.is_some_and(|old| is_full || self.0.contains(&hash(old)));
        if !is_full {
            self.0.extend(new.map(hash));
        }
        may_be_shared
    }
}

fn key<'a>(table: &Captured, tuple: &'a Tuple) -> Vec<Option<&'a str>> {
    table.record_key.iter().map(|index| tuple.get(*index)?.text()).collect()
}

/// The row that now has the key of `old`. An error of the kind `Data` means that the table no longer fits the change.
pub async fn survivor(
    database: &mut Database,
    table: &Captured,
    old: &Tuple,
    xid: u32,
) -> Result<Option<Tuple>> {
    let needed: Vec<usize> = table.needed().collect();
    let Some(sql) = scan::select_row(table, &table.record_key, old, &needed) else { return Ok(None) };
    let id = &table.description.id;
    let why =
        format!("Two rows of {id} may have shared its deferrable key, so the connector must read the table");
    database.wait_for(xid).await?;
    let connection = database.connection().await?;
    match connection.query(&sql).await.map(|mut rows| rows.pop()) {
        Ok(Some(row)) => Ok(Some(row.values().map(|value| value.map_or(Cell::Null, Cell::Text)).collect())),
        Ok(None) => {
            let checked = row_security::check(connection, table.description.oid, id).await;
            checked.map(|()| None).map_err(|error| error.context(why))
        }
        Err(error) => match error.code() {
            // The table is dropped or renamed.
            Some("42P01" | "3F000") => Ok(None),
            Some("42501") => {
                Err(Error::failed(format_args!("{why}: {error}. Grant SELECT on it to the user.")))
            }
            Some(code) if ["22", "42"].iter().any(|class| code.starts_with(class)) => {
                Err(Error::data(format_args!(
                    "{why}, whose columns have changed since: {error}. Set event.processing.failure.handling.mode=warn, \
                 and take an incremental snapshot of the table."
                )))
            }
            _ => Err(error.into()),
        },
    }
}
