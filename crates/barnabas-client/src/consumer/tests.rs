//! Tests of consumers in a group. Records must arrive whether or not the application calls `take_rebalances`, and the
//! offsets of revoked partitions can be committed before other members take the partitions over.

mod cancellation;
mod commits;
mod fetches;
mod membership;
mod offset_store;
mod runtimes;
mod seeks;

use protocol::ApiKey;

use super::*;
use crate::test_broker::TestBroker;
use crate::{ClientConfig, Producer, ProducerConfig, ProducerRecord};

const TIMEOUT: Duration = Duration::from_secs(60);

fn config(assignor: Assignor) -> ConsumerConfig {
    ConsumerConfig {
        group_id: Some("g".to_owned()),
        auto_commit: false,
        offset_reset: OffsetReset::Earliest,
        heartbeat_interval: Duration::from_millis(20),
        assignors: vec![assignor],
        ..Default::default()
    }
}

fn consumer(broker: &TestBroker, assignor: Assignor) -> Consumer {
    let mut consumer = Consumer::new(broker.cluster(), config(assignor));
    consumer.subscribe(vec!["t".to_owned()]).unwrap();
    consumer
}

async fn produce(broker: &TestBroker, value: &str) {
    let producer = Producer::new(broker.cluster(), ProducerConfig::default());
    drop(producer.send(ProducerRecord::to("t").partition(0).value(value.to_owned())).await.unwrap());
    _ = producer.try_close().await;
}

/// Writes the values as one batch.
async fn produce_batch(broker: &TestBroker, values: &[&str]) {
    let producer = Producer::new(broker.cluster(), ProducerConfig { linger: TIMEOUT, ..Default::default() });
    for value in values {
        drop(producer.send(ProducerRecord::to("t").value(value.to_string())).await.unwrap());
    }
    producer.try_close().await.unwrap();
}

/// A consumer that reads partition 0 from its start, without joining a group.
fn assigned(cluster: Cluster, config: ConsumerConfig) -> Consumer {
    let mut consumer = Consumer::new(cluster, config);
    consumer.assign([partition()]);
    consumer.seek(&partition(), 0);
    consumer
}

/// The time limit is below `request.timeout.ms`, so a consumer that waits for that fails the test.
async fn next_value(consumer: &mut Consumer) -> String {
    let record = timeout(TIMEOUT / 3, consumer.recv()).await.unwrap().unwrap();
    String::from_utf8(record.value.unwrap().to_vec()).unwrap()
}

/// Polls until the condition holds, and expects no records.
async fn poll_until(consumer: &mut Consumer, condition: impl Fn(&Consumer) -> bool) {
    let mut values = Vec::new();
    poll_without_waiting(consumer, &mut values, |consumer, _| condition(consumer)).await;
    assert_eq!(values, [""; 0]);
}

fn at(offset: i64) -> BTreeMap<TopicPartition, Committed> {
    BTreeMap::from([(partition(), Committed { offset, leader_epoch: None, metadata: String::new() })])
}

fn partition() -> TopicPartition {
    TopicPartition { topic: "t".into(), partition: 0 }
}

#[tokio::test]
async fn records_are_returned_if_rebalances_are_not_taken() {
    for assignor in [Assignor::Range, Assignor::CooperativeSticky] {
        let broker = TestBroker::start();
        produce(&broker, "a").await;
        let mut consumer = consumer(&broker, assignor);
        assert_eq!(consumer.poll(TIMEOUT).await.unwrap().len(), 1, "the first poll returns the record");
        broker.state().rebalances = true;
        broker.until(|state| !state.rebalances || state.requests.get(&ApiKey::Heartbeat) > Some(&3)).await;
        produce(&broker, "b").await;
        let records = consumer.poll(TIMEOUT).await.unwrap();
        let last = records.last().and_then(|record| record.value.clone());
        assert_eq!(last.as_deref(), Some(&b"b"[..]), "and so does one after a rebalance");
        let assigned = Rebalance::Assigned(vec![partition()]);
        assert_eq!(consumer.take_rebalances().first(), Some(&assigned), "the events are kept");
        _ = consumer.try_close().await;
    }
}

#[tokio::test]
async fn records_before_a_batch_that_cannot_be_read_are_returned() {
    let broker = TestBroker::start();
    let compression = crate::Compression::new(crate::Codec::Zstd);
    let producer = Producer::new(broker.cluster(), ProducerConfig { compression, ..Default::default() });
    for size in [10, 5000] {
        let record =
            ProducerRecord { topic: "t".into(), value: Some(vec![0; size].into()), ..Default::default() };
        producer.send(record).await.unwrap().wait().await.unwrap();
    }
    let options = ConsumerConfig { unpacked_bytes_max: 1000, ..config(Assignor::Range) };
    let mut consumer = Consumer::new(broker.cluster(), options);
    consumer.assign([partition()]);
    consumer.seek_to_time(&partition(), EARLIEST);
    consumer.reassign([partition()]);
    assert_eq!(consumer.poll(TIMEOUT).await.unwrap().len(), 1);
    consumer.poll(TIMEOUT).await.unwrap_err();
    assert_eq!(consumer.position(&partition()), Some(1));
}

#[tokio::test]
async fn the_classic_protocol_is_used_if_the_broker_has_no_other() {
    let broker = TestBroker::start();
    produce(&broker, "a").await;
    let options = ConsumerConfig { group_protocol: GroupProtocol::Consumer, ..config(Assignor::Range) };
    let mut consumer = Consumer::new(broker.cluster(), options);
    consumer.subscribe(vec!["t".to_owned()]).unwrap();
    assert_eq!(consumer.poll(TIMEOUT).await.unwrap().len(), 1);
    _ = consumer.try_close().await;
    assert_eq!(broker.state().group, ["join", "leave"]);
}

#[tokio::test]
async fn the_time_in_a_poll_does_not_count_as_idle() {
    let broker = TestBroker::start();
    produce(&broker, "a").await;
    let mut consumer = consumer(&broker, Assignor::Range);
    consumer.poll(TIMEOUT).await.unwrap();
    let later = async {
        sleep(2 * CHECK_INTERVAL).await;
        let time = Instant::now();
        produce(&broker, "b").await;
        time
    };
    let (_, produced) = tokio::join!(consumer.poll(TIMEOUT), later);
    let idle = consumer.config.max_poll_interval - consumer.group().unwrap().time_left_to_poll().unwrap();
    assert!(idle <= produced.elapsed());
}

#[tokio::test]
async fn poll_without_records_sleeps() {
    let broker = TestBroker::start();
    let mut consumer = consumer(&broker, Assignor::Range);
    assert!(consumer.poll(Duration::from_millis(600)).await.unwrap().is_empty());
    let mut turns = 0;
    let mut polled = std::pin::pin!(consumer.poll(Duration::from_millis(700)));
    let records = std::future::poll_fn(|context| {
        turns += 1;
        polled.as_mut().poll(context)
    });
    assert!(records.await.unwrap().is_empty());
    // The consumer wakes up at least every 100 ms, and for heartbeats and responses to fetches.
    assert!(turns < 100, "{turns} wake-ups in 700 ms");
}

#[tokio::test]
async fn offsets_need_a_group() {
    let broker = TestBroker::start();
    let mut consumer = Consumer::new(broker.cluster(), ConsumerConfig::default());
    let refused = consumer.commit(&BTreeMap::new()).await.unwrap_err().to_string();
    assert!(refused.contains("valid group.id"), "{refused}");
    assert_eq!(consumer.committed(&[partition()]).await.unwrap_err().to_string(), refused);
}

#[tokio::test]
async fn revoked_partitions_can_be_committed() {
    for assignor in [Assignor::Range, Assignor::CooperativeSticky] {
        let broker = TestBroker::start();
        produce(&broker, "a").await;
        let mut consumer = consumer(&broker, assignor);
        consumer.take_rebalances();
        while consumer.poll(TIMEOUT).await.unwrap().is_empty() {
            consumer.take_rebalances();
        }
        {
            let mut state = broker.state();
            (state.rebalances, state.gives_nothing) = (true, true);
            state.group.clear();
        }
        let revoked = Rebalance::Revoked(vec![partition()]);
        while !consumer.take_rebalances().contains(&revoked) {
            assert!(consumer.poll(TIMEOUT).await.unwrap().is_empty());
        }
        assert_eq!(consumer.assignment().count(), 0);
        consumer.commit(&consumer.positions()).await.unwrap();
        let expected: &[&str] = match assignor {
            Assignor::Range => &["commit 1", "join"],
            // The first join shows which partitions are revoked, and the second one hands them over.
            _ => &["join", "commit 1", "join"],
        };
        while broker.state().group.len() < expected.len() {
            consumer.poll(Duration::from_secs(1)).await.unwrap();
        }
        assert!(consumer.positions().is_empty(), "another member may have it now");
        assert_eq!(broker.state().group, expected);
    }
}

#[tokio::test]
async fn dropped_consumer_leaves_and_commits_nothing() {
    let broker = TestBroker::start();
    produce(&broker, "a").await;
    let mut consumer = consumer(&broker, Assignor::Range);
    consumer.config.auto_commit = true;
    assert_eq!(consumer.poll(TIMEOUT).await.unwrap().len(), 1);
    drop(consumer);
    timeout(TIMEOUT, broker.until(|state| state.group.len() > 1)).await.unwrap();
    assert_eq!(broker.state().group, ["join", "leave"]);
    // No heartbeat follows after the consumer has left.
    let heartbeats = |broker: &TestBroker| broker.state().requests.get(&ApiKey::Heartbeat).copied();
    let before = heartbeats(&broker);
    sleep(Duration::from_millis(100)).await;
    assert_eq!(heartbeats(&broker), before);
}

/// Returns the requests that a member sends while its partition is being revoked. The application polls with short
/// timeouts, and the broker delays commits in `slow_generation`.
async fn requests_with_short_polls(assignor: Assignor, slow_generation: i32, count: usize) -> Vec<String> {
    let broker = TestBroker::start();
    produce(&broker, "a").await;
    let mut consumer = consumer(&broker, assignor);
    consumer.config.auto_commit = true;
    assert_eq!(consumer.poll(TIMEOUT).await.unwrap().len(), 1);
    {
        let mut state = broker.state();
        (state.rebalances, state.gives_nothing) = (true, true);
        state.slow_commits = Some((slow_generation, Duration::from_millis(200)));
    }
    for _ in 0..100 {
        if broker.state().group.len() >= count {
            break;
        }
        assert!(consumer.poll(Duration::from_millis(50)).await.unwrap().is_empty());
    }
    assert_eq!(consumer.assignment().count(), 0);
    broker.state().group.clone()
}

#[tokio::test]
async fn short_polls_complete_a_join() {
    let requests = requests_with_short_polls(Assignor::Range, 1, 3).await;
    assert_eq!(requests, ["join", "commit 1", "join"]);
}

#[tokio::test]
async fn join_continues_after_a_poll_ends() {
    let requests = requests_with_short_polls(Assignor::CooperativeSticky, 2, 5).await;
    assert_eq!(requests, ["join", "commit 1", "join", "commit 1", "join"]);
}

/// Polls with a zero timeout, like Kafka's `poll(Duration.ZERO)`, until the condition holds.
async fn poll_without_waiting(
    consumer: &mut Consumer,
    values: &mut Vec<String>,
    condition: impl Fn(&Consumer, &[String]) -> bool,
) {
    let polls = async {
        while !condition(consumer, values) {
            let records = consumer.poll(Duration::ZERO).await.unwrap();
            let texts = records.into_iter().map(|record| String::from_utf8(record.value.unwrap().to_vec()));
            values.extend(texts.map(Result::unwrap));
        }
    };
    timeout(TIMEOUT / 4, polls).await.expect("a poll continues what the previous one started");
}

/// The broker takes longer to respond than a poll waits. Records must still arrive after the first join, after a
/// rebalance, and after the topic gets new partitions.
#[tokio::test]
async fn polls_without_waiting_return_all_records() {
    for assignor in [Assignor::Range, Assignor::CooperativeSticky] {
        let broker = TestBroker::start();
        broker.state().answer_time = Duration::from_millis(20);
        produce(&broker, "a").await;
        let metadata_max_age = Duration::from_millis(300);
        let client = ClientConfig { metadata_max_age, ..broker.cluster().config().clone() };
        let config = ConsumerConfig { auto_commit: true, ..config(assignor) };
        let mut consumer = Consumer::new(Cluster::new(client), config);
        consumer.subscribe(vec!["t".to_owned()]).unwrap();
        let mut values = Vec::new();
        poll_without_waiting(&mut consumer, &mut values, |_, values| values == ["a"]).await;
        broker.state().rebalances = true;
        let joins = || broker.state().group.iter().filter(|request| *request == "join").count();
        poll_without_waiting(&mut consumer, &mut values, |_, _| joins() == 2).await;
        produce(&broker, "b").await;
        poll_without_waiting(&mut consumer, &mut values, |_, values| values == ["a", "b"]).await;
        broker.state().partitions_added = 1;
        poll_without_waiting(&mut consumer, &mut values, |consumer, _| consumer.assignment().count() == 2)
            .await;
        produce(&broker, "c").await;
        poll_without_waiting(&mut consumer, &mut values, |_, values| values == ["a", "b", "c"]).await;
        _ = consumer.try_close().await;
    }
}

#[tokio::test]
async fn seek_overrides_an_earlier_lookup() {
    let broker = TestBroker::start();
    broker.state().answer_time = Duration::from_millis(20);
    produce(&broker, "a").await;
    produce(&broker, "b").await;
    let config = ConsumerConfig { offset_reset: OffsetReset::Earliest, ..Default::default() };
    let mut consumer = Consumer::new(broker.cluster(), config);
    consumer.assign([partition()]);
    let mut values = Vec::new();
    let is_asked = |_: &Consumer, _: &[String]| broker.state().requests.contains_key(&ApiKey::ListOffsets);
    poll_without_waiting(&mut consumer, &mut values, is_asked).await;
    consumer.seek(&partition(), 1);
    poll_without_waiting(&mut consumer, &mut values, |_, values| !values.is_empty()).await;
    assert_eq!(values, ["b"]);
}

#[tokio::test]
async fn subscription_during_a_join_causes_another_join() {
    let broker = TestBroker::start();
    broker.state().answer_time = Duration::from_millis(20);
    let mut consumer = consumer(&broker, Assignor::Range);
    let joins = |broker: &TestBroker| broker.state().requests.get(&ApiKey::JoinGroup).copied().unwrap_or(0);
    poll_without_waiting(&mut consumer, &mut Vec::new(), |_, _| joins(&broker) == 1).await;
    consumer.subscribe(vec!["t".to_owned(), "u".to_owned()]).unwrap();
    poll_without_waiting(&mut consumer, &mut Vec::new(), |_, _| joins(&broker) == 2).await;
}

#[tokio::test]
async fn partition_without_a_leader_does_not_delay_others() {
    let broker = TestBroker::start();
    produce(&broker, "a").await;
    {
        let mut state = broker.state();
        (state.partitions_added, state.lacks_leaders) = (1, true);
    }
    let mut consumer = consumer(&broker, Assignor::Range);
    // The offset lookup for the leaderless partition blocks for `request.timeout.ms`. Poll for less time than that, to
    // show that the other partition is not held up.
    assert_eq!(consumer.poll(TIMEOUT / 4).await.unwrap().len(), 1);
    assert_eq!(consumer.assignment().count(), 2);
}

static WARNINGS: std::sync::Mutex<Vec<String>> = std::sync::Mutex::new(Vec::new());

#[tokio::test]
async fn partition_without_a_leader_is_reported_once() {
    let (_broker, cluster) =
        TestBroker::without_a_leader(|text| WARNINGS.lock().unwrap().push(text.to_owned()));
    let mut consumer = Consumer::new(cluster, config(Assignor::Range));
    consumer.assign([0, 1].map(|number| TopicPartition { partition: number, ..partition() }));
    assert!(consumer.poll(Duration::from_secs(4)).await.unwrap().is_empty());
    assert_eq!(*WARNINGS.lock().unwrap(), ["[Consumer] partition t-1 has no leader and cannot be read"]);
}

#[tokio::test]
async fn a_stream_commits_only_the_records_that_it_has_given() {
    let broker = TestBroker::start();
    let producer = Producer::new(broker.cluster(), ProducerConfig { linger: TIMEOUT, ..Default::default() });
    for value in ["a", "b", "c"] {
        drop(producer.send(ProducerRecord::to("t").value(value)).await.unwrap());
    }
    producer.try_close().await.unwrap();
    let config =
        ConsumerConfig { auto_commit: true, auto_commit_interval: TIMEOUT, ..config(Assignor::Range) };
    let mut consumer = Consumer::new(broker.cluster(), config);
    for (value, lag) in [("a", 2), ("b", 1)] {
        consumer.subscribe(vec!["t".to_owned()]).unwrap();
        let mut stream = consumer.stream();
        let next = std::future::poll_fn(|context| {
            futures_core::Stream::poll_next(std::pin::Pin::new(&mut stream), context)
        });
        assert_eq!(next.await.unwrap().unwrap().value.unwrap(), value);
        drop(stream);
        assert_eq!(consumer.lag(&partition()), Some(lag));
        consumer.unsubscribe().await.unwrap();
        assert_eq!(consumer.assignment().count(), 0);
    }
    assert_eq!(broker.state().group, ["join", "commit 1", "leave", "join", "commit 2", "leave"]);
}

#[tokio::test]
async fn asynchronous_commits_are_joined_and_end_before_the_close() {
    let broker = TestBroker::start();
    produce(&broker, "a").await;
    let mut consumer = consumer(&broker, Assignor::Range);
    consumer.recv().await.unwrap();
    broker.state().holds = Some(ApiKey::OffsetCommit);
    for offset in 1..=100 {
        consumer.commit_async(&at(offset)).unwrap();
        broker.until(|state| state.count(ApiKey::OffsetCommit) > 0).await;
    }
    broker.state().holds = None;
    consumer.try_close().await.unwrap();
    assert_eq!(broker.state().group, ["join", "commit 1", "commit 100", "leave"]);
}

#[tokio::test]
async fn a_failed_last_commit_is_returned() {
    let broker = TestBroker::start();
    produce(&broker, "a").await;
    let request_timeout = Duration::from_secs(2);
    let cluster = Cluster::new(ClientConfig { request_timeout, ..broker.cluster().config().clone() });
    let config =
        ConsumerConfig { auto_commit: true, auto_commit_interval: TIMEOUT, ..config(Assignor::Range) };
    let mut consumer = Consumer::new(cluster, config);
    consumer.subscribe(vec!["t".to_owned()]).unwrap();
    consumer.recv().await.unwrap();
    broker.state().is_frozen = true;
    assert!(matches!(consumer.try_close().await, Err(Error::TimedOut(_))));
}

#[tokio::test]
async fn nothing_waits_behind_the_fetch_of_a_shared_cluster() {
    let broker = TestBroker::start();
    let cluster = broker.cluster();
    let config = ConsumerConfig { fetch_max_wait: 10 * TIMEOUT, ..config(Assignor::Range) };
    let mut consumer = Consumer::new(cluster.clone(), config);
    consumer.assign([partition()]);
    consumer.seek(&partition(), 0);
    while !broker.state().requests.contains_key(&ApiKey::Fetch) {
        consumer.poll(Duration::from_millis(10)).await.unwrap();
    }
    let producer = Producer::new(cluster, ProducerConfig::default());
    let delivery = producer.send(ProducerRecord::to("t").value("a")).await.unwrap();
    timeout(TIMEOUT / 3, delivery.wait()).await.unwrap().unwrap();
}
