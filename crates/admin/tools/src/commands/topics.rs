//! `barnabas topics list|create|describe|delete`. They take all options of kafka-topics.

use std::process::ExitCode;

use client::{Admin, ErrorCode};
use cluster_view::controller::Moves;
use cluster_view::topics as view;
use serde_json::{Value, json};

use super::{TABLE, missing, prints_table, size_cell, topic_details};
use crate::connecting::block_on;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, joined};
use crate::output::{say, table};
use crate::topics::{self, OPTIONS, change, create};
use crate::{ToolExit, admin};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "topics",
    about: "Lists, creates, describes and deletes topics.",
    options: &joined::<{ OPTIONS.len() + OWN.len() }>(OPTIONS, OWN),
    examples: &[
        "list",
        "create orders --partitions 3 --config retention.ms=3d",
        "describe orders",
        "describe orders --configs",
        "describe --under-replicated-partitions",
        "delete orders",
        "delete 'test-.*'",
    ],
};

const OWN: &[OptionDefinition] = &[
    OptionDefinition {
        about: "With --list or --describe: prints the table that a terminal gets, also into a pipe.",
        ..TABLE
    },
    flag("configs", "With --describe: all configs in effect, and where each value comes from."),
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    topics::check(parsed)?;
    block_on(async {
        let admin = admin::connect(parsed, "listTopics").await?;
        if parsed.has("list") {
            return list(&admin, parsed).await;
        }
        if parsed.has("create") {
            return create(&admin, parsed).await;
        }
        topics::refuse_hidden(&admin, parsed).await?;
        if parsed.has("delete") {
            change::delete(&admin, parsed).await
        } else {
            topic_details::print(&admin, parsed).await
        }
    })
}

pub async fn json(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    topics::check(parsed)?;
    if parsed.has("describe") {
        topics::refuse_hidden(admin, parsed).await?;
        return topic_details::json(admin, parsed).await;
    }
    Ok(listed(admin, parsed).await?.iter().map(row).collect())
}

async fn listed(admin: &Admin, parsed: &Parsed) -> Result<Vec<view::Topic>, ToolExit> {
    let is_selected = topics::filter(parsed)?;
    let mut all = view::all(&admin.cluster).await?;
    all.retain(|topic| is_selected(&topic.name, topic.is_internal));
    Ok(all)
}

fn row(topic: &view::Topic) -> Value {
    json!({
        "name": topic.name.as_str(),
        "id": topic.id.to_string(),
        "internal": topic.is_internal,
        "partitions": topic.partition_count(),
        "replicas": topic.replication_factor(&Moves::new()),
    })
}

async fn list(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let topics = listed(admin, parsed).await?;
    if !prints_table(parsed) {
        for topic in topics {
            say!("{}", topic.name);
        }
        return Ok(());
    }
    if topics.is_empty() {
        eprintln!("There is no topic to list, or ACLs hide them. To create one: barnabas topics create NAME");
        return Ok(());
    }
    let sizes = topic_details::sizes(admin, &topics).await;
    let mut rows = Vec::new();
    for topic in &topics {
        let mut row = row(topic);
        row["size"] = size_cell(topic.partitions().map(|one| sizes.largest(&topic.name, one.index)).sum());
        rows.push(row);
    }
    table(&["name", "partitions", "replicas", "size"], rows, false);
    Ok(())
}

async fn create(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    for (name, outcome) in admin.create_topics(vec![create::creatable_topic(parsed)?]).await? {
        let Err(error) = outcome else {
            say!("Created topic {name}.");
            continue;
        };
        let advice = match error.code() {
            Some(ErrorCode::TopicAlreadyExists) if parsed.has("if-not-exists") => continue,
            Some(ErrorCode::TopicAlreadyExists) => format!("To see it: barnabas topics describe {name}"),
            Some(ErrorCode::InvalidReplicationFactor) => {
                "To see the brokers: barnabas broker list".to_owned()
            }
            _ => return Err(missing::config(error, &parsed.values("config")).into()),
        };
        return Err(ToolExit::error(format!("{error} {advice}")));
    }
    Ok(())
}
