//! The tables that have records in their topics. No snapshot writes deletes, so those records would outlive their rows
//! when another table takes the name, or the table gets another key. The task stops before that table's next record.
//! A table that is only dropped stops nothing.

use std::collections::VecDeque;

use connect_api::{JsonMap, Loss, Result};

use super::Coverage;
use crate::key_sizes::{self, Sizes};
use crate::{Consent, Operation, Table, TableId};

const WRITTEN: &str = "barnabas.written";
/// Each stored offset repeats the list. For further tables, the sources tell what was there before their DDL.
const TABLES_MAX: usize = 300;

struct Entry {
    table: TableId,
    /// See [`crate::TableDefinition::origin`].
    origin: u32,
    /// The sorted names of the key's columns. `None` if the user has chosen the key.
    key: Option<Vec<String>>,
    /// The types that this key has had, the oldest first.
    sizes: Vec<Sizes>,
}

pub(super) struct Written {
    /// The oldest comes first.
    entries: VecDeque<Entry>,
    /// Whether a table without an entry has no records.
    is_complete: bool,
}

impl Written {
    pub fn read(stored: &JsonMap) -> Written {
        let text = stored.get(WRITTEN).and_then(|text| text.as_str()).unwrap_or_default();
        let (is_complete, entries): (bool, Vec<(String, _, _, _)>) =
            serde_json::from_str(text).unwrap_or((stored.is_empty(), Vec::new()));
        let entry = |(name, origin, key, sizes): (String, _, _, _)| {
            Some(Entry { table: TableId::parse(&name)?, origin, key, sizes })
        };
        Written { entries: entries.into_iter().filter_map(entry).take(TABLES_MAX).collect(), is_complete }
    }

    fn find(&self, table: &TableId) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.table == *table)
    }

    /// MySQL's DDL may spell a name in another case than its binlog.
    fn may_have(&self, table: &TableId) -> bool {
        let is_alike = |entry: &Entry| {
            entry.table.name.eq_ignore_ascii_case(&table.name)
                && entry.table.namespace.eq_ignore_ascii_case(&table.namespace)
        };
        !self.is_complete || self.entries.iter().any(is_alike)
    }
}

impl Coverage {
    /// Refuses to go on if rows have left the table without events, and its topic has records.
    pub fn check_removed(&self, table: &TableId, cause: &str) -> Result<()> {
        if !self.keeps_copy(table) || !self.written.may_have(table) || self.settings.skips(Operation::Delete)
        {
            return Ok(());
        }
        self.settings.check(
            Consent::Listed(Loss::SkippedChanges),
            format_args!("The copies of {table} keep rows for which the log has no deletes: {cause}"),
            "remove those rows in the targets and then accept this, or delete the offsets to take a new snapshot into \
             an empty topic and empty targets",
        )
    }

    /// Refuses a table that has taken the name of one with records.
    pub fn check_origin(&mut self, table: &TableId, origin: u32) -> Result<()> {
        if self.written.find(table).is_some_and(|entry| entry.origin != origin) {
            self.check_removed(table, "the table was replaced by another one of the same name")?;
            self.set_origin(table, origin);
        }
        Ok(())
    }

    /// From now on, the topic's records count as those of the table with this origin.
    pub fn set_origin(&mut self, table: &TableId, origin: u32) {
        if let Some(entry) = self.written.entries.iter_mut().find(|entry| entry.table == *table) {
            entry.origin = origin;
            self.store_written();
        }
    }

    /// Tells what a table was before DDL. That counts only if it may have records of which the offset knows nothing.
    pub fn assume_written(&mut self, table: &TableId, origin: u32, key: &[String]) {
        if !self.written.is_complete && self.written.find(table).is_none() {
            self.add_written(Entry {
                table: table.clone(),
                origin,
                key: Some(sorted(key)),
                sizes: Vec::new(),
            });
        }
    }

    /// The columns in the key of the table's records, unless the user has chosen them.
    pub fn written_key(&self, table: &TableId) -> Option<&[String]> {
        self.written.find(table)?.key.as_deref()
    }

    /// Whether the table's topic may have records.
    pub(crate) fn may_have_records(&self, table: &TableId) -> bool {
        self.written.may_have(table)
    }

    /// Whether the table has had no row up to the present place of the log.
    pub fn is_empty(&self, table: &TableId) -> bool {
        !self.written.may_have(table) && self.settings.may_snapshot(table) && !self.has_gaps()
    }

    /// The log has lost changes, and the user has chosen to go on without their deletes.
    pub fn on_lost_log(&mut self) {
        self.written = Written { entries: VecDeque::new(), is_complete: true };
        self.store_written();
    }

    /// The table is about to get a record.
    pub(crate) fn claim(&mut self, table: &Table) -> Result<()> {
        let definition = table.definition();
        let id = table.id();
        let names = || definition.columns.iter().map(|column| column.name.as_str());
        let origin = definition.origin;
        if origin != 0 {
            self.check_origin(id, origin)?;
            for earlier in self.written.entries.iter().filter(|entry| entry.origin == origin) {
                self.settings.check_renamed_table(&earlier.table, id, names())?;
            }
        }
        let is_chosen = names().any(|name| self.settings.is_custom_key(id, name));
        let key = (!is_chosen).then(|| sorted(&definition.primary_key));
        let mut sizes = Vec::new();
        match self.written.find(id) {
            Some(entry) if entry.key == key => sizes.clone_from(&entry.sizes),
            Some(Entry { key: Some(_), .. }) if !is_chosen && self.keeps_copy(id) => self.settings.check(
                Consent::Listed(Loss::SkippedChanges),
                format_args!("{id} has got another key, so its copies would keep the rows under their old keys"),
                "name the old key in message.key.columns if it is still unique, or delete the offsets to take a new \
                 snapshot into an empty topic and new targets",
            )?,
            _ => {}
        }
        if let Some(schema) = table.key_schema()
            && !is_chosen
        {
            let own = key_sizes::of(schema);
            let earlier = sizes.iter().take_while(|sizes| **sizes != own);
            table.earlier_keys.get_or_init(|| {
                earlier.filter_map(|sizes| key_sizes::earlier_schema(schema, sizes)).collect()
            });
            if !sizes.contains(&own) {
                sizes.push(own);
            }
        }
        if self.written.find(id).is_none_or(|entry| entry.key != key || entry.sizes != sizes) {
            self.add_written(Entry { table: id.clone(), origin, key, sizes });
        }
        Ok(())
    }

    fn keeps_copy(&self, table: &TableId) -> bool {
        self.watches(table) && !self.settings.routes_outbox()
    }

    fn add_written(&mut self, entry: Entry) {
        let written = &mut self.written;
        written.entries.retain(|other| other.table != entry.table);
        written.entries.push_back(entry);
        if written.entries.len() > TABLES_MAX {
            written.entries.pop_front();
            written.is_complete = false;
        }
        self.store_written();
    }

    pub(super) fn store_written(&mut self) {
        let Written { entries, is_complete } = &self.written;
        let entries: Vec<_> = entries
            .iter()
            .map(|entry| (entry.table.quoted(), entry.origin, &entry.key, &entry.sizes))
            .collect();
        let text = serde_json::json!([is_complete, entries]).to_string();
        self.set_member(WRITTEN, Some(&text));
    }
}

fn sorted(names: &[String]) -> Vec<String> {
    let mut names = names.to_vec();
    names.sort();
    names
}
