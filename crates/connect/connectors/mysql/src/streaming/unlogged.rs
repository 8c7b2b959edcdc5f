//! Handles DDL that adds, changes or removes rows, for which the binlog has no row events.

use std::rc::Rc;

use connect_api::{Loss, Result};
use connect_cdc::{Consent, Coverage, Operation, Shape, TableId};

use super::Reader;
use crate::capture::Capture;
use crate::catalog::{Catalog, Table};
use crate::ddl::{Alteration, Session, Statement};
use crate::online;

/// The binlog has no lasting numbers for tables. The origin of a topic's records is the table of its name, or one that
/// has lost the name.
const PRESENT: u32 = 0;
const GONE: u32 = 1;

impl Reader {
    /// Such a table loses no rows. An interrupted snapshot may have written records of which the offset knows nothing.
    pub(super) fn has_had_no_rows(&self, id: &TableId, coverage: &Coverage) -> bool {
        self.unwritten.contains(id) || self.until.is_none() && coverage.is_empty(id)
    }

    /// The clauses for partitions and tablespaces. Those that remove rows are refused.
    pub(super) fn check_moved_rows(&mut self, statement: &Statement, capture: &mut Capture) -> Result<()> {
        let Statement::AlterTable(id, clauses) = statement else { return Ok(()) };
        let settings = &capture.settings.shared;
        let coverage = capture.emitter.coverage();
        for clause in clauses {
            let Alteration::UnloggedChange(words, other) = clause else { continue };
            let cause = format!("it was changed by {words}");
            let (adds, removes) = match *words {
                "EXCHANGE PARTITION" | "ALTER IGNORE" => (true, true),
                "CONVERT TABLE" | "IMPORT TABLESPACE" | "IMPORT PARTITION" => (true, false),
                _ => (false, true),
            };
            // The rows that one table gains, the other loses.
            for (id, adds, removes) in [(Some(id), adds, removes), (other.as_ref(), removes, adds)] {
                let Some(id) = id.filter(|id| settings.captures(id)) else { continue };
                if removes && *words == "ALTER IGNORE" {
                    // It removes the duplicates of a new key.
                    let adds_key = |clause: &Alteration| {
                        matches!(clause, Alteration::AddPrimaryKey(_) | Alteration::AddUniqueKey(..))
                    };
                    if clauses.iter().any(adds_key) && !self.unwritten.contains(id) {
                        coverage
                            .check_removed(id, "ALTER IGNORE has added a key, which removes duplicates")?;
                    }
                } else if removes
                    && !self.has_had_no_rows(id, coverage)
                    && !settings.skips(Operation::Delete)
                    && !settings.routes_outbox()
                {
                    settings.check(
                        Consent::Listed(Loss::SkippedChanges),
                        format_args!("{words} may have removed rows of {id}, and the binlog has no deletes for them"),
                        "remove them in the targets too and then accept this, or take a new snapshot into empty targets",
                    )?;
                }
                if adds {
                    self.unwritten.remove(id);
                    coverage.suspect(id, &cause);
                }
            }
        }
        Ok(())
    }

    /// Sinks give a new field's default to the old rows, also if it was set later and they are null.
    fn note_late_defaults(&mut self, table: &Table, earlier: &Shape, shape: &mut Shape) {
        for (declared, column) in table.columns.iter().zip(&mut shape.columns) {
            let place = (table.id.clone(), column.name.clone());
            if declared.default.is_some() || declared.has_default_expression {
                column.is_filled |= self.blank_columns.remove(&place);
            } else if earlier.columns.iter().all(|known| known.id != column.id) {
                self.blank_columns.insert(place);
            }
        }
    }

    /// Compares the catalog with the one `before` the statement.
    pub(super) fn check_changed_tables(
        &mut self,
        statement: &Statement,
        session: &Session,
        before: &Catalog,
        capture: &mut Capture,
    ) -> Result<()> {
        let mut tables: Vec<TableId> = statement.subjects();
        if tables.iter().any(|id| id.name.is_empty()) {
            tables = before.tables().map(|table| table.id.clone()).collect();
        }
        tables.sort();
        tables.dedup();
        // A tool makes the same tables again for its next change, and their topics copy nothing.
        tables.retain(|id| {
            capture.settings.shared.captures(id)
                && [before, &capture.catalog]
                    .iter()
                    .all(|catalog| online::changed_table(catalog, id).is_none())
        });
        tables.iter().try_for_each(|id| self.check_changed_table(id, statement, session, before, capture))
    }

    fn check_changed_table(
        &mut self,
        id: &TableId,
        statement: &Statement,
        session: &Session,
        before: &Catalog,
        capture: &mut Capture,
    ) -> Result<()> {
        let settings = &capture.settings.shared;
        let coverage = capture.emitter.coverage();
        let [old, new] =
            [before, &capture.catalog].map(|catalog| catalog.table(id).filter(|table| !table.is_sequence));
        if old.zip(new).is_some_and(|(old, new)| Rc::ptr_eq(old, new)) {
            return Ok(());
        }
        let name = &before.key(id);
        let written = old.filter(|old| !self.unwritten.contains(&old.id));
        if let Some(old) = written {
            coverage.assume_written(name, PRESENT, old.key());
        }
        let columns =
            Vec::from_iter(new.iter().flat_map(|new| &new.columns).map(|column| column.name.as_str()));
        if let (Some(old), Some(new), Statement::AlterTable(_, clauses)) = (old, new, statement) {
            let [earlier, mut shape] = old.shapes(new, clauses, session.is_strict);
            self.note_late_defaults(new, &earlier, &mut shape);
            shape.check_renames(&earlier, id, settings)?;
            settings.note_columns(name, &columns);
            if let Some(cause) = written.and_then(|_| shape.follow(&earlier, id, settings)) {
                coverage.suspect(&new.id, cause);
            }
            return Ok(());
        }
        if let Some(old) = old {
            self.unwritten.remove(&old.id);
            coverage.set_origin(name, GONE);
        }
        let Some(new) = new else { return Ok(()) };
        let Some((former, _)) = statement.renames().into_iter().rfind(|(_, to)| before.key(to) == *name)
        else {
            self.unwritten.insert(new.id.clone());
            return coverage.check_origin(name, PRESENT);
        };
        if online::is_copy_of(&before.key(former), name) {
            coverage.set_origin(name, PRESENT);
        }
        settings.check_renamed_table(former, id, columns.into_iter())?;
        coverage.suspect(&new.id, "another table was renamed to this name");
        coverage.check_origin(name, PRESENT)
    }
}
