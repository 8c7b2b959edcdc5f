//! A group gets every record: a member that takes over a partition starts no later than where its predecessor's
//! records ended, and no committed offset is past the delivered records.

use std::collections::BTreeMap;

use super::commits::OffsetKey;

#[derive(Default)]
pub struct Deliveries {
    /// All records below this offset were delivered to some member.
    delivered: BTreeMap<OffsetKey, i64>,
}

impl Deliveries {
    /// A member has got all records from `from` to `to`. Returns a violation if records before `from` were not
    /// delivered to any member.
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

    /// A member has got this committed offset from the coordinator. Returns a violation if the offset is past the
    /// delivered records.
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
        let mut deliveries = Deliveries::default();
        assert_eq!(deliveries.delivered(&place, 0, 10), None);
        assert_eq!(deliveries.delivered(&place, 4, 8), None, "a second delivery is allowed");
        assert_eq!(deliveries.delivered(&place, 10, 12), None);
        assert!(deliveries.delivered(&place, 13, 14).is_some());
        assert_eq!(deliveries.committed(&place, 12), None);
        assert!(deliveries.committed(&place, 13).is_some());
    }
}
