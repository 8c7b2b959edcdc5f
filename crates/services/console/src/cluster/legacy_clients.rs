//! The clients that use request versions from before Kafka 4. Barnabas reports them in a read-only config of each broker.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use cluster_view::brokers::Brokers;
use cluster_view::configs;
use futures_util::future::join_all;
use gateway::{Access, ApiError};
use protocol::extensions::status::{LEGACY_CLIENTS, LegacyClient};
use serde::Serialize;
use utoipa::ToSchema;

#[derive(Default, Serialize, ToSchema)]
pub struct LegacyClientRow {
    client_id: String,
    principal: String,
    hosts: BTreeSet<String>,
    /// Such as `OffsetCommit v1`.
    requests: BTreeSet<String>,
    count: u64,
    last_seen_at: i64,
}

/// The clients that have, in the last 24 hours, used a request version that Kafka 4 does not serve.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/legacy-clients", tag = "console",
    params(("cluster_id" = String, Path)), responses((status = 200, body = Vec<LegacyClientRow>)))]
pub async fn legacy_client_rows(access: Access) -> Result<Json<Vec<LegacyClientRow>>, ApiError> {
    let brokers = Brokers::read(&access.cluster).await?.online();
    let requests =
        brokers.iter().map(|&broker| configs::of_broker(&access.cluster, broker, Some(LEGACY_CLIENTS)));
    let mut rows = BTreeMap::new();
    for found in join_all(requests).await {
        for client in found?.iter().filter_map(|config| LegacyClient::decode(config.value.as_deref()?)) {
            let LegacyClient { request, count, last_seen_ms, host, principal, client_id } = client;
            let key = (client_id.to_owned(), principal.to_owned());
            let row = rows.entry(key).or_insert_with(|| LegacyClientRow {
                client_id: client_id.to_owned(),
                principal: principal.to_owned(),
                ..Default::default()
            });
            row.hosts.insert(host.to_owned());
            row.requests.insert(request.to_owned());
            row.count += count;
            row.last_seen_at = row.last_seen_at.max(last_seen_ms);
        }
    }
    Ok(Json(rows.into_values().collect()))
}
