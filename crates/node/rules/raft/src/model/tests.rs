//! Tests that explore small quorums exhaustively.

use std::collections::BTreeMap;
use std::env;

use stateright::{Checker, HasDiscoveries, Model};

use super::Quorums;
use super::log::{Entry, Payload};
use super::settings::Bounds;
use super::world::World;

const THREADS: usize = 2;

/// Model bounds that are small enough for a debug build to explore in seconds.
fn small_worlds() -> Vec<(&'static str, Bounds)> {
    let world = Bounds::default();
    let two = Bounds { nodes: 2, voters: 0b11, electable: 0b11, epochs: 3, ..world };
    vec![
        ("two voters, a crash before a flush", Bounds { appends: 1, crashes: 1, slow_flush: true, ..two }),
        ("three voters, a crash", Bounds { electable: 0b011, crashes: 1, ..world }),
        ("three voters, two leaders", Bounds { electable: 0b011, epochs: 3, ..world }),
        (
            "a voter joins and one leaves",
            Bounds { voters: 0b011, electable: 0b011, voter_changes: 2, ..world },
        ),
        ("two voters leave", Bounds { electable: 0b001, voter_changes: 2, ..world }),
        (
            "a follower behind a snapshot",
            Bounds { electable: 0b001, appends: 1, snapshots: 1, loads_snapshots: true, ..world },
        ),
    ]
}

/// The quorums of `small_worlds` with larger bounds. An optimised build needs minutes for a small `depth`, and hours
/// for a large one.
fn large_worlds(depth: u8) -> Vec<(&'static str, Bounds)> {
    let more = |bounds: Bounds| Bounds {
        epochs: bounds.epochs + i32::from(depth.div_ceil(2)),
        appends: bounds.appends + depth / 2,
        crashes: bounds.crashes + depth / 2,
        resignations: 1,
        timeouts: depth / 2,
        messages: bounds.messages + usize::from(depth / 3),
        leader_losses: true,
        fetch_timeouts: depth > 2,
        ..bounds
    };
    small_worlds().into_iter().map(|(name, bounds)| (name, more(bounds))).collect()
}

/// Explores the states within `bounds` and checks all properties. Returns false if the search was cut short at
/// `steps_max`.
fn explore(name: &str, bounds: Bounds, steps_max: usize) -> bool {
    let model = Quorums { bounds, initial: World::new };
    let checker = model
        .checker()
        .threads(THREADS)
        .finish_when(HasDiscoveries::AnyFailures)
        .target_state_count(steps_max)
        .spawn_bfs()
        .join();
    let (states, steps) = (checker.unique_state_count(), checker.state_count());
    let is_complete = steps < steps_max;
    let end = if is_complete { "complete" } else { "stopped at the limit" };
    println!("{name}: {states} states, {steps} steps, {} deep, {end}", checker.max_depth());
    assert_no_violation(name, &checker);
    if is_complete {
        checker.assert_properties();
    }
    is_complete
}

/// Names all violated properties, because one defect often breaks several, and shows the steps to the first.
fn assert_no_violation(name: &str, checker: &impl Checker<Quorums>) {
    let mut violations = BTreeMap::from_iter(checker.discoveries());
    violations.retain(|property, _| checker.model().property(property).expectation.discovery_is_failure());
    let properties = Vec::from_iter(violations.keys().copied()).join("; ");
    if let Some((_, path)) = violations.pop_first() {
        panic!("{name}: violated: {properties}\n{:#?}", path.into_actions());
    }
}

#[test]
fn small_worlds_are_sound() {
    // `BARNABAS_MODEL_WORLD` selects worlds by a part of their names.
    let wanted = env::var("BARNABAS_MODEL_WORLD").unwrap_or_default();
    for (name, bounds) in small_worlds().into_iter().filter(|(name, _)| name.contains(&wanted)) {
        assert!(explore(name, bounds, 10_000_000), "{name} needs more steps than before");
    }
}

#[test]
#[cfg_attr(test, ignore = "takes minutes to hours: `cargo xtask sim model` runs it")]
fn large_worlds_are_sound() {
    let number = |name| env::var(name).ok().and_then(|text| text.parse().ok());
    let depth = number("BARNABAS_MODEL_DEPTH").unwrap_or(1);
    let steps_max = number("BARNABAS_MODEL_STEPS").unwrap_or(200_000_000);
    for (name, bounds) in large_worlds(depth.min(9) as u8) {
        explore(name, bounds, steps_max);
    }
}

/// Creates a state in which two nodes have conflicting uncommitted records from earlier leaders at the same offset. The
/// third node has neither record.
fn diverged_logs(bounds: &Bounds) -> World {
    let entry = |epoch, payload| Entry { epoch, payload };
    let base = vec![entry(1, Payload::KraftVersion), entry(1, Payload::Voters(bounds.voters))];
    let with = |epoch| [base.clone(), vec![entry(epoch, Payload::Data(epoch as u8))]].concat();
    World::with_logs(bounds, vec![with(2), base.clone(), with(3)], base.clone(), 3)
}

#[test]
fn diverged_logs_are_sound() {
    let bounds = Bounds {
        electable: 0b101,
        epochs: 5,
        entries_per_fetch: 1,
        leader_losses: true,
        messages: 2,
        ..Bounds::default()
    };
    let model = Quorums { bounds, initial: diverged_logs };
    let checker =
        model.checker().threads(THREADS).finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    println!("diverged logs: {} states", checker.unique_state_count());
    assert_no_violation("diverged logs", &checker);
}
