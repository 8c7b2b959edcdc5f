//! Invariant: a group receives every record. A member that takes over a partition must not start beyond the last record
//! that its predecessor received, and no committed offset may be beyond the delivered records.

use std::collections::BTreeMap;

use super::commits::OffsetKey;

#[derive(Default)]
pub struct DeliveredOffsets {
    /// For each group and partition, the offset below which every record has been delivered to some member.
    delivered: BTreeMap<OffsetKey, i64>,
}

impl DeliveredOffsets {
    /// Notes that a group member has received all records from `from` to `to`. Returns a violation if any record before
    /// `from` has not been delivered to a member.
    pub fn delivered(&mut self, place: &OffsetKey, from: i64, to: i64) -> Option<String> {
        let known = self.delivered.entry(place.clone()).or_default();
        if from > *known {
            return Some(format!(
                "{place:?}: a member starts at {from}, but only {known} records were delivered"
            ));
        }
        *known = to.max(*known);
        None
    }

    /// Checks a committed offset that a member has fetched from the coordinator. Returns a violation if it is past the
    /// records delivered to the group. Call it before `commits::check`, which also refuses every such offset, but does not
    /// say that records are skipped.
    pub fn committed(&self, place: &OffsetKey, offset: i64) -> Option<String> {
        let known = self.delivered.get(place).copied().unwrap_or(0);
        (offset > known)
            .then(|| format!("{place:?}: {offset} is committed, but only {known} records were delivered"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_record_is_skipped() {
        let place: OffsetKey = ("g".into(), "t".into(), 0);
        let mut offsets = DeliveredOffsets::default();
        assert_eq!(offsets.delivered(&place, 0, 10), None);
        assert_eq!(offsets.delivered(&place, 4, 8), None, "a second delivery is allowed");
        assert_eq!(offsets.delivered(&place, 10, 12), None);
        assert!(offsets.delivered(&place, 13, 14).is_some());
        assert_eq!(offsets.committed(&place, 12), None);
        assert!(offsets.committed(&place, 13).is_some());
    }
}
