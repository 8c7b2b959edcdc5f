//! Compares records with those of Kafka 4.3.1's TransactionMetadata and TransactionLog: the same requests yield the
//! same bytes, and Kafka's bytes are replayed to the same state.

use bytes::Bytes;
use platform::{Random, Time};
use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::messages::{AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest};
use protocol::{ErrorCode, Str};
use types::{LeaderEpoch, Offset, ProducerId};

use super::io::Effects;
use super::*;
use crate::runtime::{Caller, Context, Coordinator, NoTopics, ProducerIds, ReplayRecord, Token, WriteRecord};

const TIME: Time = Time { monotonic_us: 0, wall_ms: 1_700_000_000_000 };

fn golden(name: &str) -> WriteRecord {
    let file = include_str!("../../testdata/golden/transactions.tsv");
    let row = file.lines().map(|line| line.split('\t').collect::<Vec<_>>()).find(|row| row[0] == name);
    let row = row.expect("a golden row");
    let hex = |text: &str| {
        let digits = text.as_bytes().chunks(2).map(|two| std::str::from_utf8(two).expect("ascii"));
        Bytes::from(digits.map(|two| u8::from_str_radix(two, 16).expect("hex")).collect::<Vec<_>>())
    };
    WriteRecord { key: hex(row[1]), value: (row[2] != "-").then(|| hex(row[2])) }
}

/// Always gives the producer id 1000.
struct OneProducerId;

impl ProducerIds for OneProducerId {
    fn take(&mut self) -> Option<ProducerId> {
        Some(ProducerId(1000))
    }
}

/// Runs commands for the transactional id used in the golden records. All writes and markers succeed immediately.
struct Harness {
    coordinator: TransactionCoordinator,
    config: TransactionConfig,
}

impl Harness {
    fn new(transaction_version: i16) -> Harness {
        let config = TransactionConfig { transaction_version, ..Default::default() };
        Harness { coordinator: TransactionCoordinator::default(), config }
    }

    fn call(
        &mut self,
        act: impl FnOnce(&mut TransactionCoordinator, &mut Context<'_, TransactionConfig>, &mut Effects),
    ) -> Effects {
        let mut effects = Effects::default();
        let mut context = Context {
            clock: Default::default(),
            now: TIME,
            config: &self.config,
            random: &mut Random::new(1),
            topics: &NoTopics,
            producer_ids: &mut OneProducerId,
            leader_epoch: LeaderEpoch(5),
        };
        act(&mut self.coordinator, &mut context, &mut effects);
        effects
    }

    fn replay(&mut self, name: &str) {
        let WriteRecord { key, value } = golden(name);
        let record = ReplayRecord { offset: Offset(0), key, value, transaction: None };
        self.coordinator.replay(&record).expect("Kafka's record");
    }

    /// Runs a command and returns all records that follow from it.
    fn run(&mut self, version: i16, command: &Command) -> Vec<WriteRecord> {
        let caller = Caller {
            token: Token(1),
            version,
            client_id: Str::default(),
            client_host: Str::default(),
            principal: "".into(),
            address: [127, 0, 0, 1].into(),
        };
        let effects = self
            .call(|coordinator, context, effects| coordinator.command(&caller, command, context, effects));
        self.finish(effects)
    }

    fn finish(&mut self, mut effects: Effects) -> Vec<WriteRecord> {
        let mut records = Vec::new();
        while !effects.writes.is_empty() || !effects.messages.is_empty() {
            let Effects { writes, messages, .. } = std::mem::take(&mut effects);
            effects = self.call(|coordinator, context, effects| {
                for write in writes {
                    records.extend(write.records);
                    coordinator.on_committed(write.id, Offset(0), context, effects);
                }
                for TransactionMarkers { id, marker } in messages {
                    let written = marker.topics.iter().flat_map(|topic| {
                        topic.partition_indexes.iter().map(|&partition| MarkerResult {
                            topic: topic.name.clone(),
                            partition,
                            outcome: MarkerOutcome::Answered(ErrorCode::None),
                        })
                    });
                    coordinator.on_marker_results(id, &written.collect::<Vec<_>>(), context, effects);
                }
            });
        }
        records
    }
}

fn init(timeout_ms: i32, producer: Option<(i64, i16)>) -> Command {
    let (producer_id, producer_epoch) = producer.unwrap_or((-1, -1));
    Command::InitProducerId(InitProducerIdRequest {
        transactional_id: Some(Str::from("id")),
        transaction_timeout_ms: timeout_ms,
        producer_id,
        producer_epoch,
        ..Default::default()
    })
}

/// Builds an AddPartitionsToTxn command as a client or a broker would send it, depending on `version`.
fn add(version: i16, (producer_id, producer_epoch): (i64, i16), partition: i32) -> Command {
    let topics = vec![AddPartitionsToTxnTopic { name: Str::from("foo"), partitions: vec![partition] }];
    let transactional_id = Str::from("id");
    Command::AddPartitionsToTxn(match version {
        0..=3 => AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: transactional_id,
            v3_and_below_producer_id: producer_id,
            v3_and_below_producer_epoch: producer_epoch,
            v3_and_below_topics: topics,
            ..Default::default()
        },
        _ => AddPartitionsToTxnRequest {
            transactions: vec![AddPartitionsToTxnTransaction {
                transactional_id,
                producer_id,
                producer_epoch,
                verify_only: false,
                topics,
            }],
            ..Default::default()
        },
    })
}

fn end((producer_id, producer_epoch): (i64, i16), committed: bool) -> Command {
    let transactional_id = Str::from("id");
    Command::EndTxn(EndTxnRequest { transactional_id, producer_id, producer_epoch, committed })
}

#[test]
fn records_are_encoded_to_the_same_bytes_as_kafkas() {
    for level in 0..=2 {
        for (result, committed) in [("commit", true), ("abort", false)] {
            let expect = |step: &str| golden(&format!("level{level}-{result}-{step}"));
            let (add_version, end_version) = if level == 2 { (5, 5) } else { (3, 4) };
            let mut harness = Harness::new(level);
            let producer = (1000, 0);
            assert_eq!(harness.run(5, &init(60_000, None)), [expect("init")]);
            assert_eq!(harness.run(add_version, &add(add_version, producer, 3)), [expect("add")]);
            assert_eq!(harness.run(add_version, &add(add_version, producer, 8)), [expect("add-second")]);
            let ended = harness.run(end_version, &end(producer, committed));
            assert_eq!(ended, [expect("prepare"), expect("complete")]);
            let epoch = i16::from(level == 2);
            assert_eq!(harness.run(5, &init(30_000, Some((1000, epoch)))), [expect("init-again")]);
        }
    }
}

#[test]
fn a_producer_without_epochs_gets_a_new_id_with_the_same_records_as_in_kafka() {
    let mut harness = Harness::new(2);
    harness.replay("overflow-add");
    harness.call(|coordinator, context, effects| coordinator.on_loaded(context, effects));
    let ended = harness.run(5, &end((7, 32_766), true));
    assert_eq!(ended, [golden("overflow-prepare"), golden("overflow-complete")]);
    let aborted = harness.run(5, &end((1000, 0), false));
    assert_eq!(aborted, [golden("empty-abort-prepare"), golden("empty-abort-complete")]);
}

#[test]
fn a_transaction_that_kafka_has_prepared_is_completed_after_the_load() {
    for (prepared, completed) in [
        ("level0-commit-prepare", "level0-commit-complete"),
        ("level1-abort-prepare", "level1-abort-complete"),
        ("level2-commit-prepare", "level2-commit-complete"),
        ("overflow-prepare", "overflow-complete"),
        ("empty-abort-prepare", "empty-abort-complete"),
    ] {
        let level = if prepared.starts_with("level0") { 0 } else { 2 };
        let mut harness = Harness::new(level);
        harness.replay("level0-commit-init");
        harness.replay(prepared);
        let effects = harness.call(|coordinator, context, effects| coordinator.on_loaded(context, effects));
        assert_eq!(harness.finish(effects), [golden(completed)], "{prepared}");
    }
}

#[test]
fn unknown_records_are_skipped_and_malformed_ones_are_errors() {
    let replays = |key: &'static [u8], value: Option<&'static [u8]>| {
        let value = value.map(Bytes::from_static);
        let record =
            ReplayRecord { offset: Offset(0), key: Bytes::from_static(key), value, transaction: None };
        TransactionCoordinator::default().replay(&record).is_ok()
    };
    assert!(replays(b"\x00\x01anything", Some(b"x")));
    assert!(replays(b"\x00\x00\x00\x02id", Some(b"\x00\x02anything")));
    assert!(replays(b"\x00\x00\x00\x02id", None));
    for (key, value) in [
        (&b""[..], None),
        (b"\x00\x00\x00\x05id", None),
        (b"\x00\x00\x00\x02id", Some(&b""[..])),
        (b"\x00\x00\x00\x02id", Some(b"\x00\x01\x00")),
    ] {
        assert!(!replays(key, value), "{key:?}");
    }
}
