//! Checks that the other brokers can reach a node that has joined. It needs no open port to register or to follow.

use std::time::Duration;

use cluster_view::Connections;
use health::{LinkFailure, failures_request};
use serde_json::json;

use super::node::Node;
use crate::jobs::session::Session;
use crate::tool_exit::ToolExit;

pub const NODE_TIMEOUT: Duration = Duration::from_secs(3);

/// Brokers that do not probe their peers, such as Kafka's, have no objection.
pub async fn wait_until_reachable(session: &mut Session<'_>, node: &Node) -> Result<(), ToolExit> {
    let id = node.id();
    let aftermath =
        format!("Node {id} keeps running. To continue, repeat the command with {}", node.file.display());
    let work = async |session: &mut Session<'_>| loop {
        // The pause lets the other brokers learn of the node.
        session.next_snapshot().await?;
        let brokers = Vec::from_iter(session.cluster.metadata().brokers.keys().map(|broker| broker.0));
        let responses =
            Connections::Own(NODE_TIMEOUT).ask(&session.cluster, &brokers, |_| failures_request()).await;
        let failures = Vec::from_iter(
            responses.iter().flat_map(|(broker, response)| LinkFailure::in_response(*broker, response)),
        );
        // A broker that others cannot reach either is not this node's fault.
        let is_own = |failure: &&LinkFailure| {
            failure.to == id || failures.iter().all(|other| other.to != failure.to || other.from == id)
        };
        if let Some(LinkFailure { from, to, reason }) = failures.iter().find(is_own) {
            session.print("unreachable", json!({ "node": super::describe(node) }), "");
            return Err(ToolExit::error(format!(
                "Broker {from} cannot reach broker {to} at {reason}. Check the firewall, advertised.listeners and credentials.\n{aftermath}"
            )));
        }
        let is_pending = |(from, response)| LinkFailure::pending(response).any(|to| to == id || from == &id);
        if !responses.iter().any(is_pending) {
            return Ok(());
        }
        session.line.show("", Some(&format!("broker {id} and the other brokers connect to each other")));
    };
    session.wait(aftermath.clone(), work).await
}
