//! The events that hold rows, and the table maps that say how their columns are stored.

use bytes::Bytes;
use connect_api::{Error, Result};
use connect_cdc::TableId;

use super::cells::Storage;
use super::input::{Input, damaged, lossy};
use super::metadata::{self, LoggedColumn};
use crate::values::Cell;

/// A row takes far more memory than its bytes, and MariaDB compresses events. A server ends an event after
/// `binlog_row_event_max_size`, 8 KiB by default.
const IMAGES_MAX: usize = 1 << 20;
const CELLS_MAX: usize = 16 << 20;
/// A flag of an event with rows.
const NO_FOREIGN_KEY_CHECKS: u64 = 1 << 1;

pub struct TableMap {
    /// The number by which the next events name the table.
    pub number: u64,
    pub id: TableId,
    /// They are read only for a captured table.
    columns: Bytes,
}

impl TableMap {
    pub(super) fn parse(mut input: Input) -> Result<TableMap> {
        let number = input.little(6)?;
        input.take(2)?;
        let mut name = || input.counted(1).and_then(|name| input.take(1).map(|_| lossy(&name)));
        let id = TableId { namespace: name()?, name: name()? };
        Ok(TableMap { number, id, columns: input.0 })
    }

    pub fn layout(&self) -> Result<Layout> {
        // A layout is kept, and must not keep the buffer of the connection.
        let bytes = Bytes::copy_from_slice(&self.columns);
        let mut input = Input(bytes.clone());
        let types = input.packed_bytes()?;
        let mut details = Input(input.packed_bytes()?);
        let nullable = input.take(types.len().div_ceil(8) as u64)?;
        let read =
            |(index, code): (usize, &u8)| LoggedColumn::read(*code, is_set(&nullable, index), &mut details);
        let plain: Vec<LoggedColumn> = types.iter().enumerate().map(read).collect::<Result<_>>()?;
        let mut columns = plain.clone();
        // The rows can be read without the optional part, which a server's fork may fill in its own way.
        if metadata::read_optional(input, &mut columns).is_err() {
            columns = plain;
        }
        Ok(Layout { columns, bytes })
    }

    pub fn has_layout(&self, layout: &Layout) -> bool {
        self.columns == layout.bytes
    }
}

/// How each column of a table is stored.
pub struct Layout {
    pub columns: Vec<LoggedColumn>,
    bytes: Bytes,
}

impl Layout {
    /// Whether the table has `count` columns. MariaDB adds a hidden hash for each long unique key.
    pub fn fits(&self, count: usize, hashes_max: usize) -> bool {
        let is_hash = |column: &LoggedColumn| column.storage == Storage::Integer(8);
        self.columns
            .get(count..)
            .is_some_and(|hidden| hidden.len() <= hashes_max && hidden.iter().all(is_hash))
    }

    pub fn count(&self) -> usize {
        self.columns.len()
    }

    /// Whether the column has a format of times from before MySQL 5.6.
    pub fn has_old_time(&self, column: usize) -> bool {
        matches!(
            self.columns.get(column).map(|column| column.storage),
            Some(Storage::OldTime | Storage::OldDateTime | Storage::OldTimestamp)
        )
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Operation {
    Insert,
    Update,
    Delete,
}

/// The images of some rows of one table. An update has two images of each row.
pub struct Rows {
    pub table_number: u64,
    pub operation: Operation,
    /// False with `foreign_key_checks=0`, under which no change cascades.
    pub follows_foreign_keys: bool,
    has_all_columns: bool,
    has_partial_json: bool,
    is_compressed: bool,
    images: Bytes,
}

impl Rows {
    pub(super) fn parse(
        mut input: Input,
        operation: Operation,
        has_extra: bool,
        is_compressed: bool,
    ) -> Result<Rows> {
        let table_number = input.little(6)?;
        let flags = input.little(2)?;
        if has_extra {
            input.little(2).and_then(|length| input.take(length.saturating_sub(2)))?;
        }
        let (count, mut has_all_columns) = (input.packed()?, true);
        for _ in 0..if operation == Operation::Update { 2 } else { 1 } {
            let present = input.take(count.div_ceil(8))?;
            has_all_columns &= (0..count as usize).all(|index| is_set(&present, index));
        }
        Ok(Rows {
            table_number,
            operation,
            follows_foreign_keys: flags & NO_FOREIGN_KEY_CHECKS == 0,
            has_all_columns,
            has_partial_json: false,
            is_compressed,
            images: input.0,
        })
    }

    pub(super) fn with_partial_json(self) -> Rows {
        Rows { has_partial_json: true, ..self }
    }

    pub fn images(&self, layout: &Layout) -> Result<Vec<Vec<Cell>>> {
        if self.has_partial_json {
            return Err(Error::data(
                "an update holds only a part of a JSON value. Set the server's binlog_row_value_options to ''",
            ));
        }
        if !self.has_all_columns {
            return Err(Error::data(
                "a row lacks columns, because its session did not have binlog_row_image=FULL. Set that variable, \
                 and take a new snapshot",
            ));
        }
        let mut input = Input(self.images.clone());
        if self.is_compressed {
            input = Input(input.inflate()?);
        }
        let mut images = Vec::new();
        let images_max = IMAGES_MAX.min(CELLS_MAX / layout.count().max(1));
        while !input.0.is_empty() {
            if images.len() == images_max {
                return Err(Error::data(format!(
                    "an event has more than {images_max} rows. Lower the server's binlog_row_event_max_size"
                )));
            }
            let nulls = input.take(layout.count().div_ceil(8).max(1) as u64)?;
            let cell = |(index, column): (usize, &LoggedColumn)| {
                if is_set(&nulls, index) { Ok(Cell::Null) } else { column.storage.cell(&mut input) }
            };
            images.push(layout.columns.iter().enumerate().map(cell).collect::<Result<_>>()?);
        }
        if self.operation == Operation::Update && images.len() % 2 != 0 {
            return Err(damaged());
        }
        Ok(images)
    }
}

fn is_set(bits: &[u8], index: usize) -> bool {
    bits.get(index / 8).is_some_and(|byte| byte >> (index % 8) & 1 != 0)
}
