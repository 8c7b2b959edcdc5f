//! A place in the binlog, and its form as Debezium's offset.

use std::fmt;

use connect_api::{Error, JsonMap, Result, SourceOffset};
use serde_json::Value as Json;

use crate::gtids::Gtids;

/// The place between two transactions, and how much of the next transaction is done.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Position {
    pub file: String,
    pub pos: u64,
    /// `None` until the connector has seen the start of the file.
    pub file_id: Option<FileId>,
    /// All transactions before this place. `None` if the server has no GTIDs.
    pub gtids: Option<Gtids>,
    pub progress: Progress,
    pub server_id: u32,
    pub time_s: i64,
    /// A snapshot at this place has begun and not ended.
    pub is_in_snapshot: bool,
}

/// Tells a file of the binlog from another one with the same name, which a restored server or another server writes.
#[derive(Clone, Debug, PartialEq)]
pub struct FileId {
    pub name: String,
    pub created_s: i64,
    /// MySQL's `server_uuid`, or MariaDB's `server_id`.
    pub server: String,
}

impl FileId {
    fn parse(text: &str) -> Option<FileId> {
        let (server, rest) = text.split_once('/')?;
        let (created_s, name) = rest.split_once('/')?;
        Some(FileId { name: name.to_owned(), created_s: created_s.parse().ok()?, server: server.to_owned() })
    }
}

impl fmt::Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.server, self.created_s, self.name)
    }
}

/// The finished part of a transaction.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Progress {
    /// The events that are done, counted from `BEGIN`.
    pub event: u64,
    /// The rows of the next event that are done.
    pub row: u64,
    /// The transaction's GTID. Debezium has neither this nor `earlier_rows`.
    pub gtid: Option<String>,
    /// The captured rows in the events that are done. Another server has the same rows, but in other events.
    pub earlier_rows: u64,
}

impl Position {
    pub fn from_json(json: &JsonMap) -> Result<Position> {
        let text = |name: &str| json.get(name).and_then(Json::as_str);
        let number = |name: &str| json.get(name)?.as_u64().or_else(|| text(name)?.parse().ok());
        let (Some(file), Some(pos)) = (text("file"), number("pos")) else {
            return Err(Error::config("an offset needs the binlog's name in 'file' and a number in 'pos'"));
        };
        let is_true = |name: &str| json.get(name) == Some(&Json::Bool(true)) || text(name) == Some("true");
        Ok(Position {
            file: file.to_owned(),
            pos,
            file_id: text("file_id").and_then(FileId::parse),
            gtids: text("gtids").map(Gtids::parse).transpose()?,
            progress: Progress {
                event: number("event").unwrap_or(0),
                row: number("row").unwrap_or(0),
                gtid: text("open_gtid").map(str::to_owned),
                earlier_rows: number("earlier_rows").unwrap_or(0),
            },
            server_id: number("server_id").unwrap_or(0) as u32,
            time_s: number("ts_sec").unwrap_or(0) as i64,
            is_in_snapshot: (is_true("snapshot") || text("snapshot") == Some("INITIAL"))
                && !is_true("snapshot_completed"),
        })
    }

    pub fn to_json(&self) -> JsonMap {
        let mut json = JsonMap::new();
        let mut put = |name: &str, value: Json| drop(json.insert(name.to_owned(), value));
        put("ts_sec", self.time_s.into());
        put("file", self.file.as_str().into());
        put("pos", self.pos.into());
        if let Some(id) = self.known_file() {
            put("file_id", id.to_string().into());
        }
        self.gtids.iter().for_each(|gtids| put("gtids", gtids.to_string().into()));
        self.progress.gtid.iter().for_each(|gtid| put("open_gtid", gtid.as_str().into()));
        let Progress { event, row, earlier_rows, .. } = self.progress;
        let numbers = [
            ("server_id", self.server_id.into()),
            ("event", event),
            ("row", row),
            ("earlier_rows", earlier_rows),
        ];
        numbers
            .into_iter()
            .filter(|(_, number)| *number != 0)
            .for_each(|(name, number)| put(name, number.into()));
        if self.is_in_snapshot {
            put("snapshot", "INITIAL".into());
            put("snapshot_completed", false.into());
        }
        json
    }

    /// The id of `file`. A user who sets an offset may have changed only the name.
    pub fn known_file(&self) -> Option<&FileId> {
        self.file_id.as_ref().filter(|id| id.name == self.file)
    }

    pub fn offset(&self) -> SourceOffset {
        self.to_json().into()
    }

    /// Whether every transaction before `other` is also before this place.
    pub fn has_reached(&self, other: &Position) -> bool {
        match (&self.gtids, &other.gtids) {
            (Some(own), Some(others)) => own.contains(others),
            _ => (self.file_number(), self.pos) >= (other.file_number(), other.pos),
        }
    }

    fn file_number(&self) -> Option<u64> {
        self.file.rsplit('.').next()?.parse().ok()
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.pos)?;
        self.gtids.iter().try_for_each(|gtids| write!(f, " (GTIDs '{gtids}')"))
    }
}
