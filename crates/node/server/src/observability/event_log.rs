//! The cluster events that this node has reported since its start: a count of each kind for the metrics, and the latest
//! events for clients. The bound is per kind, so that a flood of one kind does not displace the event that explains it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actor::cluster_event::{ClusterEvent, EventKind};
pub use actor::cluster_event::{RecentEvent, RecentEvents};

const KEPT_PER_KIND_MAX: usize = 50;
/// Activity is spread over many topics and groups.
const KEPT_PER_ACTIVITY_MAX: usize = 200;
/// Beyond this, the events of a subject displace only each other, so that a rebalance loop hides no other group.
const KEPT_PER_SUBJECT_MAX: usize = 20;

#[derive(Debug, Default)]
pub struct EventLog(Mutex<BTreeMap<EventKind, OfKind>>);

#[derive(Debug, Default)]
struct OfKind {
    count: u64,
    latest: VecDeque<Arc<RecentEvent>>,
}

impl EventLog {
    pub(crate) fn record(&self, time_ms: i64, event: ClusterEvent) {
        let mut kinds = self.lock();
        let sequence = kinds.values().map(|of_kind| of_kind.count).sum();
        let of_kind = kinds.entry(event.kind).or_default();
        of_kind.count += 1;
        let kept_max = if event.kind.is_activity() { KEPT_PER_ACTIVITY_MAX } else { KEPT_PER_KIND_MAX };
        if of_kind.latest.len() == kept_max {
            let is_alike = |kept: &Arc<RecentEvent>| kept.event.subjects.first() == event.subjects.first();
            let is_crowding =
                of_kind.latest.iter().filter(|kept| is_alike(kept)).count() >= KEPT_PER_SUBJECT_MAX;
            let oldest = if is_crowding { of_kind.latest.iter().position(is_alike) } else { None };
            of_kind.latest.remove(oldest.unwrap_or(0));
        }
        of_kind.latest.push_back(Arc::new(RecentEvent { sequence, time_ms, event }));
    }

    /// The number of events of each kind that has occurred.
    pub(crate) fn counts(&self) -> BTreeMap<EventKind, u64> {
        self.lock().iter().map(|(kind, of_kind)| (*kind, of_kind.count)).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<EventKind, OfKind>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RecentEvents for EventLog {
    fn recent(&self) -> Vec<Arc<RecentEvent>> {
        let mut all: Vec<_> =
            self.lock().values().flat_map(|of_kind| of_kind.latest.iter().cloned()).collect();
        all.sort_by_key(|event| std::cmp::Reverse(event.sequence));
        all
    }
}

#[cfg(test)]
mod tests {
    use actor::cluster_event::Subject;

    use super::*;

    #[test]
    fn a_rebalance_loop_displaces_no_other_group() {
        let log = EventLog::default();
        for group in std::iter::once("quiet").chain(["looping"; 1000]) {
            let subjects = vec![Subject::Group(group.to_owned())];
            log.record(0, ClusterEvent::new(EventKind::MemberLeft, group.to_owned(), subjects));
        }
        let kept = log.recent();
        assert_eq!(kept.len(), KEPT_PER_ACTIVITY_MAX);
        assert_eq!((kept[0].sequence, &*kept[kept.len() - 1].event.text), (1000, "quiet"));
    }

    #[test]
    fn a_flood_is_counted_and_displaces_only_its_own_kind() {
        let log = EventLog::default();
        log.record(9000, ClusterEvent::new(EventKind::BrokerFenced, "cause".into(), Vec::new()));
        for at in 0..1000 {
            log.record(at, ClusterEvent::new(EventKind::IsrShrunk, at.to_string(), Vec::new()));
        }
        let texts: Vec<String> = log.recent().into_iter().map(|kept| kept.event.text.clone()).collect();
        assert_eq!((texts.len(), &*texts[0], &*texts[49], &*texts[50]), (51, "999", "950", "cause"));
        assert_eq!(log.counts(), [(EventKind::BrokerFenced, 1), (EventKind::IsrShrunk, 1000)].into());
    }

    #[test]
    fn the_manual_lists_every_kind() {
        let manual = include_str!("../../../../../docs/reference/events.md");
        for kind in EventKind::ALL {
            assert!(manual.contains(&format!("`{}`", kind.name())), "{kind:?}");
        }
    }
}
