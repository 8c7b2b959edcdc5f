//! Schema validation. The tests answer the shards' questions themselves.

use actor::event::{ConnectionId, Event};
use actor::schemas::{Field, SchemaAnswer, SchemaId};
use bytes::Bytes;
use metadata::configs::SubjectStrategy;
use protocol::ErrorCode;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::records::metadata::{ConfigRecord, MetadataRecord, PartitionChangeRecord};
use records::{BatchBuilder, BatchOptions, Codec, Compression, RecordHeader};
use types::{ProducerEpoch, ProducerId, Uuid};

use super::{produce_request, produced};
use crate::support::{Node, batch, batch_of};

const VALUES: (&str, &str) = ("confluent.value.schema.validation", "true");
const OK: ErrorCode = ErrorCode::None;
const INVALID: ErrorCode = ErrorCode::InvalidRecord;
const RETRY: ErrorCode = ErrorCode::NotEnoughReplicas;
/// Values with the schema ids 1 and 2.
const ONE: &str = "\0\0\0\0\x01x";
const TWO: &str = "\0\0\0\0\x02x";

/// A node with the topic `t`, and a client.
struct Test {
    node: Node,
    client: ConnectionId,
    topic: Uuid,
}

/// Runs the test with the client on the partition's shard, and on another one.
fn on_each_shard(configs: &[(&str, &str)], test: impl Fn(&mut Test)) {
    for shard in 0..2 {
        let mut node = Node::new(2);
        let topic = node.create_topic("t", 1, configs);
        let client = node.connect(shard);
        test(&mut Test { node, client, topic });
    }
}

fn sequenced(value: &str, sequence: i32) -> Bytes {
    batch_of(&[value], ProducerId(7), ProducerEpoch(0), sequence)
}

impl Test {
    fn send(&mut self, records: Bytes) {
        self.node.send(self.client, 9, produce_request("t", -1, vec![(0, records)]));
        self.node.run();
    }

    /// Answers the only question about this id. The registry has the schema if there is no `objection`.
    fn answer(&mut self, id: i32, objection: Option<SchemaAnswer>) {
        let asked = self.node.schema_questions.extract_if(.., |(_, asked)| asked.id == SchemaId::Number(id));
        let [(shard, question)] = <[_; 1]>::try_from(asked.collect::<Vec<_>>()).unwrap();
        let answer = objection.unwrap_or(SchemaAnswer::Registered);
        self.node.step(shard, Event::SchemaChecked(Box::new((question, answer))));
        self.node.run();
    }

    fn results(&mut self) -> Vec<PartitionProduceResponse> {
        std::iter::from_fn(|| self.node.take_reply(self.client)).flat_map(produced).collect()
    }

    #[track_caller]
    fn expect(&mut self, expected: &[(ErrorCode, i64)]) {
        let results: Vec<_> =
            self.results().iter().map(|it| (it.error_code.into(), it.base_offset)).collect();
        assert_eq!(results, expected);
    }

    /// Writes offset 0, so that the shard knows schema 1.
    fn learn_one(&mut self) {
        self.send(batch(&[ONE]));
        self.answer(1, None);
        self.expect(&[(OK, 0)]);
    }
}

fn unknown() -> Option<SchemaAnswer> {
    Some(SchemaAnswer::Refused("it is unknown".to_owned()))
}

fn down() -> Option<SchemaAnswer> {
    Some(SchemaAnswer::Unavailable("it is down".to_owned()))
}

#[test]
fn a_refusal_names_the_records_and_the_reason_in_every_codec() {
    on_each_shard(&[VALUES], |test| {
        test.learn_one();
        for codec in Codec::ALL {
            let mut builder = BatchBuilder::new(BatchOptions {
                compression: Compression::new(codec),
                ..Default::default()
            });
            for value in [Some(ONE), Some(TWO), None, Some(TWO)] {
                builder.append(1_700_000_000_000, None, value.map(str::as_bytes), &[]).unwrap();
            }
            test.send(builder.build().unwrap());
            test.answer(2, unknown());
            let result = test.results().remove(0);
            let indexes: Vec<i32> = result.record_errors.iter().map(|error| error.batch_index).collect();
            assert_eq!((result.error_code, indexes), (INVALID.code(), vec![1, 3]));
            assert_eq!(
                result.error_message.as_deref(),
                Some("The value has failed schema validation: it is unknown")
            );
        }
        let mut damaged = batch(&[TWO]).to_vec();
        *damaged.last_mut().unwrap() ^= 1;
        for records in
            [batch(&[ONE, "plain"]), batch(&[""]), batch(&["\0\0\0\0"]), damaged.into(), batch(&[ONE])]
        {
            test.send(records);
        }
        test.expect(&[(INVALID, -1), (INVALID, -1), (INVALID, -1), (ErrorCode::CorruptMessage, -1), (OK, 1)]);
        assert_eq!(test.node.schema_questions, []);
    });
}

#[test]
fn keys_headers_and_tombstones() {
    let strategy = "io.confluent.kafka.serializers.subject.RecordNameStrategy";
    let configs = [
        VALUES,
        ("confluent.key.schema.validation", "true"),
        ("confluent.key.subject.name.strategy", strategy),
    ];
    on_each_shard(&configs, |test| {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        let headers = [&[1; 17][..], &[1, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9]]
            .map(|value| RecordHeader { key: b"__value_schema_id", value: Some(value) });
        builder.append(1_700_000_000_000, None, Some(TWO.as_bytes()), &headers).unwrap();
        builder.append(1_700_000_000_000, Some(ONE.as_bytes()), None, &[]).unwrap();
        test.send(builder.build().unwrap());
        let questions = std::mem::take(&mut test.node.schema_questions);
        let asked: Vec<_> = questions.iter().map(|(_, it)| (it.field, it.id, it.strategy)).collect();
        let key = (Field::Key, SchemaId::Number(1), SubjectStrategy::Record);
        assert_eq!(asked, [key, (Field::Value, SchemaId::Guid([9; 16]), SubjectStrategy::Topic)]);
        for (shard, question) in questions {
            test.expect(&[]);
            test.node.step(shard, Event::SchemaChecked(Box::new((question, SchemaAnswer::Registered))));
            test.node.run();
        }
        test.expect(&[(OK, 0)]);
    });
}

#[test]
fn no_batch_overtakes_a_waiting_one_even_if_validation_is_switched_off() {
    on_each_shard(&[VALUES], |test| {
        test.learn_one();
        test.send(batch(&[TWO]));
        test.send(batch(&[ONE]));
        let off =
            ConfigRecord { resource_type: 2, resource_name: "t".into(), name: VALUES.0.into(), value: None };
        test.node.commit(vec![MetadataRecord::Config(off)]);
        test.send(batch(&["plain"]));
        test.expect(&[]);
        test.answer(2, None);
        test.expect(&[(OK, 1), (OK, 2), (OK, 3)]);
    });
}

#[test]
fn other_topics_of_the_request_do_not_wait() {
    on_each_shard(&[VALUES], |test| {
        test.node.create_topic("other", 4, &[]);
        let to_others =
            || produce_request("other", -1, (0..4).map(|index| (index, batch(&["plain"]))).collect());
        let mut request = to_others();
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch(&[ONE])) }];
        request
            .topic_data
            .insert(0, TopicProduceData { name: "t".into(), partition_data, ..Default::default() });
        test.node.send(test.client, 9, request);
        test.node.run();
        let second = test.node.connect(0);
        assert!(
            produced(test.node.call(second, 9, to_others())).iter().all(|result| result.base_offset == 1)
        );
        test.answer(1, None);
        test.expect(&[(OK, 0); 5]);
    });
}

#[test]
fn a_refusal_from_before_a_batch_arrived_does_not_count() {
    on_each_shard(&[VALUES], |test| {
        test.send(batch(&[ONE]));
        test.send(batch(&[ONE]));
        test.answer(1, unknown());
        test.expect(&[(INVALID, -1)]);
        test.answer(1, None);
        test.expect(&[(OK, 0)]);
    });
}

#[test]
fn the_batches_behind_a_timeout_fail_with_it() {
    on_each_shard(&[VALUES], |test| {
        test.learn_one();
        test.send(batch(&[TWO]));
        test.node.pass(4999);
        test.send(batch(&[ONE]));
        let second = test.node.connect(0);
        test.node.send(second, 9, produce_request("t", -1, vec![(0, batch(&[ONE]))]));
        test.node.run();
        test.expect(&[]);
        test.node.pass(1);
        test.expect(&[(RETRY, -1), (RETRY, -1)]);
        assert_eq!(produced(test.node.take_reply(second).unwrap())[0].base_offset, 1);
    });
}

#[test]
fn a_new_producer_must_repeat_its_failed_batch_first() {
    on_each_shard(&[VALUES], |test| {
        test.learn_one();
        test.send(sequenced(TWO, 0));
        test.answer(2, down());
        test.send(sequenced(ONE, 1));
        test.expect(&[(RETRY, -1), (RETRY, -1)]);
        test.send(sequenced(TWO, 0));
        test.send(sequenced(ONE, 1));
        test.answer(2, None);
        test.expect(&[(OK, 1), (OK, 2)]);
    });
}

#[test]
fn a_deleted_schema_ends_but_a_duplicate_is_still_told() {
    on_each_shard(&[VALUES], |test| {
        test.learn_one();
        test.node.pass(10_000);
        test.send(sequenced(ONE, 0));
        test.answer(1, unknown());
        test.send(sequenced(ONE, 0));
        test.send(sequenced(ONE, 1));
        test.answer(1, unknown());
        test.expect(&[(OK, 1), (OK, 1), (INVALID, -1)]);
    });
}

#[test]
fn a_confirmation_serves_for_a_minute_while_the_registry_is_down() {
    on_each_shard(&[VALUES], |test| {
        test.learn_one();
        for (ms, expected) in [(59_999, (OK, 1)), (1, (RETRY, -1))] {
            test.node.pass(ms);
            test.send(batch(&[ONE]));
            test.answer(1, down());
            test.expect(&[expected]);
        }
    });
}

#[test]
fn a_waiting_batch_learns_of_a_new_leader_and_of_a_deleted_topic() {
    on_each_shard(&[VALUES], |test| {
        test.send(batch(&[ONE]));
        let change =
            PartitionChangeRecord { topic_id: test.topic, partition_id: 0, leader: -1, ..Default::default() };
        test.node.commit(vec![MetadataRecord::PartitionChange(change)]);
        test.expect(&[(ErrorCode::NotLeaderOrFollower, -1)]);
        let change =
            PartitionChangeRecord { topic_id: test.topic, partition_id: 0, leader: 1, ..Default::default() };
        test.node.commit(vec![MetadataRecord::PartitionChange(change)]);
        test.send(batch(&[ONE]));
        test.expect(&[]);
        test.node.delete_topic(test.topic);
        assert_ne!(test.results()[0].error_code, 0);
        test.answer(1, None);
        test.expect(&[]);
    });
}

#[test]
fn the_shards_share_the_memory_of_waiting_batches() {
    // The shards report their memory in steps, so together they can exceed its 64 MiB by up to 8 MiB.
    for (partitions, expected) in [(1, 67..=67), (16, 67..=75)] {
        let mut node = Node::new(16);
        node.create_topic("t", partitions, &[VALUES]);
        let large = batch(&[&format!("{ONE}{}", "x".repeat(1_000_000))]);
        let mut waiting = 0;
        for partition in (0..partitions).cycle().take(80) {
            let client = node.connect(0);
            node.send(client, 9, produce_request("t", -1, vec![(partition, large.clone())]));
            node.run();
            match node.take_reply(client) {
                Some(response) => assert_eq!(produced(response)[0].error_code, RETRY.code()),
                None => waiting += 1,
            }
        }
        assert!(expected.contains(&waiting), "{waiting} batches wait in {partitions} partitions");
    }
}
