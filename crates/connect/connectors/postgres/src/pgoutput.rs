//! The messages of the output plugin `pgoutput`, in version 1 of its protocol.

use connect_api::Bytes;
use connect_cdc::TableId;
use connect_db_connections::postgres::{Error, Lsn, Reader, Result, UNIX_MICROS_AT_2000};

#[derive(Clone, Debug, PartialEq)]
pub enum Cell {
    Null,
    /// A large value that the update has not changed, and that the log therefore lacks.
    Unchanged,
    Text(Bytes),
}

pub type Tuple = Vec<Cell>;

/// A table's columns at the time of the changes that follow.
#[derive(Clone, Debug, PartialEq)]
pub struct Relation {
    pub oid: u32,
    pub id: TableId,
    /// `relreplident`: `d` for the primary key, `i` for an index, `f` for all columns, `n` for none.
    pub identity: u8,
    pub columns: Vec<RelationColumn>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct RelationColumn {
    pub name: String,
    pub type_oid: u32,
    pub modifier: i32,
    /// The column is part of the replica identity.
    pub identifies: bool,
}

/// An insert has only `new`, and a delete only `old`. The old row of an update may be missing.
#[derive(Debug, PartialEq)]
pub struct RowChange {
    pub relation: u32,
    pub old: Option<Tuple>,
    pub new: Option<Tuple>,
    pub is_insert: bool,
}

/// What `pg_logical_emit_message` has written.
#[derive(Debug, PartialEq)]
pub struct LogicalMessage {
    pub is_transactional: bool,
    pub prefix: String,
    pub content: Bytes,
}

#[derive(Debug, PartialEq)]
pub enum Message {
    /// `commit` is where the transaction's commit record starts.
    Begin {
        commit: Lsn,
        time_us: i64,
        xid: u32,
    },
    /// `end` is where the commit record ends.
    Commit {
        end: Lsn,
    },
    /// The transaction was replicated from another server.
    Origin {
        lsn: Lsn,
        name: String,
    },
    Relation(Relation),
    /// The name of a type. The catalog tells more.
    Type,
    Row(RowChange),
    Truncate(Vec<u32>),
    Logical(LogicalMessage),
}

impl Message {
    pub fn read(data: Bytes) -> Result<Message> {
        let reader = &mut Reader(data);
        Ok(match reader.u8()? {
            b'B' => Message::Begin {
                commit: Lsn(reader.u64()?),
                time_us: (reader.u64()? as i64).saturating_add(UNIX_MICROS_AT_2000),
                xid: reader.u32()?,
            },
            b'C' => Message::Commit { end: Lsn(reader.bytes(9).and(reader.u64())?) },
            b'O' => Message::Origin { lsn: Lsn(reader.u64()?), name: reader.text()? },
            b'R' => Message::Relation(relation(reader)?),
            b'Y' => Message::Type,
            tag @ (b'I' | b'U' | b'D') => Message::Row(row_change(tag, reader)?),
            b'T' => {
                let (count, _options) = (reader.u32()?, reader.u8()?);
                Message::Truncate((0..count).map(|_| reader.u32()).collect::<Result<_>>()?)
            }
            b'M' => {
                let (flags, _lsn, prefix, length) =
                    (reader.u8()?, reader.u64()?, reader.text()?, reader.u32()?);
                let content = reader.bytes(length as usize)?;
                Message::Logical(LogicalMessage { is_transactional: flags & 1 == 1, prefix, content })
            }
            _ => return Err(unknown()),
        })
    }
}

fn unknown() -> Error {
    Error::protocol("an unknown message of pgoutput")
}

fn relation(reader: &mut Reader) -> Result<Relation> {
    let (oid, namespace, name, identity) = (reader.u32()?, reader.text()?, reader.text()?, reader.u8()?);
    let count = reader.u16()?;
    let column = |_| {
        let (flags, name, type_oid, modifier) = (reader.u8()?, reader.text()?, reader.u32()?, reader.u32()?);
        Ok(RelationColumn { name, type_oid, modifier: modifier as i32, identifies: flags & 1 == 1 })
    };
    let columns = (0..count).map(column).collect::<Result<_>>()?;
    Ok(Relation { oid, id: TableId { namespace, name }, identity, columns })
}

fn row_change(tag: u8, reader: &mut Reader) -> Result<RowChange> {
    let mut change = RowChange { relation: reader.u32()?, old: None, new: None, is_insert: tag == b'I' };
    loop {
        match (reader.u8()?, tag) {
            (b'K' | b'O', b'U') if change.old.is_none() => change.old = Some(tuple(reader)?),
            (b'K' | b'O', b'D') => return Ok(RowChange { old: Some(tuple(reader)?), ..change }),
            (b'N', b'I' | b'U') => return Ok(RowChange { new: Some(tuple(reader)?), ..change }),
            _ => return Err(unknown()),
        }
    }
}

fn tuple(reader: &mut Reader) -> Result<Tuple> {
    let count = usize::from(reader.u16()?);
    let mut cells = Vec::with_capacity(count.min(reader.0.len()));
    for _ in 0..count {
        cells.push(match reader.u8()? {
            b'n' => Cell::Null,
            b'u' => Cell::Unchanged,
            b't' => Cell::Text(reader.u32().and_then(|length| reader.bytes(length as usize))?),
            _ => return Err(unknown()),
        });
    }
    Ok(cells)
}

impl Cell {
    pub fn text(&self) -> Option<&str> {
        if let Cell::Text(bytes) = self { std::str::from_utf8(bytes).ok() } else { None }
    }
}

impl RowChange {
    /// Takes unchanged large values from the old row, which has them with `REPLICA IDENTITY FULL` or as its key.
    pub fn fill_unchanged(&mut self) {
        let (Some(old), Some(new)) = (&self.old, &mut self.new) else { return };
        for (old, new) in
            old.iter().zip(new).filter(|(old, new)| **new == Cell::Unchanged && **old != Cell::Null)
        {
            new.clone_from(old);
        }
    }
}
