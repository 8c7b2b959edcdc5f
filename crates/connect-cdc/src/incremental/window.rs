//! A chunk's rows between their query and the close watermark.
//!
//! The log may be behind or ahead of the query. So a change of one of these rows removes it: the change's record, and
//! those of later changes, already give consumers the newest state. Where that record is skipped or lacks a value, the
//! row stays and takes the change's values.

use std::collections::HashMap;

use connect_api::Value;

use super::{Chunk, KeyText};
use crate::{Change, Operation, Row, Settings, Table};

pub(super) struct Window {
    /// The watermarks' ids start with it.
    pub id: String,
    pub table: Table,
    /// Where the next chunk starts. `None`: this one is the last.
    pub next: Option<KeyText>,
    /// The indexes of the columns that identify a row.
    identity: Vec<usize>,
    rows: Vec<Option<Row>>,
    places: HashMap<Vec<Value>, usize>,
}

impl Window {
    pub fn new(id: String, table: Table, identity: Vec<usize>, chunk: Chunk, limit: usize) -> Window {
        let key = |row: &Row| identity.iter().filter_map(|index| row.get(*index).cloned()).collect();
        let places = chunk.rows.iter().enumerate().map(|(place, row)| (key(row), place)).collect();
        let next = chunk.last_key.filter(|_| chunk.rows.len() >= limit);
        Window { id, table, next, identity, rows: chunk.rows.into_iter().map(Some).collect(), places }
    }

    /// `table` is the window's table as the log has it, so its columns may differ.
    pub fn on_change(&mut self, settings: &Settings, table: &Table, change: &Change) {
        match change {
            Change::Create(row) => self.replace(settings, table, row, settings.skips(Operation::Create)),
            Change::Update { before, after } => {
                if let Some(before) =
                    before.as_ref().filter(|before| self.place(table, before) != self.place(table, after))
                {
                    self.remove(table, before);
                }
                self.replace(
                    settings,
                    table,
                    after,
                    settings.skips(Operation::Update) || settings.skips_unchanged,
                );
            }
            Change::Delete(row) => self.remove(table, row),
            Change::Truncate => self.rows.fill(None),
            Change::Read(..) => {}
        }
    }

    pub fn into_rows(self) -> (Table, Vec<Row>) {
        (self.table, self.rows.into_iter().flatten().collect())
    }

    fn place(&self, table: &Table, row: &Row) -> Option<usize> {
        let columns = &self.table.definition().columns;
        let value =
            |index: &usize| row.get(table.definition().index_of(&columns.get(*index)?.name)?).cloned();
        self.places.get(&self.identity.iter().map(value).collect::<Option<Vec<_>>>()?).copied()
    }

    fn remove(&mut self, table: &Table, row: &Row) {
        if let Some(place) = self.place(table, row) {
            self.rows[place] = None;
        }
    }

    fn replace(&mut self, settings: &Settings, table: &Table, row: &Row, may_be_skipped: bool) {
        let Some(place) = self.place(table, row) else { return };
        let columns = table.definition().columns.iter().zip(row);
        let known: Vec<_> =
            columns.filter(|(column, value)| !settings.modes.is_unavailable(&column.schema, value)).collect();
        let is_needed = may_be_skipped || known.len() < row.len();
        let Some(mut kept) = self.rows[place].take().filter(|_| is_needed) else { return };
        for (own, slot) in self.table.definition().columns.iter().zip(&mut kept) {
            match known.iter().find(|(column, _)| column.name == own.name) {
                Some((_, value)) if value.is_null() || own.schema.is_type_of(value) => {
                    *slot = (*value).clone()
                }
                // The column has another type by now, so the row cannot be brought up to date.
                Some(_) => return,
                None => {}
            }
        }
        self.rows[place] = Some(kept);
    }
}
