//! The transactions that coordinators know, and their abort.

use std::cmp::Reverse;

use axum::http::StatusCode;
use client::{Error, ErrorCode};
use cluster_view::brokers::Brokers;
use cluster_view::coordinators::TRANSACTIONS;
use gateway::{Access, ApiError, Body, Params};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use super::read::transactions::{self, OPEN_STATES, TransactionRow};
use super::watch;
use crate::list::{Answer, List, ListQuery};

crate::columns!(TransactionRow: transactional_id, state, producer_id, coordinator, producer_epoch, timeout_ms, started_at, open_seconds, topics);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct TransactionFilter {
    /// Leaves out the transactional ids that have no open transaction.
    #[serde(default)]
    open: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AbortRequest {
    transactional_id: String,
}

/// The transactional ids that the caller may describe. Those that have been open longest come first.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/transactions", tag = "console",
    params(("cluster_id" = String, Path), ListQuery, TransactionFilter),
    responses((status = 200, body = List<TransactionRow>)))]
pub async fn transaction_rows(
    access: Access,
    Params(query): Params<ListQuery>,
    Params(filter): Params<TransactionFilter>,
) -> Result<Answer<TransactionRow>, ApiError> {
    let brokers = Brokers::read(&access.cluster).await?.online();
    let filter = if filter.open { transactions::open() } else { Default::default() };
    let listed = transactions::list(&access.cluster, &brokers, &filter).await;
    // A coordinator that is loading or has just died will be back, or replaced, soon.
    let failed =
        Vec::from_iter(brokers.iter().zip(&listed).filter(|(_, rows)| rows.is_err()).map(|(id, _)| *id));
    let omission = TRANSACTIONS.omission(&watch::look(&access, false).await?.snapshot.layout.topics, &failed);
    let mut rows = Vec::from_iter(listed.into_iter().flatten().flatten());
    rows.sort_by(|a, b| {
        (Reverse(a.open_seconds), &a.transactional_id).cmp(&(Reverse(b.open_seconds), &b.transactional_id))
    });
    query.answer("transactions", rows)?.loading(!failed.is_empty()).omitting(omission.as_deref())
}

/// Aborts the open transaction of a transactional id, and fences its producer.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/transactions/abort", tag = "console",
    params(("cluster_id" = String, Path)), request_body = AbortRequest,
    responses((status = 204, description = "Aborted"), (status = 409, description = "No transaction is open", body = ApiError)))]
pub async fn abort_transaction(
    access: Access,
    Body(request): Body<AbortRequest>,
) -> Result<StatusCode, ApiError> {
    let id = &request.transactional_id;
    // Fencing would create an unknown id, and would stop a producer that is between two transactions.
    let state = match access.admin().describe_transaction(id).await {
        Err(Error::Broker(ErrorCode::TransactionalIdNotFound, _)) => {
            return Err(ApiError::not_found(format!("The transactional id '{id}' does not exist.")));
        }
        described => described?.1.transaction_state,
    };
    if state != OPEN_STATES[0] {
        return Err(ApiError::new(409, format!("'{id}' has no transaction to abort. Its state is {state}.")));
    }
    access.admin().fence_producer(id).await?;
    watch::changed(&access);
    Ok(StatusCode::NO_CONTENT)
}
