//! The quotas of users, client ids and IP addresses.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use client::Admin;
use cluster_jobs::quotas;
use gateway::{Access, ApiError, Body, Params};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::list::{Answer, Cell, List, ListQuery, Row, ToCell};

/// The quotas of one entity.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Quotas {
    /// Names by `user`, `client-id` and `ip`. A null name stands for all that have no quota of their own.
    pub entity: BTreeMap<String, Option<String>>,
    /// Values by Kafka's names, such as `producer_byte_rate`. In a change, null removes a quota.
    pub values: BTreeMap<String, Option<f64>>,
}

impl Row for Quotas {
    const COLUMNS: &[&str] = &[
        "user",
        "client-id",
        "ip",
        "producer_byte_rate",
        "consumer_byte_rate",
        "request_percentage",
        "controller_mutation_rate",
        "connection_creation_rate",
    ];

    fn cell(&self, column: &str) -> Cell<'_> {
        match self.entity.get(column) {
            Some(name) => Cell::Text(name.as_deref().unwrap_or("<default>").into()),
            None => self.values.get(column).map_or(Cell::Empty, ToCell::to_cell),
        }
    }
}

pub async fn quotas(admin: &Admin) -> Result<Vec<Quotas>, ApiError> {
    let rows = quotas::all(admin).await?.into_iter().map(|entry| {
        let parts = entry.entity.iter();
        Quotas {
            entity: parts
                .map(|one| (one.entity_type.to_string(), one.entity_name.as_deref().map(String::from)))
                .collect(),
            values: entry.values.iter().map(|one| (one.key.to_string(), Some(one.value))).collect(),
        }
    });
    let mut rows: Vec<Quotas> = rows.collect();
    rows.sort_by(|a, b| a.entity.cmp(&b.entity));
    Ok(rows)
}

/// Lists the quotas.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/quotas",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<Quotas>)))]
pub async fn list_quotas(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<Quotas>, ApiError> {
    query.answer("quotas", quotas(&access.admin()).await?)
}

/// Sets or removes quotas of one entity. Its other quotas stay.
#[utoipa::path(patch, path = "/api/clusters/{cluster_id}/quotas",
    params(("cluster_id" = String, Path)), request_body = Quotas, responses((status = 204)))]
pub async fn change_quotas(access: Access, Body(change): Body<Quotas>) -> Result<StatusCode, ApiError> {
    let entity = change.entity.iter().map(|(kind, name)| (kind.as_str(), name.as_deref())).collect();
    let limits = change.values.iter().map(|(key, limit)| (key.as_str(), *limit)).collect();
    quotas::alter(&access.admin(), entity, limits, false).await?;
    Ok(StatusCode::NO_CONTENT)
}
