//! Invariant: CreateTopics fails for lack of brokers only if there really are too few usable brokers. A broker that is
//! down can still be assigned replicas. A broker cannot be assigned replicas if it is shutting down or being drained, or if
//! all its log directories are cordoned. In addition, at least one of the usable brokers must be able to become the leader.

use std::collections::BTreeSet;

use metadata::image::MetadataImage;

use super::balancing::is_leaving;

#[derive(Default)]
pub struct Placement {
    /// The history of how many brokers can be assigned replicas, as (time of change, new count), oldest first.
    counts: Vec<(u64, usize)>,
    /// The ids of those brokers after the last step.
    usable: BTreeSet<i32>,
}

impl Placement {
    /// Records the state on which the active controller bases its decisions. This is called after each step of the
    /// controller, because the nodes do not see every intermediate state.
    pub fn update(&mut self, now: u64, image: &MetadataImage) {
        let brokers = || image.cluster.brokers.values();
        let is_stopping = |fenced: bool, leaves: bool| leaves && !fenced;
        let open = || {
            brokers().filter(|broker| {
                !is_stopping(broker.fenced, broker.in_controlled_shutdown)
                    && !broker.is_wholly_cordoned()
                    && !is_leaving(image, broker.id)
            })
        };
        let can_lead = open().any(|broker| !broker.fenced);
        let usable = if can_lead { open().map(|broker| broker.id).collect() } else { BTreeSet::new() };
        // One step can decide several requests, so a broker may have left before another one came.
        self.changed(now, usable.intersection(&self.usable).count());
        self.changed(now, usable.len());
        self.usable = usable;
    }

    fn changed(&mut self, now: u64, count: usize) {
        if self.counts.last().is_none_or(|(_, before)| *before != count) {
            self.counts.push((now, count));
        }
    }

    /// Checks that it was right to refuse a topic with `wanted` replicas for lack of brokers. The request was sent at
    /// `asked_at` and has just been refused.
    pub fn refused(&self, asked_at: u64, wanted: i16) -> Result<(), String> {
        let since = self.counts.partition_point(|(at, _)| *at <= asked_at).saturating_sub(1);
        let least = self.counts[since..].iter().map(|(_, count)| *count).min().unwrap_or(0);
        match usize::try_from(wanted).is_ok_and(|wanted| wanted <= least) {
            true => Err(format!(
                "a topic with {wanted} replicas is refused although {least} brokers can get them"
            )),
            false => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_is_refused_only_if_there_were_too_few_brokers() {
        let mut placement = Placement::default();
        assert!(placement.refused(0, 1).is_ok());
        for (at, count) in [(10, 1), (20, 3), (30, 3), (40, 2), (50, 3)] {
            placement.changed(at, count);
        }
        for (asked_at, wanted, holds) in [
            (5, 3, true),
            (15, 2, true),
            (15, 1, false),
            (25, 3, true),
            (25, 2, false),
            (45, 3, true),
            (55, 3, false),
        ] {
            assert_eq!(placement.refused(asked_at, wanted).is_ok(), holds, "{asked_at} {wanted}");
        }
    }
}
