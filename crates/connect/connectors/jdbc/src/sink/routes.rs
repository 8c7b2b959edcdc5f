//! Remembers what feeds each table. A task knows the listed topics, and the records that it has had.

use std::collections::BTreeMap;

use connect_api::{Error, Loss, Names, Result};

use super::event::Event;
use super::settings::Settings;
use crate::database::{Table, TableName, find_column};

/// `ByLogicalTableRouter` adds this field to the keys of the tables that it merges.
const SHARD_COLUMN: &str = "__dbz__physicalTableIdentifier";

#[derive(Default)]
pub struct Routes {
    folds_case: bool,
    /// For each table: the topic that it is named after, the topic before any transform, and the source's table.
    namesakes: Names,
    topics: Names,
    sources: Names,
    /// The tables with several topics or sources, and two of those.
    shared: BTreeMap<String, String>,
    /// Those of them with several topics.
    unordered: BTreeMap<String, String>,
}

impl Routes {
    /// Notes the listed topics, which other tasks may read, if the configuration alone tells their tables.
    pub fn note_listed(&mut self, settings: &Settings, folds_case: bool) {
        self.folds_case = folds_case;
        let original = |key: &str| settings.config.originals().get(key).map_or("", |value| value.trim());
        let format = &settings.table_format;
        let may_be_renamed = format.contains("${topic}") && !original("transforms").is_empty();
        if may_be_renamed || format.contains("${source.") {
            return;
        }
        for topic in original("topics").split(',').map(str::trim).filter(|topic| !topic.is_empty()) {
            let table = self.identity(settings, &settings.table_name(&settings.table_of_topic(topic)));
            // The first listed topic owns the name. The others are refused only when they have a record.
            self.claim_name(settings, &table, topic);
            self.note_topic(&table, topic);
        }
    }

    pub fn note(&mut self, settings: &Settings, table: &TableName, event: &Event<'_>) -> Result<()> {
        let table = self.identity(settings, table);
        let topic = &event.record.record.topic;
        if let Some(other) = self.claim_name(settings, &table, topic) {
            let what = format_args!(
                "the topics {other} and {topic} both go to the table {table}, so their rows could overwrite each other"
            );
            let keep = "choose a name format that keeps them apart, or merge them on purpose with a fixed name or a router";
            let checked = settings.health.check_loss(Loss::NameCollision, what, keep);
            checked.map_err(|error| settings.without_restart(error))?;
        }
        self.note_topic(&table, &event.record.origin.partition.topic);
        if let Some(source) = event.source_table()
            && let Some(other) = self.sources.claim(&table, &source)
        {
            self.shared.insert(table, format!("both the tables {other} and {source}"));
        }
        Ok(())
    }

    /// The columns can show several sources even to a task that has just started.
    pub fn note_columns(&mut self, settings: &Settings, name: &TableName, table: &Table) {
        if find_column(&table.columns, SHARD_COLUMN).is_some() {
            self.shared.insert(self.identity(settings, name), "all merged tables".to_owned());
        }
    }

    pub fn check_truncate(&self, settings: &Settings, table: &TableName) -> Result<()> {
        let Some(feeders) = self.shared.get(&self.identity(settings, table)) else { return Ok(()) };
        Err(Error::data(format_args!(
            "The truncate is refused, because it would delete the rows of {feeders} from {table}. Give each a \
             table of its own, or set truncate.enabled=false and delete the rows manually."
        )))
    }

    /// A row that moves between two source tables, such as partitions, is a delete in one topic and an insert in another.
    pub fn check_delete(&self, settings: &Settings, table: &TableName) {
        if self.unordered.is_empty() {
            return;
        }
        if let Some(feeders) = self.unordered.get(&self.identity(settings, table)) {
            let warning = format!(
                "The sink deletes rows from {table}, which has the rows of {feeders}. Topics have no common order, so a row \
                 that moves between them with the same key can be lost. Let the source write them to one topic."
            );
            settings.health.report_incident(&format!("deletes of {table}"), warning);
        }
    }

    fn note_topic(&mut self, table: &str, original: &str) {
        if let Some(other) = self.topics.claim(table, original) {
            let feeders = format!("both the topics {other} and {original}");
            self.unordered.insert(table.to_owned(), feeders.clone());
            self.shared.insert(table.to_owned(), feeders);
        }
    }

    /// Returns the other topic that the table is named after, if there is one.
    fn claim_name(&mut self, settings: &Settings, table: &str, topic: &str) -> Option<&str> {
        // With a fixed name or a mapping, the user has chosen the table.
        let is_derived =
            ["${topic}", "${source.table}"].iter().any(|part| settings.table_format.contains(part));
        if !is_derived || settings.mapped_table(topic).is_some() {
            return None;
        }
        self.namesakes.claim(table, topic)
    }

    /// The name as the database compares it.
    fn identity(&self, settings: &Settings, table: &TableName) -> String {
        let name = table.0.iter().map(|part| settings.stored_name(part)).collect::<Vec<_>>().join(".");
        if self.folds_case { name.to_ascii_lowercase() } else { name }
    }
}
