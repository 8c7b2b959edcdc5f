//! Counts what a run has exercised: faults, requests, errors and state transitions. The simulator fails if fewer than
//! half of its seeds achieve enough coverage.

use std::collections::BTreeMap;

#[derive(Clone, Debug, Default)]
pub struct Coverage {
    /// Event counts, keyed by category and name. For example, killing a node is counted under (`fault`, `Kill`).
    counts: BTreeMap<(&'static str, String), u64>,
    pub acknowledged_records: u64,
    pub crashes: u64,
    /// The number of partition leader changes.
    pub leader_changes: u64,
    /// Whether the run has several nodes, in which case more coverage is required.
    pub is_cluster: bool,
}

impl Coverage {
    pub fn count(&mut self, group: &'static str, name: impl Into<String>) {
        *self.counts.entry((group, name.into())).or_default() += 1;
    }

    pub fn add(&mut self, other: &Coverage) {
        for (key, count) in &other.counts {
            *self.counts.entry(key.clone()).or_default() += count;
        }
        self.acknowledged_records += other.acknowledged_records;
        self.crashes += other.crashes;
        self.leader_changes += other.leader_changes;
    }

    /// The number of distinct events counted in the category `group`.
    pub fn kinds(&self, group: &str) -> usize {
        self.counts.keys().filter(|(of, _)| *of == group).count()
    }

    /// Whether the run had enough coverage. A single-node run needs some acknowledged records, a crash and two kinds of
    /// fault. A multi-node run needs 1,000 acknowledged records, a leader change and three kinds of fault.
    pub fn is_enough(&self) -> bool {
        if self.is_cluster {
            return self.acknowledged_records >= 1000 && self.leader_changes > 0 && self.kinds("fault") >= 3;
        }
        self.acknowledged_records > 0 && self.crashes > 0 && self.kinds("fault") >= 2
    }

    /// Formats the counters as one line per category, listing each event's name and count.
    pub fn lines(&self) -> Vec<String> {
        let mut groups: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for ((group, name), count) in &self.counts {
            groups.entry(group).or_default().push(format!("{name} {count}"));
        }
        groups.into_iter().map(|(group, names)| format!("{group}: {}", names.join(", "))).collect()
    }
}
