//! DescribeTransactions and ListTransactions, which change nothing.

use std::collections::BTreeMap;

use patterns::{Automaton, Options};
use protocol::messages::describe_transactions_response::{TopicData, TransactionState};
use protocol::messages::list_transactions_response::TransactionState as ListedTransaction;
use protocol::messages::*;
use protocol::{ErrorCode, Str};

use super::state::State;
use super::transactional_id::TransactionalId;

/// The sizes of a coordinator's state, for metrics.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    pub ids: usize,
    /// The number of `TransactionMarkers` messages that are waiting to be retried.
    pub marker_retries: usize,
    /// The number of transactions whose completion record is waiting for a retry.
    pub completion_retries: usize,
}

pub(crate) fn describe(
    ids: &BTreeMap<Str, TransactionalId>,
    request: &DescribeTransactionsRequest,
) -> DescribeTransactionsResponse {
    let describe = |id: &Str| match ids.get(id) {
        _ if id.is_empty() => refused(id, ErrorCode::InvalidRequest),
        None => refused(id, ErrorCode::TransactionalIdNotFound),
        Some(found) => description(id, found),
    };
    let transaction_states = request.transactional_ids.iter().map(describe).collect();
    DescribeTransactionsResponse { transaction_states, ..Default::default() }
}

fn refused(id: &Str, error: ErrorCode) -> TransactionState {
    TransactionState { error_code: error.code(), transactional_id: id.clone(), ..Default::default() }
}

fn description(id: &Str, found: &TransactionalId) -> TransactionState {
    let transaction = &found.latest;
    let topics = transaction
        .partitions
        .topics()
        .map(|(topic, partitions)| TopicData { topic: topic.clone(), partitions: partitions.to_vec() });
    TransactionState {
        error_code: 0,
        transactional_id: id.clone(),
        transaction_state: Str::from_static(transaction.state.name()),
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_start_time_ms: transaction.start_ms,
        producer_id: transaction.producer_id.0,
        producer_epoch: transaction.epoch.0,
        topics: topics.collect(),
    }
}

/// Checks the filters of the request, and returns a response without transactions.
pub fn empty_list(request: &ListTransactionsRequest) -> Result<ListTransactionsResponse, ErrorCode> {
    list(&BTreeMap::new(), request, 0)
}

pub(crate) fn list(
    ids: &BTreeMap<Str, TransactionalId>,
    request: &ListTransactionsRequest,
    now_ms: i64,
) -> Result<ListTransactionsResponse, ErrorCode> {
    let pattern = pattern(request)?;
    let is_listed = |id: &Str, found: &TransactionalId| {
        let transaction = &found.latest;
        let is_named = |name: &Str| *name == transaction.state.name();
        (request.producer_id_filters.is_empty()
            || request.producer_id_filters.contains(&transaction.producer_id.0))
            && (request.state_filters.is_empty() || request.state_filters.iter().any(is_named))
            // A transactional id without a transaction has the start time -1, so it always passes the duration filter,
            // as in Kafka.
            && (request.duration_filter < 0
                || now_ms.saturating_sub(transaction.start_ms) > request.duration_filter)
            && pattern.as_ref().is_none_or(|pattern| pattern.is_match(id.as_bytes()))
    };
    let listed = ids.iter().filter(|(id, found)| is_listed(id, found)).map(|(id, found)| ListedTransaction {
        transactional_id: id.clone(),
        producer_id: found.latest.producer_id.0,
        transaction_state: Str::from_static(found.latest.state.name()),
    });
    let unknown = request.state_filters.iter().filter(|name| !State::is_name(name)).cloned();
    Ok(ListTransactionsResponse {
        unknown_state_filters: unknown.collect(),
        transaction_states: listed.collect(),
        ..Default::default()
    })
}

/// The response to `cut::Commits`. Any record that is being written for an open transaction may be its commit.
pub(crate) fn committing(ids: &BTreeMap<Str, TransactionalId>) -> ListTransactionsResponse {
    let is_committing = |found: &&TransactionalId| match found.latest.state {
        State::Ongoing => found.is_changing,
        State::PrepareCommit => !found.latest.partitions.is_empty(),
        _ => false,
    };
    let listed = |found: &TransactionalId| ListedTransaction {
        producer_id: found.latest.producer_id.0,
        ..Default::default()
    };
    let transaction_states = ids.values().filter(is_committing).map(listed).collect();
    ListTransactionsResponse { transaction_states, ..Default::default() }
}

/// Compiles the request's filter pattern, which must match the whole transactional id. Kafka uses RE2, whose syntax is
/// nearly the same as that of crate `regex`.
fn pattern(request: &ListTransactionsRequest) -> Result<Option<Automaton>, ErrorCode> {
    let text = request.transactional_id_pattern.as_deref().unwrap_or_default();
    if text.is_empty() {
        return Ok(None);
    }
    let options = Options { compiled_bytes_max: 10 << 20, ..Options::default() };
    Automaton::whole(text, options).map(Some).map_err(|_| ErrorCode::InvalidRegularExpression)
}
