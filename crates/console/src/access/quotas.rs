//! The quotas of users, client ids and IP addresses.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use client::{Admin, Error, Str};
use gateway::{Access, ApiError, Body, Params};
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::{AlterClientQuotasRequest, DescribeClientQuotasRequest};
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
    let response = admin.call(&DescribeClientQuotasRequest { components: Vec::new(), strict: false }).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    let rows = response.entries.unwrap_or_default().into_iter().map(|entry| {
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
    let part = |(kind, name): (&String, &Option<String>)| EntityData {
        entity_type: Str::from(kind),
        entity_name: name.as_ref().map(Str::from),
    };
    let operation = |(key, value): (&String, &Option<f64>)| OpData {
        key: Str::from(key),
        value: value.unwrap_or_default(),
        remove: value.is_none(),
    };
    let entity = change.entity.iter().map(part).collect();
    let entries = vec![EntryData { entity, ops: change.values.iter().map(operation).collect() }];
    let response = access.admin().call(&AlterClientQuotasRequest { entries, validate_only: false }).await?;
    response.entries.iter().try_for_each(|one| Error::check(one.error_code, one.error_message.as_ref()))?;
    Ok(StatusCode::NO_CONTENT)
}
