//! kafka-leader-election: elects the preferred replica of partitions as their leader, or any replica if no
//! in-sync replica is left.

use std::collections::BTreeMap;
use std::process::ExitCode;

use client::{Cluster, Error};
use protocol::messages::elect_leaders_request::TopicPartitions;
use protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};
use protocol::{ErrorCode, Str};
use text::json;

use crate::admin::{Admin, TopicAndPartition, java_text};
use crate::connecting::{self, block_on};
use crate::options::{CommandLine, OptionDefinition, Parsed, cannot_parse, flag, integer, text};
use crate::output::say;
use crate::{ToolExit, json_input};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "leader-election",
    about: "This tool attempts to elect a new leader for a set of topic partitions. The type of elections supported are \
            preferred replicas and unclean replicas.",
    options: OPTIONS,
    examples: &[
        "--bootstrap-server localhost:9092 --election-type preferred --all-topic-partitions",
        "--bootstrap-server localhost:9092 --election-type unclean --topic orders --partition 3",
    ],
};

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,…", "Required. The brokers to connect to."),
    text("command-config", "file", "Properties of the client."),
    text("admin.config", "file", "Deprecated: use --command-config."),
    text(
        "election-type",
        "preferred|unclean",
        "Required. preferred: elect the first replica of each partition. unclean: if a partition has no leader, elect a \
         replica that is not in sync; records that only other replicas have are lost.",
    ),
    text("topic", "name", "The topic of one partition; with --partition."),
    integer("partition", "number", "The partition; with --topic."),
    flag("all-topic-partitions", "All partitions that need an election."),
    text("path-to-json-file", "file", "{\"partitions\": [{\"topic\": \"orders\", \"partition\": 1}]}"),
];

/// How long the brokers may take for the election: `default.api.timeout.ms` of this tool.
const TIMEOUT_MS: i32 = 30_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
enum Kind {
    Preferred = 0,
    Unclean = 1,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Kind::Preferred => "PREFERRED",
            Kind::Unclean => "UNCLEAN",
        }
    }
}

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    check(parsed)?;
    let kind = match parsed.value("election-type")?.unwrap_or("").to_ascii_lowercase().as_str() {
        "preferred" => Kind::Preferred,
        "unclean" => Kind::Unclean,
        _ => return Err(cannot_parse("election-type", parsed.value("election-type")?.unwrap_or(""))),
    };
    let topic_partitions = topic_partitions(parsed)?;
    let cluster = cluster(parsed).map_err(connecting::without_java_class)?;
    block_on(async {
        let admin = crate::admin::connect_to(cluster, "electLeaders").await?;
        let response = elect(&admin, kind, topic_partitions.as_deref()).await?;
        let (lines, failed) = outcome(kind, &response);
        for line in lines {
            say!("{line}");
        }
        match failed {
            0 => Ok(()),
            failed => Err(ToolExit::error(format!("{failed} replica(s) could not be elected"))),
        }
    })
}

fn check(parsed: &Parsed) -> Result<(), ToolExit> {
    let missing: Vec<&str> =
        ["bootstrap-server", "election-type"].into_iter().filter(|name| !parsed.has(name)).collect();
    if !missing.is_empty() {
        return Err(ToolExit::error(format!("Missing required option(s): {}", missing.join(", "))));
    }
    parsed.check_invalid("admin.config", &["command-config"])?;
    const PLACES: [&str; 3] = ["topic", "all-topic-partitions", "path-to-json-file"];
    if PLACES.iter().filter(|name| parsed.has(name)).count() != 1 {
        let text = format!("One and only one of the following options is required: {}", PLACES.join(", "));
        return Err(ToolExit::error(text));
    }
    match (parsed.has("topic"), parsed.has("partition")) {
        (true, false) => Err(ToolExit::error("Missing required option(s): partition")),
        (false, true) => Err(ToolExit::error("Option partition is only allowed if topic is used")),
        _ => Ok(()),
    }
}

/// The partitions that the command line selects; None for all.
fn topic_partitions(parsed: &Parsed) -> Result<Option<Vec<TopicAndPartition>>, ToolExit> {
    if let Some(path) = parsed.value("path-to-json-file")? {
        let text = json_input::file(path)
            .map_err(|words| ToolExit::error(format!("java.io.IOException: {words}")))?;
        return read(&text).map(Some).map_err(ToolExit::Error);
    }
    match (parsed.value("topic")?, parsed.number::<i32>("partition")?) {
        (Some(topic), Some(partition)) => Ok(Some(vec![(topic.to_owned(), partition)])),
        _ => Ok(None),
    }
}

fn read(text: &str) -> Result<Vec<TopicAndPartition>, String> {
    if text::trim(text).is_empty() {
        return Err("Replica election data is empty".to_owned());
    }
    let json = json_input::parse(text)?;
    let topic_partition =
        |row| Ok((json::field(row, "topic", json::string)?, json::field(row, "partition", json::integer)?));
    let topic_partitions = json::optional(&json, "partitions", json::array(topic_partition));
    let topic_partitions = topic_partitions
        .map_err(|wrong| format!("com.fasterxml.jackson.databind.JsonMappingException: {wrong}"))?;
    let topic_partitions =
        topic_partitions.ok_or_else(|| "Replica election data is missing \"partitions\" field".to_owned())?;
    let duplicates = json_input::duplicates(&topic_partitions);
    match duplicates.is_empty() {
        true => Ok(topic_partitions),
        false => {
            let duplicates = names(&duplicates);
            Err(format!("Replica election data contains duplicate partitions: [{duplicates}]"))
        }
    }
}

fn names(topic_partitions: &[TopicAndPartition]) -> String {
    let names: Vec<String> =
        topic_partitions.iter().map(|(topic, partition)| format!("{topic}-{partition}")).collect();
    names.join(", ")
}

fn cluster(parsed: &Parsed) -> Result<Cluster, ToolExit> {
    let Some(path) = parsed.value("admin.config")? else { return connecting::cluster(parsed) };
    say!(
        "Option --admin.config has been deprecated and will be removed in a future version. Use --command-config \
         instead."
    );
    Ok(connecting::admin_cluster(&connecting::properties_with_file(parsed, Some(path))?)?)
}

async fn elect(
    admin: &Admin,
    kind: Kind,
    topic_partitions: Option<&[TopicAndPartition]>,
) -> Result<ElectLeadersResponse, ToolExit> {
    let topic_partitions = topic_partitions.map(|topic_partitions| {
        let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for (topic, partition) in topic_partitions {
            topics.entry(topic).or_default().push(*partition);
        }
        let topic =
            |(topic, partitions): (&str, Vec<i32>)| TopicPartitions { topic: Str::from(topic), partitions };
        topics.into_iter().map(topic).collect()
    });
    let request = ElectLeadersRequest { election_type: kind as i8, topic_partitions, timeout_ms: TIMEOUT_MS };
    let answer = admin.call(&request).await;
    let answer = answer.and_then(|answer| Error::check(answer.error_code, None).map(|()| answer));
    answer.map_err(|error| match error {
        Error::TimedOut(_) => ToolExit::error("Timeout waiting for election results"),
        error if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            crate::own_command::note_denial(&error);
            ToolExit::error("Not authorized to perform leader election")
        }
        error => ToolExit::error(java_text(&error)),
    })
}

/// The lines to print, and the number of elections that failed.
fn outcome(kind: Kind, response: &ElectLeadersResponse) -> (Vec<String>, usize) {
    let (mut elected, mut not_needed, mut failed) = (Vec::new(), Vec::new(), Vec::new());
    for topic in &response.replica_election_results {
        for one in &topic.partition_result {
            let topic_partition = (topic.topic.to_string(), one.partition_id);
            match Error::check(one.error_code, one.error_message.as_ref()) {
                Ok(()) => elected.push(topic_partition),
                Err(error) if error.code() == Some(ErrorCode::ElectionNotNeeded) => {
                    not_needed.push(topic_partition)
                }
                Err(error) => failed.push((topic_partition, error)),
            }
        }
    }
    let kind = kind.name();
    let mut lines = Vec::new();
    if !elected.is_empty() {
        elected.sort();
        lines.push(format!(
            "Successfully completed leader election ({kind}) for partitions {}",
            names(&elected)
        ));
    }
    if !not_needed.is_empty() {
        not_needed.sort();
        lines.push(format!("Valid replica already elected for partitions {}", names(&not_needed)));
    }
    for ((topic, partition), error) in &failed {
        let why = java_text(error);
        lines.push(format!(
            "Error completing leader election ({kind}) for partition: {topic}-{partition}: {why}"
        ));
    }
    (lines, failed.len())
}

#[cfg(test)]
mod tests {
    use protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};

    use super::*;

    #[test]
    fn partitions_are_read_from_json() {
        const MAPPING: &str = "com.fasterxml.jackson.databind.JsonMappingException: ";
        for (text, expected) in [
            (r#"{"partitions":[{"topic":"t","partition":1}]}"#, Ok(vec![("t".to_owned(), 1)])),
            (r#"{"partitions":[]}"#, Ok(vec![])),
            ("", Err("Replica election data is empty".to_owned())),
            ("{}", Err("Replica election data is missing \"partitions\" field".to_owned())),
            (
                r#"{"partitions":[{"topic":"t","partition":1},{"topic":"t","partition":1}]}"#,
                Err("Replica election data contains duplicate partitions: [t-1]".to_owned()),
            ),
            (
                r#"{"partitions":[{"topic":"t"}]}"#,
                Err(format!("{MAPPING}No such field exists: `partition` (partitions[0])")),
            ),
            (
                r#"{"partitions":[{"topic":"t","partition":"x"}]}"#,
                Err(format!("{MAPPING}Expected `Integer` value, received \"x\" (partitions[0].partition)")),
            ),
        ] {
            assert_eq!(read(text), expected, "{text}");
        }
    }

    #[test]
    fn partitions_are_printed_by_outcome() {
        let row = |partition_id, code: ErrorCode, text: &str| PartitionResult {
            partition_id,
            error_code: code.code(),
            error_message: (!text.is_empty()).then(|| Str::from(text)),
        };
        let topic = |topic: &str, partition_result| ReplicaElectionResult {
            topic: Str::from(topic),
            partition_result,
        };
        let response = ElectLeadersResponse {
            replica_election_results: vec![
                topic("b", vec![row(1, ErrorCode::None, ""), row(0, ErrorCode::None, "")]),
                topic("a", vec![row(2, ErrorCode::ElectionNotNeeded, "")]),
                topic("c", vec![row(7, ErrorCode::UnknownTopicOrPartition, "No such topic as c")]),
            ],
            ..ElectLeadersResponse::default()
        };
        let (lines, failed) = outcome(Kind::Preferred, &response);
        assert_eq!(failed, 1);
        assert_eq!(
            lines,
            [
                "Successfully completed leader election (PREFERRED) for partitions b-0, b-1",
                "Valid replica already elected for partitions a-2",
                "Error completing leader election (PREFERRED) for partition: c-7: \
                 org.apache.kafka.common.errors.UnknownTopicOrPartitionException: No such topic as c",
            ]
        );
    }
}
