//! The queries that read a table: for a snapshot, in the order of its key if it has one, and for a single row.

use connect_api::{Error, Result};
use connect_db_connections::postgres::{Connection, Reply, quote_literal, quote_name};

use crate::captured::Captured;
use crate::catalog::{self, Listed, is_true, quote_table};
use crate::database::one_row;
use crate::pgoutput::{Cell, Tuple};
use crate::row_security;
use crate::setup::Setup;

/// A table, a column or a schema of the view has been dropped or renamed since.
const GONE: [&str; 3] = ["42P01", "42703", "3F000"];

pub struct Scan {
    pub table: Captured,
    /// Whether the rows come in the order of the table's key.
    is_ordered: bool,
}

/// The table after `FROM`. The rows of a table that inherits from it come under their own name, as their changes do.
pub fn from(table: &Listed) -> String {
    format!("{}{}", if table.is_partitioned { "" } else { "ONLY " }, quote_table(&table.id))
}

/// All columns in the order of a tuple. Those that are not `needed` are NULL, so that they need no privilege.
pub fn columns(table: &Captured, needed: &[usize]) -> String {
    let column =
        |(index, name): (usize, String)| if needed.contains(&index) { name } else { "NULL".to_owned() };
    let names = table.description.attributes.iter().map(|attribute| quote_name(&attribute.name));
    names.enumerate().map(column).collect::<Vec<_>>().join(", ")
}

/// A comparison such as `("a", "b") > ('1', 'x')`.
pub fn compare<'a>(names: &[String], operator: &str, values: impl Iterator<Item = &'a String>) -> String {
    let values: Vec<String> = values.map(|value| quote_literal(value)).collect();
    format!("({}) {operator} ({})", names.join(", "), values.join(", "))
}

/// The query for some columns of the row that has the tuple's `key`. `None` if the row has no key. A table that inherits
/// from this one may have the same key, so its rows do not count.
pub fn select_row(table: &Captured, key: &[usize], tuple: &Tuple, needed: &[usize]) -> Option<String> {
    let description = &table.description;
    let pair = |index: &usize| {
        Some((quote_name(&description.attributes.get(*index)?.name), tuple.get(*index)?.text()?.to_owned()))
    };
    let (names, values): (Vec<String>, Vec<String>) = key.iter().map(pair).collect::<Option<_>>()?;
    (!names.is_empty()).then(|| {
        format!(
            "SELECT {} FROM {} WHERE {} AND (tableoid = '{oid}' OR \
             (SELECT relkind = 'p' FROM pg_catalog.pg_class WHERE oid = '{oid}'))",
            columns(table, needed),
            quote_table(&description.id),
            compare(&names, "=", values.iter()),
            oid = description.oid
        )
    })
}

/// Keeps DDL away from the table until the snapshot ends. `LOCK TABLE` would need a privilege on all columns.
pub async fn lock(connection: &mut Connection, table: &Listed) -> Result<()> {
    let failed = |error| failure(error, table, false);
    connection.query(&format!("SELECT FROM {} LIMIT 0", from(table))).await.map_err(failed)?;
    // A view sees a table as empty if `ALTER TABLE` or `TRUNCATE` has rewritten it.
    let sql = format!(
        "WITH RECURSIVE tree (id) AS (SELECT '{oid}'::oid UNION \
           SELECT inhrelid FROM pg_catalog.pg_inherits JOIN tree ON inhparent = id) \
         SELECT to_regclass({name}) = '{oid}'::oid AND bool_and(relfilenode = coalesce(pg_relation_filenode(oid), 0)) \
         FROM pg_catalog.pg_class JOIN tree ON oid = id WHERE oid = '{oid}' OR relispartition",
        oid = table.oid,
        name = quote_literal(&quote_table(&table.id)),
    );
    if is_true(&one_row(connection, &sql).await?, 0) {
        return Ok(());
    }
    Err(Error::retriable(format_args!(
        "The table {} was rewritten during the snapshot, which now resumes.",
        table.id
    )))
}

fn failure(error: connect_db_connections::postgres::Error, table: &Listed, is_override: bool) -> Error {
    let is_gone = !is_override && error.code().is_some_and(|code| GONE.contains(&code));
    let error = if is_gone { Error::retriable(error) } else { error.into() };
    error.context(format_args!("The snapshot cannot read {}", table.id))
}

impl Scan {
    /// Sends the query. `after` is the last key of an earlier attempt. Also returns the place in the answer of each of
    /// the table's columns.
    pub async fn start(
        setup: &Setup,
        connection: &mut Connection,
        listed: &Listed,
        after: Option<&[(String, String)]>,
    ) -> Result<(Scan, Vec<Option<usize>>)> {
        lock(connection, listed).await?;
        let table = Captured::new(setup, catalog::describe(connection, listed).await?)?;
        let own = setup.shared.snapshot.select_override(&listed.id);
        if own.is_none() {
            row_security::check(connection, listed.oid, &listed.id).await?;
        }
        let scan = Scan { is_ordered: own.is_none() && !table.key.is_empty(), table };
        connection.start_query(&own.map_or_else(|| scan.select(listed, after), str::to_owned))?;
        let attributes = &scan.table.description.attributes;
        let places = match connection.next().await.map_err(|error| failure(error, listed, own.is_some()))? {
            Reply::Columns(columns) => {
                let place = |name: &String| columns.iter().position(|column| column.name == *name);
                attributes.iter().map(|attribute| place(&attribute.name)).collect()
            }
            _ => {
                return Err(Error::config(format_args!(
                    "The snapshot's statement for {} must be a SELECT.",
                    listed.id
                )));
            }
        };
        Ok((scan, places))
    }

    /// The same scan with a table that keeps the row's nulls, if this one does not. See [`Captured::relaxed_for`].
    pub fn relaxed_for(
        &self,
        setup: &Setup,
        tuple: &Tuple,
        places: &[Option<usize>],
    ) -> Result<Option<Scan>> {
        let is_selected = |index: usize| places.get(index).is_some_and(Option::is_some);
        let table = self.table.relaxed_for(setup, tuple, is_selected)?;
        Ok(table.map(|table| Scan { is_ordered: self.is_ordered && !table.key.is_empty(), table }))
    }

    fn select(&self, listed: &Listed, after: Option<&[(String, String)]>) -> String {
        let needed: Vec<usize> = self.table.needed().collect();
        let mut sql = format!("SELECT {} FROM {}", columns(&self.table, &needed), from(listed));
        if self.is_ordered {
            let names: Vec<String> = self.table.description.key.iter().map(|name| quote_name(name)).collect();
            // A key with other columns or types has another order, so the table starts again.
            if let Some(after) =
                after.filter(|after| after.iter().map(|(name, _)| name.clone()).eq(self.key()))
            {
                sql += &format!(" WHERE {}", compare(&names, ">", after.iter().map(|(_, value)| value)));
            }
            sql += &format!(" ORDER BY {}", names.join(", "));
        }
        sql
    }

    /// The key after which a later attempt goes on.
    pub fn cursor(&self, tuple: &Tuple) -> Option<Vec<(String, String)>> {
        let value = |index: &usize| tuple.get(*index).and_then(Cell::text).map(str::to_owned);
        let pairs = self.key().zip(&self.table.key).map(|(name, index)| Some((name, value(index)?)));
        pairs.collect::<Option<_>>().filter(|_| self.is_ordered)
    }

    /// The name and the type of each column of the key.
    fn key(&self) -> impl Iterator<Item = String> {
        let columns = self.table.key.iter().filter_map(|index| self.table.description.attributes.get(*index));
        columns.map(|column| format!("{}:{}", column.name, column.type_oid))
    }
}
