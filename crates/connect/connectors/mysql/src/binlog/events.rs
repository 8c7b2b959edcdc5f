//! The events of MySQL and MariaDB that matter to a reader of changes.

use bytes::Bytes;
use connect_api::{Error, Result};

use super::assembler::{Frame, TRANSACTION_PAYLOAD};
use super::input::{Input, lossy};
use super::{Operation, Rows, TableMap, gtid_event};
use crate::gtids::Gtid;

const NO_BACKSLASH_ESCAPES: u64 = 1 << 20;
/// `STRICT_TRANS_TABLES` and `STRICT_ALL_TABLES`.
const STRICT_MODES: u64 = 3 << 21;
/// MariaDB's flags for the start and the rollback of an `ALTER` that it logs in two phases.
const UNFINISHED_ALTER: u8 = 2 | 8;
/// `LOG_EVENT_IGNORABLE_F`: a reader that does not know the event's type may skip it. Aurora writes such events.
const IGNORABLE: u16 = 0x80;
const PARTIAL_UPDATE: u8 = 39;

pub struct Event {
    pub time_s: i64,
    pub server_id: u32,
    /// Where the event begins and ends in its file. Both are 0 inside a compressed transaction.
    pub start: u64,
    pub end: u64,
    pub body: Result<Body>,
}

pub enum Body {
    Rotate {
        file: String,
        pos: u64,
    },
    /// MySQL: a transaction follows, with or without an id.
    Gtid {
        gtid: Option<Gtid>,
        commit_time_us: Option<i64>,
    },
    /// MariaDB: a transaction begins. A standalone one is one statement without `COMMIT`.
    Begin {
        gtid: Gtid,
        is_standalone: bool,
    },
    /// The first event of a file. Its time is that of the file's creation.
    Format,
    Query(Query),
    /// The statement that has caused the next rows.
    RowsQuery(String),
    TableMap(TableMap),
    Rows(Rows),
    /// Rows that were rolled back, or whose table is not captured. Their bytes were not kept.
    SkippedRows,
    /// `COMMIT` or `XA PREPARE`.
    Commit,
    /// The events of a compressed transaction follow.
    Payload,
    /// The server has nothing to send. The event is in no file.
    Heartbeat,
    Other,
}

#[derive(Default)]
pub struct Query {
    pub thread: u32,
    pub database: String,
    /// In the client's character set.
    pub sql: Bytes,
    pub client_collation: u16,
    pub server_collation: u16,
    pub time_zone: Option<String>,
    pub has_plain_backslashes: bool,
    pub is_strict: bool,
    /// The statement has not taken effect here.
    pub is_unfinished: bool,
}

impl Event {
    pub fn of(Frame { header, data, is_skipped }: Frame) -> Event {
        let body = if is_skipped {
            Ok(Body::SkippedRows)
        } else if header.flags & IGNORABLE != 0 && !matches!(header.kind, 1..=42 | 160..=171) {
            Ok(Body::Other)
        } else {
            Body::parse(header.kind, header.server_id, data)
        };
        let end = u64::from(header.end);
        let start = end.saturating_sub(header.size.into());
        Event { time_s: header.time_s.into(), server_id: header.server_id, start, end, body }
    }
}

impl Body {
    pub fn parse(kind: u8, server: u32, data: Bytes) -> Result<Body> {
        let mut input = Input(data);
        Ok(match kind {
            2 | 165 => Body::Query(query(input, kind == 165)?),
            4 => Body::Rotate { pos: input.little(8)?, file: lossy(&input.0) },
            15 => Body::Format,
            _ if commits(kind) => Body::Commit,
            19 => Body::TableMap(TableMap::parse(input)?),
            _ if holds_rows(kind) => Body::Rows(rows(kind, input)?),
            26 => return Err(Error::data("the server reports an incident: its binlog lacks some changes")),
            27 | 41 => Body::Heartbeat,
            29 => Body::RowsQuery(lossy(input.0.get(1..).unwrap_or_default())),
            33 | 34 => gtid_event::untagged(input, kind == 34)?,
            TRANSACTION_PAYLOAD => Body::Payload,
            42 => gtid_event::tagged(input)?,
            162 => {
                let (number, domain) = (input.little(8)?, input.little(4)? as u32);
                Body::Begin {
                    gtid: Gtid::MariaDb { domain, server, number },
                    is_standalone: input.byte()? & 1 != 0,
                }
            }
            18 => return Err(Error::data("LOAD DATA was logged as a statement. Set binlog_format=ROW")),
            1..=38 | 160..=164 => Body::Other,
            _ => return Err(Error::data(format!("the event has the unknown type {kind}"))),
        })
    }
}

/// Whether events of this type are a `COMMIT` or an `XA PREPARE`.
pub fn commits(kind: u8) -> bool {
    matches!(kind, 16 | 38)
}

/// Whether events of this type have rows. Their data starts with the number of the table.
pub fn holds_rows(kind: u8) -> bool {
    matches!(kind, 23..=25 | 30..=32 | PARTIAL_UPDATE | 166..=171)
}

/// Whether events of this type have rows, a table map or a statement.
pub fn has_data(kind: u8) -> bool {
    holds_rows(kind) || matches!(kind, 2 | 19 | 165)
}

fn rows(kind: u8, input: Input) -> Result<Rows> {
    if kind == PARTIAL_UPDATE {
        return Rows::parse(input, Operation::Update, true, false).map(Rows::with_partial_json);
    }
    let (first, has_extra) = match kind {
        23..=25 => (23, false),
        30..=32 => (30, true),
        166..=168 => (166, false),
        _ => (169, true),
    };
    let operation = match kind - first {
        0 => Operation::Insert,
        1 => Operation::Update,
        _ => Operation::Delete,
    };
    Rows::parse(input, operation, has_extra, kind >= 166)
}

fn query(mut input: Input, is_compressed: bool) -> Result<Query> {
    let mut query = Query { thread: input.little(4)? as u32, ..Query::default() };
    input.take(4)?;
    let database_length = input.little(1)?;
    input.take(2)?;
    read_status(Input(input.counted(2)?), &mut query)?;
    query.database = lossy(&input.take(database_length)?);
    input.take(1)?;
    query.sql = if is_compressed { input.inflate()? } else { input.0 };
    Ok(query)
}

/// The variables have no lengths, so reading ends at the first unknown one. Those that matter come before it.
fn read_status(mut input: Input, query: &mut Query) -> Result<()> {
    while let Ok(code) = input.byte() {
        match code {
            1 => {
                let sql_mode = input.little(8)?;
                query.has_plain_backslashes = sql_mode & NO_BACKSLASH_ESCAPES != 0;
                query.is_strict = sql_mode & STRICT_MODES != 0;
            }
            4 => {
                query.client_collation = input.little(2)? as u16;
                input.take(2)?;
                query.server_collation = input.little(2)? as u16;
            }
            5 => query.time_zone = Some(lossy(&input.counted(1)?)),
            0 | 3 | 10 => drop(input.take(4)?),
            6 => drop(input.counted(1)?),
            7 | 8 => drop(input.take(2)?),
            9 | 129 => drop(input.take(8)?),
            11 => drop((input.counted(1)?, input.counted(1)?)),
            128 => drop(input.take(3)?),
            130 => {
                query.is_unfinished = input.byte()? & UNFINISHED_ALTER != 0;
                break;
            }
            131 => {
                let pairs = input.little(1)?;
                input.take(pairs * 4)?;
            }
            _ => break,
        }
    }
    Ok(())
}
