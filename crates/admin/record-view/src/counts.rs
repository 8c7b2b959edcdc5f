//! Counts records, in total and by fields and time. Past the limits a count fails, so it is never approximate.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::decode::Decoder;
use crate::field::{Field, Fields};
use crate::record::Record;
use crate::time_range::Buckets;

const GROUPS_MAX: usize = 100_000;
/// The values of all groups together.
const BYTES_MAX: usize = 4 << 20;
/// Each field is one pass over the record.
const FIELDS_MAX: usize = 10;

enum Grouping {
    Topic,
    Partition,
    Field(Field),
}

/// What the records of a group have in common.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Group {
    /// The start of the bucket, in milliseconds since 1970.
    pub time: Option<i64>,
    /// The JSON of each field.
    pub values: Vec<String>,
}

impl Group {
    /// The JSON of one field, or an array for several. `None` without fields.
    pub fn json(&self) -> Option<String> {
        match &self.values[..] {
            [] => None,
            [value] => Some(value.clone()),
            values => Some(format!("[{}]", values.join(","))),
        }
    }
}

pub struct Counts {
    groupings: Vec<Grouping>,
    buckets: Option<Buckets>,
    total: u64,
    groups: BTreeMap<Group, u64>,
    bytes: usize,
}

impl Counts {
    /// Each of `group_by` is a [`Field`], `_topic` or `_partition`.
    pub fn new(group_by: &[&str], buckets: Option<Buckets>) -> Result<Counts, String> {
        if group_by.len() > FIELDS_MAX {
            return Err(format!("A count groups by {FIELDS_MAX} fields at most."));
        }
        let grouping = |name: &&str| match *name {
            "_topic" => Ok(Grouping::Topic),
            "_partition" => Ok(Grouping::Partition),
            field => Field::parse(field).map(Grouping::Field),
        };
        let groupings = group_by.iter().map(grouping).collect::<Result<_, _>>()?;
        Ok(Counts { groupings, buckets, total: 0, groups: BTreeMap::new(), bytes: 0 })
    }

    fn is_grouped(&self) -> bool {
        !self.groupings.is_empty() || self.buckets.is_some()
    }

    pub fn add(&mut self, record: Record<'_>, decoder: &Decoder) -> Result<(), String> {
        self.total += 1;
        if !self.is_grouped() {
            return Ok(());
        }
        let fields = Fields::new(record, decoder);
        let value = |grouping: &Grouping| match grouping {
            Grouping::Topic => serde_json::json!(decoder.topic()).to_string(),
            Grouping::Partition => record.partition.to_string(),
            Grouping::Field(field) => fields.json(field),
        };
        let group = Group {
            time: self.buckets.as_ref().map(|buckets| buckets.start(record.timestamp)),
            values: self.groupings.iter().map(value).collect(),
        };
        if let Some(count) = self.groups.get_mut(&group) {
            *count += 1;
            return Ok(());
        }
        self.bytes += group.values.iter().map(String::len).sum::<usize>();
        if self.groups.len() == GROUPS_MAX || self.bytes > BYTES_MAX {
            return Err(format!(
                "The count has more than {GROUPS_MAX} groups, or their values exceed {} MiB. Narrow the search, take \
                 fewer fields or longer buckets, or query an export: see docs/recipes/sql-with-duckdb.md.",
                BYTES_MAX >> 20
            ));
        }
        self.groups.insert(group, 1);
        Ok(())
    }

    pub fn total(&self) -> u64 {
        self.total
    }

    /// Each group with its count, by time and then the most frequent first. `None` if the records are not grouped.
    pub fn groups(&self) -> Option<Vec<(&Group, u64)>> {
        let mut groups: Vec<_> = self.groups.iter().map(|(group, count)| (group, *count)).collect();
        groups.sort_by_key(|(group, count)| (group.time, Reverse(*count)));
        self.is_grouped().then_some(groups)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_group_past_the_limit_is_refused() {
        let decoder = Decoder::new("t", Default::default(), Default::default());
        let mut counts = Counts::new(&["_partition"], None).unwrap();
        let mut add = |partition: usize| {
            let mut record = Record::default();
            record.partition = partition as i32;
            counts.add(record, &decoder)
        };
        for partition in (0..GROUPS_MAX).chain([7]) {
            add(partition).unwrap();
        }
        assert!(add(GROUPS_MAX).unwrap_err().contains("more than 100000"));
        let (group, count) = counts.groups().unwrap()[0];
        assert_eq!((group.json().unwrap(), count), ("7".to_owned(), 2));
    }
}
