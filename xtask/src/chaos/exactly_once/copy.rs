//! Three instances of the client's example `copy_exactly_once` copy a topic. Every few seconds a broker or a copier is
//! killed. Sometimes a copier is suspended until the group has given its partitions to the others.

use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use platform::Random;

use super::run::{NODES, Run};
use super::verdicts;
use crate::support::program::{Program, command};
use crate::support::quorum_nodes::tool;
use crate::support::subject::build_example;

const COPIERS: u64 = 3;
/// How long a copier is suspended. This is longer than the session timeout of `copy_exactly_once`.
const SUSPENSION: Duration = Duration::from_secs(8);

pub fn check(run: &mut Run, copier: Option<PathBuf>, duration: Duration, seed: u64) -> Result<String> {
    let copier = copier.map_or_else(build, Ok)?;
    let (input, output) = (run.topic("input")?, run.topic("output")?);
    let mut flow = run.flow(&input, &output, 1)?;
    let mut copiers = Vec::new();
    for id in (1..=COPIERS).map(|number| format!("copier-{number}")) {
        let mut command = command(&copier, &run.folder.join(format!("{id}.log")))?;
        command.args([&run.bootstrap, &input.name, &output.name, &id]);
        copiers.push(Program::start(&id, command)?);
    }
    let faults = inject_faults(run, &mut copiers, duration, Random::new(seed))?;
    let meanwhile = flow.output.count()?;
    flow.feed.end()?;
    let count = flow.feed.count();
    flow.output.wait_for(count, || {
        run.nodes.check().and_then(|()| copiers.iter_mut().try_for_each(Program::check))
    })?;
    flow.output.wait_for_surplus()?;
    verdicts::copied(&input, &output, &flow, &run.folder)?;
    let committed: u64 = input.committed("copy-input-output")?.into_iter().flatten().sum();
    ensure!(committed == count as u64, "the group has committed {committed} of {count} records");
    ensure!(meanwhile > count / 2, "only {meanwhile} of {count} records were copied during the kills");
    Ok(format!("the output equals the input of {count} records, {meanwhile} of them copied during {faults}"))
}

fn build() -> Result<PathBuf> {
    build_example("copy_exactly_once")
}

/// Kills brokers, and kills or suspends copiers, for `duration`. Returns a summary of these faults.
fn inject_faults(
    run: &mut Run,
    copiers: &mut [Program],
    duration: Duration,
    mut random: Random,
) -> Result<String> {
    let (mut brokers, mut killed, mut suspended, mut inside) = (0, 0, 0, 0);
    let start = Instant::now();
    while start.elapsed() < duration {
        thread::sleep(Duration::from_millis(1000 + random.below(2000)));
        copiers.iter_mut().try_for_each(Program::check)?;
        let copier = &mut copiers[random.below(COPIERS) as usize];
        if random.one_in(2) {
            run.restart_node(
                1 + random.below(NODES as u64) as usize,
                Duration::from_millis(random.below(2000)),
            )?;
            brokers += 1;
            continue;
        }
        inside += u32::from(suspend_in_transaction(copier, &run.bootstrap)?);
        if random.one_in(7) {
            thread::sleep(SUSPENSION);
            copier.process.resume()?;
            suspended += 1;
        } else {
            copier.restart()?;
            killed += 1;
        }
    }
    Ok(format!(
        "{brokers} kills of brokers, and {killed} kills and {suspended} suspensions of copiers ({inside} in an open transaction)"
    ))
}

/// Suspends a copier, trying to catch it while it has a transaction open. Suspending it at a random moment would rarely
/// achieve that. Returns true if a transaction is open.
fn suspend_in_transaction(copier: &Program, bootstrap: &str) -> Result<bool> {
    let process = &copier.process;
    let describe = [
        "kafka-transactions",
        "--bootstrap-server",
        bootstrap,
        "describe",
        "--transactional-id",
        &process.name,
    ];
    let start = Instant::now();
    loop {
        process.suspend()?;
        let is_open = tool(&describe).is_ok_and(|state| state.contains("Ongoing"));
        if is_open || start.elapsed() > Duration::from_secs(1) {
            return Ok(is_open);
        }
        process.resume()?;
        thread::sleep(Duration::from_millis(2));
    }
}
