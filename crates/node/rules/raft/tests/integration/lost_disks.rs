//! Clusters in which voters lose their disks. A node that has committed records either leads the others to them or
//! stops with its log unchanged. Each scenario runs again with a planted bug, which some seed must find.

use raft::{HistoryHolder, RaftLog};
use types::Offset;

use crate::support::cluster::{Cluster, key};
use crate::support::memory_log::{Entry, Payload, PlantedBug};

const SEEDS: u64 = 60;
const OBSERVER: usize = 3;

type Scenario = fn(&mut Cluster) -> Result<(), String>;

fn failures(scenario: Scenario, bug: Option<PlantedBug>) -> Vec<String> {
    let run = |seed: u64| {
        let mut cluster = Cluster::new(seed, Default::default(), 3, 1, seed.is_multiple_of(2));
        cluster.nodes.iter_mut().for_each(|node| node.log.planted_bug = bug);
        scenario(&mut cluster).err().map(|failure| format!("seed {seed}: {failure}"))
    };
    (0..SEEDS).filter_map(run).collect()
}

fn check(scenario: Scenario, bug: PlantedBug) {
    assert_eq!(failures(scenario, None), [""; 0]);
    assert!(!failures(scenario, Some(bug)).is_empty(), "no seed finds {bug:?}");
}

fn wait(cluster: &mut Cluster, ms: u64) {
    // Nodes without a leader ask each other all the time, and one run may have only so many events.
    let end_ms = cluster.now_ms + ms;
    while cluster.now_ms < end_ms {
        cluster.run_until(end_ms.min(cluster.now_ms + 10_000));
    }
}

/// Waits for a leader and commits records.
fn write(cluster: &mut Cluster, records: u64) {
    wait(cluster, 10_000);
    for _ in 0..records {
        cluster.append().expect("a leader");
    }
    wait(cluster, 2000);
}

fn data(cluster: &Cluster, node: usize) -> Vec<Entry> {
    let entries = cluster.nodes[node].log.entries.iter();
    entries.filter(|entry| matches!(entry.payload, Payload::Data(_))).cloned().collect()
}

fn history_holder(cluster: &Cluster, node: usize) -> Option<HistoryHolder> {
    let node = &cluster.nodes[node];
    node.raft.as_ref()?.waits_for_history(cluster.time(), &node.log)
}

fn require_everywhere(cluster: &Cluster, records: &[Entry]) -> Result<(), String> {
    for (index, node) in cluster.nodes.iter().enumerate() {
        if node.raft.is_none() || data(cluster, index) != records {
            return Err(format!("node {} lacks the records: {:?}", index + 1, node.stop_reason));
        }
    }
    Ok(())
}

#[test]
fn two_empty_voters_elect_a_survivor_that_starts_a_little_later() {
    let scenario: Scenario = |cluster| {
        write(cluster, 5);
        let records = data(cluster, 0);
        (0..4).for_each(|node| cluster.stop(node));
        for node in [1, 2] {
            cluster.format(node);
            cluster.start(node);
        }
        let delay_ms = cluster.random.below(1900);
        wait(cluster, delay_ms);
        cluster.start(0);
        cluster.start(OBSERVER);
        wait(cluster, 20_000);
        require_everywhere(cluster, &records)
    };
    check(scenario, PlantedBug::EmptyVoterDoesNotWait);
}

#[test]
fn an_empty_voter_does_not_elect_the_shorter_of_two_logs() {
    let scenario: Scenario = |cluster| {
        write(cluster, 2);
        cluster.stop(1);
        write(cluster, 3);
        let records = data(cluster, 0);
        (0..4).for_each(|node| cluster.stop(node));
        cluster.format(2);
        (0..4).for_each(|node| cluster.start(node));
        wait(cluster, 30_000);
        require_everywhere(cluster, &records)
    };
    check(scenario, PlantedBug::EmptyVoterDoesNotWait);
}

/// Two formatted voters write a history of their own, which may be shorter or longer than the first one, and may have
/// a snapshot. Then `survivor` comes back twice. Its log must stay as it is, except for epochs that it begins itself.
fn survivor_comes_late(cluster: &mut Cluster, survivor: usize) -> Result<(), String> {
    write(cluster, 5);
    let records = data(cluster, survivor);
    (0..4).for_each(|node| cluster.stop(node));
    for node in [1, 2] {
        cluster.format(node);
        cluster.start(node);
    }
    for _ in 0..1 + cluster.random.below(2) {
        let count = cluster.random.below(12);
        write(cluster, count);
        if cluster.random.one_in(2) {
            let leader = cluster.leader().expect("a leader");
            cluster.crash(leader);
        }
    }
    wait(cluster, 15_000);
    if cluster.random.one_in(4)
        && cluster.nodes[1].log.end_offset() < cluster.nodes[survivor].log.end_offset()
    {
        [1, 2].into_iter().for_each(|node| cluster.snapshot(node));
    }
    let has_to_stop = cluster.nodes[1].log.last_epoch() >= cluster.nodes[survivor].log.last_epoch();
    for _ in 0..2 {
        cluster.start(survivor);
        wait(cluster, 20_000);
        if data(cluster, survivor) != records {
            return Err(format!("the survivor's log has changed: {:?}", cluster.nodes[survivor].log.entries));
        }
        if has_to_stop && cluster.nodes.iter().all(|node| node.stop_reason.is_none()) {
            return Err("no node has stopped".into());
        }
        cluster.stop(survivor);
    }
    Ok(())
}

#[test]
fn a_voter_that_comes_late_keeps_its_log() {
    check(|cluster| survivor_comes_late(cluster, 0), PlantedBug::CommittedOffsetForgotten);
}

#[test]
fn an_observer_that_comes_late_keeps_its_log() {
    check(|cluster| survivor_comes_late(cluster, OBSERVER), PlantedBug::ChecksumIgnored);
}

#[test]
fn a_running_observer_does_not_follow_formatted_voters() {
    let scenario: Scenario = |cluster| {
        write(cluster, 2);
        let records = data(cluster, OBSERVER);
        for node in 0..3 {
            cluster.stop(node);
            cluster.format(node);
            cluster.start(node);
            cluster.blocked.insert((OBSERVER, node));
        }
        write(cluster, 9);
        cluster.blocked.clear();
        wait(cluster, 10_000);
        if data(cluster, OBSERVER) == records { Ok(()) } else { Err("the observer's log has changed".into()) }
    };
    check(scenario, PlantedBug::ChecksumIgnored);
}

#[test]
fn empty_voters_elect_nobody_while_an_observer_has_records() {
    let mut cluster = Cluster::new(1, Default::default(), 3, 1, false);
    write(&mut cluster, 9);
    for node in 0..3 {
        cluster.stop(node);
        cluster.format(node);
        cluster.start(node);
    }
    // This network does not report a closed connection, so a running observer would wait for its timeout.
    cluster.stop(OBSERVER);
    cluster.start(OBSERVER);
    wait(&mut cluster, 60_000);
    assert!(cluster.nodes[..3].iter().all(|node| node.log.entries.is_empty()));
    assert!((0..3).any(|node| history_holder(&cluster, node) == Some(HistoryHolder::Unelectable)));
    cluster.stop(OBSERVER);
    wait(&mut cluster, 30_000);
    assert!(cluster.leader().is_some());
}

/// Containers start before their names resolve, so the first leader may be unreachable for a while.
#[test]
fn a_new_cluster_whose_first_leader_is_cut_off_needs_no_recovery() {
    for seed in 0..10 {
        let mut cluster = Cluster::new(seed, Default::default(), 3, 1, false);
        while cluster.leader().is_none() {
            wait(&mut cluster, 1);
        }
        let leader = cluster.leader().unwrap();
        let other = (leader + 1) % 3;
        cluster.stop((leader + 2) % 3);
        cluster.blocked.insert((other, leader));
        wait(&mut cluster, 30_000);
        let expected = HistoryHolder::Electable(key(leader).id);
        assert_eq!(history_holder(&cluster, other), Some(expected), "seed {seed}");
    }
}

/// This follows the recovery of a dynamic quorum. The new voter's fetch may be anywhere when it is added.
#[test]
fn the_only_voter_keeps_leading_when_it_adds_a_second_one() {
    let mut cluster = Cluster::new(1, Default::default(), 1, 1, true);
    write(&mut cluster, 1);
    for _ in 0..20 {
        cluster.append();
    }
    cluster.change_voters(1);
    for _ in 0..100 {
        cluster.append();
        wait(&mut cluster, 1);
    }
    wait(&mut cluster, 5000);
    assert_eq!(cluster.nodes[0].raft.as_ref().unwrap().voters().len(), 2);
    assert_eq!(cluster.coverage.elections, 1);
}

/// Each row has the number of running voters and the time in which nine of ten new clusters must have committed a
/// record. The tenth may have split its votes.
#[test]
fn a_new_cluster_starts_soon() {
    for (running, limit_ms) in [(3, 2500), (2, 4500)] {
        let has_started = |seed: &u64| {
            let mut cluster = Cluster::new(*seed, Default::default(), 3, 0, seed.is_multiple_of(2));
            (running..3).for_each(|node| cluster.stop(node));
            wait(&mut cluster, limit_ms);
            cluster.nodes[0].high_watermark > Offset::ZERO
        };
        let started = (0..100).filter(has_started).count();
        assert!(started >= 90, "{started} of 100 with {running} voters");
    }
}

#[test]
fn an_empty_voter_waits_for_a_voter_that_may_have_the_longer_log() {
    let scenario: Scenario = |cluster| {
        write(cluster, 5);
        cluster.stop(1);
        write(cluster, 3);
        let records = data(cluster, 0);
        (0..4).for_each(|node| cluster.stop(node));
        cluster.format(2);
        cluster.start(2);
        if cluster.nodes[2].log.planted_bug.is_none() {
            cluster.nodes[2].raft.as_mut().unwrap().distrust_own_log();
        }
        cluster.start(1);
        wait(cluster, 60_000);
        cluster.start(0);
        cluster.start(OBSERVER);
        wait(cluster, 30_000);
        require_everywhere(cluster, &records)
    };
    check(scenario, PlantedBug::EmptyVoterDoesNotWait);
}
