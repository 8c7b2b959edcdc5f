//! Even bytes on the brokers. A heavy broker exchanges a large replica for a small one, so the numbers of replicas stay
//! even. Sizes drift, so only a clear difference is worth copying for.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::placement::Placement;
use crate::Reason;

const GAP_BYTES_MIN: u64 = 256 << 20;
/// A heavy broker tries this many of the lightest ones, and as many in its own rack.
const PARTNERS: usize = 3;
/// A large replica is compared with this many small ones of its topic, and as many of any topic.
const TRIES: usize = 8;

/// The difference that is left alone between two brokers or directories: a fifth of the mean.
pub fn tolerance(bytes: impl ExactSizeIterator<Item = u64>) -> u64 {
    let count = bytes.len().max(1) as u64;
    (bytes.fold(0, u64::saturating_add) / count / 5).max(GAP_BYTES_MIN)
}

pub fn even_out(placement: &mut Placement<'_>) {
    let tolerance = tolerance(placement.balancing.iter().map(|broker| placement.brokers[*broker].bytes));
    let mut order = placement.balancing.clone();
    order.sort_by_key(|broker| placement.brokers[*broker].bytes);
    let mut lists = None;
    for heavy in order.clone().into_iter().rev() {
        order.sort_by_key(|broker| placement.brokers[*broker].bytes);
        let rack = placement.brokers[heavy].rack;
        let neighbours = order.iter().filter(|light| placement.brokers[**light].rack == rack).take(PARTNERS);
        for light in Vec::from_iter(order.iter().take(PARTNERS).chain(neighbours).copied()) {
            if gap(placement, heavy, light) > tolerance {
                let lists = lists.get_or_insert_with(|| placement.free_partitions());
                exchange(placement, lists, (heavy, light), tolerance);
            }
        }
    }
}

fn gap(placement: &Placement<'_>, heavy: usize, light: usize) -> u64 {
    placement.brokers[heavy].bytes.saturating_sub(placement.brokers[light].bytes)
}

/// Exchanges replicas until the gap is half the tolerance.
fn exchange(placement: &mut Placement<'_>, lists: &mut [Vec<usize>], pair: (usize, usize), tolerance: u64) {
    let (heavy, light) = pair;
    let movable = |from: usize, to: usize| {
        let present = lists[from].iter().copied().filter(|at| placement.replicas[*at].contains(&from));
        Vec::from_iter(present.filter(|at| placement.may_move(*at, from, to)))
    };
    let mut large = movable(heavy, light);
    let mut small = movable(light, heavy);
    large.sort_by_key(|at| (Reverse(placement.partition(*at).bytes), *at));
    small.sort_by_key(|at| (Reverse(placement.partition(*at).bytes), *at));
    let mut by_topic: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for at in &small {
        by_topic.entry(placement.topic_of[*at]).or_default().push(*at);
    }
    small.retain(|at| placement.topic_count(*at, light) > placement.topic_count(*at, heavy));
    for at in large {
        if gap(placement, heavy, light) <= tolerance / 2 {
            return;
        }
        let mut partner = None;
        for list in by_topic.get_mut(&placement.topic_of[at]).into_iter().chain([&mut small]) {
            // The smallest ones are at the end, where earlier exchanges have taken some.
            while list.pop_if(|other| !placement.replicas[*other].contains(&light)).is_some() {}
            let mut tried = list.iter().rev().take(TRIES).copied();
            partner =
                partner.or_else(|| tried.find(|other| is_useful(placement, (at, *other), pair, tolerance)));
        }
        if let Some(other) = partner {
            placement.replace(at, heavy, light, Reason::EvenBytes);
            placement.replace(other, light, heavy, Reason::EvenBytes);
            lists[light].push(at);
            lists[heavy].push(other);
        }
    }
}

/// Whether the exchange narrows the gap, copies at most three times what it gains, and harms no earlier goal.
fn is_useful(
    placement: &Placement<'_>,
    partitions: (usize, usize),
    pair: (usize, usize),
    tolerance: u64,
) -> bool {
    let (large, small) = partitions;
    let (heavy, light) = pair;
    let gain = placement.partition(large).bytes.saturating_sub(placement.partition(small).bytes);
    let has_surplus = |at, from, to| placement.topic_count(at, from) > placement.topic_count(at, to);
    let keeps_topics = placement.topic_of[large] == placement.topic_of[small]
        || (has_surplus(large, heavy, light) && has_surplus(small, light, heavy));
    gain > 0
        && gain >= placement.partition(small).bytes
        && gain <= gap(placement, heavy, light) - tolerance / 2
        && keeps_topics
        && placement.replicas[large].contains(&heavy)
        && placement.replicas[small].contains(&light)
        && placement.may_move(large, heavy, light)
        && placement.may_move(small, light, heavy)
}
