//! Checks that the simulator finds the deliberately planted bugs. The bugs are enabled one at a time. For each bug,
//! ordinary seeds are run until a seed is found that fails with the bug and passes without it.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::Mutex;

use platform::{Planted, is_reached, plant};
use simulator::run;

use crate::{Arguments, parallel};

const SEEDS_MAX: u64 = 1000;

/// For each seed that has run without a bug, the bugs that it can find. All searches share these runs, which saves
/// them the seeds that never reach their bug.
struct Candidates<'a> {
    arguments: &'a Arguments,
    bugs: &'a [Planted],
    by_seed: Mutex<BTreeMap<u64, Vec<Planted>>>,
}

impl Candidates<'_> {
    fn can_find(&self, seed: u64, bug: Planted) -> bool {
        let by_seed = || self.by_seed.lock().expect("no run holds the lock");
        if let Some(bugs) = by_seed().get(&seed) {
            return bugs.contains(&bug);
        }
        plant(None);
        let options = self.arguments.options(seed);
        let violation = std::panic::catch_unwind(|| run(options).violation);
        let bugs = match violation.unwrap_or_else(|_| Some("it panics".to_owned())) {
            None => self.bugs.iter().copied().filter(|bug| is_reached(*bug)).collect(),
            Some(violation) => {
                println!("seed {seed} does not count, because it fails without a planted bug: {violation}");
                Vec::new()
            }
        };
        by_seed().entry(seed).or_insert(bugs).contains(&bug)
    }
}

pub fn find(arguments: &Arguments) -> ExitCode {
    let all: &[Planted] = match arguments.nodes.unwrap_or(1) {
        _ if arguments.streams => Planted::IN_STREAMS,
        _ if arguments.mirror => Planted::IN_MIRRORS,
        1 => Planted::ALONE,
        _ => Planted::AMONG_NODES,
    };
    let is_wanted =
        |bug: &&Planted| arguments.plant.is_empty() || arguments.plant.contains(&format!("{bug:?}"));
    let wanted: Vec<Planted> = all.iter().filter(is_wanted).copied().collect();
    if let Some(name) =
        arguments.plant.iter().find(|name| !wanted.iter().any(|bug| format!("{bug:?}") == **name))
    {
        println!("no planted bug is named {name}; the planted bugs for this number of nodes: {all:?}");
        return ExitCode::FAILURE;
    }
    let count = arguments.seeds.unwrap_or(SEEDS_MAX);
    let mut missed = 0;
    let candidates = Candidates { arguments, bugs: &wanted, by_seed: Mutex::default() };
    for &bug in &wanted {
        let seeds = (arguments.first, arguments.first + count);
        let found_by = |seed| {
            if !arguments.selects(seed) || !candidates.can_find(seed, bug) {
                return None;
            }
            plant(Some(bug));
            // A panic that the bug causes proves none of the checks, so the search goes on.
            let options = arguments.options(seed);
            let report = std::panic::catch_unwind(|| run(options)).ok()?;
            Some((report.violation?, report.log))
        };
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
