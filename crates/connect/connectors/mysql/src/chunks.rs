//! The queries of incremental snapshots.

use std::rc::Rc;

use connect_api::{Error, Result};
use connect_cdc::{Chunk, ChunkQuery, Chunks, KeyText, TableDefinition, TableId};
use connect_db_connections::mysql::{quote_name, quote_text};

use crate::catalog::{Catalog, Column, Kind, Table};
use crate::position::Position;
use crate::privileges;
use crate::server::{Facts, Server, quote_table, text};
use crate::settings::SourceSettings;
use crate::snapshot::select_list;
use crate::values::{Captured, Charsets};

/// What lasts from one chunk to the next.
#[derive(Default)]
pub struct ChunkState {
    described: Option<Rc<Captured>>,
    /// For a read-only snapshot, the end of the binlog after the last chunk was read.
    pub watermark: Option<Position>,
}

pub struct ChunkQueries<'a> {
    pub settings: &'a SourceSettings,
    pub facts: &'a Facts,
    pub server: &'a mut Server,
    pub charsets: &'a mut Charsets,
    pub catalog: &'a Catalog,
    pub state: &'a mut ChunkState,
}

impl ChunkQueries<'_> {
    /// The table as it is now. The catalog may be behind, but knows more: `SHOW CREATE TABLE` has no `BOOLEAN`.
    async fn present(&mut self, id: &TableId) -> Result<Option<Rc<Table>>> {
        let Some(present) = self.server.table(self.facts, id).await?.filter(|table| !table.is_sequence)
        else {
            return Ok(None);
        };
        let is_alike = |(known, now): (&Column, &Column)| {
            let has_digits = matches!(now.kind, Kind::Time | Kind::DateTime | Kind::Timestamp);
            known.name == now.name
                && known.is_unsigned == now.is_unsigned
                && (!has_digits || known.fraction_digits() == now.fraction_digits())
                && (known.is_optional || !now.is_optional)
                && (known.kind == now.kind && known.scale == now.scale
                    || matches!(known.kind, Kind::Boolean | Kind::Json))
        };
        let known = self.catalog.table(id).filter(|known| {
            known.columns.len() == present.columns.len()
                && known.columns.iter().zip(&present.columns).all(is_alike)
        });
        Ok(Some(known.cloned().unwrap_or(present)))
    }

    /// The key of the row that follows `skipped` rows in this direction.
    async fn key(
        &mut self,
        query: &ChunkQuery<'_>,
        direction: &str,
        skipped: usize,
    ) -> Result<Option<KeyText>> {
        let captured = self.captured(&query.table.id).await?;
        let key = key_columns(&captured, query);
        let sql = format!(
            "SELECT {} {} LIMIT 1 OFFSET {skipped}",
            key_texts(&key).join(", "),
            from(query, &key, direction)?
        );
        let row = self.server.typed_rows(&sql).await?.pop();
        Ok(row.map(|row| row.iter().map(|value| text(Some(value))).collect()))
    }

    async fn captured(&mut self, id: &TableId) -> Result<Rc<Captured>> {
        if self.state.described.as_ref().is_none_or(|known| known.table.id() != id) {
            self.describe(id).await?;
        }
        self.state.described.clone().ok_or_else(|| Error::failed(format!("{id} is not a table")))
    }
}

impl Chunks for ChunkQueries<'_> {
    async fn tables(&mut self) -> Result<Vec<TableId>> {
        self.server.tables().await
    }

    /// The binlog also has a table that was created after the snapshot, and that the server hides from the user.
    async fn is_streamed(&mut self, id: &TableId) -> Result<bool> {
        Ok(self.tables().await?.contains(id)
            || self.catalog.table(id).is_some() && privileges::is_hidden(self.server, id).await?)
    }

    async fn describe(&mut self, id: &TableId) -> Result<Option<TableDefinition>> {
        self.state.described = None;
        let Some(declared) = self.present(id).await? else { return Ok(None) };
        let captured = Captured::new(id, declared, self.settings, self.charsets, self.server).await?;
        Ok(Some(self.state.described.insert(Rc::new(captured)).table.definition().clone()))
    }

    async fn greatest_key(&mut self, query: &ChunkQuery<'_>) -> Result<Option<KeyText>> {
        self.key(query, " DESC", 0).await
    }

    async fn key_at_limit(&mut self, query: &ChunkQuery<'_>) -> Result<Option<KeyText>> {
        self.key(query, "", query.limit.saturating_sub(1)).await
    }

    async fn rows(&mut self, query: &ChunkQuery<'_>) -> Result<Chunk> {
        let captured = self.captured(&query.table.id).await?;
        let (key, count) = (key_columns(&captured, query), captured.declared.columns.len());
        let items = [vec![select_list(&captured)], key_texts(&key)].concat().join(", ");
        // A query without a key is a sample, for which the binlog must not wait long.
        let select = match (key.is_empty(), self.facts.is_mariadb) {
            (false, _) => "SELECT",
            (true, true) => "SET STATEMENT max_statement_time = 5 FOR SELECT",
            (true, false) => "SELECT /*+ MAX_EXECUTION_TIME(5000) */",
        };
        let sql = format!("{select} {items} {} LIMIT {}", from(query, &key, "")?, query.limit);
        let rows = self.server.typed_rows(&sql).await?;
        let last_key = rows.last().map(|row| row.iter().skip(count).map(|value| text(Some(value))).collect());
        if query.is_read_only {
            self.state.watermark = Some(self.server.end_position(self.facts).await?);
        }
        Ok(Chunk {
            rows: rows.into_iter().map(|row| captured.row_of_answer(row)).collect::<Result<_>>()?,
            last_key,
        })
    }

    async fn insert_signal(&mut self, table: &TableId, row: [&str; 3]) -> Result<()> {
        self.server
            .run(&format!("INSERT INTO {} VALUES ({})", quote_table(table), row.map(quote_text).join(", ")))
            .await
    }

    async fn delete_signal(&mut self, table: &TableId, id: &str) -> Result<()> {
        self.server.run(&format!("DELETE FROM {} WHERE id = {}", quote_table(table), quote_text(id))).await
    }
}

fn key_columns<'a>(captured: &'a Captured, query: &ChunkQuery) -> Vec<&'a Column> {
    query.key.iter().filter_map(|index| captured.declared.columns.get(*index)).collect()
}

/// An `ENUM` is sorted by its index, so it must be compared by it too.
fn is_number(column: &Column) -> bool {
    use Kind::*;
    matches!(column.kind, Boolean | Integer(_) | Float | Double | Decimal | Bit | Year | Enum | Set)
}

fn key_texts(key: &[&Column]) -> Vec<String> {
    let item = |column: &&Column| match quote_name(&column.name) {
        name if is_number(column) => format!("CAST({name} + 0 AS CHAR)"),
        name if column.kind == Kind::Binary => format!("HEX({name})"),
        name => format!("CAST({name} AS CHAR)"),
    };
    key.iter().map(item).collect()
}

/// The text comes from the stored offset, which users can set.
fn literal(column: &Column, text: &str) -> Result<String> {
    match column.kind {
        Kind::Binary if text.chars().all(|c| c.is_ascii_hexdigit()) => Ok(format!("x'{text}'")),
        _ if is_number(column) && text.parse::<f64>().is_ok_and(f64::is_finite) => Ok(text.to_owned()),
        kind if kind != Kind::Binary && !is_number(column) => Ok(quote_text(text)),
        _ => Err(Error::data(format!("the offset has no valid key for the column {}", column.name))),
    }
}

/// `a > 1 OR a = 1 AND (b > 2)`. The servers do not use an index for `(a, b) > (1, 2)`.
fn compare(key: &[&Column], values: &[String], strict: &str, last: &str) -> Result<String> {
    let mut condition = String::new();
    for (column, value) in key.iter().zip(values).rev() {
        let (name, value) = (quote_name(&column.name), literal(column, value)?);
        condition = if condition.is_empty() {
            format!("{name} {last} {value}")
        } else {
            format!("{name} {strict} {value} OR {name} = {value} AND ({condition})")
        };
    }
    Ok(condition)
}

fn from(query: &ChunkQuery, key: &[&Column], direction: &str) -> Result<String> {
    let mut conditions = vec![query.condition.unwrap_or("TRUE").to_owned(), query.null_condition(quote_name)];
    conditions.extend(query.after.map(|after| compare(key, after, ">", ">")).transpose()?);
    conditions.extend(query.until.map(|until| compare(key, until, "<", "<=")).transpose()?);
    let order: Vec<_> = key.iter().map(|column| quote_name(&column.name) + direction).collect();
    let mut sql = format!("FROM {} WHERE ({})", quote_table(&query.table.id), conditions.join(") AND ("));
    if !order.is_empty() {
        sql += &format!(" ORDER BY {}", order.join(", "));
    }
    Ok(sql)
}
