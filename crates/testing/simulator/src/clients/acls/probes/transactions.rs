//! The tenant's requests as an idempotent or transactional producer. None of them can begin a transaction.

use actor::authorizer::Operation::*;
use actor::authorizer::Resource::{Cluster, Group, Topic, TransactionalId};
use protocol::Str;
use protocol::messages::*;
use records::BatchOptions;
use types::{ProducerEpoch, ProducerId};

use super::topics::produce;
use super::{NAMES, NO_PARTITION, NO_PRODUCER, Probe, Subject};
use crate::commands::ClientContext;

/// With `NAMES`, these have a name for each set of patterns that a topic's name can match.
const FURTHER_NAMES: [&str; 7] = ["~", "vault", "vault~", "vault-~", "vault-a~", "vault-ab~", "vault-n~"];

pub(super) fn use_transaction(api: &mut ClientContext<'_>, subject: Subject) -> Probe {
    let resource = TransactionalId(subject.transactional_id);
    let transactional_id = Str::from(subject.transactional_id);
    let writes = (Write, resource);
    // These requests would create the internal topics, without the configs that other clients need.
    let has_coordinators = api.model.exactly_once.state_topic.is_some() && api.model.offsets_topic.is_some();
    match api.random.below(9) {
        0 => {
            let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
            let probe = Probe::new(request, 0..=4, &[(IdempotentWrite, Cluster)]);
            NAMES.into_iter().chain(FURTHER_NAMES).fold(probe, |probe, name| probe.or((Write, Topic(name))))
        }
        1 => {
            let transactional_id = Some(transactional_id);
            let request =
                InitProducerIdRequest { transactional_id, transaction_timeout_ms: -1, ..Default::default() };
            Probe::new(request, 0..=4, &[writes])
        }
        2 => Probe::new(add_partition(subject), 0..=3, &[writes, (Write, Topic(subject.topic))]),
        3 => {
            Probe::new(transactional_produce(api, subject), 3..=11, &[writes, (Write, Topic(subject.topic))])
        }
        4 => {
            let request = DescribeTransactionsRequest { transactional_ids: vec![transactional_id] };
            Probe::new(request, 0..=0, &[(Describe, resource)])
        }
        5 if has_coordinators => {
            let request = FindCoordinatorRequest { key: transactional_id, key_type: 1, ..Default::default() };
            Probe::new(request, 1..=3, &[(Describe, resource)])
        }
        6 if has_coordinators => {
            let group_id = subject.group.into();
            let request = AddOffsetsToTxnRequest {
                transactional_id,
                producer_id: NO_PRODUCER,
                producer_epoch: 0,
                group_id,
            };
            Probe::new(request, 0..=3, &[writes, (Read, Group(subject.group))])
        }
        7 => {
            let needs = [writes, (Read, Group(subject.group)), (Read, Topic(subject.topic))];
            Probe::new(commit(subject), 0..=3, &needs)
        }
        _ => {
            let request = EndTxnRequest { transactional_id, producer_id: NO_PRODUCER, ..Default::default() };
            Probe::new(request, 0..=4, &[writes])
        }
    }
}

fn add_partition(subject: Subject) -> AddPartitionsToTxnRequest {
    use add_partitions_to_txn_request::*;
    AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: subject.transactional_id.into(),
        v3_and_below_producer_id: NO_PRODUCER,
        v3_and_below_topics: vec![AddPartitionsToTxnTopic {
            name: subject.topic.into(),
            partitions: vec![0],
        }],
        ..Default::default()
    }
}

fn transactional_produce(api: &ClientContext<'_>, subject: Subject) -> ProduceRequest {
    let options = BatchOptions {
        producer_id: ProducerId(NO_PRODUCER),
        producer_epoch: ProducerEpoch(0),
        base_sequence: 0,
        transactional: true,
        ..Default::default()
    };
    let transactional_id = Some(subject.transactional_id.into());
    ProduceRequest { transactional_id, ..produce(api, subject, NO_PARTITION, options) }
}

fn commit(subject: Subject) -> TxnOffsetCommitRequest {
    use txn_offset_commit_request::*;
    let partitions =
        vec![TxnOffsetCommitRequestPartition { partition_index: NO_PARTITION, ..Default::default() }];
    TxnOffsetCommitRequest {
        transactional_id: subject.transactional_id.into(),
        group_id: subject.group.into(),
        producer_id: NO_PRODUCER,
        topics: vec![TxnOffsetCommitRequestTopic {
            name: subject.topic.into(),
            partitions,
            ..Default::default()
        }],
        ..Default::default()
    }
}
