//! The rows of an answer, and the description of their columns.

use std::ops::Range;
use std::str::FromStr;

use bytes::Bytes;

use super::wire::incomplete;
use super::{Error, Reader, Result};

/// A column of an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    pub name: String,
    /// 0 if the column is computed.
    pub table_oid: u32,
    /// The column's number in its table.
    pub attribute: i16,
    pub type_oid: u32,
    /// -1 if the type has no length or precision.
    pub type_modifier: i32,
}

/// Reads a RowDescription.
pub(super) fn columns(body: Bytes) -> Result<Vec<Column>> {
    let mut reader = Reader(body);
    let count = reader.u16()?;
    let column = |_| {
        let (name, table_oid, attribute) = (reader.text()?, reader.u32()?, reader.u16()? as i16);
        let (type_oid, _size, type_modifier) = (reader.u32()?, reader.u16()?, reader.u32()? as i32);
        let _format = reader.u16()?;
        Ok(Column { name, table_oid, attribute, type_oid, type_modifier })
    };
    (0..count).map(column).collect()
}

/// The values of one row. They share the connection's buffer.
#[derive(Clone, Debug)]
pub struct Row {
    body: Bytes,
    values: Vec<Option<Range<usize>>>,
}

impl Row {
    /// Reads a DataRow.
    pub(super) fn read(body: Bytes) -> Result<Row> {
        let count = usize::from(u16::from_be_bytes(*body.first_chunk().ok_or_else(incomplete)?));
        let mut values = Vec::with_capacity(count.min(body.len() / 4));
        let mut at = 2;
        for _ in 0..count {
            let length = body.get(at..).and_then(<[u8]>::first_chunk).ok_or_else(incomplete)?;
            let length = usize::try_from(i32::from_be_bytes(*length)).ok();
            let start = at + 4;
            at = start + length.unwrap_or(0);
            values.push(length.map(|_| start..at));
        }
        if at > body.len() { Err(incomplete()) } else { Ok(Row { body, values }) }
    }

    /// The number of columns.
    pub fn len(&self) -> usize {
        self.values.len()
    }

    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The row's size in bytes.
    pub fn size(&self) -> usize {
        self.body.len()
    }

    /// `None` for NULL, and for a column that does not exist.
    pub fn bytes(&self, column: usize) -> Option<Bytes> {
        Some(self.body.slice(self.values.get(column)?.clone()?))
    }

    /// `None` for NULL, and for a column that does not exist or is not text.
    pub fn text(&self, column: usize) -> Option<&str> {
        std::str::from_utf8(self.body.get(self.values.get(column)?.clone()?)?).ok()
    }

    /// The value of a column that is not NULL.
    pub fn parse<T: FromStr>(&self, column: usize) -> Result<T> {
        let value = self.text(column).and_then(|text| text.parse().ok());
        value.ok_or_else(|| {
            Error::failed(format_args!("PostgreSQL's response has a bad value in column {column}"))
        })
    }

    pub fn values(&self) -> impl Iterator<Item = Option<Bytes>> {
        (0..self.len()).map(|column| self.bytes(column))
    }
}
