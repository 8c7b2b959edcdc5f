//! Random clusters with faults. Each seed runs for a few minutes of simulated time; then the network heals, and the
//! nodes must agree and commit new records. To repeat a failed seed: `BARNABAS_SEED=n cargo test -p raft`.

use crate::support;
use crate::support::cluster::{Cluster, Faults};

fn run(seed: u64) -> support::cluster::Coverage {
    let mut random = platform::Random::new(seed ^ 0x9d1c);
    let voters = 1 + random.below(5) as usize;
    let dynamic = random.one_in(2);
    let observers = random.below(3) as usize;
    let mut cluster = Cluster::new(seed, Default::default(), voters, observers, dynamic);
    let count = voters + observers;
    cluster.faults = Faults { drop: 20, duplicate: 30, slow: 40 };
    for _ in 0..600 {
        cluster.run_until(cluster.now_ms + random.below(200));
        let node = random.below(count as u64) as usize;
        match random.below(40) {
            0..=20 => _ = cluster.append(),
            21 => cluster.crash(node),
            22 => _ = cluster.blocked.insert((node, random.below(count as u64) as usize)),
            23 => isolate(&mut cluster, node),
            24..=26 => cluster.blocked.clear(),
            27 => cluster.snapshot(node),
            28 if dynamic => cluster.change_voters(node),
            29 => cluster.leader().into_iter().for_each(|leader| cluster.crash(leader)),
            _ => {}
        }
    }
    heal(&mut cluster);
    cluster.coverage
}

fn isolate(cluster: &mut Cluster, node: usize) {
    for other in 0..cluster.nodes.len() {
        cluster.blocked.insert((node, other));
        cluster.blocked.insert((other, node));
    }
}

/// Removes all faults, then checks that the cluster soon has a leader and that its records are committed on all nodes.
fn heal(cluster: &mut Cluster) {
    cluster.blocked.clear();
    cluster.faults = Faults::default();
    cluster.run_until(cluster.now_ms + 30_000);
    let offset = cluster.append().expect("no leader although the network has healed");
    cluster.run_until(cluster.now_ms + 10_000);
    for (index, node) in cluster.nodes.iter().enumerate() {
        let caught_up = node.high_watermark > offset;
        assert!(caught_up, "node {} stays at {}: {:#?}", index + 1, node.high_watermark, node.raft);
    }
}

#[test]
fn clusters_agree_and_recover_from_faults() {
    if let Some(seed) = std::env::var("BARNABAS_SEED").ok().and_then(|seed| seed.parse().ok()) {
        println!("{:?}", run(seed));
        return;
    }
    let seeds = std::env::var("BARNABAS_SEEDS").ok().and_then(|n| n.parse().ok()).unwrap_or(120);
    let mut total = support::cluster::Coverage::default();
    for seed in 0..seeds {
        let coverage = std::panic::catch_unwind(|| run(seed));
        let coverage = coverage.unwrap_or_else(|_| panic!("seed {seed} failed"));
        total.elections += coverage.elections;
        total.crashes += coverage.crashes;
        total.truncations += coverage.truncations;
        total.downloads += coverage.downloads;
        total.voter_changes += coverage.voter_changes;
    }
    println!("{total:?}");
    let all = [total.elections, total.crashes, total.truncations, total.downloads, total.voter_changes];
    assert!(all.iter().all(|count| *count > 0), "{total:?}");
}
