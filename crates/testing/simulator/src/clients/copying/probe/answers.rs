//! Checks the answers of a round of the probe.
//!
//! In every round, a request that the script expects to be refused must not succeed, and a refused or aborted offset
//! must not be visible. In a calm round, each answer must also be exactly the expected one.

use actor::response_error::first_error;
use protocol::messages::{DescribeProducersResponse, DescribeTransactionsResponse, ListTransactionsResponse};
use protocol::{ApiKey, ErrorCode, Response};

use super::round::Round;
use super::scripts::{Action, FORBIDDEN_OFFSET, Filter, Sender};
use crate::clients::copying::requests::{Identity, TRANSACTION_TIMEOUT_MS};
use crate::commands::{ClientContext, Reply};
use crate::invariants::exactly_once::TOPIC;

/// No transaction, session or id can expire in a round that is shorter than this, even on a clock that is 10 % fast.
const CALM_MAX: u64 = 1_200_000;
/// A request waits 20 ms for a busy transactional id. This allows for a fast clock.
const BUSY_WAIT_MIN: u64 = 17_000;

/// How the round goes on after an answer.
pub enum Next {
    Continue,
    Retry,
    GiveUp,
}

/// The code under which the API and version of a reply report an error of the coordinator.
fn as_reported(error: ErrorCode, reply: &Reply) -> ErrorCode {
    use ApiKey::{AddOffsetsToTxn, AddPartitionsToTxn, EndTxn, InitProducerId, Produce, TxnOffsetCommit};
    match (error, reply.response.api_key(), reply.version) {
        // Writes never report PRODUCER_FENCED, and the other APIs only since KIP-588.
        (ErrorCode::ProducerFenced, Produce | TxnOffsetCommit, _)
        | (ErrorCode::ProducerFenced, InitProducerId, ..4)
        | (ErrorCode::ProducerFenced, AddPartitionsToTxn | AddOffsetsToTxn | EndTxn, ..2) => {
            ErrorCode::InvalidProducerEpoch
        }
        (ErrorCode::TransactionAbortable, TxnOffsetCommit, ..4) => ErrorCode::InvalidTxnState,
        _ => error,
    }
}

impl Round {
    /// Takes the answer of the newest leader or coordinator. `Err` describes a violation.
    pub fn on_answer(&mut self, api: &mut ClientContext<'_>, reply: &Reply) -> Result<Next, String> {
        let target = self.target();
        let is_calm = self.calm.on_answer(api, target) && api.now - self.calm.since < CALM_MAX;
        let step = self.step();
        match first_error(&reply.response) {
            ErrorCode::None if step.expected.is_error() => match self.may_succeed(&reply.response, is_calm) {
                true => Ok(Next::GiveUp),
                false => Err("it was accepted".to_owned()),
            },
            ErrorCode::None => self.on_success(&reply.response, is_calm),
            error if error == as_reported(step.expected, reply) => {
                api.coverage.count("transition", format!("probe is refused: {error}"));
                Ok(Next::Continue)
            }
            ErrorCode::ConcurrentTransactions
                if is_calm && self.waits_for_busy_id() && api.now - reply.sent_at < BUSY_WAIT_MIN =>
            {
                Err("it has not waited for the end of the previous transaction".to_owned())
            }
            ErrorCode::ConcurrentTransactions | ErrorCode::UnstableOffsetCommit => Ok(Next::Retry),
            error if is_calm && !self.may_fail(error, api.model.is_cluster) => {
                Err(format!("the answer is {error}"))
            }
            _ => Ok(Next::GiveUp),
        }
    }

    /// InitProducerId is left out, because it answers CONCURRENT_TRANSACTIONS as soon as it has begun an abort.
    fn waits_for_busy_id(&self) -> bool {
        matches!(self.step().action, Action::AddPartition | Action::AddOffsets | Action::End { .. })
    }

    /// Whether a request that the script expects to be refused may have this successful response.
    fn may_succeed(&self, response: &Response, is_calm: bool) -> bool {
        match (self.step().action, response) {
            // The id has expired, and the sender starts as a new producer.
            (Action::Recover, Response::InitProducerId(granted)) => {
                !is_calm
                    && ![self.previous.producer_id, self.current.producer_id].contains(&granted.producer_id)
            }
            // The partition may have forgotten the producer, and its coordinator epoch and transaction with it.
            (Action::OldCoordinatorMarker | Action::ProducePlain { .. }, _) => !is_calm,
            _ => false,
        }
    }

    /// Whether a calm round may get this unexpected error.
    fn may_fail(&self, error: ErrorCode, is_cluster: bool) -> bool {
        use ErrorCode::{
            InvalidProducerEpoch, InvalidProducerIdMapping, InvalidTxnState, TransactionAbortable,
        };
        match self.step().action {
            _ if error.is_retriable() => true,
            // The leader may have asked a deposed coordinator, whose state is old.
            Action::Produce { .. }
            | Action::ProduceElsewhere
            | Action::CommitOffset(..)
            | Action::CommitUnknownPartition => {
                is_cluster
                    && [InvalidProducerEpoch, InvalidProducerIdMapping, InvalidTxnState, TransactionAbortable]
                        .contains(&error)
            }
            // The group rebalances again if its assignment could not be written.
            Action::Sync => error == ErrorCode::RebalanceInProgress,
            // `group.version` may be at level 0.
            Action::JoinByHeartbeat | Action::LeaveForRestart => error == ErrorCode::UnsupportedVersion,
            _ => false,
        }
    }

    fn on_success(&mut self, response: &Response, is_calm: bool) -> Result<Next, String> {
        let step = self.step();
        match (step.action, response) {
            (_, Response::InitProducerId(granted)) => {
                self.begin_epoch(granted.producer_id, granted.producer_epoch);
            }
            (_, Response::EndTxn(_)) if !self.script.raises_epochs => self.previous = self.current,
            (_, Response::EndTxn(ended)) if step.sender == Sender::Current => {
                self.begin_epoch(ended.producer_id, ended.producer_epoch);
            }
            (_, Response::EndTxn(repeated)) if repeated.producer_epoch != self.current.epoch => {
                return Err(format!("the repeated request got the epoch {}", repeated.producer_epoch));
            }
            (_, Response::Produce(produced)) => {
                self.produced_at = produced.responses[0].partition_responses[0].base_offset;
            }
            (Action::FetchOffset(expected), Response::OffsetFetch(fetched)) => {
                let offset = fetched.topics[0].partitions[0].committed_offset;
                if offset == FORBIDDEN_OFFSET || is_calm && offset != expected {
                    return Err(format!("the group has the offset {offset}"));
                }
            }
            (_, Response::DescribeTransactions(described)) => return self.on_described(described, is_calm),
            (Action::List(filter), Response::ListTransactions(listed)) => self.on_listed(filter, listed),
            (Action::DescribeProducers { is_open }, Response::DescribeProducers(described)) => {
                return self.on_producers(described, is_open, is_calm);
            }
            (_, Response::JoinGroup(joined)) => {
                self.on_joined(joined.member_id.clone(), joined.generation_id)
            }
            (Action::JoinByHeartbeat, Response::ConsumerGroupHeartbeat(joined)) => {
                self.on_joined(joined.member_id.clone().unwrap_or_default(), joined.member_epoch);
            }
            _ => {}
        }
        Ok(Next::Continue)
    }

    fn begin_epoch(&mut self, producer_id: i64, epoch: i16) {
        self.previous = self.current;
        self.current = Identity { producer_id, epoch, ..self.current };
    }

    fn on_described(
        &mut self,
        response: &DescribeTransactionsResponse,
        is_calm: bool,
    ) -> Result<Next, String> {
        let described = &response.transaction_states[0];
        // Every abort by the coordinator raises the epoch, so the transaction is open as long as the epoch is the same.
        let has_same_epoch = described.producer_id == self.current.producer_id
            && described.producer_epoch == self.current.epoch;
        if !has_same_epoch && !is_calm {
            return Ok(Next::GiveUp);
        }
        let partitions = [self.script.partition as i32];
        let is_right = has_same_epoch
            && described.transaction_state == "Ongoing"
            && described.transaction_timeout_ms == TRANSACTION_TIMEOUT_MS
            && described.topics.iter().any(|one| one.topic == TOPIC && one.partitions == partitions);
        if !is_right {
            return Err(format!("the open transaction is described as {described:?}"));
        }
        match self.wrong_list.take() {
            Some(text) if is_calm => Err(text),
            _ => Ok(Next::Continue),
        }
    }

    fn on_listed(&mut self, filter: Filter, response: &ListTransactionsResponse) {
        let name = self.current.name();
        let listed = &response.transaction_states;
        let is_right = match filter {
            Filter::ProducerId | Filter::OngoingAndPattern => {
                matches!(&listed[..], [only] if only.transactional_id == name
                    && only.producer_id == self.current.producer_id
                    && only.transaction_state == "Ongoing")
            }
            Filter::OtherState | Filter::LongDuration | Filter::Prefix => {
                listed.iter().all(|one| one.transactional_id != name)
            }
        };
        if !is_right {
            self.wrong_list = Some(format!("before it, the list for {filter:?} was {listed:?}"));
        }
    }

    fn on_producers(
        &mut self,
        response: &DescribeProducersResponse,
        is_open: bool,
        is_calm: bool,
    ) -> Result<Next, String> {
        let producers = &response.topics[0].partitions[0].active_producers;
        let expected_start = if is_open { self.produced_at } else { -1 };
        match producers.iter().find(|one| one.producer_id == self.current.producer_id) {
            Some(found)
                if found.current_txn_start_offset == expected_start && found.coordinator_epoch >= 0 =>
            {
                self.coordinator_epoch = found.coordinator_epoch;
                Ok(Next::Continue)
            }
            found if is_calm => {
                Err(format!("the last batch is at {}, but it got {found:?}", self.produced_at))
            }
            _ => Ok(Next::GiveUp),
        }
    }
}
