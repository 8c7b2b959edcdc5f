//! Grows and shrinks a consumer group while records are being produced. First two members join, then two more, and then
//! four more. After that, two members are killed and four leave. The group must have received every record, and no
//! commit may be lost.

use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::members::Scenario;
use super::programs::Program;
use crate::support::{install, subject};

/// Runs the scenario. `reader` reads the committed offsets at the end. Returns a summary.
pub fn run(mut scenario: Scenario, reader: &Program, protocol: &str) -> Result<String> {
    let sent = play(&mut scenario, reader)?;
    // A member that leaves must not move the offsets back.
    scenario.all_committed(reader)?;
    // Verify the group's type, because some clients silently fall back to the classic protocol if the broker refuses
    // the consumer protocol.
    let list = ["kafka-groups", "--bootstrap-server", scenario.bootstrap, "--list", "--group-type", protocol];
    let listed = install::quietly(Command::new(subject::binary()?).args(list))?;
    let is_listed = listed.split_whitespace().any(|word| word == scenario.group);
    ensure!(is_listed, "the group has not used the {protocol} protocol");
    Ok(format!("{sent} records, 2 to 8 members, 2 killed, 4 left"))
}

fn play(scenario: &mut Scenario, reader: &Program) -> Result<u64> {
    let mut flow = scenario.flow()?;
    let mut stayers = vec![scenario.members(2)?];
    scenario.until_each_partition_moves(&mut stayers, "two members")?;
    let joined = scenario.members(2)?;
    stayers.push(joined);
    scenario.until_one_receives(&mut stayers, 1)?;
    stayers.push(scenario.members(4)?);
    scenario.until_one_receives(&mut stayers, 2)?;

    // kill a process with two members; they do not leave the group, so it has to wait for their sessions to expire
    let mut killed = stayers.remove(1);
    killed.process.kill();
    while let Ok(line) = killed.lines.recv() {
        scenario.seen.take(&line);
    }
    scenario.until_each_partition_moves(&mut stayers, "after a kill")?;

    let leaving = stayers.pop().context("no members are left")?;
    scenario.leave(leaving)?;
    scenario.until_each_partition_moves(&mut stayers, "after leaving")?;
    // kafka-go commits a partition's last records even after it has lost it. Later records let the new owner commit last.
    std::thread::sleep(std::time::Duration::from_secs(1));

    flow.end();
    let sent = scenario.sent(&flow)?;
    let total = usize::try_from(sent)?;
    scenario.until(&mut stayers, "all records", |seen, _| seen.numbers.len() >= total)?;
    scenario.until_all_committed(reader)?;
    for running in stayers {
        scenario.leave(running)?;
    }
    Ok(sent)
}
