//! Invalid requests about producer ids and transactions.

use protocol::ErrorCode::{
    InvalidProducerIdMapping, InvalidRegularExpression, InvalidRequest, InvalidTransactionTimeout,
    TopicAuthorizationFailed, TransactionalIdNotFound, UnknownTopicOrPartition,
};
use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequestTopic;
use protocol::messages::*;

use super::row::{Call, Row, Target, call, changed, oversized, some, texts};
use super::{ABSENT, TOPIC};

pub fn rows() -> Vec<Row> {
    let open_bracket = ListTransactionsRequest { transactional_id_pattern: some("(a"), ..Default::default() };
    vec![
        ("empty id", InvalidRequest, init(|r| r.transactional_id = some("")).to(Target::AnyBroker)),
        ("producer id without an epoch", InvalidRequest, init(|r| r.producer_id = 1).to(Target::AnyBroker)),
        ("oversized id", InvalidRequest, init(|r| r.transactional_id = Some(oversized()))),
        ("timeout of 0", InvalidTransactionTimeout, init(|r| r.transaction_timeout_ms = 0)),
        ("long timeout", InvalidTransactionTimeout, init(|r| r.transaction_timeout_ms = i32::MAX)),
        ("empty id", InvalidRequest, call(EndTxnRequest::default()).versions(0, 5)),
        ("empty id", InvalidRequest, describe("")),
        ("open bracket", InvalidRegularExpression, call(open_bracket)),
        ("empty id", InvalidRequest, add_partition("", TOPIC)),
        ("internal topic", TopicAuthorizationFailed, add_partition(ABSENT, "__consumer_offsets")),
        ("unknown topic", UnknownTopicOrPartition, add_partition(ABSENT, ABSENT)),
        ("unknown topic", UnknownTopicOrPartition, verify_partition(ABSENT)),
        ("no producer id", InvalidProducerIdMapping, commit_offset(-1)),
    ]
}

pub fn probes() -> Vec<Row> {
    let describe = describe(ABSENT).to(Target::TransactionCoordinator(ABSENT.into()));
    vec![("no transactional id was created", TransactionalIdNotFound, describe)]
}

fn init(change: fn(&mut InitProducerIdRequest)) -> Call {
    let valid = InitProducerIdRequest {
        transactional_id: some(ABSENT),
        transaction_timeout_ms: 2000,
        ..Default::default()
    };
    let request = changed(valid, change);
    let target = Target::TransactionCoordinator(request.transactional_id.clone().unwrap_or_default());
    call(request).versions(3, 5).to(target)
}

fn describe(id: &str) -> Call {
    call(DescribeTransactionsRequest { transactional_ids: texts(&[id]) })
}

fn first_partition(topic: &str) -> Vec<AddPartitionsToTxnTopic> {
    vec![AddPartitionsToTxnTopic { name: topic.into(), partitions: vec![0] }]
}

/// AddPartitionsToTxn as a client sends it.
fn add_partition(id: &str, topic: &str) -> Call {
    let request = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: id.into(),
        v3_and_below_topics: first_partition(topic),
        ..Default::default()
    };
    call(request).versions(0, 3).to(Target::FirstBroker)
}

/// AddPartitionsToTxn as a broker sends it.
fn verify_partition(topic: &str) -> Call {
    let transaction = AddPartitionsToTxnTransaction {
        transactional_id: ABSENT.into(),
        verify_only: true,
        topics: first_partition(topic),
        ..Default::default()
    };
    call(AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() })
}

fn commit_offset(producer_id: i64) -> Call {
    let topic = TxnOffsetCommitRequestTopic {
        name: TOPIC.into(),
        partitions: vec![Default::default()],
        ..Default::default()
    };
    call(TxnOffsetCommitRequest {
        transactional_id: ABSENT.into(),
        group_id: ABSENT.into(),
        producer_id,
        topics: vec![topic],
        ..Default::default()
    })
}
