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
    /// The indexes of the columns that identify a row. Rows may share their values, unless they are the primary key.
    identity: Vec<usize>,
    rows: Vec<Option<Row>>,
    places: HashMap<Vec<Value>, Vec<usize>>,
}

impl Window {
    pub fn new(id: String, table: Table, identity: Vec<usize>, chunk: Chunk) -> Window {
        let mut places: HashMap<Vec<Value>, Vec<usize>> = HashMap::new();
        for (place, row) in chunk.rows.iter().enumerate() {
            let key = identity.iter().filter_map(|index| row.get(*index).cloned()).collect();
            places.entry(key).or_default().push(place);
        }
        let rows = chunk.rows.into_iter().map(Some).collect();
        Window { id, table, next: chunk.last_key, identity, rows, places }
    }

    /// `table` is the window's table as the log has it, so its columns may differ.
    pub fn on_change(&mut self, settings: &Settings, table: &Table, change: &Change) {
        match change {
            Change::Create(row) => {
                self.replace(settings, table, row, self.place(table, row), settings.skips(Operation::Create));
            }
            Change::Update { before, after } => {
                let mut place = self.place(table, after);
                if let Some(before) = before {
                    let old_place = self.place(table, before);
                    if self.key(table, before) == self.key(table, after) {
                        place = old_place.or(place);
                    } else {
                        self.remove(old_place);
                    }
                }
                let may_be_skipped = settings.skips(Operation::Update) || settings.skips_unchanged;
                self.replace(settings, table, after, place, may_be_skipped);
            }
            Change::Delete(row) => self.remove(self.place(table, row)),
            Change::Truncate => self.rows.fill(None),
            Change::Read(..) => {}
        }
    }

    pub fn into_rows(self) -> (Table, Vec<Row>) {
        (self.table, self.rows.into_iter().flatten().collect())
    }

    fn key(&self, table: &Table, row: &Row) -> Option<Vec<Value>> {
        let columns = &self.table.definition().columns;
        let value =
            |index: &usize| row.get(table.definition().index_of(&columns.get(*index)?.name)?).cloned();
        self.identity.iter().map(value).collect()
    }

    fn place(&self, table: &Table, row: &Row) -> Option<usize> {
        let key = self.key(table, row)?;
        let places = self.places.get(&key)?;
        if !self.table.definition().primary_key.is_empty() && !key.contains(&Value::Null) {
            return places.first().copied();
        }
        // Only the other columns tell apart the rows that share a key.
        let own = self.table.definition();
        let mut shared = Vec::new();
        for (column, value) in table.definition().columns.iter().zip(row) {
            let Some(index) = own.index_of(&column.name) else { continue };
            let known = &own.columns[index];
            if (&known.type_name, known.length, known.scale)
                == (&column.type_name, column.length, column.scale)
            {
                shared.push((index, value, column.type_name == "JSON"));
            }
        }
        let find = |ignores_json: bool| {
            let is_equal = |held: &Row| {
                shared.iter().all(|(index, value, is_json)| {
                    *is_json && ignores_json || held.get(*index) == Some(*value)
                })
            };
            places.iter().copied().find(|place| self.rows[*place].as_ref().is_some_and(is_equal))
        };
        // MySQL's queries and its binlog give the same JSON with different blanks.
        find(false).or_else(|| find(true))
    }

    fn remove(&mut self, place: Option<usize>) {
        if let Some(place) = place {
            self.rows[place] = None;
        }
    }

    fn replace(
        &mut self,
        settings: &Settings,
        table: &Table,
        row: &Row,
        place: Option<usize>,
        may_be_skipped: bool,
    ) {
        let Some(place) = place else { return };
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

#[cfg(test)]
mod tests {
    use connect_api::Type;
    use testkit::fuzzing::each_seed;

    use super::*;
    use crate::TableDefinition;
    use crate::tests::{definition, settings};

    #[test]
    fn only_the_changed_one_of_the_rows_with_equal_keys_leaves_the_window() {
        let settings = settings(&[("message.key.columns", "s.t:id")]);
        let keyless = TableDefinition { primary_key: Vec::new(), ..definition("t", Type::Int32, &["a"]) };
        let table = || Table::new(&settings, keyless.clone()).unwrap();
        let row = |number: i32| vec![Value::from(number % 3), number.to_string().into()];
        each_seed(200, |random| {
            let mut rows: Vec<Row> = (0..9).map(row).collect();
            let mut untouched = rows.clone();
            let mut states = vec![rows.clone()];
            let mut log = Vec::new();
            for number in 9..15 {
                let old = (!random.one_in(3)).then(|| rows.remove(random.below(rows.len() as u64) as usize));
                untouched.retain(|row| Some(row) != old.as_ref());
                let change = match old {
                    None => Change::Create(row(number)),
                    Some(old) if random.one_in(2) => Change::Delete(old),
                    before => Change::Update { before, after: row(number) },
                };
                if !matches!(change, Change::Delete(_)) {
                    rows.push(row(number));
                }
                log.push(change);
                states.push(rows.clone());
            }
            let chunk = Chunk { rows: states.swap_remove(random.below(7) as usize), last_key: None };
            let mut window = Window::new(String::new(), table(), vec![0], chunk);
            let logged = table();
            for change in &log {
                window.on_change(&settings, &logged, change);
            }
            assert_eq!(window.into_rows().1, untouched);
        });
    }
}
