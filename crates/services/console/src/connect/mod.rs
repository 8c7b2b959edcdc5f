//! The connectors of the cluster's Connect. The console asks through Kafka Connect's REST API, so Java's workers serve
//! too. Only `figures` needs Barnabas' own workers.

mod changes;
mod check;
mod connectors;
mod figures;
mod groups;
mod offsets;
mod secrets;
mod status;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use barnabas_schema_client::escape;
use gateway::{Access, ApiError, ConnectUse, Routes, TargetConnect, routes};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::recent::Recent;
pub use status::{Condition, Status, Statuses, statuses};

/// The config of a connector.
type Config = BTreeMap<String, String>;

const CLASS_KEY: &str = "connector.class";

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct ConnectorPath {
    connector: String,
}

impl ConnectorPath {
    /// The path of the connector in Connect's API, followed by `rest`.
    fn below(&self, rest: &str) -> String {
        format!("/connectors/{}{rest}", escape(&self.connector))
    }

    /// The workers that have the connector, if the caller has the right for this use of them.
    async fn workers<'a>(
        &self,
        access: &'a Access,
        wanted: ConnectUse,
    ) -> Result<&'a TargetConnect, ApiError> {
        groups::owner(access.connect(wanted).await?, self).await
    }
}

pub fn routes() -> Routes {
    Routes::new()
        .routes(routes!(connect_detail))
        .routes(routes!(connectors::connector_rows, changes::create_connector))
        .routes(routes!(connectors::connector_detail, changes::delete_connector))
        .routes(routes!(connectors::connector_task_rows))
        .routes(routes!(changes::control_connector))
        .routes(routes!(changes::connector_config, changes::replace_connector_config))
        .routes(routes!(
            offsets::connector_offset_rows,
            offsets::change_connector_offset,
            offsets::reset_connector_offsets
        ))
        .routes(routes!(check::plugin_rows))
        .routes(routes!(check::check_config))
}

#[derive(Serialize, ToSchema)]
struct ConnectDetail {
    is_configured: bool,
    /// Why the caller may not change connectors.
    refusal: Option<String>,
}

/// Whether the cluster has Connect, and whether the caller may control it.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/connect", tag = "console",
    params(("cluster_id" = String, Path)), responses((status = 200, body = ConnectDetail)))]
async fn connect_detail(access: Access) -> Json<ConnectDetail> {
    let refusal = access.connect(ConnectUse::Control).await.err().map(|error| error.message);
    Json(ConnectDetail { is_configured: access.target().connect.is_some(), refusal })
}

/// The connectors that the caller's login has last seen. There are none while Connect fails.
pub async fn recent_connectors(access: &Access) -> Arc<Vec<String>> {
    #[derive(Default)]
    struct Connectors(Recent<Vec<String>>);
    if access.target().connect.is_none() {
        return Arc::default();
    }
    let own = access.clone();
    let reading = async move {
        let Ok(connect) = own.connect(ConnectUse::States).await else { return Vec::new() };
        let mut names = BTreeSet::new();
        for group in [connect].into_iter().chain(connect.java()) {
            names.extend(group.get::<Vec<String>>("/connectors").await.unwrap_or_default());
        }
        Vec::from_iter(names)
    };
    access.shared::<Connectors>().0.get(reading).await
}

/// The states that the caller's login has last seen. `None` until Connect has first answered or failed, and empty
/// without a Connect or the right to see it.
pub async fn recent_statuses(access: &Access) -> Arc<Option<Statuses>> {
    if access.target().connect.is_none() {
        return Arc::new(Some(Statuses::default()));
    }
    let own = access.clone();
    let reading = async move {
        match own.connect(ConnectUse::States).await {
            Ok(connect) => Some(statuses(connect).await),
            Err(_) => Some(Statuses::default()),
        }
    };
    access.shared::<Recent<Option<Statuses>>>().get(reading).await
}
