//! Queries and statements on MySQL and MariaDB. Rows come in the binary protocol, since the text one rounds floats.

use std::time::Duration;

use connect_api::{Error, Result};
use connect_db_connections::mysql::{Options, error, server_code, within};
use mysql_async::consts::{ColumnFlags, ColumnType};
use mysql_async::prelude::Queryable;
use mysql_async::{BinaryProtocol, Conn, QueryResult, Row, Value};

use super::{Cell, Column, Dialect, Purpose};
use crate::calendar::offset_text;

/// A trigger signals an error.
const SIGNALLED: u16 = 1644;
const BINARY_CHARACTER_SET: u16 = 63;
/// The server waits for a reader whose Kafka is slow.
const FOR_READING: &str = "net_write_timeout = 3600";
/// The server's defaults must neither cut a result, nor hold a reader in one snapshot.
const FOR_ALL: &str = "sql_select_limit = 18446744073709551615, autocommit = 1";
/// The server neither cuts a value to fit, nor replaces the key 0 by a new number.
const ADDED_MODES: [&str; 2] = ["STRICT_ALL_TABLES", "NO_AUTO_VALUE_ON_ZERO"];
/// These modes change values, types, assignments, or the text of `SHOW CREATE TABLE`.
const REMOVED_MODES: &str = "ANSI ANSI_QUOTES DB2 EMPTY_STRING_IS_NULL MAXDB MSSQL MYSQL323 MYSQL40 NO_FIELD_OPTIONS \
    ORACLE POSTGRESQL SIMULTANEOUS_ASSIGNMENT";

pub struct Session {
    connection: Conn,
    limit: Duration,
    packet_bytes_max: usize,
    pub offset_minutes: Option<i32>,
}

impl Session {
    pub async fn open(options: &Options, purpose: Purpose) -> Result<Session> {
        let connection = options.connect().await?;
        let mut session = Session {
            connection,
            limit: options.answer_timeout,
            packet_bytes_max: usize::MAX,
            offset_minutes: None,
        };
        let answer = session.texts("SELECT @@max_allowed_packet, @@sql_mode LIMIT 1").await?.concat();
        let [packet_bytes_max, modes] = answer.as_slice() else {
            return Err(Error::failed("the server does not tell its settings"));
        };
        session.packet_bytes_max = packet_bytes_max.parse().unwrap_or(usize::MAX);
        let own = if purpose == Purpose::Read { FOR_READING.to_owned() } else { for_writing(modes) };
        session.run(&format!("SET {FOR_ALL}, {own}")).await?;
        Ok(session)
    }

    /// Unlike a zone's name, an offset needs no time zone tables, and gives each `TIMESTAMP` a text of its own.
    pub async fn set_offset(&mut self, minutes: i32) -> Result<()> {
        self.run(&format!("SET time_zone = '{}'", offset_text(minutes))).await?;
        self.offset_minutes = Some(minutes);
        Ok(())
    }

    pub async fn run(&mut self, statements: &str) -> Result<()> {
        self.run_counted(statements, 0).await.map(drop)
    }

    /// Returns a number for each of the first `count` statements: its value, or else the rows that it has matched.
    pub async fn run_counted(&mut self, statements: &str, count: usize) -> Result<Vec<u64>> {
        // The server would close the connection.
        if statements.len() + 16 > self.packet_bytes_max {
            return Err(Error::data(
                "the row is larger than the server's max_allowed_packet. Raise that variable",
            ));
        }
        let call = async {
            let mut result = self.connection.query_iter(statements).await?;
            let mut numbers = Vec::with_capacity(count);
            for _ in 0..count {
                let mut number = result.affected_rows();
                while let Some(row) = result.next().await? {
                    number = cells(row).find_map(|cell| cell.as_i64()).unwrap_or(0).unsigned_abs();
                }
                numbers.push(number);
            }
            result.drop_result().await.map(|()| numbers)
        };
        within(self.limit, async { Ok(call.await) }).await?.map_err(|why| match server_code(&why) {
            Some(SIGNALLED) => Error::data(error(why)),
            _ => error(why),
        })
    }

    pub async fn texts(&mut self, query: &str) -> Result<Vec<Vec<String>>> {
        let rows: Vec<Row> = within(self.limit, self.connection.query(query)).await?;
        Ok(rows.into_iter().map(|row| cells(row).map(Cell::into_text).collect()).collect())
    }

    pub async fn describe(&mut self, query: &str) -> Result<Vec<Column>> {
        let statement = within(self.limit, self.connection.prep(query)).await?;
        let columns = statement.columns().iter().map(column).collect();
        within(self.limit, self.connection.close(statement)).await?;
        Ok(columns)
    }

    pub async fn select(&mut self, query: &str) -> Result<Vec<Column>> {
        let result = within(self.limit, self.connection.exec_iter(query, ())).await?;
        Ok(result.columns_ref().iter().map(column).collect())
    }

    pub async fn next_row(&mut self) -> Result<Option<Vec<Cell>>> {
        // The connection remembers the unfinished result.
        let mut result = QueryResult::<BinaryProtocol>::new(&mut self.connection);
        let Some(row) = within(self.limit, result.next()).await? else { return Ok(None) };
        let Some(minutes) = self.offset_minutes else { return Ok(Some(cells(row).collect())) };
        let columns = row.columns();
        // The server gives an instant in the session's zone, and does not say so.
        let with_offset = |(cell, column): (Cell, &mysql_async::Column)| match cell {
            Cell::Bytes(text) if column.column_type() == ColumnType::MYSQL_TYPE_TIMESTAMP => {
                Cell::Bytes([&text[..], offset_text(minutes).as_bytes()].concat().into())
            }
            cell => cell,
        };
        Ok(Some(cells(row).zip(columns.iter()).map(with_offset).collect()))
    }

    pub async fn close(self) {
        let _ = within(Duration::from_secs(1), self.connection.disconnect()).await;
    }
}

fn for_writing(modes: &str) -> String {
    let is_kept = |mode: &&str| !mode.is_empty() && !REMOVED_MODES.split(' ').any(|removed| removed == *mode);
    let modes: Vec<&str> = modes.split(',').filter(is_kept).chain(ADDED_MODES).collect();
    format!("sql_mode = {}", Dialect::MySql.text(&modes.join(",")))
}

fn cells(row: Row) -> impl Iterator<Item = Cell> {
    let text = |text: String| Cell::Bytes(text.into());
    row.unwrap_raw().into_iter().map(move |value| match value.unwrap_or(Value::NULL) {
        Value::NULL => Cell::Null,
        Value::Bytes(bytes) => Cell::Bytes(bytes.into()),
        Value::Int(number) => Cell::Integer(number),
        Value::UInt(number) => i64::try_from(number).map_or_else(|_| text(number.to_string()), Cell::Integer),
        Value::Float(number) => Cell::Real(number.into()),
        Value::Double(number) => Cell::Real(number),
        Value::Date(year, month, day, hour, minute, second, micros) => {
            text(format!("{year}-{month}-{day} {hour}:{minute}:{second}.{micros:06}"))
        }
        Value::Time(is_negative, days, hours, minute, second, micros) => {
            let (sign, hours) = (if is_negative { "-" } else { "" }, u64::from(days) * 24 + u64::from(hours));
            text(format!("{sign}{hours}:{minute}:{second}.{micros:06}"))
        }
    })
}

fn column(column: &mysql_async::Column) -> Column {
    let has = |flag| column.flags().contains(flag);
    let type_name = type_name(column, has(ColumnFlags::UNSIGNED_FLAG));
    let is_nullable = !has(ColumnFlags::NOT_NULL_FLAG);
    let described = Column::new(Dialect::MySql, &column.name_str(), &type_name, is_nullable);
    Column { is_counter: has(ColumnFlags::AUTO_INCREMENT_FLAG), ..described }
}

fn type_name(column: &mysql_async::Column, is_unsigned: bool) -> String {
    use ColumnType::*;
    let (digits, length) = (u32::from(column.decimals()), column.column_length());
    let integer = |name: &str| format!("{name}{}", if is_unsigned { " unsigned" } else { "" });
    match column.column_type() {
        MYSQL_TYPE_TINY => integer("tinyint"),
        MYSQL_TYPE_SHORT => integer("smallint"),
        MYSQL_TYPE_INT24 => integer("mediumint"),
        MYSQL_TYPE_LONG => integer("int"),
        MYSQL_TYPE_LONGLONG => integer("bigint"),
        // The length counts the point and the sign.
        MYSQL_TYPE_DECIMAL | MYSQL_TYPE_NEWDECIMAL => {
            format!(
                "decimal({},{digits})",
                length.saturating_sub(u32::from(digits > 0) + u32::from(!is_unsigned))
            )
        }
        MYSQL_TYPE_DATETIME => format!("datetime({digits})"),
        MYSQL_TYPE_TIMESTAMP => format!("timestamp({digits})"),
        MYSQL_TYPE_BIT => format!("bit({length})"),
        MYSQL_TYPE_YEAR => "year".to_owned(),
        MYSQL_TYPE_FLOAT => "float".to_owned(),
        MYSQL_TYPE_DOUBLE => "double".to_owned(),
        MYSQL_TYPE_DATE | MYSQL_TYPE_NEWDATE => "date".to_owned(),
        MYSQL_TYPE_TIME => format!("time({digits})"),
        MYSQL_TYPE_JSON => "json".to_owned(),
        _ if column.character_set() == BINARY_CHARACTER_SET => "longblob".to_owned(),
        _ => "longtext".to_owned(),
    }
}
