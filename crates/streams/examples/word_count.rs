//! Counts the words of the lines in `quickstart-events`, and writes each new count to `output-topic`.
//!
//! `cargo run --release -p barnabas-streams --example word_count -- localhost:9092`

use barnabas_streams::{Config, Result, RunError, StreamsBuilder, Topology};

fn topology() -> Result<Topology> {
    let builder = StreamsBuilder::new();
    let words = builder
        .stream::<Option<String>, String>("quickstart-events")
        .flat_map_values(|line| line.to_lowercase().split_whitespace().map(String::from).collect::<Vec<_>>())
        .group_by(|_, word| word.clone())
        .count();
    words.to_stream().to("output-topic");
    builder.build()
}

fn main() -> Result<(), RunError> {
    let bootstrap = std::env::args().nth(1).unwrap_or("localhost:9092".into());
    barnabas_streams::run(topology()?, Config::new("word-count", &bootstrap).set("commit.interval.ms", 1000))
}

#[test]
fn counts_the_words_of_lines_without_keys() -> Result<()> {
    let driver = barnabas_streams::TestDriver::new(&topology()?)?;
    let lines = driver.input_topic::<String, String>("quickstart-events");
    lines.pipe_value("Hello Kafka")?;
    lines.pipe_value("hello  streams")?;
    let counts = driver.output_topic::<String, i64>("output-topic").read_key_values()?;
    assert_eq!(
        counts,
        [("hello", 1), ("kafka", 1), ("hello", 2), ("streams", 1)].map(|(word, count)| (word.into(), count))
    );
    Ok(())
}
