//! How this console was started, so that the pages give instructions that fit.

use std::sync::{Arc, OnceLock};

use axum::Json;
use axum::extract::State;
use gateway::{Access, Gateway, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Where the settings of a console come from.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Setup {
    /// `barnabas console`.
    #[default]
    Alone,
    NodeWithFile,
    /// A node that has only options and environment variables.
    NodeWithoutFile,
}

impl Setup {
    pub fn show_in(self, gateway: &Gateway) {
        gateway.shared::<OnceLock<Setup>>().get_or_init(|| self);
    }
}

pub fn routes() -> Routes {
    Routes::new().routes(routes!(setup))
}

/// Where the settings of this console come from.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/setup", tag = "console",
    params(("cluster_id" = String, Path)), responses((status = 200, body = Setup)))]
async fn setup(State(gateway): State<Arc<Gateway>>, _caller: Access) -> Json<Setup> {
    Json(gateway.shared::<OnceLock<Setup>>().get().copied().unwrap_or_default())
}
