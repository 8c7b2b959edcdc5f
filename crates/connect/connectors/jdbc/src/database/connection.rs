//! A connection to any of the databases. After a retriable error its owner drops it.

use bytes::Bytes;
use connect_api::{Health, Result};

use super::{Address, Column, Dialect, Script, mysql, postgres, sqlite};
use crate::calendar::Calendar;

#[derive(Clone, Copy, PartialEq)]
pub enum Purpose {
    Read,
    Write,
}

/// A value as a database sends it. Decimals and times are text.
#[derive(Clone, Debug, PartialEq)]
pub enum Cell {
    Null,
    Integer(i64),
    Real(f64),
    Bytes(Bytes),
}

impl Cell {
    pub fn as_str(&self) -> Option<&str> {
        if let Cell::Bytes(bytes) = self { str::from_utf8(bytes).ok() } else { None }
    }

    pub fn as_i64(&self) -> Option<i64> {
        match self {
            Cell::Integer(number) => Some(*number),
            _ => self.as_str()?.parse().ok(),
        }
    }

    /// Null is the empty text.
    pub fn into_text(self) -> String {
        match self {
            Cell::Null => String::new(),
            Cell::Integer(number) => number.to_string(),
            Cell::Real(number) => number.to_string(),
            Cell::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        }
    }
}

pub enum Connection {
    Postgres(Box<postgres::Session>),
    MySql(mysql::Session),
    Sqlite(Box<sqlite::Session>),
}

impl Connection {
    pub async fn open(address: &Address, purpose: Purpose) -> Result<Connection> {
        Ok(match address {
            Address::Postgres(options) => {
                Connection::Postgres(Box::new(Box::pin(postgres::Session::open(options)).await?))
            }
            Address::MySql(options) => {
                Connection::MySql(Box::pin(mysql::Session::open(options, purpose)).await?)
            }
            Address::Sqlite(options) => {
                Connection::Sqlite(Box::new(sqlite::Session::open(options, purpose)?))
            }
        })
    }

    /// Opens a connection and closes it again. Returns the sentence for a connection test.
    pub async fn test(address: &Address) -> Result<String> {
        let mut connection = Connection::open(address, Purpose::Read).await?;
        // SQLite looks at its file only for a query, and a pooler may connect to its database only then.
        let tables = connection.tables(None, None).await;
        connection.close().await;
        Ok(format!(
            "The database accepts the connection. Tables and views that the user sees: {}.",
            tables?.len()
        ))
    }

    pub fn dialect(&self) -> Dialect {
        match self {
            Connection::Postgres(_) => Dialect::Postgres,
            Connection::MySql(_) => Dialect::MySql,
            Connection::Sqlite(_) => Dialect::Sqlite,
        }
    }

    /// Sets the isolation level of the queries that follow.
    pub async fn set_isolation(&mut self, level: &str) -> Result<()> {
        match self {
            Connection::Postgres(session) => session.set_isolation(level),
            Connection::MySql(session) => {
                session.run(&format!("SET SESSION TRANSACTION ISOLATION LEVEL {level}")).await?;
            }
            // SQLite is always serializable.
            Connection::Sqlite(_) => {}
        }
        Ok(())
    }

    /// Makes `now()` give the time of the calendar's zone. Call it before each transaction, because offsets change.
    pub async fn set_zone(&mut self, calendar: &Calendar, health: &Health) -> Result<()> {
        let Some(minutes) = calendar.current_offset_minutes() else { return Ok(()) };
        if self.offset_minutes() == Some(minutes) {
            return Ok(());
        }
        let outcome = match self {
            Connection::Postgres(session) => session.set_zone(calendar.zone_name(), minutes).await,
            Connection::MySql(session) => session.set_offset(minutes).await,
            Connection::Sqlite(_) => Ok(()),
        };
        match outcome {
            // MariaDB's offsets end at +13:00.
            Err(error) if !error.is_retriable() => {
                let warning = format!(
                    "The database refuses the connector's time zone: {error}. Values are copied correctly, but now() \
                     in defaults, triggers and queries is in another zone. Convert it explicitly there."
                );
                health.warn("session zone", warning);
                Ok(())
            }
            outcome => outcome,
        }
    }

    /// How far the session is ahead of UTC, if it has a zone.
    pub fn offset_minutes(&self) -> Option<i32> {
        match self {
            Connection::Postgres(session) => session.offset_minutes,
            Connection::MySql(session) => session.offset_minutes,
            Connection::Sqlite(_) => None,
        }
    }

    /// Runs the statements until one fails. The error is of the kind `Data` if the database refuses a row.
    ///
    /// Within a transaction, returns the rows that each statement has matched. A `SELECT` of MySQL or SQLite
    /// gives its value.
    pub async fn run(&mut self, script: &Script) -> Result<Vec<u64>> {
        match self {
            Connection::Postgres(session) => session.run(&script.text).await,
            Connection::MySql(session) => session.run_counted(&script.text, script.statement_count()).await,
            Connection::Sqlite(session) => session.run(script),
        }
    }

    pub async fn execute(&mut self, statement: &str) -> Result<()> {
        let mut script = Script::new(self.dialect());
        script.statement(statement);
        self.run(&script).await.map(drop)
    }

    /// All rows of a short result, as text.
    pub async fn texts(&mut self, query: &str) -> Result<Vec<Vec<String>>> {
        match self {
            Connection::Postgres(session) => session.texts(query).await,
            Connection::MySql(session) => session.texts(query).await,
            Connection::Sqlite(session) => session.texts(query),
        }
    }

    /// The columns of a query's result. The query does not run.
    pub async fn describe(&mut self, query: &str) -> Result<Vec<Column>> {
        match self {
            Connection::Postgres(session) => session.select(query, false).await,
            Connection::MySql(session) => session.describe(query).await,
            Connection::Sqlite(session) => session.describe(query),
        }
    }

    /// Starts a query. Until [`Connection::next_row`] has returned `None`, no other call is allowed.
    pub async fn select(&mut self, query: &str) -> Result<Vec<Column>> {
        match self {
            Connection::Postgres(session) => session.select(query, true).await,
            Connection::MySql(session) => session.select(query).await,
            Connection::Sqlite(session) => session.select(query).await,
        }
    }

    pub async fn next_row(&mut self) -> Result<Option<Vec<Cell>>> {
        match self {
            Connection::Postgres(session) => session.next_row().await,
            Connection::MySql(session) => session.next_row().await,
            Connection::Sqlite(session) => session.next_row().await,
        }
    }

    /// Says goodbye, so that the server logs no lost connection.
    pub async fn close(self) {
        match self {
            Connection::Postgres(session) => session.close().await,
            Connection::MySql(session) => session.close().await,
            Connection::Sqlite(_) => {}
        }
    }
}
