//! Kafka Streams counts words. After each kill it restores its counts from their compacted changelog.

use std::path::PathBuf;

use anyhow::Result;

use super::feed::WORDS_PER_LINE;
use super::run::Run;
use super::verdicts;
use crate::support::program::Program;
use crate::support::topic::Topic;

pub const APPLICATION: &str = "word-count";

/// The record cache is disabled, so that each word of the input produces one output record. An instance's own
/// properties come later and win.
const PROPERTIES: &str = "\
processing.guarantee=exactly_once_v2
num.stream.threads=2
statestore.cache.max.bytes=0
commit.interval.ms=500
";

pub fn check(run: &mut Run) -> Result<String> {
    let topics = (run.topic("input")?, run.topic("output")?);
    let mut program = instance(run, "instance", "session.timeout.ms=6000\nheartbeat.interval.ms=1000\n")?;
    count_words(run, &mut program, &topics)
}

/// Starts an instance of the Kafka Streams application. It keeps its state and its log file in a folder called `name`.
pub fn instance(run: &Run, name: &str, own_properties: &str) -> Result<Program> {
    let (folder, properties) = folder_and_properties(run, name, own_properties)?;
    Program::with_properties("WordCount", &properties, &folder)
}

pub fn folder_and_properties(run: &Run, name: &str, own_properties: &str) -> Result<(PathBuf, String)> {
    let folder = run.folder.join(name);
    std::fs::create_dir_all(&folder)?;
    let properties = format!(
        "{PROPERTIES}{own_properties}application.id={APPLICATION}\nbootstrap.servers={}\nstate.dir={}\n",
        run.bootstrap,
        folder.join("state").display()
    );
    Ok((folder, properties))
}

/// Feeds the input while the nodes and this instance are killed, and checks the counts.
pub fn count_words(run: &mut Run, program: &mut Program, (input, output): &(Topic, Topic)) -> Result<String> {
    let mut flow = run.flow(input, output, WORDS_PER_LINE)?;
    run.kill_in_turn(program, std::slice::from_mut(&mut flow))?;
    verdicts::word_counts(&flow.output.records, flow.feed.count())?;
    Ok(format!("each of {} words was counted once", flow.feed.count() * WORDS_PER_LINE))
}
