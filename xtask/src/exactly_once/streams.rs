//! Kafka Streams counts words. After each kill it restores its counts from their compacted changelog.

use anyhow::Result;

use super::feed::WORDS_PER_LINE;
use super::program::Program;
use super::run::Run;
use super::verdicts;

/// Without a cache, each word of the input gives one record of the output.
const PROPERTIES: &str = "\
application.id=word-count
processing.guarantee=exactly_once_v2
num.stream.threads=2
statestore.cache.max.bytes=0
commit.interval.ms=500
session.timeout.ms=6000
heartbeat.interval.ms=1000
";

pub fn check(run: &mut Run) -> Result<String> {
    let (input, output) = (run.topic("input")?, run.topic("output")?);
    let state = run.folder.join("state");
    let properties =
        format!("{PROPERTIES}bootstrap.servers={}\nstate.dir={}\n", run.bootstrap, state.display());
    let mut program = Program::with_properties("WordCount", &properties, &run.folder)?;
    let mut flow = run.flow(&input, &output, WORDS_PER_LINE)?;
    run.kill_in_turn(&mut program, std::slice::from_mut(&mut flow))?;
    verdicts::word_counts(&flow.output.records, flow.feed.count())?;
    Ok(format!("each of {} words was counted once", flow.feed.count() * WORDS_PER_LINE))
}
