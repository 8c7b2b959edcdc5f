//! Compares two logs that were compacted independently. A record that only one of them has is harmless if it was aborted,
//! is a tombstone, or has a later record of its key. Any other gives its key a different value in the two logs.
//!
//! It holds about 30 bytes for each such record until a later one replaces it.

use std::collections::{BTreeMap, BTreeSet};

/// The hash of a key, and an offset.
type Entry = (u64, i64);

/// Takes the records and markers of both logs, once each, in the order of their offsets.
#[derive(Default)]
pub struct KeyComparison {
    unexplained: BTreeSet<Entry>,
    /// The records of open transactions, by producer id.
    uncommitted: BTreeMap<i64, Vec<Entry>>,
}

impl KeyComparison {
    /// `is_extra` is true for a record with a value that the other log lacks. `transaction` is its producer's id.
    pub fn on_record(&mut self, key_hash: u64, offset: i64, transaction: Option<i64>, is_extra: bool) {
        let entry = (key_hash, offset);
        if is_extra {
            self.unexplained.insert(entry);
        }
        match transaction {
            Some(producer) => self.uncommitted.entry(producer).or_default().push(entry),
            None => self.replace_earlier(entry),
        }
    }

    pub fn on_marker(&mut self, producer: i64, is_commit: bool) {
        for entry in self.uncommitted.remove(&producer).unwrap_or_default() {
            if is_commit {
                self.replace_earlier(entry);
            } else {
                self.unexplained.remove(&entry);
            }
        }
    }

    fn replace_earlier(&mut self, (key_hash, offset): Entry) {
        while let Some(&earlier) = self.unexplained.range((key_hash, i64::MIN)..(key_hash, offset)).next() {
            self.unexplained.remove(&earlier);
        }
    }

    /// The keys that differ so far. While there is none, the records that both logs have may be left out.
    pub fn wrong_keys(&self) -> usize {
        self.unexplained.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `a` is a record in both logs, `A` in only one, and `1a` is in a transaction, which `1+` commits and `1-` aborts.
    #[test]
    fn only_a_last_committed_record_counts() {
        for (log, expected) in [
            ("a b", 0),
            ("A a", 0),
            ("a A", 1),
            ("A A B b", 1),
            ("1A 1-", 0),
            ("1A 1+", 1),
            ("1A", 1),
            ("A 1a 1-", 1),
            ("A 1A 1-", 1),
            ("A 1a 2+", 1),
            ("A 1a 1+", 0),
            ("1A a 1+", 0),
            ("1a A 1+", 1),
        ] {
            let mut keys = KeyComparison::default();
            for (offset, word) in (0..).zip(log.split(' ')) {
                let (last, producer) = word.as_bytes().split_last().unwrap();
                let producer = producer.first().map(|id| i64::from(*id));
                match last {
                    b'+' | b'-' => keys.on_marker(producer.unwrap(), *last == b'+'),
                    key => keys.on_record(
                        key.to_ascii_lowercase().into(),
                        offset,
                        producer,
                        key.is_ascii_uppercase(),
                    ),
                }
            }
            assert_eq!(keys.wrong_keys(), expected, "{log}");
        }
    }
}
