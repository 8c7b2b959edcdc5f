//! Sinks: retries, lost buffers, pauses, dead letters, offsets, and a task that hangs.

use std::sync::atomic::Ordering::SeqCst;

use connect_worker::{State, TargetState, TaskId};
use serde_json::json;

use crate::harness::*;
use crate::plugins::probe;

fn stored(connector: &str) -> Vec<String> {
    probe(connector).stored.lock().unwrap().clone()
}

#[tokio::test]
async fn a_sink_gets_each_record_in_order_through_retries_pauses_and_rebalances() {
    write("steady", &texts(0..30)).await;
    let worker =
        TestWorker::start("steady", "consumer.max.poll.records=4\nconsumer.heartbeat.interval.ms=50");
    let config =
        worker.run("steady", "connector.class=Collector\ntopics.regex=stea.y\nretry=5\nlose=12\ntasks.max=2");
    worker.until_offset(&config, 30).await;
    assert_eq!(stored("steady"), texts(0..30));
    let metrics = worker.metrics_of("steady");
    assert!(metrics.retries == 1 && metrics.failed_commits == 1, "{metrics:?}");

    worker.set_target_state("steady", TargetState::Paused);
    worker.until_state("steady", State::Paused).await;
    write("steady", &texts(30..40)).await;
    assert_eq!((worker.metrics_of("steady").records_in, stored("steady").len()), (metrics.records_in, 30));
    worker.set_target_state("steady", TargetState::Started);
    let second = TaskId { task: 1, ..task("steady") };
    worker.start_task(&second, &config, &config, TargetState::Started, Default::default());
    write("steady", &texts(40..50)).await;
    worker.stop_task(&task("steady")).await;
    worker.until_offset(&config, 50).await;
    worker.stop_all().await;
    assert_eq!(stored("steady"), texts(0..50));

    let wanted = |topic, offset| {
        serde_json::from_value(
            json!([{"partition": {"kafka_topic": topic, "kafka_partition": "0"}, "offset": offset}]),
        )
        .unwrap()
    };
    let alter = async |topic, offset| worker.alter_offsets("steady", &config, wanted(topic, offset)).await;
    assert!(alter("absent", json!({"kafka_offset": 1})).await.is_err());
    for (offset, expected) in [
        (json!({"kafka_offset": 7}), vec![7]),
        (json!(null), vec![]),
        (json!({"kafka_offset": "8"}), vec![8]),
    ] {
        alter("steady", offset).await.unwrap();
        assert_eq!(worker.numbers(&config).await, expected);
    }
    worker.reset_offsets("steady", &config).await.unwrap();
    assert_eq!(worker.offsets("steady", &config).await.unwrap(), []);
}

/// The value 3 is no JSON, and the sink reports the value 6.
async fn with_dead_letters(name: &str, more: &str) -> (TestWorker, client::Properties) {
    write(name, &["0", "1", "2", "{3", "4", "5", "6", "7"].map(String::from)).await;
    let worker = TestWorker::start(name, "");
    let config = worker.run(
        name,
        &format!(
            "connector.class=Collector
         topics={name}
         report=6
         value.converter=JsonConverter
         value.converter.schemas.enable=false
         errors.deadletterqueue.topic.name={name}-dead
         errors.deadletterqueue.topic.replication.factor=1
         errors.deadletterqueue.context.headers.enable=true
         {more}"
        ),
    );
    (worker, config)
}

#[tokio::test]
async fn bad_records_go_to_the_dead_letter_topic_with_their_context() {
    let (worker, config) = with_dead_letters("tolerant", "errors.tolerance=all").await;
    worker.until_offset(&config, 8).await;
    assert_eq!(
        (stored("tolerant"), values("tolerant-dead").await),
        (texts([0, 1, 2, 4, 5, 7]), vec!["{3".into(), "6".into()])
    );
    let headers = read("tolerant-dead").await.pop().unwrap().headers;
    let line = |header: client::Header| {
        format!("{}={}", header.key, String::from_utf8_lossy(&header.value.unwrap()))
    };
    let expected = [
        "topic=tolerant",
        "partition=0",
        "offset=6",
        "connector.name=tolerant",
        "task.id=0",
        "stage=TASK_PUT",
        "class.name=Collector",
        "exception.class.name=org.apache.kafka.connect.errors.DataException",
        "exception.message=not wanted",
        "exception.stacktrace=org.apache.kafka.connect.errors.DataException: not wanted\n",
    ];
    assert_eq!(
        Vec::from_iter(headers.into_iter().map(line)),
        expected.map(|text| format!("__connect.errors.{text}"))
    );
    let metrics = worker.metrics_of("tolerant");
    let last = metrics.last_failure.unwrap();
    assert_eq!(
        (metrics.dead_letters, metrics.records_skipped, last.offset, last.value),
        (2, 2, Some(6), None)
    );
}

#[tokio::test]
async fn a_failed_sink_restarts_at_its_bad_record() {
    let (worker, config) = with_dead_letters("strict", "").await;
    let trace = worker.until_failed("strict", 3).await;
    assert!(trace.contains("'VALUE_CONVERTER'") && trace.contains("offset 3 of strict-0"), "{trace}");
    assert_eq!((stored("strict"), worker.numbers(&config).await), (texts(0..3), vec![3]));
    assert_eq!(values("strict-dead").await, ["{3"]);
}

#[tokio::test]
async fn no_commit_passes_a_dead_letter_that_is_not_written() {
    let (worker, config) =
        with_dead_letters("unwritten", "errors.tolerance=all\nproducer.override.max.request.size=100").await;
    let trace = worker.until_failed("unwritten", 2).await;
    assert!(trace.contains("dead letter queue 'unwritten-dead'"), "{trace}");
    assert_eq!((stored("unwritten"), worker.numbers(&config).await), (texts(0..3), vec![3]));
}

#[tokio::test]
async fn a_converter_that_is_away_makes_no_record_bad() {
    let (worker, _) = with_dead_letters("away", "errors.tolerance=all\nvalue.converter=Away").await;
    let trace = worker.until_failed("away", 2).await;
    assert!(trace.ends_with("offset 0 of away-0: away"), "{trace}");
    assert_eq!((worker.metrics_of("away").records_skipped, values("away-dead").await), (0, vec![]));
}

#[tokio::test]
async fn an_abandoned_sink_commits_nothing() {
    let (worker, probe) =
        (TestWorker::start("stuck", "task.shutdown.graceful.timeout.ms=50"), probe("stuck"));
    write("stuck", &texts(0..3)).await;
    probe.blocks.store(true, SeqCst);
    let config = worker.run("stuck", "connector.class=Collector\ntopics=stuck");
    until(async || probe.is_blocked.load(SeqCst)).await;
    worker.stop_all().await;
    probe.blocks.store(false, SeqCst);
    // The flush shows that the thread has gone on to its commit.
    until(async || stored("stuck").len() == 3).await;
    assert_eq!(worker.numbers(&config).await.pop().unwrap_or(0), 0);
}

#[tokio::test]
async fn an_open_transaction_shows_as_a_retry() {
    let worker = TestWorker::start("stall", "exactly.once.source.support=enabled");
    probe("stalling").give(3);
    let boundary = "transaction.boundary=interval\ntransaction.boundary.interval.ms=400000";
    worker.run("stalling", &format!("connector.class=Numbers\ntopic=stalled\n{boundary}"));
    until(async || worker.metrics_of("stalling").records_out == 3).await;
    worker.run("stalled", "connector.class=Collector\ntopics=stalled");
    let cause = || worker.task_health(&task("stalled")).unwrap().retrying.map(|retry| retry.cause);
    until(async || cause().is_some_and(|cause| cause.contains("open transaction of the producer"))).await;
    assert_eq!(stored("stalled"), [""; 0]);
    worker.stop_task(&task("stalling")).await;
    until(async || stored("stalled") == texts(0..3) && cause().is_none()).await;
}

#[tokio::test]
async fn a_pattern_finds_a_new_topic_long_before_the_metadata_expires() {
    write("pattern-old", &texts(0..1)).await;
    let worker = TestWorker::start("pattern", "");
    worker.run("pattern", "connector.class=Collector\ntopics.regex=pattern-(old|new)");
    until(async || stored("pattern") == texts(0..1)).await;
    write("pattern-new", &texts(1..2)).await;
    until(async || stored("pattern") == texts(0..2)).await;
}
