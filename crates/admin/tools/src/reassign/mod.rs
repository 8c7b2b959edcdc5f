//! kafka-reassign-partitions: moves replicas to other brokers and log directories while clients continue to
//! work.
//!
//! `plan` reads and writes the JSON of an assignment, `cluster` sends the requests, `throttles` limits the
//! bandwidth of moves, `log_dirs` moves replicas between the directories of a broker. The other modules hold
//! the actions.

mod cluster;
mod execute;
mod generate;
mod log_dirs;
mod options;
mod plan;
mod throttles;
mod verify;

use std::process::ExitCode;

use client::Error;
use protocol::ErrorCode;

use crate::ToolExit;
use crate::admin::{TopicAndPartition, java_text, joined};
use crate::connecting::block_on;
use crate::options::Parsed;
use crate::output::say;

pub use cluster::ongoing;
pub use options::{COMMAND_LINE, check};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

/// Why an action failed. The message of either variant is printed on standard output.
enum Failed {
    /// Printed as it is.
    Plain(String),
    /// Printed after `Error: `.
    Error(String),
}

impl From<Error> for Failed {
    fn from(error: Error) -> Failed {
        Failed::Error(java_text(&error))
    }
}

impl From<ToolExit> for Failed {
    fn from(stop: ToolExit) -> Failed {
        match stop {
            ToolExit::Usage(text) | ToolExit::Error(text) => Failed::Error(text),
            ToolExit::Code(code) => Failed::Error(format!("exit code {code}")),
        }
    }
}

impl Failed {
    fn unknown_partition(text: String) -> Failed {
        Error::Broker(ErrorCode::UnknownTopicOrPartition, Some(text)).into()
    }
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let action = options::check(parsed)?;
    let message = match run_action(parsed, action) {
        Ok(()) => return Ok(()),
        Err(Failed::Plain(text)) => text,
        Err(Failed::Error(text)) => format!("Error: {text}"),
    };
    say!("{message}");
    Err(ToolExit::Code(1))
}

fn run_action(parsed: &Parsed, action: &str) -> Result<(), Failed> {
    let file = |option: &str| -> Result<String, Failed> {
        crate::json_input::file(parsed.required(option)?).map_err(Failed::Error)
    };
    let mut text = String::new();
    match action {
        "generate" => text = file("topics-to-move-json-file")?,
        "list" => {}
        _ => text = file("reassignment-json-file")?,
    }
    let limits = throttles::Limits::from_options(parsed)?;
    let timeout = log_dirs::timeout(parsed)?;
    let outcome = block_on(async {
        let admin = crate::admin::connect(parsed, "listPartitionReassignments").await?;
        Ok(match action {
            "generate" => {
                let brokers = parsed.required("broker-list")?;
                generate::run(&admin, &text, brokers, !parsed.has("disable-rack-aware")).await
            }
            "execute" => {
                let options = execute::ExecuteOptions {
                    additional: parsed.has("additional"),
                    same_factor: parsed.has("disallow-replication-factor-change"),
                    limits,
                    timeout,
                };
                execute::run(&admin, &text, &options).await
            }
            "verify" => verify::run(&admin, &text, parsed.has("preserve-throttles")).await,
            "cancel" => execute::cancel(&admin, &text, parsed.has("preserve-throttles"), timeout).await,
            _ => verify::list(&admin).await,
        })
    });
    outcome?
}

/// The text `topic-partition` for a partition.
fn name((topic, partition): &TopicAndPartition) -> String {
    format!("{topic}-{partition}")
}

/// Partitions joined by commas.
fn names<'a>(topic_partitions: impl IntoIterator<Item = &'a TopicAndPartition>) -> String {
    topic_partitions.into_iter().map(name).collect::<Vec<_>>().join(",")
}

/// The plural suffix for this count: empty for 1, and otherwise `s`.
fn plural(count: usize) -> &'static str {
    if count == 1 { "" } else { "s" }
}

/// Formats numbers as Java prints a list: `[1, 2]`.
fn bracketed(numbers: &[i32]) -> String {
    format!("[{}]", joined(numbers).replace(',', ", "))
}
