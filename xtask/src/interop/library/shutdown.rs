//! Checks the example `graceful_shutdown`: after a signal in the middle of a batch and a restart, each record has been
//! processed once.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;

use crate::support::install::quietly;
use crate::support::process::Process;
use crate::support::topic::Topic;

const NAME: &str = "shutdown";
/// They fit into one batch and one poll. With `SLOW_MS` each, the signal has 40 s to arrive before the batch ends.
const RECORDS: usize = 400;
const SLOW_MS: &str = "100";
const TIME_LIMIT: Duration = Duration::from_secs(120);

pub fn check(folder: &Path, bootstrap: &str) -> Result<()> {
    let example = |name: &str| {
        let mut command = Command::new(folder.join(format!("target/debug/by-git-{name}")));
        command.args([bootstrap, NAME]);
        command
    };
    let topic = Topic::create(bootstrap, NAME, 1, &[])?;
    let values: Vec<String> = (0..RECORDS).map(|number| number.to_string()).collect();
    quietly(example("produce").args(&values))?;
    let mut processed = Vec::new();
    for signal in [Signal::TERM, Signal::INT] {
        processed.extend(run(example("graceful_shutdown").args([NAME, SLOW_MS]), 3, signal)?);
        ensure!(processed.len() < RECORDS, "graceful_shutdown has finished its batch after the signal");
        let committed = topic.committed(NAME)?;
        let count = processed.len() as u64;
        ensure!(
            committed == [Some(count)],
            "graceful_shutdown processed {count}, and committed {committed:?}"
        );
    }
    let rest = RECORDS - processed.len();
    processed.extend(run(example("graceful_shutdown").args([NAME, "0"]), rest, Signal::TERM)?);
    ensure!(processed == values, "graceful_shutdown has skipped or repeated records: {processed:?}");
    println!("graceful_shutdown: each record is processed once");
    Ok(())
}

/// Sends the signal after `count` lines of output. Returns all lines.
fn run(command: &mut Command, count: usize, signal: Signal) -> Result<Vec<String>> {
    let mut process = Process::spawn("graceful_shutdown", command.stdout(Stdio::piped()))?;
    let output = process.lines()?;
    let mut lines = Vec::new();
    while lines.len() < count {
        lines.push(output.recv_timeout(TIME_LIMIT).context("graceful_shutdown prints too few records")?);
    }
    process.signal(signal)?;
    let status = process.wait(TIME_LIMIT)?;
    ensure!(status.success(), "graceful_shutdown ended with {status}");
    lines.extend(output);
    Ok(lines)
}
