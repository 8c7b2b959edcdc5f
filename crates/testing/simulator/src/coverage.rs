//! Counts what a run has exercised: faults, requests, errors and state transitions. The simulator fails if fewer than
//! half of its seeds achieve enough coverage, or if a kind of drill is never completed.

use std::collections::BTreeMap;

use protocol::{ApiKey, ErrorCode};

/// Faults cut many drills short, so fewer attempts prove nothing.
const DRILL_ATTEMPTS_MIN: u64 = 20;

#[derive(Clone, Debug, Default)]
pub struct Coverage {
    /// Event counts by category and name. For example, killing a node is counted under `fault` and `Kill`.
    counts: BTreeMap<&'static str, BTreeMap<String, u64>>,
    /// Counts of the most frequent events, by API, error code and category. They get their names only for the report.
    messages: BTreeMap<(ApiKey, i16, &'static str), u64>,
    pub acknowledged_records: u64,
    pub crashes: u64,
    /// The number of partition leader changes.
    pub leader_changes: u64,
    /// Whether the run has several nodes, in which case more coverage is required.
    pub is_cluster: bool,
}

impl Coverage {
    pub fn count(&mut self, group: &'static str, name: impl AsRef<str>) {
        self.add_count(group, name.as_ref(), 1);
    }

    pub fn count_message(&mut self, group: &'static str, api_key: ApiKey) {
        *self.messages.entry((api_key, 0, group)).or_default() += 1;
    }

    pub fn count_error(&mut self, api_key: ApiKey, code: i16) {
        *self.messages.entry((api_key, code, "error")).or_default() += 1;
    }

    fn add_count(&mut self, group: &'static str, name: &str, more: u64) {
        let counts = self.counts.entry(group).or_default();
        match counts.get_mut(name) {
            Some(count) => *count += more,
            None => _ = counts.insert(name.to_owned(), more),
        }
    }

    pub fn add(&mut self, other: &Coverage) {
        for (group, counts) in &other.counts {
            for (name, count) in counts {
                self.add_count(group, name, *count);
            }
        }
        for (key, count) in &other.messages {
            *self.messages.entry(*key).or_default() += count;
        }
        self.acknowledged_records += other.acknowledged_records;
        self.crashes += other.crashes;
        self.leader_changes += other.leader_changes;
    }

    /// The number of distinct names that `count` has got for the category `group`.
    pub fn kinds(&self, group: &str) -> usize {
        self.counts.get(group).map_or(0, BTreeMap::len)
    }

    /// The kinds of drill that were begun often, and never completed.
    pub fn uncompleted_drills(&self) -> Vec<&str> {
        let has_passed =
            |name: &str| self.counts.get("drill passed").is_some_and(|passed| passed.contains_key(name));
        let begun = self.counts.get("drill begun").into_iter().flatten();
        begun
            .filter(|(name, count)| **count >= DRILL_ATTEMPTS_MIN && !has_passed(name))
            .map(|(name, _)| name.as_str())
            .collect()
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
        let mut named = self.clone();
        for (&(api_key, code, group), &count) in &self.messages {
            let name = match code {
                0 => format!("{api_key:?}"),
                _ => format!("{api_key:?}:{}", ErrorCode::from(code)),
            };
            named.add_count(group, &name, count);
        }
        let line = |(group, counts): (&str, BTreeMap<String, u64>)| {
            let names: Vec<String> = counts.iter().map(|(name, count)| format!("{name} {count}")).collect();
            format!("{group}: {}", names.join(", "))
        };
        named.counts.into_iter().map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drill_that_is_always_abandoned_is_reported() {
        let mut coverage = Coverage::default();
        for (name, count) in [("passes", 50), ("never", 50), ("rare", 2)] {
            coverage.add_count("drill begun", name, count);
        }
        coverage.count("drill passed", "passes");
        assert_eq!(coverage.uncompleted_drills(), ["never"]);
    }
}
