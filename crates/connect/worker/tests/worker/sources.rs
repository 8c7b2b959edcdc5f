//! Sources without transactions: offsets, pauses, bad records, new topics, and a task that hangs.

use std::sync::atomic::Ordering::SeqCst;

use connect_worker::{Event, State, TargetState};
use serde_json::json;

use crate::harness::*;
use crate::plugins::probe;

#[tokio::test]
async fn a_source_resumes_at_its_offset_in_the_file_and_in_the_topic() {
    let folder = tempfile::tempdir().unwrap();
    let file = format!("offset.storage.file.filename={}/offsets", folder.path().display());
    for (name, more) in [("in-file", file.as_str()), ("in-topic", "")] {
        let (probe, text) = (probe(name), format!("connector.class=Numbers\ntopic={name}"));
        // Only a pause and a stop commit.
        let start = || TestWorker::start(name, &format!("{more}\noffset.flush.interval.ms=600000"));
        let worker = start();
        let config = worker.run(name, &text);
        probe.give(20);
        until(async || worker.metrics_of(name).records_in == 20).await;
        worker.set_target_state(name, TargetState::Paused);
        worker.until_state(name, State::Paused).await;
        probe.give(30);
        assert_eq!(worker.numbers(&config).await, [20]);
        worker.set_target_state(name, TargetState::Started);
        until(async || worker.metrics_of(name).records_in == 30).await;
        worker.stop_all().await;
        worker.until_state(name, State::Unassigned).await;
        let states = Vec::from_iter(worker.statuses(name).into_iter().map(|status| status.state));
        assert_eq!(states, [State::Running, State::Paused, State::Running, State::Unassigned]);

        let worker = start();
        probe.give(40);
        worker.run(name, &text);
        until(async || worker.metrics_of(name).records_out == 10).await;
        worker.stop_task(&task(name)).await;
        assert_eq!(values(name).await, texts(0..40));
        assert_eq!(*probe.acknowledged.lock().unwrap(), Vec::from_iter((0..40).map(|n| (n, Some(n)))));

        let wanted = |next| {
            serde_json::from_value(json!([{"partition": {"of": "numbers"}, "offset": {"next": next}}]))
        };
        worker.alter_offsets(name, &config, wanted(json!(7)).unwrap()).await.unwrap();
        assert!(worker.alter_offsets(name, &config, wanted(json!([7])).unwrap()).await.is_err());
        assert_eq!(worker.numbers(&config).await, [7]);
        worker.reset_offsets(name, &config).await.unwrap();
        assert_eq!(start().offsets(name, &config).await.unwrap(), []);
    }
}

#[tokio::test]
async fn an_own_offsets_topic_continues_the_workers_and_is_reset_with_it() {
    let (worker, probe) = (TestWorker::start("moving", ""), probe("moving"));
    let text = "connector.class=Numbers\ntopic=moving";
    probe.give(5);
    let plain = worker.run("moving", text);
    worker.until_offset(&plain, 5).await;
    let own = worker.run("moving", &format!("{text}\noffsets.storage.topic=moving-own"));
    until(async || worker.statuses("moving").len() == 3).await;
    probe.give(9);
    worker.until_offset(&plain, 9).await;
    worker.stop_all().await;
    assert_eq!(values("moving").await, texts(0..9));
    let last = read("moving-own").await.pop().unwrap();
    assert_eq!(
        (last.key, last.value),
        (Some(r#"["moving",{"of":"numbers"}]"#.into()), Some(r#"{"next":9}"#.into()))
    );
    worker.reset_offsets("moving", &own).await.unwrap();
    assert_eq!(worker.offsets("moving", &own).await.unwrap(), []);
}

const STEPS: &str = "connector.class=Numbers
    transforms=drop,stumble,refuse
    predicates=few,others
    predicates.few.type=IsIn
    predicates.few.values=1,19
    predicates.others.type=IsIn
    predicates.others.values=10
    transforms.drop.type=Act
    transforms.drop.action=drop
    transforms.drop.predicate=few
    transforms.stumble.type=Act
    transforms.stumble.action=stumble
    transforms.stumble.predicate=others
    transforms.stumble.negate=true
    transforms.refuse.type=Act
    transforms.refuse.action=refuse
    transforms.refuse.predicate=others
    errors.retry.timeout=-1
    errors.retry.delay.max.ms=1";

#[tokio::test]
async fn bad_records_are_skipped_and_their_neighbours_are_not() {
    let worker = TestWorker::start("skipping", "");
    probe("skipping").give(20);
    // The broker refuses the record without a key, and with it the whole batch.
    let more = "topic=skipping
        errors.tolerance=all
        large=3
        producer.override.max.request.size=2000
        keyless=15
        topic.creation.default.partitions=1
        topic.creation.default.replication.factor=1
        topic.creation.default.cleanup.policy=compact";
    let config = worker.run("skipping", &format!("{STEPS}\n{more}"));
    worker.until_offset(&config, 20).await;
    let mut found = values("skipping").await;
    found.sort_by_key(|value| value.parse::<i64>().unwrap());
    assert_eq!(found, texts((0..20).filter(|number| ![1, 3, 10, 15, 19].contains(number))));
    let metrics = worker.metrics_of("skipping");
    let counts = [metrics.records_in, metrics.records_out, metrics.records_filtered, metrics.records_skipped];
    assert_eq!((counts, metrics.retries), ([20, 15, 2, 3], 2));
    assert_eq!(metrics.last_failure.unwrap().stage, "KAFKA_PRODUCE");
}

#[tokio::test]
async fn a_failed_source_restarts_at_its_bad_record() {
    let worker = TestWorker::start("failing", "");
    probe("failing").give(20);
    let config = worker.run("failing", &format!("{STEPS}\ntopic=failing\nerrors.log.include.messages=true"));
    let trace = worker.until_failed("failing", 3).await;
    assert!(
        trace.ends_with(r#"'Act' for the record at {"next":11} of {"of":"numbers"}: refused"#),
        "{trace}"
    );
    assert_eq!(worker.numbers(&config).await, [10]);
    assert_eq!(values("failing").await, texts((0..10).filter(|number| *number != 1)));
    let metrics = worker.metrics_of("failing");
    assert!(metrics.restarts >= 2);
    assert_eq!(metrics.last_failure.unwrap().value.as_deref(), Some("10"));
}

#[tokio::test]
async fn a_source_that_forbids_restarts_outlasts_an_outage_and_stays_failed_at_a_bad_record() {
    let worker = TestWorker::start("hazard", "");
    probe("hazard").give(20);
    // One transform fails twice for a passing reason, and no key allows a retry.
    let text = "connector.class=Numbers
        topic=hazard
        hazard=It would drop messages
        transforms=outage,bad
        transforms.outage.type=Act
        transforms.outage.action=stumble
        transforms.bad.type=Act
        transforms.bad.action=refuse";
    worker.run("hazard", text);
    let trace = worker.until_failed("hazard", 1).await;
    assert!(trace.ends_with("refused. It would drop messages."), "{trace}");
    let metrics = worker.metrics_of("hazard");
    assert_eq!((metrics.next_restart_ms, metrics.restarts), (None, 0));
}

#[tokio::test]
async fn a_source_whose_record_the_broker_refuses_waits_for_the_user() {
    let worker = TestWorker::start("refused", "worker.tasks.max=1");
    let text = "connector.class=Numbers
        topic=refused
        keyless=1
        topic.creation.default.partitions=1
        topic.creation.default.replication.factor=1
        topic.creation.default.cleanup.policy=compact";
    let config = worker.run("refused", text);
    worker.run("one-too-many", text);
    assert!(worker.until_failed("one-too-many", 1).await.contains("raise worker.tasks.max"));
    probe("refused").give(3);
    assert!(worker.until_failed("refused", 1).await.contains("Could not write to the topic 'refused'"));
    let metrics = worker.metrics_of("refused");
    assert_eq!((metrics.next_restart_ms, metrics.restarts, worker.numbers(&config).await), (None, 0, vec![]));
}

#[tokio::test]
async fn topics_are_created_by_their_groups_and_reported() {
    let worker = TestWorker::start("creating", "");
    probe("creating").give(3);
    let text = "connector.class=Numbers
        topic=new-a,new-b,other
        topic.creation.groups=new
        topic.creation.new.include=new-.*
        topic.creation.new.exclude=.*b
        topic.creation.new.partitions=3
        topic.creation.default.partitions=2
        topic.creation.default.replication.factor=1";
    worker.until_offset(&worker.run("creating", text), 3).await;
    for (topic, partitions) in [("new-a", 3), ("new-b", 2), ("other", 2)] {
        assert_eq!(cluster().topic(topic).await.unwrap().partitions.len(), partitions, "{topic}");
    }
    let used = || {
        let topic = |event: &Event| {
            if let Event::TopicUsed { topic, .. } = event { Some(topic.clone()) } else { None }
        };
        Vec::from_iter(worker.events.lock().unwrap().iter().filter_map(topic))
    };
    worker.forget_topics("creating");
    probe("creating").give(4);
    until(async || used() == ["new-a", "new-b", "other", "new-a"]).await;
}

#[tokio::test]
async fn a_task_that_hangs_holds_up_no_other_and_writes_nothing_after_its_stop() {
    let (worker, hanging) =
        (TestWorker::start("hanging", "task.shutdown.graceful.timeout.ms=50"), probe("hanging"));
    hanging.give(2);
    let config =
        worker.run("hanging", "connector.class=Numbers\ntopic=hanging\nproducer.override.linger.ms=0");
    worker.until_offset(&config, 2).await;
    hanging.blocks.store(true, SeqCst);
    hanging.give(5);
    until(async || hanging.is_blocked.load(SeqCst)).await;
    probe("beside").give(3);
    worker.until_offset(&worker.run("beside", "connector.class=Numbers\ntopic=beside"), 3).await;
    worker.stop_task(&task("hanging")).await;
    assert_eq!(worker.tasks(), [task("beside")]);
    hanging.blocks.store(false, SeqCst);
    until(async || hanging.dropped.load(SeqCst) == 1).await;
    assert_eq!((worker.numbers(&config).await, values("hanging").await), (vec![2], texts(0..2)));
    assert_eq!(worker.statuses("hanging").pop().unwrap().state, State::Unassigned);
}

#[tokio::test]
async fn a_record_above_the_topics_limit_names_the_limit() {
    for (name, more) in [("oversized", ""), ("oversized-once", "exactly.once.source.support=enabled")] {
        let worker = TestWorker::start(name, more);
        probe(name).give(1);
        let creation = ["partitions=1", "replication.factor=1", "max.message.bytes=1000"];
        let creation = creation.map(|key| format!("topic.creation.default.{key}")).join("\n");
        worker.run(name, &format!("connector.class=Numbers\ntopic={name}\nlarge=0\n{creation}"));
        let trace = worker.until_failed(name, 1).await;
        assert!(trace.contains(". Raise the topic's max.message.bytes"), "{trace}");
    }
}
