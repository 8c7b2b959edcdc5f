//! kafka-consumer-groups: lists, describes and deletes consumer groups, and resets and deletes their offsets.
//! As in Kafka's tool, errors from the cluster are printed on standard output and the exit code is 0.

pub mod delete;
pub mod describe;
pub mod list;
pub mod offsets;
pub mod options;
pub mod plan;
pub mod reset;
pub mod time;
pub mod uncommitted;
mod view;

use std::process::ExitCode;

use client::Error;
use protocol::ErrorCode;

use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition};
use crate::connecting::block_on;
use crate::options::Parsed;
use crate::output::say;

pub use list::{kind, list_groups};
pub use options::COMMAND_LINE;
pub use view::{Group, Member, group};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    options::check(parsed)?;
    if let Some(regex) = parsed.value("validate-regex")? {
        match coordinator::group::compile_subscription(regex) {
            Ok(_) => say!("The regular expression `{regex}` is valid."),
            Err(reason) => {
                crate::tool_exit::note_failure();
                say!("The regular expression `{regex}` is invalid: {reason}.");
            }
        }
        return Ok(());
    }
    list::check(parsed)?;
    let outcome = cluster(parsed).and_then(|cluster| {
        block_on(async {
            let admin = crate::admin::connect_to(cluster, "listNodes").await?;
            if parsed.has("list") {
                list::run(&admin, parsed).await
            } else if parsed.has("describe") {
                describe::run(&admin, parsed).await
            } else if parsed.has("delete") {
                delete::groups(&admin, parsed).await
            } else if parsed.has("delete-offsets") {
                delete::offsets(&admin, parsed).await
            } else {
                reset::run(&admin, parsed).await
            }
        })
    });
    match outcome {
        Err(ToolExit::Error(message)) => {
            print_error(&format!("Executing consumer group command failed due to {message}"));
            Ok(())
        }
        other => other,
    }
}

/// A client for the cluster, with --timeout as its request timeout.
pub fn cluster(parsed: &Parsed) -> Result<client::Cluster, ToolExit> {
    let mut properties = crate::connecting::client_properties(parsed)?;
    let timeout = parsed.number::<i64>("timeout").map_err(|stop| match stop {
        ToolExit::Usage(text) => ToolExit::Error(text),
        other => other,
    })?;
    let timeout = timeout.unwrap_or(5000).to_string();
    properties.entry("request.timeout.ms".to_owned()).or_insert(timeout);
    Ok(crate::connecting::admin_cluster(&properties)?)
}

pub fn print_error(text: &str) {
    crate::tool_exit::note_failure();
    say!("\nError: {text}");
    if text.contains("is not a classic group") {
        eprintln!("For a streams group, use: barnabas streams-groups --describe --group GROUP");
        eprintln!("For a share group, use: barnabas share-groups --describe --group GROUP");
    }
}

/// The error of a broker as Kafka's tool prints it, with the name of the exception.
pub fn java_error(error: &Error) -> ToolExit {
    ToolExit::error(crate::admin::java_text(error))
}

/// The groups given with --group, or every group for --all-groups.
pub async fn selected_groups(admin: &Admin, parsed: &Parsed) -> Result<Vec<String>, ToolExit> {
    if parsed.has("all-groups") {
        return list::names(admin).await;
    }
    let mut names: Vec<String> = Vec::new();
    for name in parsed.values("group") {
        if !names.iter().any(|known| known == name) {
            names.push(name.to_owned());
        }
    }
    Ok(names)
}

/// The partitions that the arguments name as `topic` or `topic:0,1`. `on_missing` handles a topic that
/// does not exist.
pub async fn topic_partitions(
    admin: &Admin,
    arguments: &[&str],
    on_missing: impl Fn(&str, Error) -> Result<(), ToolExit>,
) -> Result<Vec<TopicAndPartition>, ToolExit> {
    let mut topic_partitions = Vec::new();
    for argument in arguments {
        let (topic, partitions) = split(argument)?;
        match partitions {
            Some(partitions) => {
                topic_partitions.extend(partitions.into_iter().map(|one| (topic.clone(), one)))
            }
            None => match partitions_of(admin, &topic).await {
                Ok(partitions) => {
                    topic_partitions.extend(partitions.into_iter().map(|one| (topic.clone(), one)))
                }
                Err(error) => on_missing(&topic, error)?,
            },
        }
    }
    Ok(topic_partitions)
}

pub async fn partitions_of(admin: &Admin, topic: &str) -> Result<Vec<i32>, Error> {
    let metadata = admin.metadata(Some(&[topic])).await?;
    let found = metadata.topics.iter().find(|one| one.name.as_deref() == Some(topic));
    let Some(found) = found else { return Err(Error::Broker(ErrorCode::UnknownTopicOrPartition, None)) };
    Error::check(found.error_code, None)?;
    let mut partitions: Vec<i32> = found.partitions.iter().map(|one| one.partition_index).collect();
    partitions.sort_unstable();
    Ok(partitions)
}

/// Parses `topic` or `topic:0,1`.
pub fn split(argument: &str) -> Result<(String, Option<Vec<i32>>), ToolExit> {
    let Some((topic, partitions)) = argument.split_once(':') else { return Ok((argument.to_owned(), None)) };
    let partition = |text: &str| {
        let text = text.trim();
        let wrong = || {
            let of_kafka = format!("Invalid partition '{text}' specified in topic arg '{argument}''");
            ToolExit::Usage(crate::short_forms::worded(
                of_kafka,
                format!("'{text}' is not the number of a partition"),
            ))
        };
        text.parse::<i32>().map_err(|_| wrong())
    };
    let partitions = partitions.split(',').map(partition).collect::<Result<Vec<i32>, ToolExit>>()?;
    Ok((topic.to_owned(), Some(partitions)))
}
