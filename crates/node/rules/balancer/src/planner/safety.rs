//! The optional goals that protect data: each partition spans as many racks as it can, and no disk is too full.

use std::cmp::Reverse;

use super::placement::Placement;
use crate::{Reason, Role};

pub fn spread_over_racks(placement: &mut Placement<'_>) {
    if !placement.brokers.iter().any(|broker| broker.has_rack) {
        return;
    }
    for at in 0..placement.replicas.len() {
        while let Some((from, to)) = better_rack(placement, at) {
            placement.replace(at, from, to, Reason::Racks);
        }
    }
}

/// A move from the partition's most crowded rack to one that has at least two replicas fewer.
fn better_rack(placement: &Placement<'_>, at: usize) -> Option<(usize, usize)> {
    if !placement.is_free(at) || placement.is_once_in_each_rack(at) {
        return None;
    }
    let sources =
        placement.replicas[at].iter().filter(|from| placement.brokers[**from].role == Role::Balances);
    let from = *sources.max_by_key(|from| load(placement, at, **from))?;
    let crowd = placement.rack_count(at, from, None);
    let is_emptier = |broker: &usize| placement.rack_count(at, *broker, None) + 1 < crowd;
    if crowd < 2 || !placement.racks.iter().any(is_emptier) {
        return None;
    }
    let targets = placement.others(at).filter(is_emptier);
    let targets = targets.filter(|to| placement.has_space(at, *to, Reason::Racks));
    Some((from, targets.min_by_key(|to| load(placement, at, *to))?))
}

fn load(placement: &Placement<'_>, at: usize, broker: usize) -> (usize, usize, usize) {
    let rack_count = placement.rack_count(at, broker, None);
    (rack_count, placement.topic_count(at, broker), placement.brokers[broker].replicas)
}

/// Moves replicas away from each broker whose disks are too full. Large ones go first, because few moves then suffice.
pub fn relieve_disks(placement: &mut Placement<'_>) {
    let full =
        Vec::from_iter(placement.balancing.iter().copied().filter(|at| placement.brokers[*at].space < 0));
    if full.is_empty() || full.len() == placement.balancing.len() {
        return;
    }
    let mut lists = placement.free_partitions();
    for from in full {
        lists[from].sort_by_key(|at| Reverse(placement.partition(*at).bytes));
        for &at in &lists[from] {
            if placement.brokers[from].space >= 0 || placement.partition(at).bytes == 0 {
                break;
            }
            let targets = placement.others(at).filter(|to| placement.may_move(at, from, *to));
            if let Some(to) = targets.min_by_key(|to| load(placement, at, *to)) {
                placement.replace(at, from, to, Reason::DiskCapacity);
            }
        }
    }
}
