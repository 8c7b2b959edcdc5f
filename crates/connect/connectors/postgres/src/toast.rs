//! Reads unchanged large (TOAST) values and generated columns from their table, because the log lacks them. A user who sets
//! `unavailable.value.placeholder` gets the placeholder instead, unless a sink would lose the value: its type has no
//! placeholder, it is part of the key, or the row has a new key, under which the sink has no value to keep.
//!
//! The table may already have a newer value, or have lost the row. The change that did so follows in the log, so a sink
//! ends with the same row.

use std::collections::{BTreeSet, HashMap};

use connect_api::{Error, Result};
use connect_db_connections::postgres::{self, Row};

use crate::captured::Captured;
use crate::database::Database;
use crate::pgoutput::{Cell, RowChange};
use crate::setup::Setup;
use crate::{row_security, scan};

/// The query for the values that one new row lacks.
pub struct Lookup {
    pub sql: String,
    /// Their places in the tuple.
    missing: Vec<usize>,
    has_placeholders: bool,
}

impl Lookup {
    pub fn of(setup: &Setup, table: &Captured, change: &RowChange) -> Option<Lookup> {
        let tuple = change.new.as_ref()?;
        let mut unchanged = table.unchanged(setup, tuple);
        let has_new_key = |old: &Vec<Cell>| {
            (table.key.iter().chain(&table.record_key))
                .any(|index| old.get(*index) != Some(&Cell::Null) && old.get(*index) != tuple.get(*index))
        };
        if !unchanged.is_empty()
            && setup.config.is_set("unavailable.value.placeholder")
            && !change.old.as_ref().is_some_and(has_new_key)
        {
            unchanged.retain(|(index, has_placeholder)| !has_placeholder || table.record_key.contains(index));
        }
        unchanged.extend(table.description.read_back_indexes().map(|index| (index, false)));
        if unchanged.is_empty() {
            return None;
        }
        let (missing, placeholders): (Vec<usize>, Vec<bool>) = unchanged.into_iter().unzip();
        let sql = scan::select_row(table, &table.key, tuple, &missing)?;
        Some(Lookup { sql, missing, has_placeholders: !placeholders.contains(&false) })
    }
}

/// The answers to the lookups of the messages that the stream has read ahead, by their SQL.
#[derive(Default)]
pub struct Prefetched(HashMap<String, Option<Row>>);

impl Prefetched {
    /// Runs the queries in one round trip. After an error, each lookup runs by itself, and judges its own.
    pub async fn read(database: &mut Database, queries: BTreeSet<String>) -> Result<Prefetched> {
        let numbered =
            queries.iter().enumerate().map(|(number, sql)| format!("SELECT *, {number} FROM ({sql}) found;"));
        let Ok(rows) = database.query(&numbered.collect::<String>()).await else {
            return Ok(Prefetched::default());
        };
        let mut by_number = HashMap::<usize, Row>::new();
        for row in rows {
            by_number.insert(row.parse(row.values().count().saturating_sub(1))?, row);
        }
        Ok(Prefetched(
            queries.into_iter().enumerate().map(|(number, sql)| (sql, by_number.remove(&number))).collect(),
        ))
    }
}

/// Fills in such values of a new row in the transaction `xid`. Returns the bytes that it has read.
pub async fn fetch(
    database: &mut Database,
    table: &Captured,
    change: &mut RowChange,
    xid: u32,
    prefetched: &Prefetched,
) -> Result<usize> {
    let setup = database.setup.clone();
    let lookup = Lookup::of(&setup, table, change);
    let Some((Lookup { sql, missing, has_placeholders }, tuple)) = lookup.zip(change.new.as_mut()) else {
        return Ok(0);
    };
    database.wait_for(xid).await?;
    let id = &table.description.id;
    let answer = match prefetched.0.get(&sql) {
        Some(row) => Ok(row.clone()),
        None => database.connection().await?.query(&sql).await.map(|mut rows| rows.pop()),
    };
    let found = match answer {
        Ok(None) => {
            row_security::check(database.connection().await?, table.description.oid, id).await.map(|()| None)
        }
        Ok(row) => Ok(row),
        Err(error) => check(table, error).map(|()| None),
    };
    let row = match found {
        Ok(Some(row)) => row,
        Ok(None) => return Ok(0),
        // The JDBC sink keeps the value at a placeholder, so only a sink can tell whether it is lost.
        Err(error) if !error.is_retriable() && has_placeholders => {
            let warning =
                format_args!("Updates of {id} have a placeholder for unchanged large values. {error}");
            setup.health.warn(&format!("large values of {id}"), warning);
            return Ok(0);
        }
        Err(error) => return Err(error),
    };
    let mut filled = tuple.clone();
    filled.resize(table.description.attributes.len(), Cell::Null);
    for (index, cell) in filled.iter_mut().enumerate().filter(|(index, _)| missing.contains(index)) {
        *cell = row.bytes(index).map_or(Cell::Null, Cell::Text);
    }
    // The column may have another type by now.
    if table.row(&setup, &filled).is_ok() {
        *tuple = filled;
    }
    Ok(row.size())
}

/// `Ok` if the query no longer fits the table, which no new attempt would change.
fn check(table: &Captured, error: postgres::Error) -> Result<()> {
    match error.code() {
        Some("42501") => Err(Error::failed(format_args!(
            "{error}. The log lacks an unchanged large value or a generated column of {}, so the connector must read \
             it. Grant SELECT on the table to the user, or leave the column out with column.exclude.list.",
            table.description.id
        ))),
        Some(code) if ["22", "3F", "42"].iter().any(|class| code.starts_with(class)) => Ok(()),
        _ => Err(error.into()),
    }
}
