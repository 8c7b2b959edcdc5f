//! Queries and statements on a SQLite file. A query runs on a thread of its own, since its rows borrow the connection.

use bytes::Bytes;
use connect_api::{Error, ErrorKind, Result};
use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, ErrorCode, OpenFlags, Row, Statement, params_from_iter};
use tokio::sync::mpsc;

use super::{Cell, Column, Dialect, Kind, Purpose, Script};

const PRAGMAS: [&str; 5] = ["busy_timeout", "cache_size", "foreign_keys", "journal_mode", "synchronous"];
const ROWS_AHEAD: usize = 32;

#[derive(Clone)]
pub struct Options {
    path: String,
    pragmas: String,
}

impl Options {
    /// `location` is what follows `jdbc:sqlite:`.
    pub fn new(location: &str) -> Result<Options> {
        let (path, parameters) = location.split_once('?').unwrap_or((location, ""));
        if path.trim_start_matches("file:").is_empty()
            || path.contains(":memory:")
            || path.starts_with(":resource:")
        {
            return Err(Error::config("The URL must name a file, as in jdbc:sqlite:/var/lib/shop.db"));
        }
        // These are the defaults of the JDBC driver.
        let pragmas = "PRAGMA busy_timeout = 3000; PRAGMA foreign_keys = off;".to_owned();
        let mut options = Options { path: path.to_owned(), pragmas };
        for (name, value) in parameters.split('&').filter_map(|parameter| parameter.split_once('=')) {
            options.set(name, value)?;
        }
        Ok(options)
    }

    pub fn set(&mut self, name: &str, value: &str) -> Result<()> {
        if PRAGMAS.contains(&name) {
            self.pragmas += &format!("PRAGMA {name} = {};", Dialect::Sqlite.text(value));
        } else if ["password", "key", "cipher", "mode", "open_mode"].contains(&name) {
            return Err(Error::config(format_args!("SQLite's parameter {name} is not supported. Remove it")));
        } else {
            tracing::warn!("SQLite's parameter {name} has no effect");
        }
        Ok(())
    }

    fn open(&self, purpose: Purpose) -> Result<Connection> {
        let mut flags = OpenFlags::default();
        flags.set(OpenFlags::SQLITE_OPEN_CREATE, purpose == Purpose::Write);
        let connection = Connection::open_with_flags(&self.path, flags).map_err(error)?;
        connection.execute_batch(&self.pragmas).map_err(error)?;
        connection.pragma_update(None, "query_only", purpose == Purpose::Read).map_err(error)?;
        Ok(connection)
    }
}

/// What the thread of a query sends. A closed channel without `End` is an error.
enum Piece {
    Columns(Vec<Column>),
    Row(Vec<Cell>),
    End,
}

pub struct Session {
    options: Options,
    connection: Connection,
    pieces: Option<mpsc::Receiver<Result<Piece>>>,
}

impl Session {
    pub fn open(options: &Options, purpose: Purpose) -> Result<Session> {
        let connection = options.open(purpose)?;
        // SQLite has no variables, so statements count with this function.
        let total = std::cell::Cell::new(0_i64);
        let add = move |call: &mut Context<'_>| -> rusqlite::Result<i64> {
            total.set(total.get().saturating_add(call.get(0)?));
            Ok(total.get())
        };
        connection
            .create_scalar_function("barnabas_count", 1, FunctionFlags::SQLITE_UTF8, add)
            .map_err(error)?;
        Ok(Session { connection, options: options.clone(), pieces: None })
    }

    pub fn run(&mut self, script: &Script) -> Result<Vec<u64>> {
        let mut start = 0;
        let mut bound = script.bound.iter();
        let mut counts = Vec::new();
        for &end in &script.ends {
            let mut statement = self.connection.prepare(&script.text[start..end]).map_err(error)?;
            let count = statement.parameter_count();
            let parameters = params_from_iter(bound.by_ref().take(count));
            let number = if script.text[start..].starts_with("SELECT") {
                statement.query_row(parameters, |row| row.get(0)).map(i64::unsigned_abs)
            } else {
                statement.execute(parameters).map(|changed| changed as u64)
            };
            counts.push(number.map_err(error)?);
            start = end;
        }
        Ok(counts)
    }

    pub fn texts(&mut self, query: &str) -> Result<Vec<Vec<String>>> {
        let mut statement = self.connection.prepare(query).map_err(error)?;
        let rows = statement.query_map([], |row| Ok(cells(row).into_iter().map(Cell::into_text).collect()));
        rows.and_then(Iterator::collect).map_err(error)
    }

    pub fn describe(&mut self, query: &str) -> Result<Vec<Column>> {
        Ok(columns(&self.connection.prepare(query).map_err(error)?))
    }

    pub async fn select(&mut self, query: &str) -> Result<Vec<Column>> {
        let (sender, receiver) = mpsc::channel(ROWS_AHEAD);
        let (options, query) = (self.options.clone(), query.to_owned());
        std::thread::Builder::new().name("sqlite-query".to_owned()).spawn(move || {
            let outcome = stream(&options, &query, &sender);
            let _ = sender.blocking_send(outcome.map(|()| Piece::End));
        })?;
        self.pieces = Some(receiver);
        match self.next_piece().await? {
            Piece::Columns(columns) => Ok(columns),
            _ => Err(Error::failed("the query returns no columns")),
        }
    }

    pub async fn next_row(&mut self) -> Result<Option<Vec<Cell>>> {
        Ok(if let Piece::Row(cells) = self.next_piece().await? { Some(cells) } else { None })
    }

    async fn next_piece(&mut self) -> Result<Piece> {
        let ended = || Error::retriable("the query has ended early");
        self.pieces.as_mut().ok_or_else(ended)?.recv().await.ok_or_else(ended)?
    }
}

/// Sends the columns and the rows, until the receiver is dropped.
fn stream(options: &Options, query: &str, sender: &mpsc::Sender<Result<Piece>>) -> Result<()> {
    let connection = options.open(Purpose::Read)?;
    let mut statement = connection.prepare(query).map_err(error)?;
    let mut columns = columns(&statement);
    let mut rows = statement.query([]).map_err(error)?;
    let mut row = rows.next().map_err(error)?;
    // An expression has no declared type, so its first value decides.
    for (place, column) in columns.iter_mut().enumerate().filter(|(_, column)| column.type_name.is_empty()) {
        column.kind = match row.and_then(|row| row.get_ref(place).ok()) {
            Some(ValueRef::Integer(_)) => Kind::Integer { bits: 64, is_unsigned: false },
            Some(ValueRef::Real(_)) => Kind::Float64,
            Some(ValueRef::Blob(_)) => Kind::Binary(None),
            _ => Kind::Other,
        };
    }
    let mut piece = Piece::Columns(columns);
    while sender.blocking_send(Ok(piece)).is_ok() {
        let Some(found) = row else { break };
        piece = Piece::Row(cells(found));
        row = rows.next().map_err(error)?;
    }
    Ok(())
}

/// The library tells nothing about a result's columns but their names and types.
fn columns(statement: &Statement<'_>) -> Vec<Column> {
    let column = |column: rusqlite::Column<'_>| {
        Column::new(Dialect::Sqlite, column.name(), column.decl_type().unwrap_or_default(), true)
    };
    statement.columns().map(column).collect()
}

fn cells(row: &Row<'_>) -> Vec<Cell> {
    let cell = |value| match value {
        ValueRef::Null => Cell::Null,
        ValueRef::Integer(number) => Cell::Integer(number),
        ValueRef::Real(number) => Cell::Real(number),
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => Cell::Bytes(Bytes::copy_from_slice(bytes)),
    };
    (0..).map_while(|place: usize| row.get_ref(place).ok()).map(cell).collect()
}

fn error(error: rusqlite::Error) -> Error {
    let kind = match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked | ErrorCode::DiskFull) => {
            ErrorKind::Retriable
        }
        Some(ErrorCode::ConstraintViolation | ErrorCode::TypeMismatch | ErrorCode::TooBig) => ErrorKind::Data,
        _ => ErrorKind::Failed,
    };
    match error {
        // The library's text for this error has the whole statement, with all rows.
        rusqlite::Error::SqlInputError { msg, .. } => Error::new(kind, msg),
        error => Error::new(kind, error),
    }
}
