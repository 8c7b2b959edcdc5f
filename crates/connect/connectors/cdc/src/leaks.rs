//! Refuses masks and exclusions that do not hide their columns. No later repair takes a value back from a topic.
//!
//! Configs also list dropped and future columns, and wildcards match more than their authors think of. So only a column
//! that an entry spells out, or nearly so, is a leak. The other cases are warnings.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{MutexGuard, PoisonError};

use connect_api::{Loss, Regex, Result, Type};

use crate::filter::{Patterns, has_wildcard};
use crate::{Consent, Settings, TableDefinition, TableId};

/// Shorter names differ in one letter without being typos.
const TYPO_LENGTH_MIN: usize = 3;
/// Each stored offset repeats the columns of the tables with a hidden one.
const STORED_BYTES_MAX: usize = 64 << 10;

/// The last seen columns of each table with a hidden one.
#[derive(Default)]
pub(crate) struct HidingTables {
    /// By [`TableId::quoted`].
    columns: BTreeMap<String, Vec<String>>,
    has_changed: bool,
}

impl Settings {
    /// Whether a mask or an exclusion matches the column.
    pub fn hides_column(&self, table: &TableId, column: &str) -> bool {
        let name = format!("{table}.{column}");
        self.columns.hiding_lists().any(|(_, list)| list.may_match(&name))
    }

    /// A warning if a pattern for columns matches none of these, or a refusal if it was meant to hide one of them. Only
    /// the columns of captured tables count.
    pub fn unmatched_columns<'a>(
        &self,
        tables: impl IntoIterator<Item = (&'a TableId, Vec<&'a str>)>,
    ) -> Result<Option<String>> {
        if !self.names_columns() {
            return Ok(None);
        }
        let mut columns = Vec::new();
        for (table, names) in tables.into_iter().filter(|(table, _)| self.captures(table)) {
            self.check_renames(table, &names)?;
            columns.extend(names.into_iter().map(|name| (table, name)));
        }
        // `unmatched_filters` tells that no table is captured.
        if columns.is_empty() {
            return Ok(None);
        }
        let names: Vec<String> = columns.iter().map(|(table, column)| format!("{table}.{column}")).collect();
        for (key, list) in self.columns.hiding_lists() {
            let unmatched = list.unmatched(&names);
            for (pattern, text) in list.entries().filter(|(_, text)| unmatched.contains(&text.as_str())) {
                let is_meant = |(table, column): &&(&TableId, &str)| {
                    nearly_matches(pattern, text, table, column) && self.shows_column(table, column)
                };
                if let Some((table, column)) = columns.iter().find(is_meant) {
                    self.check_leak(
                        format_args!(
                            "No column matches {text} in {key}, so {table}.{column} would reach the topic"
                        ),
                        "correct the entry, which must match the whole name, or remove it",
                    )?;
                }
            }
        }
        Ok(self.columns.unmatched(&names, self.accepts(Loss::UnmatchedMask)))
    }

    /// Refuses a column that is hidden under the name of its table, if the records have the name of a partition.
    pub fn check_partition(&self, table: &TableId, partition: &TableId, column: &str) -> Result<()> {
        if !self.hides_column(table, column) || !self.shows_column(partition, column) {
            return Ok(());
        }
        self.check_leak(
            format_args!("{table}.{column} is masked or excluded, but not in its partition {partition}"),
            "let the pattern match the partitions too",
        )
    }

    /// Refuses a hidden column in the key, and a mask of a column that is not text.
    pub(crate) fn check_masks(&self, table: &TableDefinition, key: &[usize]) -> Result<()> {
        let id = &table.id;
        self.check_renames(id, &table.columns.iter().map(|column| column.name.as_str()).collect::<Vec<_>>())?;
        for (setting, list) in self.columns.hiding_lists() {
            for (index, column) in table.columns.iter().enumerate() {
                let name = &column.name;
                if !spells(list, id, name) {
                    continue;
                }
                if key.contains(&index) && !self.is_custom_key(id, name) {
                    self.check_leak(
                        format_args!("{setting} hides {id}.{name} in values, but the records' key would show it"),
                        "choose the key with message.key.columns, which may name this column if the key may show it",
                    )?;
                }
                if column.schema.kind() != Type::String && self.includes_column(id, name) {
                    self.check_leak(
                        format_args!("The column {id}.{name} is not text, so {setting} cannot mask it"),
                        "leave it out with column.exclude.list",
                    )?;
                }
            }
        }
        Ok(())
    }

    /// Refuses a column that is hidden under the table's old name, but not under its new one.
    pub fn check_renamed_table<'a>(
        &self,
        old: &TableId,
        new: &TableId,
        mut columns: impl Iterator<Item = &'a str>,
    ) -> Result<()> {
        match columns.find(|name| self.hides_column(old, name) && self.shows_column(new, name)) {
            Some(name) if self.captures(new) => self.check_leak(
                format_args!("{old}.{name} is masked or excluded, but not under its new name {new}.{name}"),
                "add the new name to the setting",
            ),
            _ => Ok(()),
        }
    }

    pub(crate) fn check_renamed_column(&self, table: &TableId, old: &str, new: &str) -> Result<()> {
        if !self.hides_column(table, old) || !self.shows_column(table, new) {
            return Ok(());
        }
        self.check_leak(
            format_args!("{table}.{old} is masked or excluded, but not under its new name {new}"),
            "add the new name to the setting, or remove the old one if that column was dropped",
        )
    }

    /// Refuses a visible column that has taken the place of a hidden one since the connector last saw the table.
    fn check_renames(&self, table: &TableId, names: &[&str]) -> Result<()> {
        let earlier = self.hiding().columns.get(&table.quoted()).cloned().unwrap_or_default();
        let place = |old: &String| names.iter().position(|name| name == old);
        for (index, old) in earlier.iter().enumerate().filter(|(_, old)| place(old).is_none()) {
            // Columns that are dropped at the same time shift the others, so its remaining neighbours tell its place.
            let start = earlier[..index].iter().rev().find_map(place).map_or(0, |left| left + 1);
            let end = earlier[index..].iter().find_map(place).unwrap_or(names.len());
            let mut successors = names.get(start..end).unwrap_or_default().to_vec();
            successors.retain(|name| earlier.iter().all(|known| known != name));
            if successors.iter().all(|name| self.shows_column(table, name))
                && let Some(new) = successors.first()
            {
                self.check_renamed_column(table, old, new)?;
            }
        }
        self.note_columns(table, names);
        Ok(())
    }

    /// The table now has these columns, and none of them is a hidden one under a new name.
    pub fn note_columns(&self, table: &TableId, names: &[&str]) {
        let mut tables = self.hiding();
        let hides = names.iter().any(|name| self.hides_column(table, name));
        let columns: Option<Vec<String>> = hides.then(|| names.iter().map(ToString::to_string).collect());
        let earlier = match columns.clone() {
            Some(columns) => tables.columns.insert(table.quoted(), columns),
            None => tables.columns.remove(&table.quoted()),
        };
        tables.has_changed |= earlier != columns;
    }

    /// The text for the offset, if it has changed since the last call.
    pub(crate) fn changed_hiding_tables(&self) -> Option<String> {
        let mut tables = self.hiding();
        if !std::mem::take(&mut tables.has_changed) {
            return None;
        }
        let mut bytes = 0;
        let fits = |(name, columns): &(&String, &Vec<String>)| {
            bytes += name.len() + columns.iter().map(|column| column.len() + 3).sum::<usize>();
            bytes <= STORED_BYTES_MAX
        };
        let stored: BTreeMap<_, _> = tables.columns.iter().take_while(fits).collect();
        Some(serde_json::json!(stored).to_string())
    }

    pub(crate) fn restore_hiding_tables(&self, text: &str) {
        self.hiding().columns = serde_json::from_str(text).unwrap_or_default();
    }

    fn hiding(&self) -> MutexGuard<'_, HidingTables> {
        self.hiding_tables.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn shows_column(&self, table: &TableId, column: &str) -> bool {
        self.includes_column(table, column) && !self.hides_column(table, column)
    }

    fn check_leak(&self, what: impl Display, keep: &str) -> Result<()> {
        self.check(Consent::Listed(Loss::UnmatchedMask), what, keep)
    }
}

/// Whether an entry matches the column by its name, and not by a wildcard.
fn spells(list: &Patterns, table: &TableId, column: &str) -> bool {
    let name = format!("{table}.{column}");
    list.entries().any(|(pattern, text)| {
        let mut words = text.split(|character: char| !character.is_alphanumeric() && character != '_');
        (!has_wildcard(text) || words.any(|word| word.eq_ignore_ascii_case(column)))
            && pattern.matches(&name).unwrap_or(false)
    })
}

/// Whether the entry lacks a part of the column's whole name, has another schema or database, or has a typo.
fn nearly_matches(pattern: &Regex, text: &str, table: &TableId, column: &str) -> bool {
    let matches = |name: &str| pattern.matches(name).unwrap_or(false);
    let plain = text.replace(['\\', '^', '$'], "").to_lowercase();
    let (start, last) = plain.rsplit_once('.').unwrap_or(("", &plain));
    let column = column.to_lowercase();
    let short = format!("{}.{column}", table.name.to_lowercase());
    matches(&column)
        || matches(&short)
        || plain.ends_with(&format!(".{short}"))
        || last == column && is_typo(start, &table.to_string().to_lowercase())
        || is_typo(last, &column) && matches(&format!("{table}.{last}"))
}

/// Whether one letter is added, missing or replaced, or two are swapped. Another digit makes another name.
fn is_typo(typed: &str, name: &str) -> bool {
    let typed: Vec<char> = typed.chars().collect();
    let name: Vec<char> = name.chars().collect();
    let is_same = |(left, right): &(&char, &char)| left == right;
    let start = typed.iter().zip(&name).take_while(is_same).count();
    let end = typed[start..].iter().rev().zip(name[start..].iter().rev()).take_while(is_same).count();
    let differs_slightly = match (&typed[start..typed.len() - end], &name[start..name.len() - end]) {
        ([letter], []) | ([], [letter]) => !letter.is_numeric(),
        ([left], [right]) => !left.is_numeric() && !right.is_numeric(),
        ([first, second], swapped) => swapped == [*second, *first] && !first.is_numeric(),
        _ => false,
    };
    differs_slightly && name.len() >= TYPO_LENGTH_MIN
}
