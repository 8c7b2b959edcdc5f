//! The API of the page Events. The brokers serve their events to a user with DescribeConfigs on the cluster, each only
//! those that the ACLs allow. Other users get the faults that the node of this console has reported.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::extract::State;
use client::messages::DescribeConfigsResponse;
use client::{AclOperation, NodeId};
use futures_util::future::join_all;
use gateway::{Access, ApiError, Gateway, Params, Routes, routes};
use health::Events;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::list::{Answer, List, ListQuery};

const BROKER_TIMEOUT: Duration = Duration::from_secs(2);
const WITHOUT_DESCRIBE_CONFIGS: &str = "Without DescribeConfigs on the cluster, you see only the faults that the node of this console has reported.";

#[derive(Serialize, Deserialize, ToSchema)]
pub struct EventRow {
    /// Counts the events of the first of `nodes` since its start.
    pub sequence: i64,
    pub time_ms: i64,
    /// The nodes that have reported the event.
    pub nodes: Vec<i32>,
    /// The label of the event in `barnabas_cluster_events_total`.
    pub kind: String,
    pub text: String,
}

crate::columns!(EventRow: sequence, time_ms, kind, text);

/// The events of the node in which a console runs.
pub struct NodeEvents {
    pub node_id: i32,
    /// Asks the node for its recent faults, the newest first. It blocks, and returns `None` after a timeout.
    pub recent: Arc<dyn Fn() -> Option<Vec<EventRow>> + Send + Sync>,
}

impl NodeEvents {
    pub fn show_in(self, gateway: &Gateway) {
        gateway.shared::<OnceLock<NodeEvents>>().get_or_init(|| self);
    }
}

pub fn routes() -> Routes {
    Routes::new().routes(routes!(event_rows))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Scope {
    /// Asks all brokers, and not only the node of this console.
    #[serde(default)]
    all: bool,
}

/// The recent events, the newest first. The field `node` has the node of this console, or null outside a node. `omission`
/// says why events are missing.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/events", tag = "console",
    params(("cluster_id" = String, Path), ListQuery, Scope), responses((status = 200, body = List<EventRow>)))]
async fn event_rows(
    State(gateway): State<Arc<Gateway>>,
    access: Access,
    Params(query): Params<ListQuery>,
    Params(scope): Params<Scope>,
) -> Result<Answer<EventRow>, ApiError> {
    // The texts of faults name topics, as the metrics do, which need the same permission.
    if !access.may(AclOperation::Describe).await? {
        return Err(crate::rights::lacks_on_cluster("Describe"));
    }
    let node = gateway.shared::<OnceLock<NodeEvents>>();
    let node_id = node.get().map(|node| node.node_id);
    let mut brokers = Vec::new();
    // A request that is refused would be logged, at each refresh of the page.
    let may_read_all = access.may(AclOperation::DescribeConfigs).await?;
    if may_read_all {
        brokers.extend(access.cluster.refresh(Some(&[])).await?.brokers.iter().map(|broker| broker.node_id));
        brokers.retain(|id| scope.all || node_id.is_none_or(|own| own == *id));
    }
    let found = Events::from_responses(join_all(brokers.iter().map(|id| ask(&access, *id))).await);
    let mut omissions: Vec<String> = found.omissions().collect();
    if !may_read_all {
        omissions.push(WITHOUT_DESCRIBE_CONFIGS.to_owned());
    }
    let row = |health::Event { time_ms, nodes, sequence, kind, text }| EventRow {
        sequence,
        time_ms,
        nodes,
        kind,
        text,
    };
    let mut rows: Vec<EventRow> = found.events.into_iter().rev().map(row).collect();
    if let Some(node) = node.get()
        && (!brokers.contains(&node.node_id) || found.missing.contains_key(&node.node_id))
    {
        let recent = Arc::clone(&node.recent);
        let response = tokio::task::spawn_blocking(move || recent()).await.ok().flatten();
        rows.extend(
            response.ok_or_else(|| ApiError::new(50302, "The node has not sent its events in time."))?,
        );
        rows.sort_by_key(|row| std::cmp::Reverse(row.time_ms));
    }
    let answer = query.answer("events", rows)?.with("node", node_id);
    Ok(if omissions.is_empty() { answer } else { answer.with("omission", omissions.join(" ")) })
}

async fn ask(access: &Access, broker: i32) -> (i32, Option<DescribeConfigsResponse>) {
    let call = async { access.cluster.node(NodeId(broker)).await?.call(&Events::request(broker)).await };
    (broker, tokio::time::timeout(BROKER_TIMEOUT, call).await.ok().and_then(Result::ok))
}
