//! Sources with transactions: the three boundaries, a worker that dies, and a task that is replaced while it hangs.

use std::sync::atomic::Ordering::SeqCst;

use crate::harness::*;
use crate::plugins::probe;

const ENABLED: &str = "exactly.once.source.support=enabled\nauto.restart.enable=false";

#[tokio::test]
async fn an_open_transaction_of_a_dead_worker_is_written_again_once() {
    // The last transaction of the first worker stays open.
    for (name, boundary, committed) in [
        ("by-poll", "poll", 13),
        ("by-interval", "interval\ntransaction.boundary.interval.ms=400000", 0),
        ("by-connector", "connector\noffsets.storage.topic=by-connector-own", 10),
    ] {
        let text = format!("connector.class=Numbers\ntopic={name}\ntransaction.boundary={boundary}");
        let (first, probe) = (TestWorker::start(name, ENABLED), probe(name));
        probe.give(13);
        let config = first.run(name, &text);
        until(async || first.metrics_of(name).records_out == 13).await;
        assert_eq!(first.numbers(&config).await.pop().unwrap_or(0), committed, "{name}");
        drop(first);
        until(async || probe.dropped.load(SeqCst) == 1).await;
        let second = TestWorker::start(name, ENABLED);
        probe.give(20);
        second.run(name, &text);
        until(async || second.metrics_of(name).records_in == 20 - committed as u64).await;
        second.stop_all().await;
        assert_eq!((values(name).await, second.numbers(&config).await), (texts(0..20), vec![20]), "{name}");
        assert!(probe.acknowledged.lock().unwrap().iter().map(|one| one.0).eq(0..20), "{name}");
        second.reset_offsets(name, &config).await.unwrap();
        assert_eq!(second.offsets(name, &config).await.unwrap(), []);
    }
}

#[tokio::test]
async fn a_connector_aborts_its_transaction() {
    let worker = TestWorker::start("aborting", ENABLED);
    probe("aborting").give(15);
    let text = "connector.class=Numbers\ntopic=aborting\ntransaction.boundary=connector\nabort=9\nproducer.override.linger.ms=0";
    worker.until_offset(&worker.run("aborting", text), 15).await;
    worker.stop_all().await;
    assert_eq!(values("aborting").await, texts((0..5).chain(10..15)));
    let acknowledged = probe("aborting").acknowledged.lock().unwrap().clone();
    assert!(acknowledged.iter().map(|(n, at)| (*n, at.is_some())).eq((0..15).map(|n| (n, n / 5 != 1))));
}

#[tokio::test]
async fn a_fenced_task_cannot_write() {
    let (worker, probe) = (TestWorker::start("zombie", ENABLED), probe("zombie"));
    probe.give(3);
    let config = worker.run("zombie", "connector.class=Numbers\ntopic=zombie");
    until(async || worker.metrics_of("zombie").records_out == 3).await;
    worker.fence_zombies("zombie", &config, 2).await.unwrap();
    probe.give(6);
    let trace = worker.until_failed("zombie", 1).await;
    assert!(trace.contains("Another instance of the task has started"), "{trace}");
    assert_eq!((values("zombie").await, worker.numbers(&config).await), (texts(0..3), vec![3]));
    assert_eq!(worker.metrics_of("zombie").next_restart_ms, None);
}

#[tokio::test]
async fn a_nodes_worker_gives_transactions_only_to_new_sources_that_can_use_them() {
    let worker = TestWorker::start("preferring-in-node", "");
    for (name, more, is_transactional) in [
        ("new", "", true),
        ("taken-over", "", false),
        ("lenient", "errors.tolerance=all", false),
        ("one-ack", "producer.override.acks=1", false),
        ("own-login", "producer.override.security.protocol=PLAINTEXT", false),
    ] {
        let text = format!("connector.class=Numbers\ntopic={name}\n{more}");
        if name == "taken-over" {
            let offset = serde_json::json!([{"partition": {"of": "numbers"}, "offset": {"next": 0}}]);
            worker
                .alter_offsets(name, &properties(&text), serde_json::from_value(offset).unwrap())
                .await
                .unwrap();
        }
        let config = worker.run(name, &text);
        for end in [1, 2] {
            probe(name).give(end);
            worker.until_offset(&config, end).await;
        }
        // A transaction's marker takes an offset.
        assert_eq!(read(name).await[1].offset > 1, is_transactional, "{name}");
    }
}
