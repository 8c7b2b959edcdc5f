//! Looks for rows and columns that a reader's queries miss. A certain loss fails the task, and a suspicion warns.
//!
//! The number of rows behind the offset can only grow by the rows that the reader has passed. Any more have appeared
//! there later. Deleted and updated rows can hide those from the count, but never cause a failure.

use std::fmt::Display;

use connect_api::{Error, Health, Loss, Result};

use super::cursor::{Cursor, Place, Range};
use super::reader::RESET_ADVICE;
use crate::calendar::SECOND;
use crate::database::{Column, Connection, Dialect, TableName, find_column};

/// About this many rows behind the offset are watched, so that a large table costs no more than a small one.
const WINDOW_ROWS: u64 = 10_000;
/// A window that has grown beyond this, as in a first load, is replaced without a count.
const COUNTED_ROWS_MAX: u64 = 1_000_000;
const UNORDERED_ROWS_MAX: usize = 1000;

/// The rows between a place and the offset.
#[derive(Clone, Copy, Default)]
pub struct Window {
    after: Place,
    pub rows: u64,
}

/// Stops the task unless the user accepts the loss. A restarted task might not find it again, or would repeat rows.
pub fn check_loss(health: &Health, loss: Loss, what: impl Display, keep: impl Display) -> Result<()> {
    health.check_loss(loss, what, keep).map_err(Error::permanent)
}

pub struct Audit<'a> {
    pub health: &'a Health,
    pub connection: &'a mut Connection,
    pub table: Option<&'a TableName>,
    /// `the table NAME` or `the query`.
    pub subject: &'a str,
}

impl Audit<'_> {
    pub async fn check_row_security(&mut self) -> Result<()> {
        let Some(table) = self.table else { return Ok(()) };
        let may_hide = self.connection.hides_rows(table).await?;
        let keep = "give the user BYPASSRLS, or a policy with USING (true)";
        // A policy may let all rows pass.
        if may_hide && self.connection.misses_rows(table).await? {
            let what = format_args!("Row-level security hides rows of {table} from the user");
            check_loss(self.health, Loss::MissingRows, what, keep)?;
        }
        let warning = format!(
            "Row-level security may hide rows of {table} from the user. To rule that out, {keep}. To read only the \
             visible rows on purpose, use a query."
        );
        self.warn_if(may_hide, "row security", warning);
        Ok(())
    }

    pub async fn check_invisible_columns(&mut self, selected: &[Column]) -> Result<()> {
        let Some(table) = self.table else { return Ok(()) };
        if self.connection.dialect() != Dialect::MySql {
            return Ok(());
        }
        let mut omitted = Vec::new();
        for column in self.connection.table(table).await?.into_iter().flat_map(|table| table.columns) {
            // MySQL adds `my_row_id` to a table without a key.
            let is_derived = column.is_computed || column.name == "my_row_id";
            if !is_derived && find_column(selected, &column.name).is_none() {
                omitted.push(column.name);
            }
        }
        if omitted.is_empty() {
            return Ok(());
        }
        let what = format_args!("The invisible columns of {table} are not read: {}", omitted.join(", "));
        check_loss(self.health, Loss::OmittedField, what, "list the columns in a query or a view")
    }

    pub async fn check_unordered_rows(&mut self, cursor: &Cursor) -> Result<()> {
        let Some(rows) = cursor.unordered_rows() else { return Ok(()) };
        let query = format!("SELECT 1 FROM ({rows}) r LIMIT {UNORDERED_ROWS_MAX}");
        let count = self.connection.texts(&query).await?.len();
        if count == 0 {
            return Ok(());
        }
        let what = format!(
            "Rows of {} are not read, because they have null, -infinity or an invalid date in {}: {count}{}",
            self.subject,
            cursor.names,
            if count == UNORDERED_ROWS_MAX { " or more" } else { "" }
        );
        check_loss(self.health, Loss::MissingRows, what, "give them a new value, and restart the task")
    }

    /// East of UTC, a row would wait for hours until its time has come.
    pub async fn check_zone(&mut self, cursor: &Cursor) -> Result<()> {
        let mut is_ahead = false;
        if cursor.has_unknown_zone {
            let now = self.connection.now().await?;
            let after = Place { timestamp: Some(now + 30 * 60 * SECOND), incrementing: None };
            let range = Range { before: Some(now + 15 * 3600 * SECOND), ..Range::after(after) };
            is_ahead = cursor.nth(self.connection, range, 0).await?.is_some();
        }
        let warning = format!(
            "Rows of {} are read late, because their times are ahead of UTC. Set db.timezone to the zone of these \
             times.",
            self.subject
        );
        self.warn_if(is_ahead, "time zone", warning);
        Ok(())
    }

    /// Returns the window for the next check.
    pub async fn check_late_rows(
        &mut self,
        cursor: &Cursor,
        offset: Place,
        window: Option<Window>,
    ) -> Result<Window> {
        let behind = |after| Range { until: offset, ..Range::after(after) };
        if let Some(Window { after, rows: expected }) = window
            && expected <= COUNTED_ROWS_MAX
        {
            let rows = cursor.count(self.connection, behind(after)).await?;
            if rows > expected {
                let what = format_args!(
                    "Rows of {} were not read, because they appeared behind the offset in {}: at least {}",
                    self.subject,
                    cursor.names,
                    rows - expected
                );
                let keep = format_args!(
                    "{RESET_ADVICE}, and let the values only grow, or set timestamp.delay.interval.ms above your \
                     longest transaction"
                );
                check_loss(self.health, Loss::MissingRows, what, keep)?;
            }
            if rows <= 2 * WINDOW_ROWS && (rows >= WINDOW_ROWS / 2 || after == Place::default()) {
                return Ok(Window { after, rows });
            }
        }
        let after = cursor
            .nth_back(self.connection, behind(Place::default()), WINDOW_ROWS)
            .await?
            .unwrap_or_default();
        Ok(Window { after, rows: cursor.count(self.connection, behind(after)).await? })
    }

    /// Finds a counter that has restarted, also while the task was stopped. The greatest number alone does not prove
    /// that, because the newest rows may have been deleted.
    pub async fn check_counter(&mut self, cursor: &Cursor, offset: Place, columns: &[Column]) -> Result<()> {
        let (Some(table), Some(offset), Some(column)) =
            (self.table, offset.incrementing, cursor.incrementing_column(columns))
        else {
            return Ok(());
        };
        let name = &column.name;
        let last = cursor.nth_back(self.connection, Range::default(), 0).await?;
        let mut is_suspect = false;
        if let Some(greatest) = last.and_then(|last| last.incrementing)
            && greatest < offset
        {
            match self.counter(table, column).await? {
                Some(counter) if counter >= offset => {}
                Some(counter) if counter >= greatest => {
                    let what = format_args!(
                        "The counter of the column {name} of {table} has restarted below the offset, so new rows \
                         are not read until it has passed the offset"
                    );
                    check_loss(self.health, Loss::MissingRows, what, RESET_ADVICE)?;
                }
                // The counter is unknown, or the numbers do not come from it.
                _ => is_suspect = greatest <= offset / 2,
            }
        }
        let warning = format!(
            "All numbers in the column {name} of {table} are far below the offset. Unless the newer rows were \
             deleted, the numbering has restarted and its rows are not read. Reset the offset to read them."
        );
        self.warn_if(is_suspect, "low numbers", warning);
        Ok(())
    }

    /// The number after which the database goes on numbering the column, if the user may see it.
    async fn counter(&mut self, table: &TableName, column: &Column) -> Result<Option<i64>> {
        if !column.is_counter {
            return Ok(None);
        }
        let dialect = self.connection.dialect();
        let name = dialect.text(table.table());
        let query = match dialect {
            Dialect::Postgres => format!(
                "SELECT last_value FROM pg_sequences \
                 WHERE format('%I.%I', schemaname, sequencename) = pg_get_serial_sequence({}, {})",
                dialect.text(&table.quoted(dialect)),
                dialect.text(&column.name)
            ),
            Dialect::MySql => {
                // MySQL 8 would answer from a cache that is up to a day old.
                self.connection.execute("/*!80003 SET information_schema_stats_expiry = 0 */").await?;
                format!(
                    "SELECT greatest(auto_increment, 1) - 1 FROM information_schema.tables \
                     WHERE table_schema = {} AND table_name = {name}",
                    dialect.text(table.namespace().unwrap_or_default())
                )
            }
            Dialect::Sqlite => {
                let query =
                    format!("SELECT 1 FROM sqlite_schema WHERE name = {name} AND sql LIKE '%AUTOINCREMENT%'");
                // Without that keyword, SQLite reuses the numbers of the newest rows once they are deleted.
                if self.connection.texts(&query).await?.is_empty() {
                    format!("SELECT max({}) FROM {}", dialect.name(&column.name), table.quoted(dialect))
                } else {
                    format!("SELECT seq FROM sqlite_sequence WHERE name = {name}")
                }
            }
        };
        Ok(self.connection.texts(&query).await?.concat().concat().parse().ok())
    }

    fn warn_if(&self, applies: bool, kind: &str, warning: String) {
        let key = format!("{kind} of {}", self.subject);
        if applies { self.health.warn(&key, warning) } else { self.health.clear_warning(&key) }
    }
}
