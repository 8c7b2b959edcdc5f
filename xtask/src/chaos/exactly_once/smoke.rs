//! Kafka's own smoke test of Streams. Its driver writes numbers for 90 seconds, and then verifies twelve topics of
//! results. Two instances of Streams for Rust compute them, while instances and brokers are killed.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Result, ensure};

use super::run::{NODES, Run};
use super::rust_streams::{Protocol, prepare_group, start_workload};
use crate::support::program::{Program, java};
use crate::support::topic::Topic;

const TOPICS: &str =
    "data echo min min-raw min-suppressed max dif sum cnt avg tagg sws-raw sws-suppressed fk";
const PARTITIONS: usize = 3;
/// The driver's last records are two days ahead, so that they close all windows.
const FUTURE_TIMES: &str = "message.timestamp.after.max.ms=259200000";
const TIME_BETWEEN_KILLS: Duration = Duration::from_secs(12);
/// The driver verifies for at most six minutes.
const RUN_SECONDS_MAX: u64 = 600;
const DAY_SECONDS: u64 = 86_400;

pub fn check(run: &mut Run, binary: &Path, protocol: Protocol) -> Result<String> {
    for name in TOPICS.split(' ') {
        Topic::create(&run.bootstrap, name, PARTITIONS, &[FUTURE_TIMES])?;
    }
    let mut command = java("streams-smoke", "SmokeDriver", &run.folder)?;
    command.arg(&run.bootstrap);
    wait_if_midnight_is_near()?;

    let own = format!(
        "{}topic.{FUTURE_TIMES}\nstatestore.cache.max.bytes=10485760\n",
        prepare_group(run, protocol)?
    );
    let start = |name| start_workload(run, binary, "smoke", name, &own);
    let mut instances = [start("first")?, start("second")?];
    let mut driver = Program::start("the driver", command)?;
    for id in 1..=NODES {
        thread::sleep(TIME_BETWEEN_KILLS);
        instances[id % 2].check()?;
        instances[id % 2].restart()?;
        thread::sleep(TIME_BETWEEN_KILLS);
        run.restart_node(id, Duration::from_secs(2))?;
    }
    let status = driver.process.wait(Duration::from_secs(RUN_SECONDS_MAX))?;
    instances.iter_mut().try_for_each(Program::check)?;

    let log = fs::read_to_string(run.folder.join("program.log"))?;
    let has = |wanted: &str| log.lines().any(|line| line == wanted);
    // The driver's SUCCESS allows for records that were echoed twice.
    let is_right = has("SUCCESS") && has("ALL-RECORDS-DELIVERED") && !has("PROCESSED-MORE-THAN-GENERATED");
    ensure!(status.success() && is_right, "the driver has found a fault ({status}): see program.log");
    let generated = log.lines().find_map(|line| line.strip_prefix("recordGenerated=")).unwrap_or_default();
    Ok(format!(
        "the driver verified the results of {generated} records through {NODES} kills of brokers and of instances"
    ))
}

/// The driver expects all its records in the window of one day.
fn wait_if_midnight_is_near() -> Result<()> {
    let left = DAY_SECONDS - SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() % DAY_SECONDS;
    if left < RUN_SECONDS_MAX {
        thread::sleep(Duration::from_secs(left + 1));
    }
    Ok(())
}
