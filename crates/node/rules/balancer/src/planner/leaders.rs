//! Even preferred leaders, by the order of the replicas, which copies nothing. Two brokers may share no partition, so
//! a leadership can pass along a chain of brokers, each of which gains one and loses one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

use super::placement::Placement;
use crate::Role;

/// For each broker, the partitions that it leads, by the other brokers that could lead them. Entries may be outdated.
type Handovers = Vec<BTreeMap<usize, Vec<usize>>>;

struct Leaders {
    counts: Vec<usize>,
    handovers: Handovers,
}

pub fn even_out(placement: &mut Placement<'_>) {
    // A cluster that is even in total stays as it is. Otherwise the two steps could undo each other in every plan.
    if placement.steps == 0 && !Leaders::new(placement).can_improve(placement) {
        return;
    }
    even_out_topics(placement);
    let mut leaders = Leaders::new(placement);
    let mut is_stuck = vec![false; placement.brokers.len()];
    while let Some(from) =
        (0..is_stuck.len()).filter(|at| !is_stuck[*at]).max_by_key(|at| leaders.counts[*at])
    {
        match leaders.chain(placement, from) {
            Some(chain) => leaders.hand_over(placement, from, &chain),
            None => is_stuck[from] = true,
        }
    }
}

fn may_lead(placement: &Placement<'_>, broker: usize) -> bool {
    matches!(placement.brokers[broker].role, Role::Balances | Role::Keeps)
}

fn count(placement: &Placement<'_>) -> Vec<usize> {
    let mut counts = vec![0; placement.brokers.len()];
    for leader in placement.replicas.iter().filter_map(|replicas| replicas.first()) {
        counts[*leader] += 1;
    }
    counts
}

/// Spreads the leaders of each topic as far as single changes can.
fn even_out_topics(placement: &mut Placement<'_>) {
    let mut counts = vec![0usize; placement.brokers.len()];
    for topic in 0..placement.topics.len() {
        let partitions = placement.topics[topic].partitions.clone();
        let leaders = |placement: &Placement<'_>| {
            Vec::from_iter(
                placement.replicas[partitions.clone()].iter().filter_map(|list| list.first().copied()),
            )
        };
        for leader in leaders(placement) {
            counts[leader] += 1;
        }
        let mut has_changed = true;
        while std::mem::take(&mut has_changed) {
            for at in partitions.clone() {
                let Some((&from, others)) = placement.replicas[at].split_first() else { continue };
                let others = others.iter().copied().filter(|to| may_lead(placement, *to));
                let Some(to) = others.min_by_key(|to| counts[*to]) else { continue };
                if counts[from] >= counts[to] + 2 && placement.is_free(at) {
                    placement.lead(at, to);
                    counts[from] -= 1;
                    counts[to] += 1;
                    has_changed = true;
                }
            }
        }
        for leader in leaders(placement) {
            counts[leader] = 0;
        }
    }
}

impl Leaders {
    fn new(placement: &Placement<'_>) -> Leaders {
        let counts = count(placement);
        let mut leaders = Leaders { handovers: vec![BTreeMap::new(); counts.len()], counts };
        // The last entries are used first. They are the partitions that move anyway, and among those the ones with
        // high indexes, so that no small topic takes all the changes.
        let mut order = Vec::from_iter((0..placement.replicas.len()).filter(|at| placement.is_free(*at)));
        order.sort_by_cached_key(|at| {
            (placement.has_changed(*at), at - placement.topics[placement.topic_of[*at]].partitions.start)
        });
        for at in order {
            leaders.offer(placement, at);
        }
        leaders
    }

    fn offer(&mut self, placement: &Placement<'_>, at: usize) {
        let Some((leader, others)) = placement.replicas[at].split_first() else { return };
        for other in others.iter().filter(|other| may_lead(placement, **other)) {
            self.handovers[*leader].entry(*other).or_default().push(at);
        }
    }

    fn can_improve(mut self, placement: &Placement<'_>) -> bool {
        (0..self.counts.len()).any(|from| self.chain(placement, from).is_some())
    }

    /// The shortest chain to a broker that leads at least two partitions fewer: each partition with its new leader,
    /// from the end of the chain to its start.
    fn chain(&mut self, placement: &Placement<'_>, from: usize) -> Option<Vec<(usize, usize)>> {
        let wanted = self.counts[from].checked_sub(2)?;
        if !(0..self.counts.len()).any(|to| self.counts[to] <= wanted && may_lead(placement, to)) {
            return None;
        }
        let mut reached = vec![None; self.counts.len()];
        let mut queue = VecDeque::from([from]);
        while let Some(broker) = queue.pop_front() {
            let mut end = None;
            for (&to, partitions) in &mut self.handovers[broker] {
                while partitions.pop_if(|at| placement.replicas[*at].first() != Some(&broker)).is_some() {}
                let Some(&at) = partitions.last().filter(|_| to != from && reached[to].is_none()) else {
                    continue;
                };
                reached[to] = Some((broker, at));
                queue.push_back(to);
                end = end.max(Some((Reverse(self.counts[to]), to)));
            }
            let Some((_, mut to)) = end.filter(|(count, _)| count.0 <= wanted) else { continue };
            let mut chain = Vec::new();
            while let Some((previous, at)) = reached[to] {
                chain.push((at, to));
                to = previous;
            }
            return Some(chain);
        }
        None
    }

    fn hand_over(&mut self, placement: &mut Placement<'_>, from: usize, chain: &[(usize, usize)]) {
        for &(at, to) in chain {
            placement.lead(at, to);
            self.offer(placement, at);
        }
        if let Some((_, end)) = chain.first() {
            self.counts[from] -= 1;
            self.counts[*end] += 1;
        }
    }
}
