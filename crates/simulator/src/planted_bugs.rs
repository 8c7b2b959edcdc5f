//! Checks that the simulator finds the deliberately planted bugs. The bugs are enabled one at a time. For each bug,
//! ordinary seeds are run until a seed is found that fails with the bug and passes without it.

use std::process::ExitCode;

use platform::{Planted, plant};
use simulator::run;

use crate::{Arguments, parallel};

const SEEDS_MAX: u64 = 1000;

pub fn find(arguments: &Arguments) -> ExitCode {
    let all: &[Planted] = match arguments.nodes.unwrap_or(1) {
        _ if arguments.streams => Planted::IN_STREAMS,
        1 => Planted::ALONE,
        _ => Planted::AMONG_NODES,
    };
    let is_wanted = |bug: &&Planted| arguments.plant.as_ref().is_none_or(|name| format!("{bug:?}") == *name);
    let wanted: Vec<Planted> = all.iter().filter(is_wanted).copied().collect();
    if wanted.is_empty() {
        println!("no planted bug has that name; the planted bugs for this number of nodes: {all:?}");
        return ExitCode::FAILURE;
    }
    let count = arguments.seeds.unwrap_or(SEEDS_MAX);
    let mut missed = 0;
    for bug in wanted {
        let seeds = (arguments.first, arguments.first + count);
        let violation_of = |seed, bug| {
            plant(bug);
            let report = run(arguments.options(seed));
            Some((report.violation?, report.log))
        };
        // a seed that also fails without the bug does not count
        let found_by = |seed| violation_of(seed, Some(bug)).filter(|_| violation_of(seed, None).is_none());
        let mut found = None;
        parallel::in_order(arguments.workers(), seeds, found_by, |seed, violation| {
            found = violation.map(|violation| (seed, violation));
            found.is_none()
        });
        match found {
            Some((seed, (violation, log))) => {
                log.iter().for_each(|line| println!("{line}"));
                println!("{bug:?}: found by seed {seed}: {violation}");
            }
            None => {
                println!("{bug:?}: not found in {count} seeds");
                missed += 1;
            }
        }
    }
    if missed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
