//! What a consumer commits with `enable.auto.offset.store=false`.

use std::future::poll_fn;
use std::pin::Pin;

use futures_core::Stream;
use protocol::ErrorCode;

use super::*;
use crate::consumer::offset_store::RUNS_MAX;

/// A member that has read the offsets 0 to 3.
async fn reading(
    broker: &TestBroker,
    config: ConsumerConfig,
) -> (Consumer, OffsetStore, Vec<ConsumerRecord>) {
    produce_batch(broker, &["a", "b", "c", "d"]).await;
    let options = ConsumerConfig { auto_offset_store: false, ..config };
    let mut consumer = Consumer::new(broker.cluster(), options);
    let store = consumer.offset_store().unwrap();
    store.commit().await.unwrap();
    consumer.subscribe(vec!["t".to_owned()]).unwrap();
    let records = consumer.poll(TIMEOUT).await.unwrap();
    assert_eq!(records.len(), 4);
    (consumer, store, records)
}

fn automatic(assignor: Assignor) -> ConsumerConfig {
    ConsumerConfig { auto_commit: true, auto_commit_interval: TIMEOUT, ..config(assignor) }
}

fn last_commit(broker: &TestBroker) -> Option<i64> {
    broker.state().group.iter().rev().find_map(|request| request.strip_prefix("commit ")?.parse().ok())
}

#[tokio::test]
async fn automatic_commits_stop_at_the_first_unfinished_record() {
    let broker = TestBroker::start();
    let config = ConsumerConfig { auto_commit_interval: Duration::ZERO, ..automatic(Assignor::Range) };
    let (mut consumer, store, records) = reading(&broker, config).await;
    assert!(store.mark_done(&records[3]) && store.mark_done(&records[0]));
    poll_until(&mut consumer, |_| last_commit(&broker) == Some(1)).await;
    assert!(store.mark_done(&records[1]));
    assert_eq!(consumer.positions()[&partition()].offset, 2);
    consumer.try_close().await.unwrap();
    assert_eq!(last_commit(&broker), Some(2));
    assert!(!store.mark_done(&records[2]));
    store.commit().await.unwrap_err();
}

#[tokio::test]
async fn a_handle_commits_while_a_stream_is_alive_and_outlasts_a_subscription() {
    let broker = TestBroker::start();
    let (mut consumer, store, earlier) = reading(&broker, config(Assignor::Range)).await;
    consumer.unsubscribe().await.unwrap();
    store.commit().await.unwrap_err();
    consumer.subscribe(vec!["t".to_owned()]).unwrap();
    let mut stream = consumer.stream();
    for old in &earlier[..2] {
        let record = poll_fn(|context| Pin::new(&mut stream).poll_next(context)).await.unwrap().unwrap();
        assert!(!store.mark_done(old));
        let store = store.clone();
        let handler = async move {
            store.mark_done(&record);
            store.commit().await
        };
        tokio::spawn(handler).await.unwrap().unwrap();
    }
    assert_eq!(broker.state().group, ["join", "leave", "join", "commit 1", "commit 2"]);
}

#[tokio::test]
async fn a_commit_fails_during_a_close() {
    let broker = TestBroker::start();
    let (consumer, store, records) = reading(&broker, config(Assignor::Range)).await;
    store.mark_done(&records[0]);
    broker.state().holds = Some(ApiKey::LeaveGroup);
    let closing = tokio::spawn(consumer.try_close());
    broker.until(|state| state.count(ApiKey::LeaveGroup) == 1).await;
    store.commit().await.unwrap_err();
    broker.state().holds = None;
    closing.await.unwrap().unwrap();
}

#[tokio::test]
async fn a_commit_that_was_sent_succeeds_after_a_drop() {
    let broker = TestBroker::start();
    let (consumer, store, records) = reading(&broker, config(Assignor::Range)).await;
    store.mark_done(&records[0]);
    broker.state().holds = Some(ApiKey::OffsetCommit);
    let end = async {
        broker.until(|state| state.count(ApiKey::OffsetCommit) == 1).await;
        drop(consumer);
        broker.state().holds = None;
    };
    tokio::join!(store.commit(), end).0.unwrap();
}

#[tokio::test]
async fn a_retried_or_queued_commit_does_not_overwrite_that_of_a_handle() {
    let broker = TestBroker::start();
    let (mut consumer, store, records) = reading(&broker, config(Assignor::Range)).await;
    assert!(records.iter().all(|record| store.mark_done(record)));
    broker.state().refuses_commits.push_back(ErrorCode::CoordinatorLoadInProgress);
    consumer.commit_async(&at(1)).unwrap();
    broker.until(|state| state.refuses_commits.is_empty()).await;
    consumer.commit_async(&at(2)).unwrap();
    store.commit().await.unwrap();
    consumer.finish_commit().await;
    assert_eq!(broker.state().group, ["join", "commit 1", "commit 2", "commit 4"]);
}

#[tokio::test]
async fn marks_count_until_a_revoked_partition_is_released() {
    for assignor in [Assignor::Range, Assignor::CooperativeSticky] {
        let broker = TestBroker::start();
        let (mut consumer, store, records) = reading(&broker, automatic(assignor)).await;
        broker.state().gives_nothing = true;
        broker.state().rebalances = true;
        while !consumer.take_rebalances().contains(&Rebalance::Revoked(vec![partition()])) {
            consumer.poll(TIMEOUT).await.unwrap();
        }
        consumer.finish_commit().await;
        assert!(store.mark_done(&records[0]));
        broker.state().gives_nothing = false;
        let again = consumer.recv().await.unwrap();
        assert_eq!(again.offset, 1, "the release has committed the late mark");
        assert!(!store.mark_done(&records[1]), "this is the delivery of the earlier ownership");
        consumer.try_close().await.unwrap();
        assert_eq!(last_commit(&broker), Some(1));
    }
}

#[tokio::test]
async fn nothing_is_committed_after_a_loss_that_no_poll_has_seen() {
    let broker = TestBroker::start();
    let (consumer, store, records) = reading(&broker, automatic(Assignor::Range)).await;
    broker.state().refuses_heartbeats = Some(ErrorCode::UnknownMemberId);
    broker.until(|_| consumer.group().unwrap().identity().generation < 0).await;
    store.mark_done(&records[0]);
    store.commit().await.unwrap_err();
    consumer.try_close().await.unwrap_err();
    assert_eq!(last_commit(&broker), None);
}

#[tokio::test]
async fn a_join_waits_for_the_commit_of_a_handle() {
    let broker = TestBroker::start();
    let (mut consumer, store, _) = reading(&broker, config(Assignor::Range)).await;
    let turn = store.turn().await;
    broker.state().rebalances = true;
    poll_until(&mut consumer, |consumer| consumer.joining.is_some()).await;
    sleep(CHECK_INTERVAL).await;
    assert_eq!(broker.state().group, ["join"]);
    drop(turn);
    assert_eq!(next_value(&mut consumer).await, "a");
}

#[tokio::test]
async fn a_seek_back_needs_new_marks_and_a_seek_ahead_keeps_the_old_ones() {
    let broker = TestBroker::start();
    let (mut consumer, store, records) = reading(&broker, config(Assignor::Range)).await;
    let committable = |consumer: &Consumer| consumer.positions()[&partition()].offset;
    consumer.seek(&partition(), 1);
    assert!(!store.mark_done(&records[1]) && store.mark_done(&records[0]));
    assert_eq!(committable(&consumer), 1);
    let again = consumer.recv().await.unwrap();
    consumer.seek_to_time(&partition(), LATEST);
    poll_until(&mut consumer, |consumer| consumer.position(&partition()) == Some(4)).await;
    assert_eq!(committable(&consumer), 1);
    assert!(store.mark_done(&again));
    assert_eq!(committable(&consumer), 4);
}

#[tokio::test]
async fn a_program_that_takes_no_handle_commits_its_own_positions() {
    let broker = TestBroker::start();
    produce(&broker, "a").await;
    let properties =
        crate::parse_properties(b"group.id=g\nenable.auto.commit=false\nenable.auto.offset.store=false");
    let mut consumer = Consumer::from_properties(broker.cluster(), &properties.unwrap()).unwrap();
    consumer.assign([partition()]);
    consumer.seek(&partition(), 0);
    consumer.recv().await.unwrap();
    assert_eq!(consumer.positions()[&partition()].offset, 1);
    consumer.offset_store().unwrap();
    assert_eq!(consumer.positions()[&partition()].offset, 0);
    Consumer::new(broker.cluster(), config(Assignor::Range)).offset_store().unwrap_err();
}

#[tokio::test]
async fn forgotten_records_get_warnings_and_limit_the_reading() {
    static WARNINGS: Mutex<Vec<String>> = Mutex::new(Vec::new());
    let warnings = |part| WARNINGS.lock().unwrap().iter().filter(|text| text.contains(part)).count();
    let broker = TestBroker::start();
    produce_batch(&broker, &["a"; 3 * RUNS_MAX]).await;
    let warn = |text: &str| WARNINGS.lock().unwrap().push(text.to_owned());
    let cluster = Cluster::new(ClientConfig { warn, ..broker.cluster().config().clone() });
    let config = ConsumerConfig { max_poll_interval: Duration::ZERO, ..config(Assignor::Range) };
    let options = ConsumerConfig { auto_offset_store: false, ..config };
    let mut consumer = Consumer::new(cluster, options);
    let store = consumer.offset_store().unwrap();
    consumer.assign([partition()]);
    let mut forgotten = Vec::new();
    for _ in 1..RUNS_MAX {
        forgotten.push(consumer.recv().await.unwrap());
        store.mark_done(&consumer.recv().await.unwrap());
    }
    consumer.recv().await.unwrap();
    poll_until(&mut consumer, |_| warnings("offset 0 of t-0") > 0 && warnings("returns no more") > 0).await;
    assert_eq!(WARNINGS.lock().unwrap().len(), 2);
    store.mark_done(&forgotten[1]);
    assert_eq!(next_value(&mut consumer).await, "a");
    _ = consumer.try_close().await;
    assert_eq!(warnings("offset 0 of t-0 was not marked as done, so the marked records"), 1);
}
