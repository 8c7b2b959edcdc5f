//! The queries that a source supplies for incremental snapshots, and how they make a chunk.

use connect_api::{Error, Result};

use crate::{Column, Row, TableDefinition, TableId};

/// A chunk is held in memory, so equal keys may extend it by only this many rows.
const EXTRA_ROWS_MAX: usize = 50_000;

/// The columns of a key, in a text form that the source can turn back into SQL values.
pub type KeyText = Vec<String>;

/// A range of a table's rows, in the order of a key.
#[derive(Clone, Copy, Debug)]
pub struct ChunkQuery<'a> {
    /// The table.
    pub table: &'a TableDefinition,
    /// The indexes of the key's columns. Without any, the rows have no order.
    pub key: &'a [usize],
    /// Whether the rows have a null in their key. No comparison is true for a null, so these rows are in no range.
    pub has_null_key: bool,
    /// The rows have a greater key than this.
    pub after: Option<&'a [String]>,
    /// The rows have no greater key than this.
    pub until: Option<&'a [String]>,
    /// The signal's condition, which is SQL.
    pub condition: Option<&'a str>,
    /// The most rows.
    pub limit: usize,
    /// No watermark ends the rows' window. The source must call [`crate::Emitter::close_window`].
    pub is_read_only: bool,
}

impl<'a> ChunkQuery<'a> {
    /// Any rows of the table.
    pub(crate) fn new(table: &'a TableDefinition, limit: usize) -> ChunkQuery<'a> {
        ChunkQuery {
            table,
            key: &[],
            has_null_key: false,
            after: None,
            until: None,
            condition: None,
            limit,
            is_read_only: false,
        }
    }

    /// The SQL condition for `has_null_key`. `quote` gives the name of a column in SQL.
    pub fn null_condition(&self, quote: fn(&str) -> String) -> String {
        let mut tests = vec!["TRUE".to_owned()];
        tests.extend(self.nullable_key().map(|column| format!("{} IS NOT NULL", quote(&column.name))));
        format!("{}({})", if self.has_null_key { "NOT " } else { "" }, tests.join(" AND "))
    }

    fn nullable_key(&self) -> impl Iterator<Item = &Column> {
        let key = self.key.iter().filter_map(|index| self.table.columns.get(*index));
        key.filter(|column| column.schema.is_optional())
    }

    /// The next chunk of the range. It has a `last_key` only if another chunk follows. The next chunk starts after that
    /// key, so this one has all rows that share it. The last chunk also has the rows with a null in their key.
    pub(super) async fn read(self, database: &mut impl Chunks) -> Result<Chunk> {
        let primary = self.table.primary_key_indexes();
        let is_unique = !primary.is_empty() && primary.iter().all(|index| self.key.contains(index));
        let mut chunk = if is_unique {
            let mut chunk = database.rows(&self).await?;
            if chunk.rows.len() < self.limit {
                chunk.last_key = None;
            }
            chunk
        } else {
            let last_key = database.key_at_limit(&self).await?;
            let rows =
                ChunkQuery { until: last_key.as_deref().or(self.until), ..self }.read_all(database).await?;
            Chunk { rows, last_key }
        };
        if chunk.last_key.is_none() {
            match self.read_null_keys(database).await {
                Ok(rows) => chunk.rows.extend(rows),
                // These rows go out first. The next chunk is empty, and meets the error again.
                Err(error) if !error.is_retriable() && !chunk.rows.is_empty() && self.until.is_some() => {
                    chunk.last_key = self.until.map(<[String]>::to_vec)
                }
                Err(error) => return Err(error),
            }
        }
        Ok(chunk)
    }

    pub(super) fn may_have_null_keys(&self) -> bool {
        self.nullable_key().next().is_some()
    }

    pub(super) async fn read_null_keys(self, database: &mut impl Chunks) -> Result<Vec<Row>> {
        if !self.may_have_null_keys() {
            return Ok(Vec::new());
        }
        ChunkQuery { has_null_key: true, after: None, until: None, ..self }.read_all(database).await
    }

    pub(super) async fn read_all(self, database: &mut impl Chunks) -> Result<Vec<Row>> {
        let limit = self.limit + EXTRA_ROWS_MAX;
        let rows = database.rows(&ChunkQuery { limit, ..self }).await?.rows;
        if rows.len() >= limit {
            return Err(Error::data(format_args!(
                "More than {EXTRA_ROWS_MAX} rows have the same key, or a null in it. Send the signal with a unique \
                 surrogate-key, or raise incremental.snapshot.chunk.size."
            )));
        }
        Ok(rows)
    }
}

/// The answer to a [`ChunkQuery`].
#[derive(Clone, Debug, Default)]
pub struct Chunk {
    /// The rows. A key's values must equal those that the log gives for the same row.
    pub rows: Vec<Row>,
    /// The key of the last row.
    pub last_key: Option<KeyText>,
}

/// A connection in which each statement commits by itself. After a retriable error the step is repeated. Any other
/// error ends the snapshot of that table.
#[allow(async_fn_in_trait, reason = "a task's futures never leave its thread")]
pub trait Chunks {
    /// All tables, captured or not.
    async fn tables(&mut self) -> Result<Vec<TableId>>;

    /// Whether the table exists, and the log has its changes under this name.
    async fn is_streamed(&mut self, table: &TableId) -> Result<bool> {
        Ok(self.tables().await?.contains(table))
    }

    /// Whether the log has only some of the table's rows or columns.
    async fn is_filtered(&mut self, _table: &TableId) -> Result<bool> {
        Ok(false)
    }

    /// The table as it is now, if it exists.
    async fn describe(&mut self, table: &TableId) -> Result<Option<TableDefinition>>;

    /// The greatest key of the rows that meet the condition.
    async fn greatest_key(&mut self, query: &ChunkQuery<'_>) -> Result<Option<KeyText>>;

    /// The key of the range's row number `limit`, counted from 1, if the range has that many rows.
    async fn key_at_limit(&mut self, query: &ChunkQuery<'_>) -> Result<Option<KeyText>>;

    /// The first rows of the range.
    async fn rows(&mut self, query: &ChunkQuery<'_>) -> Result<Chunk>;

    /// Inserts the id, the type and the data into the signal table.
    async fn insert_signal(&mut self, table: &TableId, row: [&str; 3]) -> Result<()>;

    /// Deletes the row with this id from the signal table.
    async fn delete_signal(&mut self, table: &TableId, id: &str) -> Result<()>;
}
