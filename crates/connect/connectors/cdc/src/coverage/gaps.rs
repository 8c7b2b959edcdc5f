//! The tables whose topics lack rows, and the offset's members from which the next task finds more. Such a table gets an
//! incremental snapshot, or a warning if the settings allow none.
//!
//! A table that was empty at the time of a change lacks nothing, but a query sees it only later. So a suspected table is
//! sampled before the log is read any further. If the log then inserts all rows of the sample, they are new.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use connect_api::{JsonMap, Loss, Result};

use super::filters;
use super::written::Written;
use crate::{ChunkQuery, Chunks, Row, Settings, TableDefinition, TableId};

const FILTERS: &str = "barnabas.filters";
const GAPS: &str = "barnabas.gaps";
const HIDING: &str = "barnabas.hiding";
/// The cause of a gap whose rows are all changes since the connector's start, which every `snapshot.mode` must deliver.
const LATE: &str = "the table was written to before the connector could publish it";
const SAMPLE_ROWS: usize = 100;
/// The time that the log has for the inserts before the rows count as missing.
const GRACE_PERIOD: Duration = Duration::from_secs(1);

/// What one task knows about the rows that its topics lack.
pub struct Coverage {
    pub(super) settings: Rc<Settings>,
    pub(super) written: Written,
    members: Arc<JsonMap>,
    has_new_members: bool,
    filters: Option<String>,
    /// The filters of the task before, until they are compared.
    earlier_filters: Option<String>,
    /// The suspected tables that wait for their samples, with the causes.
    unsampled: BTreeMap<TableId, String>,
    /// The fingerprints of the sampled rows that the log has not inserted.
    samples: BTreeMap<TableId, Vec<u64>>,
    /// The causes of the sampled tables, and the end of their grace periods.
    unreported: BTreeMap<TableId, (String, Instant)>,
    /// The tables that need a snapshot, with the causes.
    missing: BTreeMap<TableId, String>,
    /// The tables that have changed since a snapshot of them last began.
    outdated: BTreeSet<TableId>,
}

impl Coverage {
    pub(crate) fn new(settings: Rc<Settings>, stored: &JsonMap) -> Coverage {
        let mut members = stored.clone();
        members.retain(|name, _| name.starts_with("barnabas."));
        let filters = filters::to_text(&settings);
        let earlier = stored.get(FILTERS).and_then(|text| text.as_str());
        let mut coverage = Coverage {
            earlier_filters: earlier.filter(|text| Some(*text) != filters.as_deref()).map(str::to_owned),
            members: Arc::new(members),
            has_new_members: false,
            written: Written::read(stored),
            unsampled: BTreeMap::new(),
            samples: BTreeMap::new(),
            unreported: BTreeMap::new(),
            missing: BTreeMap::new(),
            outdated: BTreeSet::new(),
            filters,
            settings,
        };
        let gaps: Vec<(String, String, bool)> =
            serde_json::from_str(coverage.member(GAPS).unwrap_or_default()).unwrap_or_default();
        for (name, cause, is_outdated) in gaps {
            let Some(table) = TableId::parse(&name).filter(|table| coverage.watches(table)) else { continue };
            coverage.confirm(&table, &cause);
            coverage.outdated.extend(is_outdated.then_some(table));
        }
        coverage.store_gaps();
        coverage.store_written();
        coverage.settings.restore_hiding_tables(coverage.member(HIDING).unwrap_or_default());
        coverage.tick();
        coverage
    }

    /// If the table had rows at the present place of the log, its topic lacks them or has old forms of them.
    pub fn suspect(&mut self, table: &TableId, cause: impl Into<String>) {
        if self.watches(table) {
            self.outdated.insert(table.clone());
            self.unsampled.insert(table.clone(), cause.into());
            self.store_gaps();
        }
    }

    /// The same for a table that is known to have had rows.
    pub fn report_missing(&mut self, table: &TableId, cause: &str) {
        if self.watches(table) {
            self.outdated.insert(table.clone());
            self.confirm(table, cause);
            self.store_gaps();
        }
    }

    /// The same for a new table whose first changes are not in the log. Its rows are read, or the task stops.
    pub fn report_late(&mut self, table: &TableId) {
        self.report_missing(table, LATE);
    }

    /// Whether the filters of the task before left the table out. Its rows may then be older than the connector.
    pub fn is_added_to_filters(&self, table: &TableId) -> bool {
        let earlier = self.earlier_filters.as_ref();
        earlier.is_some_and(|text| !filters::Earlier::parse(&self.settings, text).captures(table))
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

    /// The text of the last [`Coverage::set_member`], also of an earlier task.
    pub fn member(&self, name: &str) -> Option<&str> {
        self.members.get(name)?.as_str()
    }

    /// Keeps a text in all further offsets. The name starts with `barnabas.`.
    pub fn set_member(&mut self, name: &str, text: Option<&str>) {
        self.has_new_members |= set_member(&mut self.members, name, text);
    }

    /// A table that needs a snapshot.
    pub(crate) fn next_missing(&self) -> Option<&TableId> {
        self.missing.keys().next()
    }

    /// Why the table needs a snapshot, if it does.
    pub(crate) fn cause(&self, table: &TableId) -> Option<&str> {
        self.missing.get(table).map(String::as_str)
    }

    /// Whether the table needs a snapshot because of [`Coverage::report_late`].
    pub(crate) fn is_late(&self, table: &TableId) -> bool {
        self.cause(table) == Some(LATE)
    }

    /// A signal has stopped the table's snapshot.
    pub(crate) fn on_stop(&mut self, table: &TableId) {
        if let Some(cause) = self.missing.remove(table) {
            self.warn(table, &cause);
            self.store_gaps();
        }
    }

    /// The members for the next offset.
    pub(crate) fn members(&mut self) -> &Arc<JsonMap> {
        self.has_new_members = false;
        &self.members
    }

    /// Ends the grace periods that are over. Returns whether the members have changed since the last call.
    pub(crate) fn tick(&mut self) -> bool {
        let now = Instant::now();
        let due: Vec<_> = self.unreported.extract_if(.., |_, (_, due)| *due <= now).collect();
        for (table, (cause, _)) in &due {
            self.confirm(table, cause);
        }
        if !due.is_empty() {
            self.store_gaps();
        }
        if let Some(text) = self.settings.changed_hiding_tables() {
            self.set_member(HIDING, Some(&text));
        }
        // Until the additions are among the gaps, the next task must be able to find them again.
        if self.earlier_filters.is_none() {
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
            match sample(&table, database).await {
                Ok(rows) if rows.is_empty() => {}
                Ok(rows) => {
                    self.samples.insert(table.clone(), rows);
                    self.unreported.insert(table.clone(), (cause, Instant::now() + GRACE_PERIOD));
                }
                // No retry, because the changes of all tables would wait for one that is locked.
                Err(_) => self.report_missing(&table, &cause),
            }
            self.unsampled.remove(&table);
            self.store_gaps();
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
            // Rows that an earlier cause has left out are still missing.
            self.samples.remove(&table.id);
            self.unreported.remove(&table.id);
            self.store_gaps();
        }
    }

    pub(crate) fn on_first_chunk(&mut self, table: &TableId) {
        self.outdated.remove(table);
        self.store_gaps();
    }

    /// An incremental snapshot without a condition has ended.
    pub(crate) fn on_last_chunk(&mut self, table: &TableId) {
        if !self.outdated.contains(table) {
            self.clear(table);
        }
    }

    /// Whether any topic lacks rows, or may do so.
    pub(super) fn has_gaps(&self) -> bool {
        self.wants_samples() || self.member(GAPS).is_some()
    }

    pub(super) fn watches(&self, table: &TableId) -> bool {
        self.settings.captures(table) && self.settings.signal_table.as_ref() != Some(table)
    }

    fn confirm(&mut self, table: &TableId, cause: &str) {
        self.samples.remove(table);
        self.unreported.remove(table);
        if self.settings.may_snapshot(table) || cause == LATE {
            self.missing.insert(table.clone(), cause.to_owned());
        } else {
            self.warn(table, cause);
        }
    }

    fn warn(&self, table: &TableId, cause: &str) {
        if self.settings.accepts(Loss::MissingRows) {
            return;
        }
        let message = format!(
            "The topic of {table} may lack existing rows or their current values: {cause}. The log has no events for \
             that, so take an incremental snapshot of the table."
        );
        self.settings.health().report_gap(&warning_key(table), message);
    }

    /// The table lacks nothing, or nothing that a snapshot could read.
    pub(crate) fn clear(&mut self, table: &TableId) {
        self.unsampled.remove(table);
        self.samples.remove(table);
        self.unreported.remove(table);
        self.missing.remove(table);
        self.store_gaps();
        self.settings.health().clear_warning(&warning_key(table));
    }

    /// The offset moves past the cause of a gap, so the next task would not find it.
    fn store_gaps(&mut self) {
        let sampled = self.unreported.iter().map(|(table, (cause, _))| (table, cause));
        let all = self.missing.iter().chain(&self.unsampled).chain(sampled);
        let gaps: Vec<_> =
            all.map(|(table, cause)| (table.quoted(), cause, self.outdated.contains(table))).collect();
        let text = (!gaps.is_empty()).then(|| serde_json::json!(gaps).to_string());
        self.set_member(GAPS, text.as_deref());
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
