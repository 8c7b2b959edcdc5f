//! `barnabas broker add` and `barnabas broker replace`, which run on the machine of the node. Both write its properties
//! if it has none, format its empty directories, start it, and wait. Each step is skipped if it is done already, so an
//! interrupted command can be repeated with the node's file.

mod certificate;
mod checks;
mod new_file;
mod node;
mod peers;
mod quorum;
mod replace;
mod settings;

use std::path::PathBuf;
use std::time::Duration;

use client::Admin;
use cluster_jobs::{BrokerState, BrokerStatus, Job, Preview, Stage};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::broker::node_id;
use super::session::Session;
use super::{cancel, follow, view};
use crate::ToolExit;
use crate::connecting::{properties_file, without_java_class};
use crate::output::say;
use node::Node;
use quorum::Quorum;
pub use replace::replace;

/// Paths with their contents.
type NewFiles = Vec<(PathBuf, String)>;

/// A node registers as soon as it reaches a controller, and before it recovers its logs.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(60);

/// What a command waits for, besides that the node serves and votes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    Serving,
    InSync,
    /// Also the end of a maintenance that lasts until the restart, because plans leave the broker out until then.
    Restarted,
}

pub async fn add(session: &mut Session<'_>) -> Result<(), ToolExit> {
    let parsed = session.parsed;
    let snapshot = session.snapshot().await?;
    if parsed.has("cancel") {
        let broker = required_id(session)?;
        return cancel::run(session, &snapshot, &Job::Add { broker, rack: None }).await;
    }
    follow::check_kafka_options(session, &snapshot).await?;
    let quorum = Quorum::describe(&session.cluster).await?;
    let brokers = snapshot.status().brokers;
    let next_id =
        brokers.iter().map(|one| one.id).chain(quorum.node_ids()).max().unwrap_or(0).saturating_add(1);
    let id = given_id(session)?.unwrap_or(next_id);
    let is_known = brokers.iter().any(|one| one.id == id) || quorum.has_voter(id);
    let in_use = || {
        ToolExit::error(format!(
            "The cluster has a node {id} already. Choose another id, or use: barnabas broker replace"
        ))
    };
    if is_known && !file(session, id)?.exists() {
        return Err(in_use());
    }
    let node = prepare(session, id, &brokers, &quorum).await?;
    if is_known && node.directory_id().is_none() {
        return Err(in_use());
    }
    if !node.config.roles.broker {
        return Err(ToolExit::error(format!(
            "{}: process.roles does not have 'broker'.",
            node.file.display()
        )));
    }
    checks::address(&node, &brokers)?;
    let job = Job::Add { broker: id, rack: node.config.str("broker.rack").map(str::to_owned) };
    let preview = snapshot.preview(&job)?;
    let report = json!({ "job": job, "plan": preview, "node": describe(&node) });
    if !preview.refusals.is_empty() {
        session.print("refused", report, "");
        return Err(ToolExit::error(preview.refusals.join("\n")));
    }
    if snapshot.stage(&job) != Stage::Running
        && has_its_share(&brokers, &preview, id)
        && !quorum.lacks_vote(&node)
    {
        peers::wait_until_reachable(session, &node).await?;
        session.print(
            "unchanged",
            report,
            &format!("Broker {id} is in the cluster, and has its share. Nothing was added."),
        );
        return Ok(());
    }
    for note in view::notes(&preview) {
        session.line.note(&note);
    }
    if parsed.has("dry-run") {
        if !parsed.has("json") {
            print_steps(&node, &quorum);
            view::print_plan(&preview);
        }
        session.print("dry_run", report, "This was a dry run. Nothing was changed.");
        return Ok(());
    }
    let has_balancer = follow::check_options(session, &snapshot).await?;
    launch(session, &node, &quorum, is_online(&brokers, id))?;
    if has_balancer {
        cluster_jobs::start(&session.cluster, &snapshot, &job).await?;
    }
    if parsed.has("no-start") {
        session.print("prepared", report, &next_steps(session, &node, "add"));
        return Ok(());
    }
    wait_for_node(session, &node, Goal::Serving).await?;
    if parsed.has("no-wait") {
        session.print(
            "started",
            report,
            &format!("Broker {id} has joined. To see it fill up: barnabas cluster balance --status"),
        );
        return Ok(());
    }
    session.line.note(&format!(
        "Broker {id} has joined. Its first replicas may wait for further new brokers. {}",
        view::summary(&preview)
    ));
    let last = follow::finish(session, &job, has_balancer).await?;
    if let Ok(observation) = health::observe(&session.cluster, peers::NODE_TIMEOUT).await {
        let flags = crate::live::connection_flags(&session.cluster, None);
        for finding in observation.facts.growth {
            session.line.note(&format!("Warning: {}", finding.with_flags(&flags).sentence()));
        }
    }
    let load = last.status().brokers.iter().find(|one| one.id == id).map(|one| one.load).unwrap_or_default();
    session.print(
        "done",
        report,
        &format!("Broker {id} is added. Replicas: {}, {}.", load.replicas, view::size(load.bytes)),
    );
    Ok(())
}

/// Whether the broker runs, is to stay, and would gain no replica.
fn has_its_share(brokers: &[BrokerStatus], preview: &Preview, id: i32) -> bool {
    let is_staying = |one: &BrokerStatus| !matches!(one.state, BrokerState::Draining | BrokerState::Removed);
    brokers.iter().any(|one| one.id == id && one.is_online && is_staying(one))
        && preview.brokers.iter().any(|one| one.id == id && one.after.replicas <= one.before.replicas)
}

fn is_online(brokers: &[BrokerStatus], id: i32) -> bool {
    brokers.iter().any(|one| one.id == id && one.is_online)
}

fn required_id(session: &Session<'_>) -> Result<i32, ToolExit> {
    given_id(session)?.ok_or_else(|| match session.parsed.value("file") {
        Ok(Some(path)) => {
            ToolExit::error(format!("{path} does not exist. If the file is lost, give the node's --id."))
        }
        _ => ToolExit::error("Name the node's properties file, or give its --id."),
    })
}

/// The id in `--id`, or in the named file if that exists.
fn given_id(session: &Session<'_>) -> Result<Option<i32>, ToolExit> {
    let of_option = session.parsed.value("id")?.map(node_id).transpose()?;
    let Some(path) = session.parsed.value("file")?.filter(|path| std::path::Path::new(path).exists()) else {
        return Ok(of_option);
    };
    let id =
        Node::new(path.into(), &properties_file(path).map_err(without_java_class)?, NewFiles::new())?.id();
    if of_option.is_some_and(|other| other != id) {
        return Err(ToolExit::error(format!("{path} has node.id={id}, which differs from --id.")));
    }
    Ok(Some(id))
}

fn file(session: &Session<'_>, id: i32) -> Result<PathBuf, ToolExit> {
    let path = session.parsed.value("file")?.map_or_else(|| format!("broker-{id}.properties"), str::to_owned);
    std::path::absolute(&path).map_err(|error| ToolExit::error(format!("'{path}': {error}")))
}

async fn prepare(
    session: &mut Session<'_>,
    id: i32,
    brokers: &[BrokerStatus],
    quorum: &Quorum,
) -> Result<Node, ToolExit> {
    let path = file(session, id)?;
    let node = if path.exists() {
        let name = path.display().to_string();
        let node = Node::new(path, &properties_file(&name).map_err(without_java_class)?, NewFiles::new())?;
        if node.id() != id {
            return Err(ToolExit::error(format!("{name} has node.id={}, not {id}.", node.id())));
        }
        checks::options(session, &node)?;
        node
    } else {
        let (properties, files) = new_file::prepare(session, id, &path, brokers, quorum).await?;
        Node::new(path, &properties, files)?
    };
    checks::directories(&node, &quorum.cluster_id)?;
    Ok(node)
}

fn describe(node: &Node) -> Value {
    json!({
        "id": node.id(),
        "file": node.file.display().to_string(),
        "written": Vec::from_iter(node.new_files.iter().map(|(path, _)| path.display().to_string())),
        "formatted": node.empty_directories(),
        "log": node.log().display().to_string(),
    })
}

fn print_steps(node: &Node, quorum: &Quorum) {
    for (path, _) in &node.new_files {
        say!("It would write {}.", path.display());
    }
    for directory in node.empty_directories() {
        say!("It would format {directory}.");
    }
    if quorum.lacks_vote(node) {
        let step = if quorum.has_voter(node.id()) {
            "swap the quorum's old voter for"
        } else {
            "give a vote in the quorum to"
        };
        say!("It would {step} this node.");
    }
    let listeners = node.config.given.get("advertised.listeners").or(node.config.given.get("listeners"));
    say!("Node {} would run at {}.\n", node.id(), listeners.map_or("its default address", String::as_str));
}

fn next_steps(session: &Session<'_>, node: &Node, verb: &str) -> String {
    let servers = session.cluster.config().bootstrap_servers.join(",");
    let file = node.file.display();
    format!(
        "Node {} is prepared. Start it with {file}. Then finish with: barnabas broker {verb} {file} --bootstrap-server {servers}",
        node.id()
    )
}

fn launch(session: &mut Session<'_>, node: &Node, quorum: &Quorum, is_running: bool) -> Result<(), ToolExit> {
    let empty = node.empty_directories().join(", ");
    node.write_files()?;
    node.format(&quorum.cluster_id)?;
    for (path, _) in &node.new_files {
        session.line.note(&format!("Wrote {}.", path.display()));
    }
    if !empty.is_empty() {
        session.line.note(&format!("Formatted {empty}."));
    }
    // A node that systemd has just started listens before it is registered.
    let is_started = is_running || empty.is_empty() && node.is_listening();
    if !is_started && !session.parsed.has("no-start") {
        let advice =
            format!("Correct that, and repeat the command with only the file {}", node.file.display());
        let started = node.start().inspect_err(|_| session.line.note(&advice))?;
        for line in started.lines() {
            session.line.note(line);
        }
    }
    Ok(())
}

async fn wait_for_node(session: &mut Session<'_>, node: &Node, goal: Goal) -> Result<(), ToolExit> {
    let id = node.id();
    let admin = Admin::new(session.cluster.clone());
    let aftermath =
        format!("Node {id} keeps running. To continue, repeat the command with {}", node.file.display());
    let mut seen = Instant::now();
    let work = async |session: &mut Session<'_>| loop {
        let snapshot = session.next_snapshot().await?;
        let broker = snapshot.status().brokers.into_iter().find(|one| one.id == id);
        if node.is_listening() && (broker.is_some() || !node.config.roles.broker) {
            seen = Instant::now();
        } else if seen.elapsed() > REGISTRATION_TIMEOUT {
            return Err(ToolExit::error(format!(
                "Node {id} has not joined the cluster. Its log says why: {}",
                node.log().display()
            )));
        }
        let vote = match vote(&admin, node).await {
            Err(error) if error.is_retriable() => Some(error.to_string()),
            outcome => outcome?,
        };
        match (vote, broker.filter(|broker| broker.is_online)) {
            (Some(reason), _) => session.line.show("", Some(&reason)),
            (None, None) if node.config.roles.broker => {
                session.line.show("", Some(&format!("broker {id} starts")))
            }
            (None, Some(BrokerStatus { load, lagging_replicas: lagging @ 1.., .. }))
                if goal != Goal::Serving =>
            {
                let in_sync = load.replicas - lagging;
                session.line.show(
                    &format!("{in_sync} of {} replicas in sync, {}", load.replicas, view::size(load.bytes)),
                    None,
                );
            }
            (None, Some(BrokerStatus { state: BrokerState::MaintenanceUntilRestart, .. }))
                if goal == Goal::Restarted => {}
            (None, _) => return Ok(()),
        }
    };
    session.wait(aftermath, work).await?;
    peers::wait_until_reachable(session, node).await
}

/// What the node's vote still waits for.
async fn vote(admin: &Admin, node: &Node) -> Result<Option<String>, client::Error> {
    let Some(directory) = node.directory_id().filter(|_| node.config.roles.controller) else {
        return Ok(None);
    };
    let quorum = Quorum::describe(&admin.cluster).await?;
    if quorum.lacks_vote(node) {
        return quorum.admit(admin, node, directory).await.map(Some);
    }
    Ok(quorum.is_behind(node.id()).then(|| format!("node {} copies the metadata log", node.id())))
}
