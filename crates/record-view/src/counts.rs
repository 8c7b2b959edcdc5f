//! Counts records, in total and by the values of one field. Past the limits a count fails, so it is never approximate.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::decode::Decoder;
use crate::field::{Field, Fields};
use crate::record::Record;

const GROUPS_MAX: usize = 10_000;
/// The values of all groups together.
const BYTES_MAX: usize = 4 << 20;

enum Grouping {
    Topic,
    Partition,
    Field(Field),
}

#[derive(Default)]
pub struct Counts {
    grouping: Option<Grouping>,
    total: u64,
    groups: BTreeMap<String, u64>,
    bytes: usize,
}

impl Counts {
    /// `group_by` is a [`Field`], `_topic` or `_partition`.
    pub fn new(group_by: Option<&str>) -> Result<Counts, String> {
        let grouping = match group_by {
            None => None,
            Some("_topic") => Some(Grouping::Topic),
            Some("_partition") => Some(Grouping::Partition),
            Some(field) => Some(Grouping::Field(Field::parse(field)?)),
        };
        Ok(Counts { grouping, ..Counts::default() })
    }

    pub fn add(&mut self, record: Record<'_>, decoder: &Decoder) -> Result<(), String> {
        self.total += 1;
        let value = match &self.grouping {
            None => return Ok(()),
            Some(Grouping::Topic) => serde_json::json!(decoder.topic()).to_string(),
            Some(Grouping::Partition) => record.partition.to_string(),
            Some(Grouping::Field(field)) => Fields::new(record, decoder).json(field),
        };
        if let Some(count) = self.groups.get_mut(&value) {
            *count += 1;
            return Ok(());
        }
        self.bytes += value.len();
        if self.groups.len() == GROUPS_MAX || self.bytes > BYTES_MAX {
            return Err(format!(
                "The field has more than {GROUPS_MAX} different values, or they exceed {} MiB. Narrow the search, or \
                 query an export: see docs/recipes/sql-with-duckdb.md.",
                BYTES_MAX >> 20
            ));
        }
        self.groups.insert(value, 1);
        Ok(())
    }

    pub fn total(&self) -> u64 {
        self.total
    }

    /// Each value as JSON with its count, the most frequent first. `None` if the records are not grouped.
    pub fn groups(&self) -> Option<Vec<(&str, u64)>> {
        self.grouping.as_ref()?;
        let mut groups: Vec<_> = self.groups.iter().map(|(value, count)| (value.as_str(), *count)).collect();
        groups.sort_by_key(|(_, count)| Reverse(*count));
        Some(groups)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_group_past_the_limit_is_refused() {
        let decoder = Decoder::new("t", Default::default(), Default::default());
        let mut counts = Counts::new(Some("_partition")).unwrap();
        let mut add = |partition: usize| {
            let mut record = Record::default();
            record.partition = partition as i32;
            counts.add(record, &decoder)
        };
        for partition in (0..GROUPS_MAX).chain([7]) {
            add(partition).unwrap();
        }
        assert!(add(GROUPS_MAX).unwrap_err().contains("more than 10000"));
        assert_eq!(counts.groups().unwrap()[0], ("7", 2));
    }
}
