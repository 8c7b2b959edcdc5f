//! The API of the page Events: the recent events of the node in which this console runs. Every node reports the events of
//! the whole cluster, so no other node is asked. Kafka's protocol has no request for them, so `barnabas console` has none.

use std::sync::{Arc, OnceLock};

use axum::extract::State;
use client::AclOperation;
use gateway::{Access, ApiError, Gateway, Params, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::list::{Answer, List, ListQuery};

#[derive(Serialize, Deserialize, ToSchema)]
pub struct EventRow {
    /// Counts the node's events since its start.
    pub sequence: i64,
    pub time_ms: i64,
    /// The label of the event in `barnabas_cluster_events_total`.
    pub kind: String,
    pub text: String,
}

crate::columns!(EventRow: sequence, time_ms, kind, text);

/// The events of the node in which a console runs.
pub struct NodeEvents {
    pub node_id: i32,
    /// Asks the node for its recent events, the newest first. It blocks, and returns `None` after a timeout.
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

/// The recent events, the newest first. The field `node` has the node that has reported them, or null outside a node.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/events", tag = "console",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<EventRow>)))]
async fn event_rows(
    State(gateway): State<Arc<Gateway>>,
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<EventRow>, ApiError> {
    // The texts name topics, as the metrics do, which need the same permission.
    if !access.may(AclOperation::Describe).await? {
        return Err(crate::rights::lacks_on_cluster("Describe"));
    }
    let node = gateway.shared::<OnceLock<NodeEvents>>();
    let mut rows = Vec::new();
    if let Some(recent) = node.get().map(|node| Arc::clone(&node.recent)) {
        let response = tokio::task::spawn_blocking(move || recent()).await.ok().flatten();
        rows = response.ok_or_else(|| ApiError::new(50302, "The node has not sent its events in time."))?;
    }
    Ok(query.answer("events", rows)?.with("node", node.get().map(|node| node.node_id)))
}
