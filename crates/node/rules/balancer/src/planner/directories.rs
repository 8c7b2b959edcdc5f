//! Even bytes in the log directories of each broker, and no directory that is too full. A broker chooses the directory
//! of a new replica by itself, so a broker that gains or loses replicas in this plan waits for the next one.

use std::cmp::Reverse;

use super::bytes::tolerance;
use super::placement::{Placement, space_below};
use crate::{Broker, DirectoryMove, Reason, Role};

struct Load {
    position: usize,
    bytes: u64,
    space: i128,
    /// The partitions that may move, with the largest first.
    movable: Vec<usize>,
}

pub fn even_out(placement: &Placement<'_>) -> Vec<DirectoryMove> {
    let mut moves = Vec::new();
    let brokers = &placement.cluster.brokers;
    if brokers.iter().all(|broker| broker.directories.len() < 2) {
        return moves;
    }
    let changing = changing_brokers(placement);
    for (position, broker) in brokers.iter().enumerate() {
        if broker.role != Role::Balances || changing[position] {
            continue;
        }
        let mut loads = loads(placement, broker);
        let tolerance = tolerance(loads.iter().map(|load| load.bytes));
        while let Some((from, to, index, reason)) = next_move(placement, &loads, tolerance) {
            let at = loads[from].movable.remove(index);
            let bytes = placement.partition(at).bytes;
            loads[from].bytes = loads[from].bytes.saturating_sub(bytes);
            loads[from].space += i128::from(bytes);
            loads[to].bytes = loads[to].bytes.saturating_add(bytes);
            loads[to].space -= i128::from(bytes);
            let directory = loads[to].position;
            moves.push(DirectoryMove { partition: at, broker: broker.id, directory, bytes, reason });
        }
    }
    moves
}

fn changing_brokers(placement: &Placement<'_>) -> Vec<bool> {
    let mut changing = vec![false; placement.brokers.len()];
    for at in (0..placement.replicas.len()).filter(|at| placement.has_changed(*at)) {
        for (broker, changes) in changing.iter_mut().enumerate() {
            *changes |= placement.replicas[at].contains(&broker) == placement.is_new(at, broker);
        }
    }
    changing
}

fn loads(placement: &Placement<'_>, broker: &Broker) -> Vec<Load> {
    let mut loads = Vec::new();
    for (position, directory) in broker.directories.iter().enumerate().filter(|(_, one)| !one.is_cordoned) {
        let bytes = |at: &usize| placement.partition(*at).bytes;
        let mut movable = directory.partitions.clone();
        movable.retain(|at| placement.is_free(*at) && bytes(at) > 0);
        movable.sort_by_key(|at| Reverse(bytes(at)));
        let space = match directory.capacity_bytes {
            0 => i128::from(u64::MAX),
            _ => space_below(directory, placement.goals.disk_percent_max),
        };
        let bytes = directory.partitions.iter().map(bytes).fold(0, u64::saturating_add);
        loads.push(Load { position, bytes, space, movable });
    }
    loads
}

/// The positions of two loads, the index of the largest replica that helps, and the reason.
fn next_move(
    placement: &Placement<'_>,
    loads: &[Load],
    tolerance: u64,
) -> Option<(usize, usize, usize, Reason)> {
    let mut order = Vec::from_iter(0..loads.len());
    order.sort_by_key(|at| (loads[*at].space < 0, loads[*at].bytes));
    for &from in order.iter().rev() {
        for &to in order.iter().filter(|to| **to != from) {
            let gap = loads[from].bytes.saturating_sub(loads[to].bytes);
            let (bytes_max, reason) = match loads[from].space {
                ..0 => (loads[to].space, Reason::DiskCapacity),
                _ if gap > tolerance => (loads[to].space.min((gap / 2).into()), Reason::EvenBytes),
                _ => continue,
            };
            let movable = &loads[from].movable;
            let index = movable.partition_point(|at| i128::from(placement.partition(*at).bytes) > bytes_max);
            if index < movable.len() {
                return Some((from, to, index, reason));
            }
        }
    }
    None
}
