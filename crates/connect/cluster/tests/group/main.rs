//! Groups of real workers on a real node.

mod counter;
mod failures;
mod warnings;
mod workers;

use std::sync::Arc;
use std::time::Duration;

use client::{
    Consumer, ConsumerConfig, IsolationLevel, ProducerRecord, TopicPartition, TransactionalConfig,
    TransactionalProducer,
};
use connect_cluster::{Error, Health, State, TargetState};
use testkit::TestNode;

use crate::counter::copies;
use crate::workers::{Workers, counter, node, until};

#[tokio::test]
async fn only_the_tasks_of_a_leaving_worker_move() {
    let (node, workers) = (node(), Arc::<Workers>::default());
    for id in ["a", "b", "c"] {
        workers.start(&node, id, "").await.unwrap();
    }
    let refusal = workers.get("b").put_connector("moving", counter("moving", 6)).await.unwrap_err();
    assert_eq!(refusal, Error::Forward(Some("test://a/".into())));
    workers.get("a").put_connector("moving", counter("moving", 6)).await.unwrap();
    let before = workers.settled("moving", 6).await;

    workers.stop("a").await;
    let after = workers.settled("moving", 6).await;
    for (task, (before, after)) in before.iter().zip(&after).enumerate() {
        let expected = if before == "a" { (2, after) } else { (1, before) };
        assert_eq!((copies("moving", task as u32).started, after), expected);
    }

    let (leader, follower) = if workers.get("b").group().is_leader { ("b", "c") } else { ("c", "b") };
    let task = after.iter().position(|owner| owner == follower).unwrap() as u32;
    let refusal = workers.get(leader).restart_task("moving", task).await.unwrap_err();
    assert_eq!(refusal, Error::Forward(Some(format!("test://{follower}/"))));
    let started = copies("moving", task).started;
    workers.get(leader).restart_connector_and_tasks("moving", true, false).await.unwrap();
    until("the restart", async || (copies("moving", task).started > started).then_some(())).await;

    workers.get(leader).set_target_state("moving", TargetState::Stopped).await.unwrap();
    workers.get(leader).reset_offsets("moving").await.unwrap();
    assert!((0..6).all(|task| copies("moving", task).running == 0));
    assert_eq!(workers.get(follower).offsets("moving").await.unwrap(), []);
    workers.get(follower).set_target_state("moving", TargetState::Started).await.unwrap();
    workers.settled("moving", 6).await;
    workers.get(leader).delete_connector("moving").await.unwrap();
    until("the deletion", async || (0..6).all(|task| copies("moving", task).running == 0).then_some(()))
        .await;
}

#[tokio::test]
async fn tasks_wait_for_their_worker_and_return_to_it() {
    let (node, workers) = (node(), Arc::<Workers>::default());
    let delay = "scheduled.rebalance.max.delay.ms=600000";
    workers.start(&node, "a", delay).await.unwrap();
    workers.start(&node, "b", delay).await.unwrap();
    workers.get("a").put_connector("waiting", counter("waiting", 2)).await.unwrap();
    let before = workers.settled("waiting", 2).await;
    let task = before.iter().position(|owner| owner == "b").unwrap() as u32;
    workers.stop("b").await;
    until("a round without b", async || {
        let (group, status) =
            (workers.get("a").group(), workers.get("a").task_status("waiting", task).await.ok()?);
        (group.worker_urls.len() == 1 && !group.is_rebalancing && status.state == State::Unassigned)
            .then_some(())
    })
    .await;
    assert_eq!(workers.get("a").worker().tasks().len(), 1);
    workers.start(&node, "b", delay).await.unwrap();
    assert_eq!(workers.settled("waiting", 2).await, before);
}

#[tokio::test]
async fn a_group_changes_to_the_eager_protocol_and_back() {
    let (node, workers) = (node(), Arc::<Workers>::default());
    workers.start(&node, "a", "").await.unwrap();
    workers.get("a").put_connector("eager", counter("eager", 4)).await.unwrap();
    workers.settled("eager", 4).await;
    workers.start(&node, "b", "connect.protocol=eager").await.unwrap();
    workers.settled("eager", 4).await;
    assert!((0..4).all(|task| copies("eager", task).started > 1));
    assert_eq!(workers.get("a").put_task_configs("eager", b"[]", None).await.unwrap_err().status(), 400);
    workers.stop("b").await;
    workers.settled("eager", 4).await;
}

#[tokio::test]
async fn a_config_that_fits_no_record_is_refused() {
    let (node, workers) = (node(), Arc::<Workers>::default());
    workers.start(&node, "a", "max.request.size=2000").await.unwrap();
    let (herder, mut config) = (workers.get("a"), counter("large", 1));
    let mut padding = 2000;
    // The first config that fits is too large for a task, which has `task.class` too.
    loop {
        config.insert("padding".into(), "x".repeat(padding));
        let Err(refusal) = herder.put_connector("large", config.clone()).await else { break };
        assert_eq!(refusal.status(), 413);
        padding -= 10;
    }
    let trace =
        until("the failure", async || herder.connector_status("large").await.ok()?.connector.trace).await;
    assert!(trace.contains("task-large-0") && trace.contains("max.request.size"), "{trace}");
}

#[tokio::test]
async fn a_worker_without_its_coordinator_stops_its_tasks() {
    let (node, workers) = (node(), Arc::<Workers>::default());
    workers
        .start(&node, "a", "session.timeout.ms=1500\ntask.shutdown.graceful.timeout.ms=100")
        .await
        .unwrap();
    let put = async || workers.get("a").put_connector("alone", counter("alone", 1)).await.ok();
    until("the connector", put).await;
    workers.settled("alone", 1).await;
    drop(node);
    until("the stop", async || {
        (copies("alone", 0).running == 0 && matches!(workers.get("a").health(), Health::Unhealthy(_)))
            .then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_worker_that_cannot_start_says_why() {
    let (node, workers) = (node(), Arc::<Workers>::default());
    for (setting, advice) in [
        ("session.timeout.ms=99", "Change session.timeout.ms"),
        ("status.storage.topic=configs", "three different"),
    ] {
        let message = workers.start(&node, "a", setting).await.unwrap_err().to_string();
        assert!(message.contains(advice), "{message}");
    }
}

/// Reads until both tasks have written some records after the call, and checks that each counts without a gap.
async fn check_counts(node: &TestNode, topic: &str) {
    let config = ConsumerConfig { isolation_level: IsolationLevel::ReadCommitted, ..Default::default() };
    let mut consumer = Consumer::new(node.cluster().await, config);
    let partition = TopicPartition { topic: topic.into(), partition: 0 };
    consumer.assign([partition.clone()]);
    consumer.seek(&partition, 0);
    let (cluster, end) = (node.cluster().await, [(partition.clone(), client::LATEST)]);
    let end = until("the topic", async || {
        client::list_offsets(&cluster, IsolationLevel::ReadUncommitted, &end).await.remove(&partition)?.ok()
    });
    let (end, mut is_past_end) = (end.await.offset, [false; 3]);
    let mut seen = [0; 3];
    until("new records", async || {
        for record in consumer.poll(Duration::from_millis(100)).await.unwrap() {
            let text = String::from_utf8(record.value.unwrap().to_vec()).unwrap();
            let task: usize = text[..1].parse().unwrap();
            seen[task] += 1;
            assert_eq!(text, format!("{task} {}", seen[task]));
            is_past_end[task] |= record.offset >= end;
        }
        (is_past_end[0] && is_past_end[1]).then_some(())
    })
    .await;
}

#[tokio::test]
async fn exactly_once_survives_fewer_tasks_and_the_death_of_the_leader() {
    let (node, workers) = (node(), Arc::<Workers>::default());
    let enabled = "exactly.once.source.support=enabled\ninter.worker.key.ttl.ms=500\n";
    workers.start(&node, "a", &format!("{enabled}session.timeout.ms=2000")).await.unwrap();
    workers.start(&node, "b", enabled).await.unwrap();
    let put = async |tasks| {
        let anywhere = async || match workers.get("a").put_connector("once", counter("once", tasks)).await {
            Err(Error::Forward(_)) => {
                workers.get("b").put_connector("once", counter("once", tasks)).await.ok()
            }
            outcome => outcome.ok(),
        };
        until("the config", anywhere).await;
        workers.settled("once", tasks as usize).await;
    };
    put(3).await;
    check_counts(&node, "once").await;

    // This producer stands for a third task that a cut-off worker still runs. Only the leader can fence it.
    let options = node.cluster().await.config().clone();
    let mut zombie =
        TransactionalProducer::init(options, TransactionalConfig::new("workers-once-2")).await.unwrap();
    put(2).await;
    check_counts(&node, "once").await;
    let mut transaction = zombie.begin().await.unwrap();
    let record = ProducerRecord { topic: "once".into(), value: Some("2 0".into()), ..Default::default() };
    assert!(transaction.send(record).await.is_err() || transaction.commit().await.is_err());

    workers.kill("a");
    workers.settled("once", 2).await;
    check_counts(&node, "once").await;
}
