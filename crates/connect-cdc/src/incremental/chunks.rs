//! The queries that a source supplies for incremental snapshots.

use connect_api::Result;

use crate::{Row, TableDefinition, TableId};

/// The columns of a key, in a text form that the source can turn back into SQL values.
pub type KeyText = Vec<String>;

/// A range of a table's rows, in the order of a key.
#[derive(Clone, Copy, Debug)]
pub struct ChunkQuery<'a> {
    /// The table.
    pub table: &'a TableDefinition,
    /// The indexes of the key's columns.
    pub key: &'a [usize],
    /// The rows have a greater key than this.
    pub after: Option<&'a [String]>,
    /// The rows have no greater key than this.
    pub until: Option<&'a [String]>,
    /// The signal's condition, which is SQL.
    pub condition: Option<&'a str>,
    /// The most rows.
    pub limit: usize,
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

    /// The table as it is now, if it exists.
    async fn describe(&mut self, table: &TableId) -> Result<Option<TableDefinition>>;

    /// The greatest key of the rows that meet the condition.
    async fn greatest_key(&mut self, query: &ChunkQuery<'_>) -> Result<Option<KeyText>>;

    /// The first rows of the range.
    async fn rows(&mut self, query: &ChunkQuery<'_>) -> Result<Chunk>;

    /// Inserts the id, the type and the data into the signal table.
    async fn insert_signal(&mut self, table: &TableId, row: [&str; 3]) -> Result<()>;

    /// Deletes the row with this id from the signal table.
    async fn delete_signal(&mut self, table: &TableId, id: &str) -> Result<()>;
}
