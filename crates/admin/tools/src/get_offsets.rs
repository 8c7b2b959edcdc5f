//! kafka-get-offsets: prints each partition's earliest offset, latest offset, or offset for a timestamp.

use std::process::ExitCode;

use client::{ClientConfig, Error, Properties};
use protocol::ErrorCode;
use regex::Regex;

use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition, java_text};
use crate::connecting::block_on;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, text};
use crate::output::say;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "get-offsets",
    about: "An interactive shell for getting topic-partition offsets.",
    options: OPTIONS,
    examples: &[
        "--bootstrap-server localhost:9092 --topic events",
        "--bootstrap-server localhost:9092 --topic-partitions events:0-2,orders.*:1 --time earliest",
    ],
};

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,…", "Required. The brokers to connect to."),
    text("command-config", "file", "Properties of the client."),
    text("topic", "name", "The topics, as a regular expression. Default: all."),
    text("partitions", "0,1,…", "Partitions of the topics. Default: all."),
    text("topic-partitions", "topic:0-2,…", "Topics and their partitions: a number, or a range whose end is exclusive."),
    text(
        "time",
        "time",
        "A timestamp, or -1 or latest, -2 or earliest, -3 or max-timestamp, -4 or earliest-local, -5 or latest-tiered, -6 \
         or earliest-pending-upload. The last three are for tiered storage. Without it, -4 is the same as -2.",
    )
    .default_value("latest"),
    flag("exclude-internal-topics", "Excludes internal topics."),
];

const SENTINELS: [(&str, i64); 6] = [
    ("latest", -1),
    ("earliest", -2),
    ("max-timestamp", -3),
    ("earliest-local", -4),
    ("latest-tiered", -5),
    ("earliest-pending-upload", -6),
];

/// A rule that selects partitions: a pattern for the topic name, and the start (inclusive) and end (exclusive) of a
/// range of partitions.
type Rule = (Regex, i64, i64);

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let servers = parsed.required("bootstrap-server")?;
    let occurred = |text: &str| ToolExit::error(format!("Error occurred: {text}"));
    if parsed.has("topic-partitions") && (parsed.has("topic") || parsed.has("partitions")) {
        return Err(occurred("--topic-partitions cannot be used with --topic or --partitions"));
    }
    let timestamp = timestamp(parsed.value("time")?.unwrap_or("latest")).map_err(|text| occurred(&text))?;
    let rules = rules(parsed)?.map_err(|text| occurred(&text))?;
    let exclude_internal = parsed.has("exclude-internal-topics");
    let servers = Properties::from([("bootstrap.servers".to_owned(), servers.to_owned())]);
    ClientConfig::from_properties(&servers)
        .map_err(|_| ToolExit::usage("Please provide valid host:port like host1:9091,host2:9092"))?;
    let cluster = crate::connecting::cluster(parsed)?;
    block_on(async {
        let admin = crate::admin::connect_to(cluster, "listTopics").await?;
        let topic_partitions = topic_partitions(&admin, &rules, exclude_internal).await?;
        if topic_partitions.is_empty() {
            return Err(occurred("Could not match any topic-partitions with the specified filters"));
        }
        let wanted: Vec<(TopicAndPartition, i64)> =
            topic_partitions.into_iter().map(|topic_partition| (topic_partition, timestamp)).collect();
        let mut found = crate::admin::offsets(&admin, &wanted).await?;
        if let Some((name, _)) = SENTINELS[4..].iter().find(|(_, value)| *value == timestamp)
            && found.values().all(|offset| matches!(offset, Ok(..0)))
        {
            eprintln!(
                "No partition has an offset for {name}. To see what is tiered and uploaded, use: barnabas tiered-storage status"
            );
        }
        for ((topic, partition), _) in &wanted {
            match found.remove(&(topic.clone(), *partition)) {
                Some(Ok(offset)) if offset >= 0 => say!("{topic}:{partition}:{offset}"),
                Some(Err(error)) => {
                    crate::tool_exit::note_failure();
                    eprintln!(
                        "Skip getting offsets for topic-partition {topic}-{partition} due to error: {}",
                        java_text(&with_kafka_text(error))
                    );
                }
                _ => {}
            }
        }
        Ok(())
    })
}

/// The error to print. If a broker does not support a special timestamp, such as -6, the text is that of Kafka's tool.
fn with_kafka_text(error: Error) -> Error {
    match error {
        Error::Broker(ErrorCode::UnsupportedVersion, _) | Error::Unsupported(_) | Error::Unwritable(_) => {
            Error::Broker(
                ErrorCode::UnsupportedVersion,
                Some("The version of API is not supported.".to_owned()),
            )
        }
        _ => error,
    }
}

fn timestamp(text: &str) -> Result<i64, String> {
    let named = SENTINELS.iter().find(|(name, _)| *name == text).map(|(_, value)| *value);
    named.or_else(|| text.parse().ok()).ok_or_else(|| {
        let all: Vec<String> = SENTINELS.iter().map(|(name, value)| format!("{value} or {name}")).collect();
        format!(
            "Malformed time argument {text}. Please use {}, or a specified long format timestamp",
            all.join(" / ")
        )
    })
}

fn rules(parsed: &Parsed) -> Result<Result<Vec<Rule>, String>, ToolExit> {
    if let Some(list) = parsed.value("topic-partitions")? {
        return Ok(list.split(',').map(rule).collect());
    }
    let topic = parsed.value("topic")?.unwrap_or(".*");
    let Some(topic) = whole_name_regex(topic) else {
        return Ok(Err(format!("{topic} is an invalid regex.")));
    };
    let Some(list) = parsed.value("partitions")? else { return Ok(Ok(vec![(topic, 0, i64::MAX)])) };
    let number = |text: &str| text.trim().parse::<i64>().ok();
    let numbers: Option<Vec<i64>> = list.split(',').map(number).collect();
    let wrong =
        format!("--partitions expects a comma separated list of numeric partition ids, but received: {list}");
    let rules =
        numbers.map(|all| all.into_iter().map(|one| (topic.clone(), one, one.saturating_add(1))).collect());
    Ok(rules.ok_or(wrong))
}

fn whole_name_regex(expression: &str) -> Option<Regex> {
    Regex::new(&text::pattern::anchored(expression)).ok()
}

/// Parses `topic`, `topic:1`, `topic:1-3`, `topic:1-`, `topic:-3` or `:1`.
fn rule(text: &str) -> Result<Rule, String> {
    let wrong = || format!("org.apache.kafka.tools.TerseException: Invalid rule specification: {text}");
    let (topic, range) = text.split_once(':').unwrap_or((text, ""));
    let topic = whole_name_regex(if topic.is_empty() { ".*" } else { topic }).ok_or_else(wrong)?;
    let number = |text: &str, empty: i64| {
        if text.is_empty() { Ok(empty) } else { text.parse::<u32>().map(i64::from).map_err(|_| wrong()) }
    };
    let (first, end) = match range.split_once('-') {
        Some((first, end)) => (number(first, 0)?, number(end, i64::MAX)?),
        None if range.is_empty() => (0, i64::MAX),
        None => {
            let one = number(range, 0)?;
            (one, one + 1)
        }
    };
    Ok((topic, first, end))
}

async fn topic_partitions(
    admin: &Admin,
    rules: &[Rule],
    exclude_internal: bool,
) -> Result<Vec<TopicAndPartition>, ToolExit> {
    let mut topic_partitions = Vec::new();
    for topic in admin.metadata(None).await?.topics {
        let Some(name) = topic.name.filter(|_| !(exclude_internal && topic.is_internal)) else { continue };
        for partition in topic.partitions {
            let number = i64::from(partition.partition_index);
            let fits = |(topic, first, end): &Rule| topic.is_match(&name) && (*first..*end).contains(&number);
            if rules.iter().any(fits) {
                topic_partitions.push((name.to_string(), partition.partition_index));
            }
        }
    }
    topic_partitions.sort_unstable();
    Ok(topic_partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_servers_are_reported_before_a_missing_config_file() {
        for (servers, config, expected) in [
            ("foo", "/missing/file", "Please provide valid host:port"),
            ("localhost:1", "/missing/file", "NoSuchFileException: /missing/file"),
        ] {
            let line = ["--bootstrap-server", servers, "--command-config", config].map(str::to_owned);
            let (ToolExit::Usage(text) | ToolExit::Error(text)) =
                run(&Parsed::parse(OPTIONS, &line).unwrap()).unwrap_err()
            else {
                panic!("{servers} {config}")
            };
            assert!(text.contains(expected), "{text}");
        }
    }

    #[test]
    fn a_timeout_is_not_called_an_unsupported_version() {
        for (error, expected) in [
            (Error::TimedOut("no response".into()), "no response"),
            (Error::Disconnected("closed".into()), "closed"),
            (Error::Unwritable("too new".into()), "The version of API is not supported."),
        ] {
            assert_eq!(with_kafka_text(error).to_string(), expected);
        }
    }

    #[test]
    fn rules_select_topics_and_ranges_with_an_exclusive_end() {
        for (text, topic, range) in [
            ("t", "t", Some((0, i64::MAX))),
            ("t:1", "t", Some((1, 2))),
            ("t:1-3", "t", Some((1, 3))),
            ("t:1-", "t", Some((1, i64::MAX))),
            ("t:-3", "t", Some((0, 3))),
            (":0", "any", Some((0, 1))),
            ("t:a", "t", None),
        ] {
            let found = rule(text).ok();
            assert!(found.as_ref().is_none_or(|(regex, ..)| regex.is_match(topic)), "{text}");
            assert_eq!(found.map(|(_, first, end)| (first, end)), range, "{text}");
        }
    }
}
