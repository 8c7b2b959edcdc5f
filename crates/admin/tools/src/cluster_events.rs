//! `barnabas cluster events`: prints the recent events of all brokers, merged by time.

use std::process::ExitCode;
use std::time::Duration;

use cluster_view::brokers::fenced_brokers;
use cluster_view::first_to_answer;
use health::Events;
use serde_json::json;

use crate::options::{CommandLine, Parsed, flag, integer, text};
use crate::output::{say, table};
use crate::{ToolExit, connecting, dates};

const TIMEOUT: Duration = Duration::from_secs(5);
const EVENTS_SHOWN: usize = 100;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "cluster",
    about: "Prints the recent events of all brokers, the newest last.",
    options: &[
        flag("list", "Lists the events."),
        text(
            "search",
            "text",
            "Only the events whose kind or text contains this, such as a topic or a group.",
        ),
        integer("limit", "count", "The most events (default: the last 100, and all with --json)."),
        flag("json", "Prints JSON."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &["events --search billing", "events --search member_expelled", "events --json"],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let search = parsed.value("search")?.unwrap_or_default();
    let limit = parsed.number("limit")?.unwrap_or(if parsed.has("json") { usize::MAX } else { EVENTS_SHOWN });
    let mut found = connecting::block_on(read(parsed))?;
    found.events.retain(|event| event.kind.contains(search) || event.text.contains(search));
    let older = found.events.drain(..found.events.len().saturating_sub(limit)).count();
    for omission in found.omissions() {
        eprintln!("WARN {omission}");
    }
    if older > 0 {
        eprintln!("Left out: {}. Use --search or --limit.", text::plural(older, "older event"));
    }
    if parsed.has("json") {
        say!("{:#}", json!(found));
        return Ok(());
    }
    let rows = found.events.iter().map(|event| {
        let time = dates::format(event.time_ms, "yyyy-MM-dd'T'HH:mm:ss'Z'");
        let nodes: Vec<String> = event.nodes.iter().map(i32::to_string).collect();
        json!({ "time": time, "nodes": nodes.join(","), "kind": event.kind, "event": event.text })
    });
    table(&["time", "nodes", "kind", "event"], rows.collect(), false);
    Ok(())
}

async fn read(parsed: &Parsed) -> Result<Events, ToolExit> {
    let given = connecting::cluster(parsed)?;
    let find = async {
        let cluster = first_to_answer(&given).await?;
        let fenced = fenced_brokers(&cluster.any().await?).await?;
        Ok::<_, client::Error>((cluster, fenced))
    };
    let silent = |_| ToolExit::error("No broker responds. Name another with --bootstrap-server.");
    let (cluster, fenced) = tokio::time::timeout(2 * TIMEOUT, find).await.map_err(silent)??;
    let mut found = health::events(&cluster, TIMEOUT).await;
    if found.events.is_empty() && found.missing.len() == cluster.metadata().brokers.len() {
        return Err(ToolExit::error(found.omissions().collect::<Vec<_>>().join("\n")));
    }
    found.missing.extend(fenced.into_iter().map(|id| (id, "it is down or fenced".to_owned())));
    Ok(found)
}
