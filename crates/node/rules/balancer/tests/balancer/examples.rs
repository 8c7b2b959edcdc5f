//! One small cluster for each goal.

use balancer::{Cluster, Goals, Mobility, Plan, Reason, Role, Shortage, plan};

use crate::clusters::*;

const REQUIRED: Goals = Goals { even_replicas: false, ..Goals::BALANCE };

fn reasons(plan: &Plan) -> Vec<Reason> {
    let mut reasons = Vec::from_iter(plan.moves.iter().map(|one| one.reason));
    reasons.dedup();
    reasons
}

fn with_racks(mut cluster: Cluster, racks: &str) -> Cluster {
    for (broker, rack) in cluster.brokers.iter_mut().zip(racks.chars()) {
        broker.rack = Some(rack.to_string());
    }
    cluster
}

#[test]
fn three_brokers_become_six_and_three_again_with_the_fewest_copies() {
    let three = cluster(6, 3, &[50, 50, 12, 7, 1, 1, 1, 1, 1], 3);
    let growth = plan(&three, Goals::BALANCE);
    let mut six = after(&three, &growth);
    assert_eq!(replicas(&six), [62; 6]);
    assert_eq!(topic_replicas(&six, 0), [25; 6]);
    assert!(spread(&leaders(&six)) <= 1);
    assert_eq!(growth.bytes(), 3 * 62 * GIB);
    for broker in &mut six.brokers[3..] {
        broker.role = Role::Drains;
    }
    let shrinking = plan(&six, REQUIRED);
    let three = after(&six, &shrinking);
    assert_eq!(replicas(&three), [124, 124, 124, 0, 0, 0]);
    assert!(spread(&leaders(&three)[..3]) <= 1);
    assert_eq!(shrinking.bytes(), 3 * 62 * GIB);
}

#[test]
fn a_drain_alone_copies_nothing_else() {
    let mut before = cluster(6, 4, &[24], 2);
    before.brokers[0].role = Role::Drains;
    let plan = plan(&before, Goals { even_leaders: false, ..REQUIRED });
    assert_eq!(reasons(&plan), [Reason::Drain]);
    assert_eq!(replicas(&after(&before, &plan)), [0, 12, 12, 12, 6, 6]);
}

#[test]
fn a_drain_names_what_prevents_it() {
    let check = |mut cluster: Cluster, expected: Shortage| {
        cluster.brokers[0].role = Role::Drains;
        let plan = plan(&cluster, REQUIRED);
        let found = Vec::from_iter(plan.obstacles.iter().map(|one| (one.shortage, one.replicas)));
        assert_eq!(found, [(expected, 6)]);
        assert_eq!(plan.bytes(), 0);
    };
    check(cluster(3, 3, &[6], 3), Shortage::Brokers);
    check(with_racks(cluster(4, 3, &[6], 3), "abcc"), Shortage::Racks);
    let mut full = cluster(4, 3, &[6], 3);
    full.brokers[3].directories = vec![disk(100, 5)];
    check(full, Shortage::DiskSpace);
}

#[test]
fn a_rack_is_given_up_only_on_request() {
    let mut before = with_racks(cluster(4, 3, &[6], 3), "abcc");
    before.brokers[0].role = Role::Drains;
    let plan = plan(&before, Goals { may_lose_racks: true, ..REQUIRED });
    assert_eq!(replicas(&after(&before, &plan)), [0, 6, 6, 6]);
}

#[test]
fn the_replication_factor_changes_evenly_and_across_racks() {
    for (from, to, expected) in [(1, 3, 6), (3, 2, 4), (2, 1, 2)] {
        let mut before = with_racks(cluster(6, 6, &[12], from), "abcabc");
        for partition in &mut before.partitions {
            partition.replication_factor = to;
        }
        let plan = plan(&before, REQUIRED);
        let after = after(&before, &plan);
        assert_eq!(replicas(&after), [expected; 6]);
        assert_eq!(plan.bytes(), 12 * to.saturating_sub(from) as u64 * GIB);
        assert!(after.partitions.iter().all(|one| racks(&after, &one.replicas) == to));
    }
}

#[test]
fn a_new_rack_gets_a_replica_of_every_partition() {
    let before = with_racks(cluster(5, 4, &[8], 3), "aabbc");
    let plan = plan(&before, Goals::BALANCE);
    assert_eq!(reasons(&plan), [Reason::Racks]);
    assert_eq!(replicas(&after(&before, &plan)), [4, 4, 4, 4, 8]);
}

#[test]
fn a_full_disk_counts_more_than_even_replicas() {
    let mut before = cluster(3, 3, &[30], 1);
    before.brokers[0].directories = vec![disk(20, 1)];
    let plan = plan(&before, Goals::BALANCE);
    assert_eq!(reasons(&plan), [Reason::DiskCapacity]);
    assert_eq!(replicas(&after(&before, &plan)), [8, 11, 11]);
}

#[test]
fn large_replicas_are_exchanged_for_small_ones() {
    let mut before = cluster(2, 2, &[8], 1);
    for partition in before.partitions.iter_mut().step_by(2) {
        partition.bytes = 10 * GIB;
    }
    let plan = plan(&before, Goals::BALANCE);
    assert_eq!(reasons(&plan), [Reason::EvenBytes]);
    assert_eq!(bytes(&after(&before, &plan)), [22 * GIB; 2]);
}

#[test]
fn a_leadership_passes_along_a_chain_of_brokers() {
    let mut before = cluster(3, 3, &[3], 2);
    for (partition, replicas) in before.partitions.iter_mut().zip([[1, 2], [1, 2], [2, 3]]) {
        partition.replicas = replicas.to_vec();
    }
    let plan = plan(&before, REQUIRED);
    assert_eq!(reasons(&plan), [Reason::EvenLeaders]);
    assert_eq!(leaders(&after(&before, &plan)), [1, 1, 1]);
}

#[test]
fn pinned_replicas_leave_only_a_broker_that_an_operator_drains() {
    for (role, moves) in [(Role::Balances, 0), (Role::Gone, 0), (Role::Drains, 4)] {
        let mut before = cluster(4, 1, &[4], 1);
        before.brokers[0].role = role;
        for partition in &mut before.partitions {
            partition.mobility = Mobility::Pinned;
        }
        assert_eq!(plan(&before, Goals::BALANCE).moves.len(), moves, "{role:?}");
    }
}

#[test]
fn a_new_directory_gets_its_share_unless_it_is_cordoned_or_full() {
    for (free_gib, is_cordoned, moves) in [(100, false, 4), (100, true, 0), (17, false, 2)] {
        let mut before = cluster(1, 1, &[8], 1);
        before.brokers[0].directories = vec![disk(100, 92), disk(100, free_gib)];
        before.brokers[0].directories[0].partitions = (0..8).collect();
        before.brokers[0].directories[1].is_cordoned = is_cordoned;
        let plan = plan(&before, Goals::BALANCE);
        assert_eq!(plan.directory_moves.len(), moves);
        assert!(plan.directory_moves.iter().all(|one| one.directory == 1 && one.reason == Reason::EvenBytes));
    }
}

#[test]
fn a_plan_says_what_full_disks_leave_uneven() {
    for (free_gib, copies, left) in [(100, 6, None), (19, 4, Some(2)), (10, 0, Some(6))] {
        let mut before = cluster(2, 1, &[12], 1);
        before.brokers[1].directories = vec![disk(100, free_gib)];
        let plan = plan(&before, Goals::BALANCE);
        assert_eq!((plan.moves.len(), plan.left_uneven.map(|one| one.replicas)), (copies, left));
    }
}
