//! Queries and statements on PostgreSQL. All values travel as text.
//!
//! Nothing outlasts a transaction in the server's session, so a pooler may hand each transaction to another one.

use connect_api::{Error, Result};
use connect_db_connections::postgres::{self, Connection, IS_NOT_NULL, Options, Reply};

use super::{Cell, Column, Dialect};
use crate::calendar::offset_text;

/// Two rows of a statement have equal keys; a row is too large for an index; a trigger raises an exception.
const REFUSALS: [&str; 3] = ["21000", "54000", "P0001"];

pub struct Session {
    connection: Connection,
    /// The statement that starts the transaction of a query.
    begin: String,
    /// Behind a pooler, what follows the other settings of each transaction.
    local_zone: String,
    pub offset_minutes: Option<i32>,
}

impl Session {
    pub async fn open(options: &Options) -> Result<Session> {
        Ok(Session {
            connection: Connection::connect(options).await?,
            begin: "BEGIN".to_owned(),
            local_zone: String::new(),
            offset_minutes: None,
        })
    }

    pub fn set_isolation(&mut self, level: &str) {
        self.begin = format!("BEGIN ISOLATION LEVEL {level}");
    }

    /// The offset serves if the zone has no name that the server knows.
    pub async fn set_zone(&mut self, name: Option<&str>, minutes: i32) -> Result<()> {
        let is_local = self.connection.local_settings().is_some();
        let setting =
            |zone: &str| format!("set_config('TimeZone', {}, {is_local})", Dialect::Postgres.text(zone));
        // POSIX counts offsets westward.
        let fixed = format!("UTC{}", offset_text(-minutes));
        let mut call = setting(name.unwrap_or(&fixed));
        if self.connection.query(&format!("SELECT {call}")).await.is_err() {
            call = setting(&fixed);
            self.connection.query(&format!("SELECT {call}")).await?;
        }
        self.local_zone = format!(", {call}");
        self.offset_minutes = Some(minutes);
        Ok(())
    }

    pub async fn run(&mut self, statements: &str) -> Result<Vec<u64>> {
        match self.row_counts(statements).await {
            Ok(counts) => Ok(counts),
            Err(error) if error.code().is_some_and(|code| REFUSALS.contains(&code)) => {
                Err(Error::data(error))
            }
            Err(error) => Err(error.into()),
        }
    }

    pub async fn texts(&mut self, query: &str) -> Result<Vec<Vec<String>>> {
        let rows = self.query(query).await?;
        Ok(rows.iter().map(|row| cells(row).map(Cell::into_text).collect()).collect())
    }

    pub async fn select(&mut self, query: &str, runs: bool) -> Result<Vec<Column>> {
        // The transaction keeps the tables locked, so the rows have the columns that were described.
        self.query(&self.begin.clone()).await?;
        let described = self.connection.describe(query).await?;
        let columns = self.look_up(&described).await?;
        if runs {
            // The server commits as soon as it has sent the rows, however slowly they are read.
            self.connection.start_statements(&[query, "COMMIT"])?;
        } else {
            self.connection.query("COMMIT").await?;
        }
        Ok(columns)
    }

    pub async fn next_row(&mut self) -> Result<Option<Vec<Cell>>> {
        Ok(self.connection.next_row().await?.map(|row| cells(&row).collect()))
    }

    pub async fn close(self) {
        self.connection.close().await;
    }

    async fn row_counts(&mut self, statements: &str) -> postgres::Result<Vec<u64>> {
        let mut counts = Vec::new();
        if !self.connection.in_transaction() {
            return self.query(statements).await.map(|_| counts);
        }
        self.connection.start_query(statements)?;
        loop {
            match self.connection.next().await? {
                Reply::Complete(count) => counts.push(count),
                Reply::Ready => return Ok(counts),
                Reply::Columns(_) | Reply::Row(_) => {}
            }
        }
    }

    /// Behind a pooler, a request that starts a transaction also applies the settings.
    async fn query(&mut self, sql: &str) -> postgres::Result<Vec<postgres::Row>> {
        let Some(settings) = self.connection.local_settings().filter(|_| !self.connection.in_transaction())
        else {
            return self.connection.query(sql).await;
        };
        let settings = format!("{settings}{}", self.local_zone);
        // An isolation level must be chosen before the first `SELECT`.
        if ["BEGIN", "START TRANSACTION"].iter().any(|begin| sql.starts_with(begin)) {
            return self.connection.query(&format!("{sql}; {settings}")).await.map(|_| Vec::new());
        }
        let rows = self.connection.query(&format!("{settings}; {sql}")).await?;
        Ok(rows.into_iter().skip(1).collect())
    }

    /// The protocol gives only numbers for a column's type and origin.
    async fn look_up(&mut self, columns: &[postgres::Column]) -> Result<Vec<Column>> {
        let numbers = |(place, column): (usize, &postgres::Column)| {
            let postgres::Column { table_oid, attribute, type_oid, type_modifier, .. } = column;
            format!("({place}, {table_oid}::oid, {attribute}, {type_oid}::oid, {type_modifier})")
        };
        let values: Vec<String> = columns.iter().enumerate().map(numbers).collect();
        if values.is_empty() {
            return Err(Error::config("the query returns no columns"));
        }
        let query = format!(
            "SELECT format_type(c.type, c.modifier), {IS_NOT_NULL}, \
               a.attidentity <> '' OR pg_get_expr(d.adbin, d.adrelid) LIKE 'nextval(%' \
             FROM (VALUES {}) c (place, relation, number, type, modifier) \
             LEFT JOIN pg_attribute a ON a.attrelid = c.relation AND a.attnum = c.number \
             LEFT JOIN pg_attrdef d ON d.adrelid = c.relation AND d.adnum = c.number ORDER BY c.place",
            values.join(",")
        );
        let column = |(column, row): (&postgres::Column, postgres::Row)| {
            let (type_name, is_nullable) = (row.text(0).unwrap_or_default(), row.text(1) != Some("t"));
            let column = Column::new(Dialect::Postgres, &column.name, type_name, is_nullable);
            Column { is_counter: row.text(2) == Some("t"), ..column }
        };
        Ok(columns.iter().zip(self.connection.query(&query).await?).map(column).collect())
    }
}

fn cells(row: &postgres::Row) -> impl Iterator<Item = Cell> {
    row.values().map(|value| value.map_or(Cell::Null, Cell::Bytes))
}
