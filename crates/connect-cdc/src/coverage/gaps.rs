//! The warnings about rows that a topic lacks, and the offset's members from which the next task finds more.
//!
//! A table that was empty at the time of a change lacks nothing, but a query sees it only later. So a suspected table is
//! sampled before the log is read any further. If the log then inserts all rows of the sample, they are new.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use connect_api::{Health, JsonMap, Result};

use super::filters;
use super::shape::KEY_CHANGED;
use crate::{ChunkQuery, Chunks, Row, Settings, TableDefinition, TableId};

const FILTERS: &str = "barnabas.filters";
const SHAPES: &str = "barnabas.shapes";
/// Further tables with removed rows share one warning, because a job may drop a partition every day.
const REMOVED_WARNINGS_MAX: usize = 20;
const SAMPLE_ROWS: usize = 100;
/// The time that the log has for the inserts before the status warns.
const GRACE_PERIOD: Duration = Duration::from_secs(1);

/// What one task knows about the rows that its topics lack.
pub struct Coverage {
    settings: Rc<Settings>,
    members: Arc<JsonMap>,
    has_new_members: bool,
    filters: Option<String>,
    /// The filters of the task before, until they are compared.
    earlier_filters: Option<String>,
    /// The suspected tables that wait for their samples, with the causes.
    unsampled: BTreeMap<TableId, String>,
    /// The fingerprints of the sampled rows that the log has not inserted.
    samples: BTreeMap<TableId, Vec<u64>>,
    /// The causes that the status does not show yet, and the end of their grace periods.
    unreported: BTreeMap<TableId, (String, Instant)>,
    /// The tables that have changed since a snapshot of them last began.
    outdated: BTreeSet<TableId>,
}

impl Coverage {
    pub(crate) fn new(settings: Rc<Settings>, stored: &JsonMap) -> Coverage {
        let mut members = stored.clone();
        members.retain(|name, _| name == FILTERS || name == SHAPES);
        let filters = filters::to_text(&settings);
        let earlier = stored.get(FILTERS).and_then(|text| text.as_str());
        let mut coverage = Coverage {
            earlier_filters: earlier.filter(|text| Some(*text) != filters.as_deref()).map(str::to_owned),
            members: Arc::new(members),
            has_new_members: false,
            unsampled: BTreeMap::new(),
            samples: BTreeMap::new(),
            unreported: BTreeMap::new(),
            outdated: BTreeSet::new(),
            filters,
            settings,
        };
        coverage.tick();
        coverage
    }

    /// If the table had rows at the present place of the log, its topic lacks them or has old forms of them.
    pub fn suspect(&mut self, table: &TableId, cause: impl Into<String>) {
        if self.watches(table) {
            self.outdated.insert(table.clone());
            self.unsampled.insert(table.clone(), cause.into());
        }
    }

    /// The same for a table that is known to have had rows.
    pub fn report_missing(&mut self, table: &TableId, cause: &str) {
        if self.watches(table) {
            self.outdated.insert(table.clone());
            self.samples.remove(table);
            self.warn(table, cause);
        }
    }

    /// Rows may have left the table without an event. No snapshot corrects that.
    pub fn report_removed(&self, table: &TableId, cause: &str) {
        if self.watches(table) {
            let message = format!(
                "The topic of {table} may keep rows that the table no longer has: {cause}. The log has no deletes for \
                 them, so remove them in the consumers."
            );
            let health = self.settings.health();
            let (_, keys) = health.warnings_with_gap_keys();
            let has_space =
                keys.iter().filter(|key| key.starts_with("removed rows")).count() < REMOVED_WARNINGS_MAX;
            let key = if has_space { format!("removed rows of {table}") } else { "removed rows".to_owned() };
            health.report_gap(&key, message);
        }
    }

    /// A snapshot that is not incremental will read all rows of these tables.
    pub fn on_snapshot<'a>(&mut self, tables: impl IntoIterator<Item = &'a TableId>) {
        for table in tables {
            // A recovery of the schemas names no table, and must leave the additions to be found.
            self.earlier_filters = None;
            self.clear(table);
        }
    }

    /// Whether the source must call [`crate::Emitter::read_chunk`] before it reads the log any further.
    pub fn wants_samples(&self) -> bool {
        self.earlier_filters.is_some() || !self.unsampled.is_empty()
    }

    /// The text of the last [`Coverage::store_shapes`], also of an earlier task.
    pub fn stored_shapes(&self) -> Option<&str> {
        self.members.get(SHAPES)?.as_str()
    }

    /// Keeps the tables' definitions in the offset, for a source whose log has no DDL.
    pub fn store_shapes(&mut self, text: Option<&str>) {
        self.has_new_members |= set_member(&mut self.members, SHAPES, text);
    }

    pub(crate) fn members(&self) -> &Arc<JsonMap> {
        &self.members
    }

    /// Shows the warnings that are due. Returns whether the members have changed since the last call.
    pub(crate) fn tick(&mut self) -> bool {
        for (table, (cause, due)) in std::mem::take(&mut self.unreported) {
            if due <= Instant::now() {
                self.warn(&table, &cause);
            } else {
                self.unreported.insert(table, (cause, due));
            }
        }
        // Until the status has the additions, the next task must be able to find them again.
        if !self.wants_samples() && self.unreported.is_empty() {
            self.has_new_members |= set_member(&mut self.members, FILTERS, self.filters.as_deref());
        }
        std::mem::take(&mut self.has_new_members)
    }

    pub(crate) async fn take_samples(&mut self, database: &mut impl Chunks) -> Result<()> {
        if let Some(earlier) = &self.earlier_filters {
            for (table, cause) in filters::additions(&self.settings, earlier, database).await? {
                self.suspect(&table, cause);
            }
            self.earlier_filters = None;
        }
        for (table, cause) in self.unsampled.clone() {
            self.settings.losses.report(&self.settings.health());
            let sample = sample(&table, database).await;
            // The sample makes no records, so its values are no losses.
            self.settings.losses.report(&Health::default());
            match sample {
                Ok(rows) if rows.is_empty() => {}
                Ok(rows) => {
                    self.samples.insert(table.clone(), rows);
                    self.unreported.insert(table.clone(), (cause, Instant::now() + GRACE_PERIOD));
                }
                // No retry, because the changes of all tables would wait for one that is locked.
                Err(_) => self.report_missing(&table, &cause),
            }
            self.unsampled.remove(&table);
        }
        Ok(())
    }

    pub(crate) fn on_insert(&mut self, table: &TableDefinition, row: &Row) {
        let Some(sample) = self.samples.get_mut(&table.id) else { return };
        let inserted = fingerprint(table, row);
        if let Some(index) = sample.iter().position(|sampled| *sampled == inserted) {
            sample.swap_remove(index);
        }
        if sample.is_empty() {
            self.clear(&table.id);
        }
    }

    pub(crate) fn on_first_chunk(&mut self, table: &TableId) {
        self.outdated.remove(table);
    }

    /// An incremental snapshot without a condition has ended.
    pub(crate) fn on_last_chunk(&mut self, table: &TableId) {
        if !self.outdated.contains(table) {
            self.clear(table);
        }
    }

    fn watches(&self, table: &TableId) -> bool {
        self.settings.captures(table) && self.settings.signal_table.as_ref() != Some(table)
    }

    fn warn(&self, table: &TableId, cause: &str) {
        let message = format!(
            "The topic of {table} may lack existing rows or their current values: {cause}. The log has no events for \
             that, so take an incremental snapshot of the table."
        );
        self.settings.health().report_gap(&warning_key(table), message);
        // A snapshot clears the first warning, but does not delete the old keys.
        if cause.starts_with(KEY_CHANGED) {
            self.report_removed(table, KEY_CHANGED);
        }
    }

    fn clear(&mut self, table: &TableId) {
        self.unsampled.remove(table);
        self.samples.remove(table);
        self.unreported.remove(table);
        self.settings.health().clear_warning(&warning_key(table));
    }
}

impl Drop for Coverage {
    /// The offset may be past the DDL, so the next task would not find it.
    fn drop(&mut self) {
        let waiting = self.unreported.iter().map(|(table, (cause, _))| (table, cause));
        for (table, cause) in waiting.chain(&self.unsampled) {
            self.warn(table, cause);
        }
    }
}

fn warning_key(table: &TableId) -> String {
    format!("missing rows of {table}")
}

/// Returns whether the member has changed.
fn set_member(members: &mut Arc<JsonMap>, name: &str, text: Option<&str>) -> bool {
    if members.get(name).and_then(|old| old.as_str()) == text {
        return false;
    }
    match text {
        Some(text) => Arc::make_mut(members).insert(name.to_owned(), text.into()),
        None => Arc::make_mut(members).remove(name),
    };
    true
}

async fn sample(table: &TableId, database: &mut impl Chunks) -> Result<Vec<u64>> {
    let Some(definition) = database.describe(table).await? else { return Ok(Vec::new()) };
    let chunk = database.rows(&ChunkQuery::new(&definition, SAMPLE_ROWS)).await?;
    Ok(chunk.rows.iter().map(|row| fingerprint(&definition, row)).collect())
}

/// A hash of the primary key, or else of the whole row.
fn fingerprint(table: &TableDefinition, row: &Row) -> u64 {
    let mut hasher = DefaultHasher::new();
    for (column, value) in table.columns.iter().zip(row) {
        if table.primary_key.is_empty() || table.primary_key.contains(&column.name) {
            value.hash(&mut hasher);
        }
    }
    hasher.finish()
}
