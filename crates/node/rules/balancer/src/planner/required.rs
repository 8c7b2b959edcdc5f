//! The goals that an operator has set: each partition gets its replication factor, and leaves the draining brokers.

use super::placement::Placement;
use crate::{Mobility, Obstacle, Reason, Role, Shortage};

/// Returns what it could not place.
pub fn place(placement: &mut Placement<'_>) -> Vec<Obstacle> {
    let mut obstacles = Vec::new();
    for at in 0..placement.replicas.len() {
        let partition = placement.partition(at);
        if partition.mobility == Mobility::Fixed {
            continue;
        }
        while placement.replicas[at].len() > partition.replication_factor.max(1) {
            drop_replica(placement, at);
        }
        for position in 0..placement.replicas[at].len() {
            let from = placement.replicas[at][position];
            if !must_leave(placement, at, from) {
                continue;
            }
            match destination(placement, at, Some(from)) {
                Ok(to) => placement.replace(at, from, to, Reason::Drain),
                Err(shortage) => note(&mut obstacles, at, Reason::Drain, shortage),
            }
        }
        for _ in placement.replicas[at].len()..partition.replication_factor {
            match destination(placement, at, None) {
                Ok(to) => placement.add(at, to, Reason::ReplicationFactor),
                Err(shortage) => note(&mut obstacles, at, Reason::ReplicationFactor, shortage),
            }
        }
    }
    obstacles
}

fn must_leave(placement: &Placement<'_>, at: usize, broker: usize) -> bool {
    match placement.brokers[broker].role {
        Role::Drains => true,
        Role::Gone => placement.is_free(at),
        Role::Balances | Role::Keeps => false,
    }
}

/// Drops the replica that is worth the least. A broker that takes no replicas may be down.
fn drop_replica(placement: &mut Placement<'_>, at: usize) {
    let burden = |broker: &usize| {
        let load = &placement.brokers[*broker];
        let is_leaving = matches!(load.role, Role::Drains | Role::Gone);
        let rack_count = placement.rack_count(at, *broker, None);
        (is_leaving, rack_count, load.role == Role::Keeps, placement.topic_count(at, *broker), load.replicas)
    };
    if let Some(broker) = placement.replicas[at].iter().copied().max_by_key(burden) {
        placement.remove(at, broker, Reason::ReplicationFactor);
    }
}

/// The best broker for a new replica, which replaces the one on `from`.
fn destination(placement: &Placement<'_>, at: usize, from: Option<usize>) -> Result<usize, Shortage> {
    let mut best = None;
    let mut shortage = Shortage::Brokers;
    for to in placement.others(at) {
        let rack_count = placement.rack_count(at, to, from);
        if rack_count > 0 && from.is_some_and(|from| loses_rack(placement, at, from)) {
            if shortage == Shortage::Brokers {
                shortage = Shortage::Racks;
            }
        } else if !placement.has_space(at, to, Reason::Drain) {
            shortage = Shortage::DiskSpace;
        } else {
            let is_tight = !placement.has_space(at, to, Reason::DiskCapacity);
            let cost =
                (rack_count, is_tight, placement.topic_count(at, to), placement.brokers[to].replicas, to);
            if best.is_none_or(|best| cost < best) {
                best = Some(cost);
            }
        }
    }
    best.map(|(.., to)| to).ok_or(shortage)
}

/// Whether the partition spans fewer racks without this replica, and must not.
fn loses_rack(placement: &Placement<'_>, at: usize, from: usize) -> bool {
    !placement.goals.may_lose_racks
        && placement.brokers[from].has_rack
        && placement.rack_count(at, from, Some(from)) == 0
}

fn note(obstacles: &mut Vec<Obstacle>, at: usize, reason: Reason, shortage: Shortage) {
    match obstacles.iter_mut().find(|one| one.reason == reason && one.shortage == shortage) {
        Some(known) => known.replicas += 1,
        None => obstacles.push(Obstacle { reason, shortage, replicas: 1, example: at }),
    }
}
