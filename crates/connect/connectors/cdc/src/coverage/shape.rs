//! Decides whether DDL has left the records of a table's existing rows true.

use std::collections::BTreeSet;

use connect_api::Result;
use serde::{Deserialize, Serialize};

use crate::{Settings, TableId};

/// The values that a column's type holds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Capacity {
    /// The digits before and after the point.
    Number(u32, u32),
    /// The digits up to which a float holds every whole number.
    Float(u32),
    /// The length, and a rank that is higher for a character set with more characters.
    Text(u32, u8),
    /// The labels of an enumeration or a set.
    Labels(BTreeSet<String>),
    /// The items of an array.
    Array(Box<Capacity>),
    /// A family of types, in which a greater size holds the values of a smaller one.
    Other(String, u32),
}

impl Capacity {
    /// A family without sizes.
    pub fn named(family: impl Into<String>) -> Capacity {
        Capacity::Other(family.into(), 0)
    }

    /// Whether a conversion from `old` keeps every value.
    fn holds(&self, old: &Capacity) -> bool {
        use Capacity::*;
        match (old, self) {
            (Number(old_whole, old_scale), Number(whole, scale)) => old_whole <= whole && old_scale <= scale,
            (Number(old, 0) | Float(old), Float(digits)) => old <= digits,
            // A server refuses a number that is too long for the text.
            (Number(..) | Float(_) | Labels(_), Text(..)) => true,
            (Text(old_length, old_rank), Text(length, rank)) => old_length <= length && old_rank <= rank,
            (Labels(old), Labels(labels)) => old.is_subset(labels),
            (Array(old), Array(item)) => item.holds(old),
            (Other(old_family, old_size), Other(family, size)) => old_family == family && old_size <= size,
            _ => false,
        }
    }
}

/// A column of a [`Shape`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ColumnShape {
    /// A number that the column keeps when it is renamed or moved.
    pub id: usize,
    /// The name.
    pub name: String,
    /// The type.
    pub capacity: Capacity,
    /// Whether the DDL since the earlier shape has written values into the column, such as a default.
    #[serde(skip)]
    pub is_filled: bool,
}

/// The part of a table's definition on which the records of its rows depend.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Shape {
    /// All columns.
    pub columns: Vec<ColumnShape>,
    /// The ids of the key's columns.
    pub key: Vec<usize>,
    /// The names of dropped columns, whose values a sink still has.
    pub dropped: BTreeSet<String>,
}

impl Shape {
    /// Takes over the dropped columns of `old`, and returns why its records are now outdated, if they are.
    pub fn follow(&mut self, old: &Shape, table: &TableId, settings: &Settings) -> Option<String> {
        let mut used_names = old.dropped.clone();
        used_names.extend(old.columns.iter().map(|column| column.name.clone()));
        let key = self.record_key(table, settings);
        let mut causes = Vec::new();
        if key != old.record_key(table, settings) {
            causes.push("its key has changed".to_owned());
        }
        for ColumnShape { id, name, capacity, is_filled } in &self.columns {
            let was_used = used_names.remove(name);
            if !key.contains(id) && !settings.includes_column(table, name) {
                continue;
            }
            causes.push(match old.columns.iter().find(|column| column.id == *id) {
                Some(old) if old.name != *name => format!("the column {} was renamed to {name}", old.name),
                Some(old) if !capacity.holds(&old.capacity) => {
                    format!("the new type of {name} does not hold all values of the old one")
                }
                _ if *is_filled => format!("ALTER TABLE has written values into {name}"),
                None if was_used => format!("the column {name} was dropped and added again"),
                _ => continue,
            });
        }
        self.dropped = used_names;
        (!causes.is_empty()).then(|| crate::listing(&causes))
    }

    /// Refuses a column that was hidden in `old`, and is visible under its new name.
    pub fn check_renames(&self, old: &Shape, table: &TableId, settings: &Settings) -> Result<()> {
        for column in &self.columns {
            if let Some(old) = old.columns.iter().find(|old| old.id == column.id && old.name != column.name) {
                settings.check_renamed_column(table, &old.name, &column.name)?;
            }
        }
        Ok(())
    }

    /// The names of the key's columns.
    pub fn key_names(&self) -> Vec<String> {
        let key = self.columns.iter().filter(|column| self.key.contains(&column.id));
        key.map(|column| column.name.clone()).collect()
    }

    fn record_key(&self, table: &TableId, settings: &Settings) -> Vec<usize> {
        let custom = self.columns.iter().filter(|column| settings.is_custom_key(table, &column.name));
        let mut ids: Vec<usize> = custom.map(|column| column.id).collect();
        ids.sort_unstable();
        if ids.is_empty() { self.key.clone() } else { ids }
    }
}
