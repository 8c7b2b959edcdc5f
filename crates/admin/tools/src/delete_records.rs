//! kafka-delete-records: deletes the records before the given offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use client::Error;
use text::json;
use types::TopicPartition;

use crate::admin::{Admin, TopicAndPartition, java_text};
use crate::connecting::block_on;
use crate::options::{CommandLine, OptionDefinition, Parsed, text};
use crate::output::say;
use crate::{ToolExit, json_input};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "delete-records",
    about: "This tool helps to delete records of the given partitions down to the specified offset.",
    options: OPTIONS,
    examples: &["--bootstrap-server localhost:9092 --offset-json-file offsets.json"],
};

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,…", "Required. The brokers to connect to."),
    text("command-config", "file", "Properties of the client."),
    text(
        "offset-json-file",
        "file",
        "Required. {\"partitions\": [{\"topic\": \"events\", \"partition\": 0, \"offset\": 42}], \"version\": 1}; an \
         offset of -1 deletes all records below the high watermark.",
    ),
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    parsed.required("bootstrap-server")?;
    let path = parsed.required("offset-json-file")?;
    let text = json_input::file(path).map_err(ToolExit::error)?;
    let wanted = read(&text).map_err(ToolExit::error)?;
    block_on(async {
        let admin = crate::admin::connect(parsed, "deleteRecords").await?;
        for topic in BTreeSet::from_iter(wanted.keys().map(|(topic, _)| topic)) {
            crate::own_command::warn(cluster_jobs::topic_owners::warning(topic));
        }
        say!("Executing records delete operation");
        let outcomes = delete(&admin, wanted).await?;
        say!("Records delete operation completed:");
        for ((topic, partition), outcome) in outcomes {
            match outcome {
                Ok(low) => say!("partition: {topic}-{partition}\tlow_watermark: {low}"),
                Err(error) => {
                    crate::tool_exit::note_failure();
                    say!("partition: {topic}-{partition}\terror: {}", java_text(&error));
                }
            }
        }
        Ok(())
    })
}

fn read(text: &str) -> Result<BTreeMap<TopicAndPartition, i64>, String> {
    let json = json_input::parse(text)?;
    json_input::check_version(&json)?;
    let row = |row| {
        let topic_partition =
            (json::field(row, "topic", json::string)?, json::field(row, "partition", json::integer)?);
        Ok((topic_partition, json::field(row, "offset", json::long)?))
    };
    let rows = json::optional(&json, "partitions", json::array(row))?;
    let (mut wanted, mut duplicates) = (BTreeMap::new(), Vec::new());
    for (topic_partition, offset) in rows.ok_or_else(|| "Missing partitions field".to_owned())? {
        let name = format!("{}-{}", topic_partition.0, topic_partition.1);
        if wanted.insert(topic_partition, offset).is_some() {
            duplicates.push(name);
        }
    }
    match duplicates.is_empty() {
        true => Ok(wanted),
        false => {
            Err(format!("Offset json file contains duplicate topic partitions: {}", duplicates.join(",")))
        }
    }
}

/// Asks the leader of each partition to delete the partition's records.
async fn delete(
    admin: &Admin,
    wanted: BTreeMap<TopicAndPartition, i64>,
) -> Result<BTreeMap<TopicAndPartition, Result<i64, Error>>, Error> {
    let mut outcomes = BTreeMap::new();
    for ((topic, partition), offset) in wanted {
        let of = TopicPartition { topic: topic.as_str().into(), partition };
        let outcome = admin.delete_records(&of, offset).await;
        outcomes.insert((topic, partition), outcome.map_err(crate::own_command::with_kafka_text));
    }
    Ok(outcomes)
}
