//! Random requests of simulated producers to one coordinator. Writes are committed late or fail, markers are lost or
//! reported twice, and brokers take over from each other at any moment.

use std::collections::{BTreeMap, BTreeSet};

use coordinator::runtime::*;
use coordinator::transaction::*;
use platform::Random;
use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::messages::*;
use protocol::records::transaction::{TransactionKey, TransactionLogValue, TransactionValue};
use protocol::{ErrorCode, Str};
use testkit::fuzzing::each_seed;

use crate::transaction::{self, Driver, Event};

const IDS: [&str; 3] = ["a", "b", "c"];
const CLIENTS: usize = 3;
const PARTITIONS: u64 = 4;
const EMPTY: i8 = 0;
const ONGOING: i8 = 1;

/// A producer id and an epoch. Producer ids are allocated in increasing order, so a newer producer always compares as
/// greater.
type Producer = (i64, i16);

/// The latest record of a transactional id, and the partitions that have received a marker since that record.
#[derive(Clone, Default)]
struct Logged {
    value: TransactionLogValue,
    marked: BTreeSet<(Str, i32)>,
}

/// A request that has not been answered yet.
struct Asked {
    client: usize,
    sent: Producer,
    /// The transactional id's latest producer id and epoch at the time the request was sent.
    newest: Producer,
}

struct Run {
    driver: Driver,
    random: Random,
    /// The producer id and epoch of every client. There are `CLIENTS` clients per transactional id.
    clients: Vec<Producer>,
    asked: BTreeMap<u64, Asked>,
    newest: [Producer; IDS.len()],
    /// Maps each producer id and epoch that was given to a client to the pair that the client had before.
    owners: BTreeMap<Producer, Producer>,
    logged: BTreeMap<Str, Logged>,
    /// How much of the log was checked.
    checked: usize,
    /// Markers whose results have already been reported to the coordinator, kept for `report_again`.
    reported: Vec<TransactionMarkers>,
    ended: usize,
    granted: usize,
}

impl Run {
    fn new(mut random: Random) -> Run {
        let mut driver = Driver::new();
        driver.holds_writes = true;
        driver.holds_markers = true;
        driver.ids.next = 10;
        driver.config.id_expiration_ms = 7_200_000;
        if random.one_in(3) {
            driver.append(vec![exhausted_producer()]);
            driver.reload();
        }
        Run {
            driver,
            random,
            clients: vec![(-1, -1); IDS.len() * CLIENTS],
            asked: BTreeMap::new(),
            newest: [(-1, -1); IDS.len()],
            owners: BTreeMap::new(),
            logged: BTreeMap::new(),
            checked: 0,
            reported: Vec::new(),
            ended: 0,
            granted: 0,
        }
    }

    fn step(&mut self) {
        match self.random.below(100) {
            0..=11 => self.init(),
            12..=31 => self.add(),
            32..=49 => self.end(),
            50..=71 => self.driver.commit(),
            72..=74 => self.driver.fail(ErrorCode::NotEnoughReplicas),
            75..=89 => self.write_markers(),
            90..=91 => self.report_again(),
            92..=95 => {
                let most = if self.random.one_in(20) { 10_000_000 } else { 20_000 };
                let ms = self.random.below(most);
                self.driver.advance(ms);
            }
            96 => self.driver.ids.left = self.random.below(3),
            97 => self.driver.ids.left = 1_000,
            98 => self.driver.config.transaction_version = self.random.below(3) as i16,
            _ => self.crash(),
        }
        self.check();
    }

    fn send(&mut self, client: usize, version: i16, command: Command) {
        let token = self.driver.command(version, command);
        let (sent, newest) = (self.clients[client], self.newest[client / CLIENTS]);
        self.asked.insert(token.0, Asked { client, sent, newest });
    }

    fn client(&mut self) -> (usize, Str) {
        let client = self.random.below(self.clients.len() as u64) as usize;
        (client, Str::from(IDS[client / CLIENTS]))
    }

    fn init(&mut self) {
        let (client, id) = self.client();
        if self.random.one_in(2) {
            self.clients[client] = (-1, -1);
        }
        let (producer_id, producer_epoch) = self.clients[client];
        let request = InitProducerIdRequest {
            transactional_id: Some(id),
            transaction_timeout_ms: 15_000,
            producer_id,
            producer_epoch,
            ..Default::default()
        };
        self.send(client, 5, Command::InitProducerId(request));
    }

    fn add(&mut self) {
        let (client, transactional_id) = self.client();
        let (producer_id, producer_epoch) = self.clients[client];
        let partitions = vec![self.random.below(PARTITIONS) as i32];
        let topics = vec![AddPartitionsToTxnTopic { name: Str::from_static("foo"), partitions }];
        let verify_only = self.random.one_in(10);
        if self.random.one_in(2) {
            let request = AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: transactional_id,
                v3_and_below_producer_id: producer_id,
                v3_and_below_producer_epoch: producer_epoch,
                v3_and_below_topics: topics,
                ..Default::default()
            };
            return self.send(client, 3, Command::AddPartitionsToTxn(request));
        }
        let wanted = AddPartitionsToTxnTransaction {
            transactional_id,
            producer_id,
            producer_epoch,
            verify_only,
            topics,
        };
        let request = AddPartitionsToTxnRequest { transactions: vec![wanted], ..Default::default() };
        self.send(client, 5, Command::AddPartitionsToTxn(request));
    }

    fn end(&mut self) {
        let (client, transactional_id) = self.client();
        let (producer_id, producer_epoch) = self.clients[client];
        let committed = self.random.one_in(2);
        let version = if self.random.one_in(2) { 4 } else { 5 };
        let request = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed };
        self.send(client, version, Command::EndTxn(request));
    }

    /// Reports results for the oldest marker message. At random, each partition either gets its marker or is reported
    /// as failed.
    fn write_markers(&mut self) {
        let Some(markers) = self.driver.markers.pop_front() else { return };
        let random = &mut self.random;
        let mut marked = BTreeSet::new();
        self.driver.report(&markers, |topic, partition| match random.below(5) {
            0 => MarkerOutcome::Undelivered,
            1 => MarkerOutcome::Answered(ErrorCode::NotLeaderOrFollower),
            _ => {
                marked.insert((Str::from(topic), partition));
                MarkerOutcome::Answered(ErrorCode::None)
            }
        });
        self.on_marked(&markers, marked);
        self.reported.push(markers);
    }

    fn on_marked(&mut self, markers: &TransactionMarkers, marked: BTreeSet<(Str, i32)>) {
        let is_ended = |logged: &&mut Logged| logged.value.producer_id == markers.marker.producer_id;
        let logged = self.logged.values_mut().find(is_ended).expect("markers are for an id in the log");
        logged.marked.extend(marked);
    }

    /// Reports the results of a random earlier marker message a second time, with success for every partition.
    fn report_again(&mut self) {
        if self.reported.is_empty() {
            return;
        }
        let at = self.random.below(self.reported.len() as u64) as usize;
        let markers = self.reported[at].clone();
        self.driver.report(&markers, |_, _| MarkerOutcome::Answered(ErrorCode::None));
    }

    /// Simulates a failover to another broker. The new coordinator's log includes some of the records that the old
    /// coordinator had not yet seen committed.
    fn crash(&mut self) {
        let replicated = self.random.below(self.driver.held.len() as u64 + 1) as usize;
        for write in self.driver.held.drain(..replicated).collect::<Vec<_>>() {
            self.driver.append(write.records);
        }
        self.reported.extend(self.driver.markers.iter().cloned());
        self.driver.reload();
    }

    fn check(&mut self) {
        while let Some(record) = self.driver.log.get(self.checked).cloned() {
            self.checked += 1;
            self.check_record(&record);
        }
        for event in self.driver.take_events() {
            match event {
                Event::Reply(token, response) => self.check_reply(token, response),
                Event::Markers(markers) => self.check_markers(&markers),
                Event::Write(_) => {}
            }
        }
    }

    /// Checks that an id's records follow Kafka's state transition table, and that a transaction's completion record
    /// comes after all of its markers. Together, these ensure that a transaction ends exactly once, with a single
    /// outcome.
    fn check_record(&mut self, record: &ReplayRecord) {
        let TransactionKey::TransactionLog(key) = TransactionKey::decode(record.key.clone()).expect("a key");
        let before = self.logged.get(&key.transactional_id).cloned();
        let last = before.as_ref().map(|logged| logged.value.transaction_status);
        let Some(value) = &record.value else {
            assert!(matches!(last, Some(0 | 4 | 5)), "only an idle id is removed: {last:?}");
            self.logged.remove(&key.transactional_id);
            return;
        };
        let (TransactionValue::TransactionLog(value), _) =
            TransactionValue::decode(0, value.clone()).expect("a value");
        let status = value.transaction_status;
        let may_follow: &[i8] = match status {
            0 => &[0, 4, 5],
            1 => &[0, 1, 4, 5],
            2 => &[1],
            3 => &[0, 1, 4, 5],
            4 => &[2],
            _ => &[3],
        };
        match before {
            None => assert!(status == EMPTY || self.checked == 1, "an id begins with a producer"),
            Some(Logged { value: before, marked }) => {
                assert!(may_follow.contains(&before.transaction_status), "{before:?} -> {value:?}");
                let producers = [&before, &value].map(|value| (value.producer_id, value.producer_epoch));
                assert!(producers[0] <= producers[1], "a producer never comes back: {producers:?}");
                if status > 3 {
                    self.ended += 1;
                    let partitions = before.transaction_partitions.iter().flatten().flat_map(|topic| {
                        topic.partition_ids.iter().map(|partition| (topic.topic.clone(), *partition))
                    });
                    let missing: Vec<_> = partitions.filter(|place| !marked.contains(place)).collect();
                    assert!(missing.is_empty(), "{missing:?} have no marker");
                }
            }
        }
        self.logged.insert(key.transactional_id, Logged { value, marked: BTreeSet::new() });
    }

    /// Checks that markers carry the same outcome and producer as the id's latest record.
    fn check_markers(&self, TransactionMarkers { marker, .. }: &TransactionMarkers) {
        let is_ended = |logged: &&Logged| logged.value.producer_id == marker.producer_id;
        let value = &self.logged.values().find(is_ended).expect("markers are for an id in the log").value;
        let status = if marker.transaction_result { 2 } else { 3 };
        assert_eq!(
            (value.transaction_status, value.producer_epoch),
            (status, marker.producer_epoch),
            "{marker:?}"
        );
    }

    fn check_reply(&mut self, token: Token, response: Response) {
        assert_eq!(self.driver.answered[&token.0], 1, "{token:?} is answered once");
        let Asked { client, sent, newest } = self.asked.remove(&token.0).expect("a request");
        let (error_code, producer) = match response {
            Response::InitProducerId(response) => {
                let producer = (response.producer_id, response.producer_epoch);
                if response.error_code == 0 {
                    assert!(producer > newest || sent != (-1, -1) && producer == newest);
                    self.granted += 1;
                }
                (response.error_code, producer)
            }
            Response::EndTxn(response) => {
                let producer = (response.producer_id, response.producer_epoch);
                if response.error_code == 0 {
                    assert!(sent >= newest || producer == newest, "{sent:?} is older than {newest:?}");
                }
                (response.error_code, producer)
            }
            Response::AddPartitionsToTxn(response) => {
                let batched = response.results_by_transaction.iter().flat_map(|result| &result.topic_results);
                let mut topics = response.results_by_topic_v3_and_below.iter().chain(batched);
                let error_code = topics.next().expect("a topic").results_by_partition[0].partition_error_code;
                assert!(error_code != 0 || sent >= newest, "{sent:?} is older than {newest:?}");
                (error_code, (-1, -1))
            }
            other => panic!("{other:?}"),
        };
        if error_code == 0 && producer.0 != -1 {
            let owner = *self.owners.entry(producer).or_insert(sent);
            assert_eq!(owner, sent, "two clients have the producer {producer:?}");
            self.clients[client] = producer;
            let newest = &mut self.newest[client / CLIENTS];
            *newest = producer.max(*newest);
        }
    }

    /// Returns the client-visible state of all transactional ids.
    fn snapshot(&mut self) -> Vec<Event> {
        let transactional_ids = IDS.map(Str::from).to_vec();
        let describe = DescribeTransactionsRequest { transactional_ids };
        self.driver.command(0, Command::DescribeTransactions(describe));
        let mut events = self.driver.take_events();
        events.iter_mut().for_each(|event| {
            if let Event::Reply(token, _) = event {
                *token = Token(0);
            }
        });
        events
    }

    /// Finishes all transactions, and compares the state with the one that is loaded from the log.
    fn finish(&mut self) {
        self.driver.ids.left = 1_000;
        while !self.driver.held.is_empty()
            || !self.driver.markers.is_empty()
            || self.logged.values().any(|logged| (ONGOING..=3).contains(&logged.value.transaction_status))
        {
            self.driver.commit();
            self.check();
            self.write_markers();
            self.driver.advance(1_000);
            self.check();
        }
        assert!(self.asked.is_empty(), "{} requests got no reply", self.asked.len());
        let live = format!("{:?}", self.snapshot());
        self.driver.reload();
        assert_eq!(live, format!("{:?}", self.snapshot()), "the state differs from the log");
    }
}

/// A record for a producer whose epoch is close to `i16::MAX`.
fn exhausted_producer() -> WriteRecord {
    let key = protocol::records::transaction::TransactionLogKey { transactional_id: Str::from(IDS[0]) };
    let value = TransactionLogValue {
        producer_id: 1,
        producer_epoch: i16::MAX - 4,
        previous_producer_id: 1,
        transaction_timeout_ms: 15_000,
        transaction_partitions: None,
        transaction_last_update_timestamp_ms: transaction::START_MS,
        transaction_start_timestamp_ms: -1,
        ..Default::default()
    };
    let key = TransactionKey::TransactionLog(key).encode().expect("a key");
    let value = TransactionValue::TransactionLog(value).encode(1).expect("a value");
    WriteRecord { key, value: Some(value) }
}

#[test]
fn random_requests_keep_the_invariants() {
    let (mut ended, mut granted) = (0, 0);
    each_seed(400, |random| {
        let mut run = Run::new(random.fork());
        run.check();
        for _ in 0..600 {
            run.step();
        }
        run.finish();
        ended += run.ended;
        granted += run.granted;
    });
    assert!(ended > 0 && granted > 0, "{ended} {granted}");
}
