//! Makes a plan. Each goal improves a copy of the placement, and no step makes an earlier goal worse, so planning
//! ends. The goals run until none changes anything, so a plan for the resulting cluster moves no replica between
//! brokers. The plan is the difference between the first and the last placement: a partition moves only once.

mod bytes;
mod counts;
mod directories;
mod leaders;
mod placement;
mod required;
mod safety;

use crate::{Cluster, Goals, Obstacle, Plan, Reason, Shortage};
pub use bytes::tolerance;
use placement::{Placement, UNLIMITED_SPACE};

pub fn plan(cluster: &Cluster, goals: Goals) -> Plan {
    let mut placement = Placement::new(cluster, goals);
    let mut obstacles = required::place(&mut placement);
    loop {
        let steps = placement.steps;
        if goals.even_replicas {
            safety::spread_over_racks(&mut placement);
            safety::relieve_disks(&mut placement);
        }
        // A replica that has to be copied anyway can go elsewhere at no cost.
        counts::even_out(&mut placement, counts::Candidates::New);
        if goals.even_replicas {
            counts::even_out(&mut placement, counts::Candidates::All);
            bytes::even_out(&mut placement);
        }
        // These moves may have made room for a replica that had no place.
        if !obstacles.is_empty() {
            obstacles = required::place(&mut placement);
        }
        if placement.steps == steps {
            break;
        }
    }
    if goals.even_leaders {
        leaders::even_out(&mut placement);
    }
    let directory_moves = if goals.even_replicas { directories::even_out(&placement) } else { Vec::new() };
    let moves = placement.moves();
    Plan { moves, directory_moves, obstacles, left_uneven: left_uneven(placement) }
}

/// Continues the plan as if all disks had room. Whatever moves then was held back by them.
fn left_uneven(mut placement: Placement<'_>) -> Option<Obstacle> {
    let largest = placement.cluster.partitions.iter().map(|partition| partition.bytes).max()?;
    let is_tight = |broker: &usize| placement.brokers[*broker].space < largest.into();
    if !placement.goals.even_replicas || !placement.balancing.iter().any(is_tight) {
        return None;
    }
    let planned = placement.replicas.clone();
    for broker in &mut placement.brokers {
        broker.space = UNLIMITED_SPACE;
    }
    safety::spread_over_racks(&mut placement);
    counts::even_out(&mut placement, counts::Candidates::All);
    let added =
        |at: usize| placement.replicas[at].iter().filter(|broker| !planned[at].contains(broker)).count();
    let example = (0..planned.len()).find(|at| added(*at) > 0)?;
    let replicas = (0..planned.len()).map(added).sum();
    Some(Obstacle { reason: Reason::EvenReplicas, shortage: Shortage::DiskSpace, replicas, example })
}
