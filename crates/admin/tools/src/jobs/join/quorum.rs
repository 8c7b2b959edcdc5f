//! What a joining node has to know of the quorum, and how its controller becomes a voter of a dynamic one (KIP-853).

use client::messages::add_raft_voter_request::Listener;
use client::messages::describe_quorum_response::{self, PartitionData};
use client::messages::{AddRaftVoterRequest, RemoveRaftVoterRequest};
use client::{Admin, Cluster, Error, ErrorCode, Str, Uuid};
use cluster_view::{controller, quorum};

use super::node::Node;
use super::settings::bracketed;

const TIMEOUT_MS: i32 = 10_000;
/// A working replica reaches the end of the log twice a second.
const DELAY_MS_MAX: i64 = 2000;

pub struct Quorum {
    pub cluster_id: String,
    log: PartitionData,
    nodes: Vec<describe_quorum_response::Node>,
}

impl Quorum {
    pub async fn describe(cluster: &Cluster) -> Result<Quorum, Error> {
        let cluster_id = cluster.refresh(Some(&[])).await?.cluster_id.unwrap_or_default().to_string();
        let (log, nodes) = controller::quorum_with_nodes(&cluster.any().await?).await?;
        Ok(Quorum { cluster_id, log, nodes })
    }

    pub fn is_dynamic(&self) -> bool {
        quorum::is_dynamic(&self.log)
    }

    pub fn has_voter(&self, id: i32) -> bool {
        self.log.current_voters.iter().any(|voter| voter.replica_id == id)
    }

    /// Whether the node is a voter that has not reached the end of the metadata log lately.
    pub fn is_behind(&self, id: i32) -> bool {
        let mut voters = self.log.current_voters.iter();
        voters.any(|voter| voter.replica_id == id && self.is_long_ago(voter.last_caught_up_timestamp))
    }

    /// By the leader's clock, whose own row has the time of the response.
    fn is_long_ago(&self, time_ms: i64) -> bool {
        let now_ms =
            self.log.current_voters.iter().map(|voter| voter.last_fetch_timestamp).max().unwrap_or(0);
        now_ms.saturating_sub(time_ms) > DELAY_MS_MAX
    }

    /// Whether the node is a controller that a dynamic quorum has yet to admit.
    pub fn lacks_vote(&self, node: &Node) -> bool {
        let own = (node.id(), node.directory_id());
        let mut voters = self.log.current_voters.iter();
        node.config.roles.controller
            && self.is_dynamic()
            && !voters.any(|voter| (voter.replica_id, Some(voter.replica_directory_id)) == own)
    }

    /// The `host:port` of a voter.
    pub fn address(&self, id: i32) -> Option<String> {
        let listener = self.nodes.iter().find(|node| node.node_id == id)?.listeners.first()?;
        Some(format!("{}:{}", bracketed(&listener.host), listener.port))
    }

    pub fn node_ids(&self) -> impl Iterator<Item = i32> {
        self.log.current_voters.iter().chain(&self.log.observers).map(|replica| replica.replica_id)
    }

    /// The value of `controller.quorum.bootstrap.servers`, if the quorum is dynamic.
    pub fn servers(&self) -> Option<String> {
        let listeners = self.nodes.iter().filter_map(|node| node.listeners.first());
        let servers = Vec::from_iter(listeners.map(|one| format!("{}:{}", bracketed(&one.host), one.port)));
        (self.is_dynamic() && !servers.is_empty()).then(|| servers.join(","))
    }

    /// Takes the next step towards the node's vote. Returns what it waits for.
    pub async fn admit(&self, admin: &Admin, node: &Node, directory: Uuid) -> Result<String, Error> {
        let id = node.id();
        let voter = self.log.current_voters.iter().find(|voter| voter.replica_id == id);

        let mut observers = self.log.observers.iter();
        let observer = observers.find(|one| one.replica_id == id && one.replica_directory_id == directory);
        // The old voter stays until its successor is ready, so that the quorum is small only for a moment.
        if observer.is_none_or(|observer| self.is_long_ago(observer.last_caught_up_timestamp)) {
            return Ok(format!("node {id} copies the metadata log"));
        }
        let cluster_id = Some(Str::from(&self.cluster_id));
        let (code, message) = if let Some(old) = voter {
            let request = RemoveRaftVoterRequest {
                cluster_id,
                voter_id: id,
                voter_directory_id: old.replica_directory_id,
            };
            let response = admin.call(&request).await?;
            (response.error_code, response.error_message)
        } else {
            let listeners = node.config.advertised_controller_listeners.iter().map(|one| Listener {
                name: Str::from(&one.name),
                host: Str::from(if one.host.is_empty() { "localhost" } else { one.host.as_str() }),
                port: one.port,
            });
            let request = AddRaftVoterRequest {
                cluster_id,
                timeout_ms: TIMEOUT_MS,
                voter_id: id,
                voter_directory_id: directory,
                listeners: listeners.collect(),
                ..AddRaftVoterRequest::default()
            };
            let response = admin.call(&request).await?;
            (response.error_code, response.error_message)
        };
        // With `controller.quorum.auto.join.enable`, the node takes the same steps itself.
        if !matches!(ErrorCode::from(code), ErrorCode::DuplicateVoter | ErrorCode::VoterNotFound) {
            Error::check(code, message.as_ref())?;
        }
        Ok(format!("node {id} joins the quorum"))
    }
}
