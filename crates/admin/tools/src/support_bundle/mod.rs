//! `barnabas support-bundle`: writes what a cluster says about itself into one JSON file. It sends no Fetch request, and
//! all text passes `redaction`. A part that cannot be read is named in `missing`, and never fails the command.

mod groups;
mod redaction;
mod sections;

use std::collections::BTreeMap;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::ExitCode;

use client::Error;
use client::messages::DescribeConfigsResponse;
use cluster_jobs::clients::Selection;
use serde::Serialize;
use serde_json::{Map, Value, json};
use tokio::time::{Instant, timeout_at};

use crate::every_broker::EveryBroker;
use crate::options::{CommandLine, Parsed, flag, text};
use crate::output::say;
use crate::{ToolExit, clients, connecting, dates, live};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "support-bundle",
    about: "Writes the state of a cluster into one JSON file, without secrets or records.",
    options: &[
        text("file", "file", "The file to create."),
        flag("write", "Writes the bundle."),
        text("timeout", "duration", "How long the nodes have to respond (default: 30s).")
            .default_value("30s"),
        flag("json", "Prints JSON."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &["--bootstrap-server kafka-1:9092,kafka-2:9092", "incident.json --timeout 2m"],
};

/// The parts that a node has not given for one reason.
#[derive(Serialize)]
struct Gap {
    /// `None` for a part of the whole cluster.
    node: Option<i32>,
    parts: Vec<&'static str>,
    reason: String,
}

#[derive(Default)]
struct Bundle {
    parts: Map<String, Value>,
    missing: Vec<Gap>,
}

impl Bundle {
    fn note_gap(&mut self, node: Option<i32>, part: &'static str, reason: &str) {
        let reason = redaction::text(reason).into_owned();
        match self.missing.iter_mut().find(|gap| gap.node == node && gap.reason == reason) {
            Some(gap) => gap.parts.push(part),
            None => self.missing.push(Gap { node, parts: vec![part], reason }),
        }
    }

    fn add(&mut self, part: &'static str, outcome: Result<Value, String>) {
        if let Err(reason) = &outcome {
            self.note_gap(None, part, reason);
        }
        self.parts.insert(part.to_owned(), outcome.unwrap_or_default());
    }

    fn add_by_broker(&mut self, part: &'static str, outcomes: BTreeMap<i32, Result<Value, Error>>) {
        let mut by_broker = Map::new();
        for (broker, outcome) in outcomes {
            match outcome {
                Ok(value) => drop(by_broker.insert(broker.to_string(), value)),
                Err(error) => self.note_gap(Some(broker), part, &error.to_string()),
            }
        }
        self.add(part, Ok(by_broker.into()));
    }

    fn add_merged(&mut self, part: &'static str, value: Value, missing: &BTreeMap<i32, String>) {
        for (broker, reason) in missing {
            self.note_gap(Some(*broker), part, reason);
        }
        self.add(part, Ok(value));
    }

    fn add_events(&mut self, outcomes: BTreeMap<i32, Result<DescribeConfigsResponse, Error>>) {
        let mut responses = Vec::new();
        for (broker, outcome) in outcomes {
            match outcome {
                Ok(response) => responses.push((broker, Some(response))),
                Err(error) => self.note_gap(Some(broker), "events", &error.to_string()),
            }
        }
        let merged = health::Events::from_responses(responses);
        self.add_merged("events", json!(merged.events), &merged.missing);
    }

    /// Clients reach a node that is only a controller through the brokers, which tell only its place in the quorum.
    fn note_controllers(&mut self, brokers: &EveryBroker) {
        let voters = self.parts["quorum"]["voters"].as_array().into_iter().flatten();
        let ids = Vec::from_iter(voters.filter_map(|voter| i32::try_from(voter["id"].as_i64()?).ok()));
        for id in ids {
            if !brokers.online.contains_key(&id) && !brokers.offline.contains(&id) {
                for part in ["versions", "configs", "metrics"] {
                    self.note_gap(
                        Some(id),
                        part,
                        "it is only a controller. Add its log and its /metrics yourself",
                    );
                }
            }
        }
    }
}

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let now = jiff::Timestamp::from_second(dates::now_ms() / 1000).unwrap_or_default();
    let default_name = format!("barnabas-support-{}.json", now.strftime("%Y%m%d-%H%M%S"));
    let name = parsed.value("file")?.unwrap_or(&default_name);
    let path = Path::new(name);
    if name == "-" {
        return Err(ToolExit::error("The bundle cannot go to standard output. Name a file."));
    }
    if path.symlink_metadata().is_ok() {
        return Err(ToolExit::error(format!("{name} exists already. Name another file.")));
    }
    let cannot_write = |error: std::io::Error| ToolExit::error(format!("Cannot write {name}: {error}"));
    // A mistake in the path shows before the wait for the cluster.
    drop(temporary_beside(path).map_err(cannot_write)?);
    let Bundle { parts, mut missing } =
        connecting::block_on(async { Ok(collect(&EveryBroker::find(parsed).await?).await) })?;
    missing.sort_by_key(|gap| gap.node);
    let mut all = Map::new();
    all.insert("created".to_owned(), now.to_string().into());
    all.insert("created_by".to_owned(), concat!("barnabas ", env!("CARGO_PKG_VERSION")).into());
    all.insert("missing".to_owned(), json!(missing));
    all.extend(parts);
    let mut all = Value::Object(all);
    redaction::everywhere(&mut all);
    write(path, &all).map_err(cannot_write)?;
    if parsed.has("json") {
        say!("{:#}", json!({ "file": name, "missing": missing }));
        return Ok(());
    }
    for Gap { node, parts, reason } in &missing {
        let of_node = node.map(|id| format!(" of node {id}")).unwrap_or_default();
        eprintln!("WARN The bundle lacks the {}{of_node}: {reason}", parts.join(", "));
    }
    say!("Wrote {name}. It has no secrets and no records, but it names users, hosts, topics and groups.");
    Ok(())
}

async fn collect(brokers: &EveryBroker) -> Bundle {
    let (status, events, quorum, topics, quotas, versions, configs, groups, metrics, mut clients) = tokio::join!(
        status(brokers),
        brokers.ask(sections::events),
        sections::quorum(brokers),
        sections::topics(brokers),
        sections::quotas(brokers),
        brokers.ask(sections::versions),
        brokers.ask(sections::configs),
        brokers.ask(groups::coordinated),
        brokers.ask(sections::metrics),
        clients::read(brokers),
    );
    let mut bundle = Bundle::default();
    bundle.add("status", status);
    bundle.add_events(events);
    bundle.add("quorum", quorum);
    bundle.add_by_broker("versions", versions);
    bundle.add_by_broker("configs", configs);
    bundle.add("quotas", quotas);
    bundle.add("topics", topics);
    bundle.add_by_broker("groups", groups);
    bundle.add_merged("clients", json!(clients.rows(Selection::default())), &clients.missing);
    bundle.add_by_broker("metrics", metrics);
    bundle.note_controllers(brokers);
    bundle
}

/// The output of `cluster status --json`.
async fn status(brokers: &EveryBroker) -> Result<Value, String> {
    let view = live::query(&brokers.cluster, None, brokers.deadline - Instant::now());
    let view = timeout_at(brokers.deadline, Box::pin(view)).await;
    Ok(view.map_err(|_| "the check did not end in time")?.map_err(ToolExit::into_message)?.json())
}

/// Only its owner may read the file.
fn temporary_beside(path: &Path) -> std::io::Result<tempfile::NamedTempFile> {
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    directory.map(std::fs::metadata).transpose()?;
    // The library's error names the temporary file, which the user does not know.
    tempfile::NamedTempFile::new_in(directory.unwrap_or(Path::new("."))).map_err(|error| error.kind().into())
}

/// The file appears only when it is complete, and replaces none that has appeared meanwhile.
fn write(path: &Path, bundle: &Value) -> std::io::Result<()> {
    let file = temporary_beside(path)?;
    let mut out = BufWriter::new(file.as_file());
    writeln!(out, "{bundle:#}")?;
    out.flush()?;
    drop(out);
    file.persist_noclobber(path).map(drop).map_err(|failure| failure.error)
}
