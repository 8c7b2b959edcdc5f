//! Implements `--json` for the short forms whose tools lack it. The result is printed on standard output as a single
//! JSON value, for use by other programs. Fields are never removed from this format. An error is printed as a line on
//! standard error, with exit code 1.

use std::process::ExitCode;

use serde_json::{Value, json};

use crate::admin::Admin;
use crate::commands::{group_list, groups, topics};
use crate::connecting::block_on;
use crate::options::Parsed;
use crate::output::say;
use crate::{ToolExit, metadata_quorum, reassign};

/// `calls` are the arguments of the tool for each name. The results of several are arrays, which are joined.
pub fn main(tool: &str, calls: &[Vec<String>]) -> ExitCode {
    let outcomes = calls.iter().map(|arguments| run(tool, arguments).map_err(|stop| (stop, arguments)));
    match outcomes.collect::<Result<Vec<Value>, _>>() {
        Ok(mut values) => {
            let value = match values.len() {
                1 => values.remove(0),
                _ => values.iter().filter_map(Value::as_array).flatten().cloned().collect(),
            };
            say!("{value:#}");
            crate::tool_exit::with_failures(ExitCode::SUCCESS)
        }
        Err((stop, arguments)) => {
            let code = stop.report(String::new);
            crate::own_command::explain_denial(tool, arguments);
            code
        }
    }
}

fn run(tool: &str, arguments: &[String]) -> Result<Value, ToolExit> {
    let line = match tool {
        "metadata-quorum" => return metadata_quorum::json::describe(&arguments[1..]),
        "reassign-partitions" => reassign::COMMAND_LINE,
        "topics-command" => topics::COMMAND_LINE,
        "groups-list" => group_list::COMMAND_LINE,
        _ => groups::COMMAND_LINE,
    };
    let parsed = Parsed::parse(line.options, arguments)?;
    parsed.warn_of_unused();
    block_on(async {
        let admin = crate::admin::connect(&parsed, "describeCluster").await?;
        match tool {
            "reassign-partitions" => list_reassignments(&admin, &parsed).await,
            "topics-command" => topics::json(&admin, &parsed).await,
            "groups-list" => group_list::json(&admin, &parsed).await,
            _ => groups::json(&admin, &parsed).await,
        }
    })
}

async fn list_reassignments(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    reassign::check(parsed)?;
    let rows = reassign::ongoing(admin, None).await?.into_iter().map(|((topic, partition), one)| {
        json!({
            "topic": topic,
            "partition": partition,
            "replicas": one.replicas,
            "adding": one.adding,
            "removing": one.removing,
        })
    });
    Ok(rows.collect())
}
