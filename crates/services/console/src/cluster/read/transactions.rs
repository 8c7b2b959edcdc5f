//! Transactions as their coordinators know them.

use std::collections::BTreeMap;

use client::messages::{DescribeTransactionsRequest, ListTransactionsRequest};
use client::{Cluster, Error};
use cluster_view::{ask, known, now_ms};
use futures_util::future::join_all;
use serde::Serialize;
use utoipa::ToSchema;

const BATCH_IDS: usize = 500;
/// The states in which a transaction holds back consumers that read only committed records.
pub const OPEN_STATES: [&str; 4] = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];

/// Some partitions of a topic.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct PartitionsOfTopic {
    pub topic: String,
    pub partitions: Vec<i32>,
}

/// A transactional id. The fields from `producer_epoch` on are filled only while a transaction is open.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
pub struct TransactionRow {
    pub transactional_id: String,
    pub state: String,
    pub producer_id: i64,
    pub coordinator: i32,
    pub producer_epoch: Option<i16>,
    pub timeout_ms: Option<i32>,
    pub started_at: Option<i64>,
    pub open_seconds: Option<i64>,
    pub topics: Vec<PartitionsOfTopic>,
}

/// A filter for the transactions that are open.
pub fn open() -> ListTransactionsRequest {
    ListTransactionsRequest { state_filters: OPEN_STATES.map(Into::into).into(), ..Default::default() }
}

/// For each broker, the transactional ids that it coordinates and that match the filter.
pub async fn list(
    cluster: &Cluster,
    brokers: &[i32],
    filter: &ListTransactionsRequest,
) -> Vec<Result<Vec<TransactionRow>, Error>> {
    join_all(brokers.iter().map(|broker| of_coordinator(cluster, *broker, filter))).await
}

async fn of_coordinator(
    cluster: &Cluster,
    coordinator: i32,
    filter: &ListTransactionsRequest,
) -> Result<Vec<TransactionRow>, Error> {
    let response = match ask(cluster, coordinator, filter).await {
        Err(Error::Unsupported(_)) => return Ok(Vec::new()),
        response => response?,
    };
    Error::check(response.error_code, None)?;
    let mut rows = BTreeMap::from_iter(response.transaction_states.into_iter().map(|one| {
        let row = TransactionRow {
            transactional_id: one.transactional_id.to_string(),
            state: one.transaction_state.into(),
            producer_id: one.producer_id,
            coordinator,
            ..Default::default()
        };
        (one.transactional_id, row)
    }));
    let open = rows.iter().filter(|(_, row)| OPEN_STATES.contains(&row.state.as_str()));
    let open = Vec::from_iter(open.map(|(id, _)| id.clone()));
    for batch in open.chunks(BATCH_IDS) {
        let request = DescribeTransactionsRequest { transactional_ids: batch.to_vec() };
        for one in ask(cluster, coordinator, &request).await?.transaction_states {
            let Some(row) = rows.get_mut(&one.transactional_id).filter(|_| one.error_code == 0) else {
                continue;
            };
            row.state = one.transaction_state.into();
            if OPEN_STATES.contains(&row.state.as_str()) {
                (row.producer_epoch, row.timeout_ms) =
                    (Some(one.producer_epoch), Some(one.transaction_timeout_ms));
                row.started_at = known(one.transaction_start_time_ms);
                row.open_seconds = row.started_at.map(|start| (now_ms() - start).max(0) / 1000);
                let topics = one.topics.into_iter();
                row.topics = topics
                    .map(|of| PartitionsOfTopic { topic: of.topic.into(), partitions: of.partitions })
                    .collect();
            }
        }
    }
    Ok(rows.into_values().collect())
}
