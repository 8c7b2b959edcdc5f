//! Tests of the simulator itself: a seed always gives the same run, and seeds that once found a bug pass now.

use simulator::{Options, run};

#[test]
#[cfg_attr(debug_assertions, ignore = "takes minutes without optimization: `cargo xtask test` runs it")]
fn the_same_seed_gives_the_same_trace() {
    for (seed, nodes) in [(3, None), (17, None), (17, Some(3)), (5, Some(3))] {
        let of = |seed| run(Options { nodes, ..options(seed) });
        let (one, other) = (of(seed), of(seed));
        assert_eq!((one.trace, one.events), (other.trace, other.events), "seed {seed}");
        assert_ne!(one.trace, of(seed + 1).trace);
    }
}

#[test]
fn keeping_a_log_does_not_change_the_run() {
    let with_log = Options { keeps_log: true, ..options(5) };
    assert_eq!(run(with_log).trace, run(options(5)).trace);
}

#[test]
fn a_seed_with_schema_validation_passes() {
    let report = run(options(1_000_002));
    assert_eq!(report.violation, None);
    assert!(report.coverage.kinds("schema registry") >= 4);
}

#[test]
fn a_streams_application_counts_each_input_once() {
    let report = run(Options { runs_streams: true, ..options(1) });
    assert_eq!(report.violation, None);
    assert!(report.coverage.lines().iter().any(|line| line.contains("counts read")));
}

#[test]
#[cfg_attr(debug_assertions, ignore = "takes minutes without optimization: `cargo xtask test` runs it")]
fn the_same_seed_gives_the_same_trace_with_a_mirror() {
    let of = |seed, keeps_log| run(Options { runs_mirror: true, keeps_log, ..options(seed) });
    let one = of(1, false);
    let other = of(1, true);
    assert_eq!(one.violation, None);
    assert_eq!((one.trace, one.events), (other.trace, other.events));
    assert_ne!(one.trace, of(2, false).trace);
}

#[test]
fn a_coordinator_that_misses_a_failover_makes_no_group_skip_records() {
    assert_eq!(run(Options { runs_mirror: true, ..options(18) }).violation, None);
}

/// Seeds of a single node that once found a bug.
#[test]
fn a_mirror_fills_the_gap_that_a_power_loss_has_left() {
    assert_eq!(run(Options { runs_mirror: true, ..options(700) }).violation, None);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "takes minutes without optimization: `cargo xtask test` runs it")]
fn seeds_that_once_found_a_bug_pass() {
    for (seed, what) in FOUND {
        let report = run(options(*seed));
        assert_eq!(report.violation, None, "seed {seed}: {what}");
    }
}

/// Seeds of three nodes that once found a bug.
#[test]
#[cfg_attr(debug_assertions, ignore = "takes minutes without optimization: `cargo xtask test` runs it")]
fn seeds_of_three_nodes_that_once_found_a_bug_pass() {
    for (seed, what) in FOUND_AMONG_THREE {
        let report = run(Options { nodes: Some(3), ..options(*seed) });
        assert_eq!(report.violation, None, "seed {seed}: {what}");
    }
}

/// Seed, and what the bug did.
const FOUND_AMONG_THREE: &[(u64, &str)] = &[
    (7, "after a power loss a node set aside the log of a topic that was missing in its first image"),
    (
        357,
        "a tiered log that retention had emptied forgot its start in a crash, and later the epochs of its uploads",
    ),
    (401, "a removed broker that started again was unregistered before its first heartbeat"),
    (771, "three nodes did the same, one after another, and acknowledged records were lost"),
    (
        1714,
        "a replica was created again in the target directory of a cancelled move, because its own could not be used",
    ),
    (
        4224,
        "an incomplete copy replaced the replica, because the replica's own log directory could not be used",
    ),
    (
        6135,
        "a replica was created again beside its copy; only its name was left, and the copy could not take it",
    ),
];

/// Seed, and what the bug did.
const FOUND: &[(u64, &str)] = &[
    (346, "a power loss took the producers from a copy in another directory, and a retry was appended again"),
    (423, "a stalled shard created its copy of a token bucket late, and its clients starved"),
    (418, "remote blocks that no reader waited for any more filled the cache, and all reads starved"),
    (463, "the cleaner removed the only snapshot with the producers of deleted records"),
    (821, "a segment of emptied batches with a file time in the future stopped the cleaner"),
    (19, "partition.metadata was not synced after a kill, and a power loss took the log"),
    (40, "a stop waited for ever if a checkpoint file was the last thing to be written"),
    (45, "flushing the directory of a deleted topic made the node give up"),
    (124, "a torn end that recovery had truncated was back after the next crash"),
    (186, "a clean stop did not sync what a running flush had taken over"),
    (210, "the same bug, found at a later start"),
    (
        246,
        "a deletion moved the recovery point past unsynced records; after a power loss the segment was back, torn",
    ),
];

fn options(seed: u64) -> Options {
    Options { seed, ..Options::default() }
}
