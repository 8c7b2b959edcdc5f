//! kafka-console-consumer: prints the records of topics on standard output.

pub mod command_line;
mod coordinator_records;
mod deserializer;
pub mod formatter;

use std::io::{BufWriter, Write};
use std::process::ExitCode;
use std::time::Duration;

use client::{Cluster, Consumer, ConsumerConfig, ConsumerRecord, Error, Pattern};
use types::TopicPartition;

use crate::interrupted::interrupted;
use crate::options::{self, Parsed};
use crate::output::say;
use crate::{ToolExit, connecting, java, read_failures};
pub use command_line::COMMAND_LINE;
use command_line::{Settings, StartPosition};
use formatter::Formatter;

const LOGGER: &str = "org.apache.kafka.tools.consumer.ConsoleConsumer";

pub fn main(arguments: Vec<String>) -> ExitCode {
    options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let settings = Settings::read(parsed)?;
    let failed = |error: Error| unknown_error(&java::thrown(&error));
    let cluster = connecting::logging_cluster(&settings.properties).map_err(failed)?;
    let config = connecting::consumer_options(&settings.properties).map_err(failed)?;
    connecting::block_on(consume(cluster, config, settings))
}

/// Logs an exception as Kafka's tool does. The tool then ends with exit code 1.
fn unknown_error(exception: &str) -> ToolExit {
    java::log_error("Unknown error when running consumer: ", LOGGER, Some(exception));
    ToolExit::Code(1)
}

async fn consume(cluster: Cluster, config: ConsumerConfig, settings: Settings) -> Result<(), ToolExit> {
    let mut consumer = Consumer::new(cluster.clone(), config);
    assign_or_subscribe(&mut consumer, &settings)?;
    let (mut written, mut interruption) = (0, None);
    let outcome = tokio::select! {
        outcome = print(&mut consumer, &cluster, &settings, &mut written) => outcome,
        stop = interrupted() => {
            interruption = Some(stop);
            Ok(())
        }
    };
    eprintln!("Processed a total of {written} messages");
    // All records have been printed by now, so a failure to leave the group is ignored.
    let _ = tokio::time::timeout(Duration::from_secs(10), crate::connecting::close_consumer(consumer)).await;
    if settings.systest_events {
        say!("shutdown_complete");
    }
    outcome.map_err(|exception| unknown_error(&exception))?;
    interruption.map_or(Ok(()), Err)
}

fn assign_or_subscribe(consumer: &mut Consumer, settings: &Settings) -> Result<(), ToolExit> {
    let failed = |error: Error| unknown_error(&java::thrown(&error));
    match (&settings.topic, settings.partition) {
        (Some(topic), Some(partition)) => {
            let partition = TopicPartition { topic: topic.as_str().into(), partition };
            consumer.assign([partition.clone()]);
            match settings.start {
                StartPosition::Earliest => consumer.seek_to_time(&partition, client::EARLIEST),
                StartPosition::Latest => consumer.seek_to_time(&partition, client::LATEST),
                StartPosition::At(offset) => consumer.seek(&partition, offset),
            }
            Ok(())
        }
        (Some(topic), None) => consumer.subscribe(vec![topic.clone()]).map_err(failed),
        (None, _) => {
            let pattern = settings.include.clone().unwrap_or_default();
            let whole = regex::Regex::new(&text::pattern::anchored(&pattern));
            let whole = whole.map_err(|error| {
                unknown_error(&format!("java.util.regex.PatternSyntaxException: {error}"))
            })?;
            consumer.subscribe_pattern(Pattern::new(move |topic| whole.is_match(topic))).map_err(failed)
        }
    }
}

/// Prints records until `max_messages` have been printed or no record arrives within the timeout. An error is formatted
/// like a Java exception.
async fn print(
    consumer: &mut Consumer,
    cluster: &Cluster,
    settings: &Settings,
    written: &mut u64,
) -> Result<(), String> {
    let mut out = BufWriter::with_capacity(64 << 10, std::io::stdout());
    let wait = settings.timeout.unwrap_or(Duration::from_secs(1 << 30));
    while settings.max_messages.is_none_or(|max| *written < max) {
        let records = match consumer.poll(wait).await {
            Ok(records) if !records.is_empty() => records,
            Ok(_) => {
                log_termination("org.apache.kafka.common.errors.TimeoutException");
                read_failures::warn_of_stalled_partitions(consumer, cluster).await;
                break;
            }
            Err(error) => {
                log_termination(&java::thrown(&error));
                return Err(java::thrown(&error));
            }
        };
        for record in records {
            if settings.max_messages.is_some_and(|max| *written >= max) {
                // Seek back to the first record that was not printed. Otherwise the consumer would commit an offset
                // beyond that record, and the next run would skip it.
                let partition = TopicPartition { topic: record.topic.clone(), partition: record.partition };
                let position = consumer.position(&partition).unwrap_or(i64::MAX);
                consumer.seek(&partition, record.offset.min(position));
                continue;
            }
            *written += 1;
            write(&mut out, &settings.formatter, &record, settings.skip_on_error)?;
        }
        if let Err(error) = out.flush() {
            crate::output::note_write_failure(&error);
            eprintln!("Unable to write to standard out, closing consumer.");
            break;
        }
    }
    Ok(())
}

fn log_termination(exception: &str) {
    java::log_error("Error processing message, terminating consumer process: ", LOGGER, Some(exception));
}

fn write(
    out: &mut impl Write,
    formatter: &Formatter,
    record: &ConsumerRecord,
    skip_on_error: bool,
) -> Result<(), String> {
    let mut text = Vec::with_capacity(128);
    let Err(error) = formatter.write(record, None, &mut text) else {
        // An error is ignored here: the next flush detects that standard output is closed.
        let _ = out.write_all(&text);
        return Ok(());
    };
    let exception = format!("org.apache.kafka.common.errors.SerializationException: {error}");
    if !skip_on_error {
        return Err(exception);
    }
    java::log_error("Error processing message, skipping this message: ", LOGGER, Some(&exception));
    Ok(())
}
