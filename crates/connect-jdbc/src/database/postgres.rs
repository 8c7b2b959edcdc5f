//! Queries and statements on PostgreSQL. All values travel as text.

use connect_api::{Error, Result};
use connect_db_connections::postgres::{self, Connection, Format, Options, Statement};

use super::{Cell, Column, Dialect};

/// Two rows of a statement have equal keys; a row is too large for an index; a trigger raises an exception.
const REFUSALS: [&str; 3] = ["21000", "54000", "P0001"];

pub struct Session {
    connection: Connection,
    /// The query that ran last.
    statement: Option<Statement>,
}

impl Session {
    pub async fn open(options: &Options) -> Result<Session> {
        Ok(Session { connection: Connection::connect(options).await?, statement: None })
    }

    pub async fn run(&mut self, statements: &str) -> Result<()> {
        match self.connection.query(statements).await {
            Ok(_) => Ok(()),
            Err(error) if error.code().is_some_and(|code| REFUSALS.contains(&code)) => {
                Err(Error::data(error))
            }
            Err(error) => Err(error.into()),
        }
    }

    pub async fn texts(&mut self, query: &str) -> Result<Vec<Vec<String>>> {
        let rows = self.connection.query(query).await?;
        Ok(rows.iter().map(|row| cells(row).map(Cell::into_text).collect()).collect())
    }

    pub async fn select(&mut self, query: &str, runs: bool) -> Result<Vec<Column>> {
        if let Some(statement) = self.statement.take() {
            self.connection.deallocate(statement);
        }
        let statement = self.connection.prepare(query, &[]).await?;
        self.statement = Some(statement.clone());
        let columns = self.look_up(statement.columns()).await?;
        if runs {
            self.connection.enqueue(&statement, [], Format::Text)?;
            self.connection.sync();
        }
        Ok(columns)
    }

    pub async fn next_row(&mut self) -> Result<Option<Vec<Cell>>> {
        Ok(self.connection.next_row().await?.map(|row| cells(&row).collect()))
    }

    pub async fn close(self) {
        self.connection.close().await;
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
            "SELECT format_type(c.type, c.modifier), a.attnotnull, \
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
