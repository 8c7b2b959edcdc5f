//! Turns the events that hold rows into changes.

use std::rc::Rc;

use connect_api::{Error, Result};
use connect_cdc::{Change, TableId, is_refusal};

use super::{Reader, drift};
use crate::binlog::{Layout, Operation, Rows, TableMap};
use crate::capture::Capture;
use crate::cascades::Parent;
use crate::catalog::Table;
use crate::values::Captured;
use crate::{online, privileges};

const ADVICE: &str = "The schema history lacks some DDL. Delete the history topic and set snapshot.mode=recovery if no \
                      table has changed since the stored offset, or else take a new snapshot";

/// A captured table as a table map describes it.
pub(super) struct Mapped {
    table: Rc<Captured>,
    layout: Layout,
}

/// A table, captured or not, whose changes a foreign key passes on to a captured one.
pub(super) struct MappedParent {
    id: TableId,
    parent: Rc<Parent>,
    /// `None` if its updates do not matter, or cannot be read.
    layout: Option<Layout>,
}

impl MappedParent {
    fn check(&self, rows: &Rows, capture: &mut Capture) -> Result<()> {
        let settings = &capture.settings.shared;
        let coverage = capture.emitter.coverage();
        let has_rows = |child: &TableId| !coverage.is_empty(child);
        match (rows.operation, &self.layout) {
            (Operation::Delete, _) => self.parent.check_delete(settings, &self.id, has_rows),
            (Operation::Update, Some(layout)) => self.parent.check_updates(
                settings,
                &self.id,
                &rows.images(layout).unwrap_or_default(),
                has_rows,
            ),
            _ => Ok(()),
        }
    }
}

impl Reader {
    pub(super) async fn on_table_map(&mut self, map: &TableMap, capture: &mut Capture) -> Result<()> {
        self.parents.remove(&map.number);
        if !self.is_filtered
            && let Some(parent) = self.cascades.parent(&map.id).cloned()
        {
            let layout = if parent.watches_updates() { map.layout().ok() } else { None };
            self.parents.insert(map.number, MappedParent { id: map.id.clone(), parent, layout });
        }
        let mapped = match self.captured(&map.id, capture).await {
            Ok(Some(table)) if !self.is_filtered => self.map(table, map, capture).await.map(Some),
            other => other.map(|_| None),
        };
        let mapped = match mapped {
            Err(error) if !error.is_retriable() => capture.settings.on_misfit(error).map(|()| None),
            other => other,
        };
        self.mapped.insert(map.number, mapped?);
        Ok(())
    }

    async fn map(
        &mut self,
        mut table: Rc<Captured>,
        map: &TableMap,
        capture: &mut Capture,
    ) -> Result<Rc<Mapped>> {
        if let Some(last) = self.last_mapped.get(&map.id).filter(|last| map.has_layout(&last.layout)) {
            return Ok(last.clone());
        }
        self.unwritten.remove(&table.declared.id);
        let layout = map.layout()?;
        check_layout(&table, &layout, self.facts.is_mariadb)?;
        let corrected = drift::corrected(&table.declared, &layout, &self.facts, capture).await?;
        if corrected != *table.declared {
            table = capture.captured(&map.id, Rc::new(corrected)).await?;
        }
        let mapped = Rc::new(Mapped { table, layout });
        self.last_mapped.insert(map.id.clone(), mapped.clone());
        Ok(mapped)
    }

    /// `None` if the table is not captured.
    pub(super) async fn captured(
        &mut self,
        id: &TableId,
        capture: &mut Capture,
    ) -> Result<Option<Rc<Captured>>> {
        if let Some(known) = self.captured.get(id) {
            return Ok(known.clone());
        }
        let hides_column = |table: &Table| {
            table.columns.iter().any(|column| capture.settings.shared.hides_column(&table.id, &column.name))
        };
        let captured = match capture.catalog.table(id).cloned() {
            _ if !capture.settings.shared.captures(id) => None,
            // The copy that an online schema change makes would show what the settings hide in its table.
            _ if online::changed_table(&capture.catalog, id).is_some_and(hides_column) => None,
            Some(declared) if declared.is_sequence => None,
            Some(declared) => Some(capture.captured(id, declared).await?),
            None if privileges::skips_hidden(&mut capture.server, &capture.settings, id).await? => None,
            None => {
                return Err(Error::data(format!(
                    "the definition of {id} is unknown. If the snapshot could not see the table, take a new one. {ADVICE}"
                )));
            }
        };
        Ok(self.captured.entry(id.clone()).or_insert(captured).clone())
    }

    pub(super) fn on_rows(&mut self, rows: &Rows, capture: &mut Capture) -> Result<()> {
        if rows.follows_foreign_keys
            && let Some(parent) = self.parents.get(&rows.table_number)
        {
            parent.check(rows, capture)?;
        }
        let mapped = match self.mapped.get(&rows.table_number) {
            Some(Some(mapped)) if self.cursor.transaction.is_some() => mapped,
            Some(None) => return Ok(()),
            _ => {
                return capture
                    .settings
                    .on_bad_event(Error::data("the offset is not at the start of a transaction"));
            }
        };
        if let Some(overlap) = &self.overlap {
            overlap.check(&capture.settings.shared, mapped.table.table.id(), &self.cursor.position)?;
        }
        let changes = match rows.images(&mapped.layout) {
            Ok(images) => changes(&mapped.table, rows.operation, images),
            Err(error) => return capture.settings.on_bad_event(error.context(mapped.table.table.id())),
        };
        let changes = match changes {
            Ok(changes) => changes,
            Err(error) if is_refusal(&error) => return Err(error),
            Err(error) => return capture.settings.on_misfit(Error::data(format!("{error}. {ADVICE}"))),
        };
        let (count, done) = (changes.len() as u64, self.cursor.rows_done());
        if done < count {
            self.cursor.position = self.cursor.inside(count);
            let offset = self.cursor.position.offset();
            for (row, change) in changes.into_iter().enumerate().skip(done as usize) {
                let place = self.origin.place(row, offset.with_number("row", row as i64 + 1));
                capture.emitter.change(&mapped.table.table, change, place)?;
            }
        }
        self.cursor.transaction.iter_mut().for_each(|transaction| transaction.rows += count);
        Ok(())
    }
}

fn check_layout(table: &Captured, layout: &Layout, is_mariadb: bool) -> Result<()> {
    let known = table.declared.columns.len();
    if !layout.fits(known, if is_mariadb { table.declared.unique_keys.len() } else { 0 }) {
        let (id, count) = (table.table.id(), layout.count());
        return Err(Error::data(format!(
            "{id} has {count} columns in the binlog, but {known} in its definition. {ADVICE}"
        )));
    }
    // The binlog announces MariaDB's old format with fractions as the one without, whose values have another size.
    for (index, column) in table.declared.columns.iter().enumerate() {
        if layout.has_old_time(index) && column.fraction_digits() > 0 {
            return Err(Error::data(format!(
                "the column {}.{} has MariaDB's old format of times. Set mysql56_temporal_format=ON, run ALTER TABLE ... \
                 FORCE, and take a new snapshot",
                table.table.id(),
                column.name
            )));
        }
    }
    Ok(())
}

fn changes(
    table: &Captured,
    operation: Operation,
    images: Vec<Vec<crate::values::Cell>>,
) -> Result<Vec<Change>> {
    let (mut changes, mut before) = (Vec::with_capacity(images.len()), None);
    for image in images {
        // No target keeps an old row, and a user must be able to correct or delete it.
        if operation == Operation::Insert || before.is_some() {
            table.check_values(&image)?;
        }
        let row = table.row(image)?;
        match operation {
            Operation::Insert => changes.push(Change::Create(row)),
            Operation::Delete => changes.push(Change::Delete(row)),
            Operation::Update if before.is_none() => before = Some(row),
            Operation::Update => changes.push(Change::Update { before: before.take(), after: row }),
        }
    }
    Ok(changes)
}
