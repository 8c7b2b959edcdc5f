//! The word count of Streams for Rust: under kills, and in one group with the same program on the JVM.

use std::collections::BTreeSet;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use platform::Random;

use super::feed::WORDS_PER_LINE;
use super::run::{Flow, NODES, Run};
use super::streams::{self, APPLICATION};
use super::verdicts;
use crate::support::program::{Program, command};
use crate::support::quorum_nodes::call;

/// How long an instance is suspended. This is longer than its session timeout.
const SUSPENSION: Duration = Duration::from_secs(9);
const GROUP_CONFIGS: &str =
    "streams.num.standby.replicas=1,streams.session.timeout.ms=6000,streams.heartbeat.interval.ms=1000";

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum Protocol {
    Streams,
    Classic,
}

/// Creates the topics, starts the input, and returns the properties of the group protocol.
fn prepare(run: &Run, protocol: Protocol) -> Result<(Flow, &'static str)> {
    let flow = run.flow(&run.topic("input")?, &run.topic("output")?, WORDS_PER_LINE)?;
    Ok((flow, prepare_group(run, protocol)?))
}

/// Gives the group short sessions and a standby, and returns the properties of its members.
pub fn prepare_group(run: &Run, protocol: Protocol) -> Result<&'static str> {
    if let Protocol::Classic = protocol {
        return Ok("session.timeout.ms=6000\nheartbeat.interval.ms=1000\nnum.standby.replicas=1\n");
    }
    call(
        &run.bootstrap,
        &format!("kafka-configs --alter --group {APPLICATION} --add-config {GROUP_CONFIGS}"),
    )?;
    Ok("group.protocol=streams\n")
}

pub fn start_workload(
    run: &Run,
    binary: &Path,
    workload: &str,
    name: &str,
    own_properties: &str,
) -> Result<Program> {
    let (folder, properties) = streams::folder_and_properties(run, name, own_properties)?;
    let file = folder.join("program.properties");
    std::fs::write(&file, properties)?;
    let mut command = command(binary, &folder.join("program.log"))?;
    command.arg(file).arg(workload);
    Program::start(name, command)
}

/// Waits until the words of lines that are written after this call are counted.
fn catch_up(run: &mut Run, flow: &mut Flow, programs: &mut [&mut Program]) -> Result<()> {
    thread::sleep(Duration::from_millis(300));
    let check =
        || run.nodes.check().and_then(|()| programs.iter_mut().try_for_each(|program| program.check()));
    flow.output.wait_for(flow.feed.count() * WORDS_PER_LINE, check)
}

fn judge(run: &mut Run, mut flow: Flow, programs: &mut [&mut Program]) -> Result<String> {
    flow.feed.end()?;
    catch_up(run, &mut flow, programs)?;
    flow.output.wait_for_surplus()?;
    verdicts::word_counts(&flow.output.records, flow.feed.count())?;
    Ok(format!("each of {} words was counted once", flow.feed.count() * WORDS_PER_LINE))
}

/// Two instances count while brokers are killed, and instances are killed or suspended.
pub fn check_kills(
    run: &mut Run,
    binary: &Path,
    protocol: Protocol,
    duration: Duration,
    seed: u64,
) -> Result<String> {
    let (mut flow, properties) = prepare(run, protocol)?;
    let instances = &mut [
        &mut start_workload(run, binary, "word-count", "first", properties)?,
        &mut start_workload(run, binary, "word-count", "second", properties)?,
    ];
    catch_up(run, &mut flow, instances)?;
    let (mut random, start) = (Random::new(seed), Instant::now());
    let (mut brokers, mut killed, mut suspended) = (0, 0, 0);
    while start.elapsed() < duration {
        thread::sleep(Duration::from_millis(random.below(2000)));
        let instance = &mut instances[random.below(2) as usize];
        instance.check()?;
        if random.one_in(2) {
            run.restart_node(
                1 + random.below(NODES as u64) as usize,
                Duration::from_millis(random.below(2000)),
            )?;
            brokers += 1;
        } else if random.one_in(4) {
            instance.process.suspend()?;
            thread::sleep(SUSPENSION);
            instance.process.resume()?;
            suspended += 1;
        } else {
            instance.restart()?;
            killed += 1;
        }
        // Without this wait, the instances would hardly ever be working when a fault hits them.
        if random.one_in(2) {
            catch_up(run, &mut flow, instances)?;
        }
    }
    let summary = judge(run, flow, instances)?;
    Ok(format!(
        "{summary} through {brokers} kills of brokers, and {killed} kills and {suspended} suspensions of instances"
    ))
}

/// Java starts alone, and Rust joins it. Java is killed, and Rust counts on from Java's changelogs. Java joins Rust.
/// Rust stops, and Java counts on. This repeats for `duration`. In a classic group the instance that is there
/// first leads.
pub fn check_mixed(run: &mut Run, binary: &Path, protocol: Protocol, duration: Duration) -> Result<String> {
    let (mut flow, properties) = prepare(run, protocol)?;
    // No lag is too large, so that tasks move without the wait for a probing rebalance.
    let own = |name: &str| match protocol {
        Protocol::Classic => format!(
            "{properties}client.id={name}\napplication.server={name}:1\nacceptable.recovery.lag=100000000\n"
        ),
        Protocol::Streams => format!("{properties}client.id={name}\napplication.server={name}:1\n"),
    };
    let mut java = streams::instance(run, "java", &own("java"))?;
    catch_up(run, &mut flow, &mut [&mut java])?;
    let (start, mut rounds) = (Instant::now(), 0);
    while rounds == 0 || start.elapsed() < duration {
        let mut rust = start_workload(run, binary, "word-count", "rust", &own("rust"))?;
        wait_for_owners(run, protocol, &["java", "rust"])?;
        catch_up(run, &mut flow, &mut [&mut java, &mut rust])?;
        java.process.kill();
        wait_for_owners(run, protocol, &["rust"])?;
        catch_up(run, &mut flow, &mut [&mut rust])?;
        java.restart()?;
        wait_for_owners(run, protocol, &["java", "rust"])?;
        catch_up(run, &mut flow, &mut [&mut java, &mut rust])?;
        let status = rust.process.terminate(Duration::from_secs(60))?;
        ensure!(status.success(), "the Rust instance ended with {status}");
        catch_up(run, &mut flow, &mut [&mut java])?;
        rounds += 1;
    }
    Ok(format!("{} while each side took over {rounds} times", judge(run, flow, &mut [&mut java])?))
}

/// Waits until exactly these instances run counting tasks, by the group's description.
fn wait_for_owners(run: &mut Run, protocol: Protocol, names: &[&str]) -> Result<()> {
    let bootstrap = run.bootstrap.clone();
    run.nodes.until(&format!("counting tasks on {names:?}"), |_| {
        let clients = match protocol {
            Protocol::Classic => {
                let text =
                    call(&bootstrap, &format!("kafka-consumer-groups --describe --group {APPLICATION}"))?;
                let counting = text.lines().filter(|line| line.contains("-repartition"));
                Vec::from_iter(counting.filter_map(|line| line.split_whitespace().last().map(String::from)))
            }
            Protocol::Streams => {
                let text = call(
                    &bootstrap,
                    &format!("kafka-streams-groups --describe --group {APPLICATION} --json"),
                )?;
                let groups: serde_json::Value = serde_json::from_str(&text)?;
                let members = groups[0]["members"].as_array().into_iter().flatten();
                let counting =
                    members.filter(|member| member["tasks"]["active"].to_string().contains("\"1_"));
                counting.map(|member| member["client"].as_str().unwrap_or_default().to_owned()).collect()
            }
        };
        let owners: BTreeSet<&str> = clients.iter().filter_map(|client| client.split('-').next()).collect();
        ensure!(owners.iter().eq(names), "the owners are {owners:?}");
        println!("    counting tasks on {}", names.join(" and "));
        Ok(Some(()))
    })
}
