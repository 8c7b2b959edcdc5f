//! `barnabas broker replace`: starts a node in place of one that has lost some or all of its disks.

use std::time::Duration;

use cluster_jobs::{BrokerStatus, Snapshot};
use serde_json::json;
use tokio::time::Instant;

use super::node::Node;
use super::quorum::Quorum;
use super::{
    Goal, checks, describe, is_online, launch, next_steps, prepare, print_steps, required_id, wait_for_node,
};
use crate::ToolExit;
use crate::jobs::session::Session;

/// By default, a broker that was killed is fenced after 9 seconds. An election takes less.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(12);

pub async fn replace(session: &mut Session<'_>) -> Result<(), ToolExit> {
    let parsed = session.parsed;
    let id = required_id(session)?;
    let snapshot = settled_snapshot(session, id).await?;
    let quorum = Quorum::describe(&session.cluster).await?;
    let brokers = snapshot.status().brokers;
    if !brokers.iter().any(|one| one.id == id) && !quorum.node_ids().any(|other| other == id) {
        return Err(ToolExit::error(format!(
            "The cluster has no node {id}. To add one, use: barnabas broker add"
        )));
    }
    if !brokers.iter().any(|one| one.id == id) && !quorum.has_voter(id) && !super::file(session, id)?.exists()
    {
        return Err(ToolExit::error(format!(
            "Node {id} is neither a broker nor a voter, so its roles are unknown. Name its properties file."
        )));
    }
    let node = prepare(session, id, &brokers, &quorum).await?;
    let is_running = is_online(&brokers, id) || !node.config.roles.broker && node.is_listening();
    let report = json!({ "node": describe(&node) });
    let own = brokers.iter().find(|one| one.id == id);
    let formats = !node.empty_directories().is_empty();
    if formats || own.is_some_and(|own| !own.failed_directories.is_empty()) {
        check_replacement(session, &snapshot, id, is_running)
            .inspect_err(|_| session.print("refused", report.clone(), ""))?;
    }
    // This is no error, because the command is also repeated to wait for a node that systemd has started.
    if is_running
        && own.is_none_or(|own| own.lagging_replicas == 0)
        && !quorum.lacks_vote(&node)
        && !quorum.is_behind(id)
    {
        super::peers::wait_until_reachable(session, &node).await?;
        let mut text = format!("Node {id} runs already, and is in sync. Nothing was replaced.");
        for other in brokers.iter().filter(|one| !one.is_online) {
            text += &format!(" Broker {} is down.", other.id);
        }
        session.print("unchanged", report, &text);
        return Ok(());
    }
    checks::address(&node, &brokers)?;
    warn_of_new_address(session, &node, own, &quorum);
    if parsed.has("dry-run") {
        if !parsed.has("json") {
            print_steps(&node, &quorum);
        }
        session.print("dry_run", report, "This was a dry run. Nothing was changed.");
        return Ok(());
    }
    launch(session, &node, &quorum, is_running)?;
    if parsed.has("no-start") {
        session.print("prepared", report, &next_steps(session, &node, "replace"));
    } else if parsed.has("no-wait") {
        wait_for_node(session, &node, Goal::Serving).await?;
        session.print(
            "started",
            report,
            &format!("Node {id} runs. To see it catch up: barnabas broker list"),
        );
    } else {
        wait_for_node(session, &node, if is_running { Goal::InSync } else { Goal::Restarted }).await?;
        let state = if formats {
            "is replaced, and in sync"
        } else {
            "is in sync. It had no empty directory to format"
        };
        session.print("done", report, &format!("Node {id} {state}."));
    }
    Ok(())
}

/// Gives the cluster a moment to notice that the node has stopped. What is still amiss then is for the caller to judge.
async fn settled_snapshot(session: &mut Session<'_>, id: i32) -> Result<Snapshot, ToolExit> {
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    let work = async |session: &mut Session<'_>| {
        let mut snapshot = match session.snapshot().await {
            Err(error) if error.is_retriable() => session.next_snapshot().await?,
            outcome => outcome?,
        };
        while let Some(reason) = snapshot.unsettled(id)
            && Instant::now() < deadline
        {
            session.line.show("", Some(&reason));
            snapshot = session.next_snapshot().await?;
        }
        Ok(snapshot)
    };
    session.wait("Nothing was changed.".to_owned(), work).await
}

fn warn_of_new_address(session: &mut Session<'_>, node: &Node, old: Option<&BrokerStatus>, quorum: &Quorum) {
    // An existing file has the addresses that the operator wants.
    if node.new_files.is_empty() {
        return;
    }
    for (address, setting) in [
        (old.and_then(|old| old.address.clone()), "the bootstrap.servers of clients"),
        (quorum.address(node.id()), "the controller.quorum settings of the other nodes"),
    ] {
        if let Some(address) = address.filter(|address| !checks::is_advertised(node, address)) {
            session.line.note(&format!("Node {} leaves its address {address}. Check {setting}.", node.id()));
        }
    }
}

/// An empty node must not take the place of one that runs, or that has the only copy of something.
fn check_replacement(
    session: &mut Session<'_>,
    snapshot: &Snapshot,
    id: i32,
    is_running: bool,
) -> Result<(), ToolExit> {
    if is_running {
        return Err(ToolExit::error(format!(
            "Node {id} still runs. Stop it first, after: barnabas broker maintenance {id} --until-restart"
        )));
    }
    let risks = snapshot.replacement_risks(id);
    if !risks.is_empty() && !session.parsed.has("force") {
        let is_other_down = snapshot.status().brokers.iter().any(|one| one.id != id && !one.is_online);
        let remedy = if is_other_down || snapshot.unsettled(id).is_some() {
            "Start the other nodes first."
        } else {
            "All other brokers run, so only the node's old disks can help."
        };
        return Err(ToolExit::error(format!(
            "{}\n{remedy} To accept the risk, add --force.",
            risks.join("\n")
        )));
    }
    for risk in risks {
        session.line.note(&risk);
    }
    Ok(())
}
