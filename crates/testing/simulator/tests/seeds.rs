//! Tests of the simulator itself: a seed always gives the same run, and the optional workloads run.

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

fn options(seed: u64) -> Options {
    Options { seed, ..Options::default() }
}
