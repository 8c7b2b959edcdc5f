//! Elects the node that writes, with the group protocol of Confluent's registry, so that nodes of both can share a group.
//! The election only spares the nodes from taking epochs from each other. Safety does not rest on it: see `writer`.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use client::messages::join_group_request::JoinGroupRequestProtocol;
use client::messages::leave_group_request::MemberIdentity;
use client::messages::sync_group_request::SyncGroupRequestAssignment;
use client::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest,
};
use client::raw::{Connection, CoordinatorKind};
use client::{ApiRequest, Bytes, Cluster, Error, ErrorCode, Str};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Node, RETRY_BACKOFF};
use crate::Settings;
use crate::settings::Listener;

const PROTOCOL_TYPE: &str = "sr";
const PROTOCOL: &str = "v0";
const REBALANCE_TIME: Duration = Duration::from_secs(60);
const LEAVE_TIME: Duration = Duration::from_secs(3);
/// The error of an assignment in which two members have one URL.
const DUPLICATE_URLS: i16 = 1;

/// How other nodes reach a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Identity {
    host: String,
    port: u16,
    master_eligibility: bool,
    #[serde(default)]
    scheme: String,
    version: i32,
}

#[derive(Serialize, Deserialize)]
struct Assignment {
    error: i16,
    master: Option<String>,
    master_identity: Option<Identity>,
    version: i32,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Leader {
    /// An election runs.
    Unknown,
    /// This node, in this generation of the group.
    Own(i32),
    /// The URL of another node.
    Other(String),
    /// There is no leader, for this reason.
    Missing(String),
    Stopped,
}

impl Identity {
    pub fn of(settings: &Settings, bound: &[Listener]) -> Result<Identity, String> {
        let listener = bound
            .iter()
            .find(|listener| settings.forwards_with_tls.is_none_or(|has_tls| has_tls == listener.has_tls));
        let listener = listener.ok_or("no listener has the scheme of inter.instance.protocol")?;
        let host = settings.host_name.clone().unwrap_or_else(|| match listener.host.parse::<IpAddr>() {
            Ok(address) if address.is_unspecified() => {
                rustix::system::uname().nodename().to_string_lossy().into_owned()
            }
            _ => listener.host.clone(),
        });
        let scheme = if listener.has_tls { "https" } else { "http" }.to_owned();
        Ok(Identity { host, port: listener.port, master_eligibility: settings.may_lead, scheme, version: 1 })
    }

    pub fn host(&self) -> &str {
        &self.host
    }

    pub fn url(&self) -> String {
        super::url(self.scheme == "https", &self.host, self.port)
    }
}

/// This node as a member of the group.
pub struct Member {
    node: Arc<Node>,
    cluster: Cluster,
    group_id: Str,
    member_id: Str,
}

impl Member {
    pub fn new(node: &Arc<Node>) -> Member {
        let group_id = node.settings.group.as_str().into();
        Member {
            node: Arc::clone(node),
            cluster: node.cluster.with_own_connections(),
            group_id,
            member_id: Str::default(),
        }
    }

    /// Never returns.
    pub async fn take_part(&mut self) {
        loop {
            let Err(error) = self.generation().await;
            let is_passing = error.is_retriable();
            match error.code() {
                Some(ErrorCode::UnknownMemberId) => self.member_id = Str::default(),
                Some(
                    ErrorCode::MemberIdRequired
                    | ErrorCode::RebalanceInProgress
                    | ErrorCode::IllegalGeneration,
                ) => {}
                _ if is_passing => tokio::time::sleep(RETRY_BACKOFF / 5).await,
                _ => {
                    self.announce(Leader::Missing(format!(
                        "this node cannot join the group {}: {error}",
                        self.group_id
                    )));
                    tokio::time::sleep(10 * RETRY_BACKOFF).await;
                    continue;
                }
            }
            self.node.leader.send_replace(Leader::Unknown);
        }
    }

    fn announce(&self, leader: Leader) {
        match &leader {
            Leader::Own(_) => tracing::info!("schema registry: this node is the leader"),
            Leader::Other(url) => tracing::info!("schema registry: the leader is {url}"),
            Leader::Missing(reason) => {
                tracing::warn!("schema registry: no node can change schemas: {reason}")
            }
            Leader::Unknown | Leader::Stopped => {}
        }
        self.node.leader.send_replace(leader);
    }

    /// Joins the group, and stays until the generation ends.
    async fn generation(&mut self) -> Result<std::convert::Infallible, Error> {
        let coordinator = self.cluster.coordinator(CoordinatorKind::Group, &self.group_id).await?;
        let joined = self.join(&coordinator).await?;
        let (group_id, member_id, generation_id) =
            (self.group_id.clone(), self.member_id.clone(), joined.generation_id);
        let sync = SyncGroupRequest {
            group_id: group_id.clone(),
            generation_id,
            member_id: member_id.clone(),
            protocol_type: Some(PROTOCOL_TYPE.into()),
            protocol_name: Some(PROTOCOL.into()),
            assignments: assign(&joined),
            ..Default::default()
        };
        let synced = call_with_rebalance_timeout(&coordinator, &sync).await?;
        Error::check(synced.error_code, None)?;
        let assignment: Assignment = serde_json::from_slice(&synced.assignment)
            .map_err(|error| Error::Malformed(error.to_string()))?;
        self.announce(match assignment.master_identity {
            _ if assignment.error == DUPLICATE_URLS => {
                Leader::Missing("two nodes have the same URL: give each its own host.name".to_owned())
            }
            _ if assignment.master.as_deref() == Some(&member_id) => Leader::Own(generation_id),
            Some(identity) => Leader::Other(identity.url()),
            None => Leader::Missing("no node has leader.eligibility=true".to_owned()),
        });
        let heartbeat = HeartbeatRequest { group_id, generation_id, member_id, ..Default::default() };
        loop {
            tokio::time::sleep(self.node.settings.heartbeat_time).await;
            Error::check(coordinator.call(&heartbeat).await?.error_code, None)?;
        }
    }

    async fn join(&mut self, coordinator: &Connection) -> Result<JoinGroupResponse, Error> {
        let request = JoinGroupRequest {
            group_id: self.group_id.clone(),
            session_timeout_ms: self.node.settings.session_time.as_millis() as i32,
            rebalance_timeout_ms: REBALANCE_TIME.as_millis() as i32,
            member_id: self.member_id.clone(),
            protocol_type: PROTOCOL_TYPE.into(),
            protocols: vec![JoinGroupRequestProtocol {
                name: PROTOCOL.into(),
                metadata: json!(self.node.own).to_string().into(),
            }],
            ..Default::default()
        };
        let joined = call_with_rebalance_timeout(coordinator, &request).await?;
        if !joined.member_id.is_empty() {
            self.member_id = joined.member_id.clone();
        }
        Error::check(joined.error_code, None).map(|()| joined)
    }

    /// Lets the others elect a leader at once. The connection of a join that still waits would not answer.
    pub async fn leave(self) {
        let members = vec![MemberIdentity { member_id: self.member_id.clone(), ..Default::default() }];
        let request = LeaveGroupRequest { group_id: self.group_id.clone(), members, ..Default::default() };
        let cluster = self.cluster.with_own_connections();
        let leave =
            async { cluster.coordinator(CoordinatorKind::Group, &self.group_id).await?.call(&request).await };
        if !self.member_id.is_empty() {
            let _ = tokio::time::timeout(LEAVE_TIME, leave).await;
        }
    }
}

async fn call_with_rebalance_timeout<R: ApiRequest>(
    coordinator: &Connection,
    request: &R,
) -> Result<R::Response, Error> {
    coordinator.call_within(request, coordinator.version(R::KEY)?, REBALANCE_TIME + LEAVE_TIME).await
}

/// The eligible member with the smallest URL leads. Only the group's own leader gets the members.
fn assign(joined: &JoinGroupResponse) -> Vec<SyncGroupRequestAssignment> {
    let read = |metadata: &Bytes| serde_json::from_slice::<Identity>(metadata).ok();
    let mut members: Vec<_> = joined
        .members
        .iter()
        .filter_map(|each| Some((read(&each.metadata)?, each.member_id.to_string())))
        .collect();
    members.sort_by_key(|(identity, _)| identity.url());
    let has_duplicates = members.windows(2).any(|pair| pair[0].0.url() == pair[1].0.url());
    let (master_identity, master) =
        members.into_iter().find(|(identity, _)| identity.master_eligibility).unzip();
    let assignment = Assignment {
        error: if has_duplicates { DUPLICATE_URLS } else { 0 },
        master,
        master_identity,
        version: 1,
    };
    let assignment = Bytes::from(json!(assignment).to_string());
    joined
        .members
        .iter()
        .map(|each| SyncGroupRequestAssignment {
            member_id: each.member_id.clone(),
            assignment: assignment.clone(),
        })
        .collect()
}
