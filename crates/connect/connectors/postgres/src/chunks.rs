//! The queries of incremental snapshots.

use std::ops::Range;

use connect_api::{Error, Result};
use connect_cdc::{Chunk, ChunkQuery, Chunks, KeyText, TableDefinition, TableId};
use connect_db_connections::postgres::{Lsn, quote_literal, quote_name};

use crate::captured::Captured;
use crate::catalog::{self, Listed, quote_table};
use crate::database::Database;
use crate::pgoutput::{Cell, Tuple};
use crate::{audit, row_security, scan};

pub struct ChunkReader<'a> {
    database: &'a mut Database,
    /// The last transaction that was emitted. A chunk that does not see it would bring older rows back.
    last_xid: Option<u32>,
    /// The table of the last `describe`.
    table: Option<(Listed, Captured)>,
    /// The end of the log after the chunk was read. A read-only chunk is written once the stream is there.
    pub window_end: Option<Lsn>,
}

impl ChunkReader<'_> {
    pub fn new(database: &mut Database, last_xid: Option<u32>) -> ChunkReader<'_> {
        ChunkReader { database, last_xid, table: None, window_end: None }
    }

    fn table(&self) -> Result<&(Listed, Captured)> {
        self.table.as_ref().ok_or_else(|| Error::data("The table no longer exists."))
    }

    /// The rows at these places of the range, and the key of the last one.
    async fn select(
        &mut self,
        query: &ChunkQuery<'_>,
        direction: &str,
        rows: Range<usize>,
    ) -> Result<(Vec<Tuple>, Option<KeyText>)> {
        let (listed, table) = self.table()?;
        let names =
            query.key.iter().filter_map(|index| query.table.columns.get(*index)).map(|column| &column.name);
        let place =
            |name: &String| table.description.attributes.iter().position(|attribute| attribute.name == *name);
        let key: Vec<usize> = names.clone().filter_map(place).collect();
        let names: Vec<String> = names.map(|name| quote_name(name)).collect();
        let mut conditions = vec![query.null_condition(quote_name)];
        conditions.extend(query.after.map(|after| scan::compare(&names, ">", after.iter())));
        conditions.extend(query.until.map(|until| scan::compare(&names, "<=", until.iter())));
        conditions.extend(query.condition.map(|condition| format!("({condition}\n)")));
        let order: Vec<String> = names.iter().map(|name| format!("{name} {direction}")).collect();
        let columns = scan::columns(table, &table.needed().chain(key.iter().copied()).collect::<Vec<_>>());
        let mut sql =
            format!("SELECT {columns} FROM {} WHERE {}", scan::from(listed), conditions.join(" AND "));
        if !order.is_empty() {
            sql += &format!(" ORDER BY {}", order.join(", "));
        }
        sql += &format!(" LIMIT {} OFFSET {}", rows.len(), rows.start);
        let tuples = self.read_only(&sql).await?;
        let text = |tuple: &Tuple, index: usize| Some(tuple.get(index)?.text()?.to_owned());
        let last = tuples.last().and_then(|last| key.iter().map(|index| text(last, *index)).collect());
        Ok((tuples, last))
    }

    /// A signal's condition is SQL from a table's row. It runs as one statement that cannot write.
    async fn read_only(&mut self, sql: &str) -> Result<Vec<Tuple>> {
        let connection = self.database.connection().await?;
        connection.query("BEGIN READ ONLY; SET LOCAL lock_timeout = '5s'").await?;
        let rows = connection.query_with(sql, &[]).await;
        connection.query("ROLLBACK").await?;
        Ok(rows?
            .iter()
            .map(|row| row.values().map(|value| value.map_or(Cell::Null, Cell::Text)).collect())
            .collect())
    }
}

impl Chunks for ChunkReader<'_> {
    async fn tables(&mut self) -> Result<Vec<TableId>> {
        Ok(catalog::tables(self.database.connection().await?)
            .await?
            .into_iter()
            .map(|table| table.id)
            .collect())
    }

    async fn is_streamed(&mut self, table: &TableId) -> Result<bool> {
        Ok(audit::published(self.database).await?.contains(table))
    }

    async fn is_filtered(&mut self, table: &TableId) -> Result<bool> {
        // Before PostgreSQL 15, the catalog lacks both columns.
        let sql = format!(
            "SELECT 1 FROM pg_catalog.pg_publication_rel r JOIN pg_catalog.pg_publication p ON p.oid = prpubid \
             WHERE pubname = {} AND prrelid = to_regclass({}) \
             AND coalesce(to_jsonb(r) ->> 'prqual', to_jsonb(r) ->> 'prattrs') IS NOT NULL",
            quote_literal(&self.database.setup.publication),
            quote_literal(&quote_table(table))
        );
        Ok(!self.database.query(&sql).await?.is_empty())
    }

    async fn describe(&mut self, id: &TableId) -> Result<Option<TableDefinition>> {
        let setup = self.database.setup.clone();
        let connection = self.database.connection().await?;
        let Some(listed) = catalog::table(connection, id).await? else { return Ok(None) };
        row_security::check(connection, listed.oid, id).await?;
        let table = Captured::new(&setup, catalog::describe(connection, &listed).await?)?;
        Ok(Some(self.table.insert((listed, table)).1.table.definition().clone()))
    }

    async fn greatest_key(&mut self, query: &ChunkQuery<'_>) -> Result<Option<KeyText>> {
        Ok(self.select(query, "DESC", 0..1).await?.1)
    }

    async fn key_at_limit(&mut self, query: &ChunkQuery<'_>) -> Result<Option<KeyText>> {
        Ok(self.select(query, "ASC", query.limit.saturating_sub(1)..query.limit).await?.1)
    }

    async fn rows(&mut self, query: &ChunkQuery<'_>) -> Result<Chunk> {
        if let Some(xid) = self.last_xid {
            self.database.wait_for(xid).await?;
        }
        let (tuples, last_key) = self.select(query, "ASC", 0..query.limit).await?;
        let setup = self.database.setup.clone();
        if query.is_read_only {
            self.window_end = Some(self.database.log_end().await?);
        }
        let (_, table) = self.table()?;
        for tuple in &tuples {
            table.check_values(&setup, tuple)?;
        }
        Ok(Chunk {
            rows: tuples.iter().map(|tuple| table.row(&setup, tuple)).collect::<Result<_>>()?,
            last_key,
        })
    }

    async fn insert_signal(&mut self, table: &TableId, row: [&str; 3]) -> Result<()> {
        let values = row.map(quote_literal).join(", ");
        self.database.query(&format!("INSERT INTO {} VALUES ({values})", quote_table(table))).await.map(drop)
    }

    async fn delete_signal(&mut self, table: &TableId, id: &str) -> Result<()> {
        self.database
            .query(&format!("DELETE FROM {} WHERE id = {}", quote_table(table), quote_literal(id)))
            .await
            .map(drop)
    }
}
